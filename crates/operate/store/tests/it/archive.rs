//! Runs as archives.

use flate2::write::GzEncoder;
use perjury_store::{Contents, Store, UnpackError};
use std::fs;

#[test]
fn an_archive_has_the_recording_but_neither_a_report_nor_the_data_of_nodes() {
    let root = tempfile::tempdir().unwrap();
    let store = Store::open(root.path()).unwrap();
    let run = store.create_run("a", chrono::Utc::now()).unwrap();
    let files = [
        "history.jsonl",
        "findings/cut/requests.txt",
        "nodes/1/stdout.log",
        "report.json",
        "nodes/1/data/0.log",
    ];
    for path in files.map(|file| run.path().join(file)) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "text").unwrap();
    }
    for (contents, count) in [(Contents::WithLogs, 3), (Contents::Evidence, 2)] {
        let (copy, mut archive) = (store.create_run("b", chrono::Utc::now()).unwrap(), Vec::new());
        run.pack(contents, &mut archive).unwrap();
        copy.unpack(&archive[..]).unwrap();
        let arrived = files
            .into_iter()
            .filter(|file| fs::read(copy.path().join(file)).is_ok_and(|text| text == b"text"));
        assert_eq!(Vec::from_iter(arrived), files[..count]);
    }
}

#[test]
fn an_archive_with_anything_else_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let run = Store::open(root.path()).unwrap().create_run("a", chrono::Utc::now()).unwrap();
    use tar::EntryType::{Regular, Symlink};
    for (name, kind) in [
        ("report.json", Regular),
        ("nodes/../x", Regular),
        ("/history.jsonl", Regular),
        ("history.jsonl", Symlink),
    ] {
        let (mut header, mut archive) = (
            tar::Header::new_old(),
            tar::Builder::new(GzEncoder::new(Vec::new(), Default::default())),
        );
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(0);
        header.set_cksum();
        archive.append(&header, std::io::empty()).unwrap();
        let bytes = archive.into_inner().unwrap().finish().unwrap();
        assert!(matches!(run.unpack(&bytes[..]), Err(UnpackError::Foreign(_))), "{name}");
    }
}
