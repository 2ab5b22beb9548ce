//! Who is at fault for a finding. Most proofs take the clients' word for what brokers sent, so they name nobody by themselves.

use super::descriptor::{self, Blame};
use crate::catalogue::recovery::STUCK_REPLICA;
use crate::facts::Context;
use crate::finding::Finding;
use crate::names;
use crate::observations::Recorder;
use crate::report::Judgement;
use perjury_report::catalogue::published::{LIBRDKAFKA, Published};
use perjury_report::party::{AtFault, Party};

fn blame(cause: &str) -> Option<Blame> {
    descriptor::all().find(|one| one.name == cause).map(|one| one.blame)
}

pub(super) fn is_of_client(cause: &str) -> bool {
    matches!(blame(cause), Some(Blame::Client(_)))
}

/// Only for violations in a run that can be replayed, and not for those in which no client has a part.
pub(super) fn at_fault(ctx: &Context<'_>, finding: &Finding) -> Option<AtFault> {
    let is_run = ctx.history.recorder == Recorder::Perjury && !ctx.around.is_watch;
    let (name, version) = ctx
        .history
        .system()
        .client
        .filter(|_| is_run && finding.judgement == Judgement::Violation)?;
    let (seen, is_driven) = (&ctx.around.witnessed, ctx.history.driven_library().is_some());
    let blame = match finding.anomaly.as_str() {
        names::CLIENT_CRASH => Blame::Client("the stack trace begins in the library"),
        other if names::is_of_process(other) || other == STUCK_REPLICA.name => return None,
        _ => finding.cause.as_deref().and_then(blame).unwrap_or(Blame::Nobody),
    };
    let is_new = finding
        .cause
        .as_deref()
        .and_then(Published::of)
        .is_some_and(|bug| !bug.affects(ctx.history.system()));
    let blame = match blame {
        // That the protocol allows it is known only of the releases that have the published bug.
        Blame::Logs(Party::Protocol) | Blame::Wire(Party::Protocol) if is_new => Blame::Nobody,
        other => other,
    };
    let replay = |option: &str| (None, format!("`perjury replay RUN {option}` helps to decide"));
    let (party, evidence) = match blame {
        Blame::Client(evidence) => (Some(Party::Client), evidence.to_owned()),
        Blame::Responses => {
            (Some(Party::Broker), "its response contradicts its own log".to_owned())
        }
        // A driver may have asked for less than the settings say.
        Blame::Logs(party) if !is_driven => {
            (Some(party), "the brokers' own logs show it".to_owned())
        }
        Blame::Logs(party) | Blame::Wire(party)
            if seen.is_complete && seen.mismatches.is_empty() =>
        {
            (Some(party), "the wire confirms all that the clients reported".to_owned())
        }
        _ if is_driven => replay(&format!("--client {LIBRDKAFKA}")),
        _ if ctx.history.needs_librdkafka() => {
            (None, "no other client supports the options of this run".to_owned())
        }
        _ => replay("--client java"),
    };
    // librdkafka takes the roles that a library lacks.
    let is_cited = |row: usize| finding.chain.iter().any(|link| link.op == Some(row as u64));
    let cited =
        seen.mismatches.iter().find(|(row, _)| is_cited(*row)).map(|(_, one)| one.library.clone());
    let library = match finding.cause.as_deref() {
        Some(names::cause::PRODUCER_EPOCH_RAISED) if is_driven => LIBRDKAFKA.to_owned(),
        _ => cited.unwrap_or_else(|| format!("{name} {version}")),
    };
    Some(AtFault { party, library, evidence })
}
