//! What a report has counted, and whether a count in a sentence is one of those.

use super::facts::Facts;
use perjury_checker::Report;
use perjury_checker::ledger::{FateOffsets, Fates, OffsetRanges, PartitionLedger, Place};
use perjury_checker::report::Anomaly;
use perjury_report::harm::Harm;
use std::collections::{BTreeMap, BTreeSet};

/// A fate of the ledger, an anomaly, or another figure of the report.
#[derive(Debug, Clone)]
pub(super) struct Counted {
    /// The field of the ledger, the name of the anomaly, or the noun of the figure.
    name: String,
    count: u64,
    places: Vec<Place>,
    /// Whether each one is an acknowledged record.
    of_records: bool,
    /// Whether sentences have to call it by its name.
    is_figure: bool,
}

/// Where a sentence says that the counted things are.
#[derive(Debug, Default)]
pub(super) struct Where {
    pub(super) partitions: Vec<String>,
    /// How many partitions, if they are not named.
    pub(super) how_many: Option<u64>,
    pub(super) ranges: Vec<[i64; 2]>,
    /// Whether it says that there are more offsets.
    pub(super) is_cut: bool,
}

type Field = (&'static str, fn(&Fates) -> u64, fn(&FateOffsets) -> Option<&OffsetRanges>);

pub(super) const FIELDS: [Field; 7] = [
    ("acknowledged", |fates| fates.acknowledged, |_| None),
    ("present", |fates| fates.present, |offsets| Some(&offsets.present)),
    ("lost", |fates| fates.lost, |offsets| Some(&offsets.lost)),
    ("removed", |fates| fates.removed, |offsets| Some(&offsets.removed)),
    ("undetermined", |fates| fates.undetermined, |offsets| Some(&offsets.undetermined)),
    ("duplicated", |fates| fates.duplicated, |offsets| Some(&offsets.duplicated)),
    ("lost_after_read", |fates| fates.lost_after_read, |_| None),
];

/// The words by which a count of records is one of the ledger, and the fields that it may be then.
const FATES: [(&str, &[&str]); 6] = [
    ("kept or lost", &["undetermined"]),
    ("lost", &["lost"]),
    ("duplicated", &["duplicated"]),
    ("more than once", &["duplicated"]),
    ("removed", &["removed"]),
    ("present", &["present"]),
];

/// The cases that sentences count: the violations, if there are any.
pub(super) fn listed(anomaly: &Anomaly) -> u64 {
    if anomaly.violations > 0 { anomaly.violations } else { anomaly.count }
}

/// Where its cases are. Anomalies of registers and lists have no places; their examples tell, if all cases are among them.
fn places(anomaly: &Anomaly) -> Vec<Place> {
    let examples = anomaly.examples.get(..usize::try_from(listed(anomaly)).unwrap_or(usize::MAX));
    let Some(examples) = examples.filter(|_| anomaly.places.is_empty()) else {
        return anomaly.places.clone();
    };
    let mut counts = BTreeMap::new();
    for key in examples.iter().filter_map(|example| example.key.clone()) {
        *counts.entry(key).or_default() += 1;
    }
    let place = |(key, count)| Place { key, count, offsets: OffsetRanges::default() };
    counts.into_iter().map(place).collect()
}

pub(super) fn all(report: &Report, facts: &Facts) -> Vec<Counted> {
    let mut all = Vec::new();
    for (ledger, (name, count, offsets)) in
        report.ledger.iter().flat_map(|l| FIELDS.map(|f| (l, f)))
    {
        let place = |one: &PartitionLedger| Place {
            key: one.key.clone(),
            count: count(&one.fates),
            offsets: offsets(&one.offsets).cloned().unwrap_or_default(),
        };
        let places = ledger.partitions.iter().map(place).filter(|place| place.count > 0).collect();
        let (name, count) = (name.to_owned(), count(&ledger.fates));
        all.push(Counted { name, count, places, of_records: true, is_figure: false });
    }
    for (name, anomaly) in &report.anomalies {
        let records = anomaly.examples.iter().map(|example| {
            let record = (example.key.clone()?, example.value.as_ref()?.to_string());
            facts.acknowledged.contains(&record).then_some(record)
        });
        let records: Option<BTreeSet<_>> = records.collect();
        let of_records =
            name == "unseen" || records.is_some_and(|all| all.len() == anomaly.examples.len());
        let (name, count, places) = (name.clone(), listed(anomaly), places(anomaly));
        all.push(Counted { name, count, places, of_records, is_figure: false });
    }
    all.extend(of_findings(report));
    let coverage = &report.coverage;
    // The kinds of cycles are counted together, but for the one that is named first.
    let cycles = report.anomalies.iter().filter(|(name, one)| {
        name.contains("cycle") || one.examples.iter().any(|e| e.more.contains_key("steps"))
    });
    let cycles: Vec<u64> = cycles.map(|(_, one)| listed(one)).collect();
    let cycles =
        cycles.iter().chain(&[0]).map(|first| ("cycle", cycles.iter().sum::<u64>() - first));
    let figures = [
        (
            "were acknowledged",
            report.ledger.as_ref().map_or(report.counts.acknowledged, |l| l.fates.acknowledged),
        ),
        ("operation", report.operations),
        ("event", report.events),
        ("polled", report.counts.polled_records),
        ("fault", coverage.faults_injected),
        ("fault", coverage.faults_witnessed),
        ("seen to take effect", coverage.faults_witnessed),
        ("leader", coverage.leader_kills),
        ("reason", report.reasons.len().saturating_sub(1) as u64),
    ];
    all.extend(figures.into_iter().chain(cycles).map(|(noun, count)| Counted {
        name: noun.to_owned(),
        count,
        places: Vec::new(),
        of_records: false,
        is_figure: true,
    }));
    all
}

/// The harm of each finding, and its cases of an anomaly that it shares. The tests of the program recount the harm.
fn of_findings(report: &Report) -> Vec<Counted> {
    let mut all = Vec::new();
    let own = |finding: &perjury_checker::finding::Finding| {
        let only_cases =
            || Harm { cases: [(finding.anomaly.clone(), finding.count)].into(), ..Harm::default() };
        let cases = perjury_report::harm::cases(report, finding, &finding.anomaly);
        (
            finding.harm.clone().unwrap_or_else(only_cases),
            cases.map(|all| places(&all)).unwrap_or_default(),
        )
    };
    let total = report.findings.iter().fold(Harm::default(), |total, one| total.and(&own(one).0));
    for (harm, places) in report.findings.iter().map(own).chain([(total, Vec::new())]) {
        let figures = [
            ("lost", harm.records_lost),
            ("duplicated", harm.records_duplicated),
            ("deleted key", harm.deleted_keys_returned),
            ("tombstones", harm.deleted_keys_returned),
            ("input", harm.inputs_processed_twice),
            ("record", harm.aborted_records_read),
            ("aborted transaction", harm.aborted_transactions_read),
            ("transaction", harm.partial_transactions),
            ("group", harm.groups_stuck),
        ];
        let figures = figures.map(|(name, count)| (name.to_owned(), count, true));
        let cases = harm.cases.into_iter().map(|(name, count)| (name, count, false));
        let own = figures.into_iter().chain(cases).filter(|(_, count, _)| *count > 0);
        all.extend(own.map(|(name, count, is_figure)| Counted {
            name,
            count,
            places: places.clone(),
            of_records: false,
            is_figure,
        }));
    }
    all
}

/// The fields of the ledger that a count with these words must be one of, if the words say so.
pub(super) fn fields_of(words: &str) -> Option<&'static [&'static str]> {
    // In a list of fates the noun is left out.
    match words {
        "acknowledged" => return Some(&["acknowledged"]),
        "lost" => return Some(&["lost"]),
        "undetermined" => return Some(&["undetermined"]),
        "of them" => return Some(&["lost_after_read"]),
        _ if words.starts_with("of them already") => return Some(&["lost_after_read"]),
        _ if words.trim_start_matches("of them ") == "duplicated" => return Some(&["duplicated"]),
        _ if words.starts_with("present") => return Some(&["present"]),
        _ if words.starts_with("removed") || words.starts_with("compacted") => {
            return Some(&["removed"]);
        }
        _ => {}
    }
    let noun = words.trim_start_matches("acknowledged ");
    let said = noun.strip_prefix("records").or_else(|| noun.strip_prefix("record"))?;
    if said.is_empty() && noun != words {
        return Some(&["acknowledged"]);
    }
    let predicate = said.split(" after ").next().unwrap_or_default();
    FATES.iter().find(|(word, _)| predicate.contains(word)).map(|(_, fields)| *fields)
}

impl Counted {
    /// Whether a count with these words can mean this.
    pub(super) fn fits(&self, words: &str) -> bool {
        match fields_of(words) {
            Some(fields) => fields.contains(&self.name.as_str()),
            None if words.starts_with("acknowledged record") => self.of_records,
            None if self.is_figure => words.contains(&self.name),
            // Cases of an anomaly are not counted by the ledger.
            None => {
                words.contains("record") || FIELDS.iter().all(|(field, ..)| *field != self.name)
            }
        }
    }

    /// Whether there are so many, in all or at the stated place.
    pub(super) fn is(&self, count: u64, at: Option<&Where>) -> bool {
        let Some(at) = at else { return count == self.count };
        if let Some(partitions) = at.how_many {
            return count == self.count && partitions == self.places.len() as u64;
        }
        let named: Vec<&Place> =
            self.places.iter().filter(|place| at.partitions.contains(&place.key)).collect();
        let has_offsets = |place: &&Place| match at.is_cut {
            true => place.offsets.ranges.starts_with(&at.ranges),
            false => at.ranges.is_empty() || place.offsets.ranges == at.ranges,
        };
        named.len() == at.partitions.len()
            && count
                == if self.is_figure && named.len() == self.places.len() {
                    self.count
                } else {
                    named.iter().map(|place| place.count).sum()
                }
            && named.iter().all(has_offsets)
    }
}
