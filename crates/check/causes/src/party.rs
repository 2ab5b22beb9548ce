//! Who is at fault for a finding. Most proofs take the clients' word for what brokers sent, so they name nobody by themselves.

use crate::context::Context;
use perjury_model::recovery::control::{Culprit, culprit};
use perjury_model::recovery::stalls::stalls;
use perjury_model::rows::Recorder;
use perjury_model::values::recovery::Task;
use perjury_model::values::witness::Difference;
use perjury_report::catalogue::causes::{self, Blame, Cause};
use perjury_report::catalogue::published::LIBRDKAFKA;
use perjury_report::catalogue::recovery::{
    STUCK_CONSUMER, STUCK_GROUP, STUCK_PRODUCER, STUCK_REPLICA, UNREADABLE_LOG,
};
use perjury_report::catalogue::{self, Clause};
use perjury_report::finding::Finding;
use perjury_report::party::{AtFault, Party};
use perjury_report::report::Judgement;
use perjury_rules::names;
use std::collections::BTreeSet;

/// The cause that a finding names.
pub(crate) fn cause_of(finding: &Finding) -> Option<&'static Cause> {
    causes::named(finding.cause.as_deref()?)
}

pub(crate) fn is_of_client(cause: &Cause) -> bool {
    matches!(cause.blame(), Some(Blame::Client(_)))
}

/// The anomalies that rest on what clients reported of their rebalances. The proxy does not compare that with their traffic.
const OF_REBALANCES: [&str; 4] = [
    names::DOUBLE_OWNERSHIP,
    names::UNASSIGNED_READ,
    names::ZOMBIE_COMMIT,
    names::MISPLACED_COMMIT,
];

/// Whether the brokers' responses account for all stalls of this anomaly. Another library's requests may deserve their refusals.
fn is_unserved(ctx: &Context<'_>, anomaly: &str) -> bool {
    let task = match anomaly {
        _ if anomaly == UNREADABLE_LOG.name => Task::ReadBack,
        _ if anomaly == STUCK_PRODUCER.name && ctx.history.driven_library().is_none() => {
            Task::Write
        }
        _ => return false,
    };
    let mut all = stalls(ctx).filter(|one| one.stall.task == task).peekable();
    all.peek().is_some() && all.all(|one| one.is_unserved())
}

/// The task in which the clients of this anomaly were stuck after the healing.
pub(crate) fn stuck_task(anomaly: &str) -> Option<Task> {
    [(STUCK_PRODUCER, Task::Write), (STUCK_CONSUMER, Task::Read), (STUCK_GROUP, Task::Group)]
        .iter()
        .find_map(|(entry, task)| (entry.name == anomaly).then_some(*task))
}

const CONTROL_WORKED: &str = "a second client succeeded at the same work, and the brokers' responses do not explain the stall";

/// Whom the control points to, if it is the same for all stalls of this anomaly that it decides.
fn blame_by_control(ctx: &Context<'_>, anomaly: &str) -> Option<Blame> {
    let task = stuck_task(anomaly)?;
    let certain = stalls(ctx).filter(|one| one.stall.task == task && one.doubt.is_none());
    let mut all = certain.filter_map(|one| culprit(one.stall));
    let first = all.next()?;
    all.all(|other| (other == Culprit::Client) == (first == Culprit::Client)).then_some(match first
    {
        Culprit::Client => Blame::Client(CONTROL_WORKED),
        Culprit::BrokerFailedControl => {
            Blame::Responses("a new client of librdkafka could not do the same work either")
        }
        Culprit::BrokerIgnoredClient => Blame::Responses(
            "the captured traffic shows that it left the client's requests unanswered",
        ),
    })
}

/// Whether the evidence against the client leaves open that the driver made the mistake. A driver chooses neither sequence numbers nor
/// the frames of a panic, and the causes that were traced to a library's source are not the driver's.
fn may_be_driver(ctx: &Context<'_>, finding: &Finding) -> bool {
    match cause_of(finding) {
        Some(cause) => cause.difference().is_some_and(|one| one != Difference::SequenceReused),
        None if finding.anomaly == names::CLIENT_CRASH => {
            ctx.around.witnessed.crashes.iter().any(|crash| crash.may_be_uncaught)
        }
        None => true,
    }
}

/// Whom a finding points to; `None` if its cause is not known, and its cases rest on more than the proxy compares.
fn blame_of(ctx: &Context<'_>, finding: &Finding) -> Option<Blame> {
    let Some(cause) = cause_of(finding) else {
        let anomaly = finding.anomaly.as_str();
        let clause = catalogue::entry(anomaly).map(|entry| entry.clause);
        // A client that does nothing contradicts no response.
        let is_of_silence = matches!(clause, Some(Clause::Progress | Clause::Budget(_)));
        return match anomaly {
            names::CLIENT_CRASH if ctx.around.witnessed.has_misleading_response() => None,
            names::CLIENT_CRASH => Some(Blame::Client("the process ended inside the library")),
            names::CLIENT_FREEZE => Some(Blame::Client("its process stopped answering")),
            names::MISSED_FAILOVER => Some(Blame::Client(CONTROL_WORKED)),
            _ if is_unserved(ctx, anomaly) => Some(Blame::Responses(
                "the captured traffic shows that clients kept asking, and that it did not serve them",
            )),
            _ if is_of_silence => blame_by_control(ctx, anomaly).filter(|blame| {
                matches!(blame, Blame::Responses(_))
                    || !ctx.around.witnessed.has_misleading_response()
            }),
            _ if OF_REBALANCES.contains(&anomaly) => None,
            _ => Some(Blame::Wire(Party::Broker)),
        };
    };
    // A flaw of the protocol explains nothing where the system spoke a protocol without that flaw.
    let is_new = cause.published().is_some_and(|bug| !bug.affects(ctx.system()));
    Some(match cause.blame()? {
        Blame::Logs(Party::Protocol) if is_new => Blame::Logs(Party::Broker),
        Blame::Wire(Party::Protocol) if is_new => Blame::Wire(Party::Broker),
        other => other,
    })
}

/// Only for violations in a run that can be replayed. `partitions` has the topic-partitions of the finding's cases, unless some case has none.
pub(crate) fn at_fault(
    ctx: &Context<'_>,
    finding: &Finding,
    partitions: Option<&BTreeSet<&str>>,
) -> Option<AtFault> {
    let is_run = ctx.history.recorder == Recorder::Perjury && !ctx.around.is_watch;
    let (name, version) = ctx
        .history
        .system()
        .client
        .filter(|_| is_run && finding.judgement == Judgement::Violation)?;
    let (seen, is_driven) = (&ctx.around.witnessed, ctx.history.driven_library().is_some());
    let anomaly = finding.anomaly.as_str();
    let is_of_brokers = names::is_of_broker_process(anomaly) || anomaly == STUCK_REPLICA.name;
    let is_near = |key: &str| partitions.is_none_or(|all| all.contains(key));
    let is_confirmed =
        seen.is_complete && !seen.mismatches.iter().any(|(_, one)| is_near(&one.key));
    // Only a client that holds records back or skips them can look as if a broker had withheld them.
    let has_returned_all = seen.is_complete
        && !seen.mismatches.iter().any(|(_, one)| {
            is_near(&one.key)
                && matches!(one.difference, Difference::Withheld | Difference::Skipped)
        });
    let is_withheld = cause_of(finding) == Some(causes::NEW_RECORDS_WITHHELD);
    let blame = blame_of(ctx, finding);
    let named = |party, evidence: &str| (Some(party), evidence.to_owned());
    let (party, evidence) = match blame {
        _ if is_of_brokers => named(Party::Broker, "no client has a part in it"),
        Some(Blame::Client(evidence)) => named(Party::Client, evidence),
        Some(Blame::Responses(evidence)) => named(Party::Broker, evidence),
        // A driver may have asked for less than the settings say.
        Some(Blame::Logs(party)) if !is_driven => named(party, "the brokers' own logs show it"),
        Some(Blame::Logs(party) | Blame::Wire(party)) if is_confirmed => {
            named(party, "the captured traffic shows that the client behaved correctly")
        }
        _ if is_withheld && has_returned_all => named(
            Party::Broker,
            "the captured traffic shows that the client returned every record that it was sent",
        ),
        _ => (None, how_to_decide(ctx)),
    };
    let probably = match blame.filter(|_| party.is_none() && finding.cause.is_some()) {
        Some(Blame::Logs(party) | Blame::Wire(party) | Blame::Unconfirmed(party)) => Some(party),
        _ => None,
    };
    // librdkafka takes the roles that a library lacks.
    let is_cited = |row: usize| finding.chain.iter().any(|link| link.op == Some(row as u64));
    let cited =
        seen.mismatches.iter().find(|(row, _)| is_cited(*row)).map(|(_, one)| one.library.clone());
    let is_of_librdkafka = cause_of(finding) == Some(causes::PRODUCER_EPOCH_RAISED)
        || (anomaly == names::CLIENT_CRASH && seen.crashes.iter().all(|one| one.is_librdkafka));
    let library = match is_of_librdkafka && is_driven {
        true => LIBRDKAFKA.to_owned(),
        false => cited.unwrap_or_else(|| format!("{name} {version}")),
    };
    let is_of_driver = is_driven && !library.starts_with(LIBRDKAFKA) && may_be_driver(ctx, finding);
    let evidence = match party {
        Some(Party::Client) if is_of_driver => {
            format!(
                "{evidence}; the mistake is in the library or in the test program that calls it"
            )
        }
        _ => evidence,
    };
    Some(AtFault { party, probably, library, evidence })
}

fn how_to_decide(ctx: &Context<'_>) -> String {
    let replay = |client: &str| {
        // Two sentences, because a summary may have room for only the first.
        format!(
            "the evidence is not conclusive. To rule out the client, use `perjury replay` with `--client {client}`"
        )
    };
    match ctx.history.driven_library() {
        Some(_) => replay(LIBRDKAFKA),
        None if ctx.history.needs_librdkafka() => {
            "the evidence is not conclusive, and no other library supports the options of this run"
                .to_owned()
        }
        None => replay("java"),
    }
}
