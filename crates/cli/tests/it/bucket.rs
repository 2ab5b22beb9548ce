//! Histories in object storage, from a server on loopback that answers three requests of S3.

use crate::support::{binary, ended, perjury, stderr, stdout};
use axum::extract::{Query, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Output;
use std::sync::Arc;

pub(crate) const KEY_ID: &str = "the-key-id";
const TOKEN: &str = "the-session-token";
/// So few that every listing of a run has several pages.
const KEYS_PER_PAGE: usize = 3;

/// The bucket `runs`.
struct Bucket {
    objects: BTreeMap<String, Vec<u8>>,
    downloaded: Mutex<Vec<String>>,
}

impl Bucket {
    fn list(&self, query: &BTreeMap<String, String>) -> String {
        let given = |name: &str| query.get(name).map_or("", String::as_str);
        let is_asked =
            |key: &str| key.starts_with(given("prefix")) && key > given("continuation-token");
        let asked = self.objects.iter().filter(|(key, _)| is_asked(key));
        let page: Vec<_> = asked.take(KEYS_PER_PAGE).collect();
        let contents = page.iter().map(|(key, bytes)| {
            let size = bytes.len();
            format!("<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>2026-01-31T02:00:00Z</LastModified></Contents>")
        });
        let last = page.get(KEYS_PER_PAGE - 1);
        let next =
            last.map(|(key, _)| format!("<NextContinuationToken>{key}</NextContinuationToken>"));
        format!("<ListBucketResult>{}</ListBucketResult>", contents.chain(next).collect::<String>())
    }
}

async fn answer(
    State(bucket): State<Arc<Bucket>>,
    Query(query): Query<BTreeMap<String, String>>,
    (method, uri, headers): (Method, Uri, HeaderMap),
) -> Response {
    if !headers["authorization"].to_str().unwrap().contains(&format!("Credential={KEY_ID}/")) {
        // S3 repeats the request that it could not verify.
        let body =
            format!("<Error><Code>SignatureDoesNotMatch</Code><CanonicalRequest>{headers:?}");
        return (StatusCode::FORBIDDEN, body).into_response();
    }
    let Some(key) = uri.path().strip_prefix("/runs/") else {
        return bucket.list(&query).into_response();
    };
    let Some(bytes) = bucket.objects.get(key) else { return StatusCode::NOT_FOUND.into_response() };
    bucket.downloaded.lock().extend((method == Method::GET).then(|| key.to_owned()));
    ([("etag", "1"), ("last-modified", "Sat, 31 Jan 2026 02:00:00 GMT")], bytes.clone())
        .into_response()
}

pub(crate) struct Server {
    bucket: Arc<Bucket>,
    pub(crate) endpoint: String,
    _runtime: tokio::runtime::Runtime,
}

impl Server {
    pub(crate) fn start(objects: BTreeMap<String, Vec<u8>>) -> Server {
        let bucket = Arc::new(Bucket { objects, downloaded: Mutex::default() });
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let routes = axum::Router::new().fallback(answer).with_state(Arc::clone(&bucket));
        runtime.spawn(axum::serve(listener, routes).into_future());
        Server { bucket, endpoint, _runtime: runtime }
    }

    fn perjury(&self, key_id: &str, args: &[&str]) -> Output {
        let mut command = binary();
        command.env("AWS_ENDPOINT_URL", &self.endpoint).env("NO_PROXY", "127.0.0.1");
        command.env("AWS_ACCESS_KEY_ID", key_id).env("AWS_SECRET_ACCESS_KEY", "the-secret");
        ended(command.env("AWS_SESSION_TOKEN", TOKEN).args(args))
    }
}

/// A run in segments that loses records, in this folder and as objects below `nightly/one`.
fn run_in_segments(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let out = folder.to_str().unwrap();
    let made = perjury(&["generate", "--defect", "lose-acked", "--segments", "500", "--out", out]);
    assert!(made.status.success(), "{}", stderr(&made));
    let segments = std::fs::read_dir(folder.join("segments")).unwrap();
    let segments = segments.map(|file| format!("segments/{}", file.unwrap().file_name().display()));
    let object = |name| (format!("nightly/one/{name}"), std::fs::read(folder.join(&name)).unwrap());
    segments.chain(["history.parquet".to_owned()]).map(object).collect()
}

fn report(output: &Output) -> Value {
    let mut report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", stderr(output)));
    let fields = report.as_object_mut().unwrap();
    fields.remove("timings");
    fields.remove("path");
    report
}

#[test]
fn a_run_in_a_bucket_has_the_report_that_it_has_on_disk() {
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().join("run");
    let mut objects = run_in_segments(&run);
    let history: Vec<String> = objects.keys().cloned().collect();
    objects.insert("nightly/one/nodes/1.log".into(), b"not a history".into());
    objects.insert("nightly/one-more/history.jsonl".into(), b"another run".into());
    objects.insert("whole".into(), perjury(&["generate", "--defect", "lose-acked"]).stdout);
    let server = Server::start(objects);
    let expected = report(&perjury(&["check", "-o", "json", run.to_str().unwrap()]));
    assert_eq!(expected["verdict"], "invalid");

    let check = |url| report(&server.perjury(KEY_ID, &["check", "-o", "json", url]));
    assert_eq!(check("s3://runs/nightly/one"), expected);
    let mut downloaded = server.bucket.downloaded.lock().clone();
    downloaded.sort_unstable();
    assert_eq!(downloaded, history);
    assert_eq!(check("s3a://runs/nightly/one/"), expected);
    assert_eq!(check("s3://runs/whole"), expected);

    let store = folder.path().join("store");
    let keep = ["check", "--keep", "kept", "--store", store.to_str().unwrap(), "s3://runs/whole"];
    assert!(stdout(&server.perjury(KEY_ID, &keep)).starts_with("INVALID"));
    let kept = store.join("latest");
    assert_eq!(report(&perjury(&["check", "-o", "json", kept.to_str().unwrap()])), expected);
}

#[test]
fn what_cannot_be_read_from_a_bucket_gets_advice_and_no_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let mut objects = run_in_segments(&folder.path().join("run"));
    objects.remove("nightly/one/segments/000001.parquet").unwrap();
    objects.insert("nightly/two/history.jsonl".into(), b"another run".into());
    let server = Server::start(objects);
    for (key_id, url, expected) in [
        (KEY_ID, "s3://runs/nightly/one", "segments/000002.parquet"),
        (KEY_ID, "s3://runs/nightly", "holds several histories"),
        (KEY_ID, "s3://runs/weekly", "there is nothing at s3://runs/weekly"),
        (KEY_ID, "ftp://runs/nightly", "give s3://BUCKET/PATH"),
        (KEY_ID, &format!("s3://runs/nightly?token={TOKEN}"), "come from the environment"),
        ("another", "s3://runs/nightly/one", "SignatureDoesNotMatch"),
        ("another", "s3://runs/nightly/one", "AWS_ACCESS_KEY_ID"),
        ("the-key-id\n", "s3://runs/nightly/one", "AWS_ACCESS_KEY_ID must be one word"),
    ] {
        let output = server.perjury(key_id, &["check", url]);
        let said = stderr(&output);
        assert!(said.contains(expected) && !said.contains(TOKEN), "{url}: {said}");
        assert_eq!((output.status.code(), stdout(&output)), (Some(254), String::new()), "{url}");
    }
}

#[test]
fn an_endpoint_without_its_scheme_is_named() {
    let output =
        ended(binary().env("AWS_ENDPOINT_URL", "127.0.0.1:1").args(["check", "s3://runs/one"]));
    assert!(stderr(&output).contains("AWS_ENDPOINT_URL must be a URL"), "{}", stderr(&output));
    assert_eq!(output.status.code(), Some(254));
}

#[test]
fn a_session_token_goes_to_no_other_machine_and_to_no_proxy_in_clear_text() {
    let (folder, proxy) =
        (tempfile::tempdir().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let server = Server::start(run_in_segments(&folder.path().join("run")));
    proxy.set_nonblocking(true).unwrap();
    let check = |endpoint: &str| {
        let mut command = binary();
        command.env("AWS_ENDPOINT_URL", endpoint).env_remove("NO_PROXY").env_remove("no_proxy");
        for name in ["ALL_PROXY", "HTTP_PROXY", "http_proxy"] {
            command.env(name, format!("http://{}", proxy.local_addr().unwrap()));
        }
        command.env("AWS_ACCESS_KEY_ID", KEY_ID).env("AWS_SECRET_ACCESS_KEY", "the-secret");
        ended(command.env("AWS_SESSION_TOKEN", TOKEN).args(["check", "s3://runs/nightly/one"]))
    };
    let refused = check("http://storage.invalid:9000");
    assert!(
        stderr(&refused).contains("AWS_ENDPOINT_URL: a secret would be sent in clear text"),
        "{}",
        stderr(&refused)
    );
    assert_eq!(
        (refused.status.code(), check(&server.endpoint).status.code()),
        (Some(254), Some(1))
    );
    assert!(proxy.accept().is_err());
}
