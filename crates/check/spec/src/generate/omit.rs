//! Takes observations out of a legal history, as recorders lose them. What is left is still no proof of a violation.

use super::Generated;
use super::render::lines;
use perjury_history::Claim;
use perjury_history::claims::CLAIMS;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

/// What a recorder missed. The history says so, where the format has a way to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Omission {
    /// All rows before some point: it is a later part.
    Beginning,
    /// All rows after some point.
    End,
    /// The log of one client, as a `recorder-error` says.
    Client,
    /// The answer to the last operation of some processes, which ends in info.
    Answers,
    /// The offsets of acknowledgements.
    Offsets,
    /// All seeks, and the claim that they are recorded.
    Seeks,
    /// All commits, and the claim that they are recorded.
    Commits,
    /// Some polls, and the claim that they are recorded.
    Polls,
    /// The rows of faults and of the final read.
    Nemesis,
}

impl Omission {
    /// All of them.
    pub const ALL: [Omission; 9] = [
        Omission::Beginning,
        Omission::End,
        Omission::Client,
        Omission::Answers,
        Omission::Offsets,
        Omission::Seeks,
        Omission::Commits,
        Omission::Polls,
        Omission::Nemesis,
    ];
}

impl Generated {
    /// The history as JSON Lines, without some observations. The seed says which.
    pub fn jsonl_without(&self, omission: Omission, seed: u64) -> String {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let (mut header, mut rows, mut first) = (self.header(), self.rows(), 0);
        let point = random.random_range(1..rows.len());
        let process = rows[point]["process"].clone();
        let mut disclaim = |claim: Claim| header[CLAIMS][claim.as_str()] = json!(false);
        match omission {
            Omission::Beginning => {
                first = point;
                rows.drain(..first);
                header["part"] = json!({"number": 1, "first": first});
            }
            Omission::End => rows.truncate(point),
            Omission::Client => {
                rows.retain(|row| row["process"] != process || process == "nemesis");
                let lost = json!({"message": "the log of one client is missing"});
                rows.insert(0, json!({"time": 0, "process": "nemesis", "type": "info", "f": "recorder-error", "value": lost}));
            }
            Omission::Answers => forget_answers(&mut rows, &mut random),
            Omission::Offsets => {
                let sends = rows.iter_mut().filter(|row| row["f"] == "send" || row["f"] == "txn");
                let told = sends.filter_map(|row| row["value"].as_array_mut()).flatten();
                told.filter(|send| send[2].is_array()).for_each(|send| send[2][0] = Value::Null);
            }
            Omission::Seeks => {
                disclaim(Claim::AllSeeks);
                rows.retain(|row| row["f"] != "seek");
            }
            Omission::Commits => {
                disclaim(Claim::AllCommits);
                rows.retain(|row| row["f"] != "commit");
            }
            Omission::Polls => {
                disclaim(Claim::AllPolls);
                forget_polls(&mut rows, &mut random);
            }
            Omission::Nemesis => {
                disclaim(Claim::AllFaults);
                rows.retain(|row| row["process"] != "nemesis");
            }
        }
        lines(&header, rows, first)
    }
}

/// The row of the invocation that the row at this place completes.
fn invocation(rows: &[Value], at: usize) -> Option<usize> {
    let before = rows[..at].iter().rposition(|row| row["process"] == rows[at]["process"]);
    before.filter(|before| rows[*before]["type"] == "invoke")
}

fn forget_answers(rows: &mut Vec<Value>, random: &mut ChaCha8Rng) {
    for at in 0..rows.len() {
        let is_last = rows[at + 1..].iter().all(|row| row["process"] != rows[at]["process"]);
        let asked = invocation(rows, at).filter(|_| is_last && random.random());
        let Some(asked) = asked else { continue };
        let time = rows[at]["time"].clone();
        rows[at] = rows[asked].clone();
        (rows[at]["type"], rows[at]["time"]) = (json!("info"), time);
    }
    // A recorder that lacks the last answers cannot say that the final read completed.
    rows.pop();
}

/// Polls that show a rebalance stay: those are what moves a consumer.
fn forget_polls(rows: &mut Vec<Value>, random: &mut ChaCha8Rng) {
    let is_plain = |row: &Value| row["f"] == "poll" && row.get("rebalance_log").is_none();
    let answers = (0..rows.len()).filter(|at| is_plain(&rows[*at]) && random.random_ratio(1, 3));
    let gone: Vec<usize> =
        answers.filter_map(|at| Some([invocation(rows, at)?, at])).flatten().collect();
    let kept = std::mem::take(rows).into_iter().enumerate().filter(|(at, _)| !gone.contains(at));
    rows.extend(kept.map(|(_, row)| row));
}
