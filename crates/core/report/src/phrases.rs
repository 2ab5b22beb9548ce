//! The phrases that headlines, stories and tickets share: how much, where, why, and against which promise.

use crate::catalogue::causes;
use crate::catalogue::{self, Clause, Entry};
use crate::harm::{Harm, belongs};
use crate::ledger::{Fates, Ledger, PartitionLedger, Place, Spans, Tone};
use crate::report::{Anomaly, Example, Judgement, Report, Verdict};
use crate::words;
use perjury_history::Configuration;
use perjury_history::printed::FileAccount;
use std::collections::BTreeMap;

/// The anomalies that show records to be lost.
pub const OF_LOSS: [&str; 7] = [
    "lost-write",
    "lost-tail",
    "lost-head",
    "lost-topic",
    "lost-last-value",
    "truncated-log",
    "inconsistent-offsets",
];

/// "33 acknowledged records lost".
pub fn lost(fates: &Fates) -> String {
    words::counted(fates.lost, "acknowledged record lost", "acknowledged records lost")
}

/// "4 acknowledged records duplicated".
pub fn duplicated(fates: &Fates) -> String {
    let (one, many) = ("acknowledged record duplicated", "acknowledged records duplicated");
    words::counted(fates.duplicated, one, many)
}

/// "kcat.log: kcat's output, 6 of 7 lines used".
pub fn file(account: &FileAccount) -> String {
    let FileAccount { name, taken_for, lines, lines_used, .. } = account;
    format!(
        "{name}: {taken_for}, {} of {} used",
        words::count(*lines_used),
        words::counted(*lines, "line", "lines")
    )
}

/// The same with what the file can prove.
pub fn file_with_claims(account: &FileAccount) -> String {
    match account.claims.is_empty() {
        true => file(account),
        false => format!("{}. The file {}", file(account), words::list(&account.claims)),
    }
}

/// How the ledger calls the records that it accounts for.
pub fn accounted(report: &Report) -> &'static str {
    if report.is_of_sides() { "sent" } else { "acknowledged" }
}

/// ", 2 reordered", or nothing.
pub fn reordered(fates: &Fates) -> String {
    if fates.reordered == 0 {
        String::new()
    } else {
        format!(", {} reordered", words::count(fates.reordered))
    }
}

/// How worried the reader of a report with this verdict and ledger should be.
pub fn tone(verdict: Verdict, fates: &Fates) -> Tone {
    match verdict {
        Verdict::Invalid => Tone::Bad,
        _ if fates.lost + fates.duplicated > 0 => Tone::Warning,
        Verdict::Unknown => Tone::Unknown,
        Verdict::Valid => Tone::Good,
    }
}

/// The configuration in a few words: `acks=all, idempotence, RF 3, min.ISR 2`.
pub fn configuration(config: &Configuration) -> String {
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
        return "assuming Kafka's default settings".into();
    }
    parts.join(", ")
}

/// The violations of the report, the worst first.
pub fn violations(report: &Report) -> Vec<(&'static Entry, &Anomaly)> {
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
pub fn follows(report: &Report, lead: &str, other: &str) -> bool {
    let is_one_finding = report.findings.iter().any(|f| f.is_about(lead) && f.is_about(other));
    let has_own_cause = report.findings.iter().any(|f| f.is_about(other) && f.cause.is_some());
    let is_same_loss =
        !has_own_cause && is_about_loss(report, lead) && is_about_loss(report, other);
    lead != other && (is_one_finding || is_same_loss)
}

/// Whether acknowledged records had to stay, whoever had read them.
fn promises_durability(report: &Report) -> bool {
    let mut broken =
        report.contract.rules.iter().filter(|one| one.judgement == Judgement::Violation);
    broken.any(|rule| matches!(&*rule.anomaly, "lost-write" | "lost-topic"))
}

/// Whether this anomaly is a sign of the losses in the ledger.
pub fn is_about_loss(report: &Report, name: &str) -> bool {
    // Under weaker acknowledgements, two records at one offset are a matter of what consumers were shown.
    let is_sign = name != "inconsistent-offsets" || promises_durability(report);
    is_sign && OF_LOSS.contains(&name) && report.ledger.as_ref().is_some_and(|l| l.fates.lost > 0)
}

/// The entry of the ledger that tells the size of the worst violation better than its cases do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Told {
    /// The lost records.
    Lost,
    /// The duplicated records.
    Duplicated,
}

/// What the ledger says in place of the cases, if this anomaly is the worst violation.
pub fn told<'r>(report: &'r Report, entry: &Entry) -> Option<(Told, &'r Ledger)> {
    let is_worst = |(name, one): (&str, &Anomaly)| name == entry.name && one.violations > 0;
    let ledger = report.ledger.as_ref().filter(|_| report.worst().is_some_and(is_worst))?;
    // Unexplained findings are told together. One with a cause has only its own records.
    let has_all = |total: u64, figure: fn(&Harm) -> u64| {
        let Some(first) = report.findings.first().filter(|first| first.harm.is_some()) else {
            return true;
        };
        let alike = report.findings.iter().filter(|one| one.cause == first.cause);
        alike.filter_map(|one| one.harm.as_ref()).map(figure).sum::<u64>() == total
    };
    if is_about_loss(report, entry.name) {
        return has_all(ledger.fates.lost, |harm| harm.records_lost)
            .then_some((Told::Lost, ledger));
    }
    (entry.name == "duplicate"
        && ledger.fates.duplicated > 0
        && has_all(ledger.fates.duplicated, |harm| harm.records_duplicated))
    .then_some((Told::Duplicated, ledger))
}

/// "33 acknowledged records lost", in the vocabulary of the history's kind. If the worst violation is a loss or a duplicate, the figure
/// is the ledger's.
pub fn counted(report: &Report, entry: &Entry, anomaly: &Anomaly) -> String {
    match told(report, entry) {
        Some((Told::Lost, ledger)) => lost(&ledger.fates),
        Some((Told::Duplicated, ledger)) => duplicated(&ledger.fates),
        None => {
            let first = anomaly.examples.first();
            let harm = report
                .findings
                .iter()
                .find(|one| one.anomaly == entry.name && first.is_some_and(|it| belongs(it, one)))
                .and_then(|one| one.harm.as_ref())
                .filter(|harm| harm.cases.get(entry.name) == Some(&anomaly.listed()));
            harm.and_then(|harm| harmed(report, entry, harm))
                .unwrap_or_else(|| counted_cases(report, entry, anomaly.listed()))
        }
    }
}

/// The harm of a finding that this anomaly leads, if that says more than its cases.
pub(crate) fn harmed(report: &Report, entry: &Entry, harm: &Harm) -> Option<String> {
    harm.phrase(entry.name)
        .filter(|_| !OF_LOSS.contains(&entry.name) || is_about_loss(report, entry.name))
}

/// This many cases of an anomaly.
pub fn counted_cases(report: &Report, entry: &Entry, cases: u64) -> String {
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
pub fn counted_together(report: &Report, found: &[(&'static Entry, &Anomaly)]) -> Vec<String> {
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
pub fn broken_clause(report: &Report, entry: &Entry) -> Clause {
    match entry.clause {
        Clause::Durability if report.ledger.is_some() && !promises_durability(report) => {
            Clause::StableLog
        }
        Clause::StableOffsets | Clause::StableLog
            if is_about_loss(report, entry.name) && promises_durability(report) =>
        {
            Clause::Durability
        }
        own => own,
    }
}

/// The configuration under which this violation would have been legal, as far as this run could have had it; empty if there is none.
pub fn legal_if(report: &Report, entry: &Entry) -> &'static str {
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
        _ if !is_kafka || matches!(entry.name, "lost-head" | "lost-topic") => {
            entry.advice(is_kafka).legal_if
        }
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
pub fn place(report: &Report, entry: &Entry, anomaly: &Anomaly) -> String {
    let examples = anomaly.listed_examples();
    let of_examples = || {
        let places = places_of(examples.iter());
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

/// A count and what qualifies it: "a committed offset went back, 3 times, on orders-2".
pub fn qualified(counted: &str, more: &str) -> String {
    let is_clause = counted.ends_with(" times") || counted.ends_with(", twice");
    let comma = if is_clause && more.starts_with(' ') { "," } else { "" };
    format!("{counted}{comma}{more}")
}

/// The fault and the cause of an anomaly, where they are proved: " after node 1 was killed while leading orders-2" and ": acknowledged
/// before replication".
pub fn proved(report: &Report, anomaly: &str) -> Option<(String, String)> {
    let finding = report.findings.iter().find(|f| f.is_about(anomaly))?;
    let brief = causes::named(finding.cause.as_deref()?)?.brief;
    let fault = finding.fault.as_ref().map_or_else(String::new, |fault| format!(" after {fault}"));
    Some((fault, format!(": {brief}")))
}

/// The headline of an unknown verdict. Damage that is certain comes before the doubt.
pub fn unknown_headline(damage: impl Iterator<Item = String>, doubt: &str) -> String {
    let parts = ["UNKNOWN".to_owned()].into_iter().chain(damage).chain([doubt.to_owned()]);
    parts.collect::<Vec<_>>().join(" · ")
}

/// The places of these cases.
pub fn places_of<'a>(examples: impl Iterator<Item = &'a Example>) -> Vec<Place> {
    let mut by_key: BTreeMap<&str, (u64, Spans)> = BTreeMap::new();
    for example in examples {
        let Some(key) = &example.key else { continue };
        let (count, offsets) = by_key.entry(key).or_default();
        *count += 1;
        example.offset.into_iter().for_each(|offset| offsets.add(offset));
    }
    let place = |(key, (count, offsets)): (&str, (u64, Spans))| Place {
        key: key.to_owned(),
        count,
        offsets: offsets.into(),
    };
    by_key.into_iter().map(place).collect()
}

/// The places with the most cases first; none unless they account for all the cases.
pub fn ranked(mut places: Vec<Place>, cases: u64) -> Vec<Place> {
    if places.iter().map(|place| place.count).sum::<u64>() != cases {
        return Vec::new();
    }
    places.sort_by_cached_key(|place| (std::cmp::Reverse(place.count), words::natural(&place.key)));
    places
}
