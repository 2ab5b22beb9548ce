//! Cases that a move outside the specification's model explains. No slice can show it, so its precondition is looked up here.

use crate::facts::Context;
use crate::facts::events::Event;
use crate::facts::excuse::Excuse;
use crate::observations::{Init, Op, period, writes_count};
use perjury_model::exposure::Span;
use perjury_spec::moves::{DELETION_UNDONE, FOLLOWER_BEHIND, LOCK_EXPIRY, TRANSACTIONAL_ID_EXPIRY};

/// Why a deletion that ended in one row may be undone in another: a broker led that had restarted right after it.
pub(crate) fn undone(
    ctx: &Context<'_>,
    key: &str,
    deletion: usize,
    until: usize,
) -> Option<Excuse> {
    let replicas = ctx.promises.config.replication_factor.unwrap_or(1) as usize;
    let span = Span { first: deletion, last: until, period: period(ctx.history, deletion, until) };
    let row = ctx.model.exposures.lost_log_start(key, span, (&ctx.model.faults, replicas))?;
    Some(Excuse::by(&[&DELETION_UNDONE], Event::Fault(row)))
}

/// Why the poll of this row may return what a deletion had removed before its consumer came.
pub(crate) fn deleted_read(
    ctx: &Context<'_>,
    key: &str,
    deletion: usize,
    row: usize,
) -> Option<Excuse> {
    let behind = || ctx.model.replica_failure(key, period(ctx.history, deletion, row));
    let behind = ctx.promises.reads_from_followers().then(behind).flatten();
    undone(ctx, key, deletion, row)
        .or_else(|| Some(Excuse::by(&[&FOLLOWER_BEHIND], Event::Failover(behind?))))
}

/// A member of a share group printed a record that another one had settled.
pub(crate) fn late_delivery() -> Excuse {
    Excuse::by(&[&LOCK_EXPIRY], Event::Unrecorded)
}

/// Seven days, Kafka's default.
const KEPT_MS: u64 = 7 * 24 * 3_600_000;

/// Why the operation of this row may have taken effect: its transactional id had expired since another process last used it.
pub(crate) fn expired(ctx: &Context<'_>, by: Init, row: usize) -> Option<Excuse> {
    let history = ctx.history;
    let kept = ctx.promises.config.transactional_id_expiration_ms.unwrap_or(KEPT_MS);
    let kept = i64::try_from(kept).unwrap_or(i64::MAX).saturating_mul(1_000_000);
    let is_long_ago = |since: usize| {
        let times = history.time(since).zip(history.time(row));
        times.is_some_and(|(since, now)| now.saturating_sub(since) >= kept)
    };
    let id = |row: usize| history.settings(row).transactional_id;
    let is_used = |other: &usize| {
        let writes = writes_count(history.f(*other)) || history.op(*other) == Op::InitTransactions;
        writes
            && ctx.is_ok(*other)
            && history.process(*other) != history.process(row)
            && id(*other) == id(row)
            && (history.op(*other) != Op::Send || id(*other).is_some())
    };
    let invoked = ctx.invoked(row)?;
    let mut uses = (by.row..invoked).rev().filter(is_used).filter_map(|used| ctx.invoked(used));
    (is_long_ago(by.invoked) && uses.all(is_long_ago))
        .then(|| Excuse::by(&[&TRANSACTIONAL_ID_EXPIRY], Event::Limit))
}
