//! Evidence whose hashes are all right: made by an earlier release, or forged by somebody who recomputed them.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::support;
use perjury_evidence::{EvidenceOptions, OpenedBundle, Rechecked, Verification, bundle, verify};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::io::{Cursor, Write};
use zip::CompressionMethod;

/// Bundles as these releases wrote them. The page of the first has no ticket.
const RELEASES: [&[u8]; 2] = [
    include_bytes!("../../../../cli/tests/releases/0.1.0/evidence.zip"),
    include_bytes!("../../../../cli/tests/releases/0.2.0/evidence.zip"),
];
const DATA: &str = "id=\"perjury-data\">";

fn today() -> Vec<u8> {
    let (_dir, source) = support::run_source();
    bundle(source, &EvidenceOptions::default(), None).unwrap().bytes
}

pub(crate) fn sha256(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn inside(value: &Value) -> String {
    value.to_string().replace('<', "\\u003c")
}

/// The page with changed data and new hashes for it, and the hash of all its data.
fn resealed(page: &str, change: impl Fn(String) -> String) -> (String, String) {
    let (before, rest) = page.split_once(DATA).unwrap();
    let (data, after) = rest.split_once("</script>").unwrap();
    let mut data: Value = serde_json::from_str(&change(data.to_owned())).unwrap();
    let mut manifest = data.as_object_mut().unwrap().shift_remove("manifest").unwrap();
    for (name, part) in data.as_object().unwrap() {
        manifest["sections"][name] = sha256(inside(part)).into();
    }
    let all = sha256(inside(&data));
    manifest["data_sha256"] = all.clone().into();
    manifest.as_object_mut().unwrap().shift_remove("sha256");
    manifest["sha256"] = sha256(inside(&manifest)).into();
    data["manifest"] = manifest;
    (format!("{before}{DATA}{}</script>{after}", inside(&data)), all)
}

fn zipped(files: &[(String, String)]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default()
        .compression_method(CompressionMethod::Stored)
        .last_modified_time(zip::DateTime::default())
        .unix_permissions(0o644);
    for (name, text) in files {
        zip.start_file(name, options).unwrap();
        zip.write_all(text.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Verifies the bundle after its members were changed, of the page only the data, and all hashes recomputed.
fn forged(bundle: &[u8], change: impl Fn(&str, String) -> String) -> Verification {
    let open = OpenedBundle::open(bundle.to_vec(), "x.zip").unwrap();
    let text = |name: &str| String::from_utf8(open.content(name).unwrap()).unwrap();
    let (page, hash) = resealed(&text("report.html"), |data| change("report.html", data));
    let changed = |name: &str| match name {
        "report.html" => page.clone(),
        _ => change(name, text(name)),
    };
    let mut manifest: Value = serde_json::from_str(&changed("manifest.json")).unwrap();
    manifest["html_data_sha256"] = hash.into();
    let names = open.names().filter(|name| *name != "manifest.json");
    let mut files: Vec<(String, String)> = names.map(|n| (n.to_owned(), changed(n))).collect();
    let zip = zipped(&files);
    let entry = |((name, text), (_, span)): (&(String, String), (String, _))| {
        let packed: &[u8] = &zip[span];
        json!({"path": name, "bytes": text.len(), "sha256": sha256(text), "packed_sha256": sha256(packed)})
    };
    manifest["members"] = files.iter().zip(support::spans(&zip)).map(entry).collect();
    files.push(("manifest.json".into(), format!("{manifest:#}\n")));
    verify(&zipped(&files), "x.zip", None).unwrap()
}

fn breached(found: &Verification) -> Vec<&str> {
    found.breaches.iter().map(|breach| breach.member.as_str()).collect()
}

/// A change of one word in these members.
fn reworded(members: &[&str]) -> impl Fn(&str, String) -> String {
    move |name, text| match members.contains(&name) {
        true => text.replace("acknowledged ", "worthless "),
        false => text,
    }
}

#[test]
fn bundles_and_pages_of_earlier_releases_are_verified() {
    for release in RELEASES {
        let page = OpenedBundle::open(release.to_vec(), "x.zip").unwrap().content("report.html");
        for (file, name) in [(release, "x.zip"), (&page.unwrap(), "x.html")] {
            let found = verify(file, name, None).unwrap();
            assert!(found.is_verified() && !found.same_checker, "{name}: {found:#?}");
            assert_eq!(found.rechecked, Rechecked::Whole);
        }
    }
}

#[test]
fn the_checker_that_made_a_bundle_finds_any_forged_sentence() {
    let bundle = today();
    let unchanged = forged(&bundle, |_, text| text);
    assert!(unchanged.is_verified() && unchanged.same_checker, "{unchanged:#?}");
    for (members, named) in [
        (&["report.json"][..], "report.json"),
        (&["report.md"], "report.md"),
        (&["report.html"], "report.html, part detail"),
        (&["report.json", "report.html"], "report.json"),
    ] {
        let found = forged(&bundle, reworded(members));
        assert!(breached(&found).contains(&named), "{members:?}: {found:#?}");
    }
}

#[test]
fn the_parts_of_an_earlier_bundle_must_agree() {
    for release in RELEASES {
        let found = forged(release, reworded(&["report.json"]));
        assert_eq!(breached(&found), ["report.json"]);
    }
}

#[test]
fn what_another_checker_judged_differently_is_not_tampering() {
    let bundle = today();
    let tool = verify(&bundle, "x.zip", None).unwrap().tool;
    let claiming = |tool_named: &str, from: &str, to: &str| {
        forged(&bundle, |name, text| match name {
            "manifest.json" | "report.json" | "report.html" => {
                text.replace(&tool, tool_named).replace(from, to)
            }
            _ => text,
        })
    };
    let renamed = claiming("perjury 0.0.1", "\"lost-write\"", "\"lost-record\"");
    let valid = claiming("perjury 0.0.1", "\"invalid\"", "\"valid\"");
    for found in [renamed, valid] {
        assert!(found.is_intact() && found.disputed && !found.is_verified(), "{found:#?}");
        assert_eq!(found.differences[0].member, "history.jsonl");
    }
    let reasons = claiming("perjury 0.0.1", "\"no-final-read\"", "\"not-read\"");
    assert!(reasons.is_verified() && !reasons.differences.is_empty(), "{reasons:#?}");
    let own = claiming(&tool, "\"invalid\"", "\"valid\"");
    assert!(breached(&own).contains(&"history.jsonl"), "{own:#?}");
}
