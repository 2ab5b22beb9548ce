//! Why a deleted record may be read again. The specification leaves these moves out, so their preconditions are looked up here.

use crate::brokers::exposure::Span;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::records::Records;
use crate::rows::period;
use perjury_spec::moves::{DELETION_UNDONE, FOLLOWER_BEHIND};

/// Why a deletion that ended in one row may be undone in another: a broker led that had restarted right after it.
pub fn undone(ctx: &Records<'_>, key: &str, deletion: usize, until: usize) -> Option<Excuse> {
    let replicas = ctx.promises.config.replication_factor.unwrap_or(1) as usize;
    let span = Span { first: deletion, last: until, period: period(ctx.history, deletion, until) };
    let row = ctx.cluster.exposures.lost_log_start(key, span, (&ctx.cluster.faults, replicas))?;
    Some(Excuse::by(&[&DELETION_UNDONE], Event::Fault(row)))
}

/// Why the poll of this row may return what a deletion had removed before its consumer came.
pub fn deleted_read(ctx: &Records<'_>, key: &str, deletion: usize, row: usize) -> Option<Excuse> {
    let behind = || ctx.cluster.replica_failure(key, period(ctx.history, deletion, row));
    let behind = ctx.promises.reads_from_followers().then(behind).flatten();
    undone(ctx, key, deletion, row)
        .or_else(|| Some(Excuse::by(&[&FOLLOWER_BEHIND], Event::Failover(behind?))))
}
