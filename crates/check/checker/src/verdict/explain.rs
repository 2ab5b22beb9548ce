//! The headline: how much, where, why, and against which promise.

use super::answer::Allowances;
use crate::catalogue::causes::{self, Cause};
use crate::catalogue::{Entry, Rules, clients};
use crate::ledger::Fates;
use crate::phrases::{
    broken_clause, configuration, counted, counted_together, is_about_loss, lost, place, proved,
    qualified, told, unknown_headline,
};
use crate::report::{Report, Verdict};
use crate::words;
use perjury_model::rows::FaultTimeline;
use perjury_report::harm::{self, Harm, Part};
use perjury_report::tested::TESTED;
use perjury_rules::names;

/// What the sentences are made of.
pub(crate) struct SummaryWriter<'a> {
    pub(crate) around: &'a FaultTimeline,
    pub(crate) rules: &'a Rules,
    pub(crate) allowances: &'a Allowances,
    /// The sentence about the longest outage.
    pub(crate) outage: Option<String>,
    /// The tested library, unless it is librdkafka.
    pub(crate) library: Option<&'a str>,
    /// The tested cluster and its version, if Perjury recorded the history.
    pub(crate) cluster: Option<String>,
}

impl SummaryWriter<'_> {
    /// The verdict in one line.
    pub(crate) fn headline(&self, report: &Report) -> String {
        let line = self.verdict(report);
        let library = self.library.filter(|library| !line.contains(library));
        let library = library.map(|library| format!(" · {library}"));
        let cluster = self.cluster.as_ref().map(|cluster| format!("{TESTED}{cluster}"));
        line + &library.unwrap_or_default() + &cluster.unwrap_or_default()
    }

    fn verdict(&self, report: &Report) -> String {
        match report.verdict {
            _ if self.around.is_watch && report.ledger.is_some() => self.of_watch(report),
            Verdict::Invalid => self.invalid_headline(report),
            Verdict::Unknown => {
                let first = report.reason_details.first();
                let first = first.map_or("the reason is not known", |r| r.message.as_str());
                let more = report.reasons.len().saturating_sub(1) as u64;
                let more = match more {
                    0 => String::new(),
                    n => format!(" · {}", words::counted(n, "more reason", "more reasons")),
                };
                let doubt = format!("{}{more}", first.trim_end_matches('.'));
                let damage = report.ledger.iter().flat_map(|l| self.allowances.damage(&l.fates));
                unknown_headline(damage, &doubt)
            }
            Verdict::Valid => self.valid_headline(report),
        }
    }

    fn invalid_headline(&self, report: &Report) -> String {
        let found = harm::parts(report);
        let Some(Part { entry, cases: anomaly, finding }) = found.first() else {
            return "INVALID".into();
        };
        let what = counted(report, entry, anomaly);
        let what = match anomaly.examples.first().and_then(|e| e.value.as_ref()) {
            Some(value) if report.contract.name == names::INVARIANT => {
                format!("{}: {}", entry.title, words::value(value))
            }
            // Those who test databases know cycles by their names.
            _ if !report.contract.models.is_empty()
                && entry.name.starts_with('G')
                && place(report, entry, anomaly).is_empty() =>
            {
                format!("{what} ({})", entry.name)
            }
            _ => match proved(report, entry.name) {
                Some((fault, cause)) => qualified(&what, &fault) + &cause,
                None => qualified(&what, &place(report, entry, anomaly)),
            },
        };
        let what = match finding.at_fault.as_ref().filter(|_| {
            finding.cause.as_deref().and_then(causes::named).and_then(Cause::difference).is_some()
        }) {
            Some(at_fault) => what.replacen(clients::THE_CLIENT, &at_fault.library, 1),
            None => what,
        };
        let what = if report.ledger.is_some() { words::capital(&what) } else { what };
        let mut parts = vec!["INVALID".to_owned(), what];
        // Whatever broke, the headline says what became of the records.
        let mut unsaid = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        unsaid.lost = unsaid.lost.saturating_sub(Harm::total(report, Harm::called_otherwise));
        let own = finding.harm.as_ref().map_or(unsaid.lost, |harm| harm.records_lost);
        let is_loss = is_about_loss(report, entry.name);
        if is_loss && (own == unsaid.lost || told(report, entry).is_some()) {
            unsaid.lost = 0;
        } else if own < unsaid.lost && (is_loss || finding.cause.is_some()) {
            parts.push(format!("{} in the whole run", lost(&unsaid)));
            unsaid.lost = 0;
        }
        if entry.name == names::DUPLICATE {
            unsaid.duplicated = 0;
        }
        parts.extend(self.allowances.damage(&unsaid));
        parts.push(self.terms(report));
        parts.push(format!("violates {}", self.promise(report, entry)));
        let is_news = |(at, other): &(usize, &Part<'_>)| {
            let is_said = (unsaid.lost > 0
                && finding.cause.is_none()
                && is_about_loss(report, other.entry.name))
                || (unsaid.duplicated > 0 && other.entry.name == names::DUPLICATE);
            !is_said && !found[..*at].iter().any(|earlier| other.follows(report, earlier))
        };
        let others = found.iter().enumerate().skip(1).filter(is_news).map(|(_, other)| other);
        let others = match report.ledger {
            Some(_) => others.filter_map(|one| harm::title(report, one.finding)).collect(),
            None => counted_together(
                report,
                &Vec::from_iter(others.map(|one| (one.entry, &*one.cases))),
            ),
        };
        if !others.is_empty() {
            parts.push(format!("also: {}", words::clauses(&others, 2)));
        }
        parts.join(" · ")
    }

    fn valid_headline(&self, report: &Report) -> String {
        let mut parts = vec![report.verdict_in_words().to_uppercase()];
        if let Some(note) = self.rules.note() {
            let note = note.trim_start_matches("As requested, ").trim_end_matches('.');
            parts.push(note.to_owned());
        }
        if !report.contract.models.is_empty() {
            let n = words::counted(report.operations, "operation", "operations");
            let models = words::list(&report.contract.models);
            let but = if parts.len() > 1 { "otherwise " } else { "" };
            let agree = if report.operations == 1 { "agrees" } else { "agree" };
            parts.push(format!("{n} of {} {but}{agree} with {models}", report.model));
            return parts.join(" · ");
        }
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let damage = self.allowances.damage(&fates);
        if damage.is_empty() {
            parts.push(intact(&fates));
        }
        parts.extend(damage);
        let coverage = &report.coverage;
        if coverage.faults_injected > 0 {
            // The other faults may have taken effect too, without Perjury seeing it.
            let are_all_witnessed = coverage.faults_witnessed == coverage.faults_injected;
            let effect = if are_all_witnessed { "took effect" } else { "seen to take effect" };
            parts.push(format!(
                "{} of {} {effect} ({})",
                coverage.faults_witnessed,
                words::counted(coverage.faults_injected, "fault", "faults"),
                words::counted(coverage.leader_kills, "leader kill", "leader kills")
            ));
        }
        parts.push(configuration(&report.contract.config));
        parts.join(" · ")
    }

    fn promise(&self, report: &Report, entry: &Entry) -> String {
        if report.contract.models.is_empty() {
            return broken_clause(report, entry).promise().into();
        }
        let contract = &report.contract;
        let is_refuted = |asked: &&String| {
            let name = perjury_objects::elle::canonical_model(asked);
            contract.refuted.iter().any(|refuted| Some(refuted.as_str()) == name)
        };
        let broken: Vec<&String> = contract.models.iter().filter(is_refuted).collect();
        if broken.is_empty() { words::list(&contract.models) } else { words::list(&broken) }
    }

    fn terms(&self, report: &Report) -> String {
        if report.contract.models.is_empty() {
            return configuration(&report.contract.config);
        }
        report.model.clone()
    }
}

/// What became of the records, where none is lost or duplicated.
fn intact(fates: &Fates) -> String {
    let all = words::counted(fates.acknowledged, "acknowledged record", "acknowledged records");
    let others = [(fates.removed, "compacted or deleted"), (fates.undetermined, "undetermined")];
    let others = others.into_iter().filter(|(n, _)| *n > 0);
    let others: Vec<String> = others.map(|(n, how)| format!("{} {how}", words::count(n))).collect();
    match (fates.undetermined, others.join(", ")) {
        (_, others) if others.is_empty() => format!("{all}, every one of them read"),
        (0, others) => format!("{all}, none lost, {others}"),
        (_, others) => format!("{all}, {others}"),
    }
}
