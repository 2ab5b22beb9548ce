//! Evidence on the command line: created, verified, rejected, and posted to trackers. A small server imitates the trackers, with the
//! requests and responses that they document.

use crate::support::{binary, ended, perjury, stderr, stdout};
use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;

const TOKEN: &str = "t0ken-of-the-test-which-no-output-may-show";

/// A history that lost a write.
fn lost_write() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/lost-write/passed-over.jsonl")
}

fn arg(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn evidence_is_made_verified_and_refused_when_it_is_changed() {
    let dir = tempfile::tempdir().unwrap();
    let (zip, html) = (dir.path().join("e.zip"), dir.path().join("e.html"));
    let key = dir.path().join("perjury.key");
    let made = perjury(&["keygen", arg(&key)]);
    let public = stdout(&made).trim().to_owned();
    assert_eq!((made.status.code(), public.len()), (Some(0), 64), "{}", stderr(&made));
    assert_eq!(
        perjury(&["keygen", arg(&key)]).status.code(),
        Some(254),
        "keys are never overwritten"
    );
    for out in [&zip, &html] {
        let made = perjury(&["evidence", arg(&lost_write()), "-o", arg(out), "--sign", arg(&key)]);
        assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
        let good = perjury(&["verify", arg(out), "--key", &public]);
        assert_eq!(good.status.code(), Some(0), "{}", stdout(&good));
        assert!(stdout(&good).starts_with("VERIFIED"), "{}", stdout(&good));
        let other = perjury(&["verify", arg(out), "--key", &"1".repeat(64)]);
        assert_ne!(other.status.code(), Some(0));
    }
    let mut bytes = std::fs::read(&zip).unwrap();
    // The name precedes its content; forty bytes later, the content has begun.
    let name = b"history.jsonl";
    let at = bytes.windows(name.len()).position(|w| w == name).unwrap() + 40;
    bytes[at] ^= 1;
    std::fs::write(&zip, bytes).unwrap();
    let bad = perjury(&["verify", arg(&zip), "--output", "json"]);
    assert_eq!(bad.status.code(), Some(1), "{}", stdout(&bad));
    let found: Value = serde_json::from_str(&stdout(&bad)).unwrap();
    assert_eq!(found["verified"], false);
    assert_eq!(found["breaches"][0]["member"], "history.jsonl", "{found}");
}

const RELEASE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/0.6.0");

#[test]
fn evidence_whose_text_was_not_compared_is_not_called_verified() {
    let output = perjury(&["verify", &format!("{RELEASE}/evidence.zip")]);
    let said = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(said.starts_with("INTACT, VERDICT CONFIRMED, TEXT NOT COMPARED"), "{said}");
}

#[test]
fn a_run_of_raw_requests_can_be_redacted() {
    let dir = tempfile::tempdir().unwrap();
    let (source, out) = (format!("{RELEASE}/protocol.zip"), dir.path().join("redacted.zip"));
    let made = perjury(&["evidence", &source, "--redact", "values,hosts,keys", "-o", arg(&out)]);
    assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
    let said = stdout(&perjury(&["verify", arg(&out)]));
    assert!(said.starts_with("VERIFIED") && said.contains("again: invalid"), "{said}");
}

#[test]
fn bad_arguments_say_what_to_do() {
    let history = lost_write();
    let history = arg(&history);
    for (args, expected) in [
        (vec!["evidence", "no-such-run"], "no-such-run"),
        (vec!["evidence", history, "--anomaly", "G2"], "lost-write"),
        (vec!["evidence", history, "--redact", "names"], "values, hosts, keys"),
        (vec!["evidence", history, "--sign", "/absent/key"], "/absent/key"),
        (vec!["verify", "/nonexistent.zip"], "/nonexistent.zip"),
        (vec!["verify", history], "perjury evidence"),
        (vec!["verify", history, "--key", "abc"], "64 hexadecimal digits"),
        (
            vec![
                "ticket",
                history,
                "--tracker",
                "gitea",
                "--url",
                "http://git.example",
                "--project",
                "a/b",
            ],
            "https",
        ),
    ] {
        let output = perjury(&args);
        assert_eq!(output.status.code(), Some(254), "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{args:?}: {}", stderr(&output));
    }
}

/// One request that the tracker was sent.
#[derive(Debug, Clone)]
struct Asked {
    method: Method,
    path: String,
    headers: HeaderMap,
    body: Vec<u8>,
}

#[derive(Clone, Default)]
pub(crate) struct Mock {
    asked: Arc<Mutex<Vec<Asked>>>,
    /// Answers with this status and nothing useful.
    refuse: Option<StatusCode>,
    /// Creates issues, and refuses their attachments.
    is_full: bool,
}

/// Answers as the trackers do: GitHub and Gitea with number and address, Jira with a key.
pub(crate) async fn tracker(
    State(mock): State<Mock>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let path = uri.path().to_owned();
    mock.asked.lock().push(Asked { method, path: path.clone(), headers, body: body.to_vec() });
    if let Some(status) = mock.refuse {
        return (status, [("location", "https://elsewhere.example/")], "{\"message\":\"no\"}")
            .into_response();
    }
    let html = "https://tracker.example/team/broker/issues/42";
    let answer = match path.as_str() {
        "/repos/team/broker/issues" | "/api/v1/repos/team/broker/issues" => {
            json!({"id": 9001, "number": 42, "html_url": html, "state": "open"})
        }
        _ if mock.is_full => return StatusCode::PAYLOAD_TOO_LARGE.into_response(),
        "/api/v1/repos/team/broker/issues/42/assets" => {
            json!({"id": 3, "name": "x.zip", "size": 1})
        }
        "/rest/api/2/issue" => json!({"id": "10000", "key": "KAFKA-42", "self": html}),
        "/rest/api/2/issue/KAFKA-42/attachments" => json!([{"id": "10001", "filename": "x.zip"}]),
        _ => return (StatusCode::NOT_FOUND, "{\"message\":\"Not Found\"}").into_response(),
    };
    (StatusCode::CREATED, Json(answer)).into_response()
}

/// Runs `perjury ticket` about a history that lost a write, in a directory of its own.
fn ticket(
    kind: &str,
    project: &str,
    refuse: Option<StatusCode>,
    more: &[&str],
) -> (Output, Vec<Asked>) {
    let (dir, history) = (tempfile::tempdir().unwrap(), lost_write());
    let mock = Mock { refuse, ..Mock::default() };
    ticket_in(dir.path(), mock, (kind, project), &[&[arg(&history)], more].concat())
}

/// Runs `perjury ticket` against a tracker on loopback; returns its output and its requests.
fn ticket_in(
    dir: &Path,
    mock: Mock,
    (kind, project): (&str, &str),
    args: &[&str],
) -> (Output, Vec<Asked>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let app = axum::Router::new().fallback(tracker).with_state(mock.clone());
    runtime.spawn(async move { axum::serve(listener, app).await });
    let mut command = binary();
    command.args(["ticket", "--tracker", kind, "--url", &url, "--project", project]);
    command.args(args).current_dir(dir);
    for variable in ["PERJURY_GITHUB_TOKEN", "PERJURY_GITEA_TOKEN", "PERJURY_JIRA_TOKEN"] {
        command.env(variable, TOKEN);
    }
    command.env_remove("PERJURY_JIRA_USER");
    if kind == "jira" && mock.refuse.is_none() {
        command.env("PERJURY_JIRA_USER", "probe@example.org");
    }
    let output = ended(&mut command);
    let said = stdout(&output) + &stderr(&output);
    assert!(!said.contains(TOKEN), "the token is shown: {said}");
    let asked = mock.asked.lock().clone();
    (output, asked)
}

fn header<'a>(asked: &'a Asked, name: &str) -> &'a str {
    asked.headers.get(name).map_or("", |v| v.to_str().unwrap())
}

#[test]
fn github_gets_an_issue_that_names_the_evidence() {
    let (dir, history) = (tempfile::tempdir().unwrap(), lost_write());
    let (output, asked) =
        ticket_in(dir.path(), Mock::default(), ("github", "team/broker"), &[arg(&history)]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert_eq!(stdout(&output).trim(), "https://tracker.example/team/broker/issues/42");
    let [issue] = asked.as_slice() else { panic!("{asked:?}") };
    assert_eq!((&issue.method, issue.path.as_str()), (&Method::POST, "/repos/team/broker/issues"));
    assert_eq!(header(issue, "authorization"), format!("Bearer {TOKEN}"));
    assert_eq!(header(issue, "accept"), "application/vnd.github+json");
    assert_eq!(header(issue, "x-github-api-version"), "2022-11-28");
    let body: Value = serde_json::from_slice(&issue.body).unwrap();
    assert!(body["title"].as_str().unwrap().starts_with("1 acknowledged record lost"), "{body}");
    let text = body["body"].as_str().unwrap();
    assert!(text.starts_with("> 1 of ") && !text.contains("Attached"), "{text}");
    let file = "passed-over.jsonl-lost-write.zip";
    for part in ["**Expected:** ", "**Happened:** ", "\n1. ", file, "SHA-256"] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
    assert!(stderr(&output).contains(file), "{}", stderr(&output));
    assert_eq!(perjury(&["verify", arg(&dir.path().join(file))]).status.code(), Some(0));
}

#[test]
fn a_finding_gets_one_ticket_unless_another_is_asked_for() {
    // The second run is valid, and lost a record all the same.
    for (config, is_listed) in [("--config=acks=all", true), ("--config=acks=1", false)] {
        let dir = tempfile::tempdir().unwrap();
        let store = dir.path().join("runs");
        perjury(&["check", arg(&lost_write()), config, "--keep", "a", "--store", arg(&store)]);
        let url = "https://tracker.example/team/broker/issues/42";
        for (more, requests) in [(None, 2), (None, 0), (Some("--again"), 2)] {
            let args = Vec::from_iter(["runs/latest"].into_iter().chain(more));
            let (output, asked) =
                ticket_in(dir.path(), Mock::default(), ("gitea", "team/broker"), &args);
            assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
            assert_eq!((stdout(&output).trim(), asked.len()), (url, requests), "{config}");
            assert_eq!(stderr(&output).contains("--again"), requests == 0, "{}", stderr(&output));
        }
        let listed = stdout(&perjury(&["findings", "--store", arg(&store)]));
        assert_eq!(listed.contains("# reported") && listed.contains(url), is_listed, "{listed}");
    }
}

#[test]
fn evidence_that_the_tracker_refuses_is_written_and_its_ticket_remembered() {
    let (dir, history) = (tempfile::tempdir().unwrap(), lost_write());
    let file = |mock| {
        ticket_in(dir.path(), mock, ("gitea", "team/broker"), &[arg(&history), "--store", "."])
    };
    let (output, _) = file(Mock { is_full: true, ..Mock::default() });
    let (said, name) = (stderr(&output), "passed-over.jsonl-lost-write.zip");
    assert_eq!(output.status.code(), Some(254), "{said}");
    assert!(said.contains("issues/42") && said.contains(name), "{said}");
    assert!(dir.path().join(name).is_file());
    assert!(file(Mock::default()).1.is_empty());
}

#[test]
fn gitea_gets_issue_and_evidence() {
    let (output, asked) = ticket("gitea", "team/broker", None, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let [issue, file] = asked.as_slice() else { panic!("{asked:?}") };
    assert_eq!(issue.path, "/api/v1/repos/team/broker/issues");
    assert_eq!(header(issue, "authorization"), format!("token {TOKEN}"));
    assert_eq!(header(issue, "content-type"), "application/json");
    assert_eq!(file.path, "/api/v1/repos/team/broker/issues/42/assets");
    attached(file, "attachment");
}

#[test]
fn jira_gets_issue_and_evidence() {
    let (output, asked) = ticket("jira", "KAFKA", None, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).trim().ends_with("/browse/KAFKA-42"));
    let [issue, file] = asked.as_slice() else { panic!("{asked:?}") };
    assert_eq!(issue.path, "/rest/api/2/issue");
    assert!(header(issue, "authorization").starts_with("Basic "));
    let fields = serde_json::from_slice::<Value>(&issue.body).unwrap()["fields"].clone();
    assert_eq!(fields["project"]["key"], "KAFKA");
    assert_eq!(fields["issuetype"]["name"], "Bug");
    assert!(fields["description"].as_str().unwrap().contains("\n*Expected:* "), "{fields}");
    assert_eq!(file.path, "/rest/api/2/issue/KAFKA-42/attachments");
    assert_eq!(header(file, "x-atlassian-token"), "no-check");
    attached(file, "file");
}

/// The multipart body holds the bundle, whole and verified.
fn attached(file: &Asked, field: &str) {
    let boundary =
        header(file, "content-type").split("boundary=").nth(1).unwrap().trim_matches('"');
    let text = String::from_utf8_lossy(&file.body);
    assert!(text.contains(&format!("name=\"{field}\"")), "{}", &text[..200]);
    let position = |what: &[u8]| file.body.windows(what.len()).position(|w| w == what).unwrap();
    let from = position(b"\r\n\r\n") + 4;
    let to = position(format!("\r\n--{boundary}--").as_bytes());
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("attached.zip");
    std::fs::write(&path, &file.body[from..to]).unwrap();
    let verified = perjury(&["verify", arg(&path)]);
    assert_eq!(verified.status.code(), Some(0), "{}", stdout(&verified));
}

#[test]
fn a_dry_run_shows_the_requests_and_sends_nothing() {
    for (kind, project, parts) in [
        (
            "github",
            "team/broker",
            vec!["POST ", "/repos/team/broker/issues", "$PERJURY_GITHUB_TOKEN"],
        ),
        (
            "gitea",
            "team/broker",
            vec!["/issues/ISSUE/assets", "token $PERJURY_GITEA_TOKEN", "attachment=@"],
        ),
        (
            "jira",
            "KAFKA",
            vec!["/rest/api/2/issue", "$PERJURY_JIRA_TOKEN", "X-Atlassian-Token: no-check"],
        ),
    ] {
        let (output, asked) = ticket(kind, project, None, &["--dry-run"]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        assert!(asked.is_empty(), "{asked:?}");
        for part in parts {
            assert!(stdout(&output).contains(part), "{part} is not in {}", stdout(&output));
        }
    }
}

#[test]
fn a_refusal_says_what_to_change_and_a_redirect_is_not_followed() {
    for (status, expected) in [
        (StatusCode::UNAUTHORIZED, "token"),
        (StatusCode::NOT_FOUND, "--project"),
        (StatusCode::MOVED_PERMANENTLY, "redirect"),
    ] {
        let (output, asked) = ticket("gitea", "team/broker", Some(status), &[]);
        assert_eq!(output.status.code(), Some(254), "{}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{}", stderr(&output));
        assert_eq!(asked.len(), 1);
    }
    let (output, _) = ticket("gitea", "team/broker", Some(StatusCode::BAD_GATEWAY), &[]);
    assert_eq!(output.status.code(), Some(255), "{}", stderr(&output));
}

#[test]
fn reports_for_trackers_and_continuous_integration() {
    let history = lost_write();
    let say = |form: &str| {
        let output = perjury(&["check", arg(&history), "--output", form]);
        assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
        stdout(&output)
    };
    assert!(say("jira").starts_with("h2. 1 acknowledged record lost"));
    assert!(say("junit").contains("<failure type=\"lost-write\""));
    let dir = tempfile::tempdir().unwrap();
    let summary = dir.path().join("summary.md");
    let output = ended(
        binary()
            .args(["check", arg(&history), "--output", "github"])
            .env("GITHUB_STEP_SUMMARY", &summary),
    );
    assert!(stdout(&output).starts_with("::error title=lost-write × 1::"), "{}", stdout(&output));
    assert!(std::fs::read_to_string(&summary).unwrap().starts_with("## 1 acknowledged"));
}

#[test]
fn what_is_known_fails_nothing() {
    let (history, dir) = (lost_write(), tempfile::tempdir().unwrap());
    let known = dir.path().join("known.txt");
    let code = |content: &str| {
        std::fs::write(&known, content).unwrap();
        let output = perjury(&["check", arg(&history), "--known", arg(&known)]);
        (output.status.code(), stderr(&output))
    };
    assert_eq!(code("- lost-write # open, in 3 of 7 runs\n").0, Some(0));
    let (new, said) = code("# - lost-write # fixed\n- duplicate\nkafka lost-write\n");
    assert_eq!(new, Some(1));
    assert!(said.contains("new     lost-write"), "{said}");
    let (bad, said) = code("lost-write\n");
    assert_eq!(bad, Some(254));
    assert!(said.contains("line 1"), "{said}");
    // A store's known findings are written in the format in which they are read.
    let store = dir.path().join("store");
    perjury(&["check", arg(&history), "--keep", "a", "--store", arg(&store)]);
    let listed = stdout(&perjury(&["findings", "--store", arg(&store)]));
    assert!(listed.contains("in 1 of 1 runs"), "{listed}");
    assert_eq!(code(&listed).0, Some(0));
}

#[test]
fn evidence_is_judged_with_what_was_said_of_its_history() {
    let skew = PathBuf::from("../../histories/valid/write-skew-under-snapshot-isolation.edn");
    for (history, option) in [
        (lost_write(), "--config=acks=1"),
        (lost_write(), "--ignore=lost-write"),
        (skew, "--consistency-model=snapshot-isolation"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let (store, zip) = (arg(dir.path()), dir.path().join("e.zip"));
        let kept = perjury(&["check", arg(&history), option, "--keep", "a", "--store", store]);
        assert_eq!(kept.status.code(), Some(0), "{option}: {}", stdout(&kept));
        perjury(&["evidence", arg(&dir.path().join("latest")), "-o", arg(&zip)]);
        let bytes = std::fs::read(&zip).unwrap();
        let found = perjury_evidence::verify(&bytes, "e.zip", None).unwrap();
        assert!(found.is_verified(), "{option}: {:#?}", found.breaches);
        assert_eq!(found.found.unwrap().verdict, "valid", "{option}");
        let opened = perjury_evidence::OpenedBundle::open(bytes, "e.zip").unwrap();
        let again = String::from_utf8(opened.content("reproduce.txt").unwrap()).unwrap();
        assert!(again.contains(&format!("perjury check history.jsonl {option}\n")), "{again}");
    }
}

#[test]
fn what_is_known_does_not_make_up_for_what_was_not_tried() {
    let dir = tempfile::tempdir().unwrap();
    let (history, known) = (dir.path().join("torn.jsonl"), dir.path().join("known.txt"));
    std::fs::write(&history, std::fs::read_to_string(lost_write()).unwrap() + "{\"index\":")
        .unwrap();
    std::fs::write(&known, "- lost-write\n").unwrap();
    let output = perjury(&["check", arg(&history), "--known", arg(&known)]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    assert!(stderr(&output).contains("torn-history"), "{}", stderr(&output));
}

#[test]
fn a_history_writes_no_line_of_its_own_into_the_list_of_findings() {
    let dir = tempfile::tempdir().unwrap();
    let (history, store) = (dir.path().join("a.jsonl"), dir.path().join("store"));
    let text = std::fs::read_to_string(lost_write()).unwrap();
    let cluster = r#"{"cluster":{"driver":"a\tb\nkafka\tlost-tail\t#\u001b"},"#;
    std::fs::write(&history, text.replacen('{', cluster, 1)).unwrap();
    perjury(&["check", arg(&history), "--keep", "a", "--store", arg(&store)]);
    let listed = stdout(&perjury(&["findings", "--store", arg(&store)]));
    assert!(listed.starts_with("a_b_kafka_lost-tail___ lost-write"), "{listed}");
}

#[test]
fn a_violation_of_any_model_can_be_known() {
    let dir = tempfile::tempdir().unwrap();
    let (store, known) = (dir.path().join("store"), dir.path().join("known.txt"));
    let history = "../../histories/nonlinearizable/clients-have-names.edn";
    perjury(&["check", history, "--keep", "a", "--store", arg(&store)]);
    let listed = stdout(&perjury(&["findings", "--store", arg(&store)]));
    assert!(listed.contains(" nonlinearizable "), "{listed}");
    std::fs::write(&known, listed).unwrap();
    let code = |history| perjury(&["check", history, "--known", arg(&known)]).status.code();
    assert_eq!(code(history), Some(0));
    assert_eq!(code("../../histories/G2-item/lines-of-transactions.log"), Some(1));
}

#[test]
fn what_is_known_of_one_cluster_is_new_on_another() {
    let dir = tempfile::tempdir().unwrap();
    let (store, known) = (dir.path().join("store"), dir.path().join("known.txt"));
    let [staging, production] = ["staging", "production"].map(|name| {
        let header = format!(
            r#"{{"cluster":{{"driver":"attach"}},"plan":{{"cluster":{{"bootstrap":"{name}:9092"}}}},"#
        );
        let file = dir.path().join(name).with_extension("jsonl");
        std::fs::write(&file, std::fs::read_to_string(lost_write()).unwrap().replacen('{', &header, 1)).unwrap();
        file
    });
    let codes = |list: &str| {
        std::fs::write(&known, list).unwrap();
        [&staging, &production].map(|file| {
            perjury(&["check", arg(file), "--known", arg(&known)]).status.code().unwrap()
        })
    };
    perjury(&["check", arg(&staging), "--keep", "a", "--store", arg(&store)]);
    assert_eq!(codes(&stdout(&perjury(&["findings", "--store", arg(&store)]))), [0, 1]);
    // As release 0.3.0 lists it.
    assert_eq!(codes("attach lost-write\n"), [0, 0]);
}

#[test]
fn a_run_is_found_by_its_name_and_as_the_latest() {
    let dir = tempfile::tempdir().unwrap();
    let (store, zip) = (arg(dir.path()), dir.path().join("e.zip"));
    perjury(&["check", arg(&lost_write()), "--keep", "nightly", "--store", store]);
    for name in ["nightly", "latest"] {
        let checked = perjury(&["check", name, "--store", store]);
        assert_eq!(checked.status.code(), Some(1), "{}", stderr(&checked));
        perjury(&["evidence", name, "--store", store, "-o", arg(&zip)]);
        std::fs::remove_file(&zip).expect(name);
    }
}
