//! Tickets of real bugs, held against the segments and the capture in their own bundles.

mod tools;

use crate::support::{alone, left_out, perjury, run, stderr, stdout};
use regex::Regex;
use std::fs;
use std::path::{Path, PathBuf};

/// A bug, by its signature and the options that show it. Faults follow semicolons.
type Bug = (&'static str, &'static str);

const LATE_END: Bug = (
    "late-end-of-transaction",
    "--cluster kafka --brokers 1 -w txn --time-limit 9s --transaction-mix abort_one_in=2 --topic-set compression.type=gzip;\
     late-request all at 3s for 1s with api=EndTxn,frames=15;late-request all at 5s for 1s with api=EndTxn,frames=15;\
     late-request all at 7s for 1s with api=EndTxn,frames=15",
);
const OTHERS: [Bug; 3] = [
    (
        "replica-missed-tombstone",
        "--cluster kafka -w compacted --network proxy --rate 100 -c 6 --time-limit 26s --cluster-set log.cleaner.backoff.ms=300;kill leader at 3s for 20s",
    ),
    (
        "last-replica-lost-tail",
        "--cluster kafka --cluster-version 3.6.0 --separate-controller --network proxy --rate 100 -c 6 --time-limit 10s \
         --cluster-set broker.heartbeat.interval.ms=250 --cluster-set broker.session.timeout.ms=1500;\
         pause followers at 3s for 3750ms;lose-tail leader at 6375ms for 125ms",
    ),
    (
        "client-returned-aborted",
        "--cluster kafka --brokers 1 --client kafkajs -w txn --nemesis none --rate 100 -c 6 --time-limit 15s --transaction-mix abort_one_in=2 -X max.partition.fetch.bytes=4096",
    ),
];

fn show(store: &Path, (signature, options): Bug) {
    let mut parts = options.split(';');
    let mut words = Vec::from_iter(parts.next().unwrap().split_whitespace());
    words.extend(parts.flat_map(|fault| ["--schedule", fault]));
    let shows = |seed| {
        run(store, &[&words[..], &["--seed", seed]].concat()).report["findings"]
            .as_array()
            .is_some_and(|all| all.iter().any(|one| one["signature"] == signature))
    };
    assert!(["1", "2", "3", "4", "5"].into_iter().any(shows), "no run shows {signature}");
}

fn unpacked(zip: &Path) -> PathBuf {
    let verified = perjury(&["verify", zip.to_str().unwrap()]);
    assert!(verified.status.success(), "{}", stdout(&verified));
    zip::ZipArchive::new(fs::File::open(zip).unwrap())
        .unwrap()
        .extract(zip.with_extension(""))
        .unwrap();
    zip.with_extension("")
}

fn bundle(store: &Path, signature: &str, redact: &str) -> PathBuf {
    let zip = store.join(format!("bundle{redact}.zip"));
    let made = perjury(&[
        "evidence",
        "--store",
        store.to_str().unwrap(),
        "--anomaly",
        signature,
        "--redact",
        redact,
        "-o",
        zip.to_str().unwrap(),
    ]);
    assert!(made.status.success(), "{}", stderr(&made));
    unpacked(&zip)
}

fn ticket(bundle: &Path) -> String {
    fs::read_to_string(bundle.join("report.md")).unwrap().replace('\\', "")
}

fn steps(ticket: &str) -> Vec<String> {
    all(r"(?m)^\d+\. (.*)", ticket).into_iter().map(|[step]| step).collect()
}

/// The groups of every match.
fn all<const N: usize>(pattern: &str, text: &str) -> Vec<[String; N]> {
    Regex::new(pattern)
        .unwrap()
        .captures_iter(text)
        .map(|found| found.extract().1.map(str::to_owned))
        .collect()
}

/// The base offset and the producer id of each batch, and whether it is a marker, read without any code of the product.
fn batches(mut segment: &[u8]) -> Vec<(String, String, bool)> {
    let mut all = Vec::new();
    while segment.len() > 61 {
        let long = |at: usize| i64::from_be_bytes(segment[at..at + 8].try_into().unwrap());
        all.push((long(0).to_string(), long(43).to_string(), segment[22] & 0x20 != 0));
        segment = &segment[12 + usize::try_from(long(8) >> 32).unwrap()..];
    }
    all
}

#[test]
fn the_proof_of_a_late_end_has_the_order_of_its_segment() {
    let (_turn, store) = (alone(), tempfile::tempdir().unwrap());
    show(store.path(), LATE_END);
    let whole = bundle(store.path(), LATE_END.0, "");
    let text = ticket(&whole);
    let (steps, [key]) = (steps(&text), all(r"(?m)^(\S+) on broker 1:", &text).remove(0));
    let stored = batches(
        &fs::read(whole.join(format!("segments/broker-1/{key}/00000000000000000000.log"))).unwrap(),
    );
    let written = |step: &String| {
        let data =
            all(&format!(r"for {key}, producer id (\d+),.*?(?:got|with) offsets? (\d+)"), step)
                .pop()
                .map(|[id, offset]| (offset, id, false));
        data.or(all(r"marker of producer id (\d+),.* offset (\d+)", step)
            .pop()
            .map(|[id, offset]| (offset, id, true)))
    };
    let places = Vec::from_iter(steps.iter().filter_map(written).map(|batch| {
        stored.iter().position(|one| *one == batch).unwrap_or_else(|| panic!("{batch:?}: {text}"))
    }));
    assert!(places.len() >= 2 && places.is_sorted(), "{places:?}: {text}");
    let story = ["Perjury's proxy delayed it", "retried EndTxn", "The delayed EndTxn", "marker of"]
        .map(|words| steps.iter().rposition(|step| step.contains(words)));
    assert!(story[0].is_some() && story.is_sorted(), "{text}");
    for part in [
        "replica.lag.time.max.ms=5000",
        "compression.type=gzip",
        "\nperjury run --cluster kafka ",
        "Jepsen-style",
        "## A delayed EndTxn ends the producer's next transaction\n",
        " as proxy\n",
        "\n  activate L0\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(whole.join("requests.pcapng").is_file());
    for [count] in all(r"In all: [^.]* on (\d) partitions", &text) {
        assert!(
            fs::read_dir(whole.join("segments/broker-1")).unwrap().count()
                >= count.parse().unwrap(),
            "{text}"
        );
    }

    let copy = store.path().join("copy.zip");
    perjury(&[
        "evidence",
        whole.join("history.jsonl").to_str().unwrap(),
        "-o",
        copy.to_str().unwrap(),
    ]);
    assert!(!ticket(&unpacked(&copy)).contains("segments"), "a history alone has none");

    let redacted = bundle(store.path(), LATE_END.0, "hosts");
    assert!(!redacted.join("requests.pcapng").exists() && !redacted.join("segments").exists());
    assert!(
        fs::read_to_string(redacted.join("README.txt")).unwrap().contains("cannot be redacted")
    );
    assert!(!ticket(&redacted).contains("segments"));
}

/// `PERJURY_BUNDLES` may name other bundles, separated by spaces.
#[test]
#[ignore = "takes four minutes, and needs Wireshark 4.4"]
fn kafka_dump_log_and_tshark_confirm_the_tickets_of_four_bugs() {
    if !tools::has_tshark() {
        return left_out("needs tshark 4.4 or newer");
    }
    if let Ok(given) = std::env::var("PERJURY_BUNDLES") {
        return given.split(' ').for_each(|zip| tools::confirm(&unpacked(Path::new(zip))));
    }
    let _turn = alone();
    // One of the runs installs the release whose kafka-dump-log reads them all.
    let stores = Vec::from_iter(
        OTHERS.into_iter().chain([LATE_END]).map(|bug| (bug, tempfile::tempdir().unwrap())),
    );
    stores.iter().for_each(|(bug, store)| show(store.path(), *bug));
    stores.iter().for_each(|(bug, store)| tools::confirm(&bundle(store.path(), bug.0, "")));
}
