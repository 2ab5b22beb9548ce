//! What a user sees in a terminal: the summary, the list of runs, progress and help.

use crate::support::{binary, ended, latest, perjury, stderr, stdout, turn};
use serde_json::Value;
use std::process::Command;

const LOST: &str = "../../histories/lost-write/passed-over.jsonl";
const DUPLICATED: &str = "../../histories/duplicate/retried-batch.jsonl";
const AMBER: &str = "\u{1b}[33m";

/// What the command writes to a terminal of 80 columns and 24 rows.
fn on_terminal(args: &[&str], no_color: &str) -> String {
    let words = [env!("CARGO_BIN_EXE_perjury")].into_iter().chain(args.iter().copied());
    let line = words.map(perjury_run::quoted).collect::<Vec<_>>().join(" ");
    let mut script = Command::new("script");
    script.args(["-qc", &format!("stty cols 80 rows 24; {line}"), "/dev/null"]).env_clear();
    script.env("PATH", std::env::var_os("PATH").unwrap());
    stdout(&ended(script.env("TERM", "xterm").env("NO_COLOR", no_color)))
}

fn with(args: &[&str]) -> Command {
    let mut command = binary();
    command.args(args).env_remove("CLICOLOR_FORCE");
    command
}

fn rows(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(80).max(1)).sum()
}

#[test]
fn the_summary_is_short_and_comes_last_and_has_colours_only_on_a_terminal() {
    let summary = stdout(&ended(&mut with(&["check", LOST])));
    assert!(summary.starts_with("INVALID") && rows(&summary) < 24, "{summary}");
    assert!(summary.contains("1 lost") && !summary.contains('\u{1b}'), "{summary}");
    let long = stdout(&perjury(&["check", LOST, "--explain"]));
    let (answer, _) = summary.rsplit_once("Details").unwrap();
    assert!(long.ends_with(answer) && rows(&long) > 24, "{long}");

    let allowed = ["check", LOST, "--config", "acks=1"];
    let coloured = on_terminal(&allowed, "");
    assert!(coloured.contains(&format!("{AMBER}VALID")), "{coloured:?}");
    assert!(on_terminal(&allowed, "1").starts_with("VALID"));
}

#[test]
fn assumptions_are_options_of_the_report_and_a_wrong_one_lists_the_claims() {
    let assumed = perjury(&["check", LOST, "--assume", "send-order,no-one-clock", "-o", "json"]);
    let report: Value = serde_json::from_slice(&assumed.stdout).unwrap();
    let options = report["contract"]["options"].as_array().unwrap();
    assert_eq!(options[..], ["--assume=no-one-clock", "--assume=send-order"]);
    let wrong = perjury(&["check", LOST, "--assume", "all-producer"]);
    assert_eq!(wrong.status.code(), Some(254));
    let says = "--assume: \"all-producer\" is not a claim; there are all-producers, started-empty";
    assert!(stderr(&wrong).contains(says), "{}", stderr(&wrong));
}

#[test]
fn fail_on_changes_the_exit_code_and_not_the_verdict() {
    for (history, config, tolerated, failed) in [
        (LOST, "acks=1", "duplicates", "1 record lost (--fail-on loss)"),
        (DUPLICATED, "enable.idempotence=false", "loss", "duplicated (--fail-on duplicates)"),
    ] {
        let check = |damage| {
            perjury(&["check", history, "--config", config, "-o", "json", "--fail-on", damage])
        };
        let (lenient, strict) = (check(tolerated), check("loss,duplicates"));
        assert_eq!((lenient.status.code(), strict.status.code()), (Some(0), Some(1)), "{history}");
        assert!(stderr(&strict).contains(failed), "{}", stderr(&strict));
        assert_eq!(serde_json::from_slice::<Value>(&strict.stdout).unwrap()["verdict"], "valid");
    }
    let other =
        perjury(&["check", "../../histories/lost-write/append-is-gone.edn", "--fail-on", "lots"]);
    assert_eq!(other.status.code(), Some(254));
}

#[test]
fn runs_are_listed_with_their_loss_and_opened() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("my store");
    let in_store = |args: &[&str]| {
        let mut command = with(args);
        command.env("PERJURY_STORE", &store).env("DISPLAY", ":0").env("PATH", dir.path());
        command
    };
    let kept =
        stdout(&ended(&mut in_store(&["check", LOST, "--config=acks=1", "--keep", "lossy"])));
    let lossy = latest(&store);
    assert!(kept.ends_with(&format!("perjury open '{}'\n", lossy.display())), "{kept}");
    ended(&mut in_store(&["check", DUPLICATED, "--keep", "twice"]));

    let listed = on_terminal(&["runs", "lossy", "--store", store.to_str().unwrap()], "");
    assert!(listed.contains(&format!("{AMBER}1 lost")) && !listed.contains("twice"), "{listed:?}");
    let all: Value =
        serde_json::from_slice(&ended(&mut in_store(&["runs", "--output=json"])).stdout).unwrap();
    assert_eq!(all.as_array().unwrap().len(), 2);

    let link = |run: &std::path::Path| {
        format!("file://{}/report.html\n", run.display()).replace(' ', "%20")
    };
    let without = ended(&mut in_store(&["open"]));
    assert_eq!((without.status.code(), stdout(&without)), (Some(0), link(&latest(&store))));
    assert!(stderr(&without).contains("no browser"), "{}", stderr(&without));
    // A launcher that takes every link.
    std::os::unix::fs::symlink("/bin/true", dir.path().join("xdg-open")).unwrap();
    let opened = ended(&mut in_store(&["open", "lossy"]));
    assert_eq!(stdout(&opened), link(&lossy));
    assert!(!stderr(&opened).contains("no browser"), "{}", stderr(&opened));
    assert!(std::fs::read_to_string(lossy.join("report.html")).unwrap().contains("lost-write"));
    let missing = ended(&mut in_store(&["open", "nothing"]));
    assert_eq!(missing.status.code(), Some(254));
    assert!(stderr(&missing).contains("`perjury runs`"), "{}", stderr(&missing));
}

#[test]
fn a_run_shows_the_time_left_and_ends_on_its_report_and_on_what_its_bug_needs() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let brief =
        ["run", "--duration", "2s", "--faults", "none", "--acks", "-1", "--rate", "50", "-c", "2"];
    let args = [&brief[..], &["--bug", "torn-end-txn", "--store", store.path().to_str().unwrap()]]
        .concat();
    let output = perjury(&[&args[..], &["--explain"]].concat());
    let (said, text) = (stderr(&output), stdout(&output));
    assert!(said.contains("testing: 2 s left") && !said.contains(['\r', '\u{1b}']), "{said}");
    let (_, summary) = text.rsplit_once('─').unwrap();
    assert!(summary.contains("torn-end-txn may not show") && rows(summary) < 24, "{text}");
    assert!(
        summary.ends_with(&format!("perjury open {}\n", latest(store.path()).display())),
        "{text}"
    );

    let seen = on_terminal(&args, "");
    assert!(seen.contains("────") && seen.contains(" s left"), "{seen:?}");
    assert!(!seen.contains("testing: "), "{seen:?}");
}

#[test]
fn help_begins_with_examples_and_keeps_rare_options_for_its_long_form() {
    let (short, long) = (stdout(&perjury(&["run", "-h"])), stdout(&perjury(&["run", "--help"])));
    for help in [&short, &long] {
        assert!(help.find("Examples:").unwrap() < help.find("Usage:").unwrap(), "{help}");
    }
    assert!(rows(&short) < 24 && short.contains("--fail-on"), "{short}");
    assert!(long.contains("[alias: --faults]") && long.contains("loss, duplicates"), "{long}");
    assert!(!short.contains("--own-clock") && long.contains("--own-clock"));
    let version = stdout(&perjury(&["--version"]));
    assert!(version.contains("(commit ") && version.contains("features: buckets"), "{version}");
}

#[test]
fn completions_and_manual_pages_are_generated() {
    let script = stdout(&perjury(&["completions", "bash"]));
    let typed = "COMP_WORDS=(perjury run --bug torn); COMP_CWORD=3; _perjury perjury torn --bug; echo $COMPREPLY";
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("try.sh"), format!("{script}\n{typed}")).unwrap();
    assert_eq!(
        stdout(&ended(Command::new("bash").arg(dir.path().join("try.sh")))),
        "torn-end-txn\n"
    );
    let page = stdout(&perjury(&["man", "run"]));
    assert!(page.contains(".TH perjury-run 1") && page.contains("Examples"), "{page}");
    assert!(page.contains("Give each node its own clock"), "{page}");
    assert!(perjury(&["man", "--dir", dir.path().to_str().unwrap()]).status.success());
    assert!(dir.path().join("perjury-campaign-show.1").is_file());
    assert_eq!(perjury(&["man", "walk"]).status.code(), Some(254));
}
