//! The diagram of a finding: one case of its anomaly, drawn from the history in the way that suits its family.
//!
//! An event is what a client or a broker recorded. Steps that nobody records, such as markers and lost answers, are drawn only where
//! a proved cause implies them, and are marked as inferred.

mod case;
mod conclusion;
mod failover;
mod groups;
mod operations;
pub(crate) mod requests;
mod retries;
mod sketch;
mod transactions;

use self::case::Case;
use crate::context::Context;
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::Finding;
use perjury_report::finding::diagram::{Diagram, Mark};
use perjury_rules::case::Description;

/// The causes that are told by what the brokers did.
const OF_REPLICAS: [&Cause; 10] = [
    causes::ACKNOWLEDGED_EARLY,
    causes::DEPOSED_LEADER_ANSWERS,
    causes::DIVERGENT_LOG_KEPT,
    causes::LEADER_CUT_ITS_LOG,
    causes::NEW_LEADER_BEHIND,
    causes::LAST_REPLICA_LOST_TAIL,
    causes::NOT_ON_DISK,
    causes::SERVED_UNCOMMITTED,
    causes::TOPIC_FORGOTTEN,
    causes::UNCLEAN_ELECTION,
];

/// Draws this case of the finding's anomaly. `is_proved` says whether the finding's chain is a proof about it.
pub(crate) fn draw(
    ctx: &Context<'_>,
    finding: &Finding,
    stated: &Description,
    is_proved: bool,
) -> Option<Diagram> {
    let key = stated.partition.as_deref()?;
    let chain = if is_proved { finding.chain.as_slice() } else { &[] };
    let (anomaly, cause) = (finding.anomaly.as_str(), crate::party::cause_of(finding));
    let case = Case { anomaly, cause, stated, key, chain };
    let special = if cause.is_some_and(|cause| OF_REPLICAS.contains(&cause)) {
        Some(failover::draw(ctx, &case, finding))
    } else if let Some(transaction) = transactions::find(ctx, &case) {
        transactions::draw(ctx, &case, &transaction)
    } else {
        retries::draw(ctx, &case)
    };
    let mut diagram = special.or_else(|| operations::draw(ctx, &case))?.finish();
    if cause == Some(causes::RETENTION) {
        // Deleting old records is what retention is for.
        let cells =
            diagram.logs.iter_mut().flat_map(|log| &mut log.cells).map(|cell| &mut cell.mark);
        let marks = diagram.events.iter_mut().map(|event| &mut event.mark).chain(cells);
        marks.filter(|mark| **mark == Mark::Damage).for_each(|mark| *mark = Mark::Plain);
    }
    Some(diagram)
}
