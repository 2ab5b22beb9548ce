//! A finding is one bug: a known one hides no other, and its harm is its own.

mod brokers;
mod bugs;
#[path = "../../../../check/checker/tests/it/recordings/damage.rs"]
mod damage;
mod harm;
mod planted;
#[path = "../../../../check/checker/tests/it/recordings/recording.rs"]
mod recording;

use crate::support::{binary, ended, stderr, stdout};
use recording::{OF_KAFKA, Recording, items};
use serde_json::Value;
use std::fs;

/// The folder of all crates.
const CRATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

impl Recording {
    fn named(name: &str) -> Recording {
        let file = flate2::read::GzDecoder::new(
            fs::File::open(format!("{CRATES}/{OF_KAFKA}/{name}.jsonl.gz")).unwrap(),
        );
        Recording::of(&std::io::read_to_string(file).unwrap())
    }

    /// The exit code and the output of a command, in which the history is `h.jsonl` and this list is `known`.
    fn command(&self, line: &str, known: &str) -> (i32, String) {
        let home = tempfile::tempdir().unwrap();
        fs::write(
            home.path().join("h.jsonl"),
            String::from_iter(self.0.iter().map(|row| row.to_string() + "\n")),
        )
        .unwrap();
        fs::write(home.path().join("known"), known).unwrap();
        let output = ended(binary().current_dir(&home).args(line.split(' ')));
        assert!(matches!(output.status.code(), Some(0..=2)), "{}", stderr(&output));
        (output.status.code().unwrap(), stdout(&output))
    }

    fn report(&self) -> Value {
        self.command("check h.jsonl -o json", "").1.parse().unwrap()
    }
}

/// The signatures of the findings that break a promise.
fn signatures(report: &Value) -> Vec<&str> {
    let broken = items(&report["findings"]).filter(|one| one["judgement"] == "violation");
    broken.map(|one| one["signature"].as_str().unwrap()).collect()
}

fn harm_of<'r>(report: &'r Value, signature: &str) -> &'r Value {
    let finding = items(&report["findings"]).find(|one| one["signature"] == signature).unwrap();
    let mut examples =
        items(&report["anomalies"][finding["anomaly"].as_str().unwrap()]["examples"]);
    &examples.find(|one| one.get("finding").is_none_or(|own| own == signature)).unwrap()["harm"]
}

#[test]
fn a_stall_is_the_brokers_if_its_responses_left_the_client_without_progress() {
    let history =
        include_str!("../../../../../histories/unreadable-log/while-its-end-is-read.jsonl");
    let party = |unserved: Value| {
        let mut run = Recording::of(history);
        run.0[0]["versions"] = serde_json::json!({"perjury": "0.6.0", "librdkafka": "2.16.0"});
        run.0.last_mut().unwrap()["value"]["stalls"][0]["unserved"] = unserved;
        harm_of(&run.report(), "unreadable-log")["at_fault"]["party"].clone()
    };
    assert_eq!(party(serde_json::json!({"responses": 137})), "broker");
    // A client that has stopped asking gets few responses.
    assert_eq!(party(serde_json::json!({"responses": 1})), Value::Null);
    assert_eq!(party(Value::Null), Value::Null);
}

#[test]
fn the_symptom_of_a_published_bug_is_new_in_a_system_that_is_not_known_to_have_it() {
    let late = ["late-end-of-transaction", "late-offset-commit"];
    let published = |driver: &str, version: &str, client: Option<&str>| {
        let mut run = Recording::named("k36-txn");
        run.0[0]["cluster"] = serde_json::json!({"driver": driver, "version": version});
        run.0[0]["versions"].as_object_mut().unwrap().remove("kafka");
        run.0[0]["plan"]["client_library"] = client.into();
        let report = run.report();
        let is_published = late.map(|name| harm_of(&report, name)["published"] == true);
        assert_eq!(
            report["answer"]["remedy"].as_str().unwrap().contains("counts as new"),
            !is_published[0]
        );
        is_published
    };
    assert_eq!(published("kafka", "3.6.0", Some("kafka-clients 4.0.0")), [true, true]);
    assert_eq!(published("kafka", "3.10.0", None), [true, false]);
    assert_eq!(published("kafka", "4.0.0", Some("kafka-clients 4.0.0")), [false, false]);
    assert_eq!(published("tansu", "0.5.0", None), [true, false]);
}

#[test]
fn a_finding_whose_party_is_undecided_shows_the_remedy_of_its_cause() {
    let (_, screen) = Recording::named("coordinator-behind").command("check h.jsonl", "");
    assert!(screen.contains("probably the broker"), "{screen}");
    assert!(screen.contains("Remedy     Make it harmless to process a record twice"), "{screen}");
}

#[test]
fn a_second_violation_leaves_room_for_the_whole_cause_of_the_first() {
    let (_, screen) = Recording::named("late-offset-commit").command("check h.jsonl", "");
    assert!(screen.contains("applied it to the producer's next transaction."), "{screen}");
    assert_eq!(screen.matches("At fault").count(), 2, "{screen}");
    assert!(screen.contains("For the second violation, run `perjury explain"), "{screen}");
}

#[test]
fn the_ticket_of_a_second_finding_tells_nothing_of_the_first() {
    for name in ["late-offset-commit", "hanging-transaction"] {
        let line = format!(
            "ticket h.jsonl --dry-run --tracker gitea --url http://127.0.0.1:9 --project a/b --anomaly {name}"
        );
        let (_, ticket) = Recording::named("k36-txn").command(&line, "");
        for own in ["3 groups cannot fetch their offsets", "KAFKA-15449", "UNSTABLE_OFFSET_COMMIT"]
        {
            assert!(ticket.contains(own), "{own}: {ticket}");
        }
        assert!(!ticket.contains("KAFKA-17754") && !ticket.contains("lost"), "{ticket}");
    }
}

#[test]
fn a_known_finding_hides_nothing_that_has_no_link_to_its_event() {
    for (history, known, new) in [
        (
            include_str!("late-end-hides-an-earlier-loss.jsonl"),
            "late-end-of-transaction",
            "lost-write",
        ),
        (
            include_str!("duplicate-stops-the-search-of-another-topic.jsonl"),
            "duplicate",
            "impossible-answer",
        ),
        (
            include_str!("client-bug-hides-a-commit-that-went-back.jsonl"),
            "client-returned-aborted",
            "commit-regression",
        ),
        (
            include_str!("coordinator-behind-hides-lost-offsets.jsonl"),
            "new-coordinator-behind",
            "commit-regression",
        ),
        (
            include_str!("late-end-hides-the-read-of-an-open-transaction.jsonl"),
            "late-end-of-transaction",
            "open-transaction-served",
        ),
    ] {
        let code =
            |list: String| Recording::of(history).command("check h.jsonl --known known", &list).0;
        // The only fault of that history is over before its clients begin, so it proves nothing else.
        let rest = if known == "client-returned-aborted" { 2 } else { 0 };
        assert_eq!([format!("- {known}"), format!("- {known}\n- {new}")].map(code), [1, rest]);
    }
}
