//! Bad arguments and bad input: a message that names the place and what to do, exit code 254.

use crate::support::{HEADER, perjury, stderr, stdout};

const SEND: &str = "{\"index\":0,\"time\":5,\"process\":0,\"type\":\"invoke\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",1]]}\n";

/// Checks a file with this content; returns the exit code and stderr.
fn check(content: &[u8]) -> (i32, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    std::fs::write(&path, content).unwrap();
    let output = perjury(&["check", path.to_str().unwrap()]);
    (output.status.code().unwrap(), stderr(&output) + &stdout(&output))
}

#[test]
fn bad_files_are_refused_with_file_line_and_advice() {
    let reversed = format!(
        "{HEADER}{SEND}{}",
        "{\"index\":1,\"time\":2,\"process\":0,\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",[0,1]]]}\n"
    );
    let cases: [(&str, Vec<u8>, &[&str]); 5] = [
        ("empty", Vec::new(), &["history.jsonl", "empty"]),
        (
            "binary",
            vec![0x7f, b'E', b'L', b'F', 0, 1, 2, 3, 0xff, 0xfe],
            &["history.jsonl", "line 1"],
        ),
        ("reversed time", reversed.into_bytes(), &["history.jsonl", "line 3", "time"]),
        (
            "bad JSON",
            format!("{HEADER}{SEND}{{\"index\":1,]\n").into_bytes(),
            &["line 3", "column"],
        ),
        (
            "newer format",
            b"{\"perjury\":\"history\",\"format\":\"9.0\"}\n".to_vec(),
            &["line 1", "9.0"],
        ),
    ];
    for (name, content, expected) in cases {
        let (code, said) = check(&content);
        assert_eq!(code, 254, "{name}: {said}");
        for part in expected {
            assert!(said.contains(part), "{name}: {part:?} is not in {said}");
        }
    }
}

#[test]
fn a_torn_last_line_is_salvaged_and_reported() {
    let (code, said) = check(format!("{HEADER}{SEND}{{\"index\":1,\"ti").as_bytes());
    assert_eq!(code, 2, "{said}");
    assert!(said.contains("torn"), "{said}");
}

#[test]
fn bad_arguments_end_with_254_and_name_what_works() {
    let cases: [(&[&str], &str); 14] = [
        (&["run", "--nemesis", "meteor"], "kill, pause"),
        (&["run", "--cluster", "mainframe"], "testbed"),
        (&["run", "--bug", "no-such-bug", "--store", "/dev/null/x"], "no-such-bug"),
        (&["run", "--time-limit", "soon"], "soon"),
        (&["run", "--acks", "1", "--idempotence", "true"], "idempotence"),
        (&["run", "--concurrency", "many"], "3n"),
        (&["check", "/no/such/file"], "/no/such/file"),
        (&["check", "--contract", "gentlemen", "x"], "jepsen"),
        (&["check", "--consistency-model", "serializable,strong", "x"], "snapshot-isolation"),
        (&["check", "--only", "lost-rite", "x"], "lost-write"),
        (&["check", "--known", "/dev/zero", "x"], "larger than 16 MiB"),
        (&["generate", "--info-rate", "2"], "between 0 and 1"),
        (&["generate", "--operations", "18446744073709551615"], "2000000000"),
        (&["frobnicate"], "frobnicate"),
    ];
    for (args, expected) in cases {
        let output = perjury(args);
        assert_eq!(output.status.code(), Some(254), "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{args:?}: {}", stderr(&output));
    }
}

#[test]
fn a_removed_option_is_refused() {
    for (command, option) in [("runs", "--json"), ("run", "--formation-limit=7s")] {
        let output = perjury(&[command, option, "--store", "/nowhere", "--help"]);
        assert_eq!(output.status.code(), Some(254), "{option}");
        assert!(stderr(&output).contains("unexpected argument"), "{}", stderr(&output));
    }
}

#[test]
fn help_and_version_go_to_stdout_and_succeed() {
    for args in [["--help"], ["--version"]] {
        let output = perjury(&args);
        assert_eq!(output.status.code(), Some(0));
        assert!(stdout(&output).contains("perjury"));
    }
}

#[test]
fn a_dry_run_prints_the_plan_and_the_same_seed_gives_the_same_plan() {
    let plan = |seed| stdout(&perjury(&["run", "--dry-run", "--seed", seed]));
    assert_eq!(plan("4"), plan("4"));
    assert_ne!(plan("4"), plan("5"));
    let plan: serde_json::Value = serde_json::from_str(&plan("4")).unwrap();
    assert!(plan["schedule"].as_array().unwrap().len() >= 3, "{plan:#}");
}

#[test]
fn a_dry_run_fails_on_the_files_that_would_stop_the_run() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (missing, store, plan) = (path("missing.toml"), path("store"), path("plan.toml"));
    for names in [
        &["--layout"][..],
        &["--cluster", "command", "--layout"],
        &["--cluster", "chronik", "--binary"],
        &["--known"],
    ] {
        let words =
            [&["run", "--store", &store, "--network", "direct"][..], names, &[missing.as_str()]]
                .concat();
        let (real, dry) = (perjury(&words), perjury(&[&words[..], &["--dry-run"]].concat()));
        let said = stderr(&dry);
        assert_eq!([real.status.code(), dry.status.code()], [Some(254); 2], "{names:?}: {said}");
        assert!(said.contains("missing.toml"), "{said}");
        assert_eq!(said.lines().last(), stderr(&real).lines().last());
    }
    std::fs::write(&plan, format!("name = \"a\"\n[run]\nlayout = {missing:?}\n")).unwrap();
    let dry = perjury(&["campaign", "--store", &store, "run", "--dry-run", &plan]);
    assert!(dry.status.code() == Some(254) && stderr(&dry).contains("missing.toml"), "{dry:?}");
}

#[test]
fn a_list_of_findings_is_read_whatever_the_cluster_is_called_and_whichever_editor_saved_it() {
    let lost = std::fs::read_to_string("../../histories/lost-write/passed-over.jsonl").unwrap();
    for cluster in ["staging east", "team#3", " x"] {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        let (history, store, known) = (path("a.jsonl"), path("store"), path("known.txt"));
        let named = format!("{{\"cluster\":{{\"driver\":{cluster:?}}},");
        std::fs::write(&history, lost.replacen('{', &named, 1)).unwrap();
        let kept = perjury(&["check", &history, "--keep", "a", "--store", &store]);
        assert_eq!(kept.status.code(), Some(1));
        let listed = stdout(&perjury(&["findings", "--store", &store]));
        let windows = format!("\u{feff}{}", listed.replace('\n', "\r\n"));
        let wide = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for list in [listed.into_bytes(), windows.into_bytes(), wide] {
            std::fs::write(&known, list).unwrap();
            let output = perjury(&["check", &history, "--known", &known]);
            assert_eq!(output.status.code(), Some(0), "{cluster}: {}", stderr(&output));
        }
    }
}

#[test]
fn a_history_that_went_through_jq_is_stored_with_one_event_to_a_line() {
    let lines = std::fs::read_to_string("../../histories/lost-write/passed-over.jsonl").unwrap();
    let pretty = |line| format!("{:#}\n", serde_json::from_str::<serde_json::Value>(line).unwrap());
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (history, zip) = (path("a.json"), path("a.zip"));
    std::fs::write(&history, lines.lines().map(pretty).collect::<String>()).unwrap();
    let kept = perjury(&["check", &history, "--keep", "a", "--store", &path("store")]);
    assert_eq!(kept.status.code(), Some(1), "{}", stderr(&kept));
    let stored = std::fs::read_to_string(path("store/latest/history.jsonl")).unwrap();
    assert_eq!(stored.lines().count(), lines.lines().count());
    perjury(&["evidence", &history, "-o", &zip]);
    assert_eq!(perjury(&["verify", &zip]).status.code(), Some(0));
}
