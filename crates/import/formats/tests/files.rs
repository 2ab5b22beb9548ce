//! Histories in every form in which people keep them.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use perjury_formats::{IntakeError, read, read_stream};
use perjury_history::History;
use std::io::Write;
use std::path::{Path, PathBuf};

const HISTORY: &str = "{:process 0, :type :invoke, :f :write, :value 3}\n{:process 0, :type :ok, :f :write, :value 3}\n";

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    out.write_all(content).unwrap();
    out.finish().unwrap()
}

fn zstd(content: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(content, ruzstd::encoding::CompressionLevel::Fastest)
}

fn tar(members: &[(&str, &[u8])]) -> Vec<u8> {
    tar_of(tar::Header::new_gnu, members)
}

fn tar_of(form: fn() -> tar::Header, members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut out = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = form();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        out.append_data(&mut header, name, *content).unwrap();
    }
    out.into_inner().unwrap()
}

/// The block in which GNU tar keeps the label of a volume.
fn label() -> tar::Header {
    let mut header = tar::Header::new_old();
    header.set_path("label").unwrap();
    header.set_entry_type(tar::EntryType::new(b'V'));
    header.set_cksum();
    header
}

fn zip(members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut out = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, content) in members {
        out.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        out.write_all(content).unwrap();
    }
    out.finish().unwrap().into_inner()
}

fn written(folder: &Path, name: &str, content: &[u8]) -> PathBuf {
    let path = folder.join(name);
    std::fs::write(&path, content).unwrap();
    path
}

fn taken(name: &str, content: &[u8]) -> Result<History, IntakeError> {
    let folder = tempfile::tempdir().unwrap();
    let path = written(folder.path(), name, content);
    read(&[path], None, folder.path()).map(|(history, _)| history)
}

#[test]
fn packed_histories_are_read() {
    let text = HISTORY.as_bytes();
    let long =
        format!("store/{}/20260302T100000.000Z/history.edn", "register ".repeat(20).trim_end());
    let forms = [
        ("history.edn", text.to_vec()),
        ("history.edn.gz", gzip(text)),
        ("history.edn.zst", zstd(text)),
        ("history.edn.zst", [zstd(&text[..49]), zstd(&text[49..])].concat()),
        ("run.tar", tar(&[("run/test.txt", b"other"), (&long, text)])),
        ("run.tgz", gzip(&tar(&[("run/node/a.log", b"x"), ("run/history.edn.gz", &gzip(text))]))),
        ("history.edn.gz", [gzip(&text[..49]), gzip(&text[49..]), vec![0; 900]].concat()),
        ("history.edn.zst", [&b"\x50\x2a\x4d\x18\x01\0\0\0x"[..], &zstd(text)].concat()),
        ("label.tar", [&label().as_bytes()[..], &tar(&[("history.edn", text)])[..]].concat()),
        ("v7.tar", tar_of(tar::Header::new_old, &[("run/history.edn", text)])),
        ("run.zip", zip(&[("run/results.json", b"{}"), ("run/history.json", text)])),
        ("run.tar.zst", zstd(&tar(&[("x.edn", text)]))),
        (
            "store.zip",
            zip(&[
                ("latest/history.edn", text),
                ("a/1/history.edn", text),
                ("a/latest/history.edn", text),
            ]),
        ),
        ("test.zip", zip(&[("a/1/history.edn", text), ("a/latest/history.edn", text)])),
        ("run.zip", zip(&[("run/results.edn", b"{}"), ("run/history.edn", text)])),
    ];
    let wide = |order: fn(u16) -> [u8; 2]| -> Vec<u8> {
        "\u{feff}".encode_utf16().chain(HISTORY.encode_utf16()).flat_map(order).collect()
    };
    let wide = [u16::to_le_bytes, u16::to_be_bytes].map(|order| ("history.edn", wide(order)));
    for (name, content) in forms.into_iter().chain(wide) {
        let history = taken(name, &content).unwrap_or_else(|e| panic!("{name}: {e}"));
        assert_eq!((history.len(), history.pair(1)), (2, Some(0)), "{name}");
        let streamed = read_stream(content.as_slice(), name, None, &std::env::temp_dir());
        assert_eq!(streamed.expect(name).len(), 2, "{name}");
    }
}

#[test]
fn logs_of_several_clients_are_one_history() {
    let producer = r#"{"timestamp":10,"name":"producer_send_success","key":null,"value":"0","topic":"t","partition":0,"offset":0}"#;
    let consumer = r#"{"timestamp":12,"name":"record_data","key":null,"value":"0","topic":"t","partition":0,"offset":0}"#;
    let folder = tempfile::tempdir().unwrap();
    let logs = [("consumer.log", consumer), ("producer.log", producer)];
    let paths = logs.map(|(name, text)| written(folder.path(), name, text.as_bytes()));
    // The folder that holds them means the same.
    for given in [&paths[..], &[folder.path().to_owned()]] {
        let (history, _) = read(given, None, folder.path()).unwrap();
        let done = (history.len(), history.f(0).as_str(), history.f(1).as_str());
        assert_eq!(done, (2, "send", "poll"));
    }
    let archive = zip(&[("a.log", producer.as_bytes()), ("b.log", consumer.as_bytes())]);
    assert_eq!(taken("logs.zip", &archive).unwrap().len(), 2);
    let report = ("run/report.json", &b"{\n  \"passed\": 1\n}\n"[..]);
    let run =
        tar(&[report, ("run/a.log", producer.as_bytes()), ("run/b.log", consumer.as_bytes())]);
    assert_eq!(taken("run.tar", &run).unwrap().len(), 2, "a report stands beside the logs");
    let two = [paths[0].clone(), written(folder.path(), "history.edn", HISTORY.as_bytes())];
    let refused = read(&two, None, folder.path()).expect_err("two histories").to_string();
    assert!(
        refused.contains("history.edn") && refused.contains("whole run by itself"),
        "{refused}"
    );
}

#[test]
fn the_report_of_an_etcd_test_is_one_history() {
    let put = |client: u32| {
        format!(
            r#"{{
  "ClientId": {client},
  "Input": {{"Type": "txn", "Txn": {{"Conditions": null, "OperationsOnSuccess": [
    {{"Type": "put-operation", "Put": {{"Key": "a", "Value": {{"Value": "{client}"}}, "LeaseID": 0}}}}
  ], "OperationsOnFailure": null}}}},
  "Call": {client}0,
  "Output": {{"Txn": {{"Failure": false, "Results": [{{"KVs": null}}]}}, "Revision": {client}}},
  "Return": {client}5
}}
"#
        )
    };
    let (one, two) = (put(2), put(3));
    let member = ("T/17/server-m0/member/snap/db", &b"\0\x01"[..]);
    let clients = [member, ("T/17/client-1/operations.json", one.as_bytes())];
    let second = ("T/17/client-2/operations.json", two.as_bytes());
    let history = taken("report.zip", &zip(&[&clients[..], &[second]].concat())).unwrap();
    assert_eq!((history.len(), history.time(3)), (4, Some(35)));
    let other = ("T/18/client-1/operations.json", two.as_bytes());
    let refused = taken("reports.zip", &zip(&[&clients[..], &[other]].concat()));
    assert!(matches!(refused, Err(IntakeError::NoHistory { .. })));
}

#[test]
fn a_log_may_begin_with_long_settings() {
    let sent = r#"{"timestamp":10,"name":"producer_send_success","key":null,"value":"0","topic":"t","partition":0,"offset":0}"#;
    let text = format!("INFO ProducerConfig values:\n{}{sent}\n", "\tlinger.ms = 0\n".repeat(5000));
    let slow = std::io::BufReader::with_capacity(512, text.as_bytes());
    let history = read_stream(slow, "standard input", None, &std::env::temp_dir()).unwrap();
    assert_eq!(history.len(), 1);
}

#[test]
fn what_is_made_to_fill_disks_is_refused() {
    let bomb = gzip(&vec![b' '; 64 << 20]);
    assert!(matches!(taken("bomb.edn.gz", &bomb), Err(IntakeError::TooLarge { .. })));
    let deep = (0..6).fold(HISTORY.as_bytes().to_vec(), |inner, _| gzip(&inner));
    assert!(matches!(taken("deep.gz", &deep), Err(IntakeError::Damaged { .. })));
    let torn = &gzip(HISTORY.as_bytes())[..30];
    assert!(matches!(taken("torn.gz", torn), Err(IntakeError::Damaged { .. })));
    assert!(matches!(taken("nothing.zip", &zip(&[])), Err(IntakeError::NoHistory { .. })));
}

#[test]
fn layers_and_members_share_one_limit() {
    // Neither layer compresses it more than a history compresses, and no single member is large.
    let block: Vec<u8> =
        (0..500u32).flat_map(|n| n.wrapping_mul(0x9E37_79B9).to_le_bytes()).collect();
    let twice = gzip(&gzip(&block.repeat(3000)));
    let member = gzip(&[b' '; 500_000]);
    let names: Vec<String> = (0..100).map(|n| format!("{n}.log")).collect();
    let many: Vec<(&str, &[u8])> = names.iter().map(|name| (name.as_str(), &member[..])).collect();
    for (name, bomb) in
        [("twice.gz", twice), ("many.zip", zip(&many)), ("many.tgz", gzip(&tar(&many)))]
    {
        assert!(matches!(taken(name, &bomb), Err(IntakeError::TooLarge { .. })), "{name}");
    }
}

#[test]
fn a_list_of_members_that_is_far_too_long_is_not_taken_in() {
    let names: Vec<String> = (0..100).map(|n| format!("{n}{}", "x".repeat(50_000))).collect();
    let members: Vec<(&str, &[u8])> = names.iter().map(|name| (name.as_str(), &b""[..])).collect();
    let refused = taken("long.zip", &zip(&members)).unwrap_err().to_string();
    assert!(refused.contains("far too long"), "{refused:.200}");
}

#[test]
fn parts_of_different_runs_are_not_one_history() {
    let part = |seed: u32, number: u32| {
        let place = format!(r#"{{"number":{number},"first":{number}}}"#);
        let header =
            format!(r#"{{"perjury":"history","format":"1.0","seed":{seed},"part":{place}}}"#);
        let event = r#""process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]]"#;
        format!("{header}\n{{\"index\":{number},{event}}}\n")
    };
    let together = |second: String| {
        let members = [("segments/000000.jsonl", part(1, 0)), ("history.jsonl", second)];
        taken("run.zip", &zip(&members.each_ref().map(|(name, text)| (*name, text.as_bytes()))))
    };
    assert_eq!(together(part(1, 1)).unwrap().len(), 2);
    for number in [0, 1] {
        let refused = together(part(2, number)).unwrap_err().to_string();
        assert!(refused.contains("a different history"), "{refused}");
    }
}

#[test]
fn a_header_that_is_not_recognised_is_never_dropped_with_its_settings() {
    let event = r#"{"index":0,"process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]]}"#;
    let rest = r#""perjury":"history","format":"1.0","config":{"acks":"1"}}"#;
    let late = format!(r#"{{"name":"{}","#, "x".repeat(1 << 20));
    let refused = taken("a.jsonl", format!("{late}{rest}\n{event}\n").as_bytes());
    let refused = refused.unwrap_err().to_string();
    assert!(refused.contains("header of a native history"), "{refused:.300}");
    let spread = taken("a.jsonl", format!("{{\n{rest}\n{event}\n").as_bytes()).unwrap();
    assert_eq!(spread.header.config.acks, Some(perjury_history::Acks::Leader));
}

#[test]
fn what_follows_zeros_in_gzip_is_not_dropped_without_a_word() {
    let member = gzip(b"{:type :invoke, :f :read, :process 0}\n");
    let holed = [member.clone(), vec![0; 20_000], member].concat();
    assert!(matches!(taken("a.edn.gz", &holed), Err(IntakeError::Damaged { .. })));
}

#[test]
fn a_run_without_a_history_says_so() {
    let folder = tempfile::tempdir().unwrap();
    written(folder.path(), "status.json", b"{\n  \"status\": \"failed\"\n}\n");
    written(folder.path(), "plan.json", b"{}\n");
    let refused = read(&[folder.path().into()], None, folder.path()).unwrap_err().to_string();
    assert!(refused.contains("recorded no history; status.json"), "{refused}");
}

#[test]
fn a_bomb_is_refused_long_before_its_end() {
    // The end is damaged, which shows if it is reached. It is so long that the file as a whole keeps the ratio.
    let end = vec![1; 1 << 20];
    let (blank, zeros) = (b"\r\n".repeat(1 << 19), vec![0; 1 << 20]);
    for (pack, megabyte, count) in
        [(gzip as fn(&[u8]) -> Vec<u8>, &blank, 17), (gzip, &zeros, 100), (zstd, &zeros, 100)]
    {
        let bomb = [pack(megabyte).repeat(count), end.clone()].concat();
        assert!(matches!(taken("bomb", &bomb), Err(IntakeError::TooLarge { .. })), "{count}");
        let short = [pack(megabyte), end.clone()].concat();
        assert!(matches!(taken("short", &short), Err(IntakeError::Damaged { .. })));
    }
}

#[test]
fn an_archive_may_begin_with_preallocated_files() {
    let mut index = tar::Header::new_gnu();
    index.set_path("run/nodes/1/0.index").unwrap();
    index.set_size(100 << 20);
    index.set_cksum();
    let noise: Vec<u8> =
        (0..100_000u32).flat_map(|n| n.wrapping_mul(0x9E37_79B9).to_le_bytes()).collect();
    let rest = tar(&[("run/nodes/1/0.log", &noise), ("run/history.edn", HISTORY.as_bytes())]);
    let archive = [gzip(index.as_bytes()), gzip(&vec![0; 1 << 20]).repeat(100), gzip(&rest)];
    assert_eq!(taken("run.tgz", &archive.concat()).unwrap().len(), 2);
}

#[test]
fn the_store_file_of_jepsen_says_how_to_get_its_history() {
    let store = &b"JEPSEN\0\0\0\x01\0\0\0\0\0\0\0\x12"[..];
    let folder = tempfile::tempdir().unwrap();
    written(folder.path(), "n1.log", b"started\n");
    written(folder.path(), "test.jepsen", store);
    for refused in [
        taken("renamed.bin", store),
        taken("run.zip", &zip(&[("run/test.jepsen", store)])),
        read_stream(store, "standard input", None, folder.path()),
        read(&[folder.path().into()], None, folder.path()).map(|(history, _)| history),
    ] {
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains("jepsen.store/write-history!"), "{refused}");
    }
    written(folder.path(), "history.edn", HISTORY.as_bytes());
    assert_eq!(read(&[folder.path().into()], None, folder.path()).unwrap().0.len(), 2);
}

#[test]
fn a_workbook_is_told_to_become_csv() {
    for members in [["xl/workbook.xml", "xl/styles.xml"], ["mimetype", "content.xml"]] {
        let workbook = zip(&members.map(|name| (name, &b"<x/>"[..])));
        let refused = taken("orders", &workbook).unwrap_err().to_string();
        assert!(refused.contains("save the sheet as CSV"), "{refused}");
    }
}
