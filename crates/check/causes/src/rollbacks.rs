//! A log that loses committed records loses markers and the order of offsets with them. A coordinator keeps its state in such a log
//! too. Groups and transactions then break in many ways, and none of them says anything about the coordinator's own code.

use crate::case::CaseToExplain;
use crate::context::Context;
use crate::loss;
use crate::proof::PossibleCause;
use perjury_model::Period;
use perjury_model::brokers::leaders::ELECTION_DELAY_NS;
use perjury_model::fates::rollback::Rollback;

/// Where Kafka's coordinators keep what groups committed.
pub(crate) const OFFSETS: &str = "__consumer_offsets";
/// Where they keep the states of transactions.
pub(crate) const TRANSACTIONS: &str = "__transaction_state";

/// The rollback of a coordinator's log in the time of a case.
pub(crate) fn during<'c>(ctx: &'c Context<'_>, case: &CaseToExplain<'_>) -> Option<Rollback<'c>> {
    let period @ Period { to, .. } = period_of(case)?;
    // A coordinator may answer before its election is seen.
    let seen = Period { to: to.saturating_add(ELECTION_DELAY_NS), ..period };
    let is_in_time = |one: &Rollback<'_>| {
        one.leader.time <= to
            || ctx.cluster.faults.injected_between(to, one.leader.time).next().is_none()
    };
    let topics = [OFFSETS].into_iter().chain(ctx.promises.has_transactions.then_some(TRANSACTIONS));
    topics.filter_map(|topic| ctx.cluster.coordinator_rollback(topic, seen)).find(is_in_time)
}

/// A case during the rollback of a coordinator's log may have the cause that a lost record of another partition proves.
pub(crate) fn of_coordinator(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<PossibleCause> {
    Some(PossibleCause::new(loss::cause_of(during(ctx, case)?.fate, true)?))
}

/// The cause of a rollback of the case's own partition, if that rollback can have taken its offset, or the marker of its transaction.
pub(crate) fn of_partition(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<PossibleCause> {
    let rollback = ctx.cluster.rollback(case.partition, period_of(case)?)?;
    let is_reached = ctx.index.key(case.key?).producers.has_transactions
        || rollback.leader.began_without(case.offset?);
    Some(PossibleCause::new(loss::cause_of(rollback.fate, true).filter(|_| is_reached)?))
}

/// A client that waits for a transaction or a commit notices a rollback only afterwards.
fn period_of(case: &CaseToExplain<'_>) -> Option<Period> {
    let period = case.period?;
    Some(if case.duration.is_some() { Period { from: i64::MIN, ..period } } else { period })
}
