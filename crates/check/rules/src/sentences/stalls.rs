//! Stalls in words.

use crate::context::Context;
use perjury_model::recovery::stalls::{Stalled, stalls};
use perjury_model::values::recovery::{ControlWork, Reply, Requests, Stall, Task};
use perjury_report::words;

/// How many kinds of requests a sentence names.
const NAMED_MAX: usize = 3;

/// What the control achieved, as a sentence.
pub fn control_in_words(stall: &Stall) -> Option<String> {
    let ControlWork { successes, failures, .. } = stall.control.as_ref()?;
    let task = if stall.task == Task::Write { "write to" } else { "read" };
    let attempts = words::counted((successes.len() + failures.len()) as u64, "attempt", "attempts");
    (!successes.is_empty() || !failures.is_empty()).then(|| {
        format!(
            "Meanwhile a client of librdkafka tried to {task} the same partitions, and succeeded in {} of {attempts}.",
            successes.len()
        )
    })
}

/// The most frequent requests of the stuck client, as a sentence.
pub fn requests_in_words(stall: &Stall) -> Option<String> {
    let mut all = Vec::from_iter(stall.requests.as_ref()?);
    if all.is_empty() {
        return Some("No request of the stuck client reached a broker in that time.".to_owned());
    }
    all.sort_by_key(|one| std::cmp::Reverse(one.count));
    let named = all.iter().take(NAMED_MAX).map(|Requests { api, broker, reply, count, .. }| {
        let reply = match reply {
            Reply::Error(code) => format!("refused with {code}"),
            Reply::NoRecords => "answered without records".to_owned(),
            Reply::OtherPartitions => "for other partitions".to_owned(),
            Reply::Unanswered => "not answered".to_owned(),
            _ => "served".to_owned(),
        };
        format!("{} {api} to broker {broker} ({reply})", words::count(*count))
    });
    let lead = if all.len() > NAMED_MAX { "most frequent requests" } else { "requests" };
    Some(format!(
        "The stuck client's {lead} in that time were {}.",
        words::list(&Vec::from_iter(named))
    ))
}

/// What did not happen, as a sentence.
pub fn stall_sentence(ctx: &Context<'_>, stalled: &Stalled<'_>) -> String {
    let Stall { task, keys, offsets, process, id, .. } = stalled.stall;
    let (keys, long) = (words::list_some(keys, 4), words::duration(stalled.ns));
    let client =
        process.map_or_else(|| "a client".to_owned(), |process| format!("client {process}"));
    let what = match task {
        Task::Group if let Some(id) = id => format!("the group {id} could not commit offsets"),
        Task::Transaction if let Some(id) = id => {
            format!("{id} could not commit a transaction")
        }
        Task::Write if ctx.around.is_watch => {
            format!("a new producer could not write to {keys}")
        }
        Task::Write => format!("{client} could not write to {keys}"),
        Task::Read => format!("{client} received nothing new from {keys}"),
        Task::ReadBack => {
            let places = offsets.iter().map(|(key, offset)| format!("offset {offset} of {key}"));
            format!("{client} did not get past {}", words::list_some(&Vec::from_iter(places), 4))
        }
        Task::Group => format!("the group made no progress in {keys}"),
        Task::Quorum => "the controller quorum had no leader".to_owned(),
        _ => format!("replicas of {keys} stayed out of sync"),
    };
    let when = if ctx.around.is_watch {
        "At the end of the watch"
    } else {
        "After all faults were healed"
    };
    let answers = stalled.stall.unserved.as_ref().filter(|_| stalled.is_unserved()).map(|one| {
        let responses = words::count(one.responses);
        match &one.last_error {
            Some(error) => format!(
                " The brokers refused {responses} requests in a row, the last with {error}."
            ),
            None => {
                format!(" The brokers answered {responses} requests in a row without a record.")
            }
        }
    });
    format!("{when}, {what} for {long}.{}", answers.unwrap_or_default())
}

/// Why it is unknown whether everything works again. A transaction that is known to hang says why the clients could not begin.
pub fn open_question(ctx: &Context<'_>, has_hanging_transaction: bool) -> Option<String> {
    const BLOCKED: &str = "A transaction was still open after all faults were healed, so the clients could not show that they work again.";
    let is_blocked =
        !has_hanging_transaction && ctx.around.recoveries.iter().any(|(_, one)| one.is_blocked);
    stalls(ctx)
        .find_map(|one| Some(format!("{} {}", stall_sentence(ctx, &one), one.doubt?)))
        .or_else(|| is_blocked.then(|| BLOCKED.to_owned()))
}
