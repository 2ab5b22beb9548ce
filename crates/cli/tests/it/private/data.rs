//! The user's records, names and hosts leave as pseudonyms, whichever file or cluster they came from. `PERJURY_SEED` repeats a case.

use super::exports::{exported, is_stored, said, seeded, shared, text};
use crate::support::{binary, ended, latest, stderr, stdout, turn};
use rand::RngExt;
use rand::distr::{Alphabetic, SampleString};
use regex::{Captures, Regex};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Every marker has one of these in it, so that one which was cut is found too.
const TAGS: [&str; 2] = ["hush", "7340019"];

/// A folder, and a marker for each kind of the user's data.
struct Case {
    home: tempfile::TempDir,
    rng: rand::rngs::StdRng,
    markers: BTreeMap<String, String>,
}

impl Case {
    fn new() -> Case {
        Case { home: tempfile::tempdir().unwrap(), rng: seeded(), markers: BTreeMap::new() }
    }

    fn home(&self) -> &Path {
        self.home.path()
    }

    /// `<kind>` becomes the marker of that kind, and `<#kind>` a number.
    fn marked(&mut self, form: &str) -> String {
        let Case { rng, markers, .. } = self;
        let marker = |found: &Captures<'_>| {
            let new = || match found[1].starts_with('#') {
                true => format!("{}{}", TAGS[1], rng.random_range(100_000_000..999_999_999)),
                false => format!("{}{}", TAGS[0], Alphabetic.sample_string(rng, 8).to_lowercase()),
            };
            markers.entry(found[1].to_owned()).or_insert_with(new).clone()
        };
        Regex::new("<(#?[a-z0-9]+)>").unwrap().replace_all(form, marker).into_owned()
    }

    fn put(&mut self, name: &str, content: &str) {
        let (name, content) = (self.marked(name), self.marked(content));
        fs::write(self.home().join(name), content).unwrap();
    }

    fn run(&mut self, line: &str) -> (Option<i32>, String) {
        let line = self.marked(line);
        let words = line.split(' ');
        let words =
            words.map(|it| if it == "perjury" { env!("CARGO_BIN_EXE_perjury") } else { it });
        let output = ended(binary().current_dir(self.home()).args(words));
        assert!(matches!(output.status.code(), Some(0..=2)), "{line}: {}", stderr(&output));
        (output.status.code(), stdout(&output))
    }

    /// Checks files and keeps them as a run. Returns what the check prints for others, which must have this verdict too.
    fn check(&mut self, files: &str, code: i32) -> String {
        assert_eq!(self.run(&format!("check {files} --keep kept")).0, Some(code));
        let forms = ["markdown", "jira", "junit", "sarif", "github"].map(|form| {
            let (verdict, printed) = self.run(&format!("check {files} -o {form}"));
            assert_eq!(verdict, Some(code), "{form}");
            printed
        });
        forms.concat()
    }

    /// The latest run has markers, and neither its exports nor these further ones do. Returns its ticket.
    #[track_caller]
    fn keeps_its_data(&self, further: &str) -> String {
        let home = self.home();
        assert!(is_stored(home, TAGS[0]));
        let mut sent = exported(home) + &shared(home, r#"{"hours":1}"#) + further;
        for file in ["e.html", "e.csv"] {
            said(home, &[], &["evidence", "latest", "-o", file], 0);
            sent += &text(fs::read(home.join(file)).unwrap());
        }
        let leaks = TAGS.iter().flat_map(|tag| sent.match_indices(tag)).map(|(at, tag)| {
            &sent[sent.floor_char_boundary(at.saturating_sub(120))..at + tag.len()]
        });
        assert_eq!(Vec::from_iter(leaks.take(5)), [""; 0]);
        let include = ["evidence", "latest", "-o", "all.zip", "--include-private", "--yes"];
        said(home, &[], &include, 0);
        assert!(text(fs::read(home.join("all.zip")).unwrap()).contains(TAGS[0]));
        stdout(&ended(binary().current_dir(home).args(["check", "latest", "-o", "markdown"])))
    }
}

const HISTORY: &str = r#"{"perjury":"history","format":"1.0","name":"<name>","<field>":{"<inner>":"<text>","id":<#id>},"config":{"acks":"all","idempotence":true,"sub_via":["assign"],"replication_factor":3,"min_insync_replicas":2},"cluster":{"driver":"attach","clients":{"bootstrap":"<bootstrap>.example:9092"}},"versions":{"<library>":"<version>"}}
{"time":1,"process":"nemesis","type":"info","f":"<fault>","value":{"node":"<node>","at":"/srv/<folder>/<file>"}}
{"time":2,"process":0,"type":"invoke","f":"send","value":[["send","<topic>-0","<first>"]],"host":"<client>","record_key":"<key>"}
{"time":3,"process":0,"type":"ok","f":"send","value":[["send","<topic>-0",[0,"<first>"]]],"host":"<client>"}
{"time":4,"process":0,"type":"invoke","f":"send","value":[["send","<topic>-0",<#card>]],"<extra>":[<#account>,"<note>"]}
{"time":5,"process":0,"type":"ok","f":"send","value":[["send","<topic>-0",[1,<#card>]]]}
{"time":6,"process":0,"type":"invoke","f":"send","value":[["send","<topic>-0","a <second> value"]]}
{"time":7,"process":0,"type":"ok","f":"send","value":[["send","<topic>-0",[2,"a <second> value"]]]}
{"time":8,"process":1,"type":"invoke","f":"send","value":[["send","<topic>-0","<third>"]]}
{"time":9,"process":1,"type":"info","f":"send","value":[["send","<topic>-0","<third>"]],"error":"Connection to <broker2>.example/10.20.30.41:9092 timed out for <#phone>"}
{"time":10,"process":2,"type":"invoke","f":"send","value":[["send","<other>-3","<fourth>"]]}
{"time":11,"process":2,"type":"info","f":"send","value":[["send","<other>-3","<fourth>"]],"error":{"code":"<code>","message":"<broker3> refused <user>"}}
{"time":12,"process":3,"type":"invoke","f":"init-transactions","transactional_id":"<producer>"}
{"time":13,"process":3,"type":"ok","f":"init-transactions","transactional_id":"<producer>"}
{"time":14,"process":4,"type":"invoke","f":"assign","value":["<topic>-0"],"group":"<group>","member":"<member>"}
{"time":15,"process":4,"type":"ok","f":"assign","value":["<topic>-0"],"group":"<group>","member":"<member>"}
{"time":16,"process":4,"type":"invoke","f":"poll","value":[["poll"]]}
{"time":17,"process":4,"type":"ok","f":"poll","value":[["poll",{"<topic>-0":[[0,"<first>",{"key":"<key>"}],[2,"a <second> value"]]}]]}
{"time":18,"process":"cluster","type":"info","f":"log","value":{"node":1,"level":"error","stream":"stderr","line":"<broker4>:9093 lost <third> of <hidden>-7"}}
"#;

#[test]
fn a_history_of_the_users_leaves_with_pseudonyms_and_its_ticket_stays_useful() {
    let mut case = Case::new();
    case.put("<history>.jsonl", HISTORY);
    let mut further = case.check("<history>.jsonl", 1);
    let (_, bundle) = case.run("evidence <history>.jsonl");
    further += &(text(fs::read(case.home().join(bundle.trim())).unwrap()) + &bundle);
    let ticket = case.keeps_its_data(&further);
    for part in ["1 acknowledged record lost", "topic-a-0", "offset 1", "**Expected:**"] {
        assert!(ticket.contains(part), "{part}: {ticket}");
    }
    let card = case.marked("<#card>");
    assert!(case.run("check latest -o markdown --include-private").1.contains(&card));

    // The page for its owner has the originals, and so no text to paste into a tracker.
    case.run("open --no-browser");
    let page = text(fs::read(latest(&case.home().join("store")).join("report.html")).unwrap());
    assert!(page.contains(&card) && page.contains(r#""ticket":null"#));
}

#[test]
fn tables_dumps_and_lists_leave_without_their_records_and_their_names() {
    let mut case = Case::new();
    case.put(
        "<acks>.csv",
        "topic,partition,offset,value\n<topic>,0,0,<a>\n<topic>,0,1,<b> <#b>\n<topic>,0,2,<c>\n",
    );
    let kcat = |offset: u32, value: &str| {
        format!(
            r#"{{"topic":"<topic>","partition":0,"offset":{offset},"tstype":"create","ts":1790000000000,"broker":1,"key":"<key>","payload":"{value}"}}"#
        ) + "\n"
    };
    case.put("<read>.json", &(kcat(0, "<a>") + &kcat(2, "<c>")));
    let further = case.check("<acks>.csv <read>.json --role <acks>.csv=producer", 1);
    assert!(case.keeps_its_data(&further).contains("value-2"));

    let batch = |offset: u32, crc: u32| {
        format!(
            "baseOffset: {offset} lastOffset: {offset} count: 1 baseSequence: -1 lastSequence: -1 producerId: -1 \
             producerEpoch: -1 partitionLeaderEpoch: 0 isTransactional: false isControl: false deleteHorizonMs: \
             OptionalLong.empty position: {} CreateTime: 1790000000000 size: 80 magic: 2 compresscodec: none crc: {crc} \
             isvalid: true\n| offset: {offset} CreateTime: 1790000000000 keySize: -1 valueSize: 13 sequence: -1 \
             headerKeys: [] payload: <a>{crc}\n",
            offset * 80
        )
    };
    for (host, crc) in [("<host1>", 1), ("<host2>", 2)] {
        let title = format!("Dumping /srv/{host}/<topic>-0/00000000000000000000.log\n");
        let batches = [batch(0, 7), batch(1, crc), batch(2, 9)].concat();
        case.put(&format!("{host}.example.dump"), &(title + "Log starting offset: 0\n" + &batches));
    }
    let further = case.check("<host1>.example.dump <host2>.example.dump", 1);
    assert!(case.keeps_its_data(&further).contains("topic-a-0 in file-2"));

    case.put("<source>.csv", "<column>,sum\n<a>,5\n<b>,5\n<c>,5\n");
    case.put("<sink>.csv", "sum,<column>\n5,<a>\n5,<c>\n");
    let further = case.check("--sent <source>.csv <sink>.csv --id <column>", 1);
    assert!(case.keeps_its_data(&further).contains("value-2"));
}

/// No name resolves on every machine, so the brokers get theirs in the recording.
#[test]
fn a_run_on_the_users_cluster_leaves_without_its_topic_and_its_brokers() {
    let (_turn, mut case) = (turn(), Case::new());
    let short =
        "--partitions 1 --concurrency 2 --rate 20 --time-limit 2s --nemesis none --workload txn";
    let run = format!("testbed start --nodes 3 -- perjury run -b {{bootstrap}} {short}");
    for prefix in ["perjury", "<team>-<prefix>"] {
        let (_, ticket) = case.run(&format!("{run} --topic-prefix {prefix} -o markdown"));
        let dir = latest(&case.home().join("store"));
        for file in ["history.jsonl", "plan.json"].map(|name| dir.join(name)) {
            let recorded = fs::read_to_string(&file).unwrap();
            let lines = recorded.lines().enumerate().map(|(at, line)| {
                let is_bootstrap = at == 0 || file.ends_with("plan.json");
                let host = |found: &Captures<'_>| match is_bootstrap {
                    true => format!("<bootstrap>.example:{}", &found[1]),
                    false => format!("<broker{0}>:{0}", &found[1]),
                };
                Regex::new(r"127\.0\.0\.1:(\d+)").unwrap().replace_all(line, host).into_owned()
            });
            let mut named = Vec::from_iter(lines);
            if file.ends_with("history.jsonl") {
                let lost = r#"{"process":"nemesis","type":"info","f":"recorder-error","value":{"message":"<coordinator> closed the connection"}}"#;
                named.push(lost.replacen('{', &format!(r#"{{"index":{},"#, named.len() - 1), 1));
            }
            fs::write(file, case.marked(&(named.join("\n") + "\n"))).unwrap();
        }
        assert!(case.run("check latest --save -o json").1.contains(&case.marked("<coordinator>")));
        let ticket = case.keeps_its_data(&ticket);
        assert!(ticket.contains("closed the connection"), "{ticket}");
    }
}

#[test]
fn an_application_leaves_without_its_topics_and_its_group() {
    let mut case = Case::new();
    let recorded = include_str!("../../../../check/app-checker/tests/no-flush.jsonl");
    let named = [("orders", "<input>"), ("invoices", "<output>"), ("billing", "<group>")];
    let named = named.iter().fold(recorded.to_owned(), |all, (old, new)| all.replace(old, new));
    case.put("application.jsonl", &named);
    let further = case.check("application.jsonl", 1);
    assert!(further.contains("hold-produce:topic-b@1"), "{further}");
    assert!(case.keeps_its_data(&further).contains("topic-a-0, offset 0"));
}
