//! `perjury serve` as users start it: who gets access, and what an untrusted file can do to it.

use crate::support;
use crate::support::service::Service;
use crate::support::{perjury, stderr};
use serde_json::json;
use std::io::Write;

#[test]
fn the_link_that_serve_prints_signs_in_as_long_as_that_server_lives() {
    let store = tempfile::tempdir().unwrap();
    let first = Service::start(store.path(), &[]);
    let stranger = first.open(&first.at("/api/v1/runs"), "");
    assert_eq!(stranger.status(), 401, "loopback alone lets nobody in");
    let entered = first.open(&first.login_url, "");
    assert_eq!(
        (entered.status().as_u16(), &entered.headers()["location"]),
        (303, &"/".parse().unwrap())
    );
    let cookie = entered.headers()["set-cookie"].to_str().unwrap();
    let cookie = cookie.split(';').next().unwrap();
    assert_eq!(first.open(&first.at("/api/v1/runs"), cookie).status(), 200);
    let login_url = first.login_url.clone();
    drop(first);
    let second = Service::start(store.path(), &[]);
    assert_eq!(second.open(&second.at("/api/v1/runs"), cookie).status(), 401);
    let old = second.at(&format!("/login?token={}", login_url.split_once("token=").unwrap().1));
    assert_eq!(second.open(&old, "").status(), 403);
    let kept = std::fs::read_to_string(store.path().join(".access/tokens.json"));
    assert!(kept.is_err(), "a token of a server is written nowhere: {kept:?}");
}

#[test]
fn a_server_without_tokens_stays_on_its_machine_and_one_with_tokens_prints_none() {
    let store = tempfile::tempdir().unwrap();
    let root = store.path().to_str().unwrap();
    let refused = perjury(&["serve", "--no-token", "--bind", "0.0.0.0:0", "--store", root]);
    assert_eq!(refused.status.code(), Some(254));
    assert!(stderr(&refused).contains("loopback"), "{}", stderr(&refused));
    let open = Service::start(store.path(), &["--no-token"]);
    assert_eq!(open.open(&open.at("/api/v1/runs"), "").status(), 200);
    drop(open);
    assert_eq!(perjury(&["token", "create", "ci", "--store", root]).status.code(), Some(0));
    let closed = Service::start(store.path(), &[]);
    assert_eq!((closed.token(), closed.get("/api/v1/runs").0), ("", 401));
}

#[test]
fn a_refusal_that_leaves_the_body_unread_says_that_the_connection_ends() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &["--no-token"]);
    let host = service.at("").replace("http://", "");
    let mut stream = std::net::TcpStream::connect(&host).unwrap();
    let line = "POST /api/v1/histories?consistency_model=strong HTTP/1.1";
    write!(stream, "{line}\r\nhost: {host}\r\ncontent-length: 9\r\n\r\n").unwrap();
    let answer = std::io::read_to_string(stream).unwrap();
    assert!(answer.starts_with("HTTP/1.1 400") && answer.contains("connection: close"), "{answer}");
}

fn packed(name: &str, content: impl FnOnce(&mut dyn Write)) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
    content(&mut zip);
    zip.finish().unwrap().into_inner()
}

fn golden(name: &str) -> Vec<u8> {
    std::fs::read(format!("../../histories/{name}")).unwrap()
}

#[test]
fn a_history_that_is_handed_in_is_checked_and_becomes_a_run() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &[]);
    let hand_in = |asked: &str, body: &[u8]| {
        let (status, answer) = service.post(&format!("/api/v1/histories?name={asked}"), body);
        (status, answer["verdict"].as_str().unwrap_or_default().to_owned(), answer)
    };
    let history = golden("lost-write/passed-over.jsonl");
    let (status, verdict, made) = hand_in("handed-in", &history);
    assert_eq!((status, verdict.as_str()), (201, "invalid"), "{made}");
    let id = made["id"].as_str().unwrap();
    let (_, run) = service.get(&format!("/api/v1/runs/{id}"));
    assert_eq!(run["report"]["anomalies"]["lost-write"]["count"], 1);
    assert_eq!(run["summary"]["status"], "complete");
    assert_eq!(std::fs::read(store.path().join(id).join("history.jsonl")).unwrap(), history);

    let skew = golden("valid/write-skew-under-snapshot-isolation.edn");
    assert_eq!(hand_in("skew", &skew).1, "invalid");
    assert_eq!(hand_in("skew&consistency_model=snapshot-isolation", &skew).1, "valid");
    assert_eq!(hand_in("skew&consistency_model=strong", &skew).0, 400);
    assert_eq!(hand_in("facts&config=retention.ms%3D1,acks%3D1", &history).0, 201);
    assert_eq!(hand_in("facts&config=speed%3D9", &history).0, 400);
    let (_, _, made) = hand_in("claims&assume=no-one-clock", &history);
    let (_, run) = service.get(&format!("/api/v1/runs/{}", made["id"].as_str().unwrap()));
    assert_eq!(run["report"]["contract"]["options"], json!(["--assume=no-one-clock"]));
    assert_eq!(hand_in("claims&assume=everything", &history).0, 400);

    let whole = packed("x/history.jsonl", |file| file.write_all(&history).unwrap());
    assert_eq!(hand_in("packed", &whole).1, "invalid");
    let bomb = packed("history.jsonl", |file| file.write_all(&vec![b' '; 40 << 20]).unwrap());
    let other = packed("other.txt", |file| file.write_all(b"x").unwrap());
    for bad in [b"PK\x03\x04 and then nothing".to_vec(), other, Vec::new(), bomb] {
        let (status, _, refused) = hand_in("bad", &bad);
        assert_eq!(status, 422, "{refused}");
        let told = refused["error"]["message"].as_str().unwrap();
        assert!(told.contains("the upload"), "{told}");
    }
    assert_eq!(service.get("/api/v1/runs?name=bad").1["total"], 0, "what is refused leaves no run");
    assert_eq!(std::fs::read_dir(store.path().join(".uploads")).unwrap().count(), 0);
}

#[test]
fn an_upload_that_takes_more_memory_than_it_may_ends_nothing_but_its_own_judgement() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &["--upload-memory", "400"]);
    // It compresses a hundredfold: 4 MB hold enough values to fill the memory.
    let block: String =
        (0..1024u32).map(|n| format!("{:08x}", n.wrapping_mul(0x9E37_79B9))).collect();
    let value = block.repeat(64);
    let hungry = packed("history.jsonl", |file| {
        writeln!(file, "{}", support::HEADER.trim()).unwrap();
        for n in 0..900 {
            let sent = json!([["send", "t-0", format!("{n} {value}")]]);
            let event = json!({"index": n, "time": n, "process": n, "type": "invoke", "f": "send", "value": sent});
            writeln!(file, "{event}").unwrap();
        }
    });
    assert!(hungry.len() < 20 << 20, "{} bytes", hungry.len());
    let (status, refused) = service.post("/api/v1/histories?name=hungry", &hungry);
    assert_eq!(status, 413, "{refused}");
    assert!(refused["error"]["message"].as_str().unwrap().contains("400 MiB"), "{refused}");
    assert_eq!(service.get("/api/v1/runs?name=hungry").1["total"], 0);
    let small = golden("lost-write/passed-over.jsonl");
    assert_eq!(service.post("/api/v1/histories?name=small", &small).0, 201);
}

#[test]
fn an_upload_that_is_far_larger_in_memory_than_on_disk_is_shown_block_by_block_or_refused() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &[]);
    let hand_in = |events: usize| {
        let ballast = vec![json!({"": 0}); 100_000 / events];
        let event = |n| json!({"index": n, "time": n, "process": n, "type": "invoke", "f": "poll", "value": [["poll"]], "more": [n, ballast]});
        let lines: Vec<String> = (0..events).map(|n| format!("{}\n", event(n))).collect();
        service.post("/api/v1/histories", (support::HEADER.to_owned() + &lines.concat()).as_bytes())
    };
    let (status, made) = hand_in(100);
    assert_eq!(status, 201, "{made}");
    let id = made["id"].as_str().unwrap();
    assert!(store.path().join(id).join("windows.idx").is_file());
    assert_eq!(service.get(&format!("/api/v1/runs/{id}/timeline")).0, 200);
    let (status, refused) = hand_in(1);
    assert!(status == 422 && refused.to_string().contains("too much for the pages"), "{refused}");
}

#[test]
fn nothing_that_is_handed_in_makes_the_server_start_a_program() {
    let store = tempfile::tempdir().unwrap();
    let trace = store.path().join("was-here");
    let command = format!("touch {}", trace.display());
    let service = Service::start(store.path(), &[]);
    // A bundle whose plan names a program, and whose layout has commands.
    let plan = perjury(&["run", "--dry-run", "--seed", "1"]);
    let mut plan: serde_json::Value = serde_json::from_slice(&plan.stdout).unwrap();
    plan["cluster"]["driver"] = json!("command");
    plan["cluster"]["layout"] = json!(store.path().join("layout.toml"));
    plan["cluster"]["binary"] = json!("/usr/bin/touch");
    let layout = format!(
        "[commands]\nstart = '{command}'\nkill = '{command}'\n[[node]]\nid = 1\naddress = '127.0.0.1:1'\n"
    );
    std::fs::write(store.path().join("layout.toml"), &layout).unwrap();
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    let members = [
        ("history.jsonl", golden("lost-write/passed-over.jsonl")),
        ("plan.json", plan.to_string().into_bytes()),
        ("layout.toml", layout.into_bytes()),
    ];
    for (name, content) in members {
        zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(&content).unwrap();
    }
    let bundle = zip.finish().unwrap().into_inner();
    let (status, made) = service.post("/api/v1/histories?name=bundle", &bundle);
    assert_eq!(status, 201, "{made}");
    let run = made["id"].as_str().unwrap();
    let (status, refused) = service.post(&format!("/api/v1/runs/{run}/replay"), b"");
    assert_eq!(status, 422, "an upload brings no plan: {refused}");
    // Nor does a run that somebody copied into the store.
    std::fs::write(store.path().join(run).join("plan.json"), plan.to_string()).unwrap();
    let (status, refused) = service.post(&format!("/api/v1/runs/{run}/replay"), b"");
    assert_eq!(status, 422, "{refused}");
    assert_eq!(service.get("/api/v1/campaigns").1["total"], 0);
    assert!(!trace.exists());
}

#[test]
fn a_run_that_was_copied_into_the_store_is_judged_and_its_evidence_verified() {
    let store = tempfile::tempdir().unwrap();
    let run = store.path().join("copied/20261123T120431.207Z");
    std::fs::create_dir_all(&run).unwrap();
    std::fs::write(run.join("history.jsonl"), golden("lost-write/passed-over.jsonl")).unwrap();
    let service = Service::start(store.path(), &[]);
    let at = |part: &str| format!("/api/v1/runs/copied/20261123T120431.207Z{part}");
    assert_eq!(service.get(&at("")).1["summary"]["status"], "unchecked");
    let (status, found) = service.get(&at("/findings"));
    assert_eq!((status, &found["findings"][0]["anomaly"]), (200, &json!("lost-write")), "{found}");
    assert_eq!(service.get(&at("/ticket")).0, 200);
    assert_eq!(service.get(&at("")).1["report"], json!(null), "asking keeps nothing");
    let (status, judged) = service.post(&at("/report"), b"");
    assert_eq!((status, &judged["verdict"]), (200, &json!("invalid")), "{judged}");
    assert_eq!(service.get(&at("")).1["report"]["verdict"], "invalid");

    for (part, ending) in [("/evidence?redact=values,keys", ".zip\""), ("/report.html", ".html\"")]
    {
        let (name, file) = service.saved(&at(part));
        assert!(name.starts_with("attachment; filename=\"copied-"), "{name}");
        assert!(name.ends_with(ending), "{name}");
        let found = perjury_evidence::verify(&file, name.trim_matches('"'), None).unwrap();
        assert!(found.is_verified(), "{part}: {:#?}", found.breaches);
    }
    let ticket = service.get(&at("/ticket")).1;
    let name = service.saved(&at("/evidence")).0;
    assert!(name.contains(ticket["attachment"].as_str().unwrap()), "{name}: {ticket}");
    assert_eq!(service.get(&at("/report.html?anomaly=G2")).0, 422);
    std::fs::write(run.join("history.jsonl"), "no history").unwrap();
    assert_eq!(service.post(&at("/report"), b"").0, 422);
}

#[test]
fn an_upload_whose_report_or_line_in_the_list_would_be_huge_is_refused() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &[]);
    let history = String::from_utf8(golden("lost-write/passed-over.jsonl")).unwrap();
    let long = "x".repeat(1 << 20);
    let named = history.replacen(
        '{',
        &format!("{{\"cluster\":{{\"driver\":\"{long:.60000}{long:.60000}\"}},"),
        1,
    );
    for huge in [history.replace("t-0", &format!("{long}-0")), named] {
        let (status, refused) = service.post("/api/v1/histories", huge.as_bytes());
        assert_eq!(status, 422, "{refused}");
        assert!(refused.to_string().contains("too long for the pages"), "{refused}");
    }
}

#[test]
fn the_name_of_a_run_is_never_taken_for_an_option() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &[]);
    let history = golden("lost-write/passed-over.jsonl");
    let (status, made) = service.post("/api/v1/histories?name=-o", &history);
    assert_eq!(status, 201, "{made}");
    let at = format!("/api/v1/runs/{}/evidence", made["id"].as_str().unwrap());
    assert!(service.saved(&at).1.starts_with(b"PK"));
}

#[test]
fn a_run_is_judged_again_with_the_options_with_which_it_came() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &[]);
    for (history, asked, verdict) in [
        ("lost-write/passed-over.jsonl", "config=cleanup.policy=compact,delete,acks=1", "valid"),
        (
            "valid/write-skew-under-snapshot-isolation.edn",
            "consistency_model=snapshot-isolation",
            "valid",
        ),
        ("nonlinearizable/clients-have-names.edn", "consistency_model=serializable", "unknown"),
    ] {
        let (_, made) = service.post(&format!("/api/v1/histories?{asked}"), &golden(history));
        assert_eq!(made["verdict"], verdict, "{asked}: {made}");
        let id = made["id"].as_str().unwrap();
        let (_, found) = service.get(&format!("/api/v1/runs/{id}/findings"));
        let findings = found["findings"].as_array().unwrap();
        assert!(findings.iter().all(|f| f["judgement"] != "violation"), "{asked}: {found}");
        let again = || service.post(&format!("/api/v1/runs/{id}/report"), b"").1;
        assert_eq!(again()["verdict"], verdict, "{asked}");
        let run = store.path().join(id);
        std::fs::write(run.join("report.json"), "{").unwrap();
        assert_eq!(again()["verdict"], verdict, "{asked}, without its report");
        let code =
            |path: &std::path::Path| perjury(&["check", path.to_str().unwrap()]).status.code();
        assert_ne!(code(&run), Some(1), "{asked}");
        let copy = store.path().join("copy.jsonl");
        std::fs::copy(run.join("history.jsonl"), &copy).unwrap();
        assert_eq!(code(&copy), code(&run), "{asked}");
    }
    let starved = golden("starved-partition/the-busy-one-comes-first.jsonl");
    let hand_in = |asked: &str| service.post(&format!("/api/v1/histories?{asked}"), &starved);
    assert_eq!(hand_in("budget=gap_ms=900000,delivery_ms=30000").1["verdict"], "invalid");
    assert_eq!(hand_in("budget=patience_ms=1").0, 400);
}
