//! What a Kafka history shows of each promise, apart from the findings and reasons of its report. [`Report::conclude`] adds those.

use super::answer::{Allowances, weak_settings};
use super::coverage::CoverageCheck;
use super::occasions;
use crate::catalogue::recovery::UNREADABLE_LOG;
use crate::catalogue::{self, Clause};
use crate::finding::Finding;
use crate::ledger::Place;
use crate::options::Budgets;
use crate::phrases::configuration;
use crate::report::{Judgement, Report};
use perjury_history::recovery::Task;
use perjury_history::{Claim, FaultType, IsolationLevel};
use perjury_model::excuses::excuse::Need;
use perjury_report::harm;
use perjury_report::promise::{Breach, Damage, Lack, Promise, PromiseResult, Results};
use perjury_rules::context::Context;
use std::collections::BTreeMap;

/// The promises that consumers see kept only with `read_committed`, and that a late EndTxn can break.
const OF_TRANSACTIONS: [Promise; 3] =
    [Promise::AtomicTransactions, Promise::Isolation, Promise::ExactlyOnce];

/// The result of each promise, unless a finding or a reason bears on it.
pub(crate) fn unbroken(
    ctx: &Context<'_>,
    report: &Report,
    allowed: &Allowances,
    coverage: &CoverageCheck,
) -> Results {
    Results::new(|promise| {
        let occasions = occasions::count(ctx, report, promise);
        broken_in_remote_storage(ctx, report, promise)
            .or_else(|| not_promised(ctx, report, allowed, promise, occasions))
            .or_else(|| undecided(ctx, coverage, promise, occasions))
            .or_else(|| damaged(ctx, report, promise))
            .unwrap_or_else(|| PromiseResult::held(promise, occasions))
    })
}

/// The results for a history on which no rule could run. A reason of its report says why.
pub(crate) fn unchecked() -> Results {
    Results::new(|_| {
        PromiseResult::not_tested(Lack::Undecided, "The history could not be checked.")
    })
}

fn not_promised(
    ctx: &Context<'_>,
    report: &Report,
    allowances: &Allowances,
    promise: Promise,
    occasions: u64,
) -> Option<PromiseResult> {
    let cases = legal_cases(report, promise);
    if let Some((settings, records)) = allowances.of(promise) {
        return Some(PromiseResult::NotPromised { settings, allowed: Damage { cases, ..records } });
    }
    let mut settings = weak_settings(ctx, promise);
    settings.extend(further_setting(ctx, promise, !cases.is_empty()).map(str::to_owned));
    // A setting says nothing about a feature that the history does not use.
    let is_used = occasions > 0
        || !cases.is_empty()
        || matches!(promise, Promise::Durability | Promise::NoDuplicates | Promise::RecoveryTime);
    let allowed = Damage { cases, ..Damage::default() };
    (is_used && !settings.is_empty()).then_some(PromiseResult::NotPromised { settings, allowed })
}

/// What withdraws a promise, besides the settings that let a log lose or repeat records.
fn further_setting(ctx: &Context<'_>, promise: Promise, has_cases: bool) -> Option<&'static str> {
    let promises = ctx.promises;
    match promise {
        Promise::RecoveryTime => {
            let declared = Budgets { transaction_ms: None, ..promises.budgets };
            (declared == Budgets::default()).then_some("no budget")
        }
        // The order of reads is promised under all settings, so only a record that was overtaken withdraws this promise.
        Promise::Order => {
            (has_cases && !promises.keeps_order()).then_some("retries without idempotence")
        }
        _ if !OF_TRANSACTIONS.contains(&promise) => None,
        _ if promises.config.isolation_level == Some(IsolationLevel::ReadUncommitted) => {
            Some("isolation.level=read_uncommitted")
        }
        Promise::ExactlyOnce if promises.config.transactional == Some(false) => {
            Some("no transactions")
        }
        // Before KIP-890, a late request has the same bytes as a timely one.
        _ => (has_late_ends(ctx) && !ctx.system().has_transactions_v2())
            .then_some("a late EndTxn without KIP-890"),
    }
}

/// A request that is only held back stays ahead of its producer's next ones, unless the producer gives up its connection.
fn has_late_ends(ctx: &Context<'_>) -> bool {
    let mut delays = ctx.cluster.faults.delaying("EndTxn").peekable();
    delays.peek().is_some()
        && (delays.any(|fault| fault.f == FaultType::LateRequest.as_str())
            || ctx.transactions().have_met_late_request(ctx.cluster))
}

/// The cases of a promise's anomalies that do harm and are no violations.
fn legal_cases(report: &Report, promise: Promise) -> BTreeMap<String, u64> {
    let is_harm = |clause: Clause| match promise {
        // Only the ledger tells lost records from those that retention has removed.
        Promise::Durability => false,
        // All other legal disorder follows from a loss, a removal or a rebalance.
        Promise::Order => clause == Clause::SendOrderWithin,
        _ => !clause.is_harmless(),
    };
    let is_own = |name: &str| {
        catalogue::entry(name).is_some_and(|entry| is_harm(entry.clause))
            && Promise::of_anomaly(name, &report.contract.config) == Some(promise)
    };
    let all = report.anomalies.iter().filter(|(name, one)| one.violations == 0 && is_own(name));
    all.map(|(name, one)| (name.clone(), one.count)).collect()
}

fn undecided(
    ctx: &Context<'_>,
    coverage: &CoverageCheck,
    promise: Promise,
    occasions: u64,
) -> Option<PromiseResult> {
    let config = &ctx.promises.config;
    let mut open = coverage.undecided.iter();
    if let Some((_, why)) =
        open.find(|(name, _)| Promise::of_anomaly(name, config) == Some(promise))
    {
        return Some(PromiseResult::not_tested(Lack::Undecided, why));
    }
    let is_of_transactions = OF_TRANSACTIONS.contains(&promise);
    let (lack, why) = if occasions == 0 {
        return None;
    } else if ctx.around.watched.lost_topic.is_some() && promise != Promise::Durability {
        (Lack::Undecided, "The offsets of a topic and its successor cannot be compared.")
    } else if coverage.needs.contains(&Need::Claim(Claim::DefiniteFailures)) {
        (Lack::Undecided, "Operations that are recorded as failed may have taken effect.")
    } else if is_of_transactions && config.isolation_level.is_none() {
        (Lack::NoOccasion, "No consumer is known to use read_committed.")
    } else if is_of_transactions
        && has_late_ends(ctx)
        && !ctx.transactions().have_met_late_request(ctx.cluster)
    {
        (Lack::NoOccasion, "No late EndTxn met a later transaction of its producer.")
    } else {
        return None;
    };
    Some(PromiseResult::not_tested(lack, why))
}

/// The result of a promise whose records are lost or duplicated, although none of the usual weak settings allows that.
fn damaged(ctx: &Context<'_>, report: &Report, promise: Promise) -> Option<PromiseResult> {
    let fates = report.ledger.as_ref()?.fates;
    let records = match promise {
        Promise::Durability => fates.lost,
        Promise::NoDuplicates => fates.duplicated,
        _ => 0,
    };
    if records == 0 {
        return None;
    }
    let cases = legal_cases(report, promise);
    if cases.is_empty() {
        let why = "The ledger has damage that no violation of this promise accounts for.";
        return Some(PromiseResult::not_tested(Lack::Undecided, why));
    }
    let setting = match ctx.promises.forgets_producers() {
        Some(_) => "a producer.id.expiration.ms that a retry can outlast".to_owned(),
        None => configuration(&report.contract.config),
    };
    Some(PromiseResult::NotPromised {
        settings: vec![setting],
        allowed: Damage { lost: 0, duplicated: records, cases },
    })
}

/// Tiered storage has no anomalies of its own. A finding breaks it if it is about a record that was only remote, and has no other cause.
fn broken_in_remote_storage(
    ctx: &Context<'_>,
    report: &Report,
    promise: Promise,
) -> Option<PromiseResult> {
    let remote = (promise == Promise::TieredStorage).then_some(&ctx.around.remote)?;
    let is_remote = |Place { key, offsets, .. }: &Place| {
        remote.offsets.get(key).is_some_and(|remote| {
            offsets.ranges.iter().any(|[first, last]| *first < remote.end && remote.start <= *last)
        })
    };
    // A read that is stuck in several partitions is one case without a place.
    let stalls = ctx.around.recoveries.iter().flat_map(|(_, one)| &one.stalls);
    let mut stuck = stalls.filter(|one| one.task == Task::ReadBack).flat_map(|one| &one.offsets);
    let is_stuck = stuck.any(|(key, offset)| remote.has(key, *offset));
    let breaks = |finding: &&Finding| {
        let cases = || harm::cases(report, finding, &finding.anomaly);
        finding.judgement == Judgement::Violation
            && finding.cause.is_none()
            && ((is_stuck && finding.anomaly == UNREADABLE_LOG.name)
                || cases().is_some_and(|cases| cases.places.iter().any(is_remote)))
    };
    let by = Vec::from_iter(report.findings.iter().filter(breaks).map(|finding| Breach {
        finding: finding.signature.clone(),
        anomaly: finding.anomaly.clone(),
        cases: finding.count,
    }));
    (!by.is_empty()).then_some(PromiseResult::Broken { by })
}
