//! Cases that the history cannot decide. They make the verdict unknown, and its reason names what would settle them.

use super::coverage::CoverageCheck;
use crate::catalogue::{Clause, Entry};
use crate::report::ClaimReport;
use crate::words;
use perjury_history::Claim;
use perjury_model::excuses::excuse::Need;
use perjury_model::rows::Recording;
use perjury_rules::context::Context;
use perjury_rules::judgement::judged::Judged;
use perjury_rules::rule::Clock;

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

const ASSUMED: &str = "The order of rows counts as real time. If they were merged from several machines by their Unix times, give each \
                       client's `host` in its rows.";

/// Says what the verdict on an anomaly takes for granted, or waits for.
pub(super) fn ask(ctx: &Context<'_>, found: &Judged<'_>, coverage: &mut CoverageCheck) {
    let rule = &found.rule;
    let (is_timed, is_violated) = (!matches!(rule.clock, Clock::None), found.is_violated());
    let is_assumed = is_violated && is_timed && ctx.clocks.are_unix && ctx.clock_doubt.is_none();
    if is_assumed && !coverage.notes.iter().any(|note| note == ASSUMED) {
        coverage.notes.push(ASSUMED.into());
    }
    for (need, cases) in found.open().into_iter().filter(|_| !is_violated) {
        let message = match ctx.clock_doubt.filter(|_| is_timed && need == Claim::OneClock.into()) {
            Some(why) => format!(
                "Operations of different clients are in an impossible order ({}), but {why}: clocks that disagree may explain it. \
                 Clients that share a clock can say so with the same `host` in their rows, and --assume one-clock says it of all.",
                rule.entry.name
            ),
            None => question(rule.entry, need, cases),
        };
        coverage.waits_for(need, message);
        let cases = words::counted(cases, "case", "cases");
        coverage.undecided(
            rule.entry.name,
            format!("{cases} of {} cannot be decided.", rule.entry.name),
        );
    }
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
            "whether consumers use read_committed",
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

/// Why the verdict is unknown if only a fault of an unknown name explains a case. Ask after all rules.
pub(crate) fn opaque_fault(ctx: &Context<'_>) -> Option<String> {
    let row = ctx.cluster.faults.first_opaque()?;
    ctx.cluster.faults.has_rested_on_opaque().then(|| {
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
