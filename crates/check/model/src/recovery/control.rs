//! What the control client and a stuck client's own requests show about a stall.

use crate::brokers::faults::Fault;
use crate::period::Period;
use crate::records::Records;
use perjury_history::ProcessEffect;
use perjury_history::recovery::{ControlWork, Reply, Requests, Stall, Task};

/// How many successes of the control show that the cluster could serve the task.
const SUCCESSES_MIN: usize = 5;
/// A control whose successes are further apart than this was held up too.
const GAP_MAX_NS: i64 = 2_500_000_000;
/// These errors tell a client to ask another broker. A client that keeps getting them keeps asking the wrong one.
const REDIRECTIONS: [&str; 3] =
    ["NOT_LEADER_OR_FOLLOWER", "NOT_COORDINATOR", "FENCED_LEADER_EPOCH"];
/// These errors tell a client to renew its producer id, its epoch or its membership, as a new client does when it starts.
const CALLS_FOR_RENEWAL: [&str; 7] = [
    "INVALID_PRODUCER_EPOCH",
    "PRODUCER_FENCED",
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    "UNKNOWN_PRODUCER_ID",
    "INVALID_PRODUCER_ID_MAPPING",
    "UNKNOWN_MEMBER_ID",
    "ILLEGAL_GENERATION",
];

/// Whom a stall after the healing is due to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Culprit {
    /// The control did the task, and the brokers served all that the client asked for.
    Client,
    /// The control could not do the task either.
    BrokerFailedControl,
    /// The brokers left the client's requests unanswered.
    BrokerIgnoredClient,
}

/// None if the control and the traffic do not decide it.
pub fn culprit(stall: &Stall) -> Option<Culprit> {
    let ControlWork { successes, failures, .. } = stall.control.as_ref()?;
    if successes.is_empty() {
        let has_failed = !failures.is_empty() && stall.new_client_works != Some(true);
        return has_failed.then_some(Culprit::BrokerFailedControl);
    }
    let requests = stall.requests.as_ref()?;
    // The client should have renewed its state or reported a fatal error, and a new client shows that renewing would have helped.
    let could_renew = |refusal: &&Requests| {
        stall.new_client_works == Some(true)
            && matches!(&refusal.reply, Reply::Error(code) if CALLS_FOR_RENEWAL.contains(&code.as_str()))
    };
    if let Some(refusal) = refusals(stall, stall.since).find(|one| !could_renew(one)) {
        // Any other refusal may be what the library's request deserves.
        return (refusal.reply == Reply::Unanswered).then_some(Culprit::BrokerIgnoredClient);
    }
    let was_served =
        |api: &str| requests.iter().any(|one| one.api.ends_with(api) && one.reply == Reply::Served);
    // A member in good standing that was given no partition cannot read it, and the coordinator may have left it out.
    let may_lack_assignment = stall.task == Task::Group
        && !stall.is_assigned
        && !was_served("Fetch")
        && was_served("Heartbeat");
    let has_worked = successes.len() >= SUCCESSES_MIN && failures.len() < successes.len();
    (has_worked && !may_lack_assignment).then_some(Culprit::Client)
}

/// The requests from this time on that a broker did not serve, unless it served other requests of the same API. The latest come first.
pub fn refusals(stall: &Stall, from: i64) -> impl Iterator<Item = &Requests> {
    let recent = move || stall.requests.iter().flatten().filter(move |one| one.last >= from);
    let is_refused = |one: &&Requests| match &one.reply {
        Reply::Served | Reply::OtherPartitions => false,
        Reply::Error(code) => !REDIRECTIONS.contains(&code.as_str()),
        _ => true,
    };
    let is_served_otherwise = move |refused: &Requests| {
        recent().any(|one| {
            one.api == refused.api
                && one.reply == Reply::Served
                // Fetches that find nothing new are usual between those that do.
                && (one.last >= refused.last || refused.reply == Reply::NoRecords)
        })
    };
    recent().filter(is_refused).filter(move |one| !is_served_otherwise(one))
}

/// A time during which brokers were down, and the control kept working.
#[derive(Debug, Clone, Copy)]
pub struct Failover<'c> {
    /// The brokers that were down.
    pub dead: &'c [i32],
    /// How often the control succeeded meanwhile.
    pub successes: u64,
    /// From the first of these successes to the last.
    pub period: Period,
}

/// The longest such time in a stall. Any other kind of fault ends it, because that fault may have hit the library and missed the control.
pub fn longest_failover<'c>(ctx: &'c Records<'c>, stall: &Stall) -> Option<Failover<'c>> {
    let ends_process = |fault: &Fault| {
        let effect = fault.cost().map(|cost| cost.process);
        matches!(effect, Some(ProcessEffect::Killed | ProcessEffect::Stopped))
    };
    let only_dead_between = |from: i64, to: i64| {
        let faults = &ctx.cluster.faults;
        let only = faults.last_during(from, to, |_| true)?;
        if faults.last_during(from, to, |other| other.row != only.row).is_some() {
            return None;
        }
        (ends_process(only) && only.start <= Some(from) && to - from <= GAP_MAX_NS).then_some(only)
    };
    let (mut longest, mut current) = (None::<Failover<'c>>, None::<Failover<'c>>);
    for &[from, to] in stall.control.as_ref()?.successes.array_windows() {
        current = only_dead_between(from, to).map(|fault| Failover {
            dead: &fault.nodes,
            successes: current.map_or(1, |so_far| so_far.successes) + 1,
            period: Period { from: current.map_or(from, |so_far| so_far.period.from), to },
        });
        let length = |one: &Failover<'_>| one.period.to - one.period.from;
        longest = longest.into_iter().chain(current).max_by_key(length);
    }
    longest
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use serde_json::{Value, json};

    fn stall(task: &str, successes: usize, requests: &[(&str, Value)]) -> Stall {
        let requests = (1..).zip(requests).map(|(last, (api, reply))| {
            json!({"api": api, "broker": 1, "reply": reply, "count": 9, "last": last})
        });
        let control = json!({"successes": vec![1; successes], "failures": [1]});
        let requests = Vec::from_iter(requests);
        Stall::deserialize(json!({"task": task, "control": control, "requests": requests})).unwrap()
    }

    #[test]
    fn the_control_and_the_replies_decide_whom_a_stall_is_due_to() {
        use Culprit::{BrokerFailedControl, BrokerIgnoredClient, Client};
        let error = |code: &str| json!({"error": code});
        let [served, empty, unanswered] = ["served", "no-records", "unanswered"].map(Value::from);
        for (task, successes, requests, expected) in [
            ("write", 9, vec![], Some(Client)),
            ("write", 9, vec![("Produce", error("NOT_LEADER_OR_FOLLOWER"))], Some(Client)),
            ("write", 9, vec![("Produce", error("OUT_OF_ORDER_SEQUENCE_NUMBER"))], None),
            ("write", 9, vec![("Produce", unanswered.clone())], Some(BrokerIgnoredClient)),
            ("write", 9, vec![("Produce", unanswered), ("Produce", served.clone())], Some(Client)),
            ("write", 2, vec![], None),
            ("write", 0, vec![], Some(BrokerFailedControl)),
            ("read", 9, vec![("Fetch", empty.clone())], None),
            ("read", 9, vec![("Fetch", served.clone()), ("Fetch", empty)], Some(Client)),
            ("group", 9, vec![("Heartbeat", served.clone())], None),
            ("group", 9, vec![("Heartbeat", served.clone()), ("Fetch", served)], Some(Client)),
        ] {
            assert_eq!(
                culprit(&stall(task, successes, &requests)),
                expected,
                "{task} {requests:?}"
            );
        }
        let mut fenced = stall("write", 9, &[("Produce", error("INVALID_PRODUCER_EPOCH"))]);
        assert_eq!(culprit(&fenced), None);
        fenced.new_client_works = Some(true);
        assert_eq!(culprit(&fenced), Some(Client));
    }
}
