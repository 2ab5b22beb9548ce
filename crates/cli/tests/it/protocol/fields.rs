//! The model notices every change to a response of Apache Kafka 4.4.0, unless that gives another legal response.

use super::changes::{Change, changes, is_right, sequences};
use flate2::read::GzDecoder;
use perjury_sequences::{Answer, DECLINING, Departure, Feature, Model, Step};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};

/// What a run would make of a sequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Convicted,
    /// It asks again, and convicts the broker if the answer stays.
    AskedAgain,
    /// The step does not count as tested.
    NotCounted,
    Accepted,
}

fn outcome(
    mut model: Model<'_>,
    (step, answer): (&Step, &Answer),
    later: &[(Step, Answer)],
) -> Outcome {
    let own = match step.apply(&mut model, answer) {
        Err(Departure::Violation(one)) if one.is_proved => return Outcome::Convicted,
        Err(Departure::Violation(_)) => return Outcome::AskedAgain,
        Err(Departure::Unknown(_)) => return Outcome::NotCounted,
        Err(Departure::Refused(_) | Departure::Difference(_)) => Outcome::NotCounted,
        Ok(()) => Outcome::Accepted,
    };
    for (step, answer) in later {
        match step.apply(&mut model, answer) {
            Err(Departure::Violation(one)) if one.is_proved => return Outcome::Convicted,
            Err(Departure::Violation(_)) if !answer.is_asked_again => return Outcome::AskedAgain,
            _ => {}
        }
    }
    own
}

/// What the steps up to the changed one have that leaves a broker a choice.
struct Earlier {
    /// Their markers take offsets, and are written some time after the answer.
    has_transactions: bool,
    /// They may allow the broker to refuse or to remove records, or to give them its own time.
    has_settings: bool,
    has_restart: bool,
}

impl Earlier {
    fn of(exchanges: &[(Step, Answer)]) -> Earlier {
        let has = |feature| exchanges.iter().any(|(step, _)| step.features().contains(&feature));
        Earlier {
            has_transactions: has(Feature::Transaction),
            has_settings: has(Feature::Setting),
            has_restart: has(Feature::Restart),
        }
    }
}

/// Whether a correct broker may give this error. That is written down here once more, apart from the model.
fn is_legal_error(step: &Value, change: &Change, found: Outcome, earlier: &Earlier) -> bool {
    let op = step["op"].as_str().unwrap();
    let Some(error) = change.new.as_str() else {
        // A broker may still know a deleted topic, or an empty group.
        return (["fetch", "describe_topic"].contains(&op) && found == Outcome::AskedAgain)
            || change.old == "GROUP_ID_NOT_FOUND";
    };
    let is_in = |all: &[&str]| all.iter().any(|part| error.contains(part));
    let is_of_contents = is_in(&[
        "TOO_LARGE",
        "INVALID_RECORD",
        "CORRUPT",
        "INVALID_TIMESTAMP",
        "UNSUPPORTED_COMPRESSION",
    ]);
    let is_fencing = is_in(&["PRODUCER", "INVALID_TXN_STATE", "TRANSACTION_ABORTABLE"]);
    let is_of_member = is_in(&[
        "MEMBER_ID",
        "MEMBER_EPOCH",
        "ILLEGAL_GENERATION",
        "REBALANCE_IN_PROGRESS",
        "GROUP_ID_NOT_FOUND",
    ]);
    let was_refused = !change.old.is_null();
    DECLINING.iter().any(|(all, _)| all.contains(&error))
        || match op {
            "create_topic" | "add_partitions" | "alter_setting" => is_in(&[
                "INVALID_REPLICATION_FACTOR",
                "INVALID_PARTITIONS",
                "INVALID_CONFIG",
                "ALREADY_EXISTS",
            ]),
            "delete_topic" => error == "TOPIC_DELETION_DISABLED",
            "produce" if error == "DUPLICATE_SEQUENCE_NUMBER" && step["attempt"] == "retry" => true,
            "produce" => {
                is_of_contents
                    || (was_refused && is_in(&["SEQUENCE", "UNKNOWN_SERVER_ERROR"]))
                    || (is_fencing && (was_refused || earlier.has_restart || earlier.has_settings))
            }
            "fetch" | "long_poll" | "delete_records" => {
                is_in(&["OFFSET_OUT_OF_RANGE", "UNSUPPORTED_COMPRESSION"])
            }
            "list_offsets" => error == "INVALID_RECORD" && earlier.has_settings,
            "init_producer" => error == "INVALID_TRANSACTION_TIMEOUT",
            "end_transaction" => is_fencing,
            "commit_offset" | "leave_group" | "fetch_offset" => {
                is_of_member || (is_fencing && earlier.has_restart)
            }
            "delete_offsets" => {
                is_in(&["GROUP_ID_NOT_FOUND", "NON_EMPTY_GROUP", "GROUP_SUBSCRIBED_TO_TOPIC"])
            }
            "join_group" => {
                is_of_member || is_in(&["INCONSISTENT_GROUP_PROTOCOL", "INVALID_SESSION_TIMEOUT"])
            }
            "share_fetch" => {
                is_of_member
                    || is_in(&["SHARE_SESSION", "STATE", "GROUP_MAX_SIZE", "INVALID_CONFIG"])
            }
            _ => false,
        }
}

/// Whether a correct broker may give this value of a field that is no error.
fn is_legal_value(step: &Value, change: &Change, found: Outcome, earlier: &Earlier) -> bool {
    let Earlier { has_transactions, has_settings, .. } = *earlier;
    let by = change.new.as_i64().zip(change.old.as_i64()).map_or(0, |(new, old)| new - old);
    let (op, may_lag) = (step["op"].as_str().unwrap(), found == Outcome::AskedAgain);
    match (op, change.field.trim_start_matches("earlier/")) {
        (_, "topic_id" | "producer") => change.new.as_i64().is_none_or(|number| number >= 0),
        ("create_topic", "partitions") => {
            step["automatically"] == true && change.new.as_i64() > Some(0)
        }
        ("describe_topic", "partitions") => by == -1 && may_lag,
        ("describe_setting", "value") => true,
        ("produce", "offset") => by.abs() == 1 && has_transactions,
        ("produce", "timestamp") => has_settings || step["attempt"] == "retry",
        ("produce", "log_start_offset") => {
            step["attempt"] == "retry" || (by.abs() == 1 && (has_settings || earlier.has_restart))
        }
        ("fetch" | "long_poll" | "delete_records", "log_start_offset" | "offset") => {
            by.abs() == 1 && (has_settings || earlier.has_restart)
        }
        ("fetch" | "long_poll", "high_watermark" | "last_stable_offset") => {
            by.abs() == 1 && (has_transactions || (by == -1 && (may_lag || op == "long_poll")))
        }
        ("fetch" | "long_poll", "position") => {
            by.abs() == 1 && (has_transactions || has_settings || !change.field.eq("position"))
        }
        ("fetch", "records" | "earlier") => change.new.is_null() && has_settings,
        // Several records may have the largest timestamp.
        ("list_offsets", "offset") if step["target"] == "largest-timestamp" => by.abs() == 1,
        ("list_offsets", "offset") => {
            by.abs() == 1
                && (has_transactions
                    || has_settings
                    || earlier.has_restart
                    || found != Outcome::Accepted)
        }
        ("list_offsets", "timestamp") => has_transactions || earlier.has_restart,
        // A share group promises no order, and may take its time.
        ("share_fetch", "records" | "records/offset") => may_lag || change.new.is_array(),
        _ => false,
    }
}

#[test]
fn every_change_to_a_response_is_convicted_unless_it_is_legal() {
    let lines = BufReader::new(GzDecoder::new(&include_bytes!("k44.jsonl.gz")[..])).lines();
    let (space, all) = sequences(&Vec::from_iter(
        lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap()),
    ));
    let (mut rng, mut convicted, mut missed) = (ChaCha8Rng::seed_from_u64(1), 0, Vec::new());
    for (number, exchanges) in all.iter().filter(|(_, exchanges)| is_right(&space, exchanges)) {
        let mut model = Model::new(&space);
        for (at, (step, answer)) in exchanges.iter().enumerate() {
            let (earlier, value) = (Earlier::of(&exchanges[..=at]), json!(step));
            for change in changes(answer, 10, &mut rng)
                .iter()
                .filter(|_| step.api().is_some() && !answer.is_asked_again)
            {
                let found = outcome(model.clone(), (step, &change.answer), &exchanges[at + 1..]);
                if found == Outcome::Convicted {
                    convicted += 1;
                } else if !match &*change.field {
                    "error" => is_legal_error(&value, change, found, &earlier),
                    _ => is_legal_value(&value, change, found, &earlier),
                } {
                    missed.push(format!(
                        "{number}/{at} {step}: {} {} to {} is {found:?}",
                        change.field, change.old, change.new
                    ));
                }
            }
            let _ = step.apply(&mut model, answer);
        }
    }
    assert!(
        missed.is_empty() && convicted > 50_000,
        "{convicted} convicted, but not:\n{}",
        missed.join("\n")
    );
}
