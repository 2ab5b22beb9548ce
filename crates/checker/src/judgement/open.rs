//! Cases that the history cannot decide. They make the verdict unknown, and its reason names what would settle them.
//!
//! Most rules argue from absence: nobody sent this, nothing moved the consumer, no disk was lost. That proves something only if the history
//! would show the thing. [`lacking`] says which claims each anomaly rests on; a rule that sees a sign against a claim in a single case says
//! so itself, with [`Excuse::unless`](crate::facts::excuse::Excuse::unless).

use super::contract::Judge;
use super::coverage::CoverageCheck;
use crate::catalogue::{Budget, Clause, Entry};
use crate::facts::Context;
use crate::facts::excuse::{Need, Ruling};
use crate::facts::questions::Question;
use crate::observations::Recording;
use crate::options::Contract;
use crate::report::{ClaimReport, Judgement};
use crate::rules::Found;
use crate::{names, words};
use perjury_history::Claim;

impl CoverageCheck {
    /// Adds the reason that the verdict waits for this.
    pub(crate) fn waits_for(&mut self, need: Need, message: String) {
        let code = match need {
            Need::Claim(Claim::OneClock) => "clocks-may-disagree",
            Need::CleanupPolicy => "superseded-or-lost",
            Need::Start => "start-not-stated",
            Need::Roles => "roles-not-stated",
            Need::LaterDump => "dump-incomplete",
            _ => "claim-missing",
        };
        if !self.needs.insert(need) {
            return;
        }
        match self.reasons.iter_mut().find(|reason| reason.code == code) {
            Some(reason) => reason.message += &format!(" {message}"),
            None => self.reason(code, message),
        }
    }
}

/// The first claim that the cases of this anomaly rest on and that does not hold.
fn lacking(ctx: &Context<'_>, entry: &Entry) -> Option<Claim> {
    use Clause as C;
    let (history, clause) = (ctx.history, entry.clause);
    let of_commits =
        matches!(clause, C::GroupPosition | C::GroupCommits | C::GroupDelivery | C::ExactlyOnce);
    let of_loss = matches!(clause, C::Durability | C::Atomicity | C::LastValue);
    let of_polls = of_loss
        || of_commits
        || matches!(
            clause,
            C::PositionBetweenPolls
                | C::NoSkipBetweenPolls
                | C::Deletion
                | C::Budget(Budget::Delivery)
        );
    let of_values = matches!(
        clause,
        C::Once | C::NoAbortedReads | C::NoOwnUncommitted | C::NoCircularReads | C::RealTimeOrder
    ) || matches!(entry.name, names::EARLY_READ | names::WRONG_ACKNOWLEDGED_OFFSET);
    let of_members = matches!(clause, C::GroupOwnership | C::GroupFencing | C::Assignment);
    let of_time = matches!(clause, C::Budget(_) | C::TransactionTimeout);
    let of_logs = !of_time
        && !matches!(
            clause,
            C::Integrity
                | C::Assignment
                | C::NoAbortedReads
                | C::NoOwnUncommitted
                | C::NoCircularReads
        );
    // Somebody else may have sent the record, the same value, or a later value of its record key.
    let of_sends = entry.name == names::PHANTOM_READ
        || (of_values && !history.claims.has(Claim::UniqueValues))
        || (of_logs && ctx.promises.config.compacted == Some(true));
    let of_start = of_commits && entry.name != names::COMMIT_REGRESSION;
    let all = [
        (Claim::AllProducers, of_sends && history.lacks(Claim::AllProducers)),
        (Claim::AllCommits, of_commits && history.lacks(Claim::AllCommits)),
        (
            Claim::AllPolls,
            (of_commits && history.lacks(Claim::AllPolls))
                || (of_polls && history.lacks_amid(Claim::AllPolls)),
        ),
        (
            Claim::StartedEmpty,
            (of_start || entry.name == names::DUPLICATE) && history.lacks_amid(Claim::StartedEmpty),
        ),
        (Claim::AllSeeks, (of_polls || of_members) && history.lacks_amid(Claim::AllSeeks)),
        (Claim::OneConsumer, (of_polls || of_members) && history.lacks(Claim::OneConsumer)),
        (Claim::AllFaults, of_logs && history.lacks_amid(Claim::AllFaults)),
        (Claim::WholeValues, !of_time && !of_members && history.lacks(Claim::WholeValues)),
    ];
    all.into_iter().find(|(_, is_lacking)| *is_lacking).map(|(claim, _)| claim)
}

/// The same cases, but none counts as a violation if a claim that they rest on does not hold. What stays open becomes a reason.
pub(crate) fn by_claims(
    ctx: &Context<'_>,
    judge: &Judge<'_>,
    entry: &Entry,
    mut found: Found,
    gate: &mut CoverageCheck,
) -> Found {
    let is_asked =
        judge.options.contract == Contract::Kafka && judge.options.rules.looks_for(entry.name);
    if found.count == 0 || !is_asked {
        return found;
    }
    let rule = judge.rule_for(entry, found.was_read);
    let mut open = found.open.clone();
    match (rule.judgement, rule.need, lacking(ctx, entry)) {
        (_, Some(need), _) => open.add(need, found.sound),
        (Judgement::Violation, _, Some(claim)) => {
            let rule = format!("The case is a violation only if {}.", claim.meaning());
            let ruling =
                Ruling { judgement: Judgement::Unspecified, rule, need: Some(claim.into()) };
            let sound = found.sound_examples();
            found.cases[..sound].iter_mut().for_each(|case| case.excuse(ruling.clone()));
            open.add(claim.into(), std::mem::take(&mut found.sound));
        }
        (Judgement::Violation, ..) if found.sound == 0 => {}
        _ => return found,
    }
    open.iter().for_each(|(need, cases)| gate.waits_for(need, question(entry, need, cases)));
    found
}

/// Which cases are open, and how to settle them.
fn question(entry: &Entry, need: Need, cases: u64) -> String {
    let setting = |what: &str, pair: &str| {
        format!("the history does not say {what}. Say it with --config {pair}")
    };
    let open = match need {
        Need::Claim(claim) => format!(
            "it is not known that {} (the claim {claim}). If that holds, say so with --assume {claim}",
            claim.meaning()
        ),
        Need::Roles if entry.clause == Clause::ShareDelivery => {
            "the logs do not say which members share a group. Say it with --role group, or FILE=group:NAME".into()
        }
        Need::Roles => "the broker has the records, and an application skipped them unless its log is incomplete. Say which with --role \
                        FILE=alone, FILE=group or FILE=partial"
            .into(),
        Need::LaterDump => "the dump ends before the transaction does. Dump the segments again".into(),
        Need::Isolation => setting(
            "what consumers are shown",
            "isolation.level=read_committed, or read_uncommitted",
        ),
        Need::CleanupPolicy => {
            setting("whether topics are compacted", "cleanup.policy=compact, or delete")
        }
        Need::Start => setting("where consumers start", "auto.offset.reset=earliest, or latest"),
        Need::Transactions => {
            setting("whether there are transactions", "transactional=true, or false")
        }
        Need::TransactionTimeout => {
            setting("how long a transaction may stay open", "transaction.timeout.ms=MS")
        }
    };
    format!(
        "{} of {} cannot be decided: {open}.",
        words::counted(cases, "case", "cases"),
        entry.name
    )
}

/// Says how the fault of this row, whose name is not known, was taken.
pub(super) fn opaque_note(history: &Recording<'_>, row: usize) -> String {
    format!(
        "The fault `{}` (event {}) is not known, and counts as one that destroys no data. Record one that does as `power-loss` or \
         `wipe-data`, or say --assume no-all-faults.",
        history.spelling(row),
        history.index(row)
    )
}

pub(crate) const RESTS_ON_OPAQUE: Question<(), bool> =
    Question::new("rests on an opaque fault", |ctx, ()| ctx.around.has_rested_on_opaque());

/// Why the verdict is unknown if only a fault of an unknown name explains a case. Ask after all rules.
pub(crate) fn opaque_fault(ctx: &Context<'_>) -> Option<String> {
    let row = ctx.around.first_opaque?;
    ctx.gather(&RESTS_ON_OPAQUE).any(|does| does).then(|| {
        format!(
            "A case is legal only if the fault `{}` (event {}) stopped or cut off a broker, and that name is not known. Record faults \
             under names such as `kill`, `pause` and `partition`.",
            ctx.history.spelling(row),
            ctx.history.index(row)
        )
    })
}

/// The claims that matter to a history of Kafka. One that the verdict waits for has given way to a sign against it.
pub(crate) fn claims(history: &Recording<'_>, gate: &CoverageCheck) -> Vec<ClaimReport> {
    let matters = |claim: &Claim| *claim != Claim::ZeroedRegisters;
    let report = |claim: Claim| {
        let (mut claims, is_awaited) = (history.claims, gate.needs.contains(&claim.into()));
        if is_awaited {
            claims.withdraw(claim);
        }
        ClaimReport {
            claim: claim.to_string(),
            meaning: claim.meaning().into(),
            holds: claims.has(claim),
            source: claims.source(claim),
            would_settle: is_awaited && !claims.has(claim),
        }
    };
    Claim::ALL.iter().copied().filter(matters).map(report).collect()
}
