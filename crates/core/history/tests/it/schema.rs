//! The JSON Schema, held against the reader.

use perjury_history::schema::json_schema;
use perjury_history::{ReadOptions, jsonl};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Returns why the schema rejects a line.
fn validator() -> impl Fn(&str) -> Option<String> {
    let (mut schemas, mut compiler) = (boon::Schemas::new(), boon::Compiler::new());
    compiler.add_resource("memory:history.json", json_schema()).expect("JSON");
    let schema = compiler.compile("memory:history.json", &mut schemas).expect("a schema");
    move |line| {
        let line: Value = serde_json::from_str(line.trim_start_matches('\u{feff}')).expect("JSON");
        schemas.validate(&line, schema).err().map(|wrong| format!("{wrong:#}"))
    }
}

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

fn is_read(text: &str) -> bool {
    jsonl::read(text.as_bytes(), "x", &ReadOptions::default()).is_ok_and(|history| !history.torn)
}

/// Validation is slow, so lines that differ only in their digits are validated once.
fn assert_accepted(texts: &[String]) {
    let (rejects, mut shapes) = (validator(), BTreeSet::new());
    let lines = texts.iter().flat_map(|text| text.lines()).filter(|line| !line.trim().is_empty());
    let shape = |line: &str| line.bytes().filter(|b| !b.is_ascii_digit()).collect::<Vec<u8>>();
    let lines = lines.filter(|line| shapes.insert(shape(line)));
    let wrong: Vec<String> =
        lines.filter_map(|line| Some(format!("{line}\n{}", rejects(line)?))).take(20).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

const HEADER: &str = r#"{"perjury":"history","format":"1.0"}"#;

#[test]
fn the_published_file_is_current() {
    let path = in_repository("web/manual/history.schema.json");
    let published = std::fs::read_to_string(&path).unwrap_or_default();
    if serde_json::from_str(&published).ok() != Some(json_schema()) {
        std::fs::write(&path, format!("{:#}\n", json_schema())).unwrap();
        panic!("{} was stale, and has been rewritten", path.display());
    }
}

#[test]
fn it_accepts_the_corpus_and_the_example_of_the_manual() {
    let entries = |folder| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(in_repository("histories")).flat_map(|folder| entries(folder.path()));
    let texts = files.filter_map(|file| std::fs::read_to_string(file.path()).ok());
    let mut texts: Vec<String> = texts.filter(|text| is_read(text)).collect();
    assert!(texts.len() > 300, "{} histories", texts.len());
    let manual = std::fs::read_to_string(in_repository("web/manual/history-format.md")).unwrap();
    let example = manual.split("```json\n").nth(1).unwrap().split("```").next().unwrap();
    assert!(is_read(example));
    texts.push(example.into());
    assert_accepted(&texts);
}

#[test]
fn it_accepts_recorded_runs() {
    let runs = ["queue", "group", "exactly-once", "list-offsets", "admin"].map(|workload| {
        let path = format!("crates/operate/campaign/tests/recorded/correct-{workload}.jsonl.zst");
        let packed = std::fs::File::open(in_repository(&path)).unwrap();
        std::io::read_to_string(ruzstd::decoding::StreamingDecoder::new(packed).unwrap()).unwrap()
    });
    assert_accepted(&runs);
}

#[test]
fn it_rejects_what_the_reader_rejects() {
    let rejects = validator();
    for more in [
        r#""format":"2.0""#,
        r#""format":1.0"#,
        r#""format":"1.0","claims":["ended"]"#,
        r#""format":"1.0","claims":{"ended":"yes"}"#,
        r#""format":"1.0","claims":{"endet":true}"#,
        r#""format":"1.0","config":{"acks":"most"}"#,
        r#""format":"1.0","config":{"retries":"often"}"#,
        r#""format":"1.0","nemesis":"kill""#,
    ] {
        let header = format!(r#"{{"perjury":"history",{more}}}"#);
        assert!(!is_read(&header) && rejects(&header).is_some(), "{header}");
    }
    for event in [
        r#"{"f":"send"}"#,
        r#"{"type":"done","f":"send"}"#,
        r#"{"type":"ok","f":"send","process":-1}"#,
        r#"{"type":"ok","f":"send","time":"now"}"#,
        r#"{"type":"ok","f":"send","value":["send","t-0",1]}"#,
        r#"{"type":"ok","f":"send","value":[["send","t-0",[0,1,2]]]}"#,
        r#"{"type":"ok","f":"txn","value":[["send","t-0"]]}"#,
        r#"{"type":"ok","f":"poll","value":[["poll",{"t-0":[["0",1]]}]]}"#,
        r#"{"type":"ok","f":"poll","value":[["poll",{"t-0":[[0,1,{"ts":"noon"}]]}]]}"#,
    ] {
        assert!(!is_read(&format!("{HEADER}\n{event}\n")) && rejects(event).is_some(), "{event}");
    }
}

#[test]
fn it_rejects_values_that_the_reader_keeps_but_no_check_understands() {
    let rejects = validator();
    for event in [
        r#"{"type":"ok","process":0,"f":"assign","value":"t-0"}"#,
        r#"{"type":"ok","process":0,"f":"commit","value":{"t-0":"far"}}"#,
        r#"{"type":"info","process":"nemesis","f":"final-reads","value":{"phase":"over"}}"#,
        r#"{"type":"info","process":"cluster","f":"leader","value":{"to":1}}"#,
    ] {
        assert!(rejects(event).is_some(), "{event}");
    }
}
