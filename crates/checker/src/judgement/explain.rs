//! The headline, and the phrases that it shares with stories and tickets: how much, where, why, and against which promise.

use super::answer::{self, Allowances, OF_LOSS};
use super::places;
use crate::catalogue::{self, Clause, Entry, Rules};
use crate::causes;
use crate::facts::faults::FaultTimeline;
use crate::ledger::{Fates, Ledger, PartitionLedger, Place};
use crate::report::{Anomaly, Judgement, Report, Verdict};
use crate::words;
use perjury_history::Configuration;

/// What the sentences are made of.
pub(crate) struct SummaryWriter<'a> {
    pub(crate) around: &'a FaultTimeline,
    pub(crate) rules: &'a Rules,
    pub(crate) allowances: &'a Allowances,
}

/// The configuration in a few words: `acks=all, idempotence, RF 3, min.ISR 2`.
pub(crate) fn configuration(config: &Configuration) -> String {
    let mut parts = Vec::new();
    if let Some(acks) = config.acks {
        parts.push(format!("acks={acks}"));
    }
    match config.idempotence {
        Some(true) => parts.push("idempotence".into()),
        Some(false) => parts.push("no idempotence".into()),
        None => {}
    }
    if config.transactional == Some(true) {
        parts.push("transactions".into());
    }
    if let Some(level) = config.isolation_level {
        parts.push(level.as_str().into());
    }
    if let Some(n) = config.replication_factor {
        parts.push(format!("RF {n}"));
    }
    if let Some(n) = config.min_insync_replicas {
        parts.push(format!("min.ISR {n}"));
    }
    if config.unclean_leader_election == Some(true) {
        parts.push("unclean election".into());
    }
    if parts.is_empty() && config.compacted == Some(true) {
        parts.push("compacted topics".into());
    }
    if let Some(ms) = config.retention_ms.filter(|_| parts.is_empty()) {
        parts.push(format!("retention.ms={ms}"));
    }
    if parts.is_empty() {
        return "configuration not stated".into();
    }
    parts.join(", ")
}

/// The violations of the report, the worst first.
pub(super) fn violations(report: &Report) -> Vec<(&'static Entry, &Anomaly)> {
    let ranked =
        report.by_severity().into_iter().filter_map(|(n, a)| Some((catalogue::entry(n)?, a)));
    let mut all: Vec<_> = ranked.filter(|(_, a)| a.judgement == Judgement::Violation).collect();
    // That a model excludes a cycle says no more than the cycle itself.
    let definite = |name: &str| !name.ends_with("-cycle-exists");
    if all.iter().any(|(e, _)| definite(e.name)) {
        all.retain(|(e, _)| definite(e.name));
    }
    all
}

/// Whether the anomaly `other` only follows from the anomaly `lead`: they have one cause, or are two signs of the same lost records.
pub(crate) fn follows(report: &Report, lead: &str, other: &str) -> bool {
    let is_one_finding = report.findings.iter().any(|f| f.is_about(lead) && f.is_about(other));
    let has_own_cause = report.findings.iter().any(|f| f.is_about(other) && f.cause.is_some());
    let is_same_loss =
        !has_own_cause && is_about_loss(report, lead) && is_about_loss(report, other);
    lead != other && (is_one_finding || is_same_loss)
}

/// Whether acknowledged records had to stay, whoever had read them.
fn promises_durability(report: &Report) -> bool {
    let mut rules = report.contract.rules.iter();
    rules.any(|rule| rule.anomaly == "lost-write" && rule.judgement == Judgement::Violation)
}

/// Whether this anomaly is a sign of the losses in the ledger.
fn is_about_loss(report: &Report, name: &str) -> bool {
    // Under weaker acknowledgements, two records at one offset are a matter of what consumers were shown.
    let is_sign = name != "inconsistent-offsets" || promises_durability(report);
    is_sign && OF_LOSS.contains(&name) && report.ledger.as_ref().is_some_and(|l| l.fates.lost > 0)
}

/// The entry of the ledger that tells the size of the worst violation better than its cases do.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Told {
    Lost,
    Duplicated,
}

fn told<'r>(report: &'r Report, entry: &Entry) -> Option<(Told, &'r Ledger)> {
    let is_worst = |(name, one): (&str, &Anomaly)| name == entry.name && one.violations > 0;
    let ledger = report.ledger.as_ref().filter(|_| report.worst().is_some_and(is_worst))?;
    if is_about_loss(report, entry.name) {
        return Some((Told::Lost, ledger));
    }
    (entry.name == "duplicate" && ledger.fates.duplicated > 0).then_some((Told::Duplicated, ledger))
}

/// "33 acknowledged records lost", in the vocabulary of the history's kind. If the worst violation is a loss or a duplicate, the figure
/// is the ledger's.
pub(crate) fn counted(report: &Report, entry: &Entry, anomaly: &Anomaly) -> String {
    match told(report, entry) {
        Some((Told::Lost, ledger)) => answer::lost(&ledger.fates),
        Some((Told::Duplicated, ledger)) => answer::duplicated(&ledger.fates),
        None => counted_cases(report, entry, anomaly.listed()),
    }
}

/// This many cases of an anomaly.
pub(crate) fn counted_cases(report: &Report, entry: &Entry, cases: u64) -> String {
    // Only the ledger says how many records are lost or duplicated.
    let (one, many) = match (entry.name, report.ledger.as_ref().map(|ledger| ledger.fates)) {
        ("lost-write", Some(fates)) if fates.lost != cases => {
            ("written record that nobody received", "written records that nobody received")
        }
        ("duplicate", Some(fates)) if fates.duplicated != cases => {
            ("record seen at several offsets", "records seen at several offsets")
        }
        _ => entry.counted,
    };
    let counted = words::counted(cases, one, many);
    if report.contract.models.is_empty() { counted } else { catalogue::of_objects(&counted) }
}

/// The cases of several anomalies; those that are counted in the same words are counted together.
pub(super) fn counted_together(
    report: &Report,
    found: &[(&'static Entry, &Anomaly)],
) -> Vec<String> {
    let mut sums: Vec<(&Entry, u64)> = Vec::new();
    for (entry, anomaly) in found {
        match sums.iter_mut().find(|(other, _)| other.counted == entry.counted) {
            Some((_, sum)) => *sum += anomaly.listed(),
            None => sums.push((entry, anomaly.listed())),
        }
    }
    sums.into_iter().map(|(entry, n)| counted_cases(report, entry, n)).collect()
}

/// The promise that this violation broke. A record that consumers had received must stay, whatever its acknowledgement promised.
fn broken_clause(report: &Report, entry: &Entry) -> Clause {
    match entry.clause {
        Clause::Durability if report.ledger.is_some() && !promises_durability(report) => {
            Clause::StableLog
        }
        Clause::StableOffsets | Clause::StableLog
            if told(report, entry).is_some() && promises_durability(report) =>
        {
            Clause::Durability
        }
        own => own,
    }
}

/// The configuration under which this violation would have been legal, as far as this run could have had it; empty if there is none.
pub(crate) fn legal_if(report: &Report, entry: &Entry) -> &'static str {
    let (config, is_kafka) = (&report.contract.config, report.contract.models.is_empty());
    let is_transactional = config.transactional == Some(true);
    let was_read = report.ledger.as_ref().is_some_and(|ledger| ledger.fates.lost_after_read > 0);
    let rests_on_acks = matches!(
        entry.clause,
        Clause::Durability | Clause::LastValue | Clause::AcknowledgedOffset | Clause::RealTimeOrder
    );
    let is_beyond_acks = is_transactional
        || broken_clause(report, entry) == Clause::StableLog
        || (was_read && OF_LOSS.contains(&entry.name));
    match entry.clause {
        _ if !is_kafka || entry.name == "lost-head" => entry.advice(is_kafka).legal_if,
        // Transactions need acks=all and idempotence.
        _ if rests_on_acks && is_beyond_acks => "unclean leader election",
        Clause::Once | Clause::SendOrderWithin if is_transactional => "unclean leader election",
        Clause::Once if config.retries == Some(0) => "retries without idempotence",
        Clause::SendOrderWithin if config.idempotence == Some(false) => {
            "retries without idempotence, with several requests in flight"
        }
        Clause::NoAbortedReads if config.transactional == Some(false) => "",
        Clause::NoAbortedReads if is_transactional => "isolation.level=read_uncommitted",
        _ => entry.legal_if,
    }
}

/// " on orders-2 (offsets 118–120)" or " on 3 partitions", from all cases; nothing if their places are not all known.
pub(crate) fn place(report: &Report, entry: &Entry, anomaly: &Anomaly) -> String {
    let examples = anomaly.listed_examples();
    let of_examples = || {
        let places = places::of_examples(examples.iter());
        let is_all = places.iter().map(|place| place.count).sum::<u64>() == anomaly.listed();
        if is_all { places } else { Vec::new() }
    };
    let places: Vec<Place> = match told(report, entry) {
        Some((told, ledger)) => {
            ledger.partitions.iter().filter_map(|one| damaged(told, one)).collect()
        }
        None if anomaly.places.is_empty() => of_examples(),
        None => anomaly.places.clone(),
    };
    let is_kafka = report.contract.models.is_empty();
    match &places[..] {
        [] => String::new(),
        [one] if one.offsets.is_empty() => {
            format!(" on {}{}", if is_kafka { "" } else { "key " }, one.key)
        }
        [one] => format!(" on {} ({})", one.key, words::offset_ranges(&one.offsets, 4)),
        several => {
            let unit = if is_kafka { "partitions" } else { "keys" };
            format!(" on {} {unit}", words::count(several.len() as u64))
        }
    }
}

fn damaged(told: Told, partition: &PartitionLedger) -> Option<Place> {
    let (count, offsets) = match told {
        Told::Lost => (partition.fates.lost, &partition.offsets.lost),
        Told::Duplicated => (partition.fates.duplicated, &partition.offsets.duplicated),
    };
    (count > 0).then(|| Place { key: partition.key.clone(), count, offsets: offsets.clone() })
}

/// A count and what qualifies it: "a poll left out records, 3 times, on orders-2".
pub(crate) fn qualified(counted: &str, more: &str) -> String {
    let is_clause = counted.ends_with(" times") || counted.ends_with(", twice");
    let comma = if is_clause && more.starts_with(' ') { "," } else { "" };
    format!("{counted}{comma}{more}")
}

/// The headline of an unknown verdict. Damage that is certain comes before the doubt.
pub(super) fn unknown_headline(report: &Report, allowances: &Allowances, doubt: &str) -> String {
    let damage = report.ledger.iter().flat_map(|ledger| allowances.damage(&ledger.fates));
    let parts = ["UNKNOWN".to_owned()].into_iter().chain(damage).chain([doubt.to_owned()]);
    parts.collect::<Vec<_>>().join(" · ")
}

/// The fault and the cause of an anomaly, where they are proved: " after node 1 was killed while leader" and ": acknowledged
/// before replication".
pub(crate) fn proved(report: &Report, anomaly: &str) -> Option<(String, String)> {
    let finding = report.findings.iter().find(|f| f.is_about(anomaly))?;
    let brief = causes::brief(finding.cause.as_deref()?)?;
    let fault = finding.fault().map_or_else(String::new, |fault| format!(" after {fault}"));
    Some((fault, format!(": {brief}")))
}

impl SummaryWriter<'_> {
    /// The verdict in one line.
    pub(crate) fn headline(&self, report: &Report) -> String {
        match report.verdict {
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
                unknown_headline(report, self.allowances, &doubt)
            }
            Verdict::Valid => self.valid_headline(report),
        }
    }

    fn invalid_headline(&self, report: &Report) -> String {
        let found = violations(report);
        let Some((entry, anomaly)) = found.first() else {
            return "INVALID".into();
        };
        let what = counted(report, entry, anomaly);
        let what = match anomaly.examples.first().and_then(|e| e.value.as_ref()) {
            Some(value) if report.contract.name == "invariant" => {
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
        let what = if report.ledger.is_some() { words::capital(&what) } else { what };
        let mut parts = vec!["INVALID".to_owned(), what];
        // Whatever broke, the headline says what became of the records.
        let mut unsaid = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        match told(report, entry) {
            Some((Told::Lost, _)) => unsaid.lost = 0,
            Some((Told::Duplicated, _)) => unsaid.duplicated = 0,
            None => {}
        }
        parts.extend(self.allowances.damage(&unsaid));
        parts.push(self.terms(report));
        parts.push(format!("violates {}", self.promise(report, entry)));
        let is_news = |other: &Entry| {
            let is_said = (unsaid.lost > 0 && is_about_loss(report, other.name))
                || (unsaid.duplicated > 0 && other.name == "duplicate");
            let earlier = found.iter().take_while(|(one, _)| one.name != other.name);
            !is_said && !earlier.into_iter().any(|(one, _)| follows(report, one.name, other.name))
        };
        let others: Vec<_> = found[1..].iter().copied().filter(|(e, _)| is_news(e)).collect();
        if !others.is_empty() {
            parts.push(format!("also: {}", words::clauses(&counted_together(report, &others), 2)));
        }
        parts.join(" · ")
    }

    fn valid_headline(&self, report: &Report) -> String {
        let mut parts = vec!["VALID".to_owned()];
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
            parts.push(format!(
                "{} of {} witnessed, {}",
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
            let name = crate::elle::canonical_model(asked);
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
    let others = [(fates.removed, "removed legally"), (fates.undetermined, "undetermined")];
    let others = others.into_iter().filter(|(n, _)| *n > 0);
    let others: Vec<String> = others.map(|(n, how)| format!("{} {how}", words::count(n))).collect();
    match (fates.undetermined, others.join(", ")) {
        (_, others) if others.is_empty() => format!("{all}, every one of them read"),
        (0, others) => format!("{all}, none lost, {others}"),
        (_, others) => format!("{all}, {others}"),
    }
}
