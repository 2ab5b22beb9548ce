//! Everything that can leave a store by default, as text.

use crate::support::service::Service;
use crate::support::{binary, ended, latest, stderr, stdout};
use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::GzDecoder;
use perjury_evidence::OpenedBundle;
use rand::{SeedableRng, rngs::StdRng};
use regex::{Captures, Regex};
use std::fs;
use std::path::Path;
use std::process::Command;

/// All that a command prints in this folder, with these variables. It must end with `code`.
pub(crate) fn said(home: &Path, variables: &[(&str, &str)], args: &[&str], code: i32) -> String {
    let output = ended(binary().current_dir(home).envs(variables.iter().copied()).args(args));
    let said = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{args:?}: {said}");
    said
}

pub(crate) fn is_stored(home: &Path, text: &str) -> bool {
    ended(Command::new("grep").args(["-rqF", text]).arg(home.join("store"))).status.success()
}

/// A file as text; of a bundle, every member.
pub(crate) fn text(file: Vec<u8>) -> String {
    let members =
        |all: OpenedBundle| all.names().flat_map(|name| all.content(name).unwrap()).collect();
    unpacked(
        &String::from_utf8(OpenedBundle::open(file.clone(), "").map_or(file, members)).unwrap(),
    )
}

/// A page has its history as gzip in base64. That would hide a secret, and now and then spells a short word by chance.
fn unpacked(text: &str) -> String {
    let history = |found: &Captures<'_>| {
        let packed = BASE64_STANDARD.decode(&found[1]).unwrap();
        std::io::read_to_string(GzDecoder::new(packed.as_slice())).unwrap()
    };
    Regex::new(r#""jsonl":"([^"]*)""#).unwrap().replace_all(text, history).into_owned()
}

/// What every route of the latest run answers to the holder of a new link.
pub(crate) fn shared(home: &Path, request: &str) -> String {
    let (service, run) = (Service::start(&home.join("store"), &[]), latest(&home.join("store")));
    let [name, time] =
        [run.parent().unwrap(), &run].map(|path| path.file_name().unwrap().display());
    let run = format!("/api/v1/runs/{name}/{time}");
    let (_, link) = service.post(&format!("{run}/share"), request.as_bytes());
    let entered = service.open(&service.at(link["url"].as_str().unwrap()), "");
    let cookie = entered.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let ((_, api), (_, detail)) = (service.get("/openapi.json"), service.get(&run));
    let routes = api["paths"].as_object().unwrap().keys();
    let routes = routes.filter_map(|route| route.strip_prefix("/api/v1/runs/{name}/{time}"));
    let routes = routes.filter(|route| !route.contains('{'));
    let more = [
        "/evidence?include_private=true",
        "/ticket?include_private=true",
        "/operations?process=nemesis",
        "/operations?process=cluster",
        "/log?key=perjury-queue-0",
    ];
    let files = detail["files"].as_array().unwrap().iter();
    let files = files.map(|file| format!("/files/{}", file["path"].as_str().unwrap()));
    let answer = |route: String| {
        let mut answer = service.open(&service.at(&format!("{run}{route}")), cookie);
        let is_needed =
            ["", "/operations", "/evidence", "/ticket", "/timeline"].contains(&route.as_str());
        assert!(!is_needed || answer.status() == 200, "{route}: {}", answer.status());
        text(answer.body_mut().read_to_vec().unwrap())
    };
    routes.chain(more).map(str::to_owned).chain(files).map(answer).collect()
}

pub(crate) fn exported(home: &Path) -> String {
    let mut all = String::new();
    for form in ["markdown", "jira", "junit", "sarif", "github"] {
        let output = ended(binary().current_dir(home).args(["check", "store/latest", "-o", form]));
        assert!(matches!(output.status.code(), Some(0..=2)), "{}", stderr(&output));
        all += &stdout(&output);
    }
    for (source, file) in [("store/latest", "e.zip"), ("store/latest/history.jsonl", "h.zip")] {
        said(home, &[], &["evidence", source, "-o", file], 0);
        all += &said(home, &[], &["verify", file], 0);
        all += &text(fs::read(home.join(file)).unwrap());
    }
    let ticket =
        "ticket store/latest --dry-run --tracker gitea --url http://127.0.0.1:9 --project a/b";
    all + &said(home, &[], &Vec::from_iter(ticket.split(' ')), 0)
}

pub(crate) fn seeded() -> StdRng {
    let seed =
        std::env::var("PERJURY_SEED").map_or_else(|_| rand::random(), |n| n.parse().unwrap());
    eprintln!("PERJURY_SEED={seed}");
    StdRng::seed_from_u64(seed)
}
