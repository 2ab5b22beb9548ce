//! Reads a ticket as a committer would: with `kafka-dump-log`, `tshark` and the brokers' logs beside it.

use super::{all, steps, ticket};
use crate::support::{ended, stderr, stdout};
use std::fs;
use std::path::Path;
use std::process::Command;

pub(super) fn has_tshark() -> bool {
    let said = Command::new("tshark")
        .arg("--version")
        .output()
        .map(|output| stdout(&output))
        .unwrap_or_default();
    all(r"^TShark \S+ (\d+)\.(\d+)", &said)
        .pop()
        .is_some_and(|version| version.map(|n| n.parse::<u32>().unwrap()) >= [4, 4])
}

fn printed(command: &mut Command) -> String {
    let output = ended(command);
    assert!(output.status.success(), "{}", stderr(&output));
    stdout(&output)
}

fn dump(bundle: &Path, broker: &str, key: &str) -> String {
    let files = fs::read_dir(bundle.join(format!("segments/broker-{broker}/{key}")))
        .unwrap()
        .map(|one| one.unwrap().path().display().to_string());
    let files = Vec::from_iter(files.filter(|file| file.ends_with(".log"))).join(",");
    let jars = format!("{}/.cache/perjury/kafka/3.6.0/*", std::env::var("HOME").unwrap());
    printed(Command::new("java").args([
        "-cp",
        &jars,
        "kafka.tools.DumpLogSegments",
        "--print-data-log",
        "--files",
        &files,
    ]))
}

pub(super) fn confirm(bundle: &Path) {
    let text = ticket(bundle);
    let decoded = printed(Command::new("tshark").arg("-Vr").arg(bundle.join("requests.pcapng")));
    assert!(
        !decoded.contains("Malformed") && !decoded.contains("Unsupported"),
        "{}",
        bundle.display()
    );
    let frames = Vec::from_iter(decoded.split("\n\n").filter(|frame| frame.contains("\nKafka (")));
    let (steps, dumps) = (steps(&text), confirm_batches(bundle, &text));
    let requests = steps
        .iter()
        .filter(|step| step.contains("correlation id"))
        .map(|step| confirm_request(step, &frames))
        .collect::<Vec<()>>()
        .len();
    assert!(requests >= 2, "{text}");
    let [started] = all(r"\| times count from \| ([^,]+),", &text).remove(0);
    let started = chrono::DateTime::parse_from_rfc3339(&started).unwrap().timestamp_millis();
    for [s, ms, kind, id, epoch, offset] in all(
        r"(\d+)\.(\d+) s: The (\w+) marker of producer id (\d+), epoch (\d+), was written at offset (\d+)",
        &text,
    ) {
        let time = started + (s + &ms).parse::<i64>().unwrap();
        expect(
            &dumps,
            &format!(
                r"baseOffset: {offset} .* producerId: {id} producerEpoch: {epoch} .*\n\| offset: {offset} \w+: {time} .* endTxnMarker: {kind}"
            ),
            &text,
        );
    }
    let log =
        |broker: &str| fs::read_to_string(bundle.join(format!("logs/node-{broker}.log"))).unwrap();
    for [broker, line] in all(r"(?m)^broker (\d+): ([^…\n]+)", &text) {
        assert!(log(&broker).contains(&line), "{line}");
    }
    for [time, broker, rest] in all(
        r"([\d.]+) s: Broker (\d+) (?:came back|became leader|truncated|logged|began to)(.*)",
        &text,
    ) {
        // The file and the history read the clock one after the other.
        let near =
            [-0.001, 0.0, 0.001].map(|by| format!("[{:.3}", time.parse::<f64>().unwrap() + by));
        let lines = String::from_iter(
            log(&broker).lines().filter(|line| near.iter().any(|time| line.contains(time))),
        );
        assert!(!lines.is_empty(), "broker {broker} logged nothing at {time}");
        let facts = all(r"(offset|epoch) (?:of )?(\d+)", &rest);
        assert!(!facts.is_empty() || !rest.contains("offset"), "{rest}");
        facts.iter().for_each(|[name, n]| expect(&lines, &format!(r"{name} {n}\b"), &rest));
    }
}

fn expect(printed: &str, pattern: &str, claim: &str) {
    assert!(!all::<0>(pattern, printed).is_empty(), "{claim}\nlacks {pattern} in\n{printed:.6000}");
}

/// Returns the dumps of all replicas.
fn confirm_batches(bundle: &Path, ticket: &str) -> String {
    let mut dumps = String::new();
    for [key, brokers, lines] in all(r"(?m)^(\S+) on brokers? ([\d, and]+):\n((?:  .*\n)+)", ticket)
    {
        for [broker] in all(r"(\d+)", &brokers) {
            let dump = dump(bundle, &broker, &key);
            for part in lines.lines().flat_map(|line| line.split('|')) {
                match all(r"no record at offset (\d+)", part).pop() {
                    Some([offset]) => {
                        assert!(!dump.contains(&format!("| offset: {offset} ")), "{part}")
                    }
                    None => expect(
                        &dump,
                        &Vec::from_iter(
                            all(r"(\w+: \S+)", part)
                                .into_iter()
                                .map(|[field]| format!(r"\b{field}\b")),
                        )
                        .join(".*"),
                        part,
                    ),
                }
            }
            dumps += &dump;
        }
    }
    assert!(!dumps.is_empty(), "{ticket}");
    dumps
}

/// What a step may say, and what tshark then has to print of the request. `#` is what the pattern has caught.
const OF_REQUESTS: [(&str, &str); 9] = [
    (r"(Produce|Fetch|EndTxn|\w*Offset\w+) ", r"Kafka \(# v"),
    (r"\((\d+) records? for", r" Size: #\n"),
    (r"producer id (\d+), epoch", r"Producer ID: #\n"),
    (r"epoch (\d+)", r"Producer Epoch: #\n"),
    (r"sequence (\d+)", r"Base Sequence: #\n"),
    (r"transactional id ([^,]+)", r"Transactional ID: #\n"),
    (r"EndTxn (commit|abort)", r"(?i)Transaction Result: #"),
    (r"from offset (\d+)", r" Offset: #\n"),
    (r"read_(\w+)", r"(?i)Isolation Level: Read #"),
];

fn confirm_request(step: &str, frames: &[&str]) {
    let one = |pattern| all(pattern, step).pop().map(|[found]| found).unwrap();
    let (time, id, broker, client) = (
        one(r"^([\d.]+) s"),
        one(r"correlation id (\d+)"),
        one(r"(?i)broker (\d+)"),
        one(r"(?i)(?:producer|consumer) (\d+)"),
    );
    let has_id = |frame: &str| frame.contains(&format!("Correlation ID: {id}\n"));
    let network = if step.contains("The delayed") { 128 } else { 64 };
    let marks = [
        format!("first frame: {time}"),
        format!("Address: 10.0.0.{broker}\n"),
        format!("Address: 10.{network}.0.{client}\n"),
    ];
    let frame = frames
        .iter()
        .find(|frame| has_id(frame) && marks.iter().all(|mark| frame.contains(mark)))
        .unwrap_or_else(|| panic!("no frame for {step}"));
    let [stream] = all(r"(?s)\nTransmission.*?(\[Stream index: \d+\])", frame).remove(0);
    let of_call = |kind: &str| {
        let mut parts = frames
            .iter()
            .filter_map(|other| other.split_once("\nTransmission"))
            .map(|(_, rest)| rest);
        parts
            .find(|other| has_id(other) && other.contains(&stream) && other.contains(kind))
            .map(|text| format!("{text}\n"))
    };
    let (request, response) = (of_call(" Request)").unwrap(), of_call(" Response)"));
    assert_eq!(step.contains(" answered "), frame.contains(" Response)"), "{step}");
    for (said, shown) in OF_REQUESTS {
        all(said, step)
            .iter()
            .for_each(|[found]| expect(&request, &shown.replace('#', found), step));
    }
    match all(r"(?:and (?:at \S+ s )?got| of \w+ \d+ with) (.*)", step).pop() {
        Some([answer]) if answer != "no response." => {
            confirm_answer(step, &answer, &request, &response.unwrap())
        }
        _ => assert!(response.is_none() || step.ends_with("delayed it."), "{step}"),
    }
}

fn confirm_answer(step: &str, answer: &str, request: &str, response: &str) {
    let response = match all(r"(?:for |\()\S+-(\d+)[, ]", step).first() {
        Some([partition]) => response
            .split("Partition ID: ")
            .find(|part| part.starts_with(&format!("{partition}\n")))
            .unwrap(),
        None => response,
    };
    let is_error = !all::<0>(r"^[A-Z_]+\b", answer).is_empty();
    assert_eq!(response.contains("Error: No Error"), !is_error, "{step}");
    assert_eq!(answer.starts_with("INVALID_TXN_STATE"), response.contains(" (48)\n"), "{step}");
    let base = all(r"^offsets? (\d+)", answer).pop().map(|[base]| base.parse::<i64>().unwrap());
    base.iter().for_each(|base| expect(response, &format!(r" Offset: {base}\n"), step));
    let (records, shift) = base.map_or((response, 0), |base| (request, base));
    let at =
        |offset: &str| format!(r" Offset: {}\n +Key: ", offset.parse::<i64>().unwrap() - shift);
    let single =
        all(r"^offset (\d+) for (.*)\.", answer).pop().map(|[offset, what]| [what, offset]);
    for [what, offset] in all(
        r"(value \d+(?: of key \S+)?|a tombstone for key \S+|no record) at offset (\d+)",
        answer,
    )
    .into_iter()
    .chain(single)
    {
        let words = Vec::from_iter(what.split(' '));
        match words[..] {
            ["value", value] => {
                expect(records, &format!(r#"{}.*\n +Value.*"v={value} "#, at(&offset)), step)
            }
            ["value", value, .., key] => {
                expect(records, &format!(r#"{}"{key}"\n +Value.*"v={value} "#, at(&offset)), step)
            }
            ["a", .., key] => {
                expect(records, &format!(r#"{}"{key}"\n +Value: <NULL>"#, at(&offset)), step)
            }
            _ => assert!(all::<0>(&at(&offset), records).is_empty(), "{step}"),
        }
    }
    for [id, first] in all(r"aborted \(producer id (\d+), first offset (\d+)", answer) {
        expect(response, &format!(r"Producer ID: {id}\n +First Offset: {first}\n"), step);
    }
}
