//! What one run of an audit has shown. It is kept with the campaign, so a scorecard outlives the runs that are pruned.

use super::Turn;
use super::breach::Breach;
use super::migrate::Former;
use super::strike::Strike;
use perjury_checker::{Judgement, Report};
use perjury_history::{History, Maintenance};
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::harm;
use perjury_report::promise::{Lack, Promise, PromiseResult, Results};
use perjury_report::words::counted;
use perjury_store::{RunDir, StandIn};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Reasons of an unknown verdict that say only how hard a run was. A scorecard counts the witnessed faults itself.
const OF_FAULTS: [&str; 3] =
    ["no-fault-witnessed", "faults-not-witnessed", "too-few-ok-during-faults"];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) took_ms: u64,
    pub(super) operations: u64,
    /// The result of each promise. In the audit of a library, these are that library's.
    #[serde(default)]
    pub(super) promises: Results,
    /// What kept its check from a verdict, apart from a lack of faults.
    pub(super) inconclusive: Option<String>,
    pub(super) acknowledged: u64,
    /// The kinds of the witnessed faults, if writes were exposed to them.
    pub(super) faults: Vec<String>,
    /// The round and the number of each. The runs of a round share the faults of brokers.
    #[serde(default)]
    pub(super) fault_ids: Vec<(u32, u64)>,
    /// How many of them fired on an event or hit a request.
    pub(super) aimed: u64,
    /// The strikes whose faults are among them.
    #[serde(default)]
    pub(super) struck: Vec<Strike>,
    pub(super) longest_gap_ms: Option<u64>,
    /// The worst finding of each promise that is broken.
    pub(super) broken: BTreeMap<Promise, Breach>,
    /// The violation that leads each of its findings.
    #[serde(default)]
    pub(super) findings: Vec<Breach>,
    /// The signatures of the brokers' internal errors. Releases up to 0.4.0 looked for neither these nor crashes.
    #[serde(default)]
    pub(super) exceptions: Option<Vec<String>>,
    /// Records that were lost or duplicated, whether or not that broke a promise.
    pub(super) lost: u64,
    pub(super) duplicated: u64,
    /// Records that compaction or a deletion has removed.
    #[serde(default)]
    pub(super) removed: u64,
    /// What releases up to 0.6.0 stored instead of `promises`.
    #[serde(flatten)]
    pub(super) former: Option<Former>,
}

impl Outcome {
    /// Whether its faults and records are part of the audit's effort.
    pub(super) fn counts(&self) -> bool {
        let has_kept = self.promises.iter().any(|(_, result)| result.is_kept());
        self.inconclusive.is_none() || has_kept || !self.broken.is_empty()
    }

    /// That of a run which had ended after so many milliseconds of its audit.
    pub(super) fn of(turn: &Turn, dir: &RunDir, problem: Option<&str>, at_ms: u64) -> Outcome {
        let Ok(Some(report)) = dir.report::<Report>() else {
            return Outcome {
                inconclusive: Some(problem.unwrap_or("it left no report").to_owned()),
                ..Outcome::default()
            };
        };
        let missing =
            report.reason_details.iter().find(|reason| !OF_FAULTS.contains(&reason.code.as_str()));
        let was_exposed = !report.reasons.iter().any(|reason| reason == OF_FAULTS[2]);
        let witnessed =
            || report.availability.faults.iter().filter(|fault| fault.witnessed && was_exposed);
        let seen = |number: u32| witnessed().find(|fault| fault.fault == u64::from(number));
        let came = |(last, strike): &&(u32, Strike)| match (seen(last.wrapping_sub(1)), seen(*last))
        {
            (_, None) => false,
            _ if strike.state.cause().is_none() => true,
            (None, _) => false,
            // One that does not wait for an event has to come while its state lasts.
            (Some(first), Some(second)) => strike.event.is_some() || second.start < first.end,
        };
        let struck = Vec::from_iter(turn.strikes.iter().filter(came).map(|(_, strike)| *strike));
        let stand_in = dir.header().ok().flatten().as_ref().and_then(StandIn::of);
        let promises = results(turn, &report, stand_in.as_ref());
        let findings = breaches(&dir.id().to_string(), &report, stand_in.as_ref(), at_ms);
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let is_own_damage = findings.iter().all(|one| !one.is_of_stand_in);
        let logged = report.findings.iter().filter(|one| one.anomaly == BROKER_EXCEPTION.name);
        Outcome {
            took_ms: 0,
            operations: report.operations,
            inconclusive: missing
                .map(|reason| reason.message.clone())
                .or(unfinished_upgrade(&report)),
            acknowledged: fates.acknowledged,
            faults: witnessed().map(|fault| fault.f.clone()).collect(),
            fault_ids: witnessed().filter_map(|fault| Some((turn.round?, fault.fault))).collect(),
            aimed: struck.iter().filter(|one| one.event.is_some() || one.api.is_some()).count()
                as u64,
            struck,
            longest_gap_ms: report.availability.longest_gap_ms,
            broken: by_promise(&report, &promises, &findings),
            promises,
            findings,
            exceptions: Some(logged.map(|one| one.signature.clone()).collect()),
            lost: if is_own_damage { fates.lost } else { 0 },
            duplicated: if is_own_damage && !turn.is_survey { fates.duplicated } else { 0 },
            removed: fates.removed,
            former: None,
        }
    }
}

/// The results of a run, as far as they are about what the audit tests.
fn results(turn: &Turn, report: &Report, stand_in: Option<&StandIn>) -> Results {
    let own =
        stand_in.map_or_else(|| report.promises.clone(), |one| one.results_of_library(report));
    let unfinished = unfinished_upgrade(report);
    Results::new(|promise| match (&own[promise], &unfinished) {
        (broken, _) if broken.is_broken() => broken.clone(),
        // A survey asks less of the cluster than the runs after it.
        _ if turn.is_survey => PromiseResult::default(),
        (kept, Some(why)) if kept.is_kept() => PromiseResult::not_tested(Lack::Undecided, why),
        (result, _) => result.clone(),
    })
}

/// The results of the run in this directory, if it has a report.
pub(super) fn results_in(turn: &Turn, dir: &RunDir) -> Option<Results> {
    let stand_in = dir.header().ok().flatten().as_ref().and_then(StandIn::of);
    Some(results(turn, &dir.report::<Report>().ok()??, stand_in.as_ref()))
}

/// The scorecard is about an upgrade, so a run counts only if there was one.
fn unfinished_upgrade(report: &Report) -> Option<String> {
    let unfinished = report
        .availability
        .faults
        .iter()
        .find(|fault| fault.f == Maintenance::Upgrade.as_str() && !fault.witnessed);
    unfinished.map(|fault| {
        format!(
            "The upgrade did not finish: {}.",
            fault.why.as_deref().unwrap_or("it was not witnessed")
        )
    })
}

/// The first of these findings that broke each promise. Under durability its harm is what it lost, whatever else it did.
pub(super) fn by_promise(
    report: &Report,
    results: &Results,
    all: &[Breach],
) -> BTreeMap<Promise, Breach> {
    let mut broken = BTreeMap::<Promise, Breach>::new();
    for breach in all.iter().rev() {
        let promises = results.broken_by(breach.signature.as_deref().unwrap_or_default());
        broken.extend(promises.map(|promise| (promise, breach.clone())));
    }
    if let Some(breach) = broken.get_mut(&Promise::Durability)
        && let Some(finding) =
            report.findings.iter().find(|one| Some(&one.signature) == breach.signature.as_ref())
        && let Some(harm) = finding.harm.as_ref().filter(|harm| harm.records_lost > 0)
    {
        breach.harm = Some(counted(
            harm.records_lost,
            "acknowledged record lost",
            "acknowledged records lost",
        ));
    }
    broken
}

pub(super) fn history_of(dir: &RunDir) -> Option<History> {
    let file = std::io::BufReader::new(std::fs::File::open(dir.history_path()).ok()?);
    perjury_history::formats::read_any(file, "history.jsonl", None).ok()
}

/// The kinds of the witnessed faults of these runs. One that hit several counts once.
pub(super) fn faults_of<'a>(outcomes: impl Iterator<Item = &'a Outcome>) -> Vec<&'a String> {
    let mut known = std::collections::BTreeSet::new();
    let all = outcomes.flat_map(|one| {
        one.faults.iter().enumerate().map(|(at, kind)| (one.fault_ids.get(at), kind))
    });
    all.filter(|(id, _)| id.is_none_or(|id| known.insert(id))).map(|(_, kind)| kind).collect()
}

/// The findings of a run that broke promises: the worst first, and new ones before those of published bugs.
pub(super) fn breaches(
    run: &str,
    report: &Report,
    stand_in: Option<&StandIn>,
    at_ms: u64,
) -> Vec<Breach> {
    let of_stand_in = stand_in.map(|one| one.findings(report)).unwrap_or_default();
    let broken = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    let mut all = Vec::from_iter(broken.filter_map(|finding| {
        let cases = harm::cases(report, finding, &finding.anomaly)?;
        let (published, at_fault) = (harm::published(finding), finding.at_fault.as_ref());
        Some(Breach {
            run: run.to_owned(),
            anomaly: finding.anomaly.clone(),
            title: cases.title.clone(),
            harm: match report.is_of_sequences() {
                true => Some(finding.why.trim_end_matches('.').to_owned()),
                false => harm::title(report, finding),
            },
            cases: finding.count,
            example: cases.examples.first().map(|example| example.sentence.clone()),
            cause: finding.cause.as_ref().map(|_| finding.why.clone()),
            signature: Some(finding.signature.clone()),
            logged: cases
                .examples
                .iter()
                .find_map(|example| example.logged.clone())
                .filter(|_| finding.cause.is_none()),
            party: at_fault.and_then(|one| Some(one.party?.as_str().to_owned())),
            at_fault: at_fault.map(|one| one.to_string()),
            published: published.map(|bug| bug.to_string()),
            is_of_stand_in: of_stand_in.contains(&finding.signature.as_str()),
            found_after_ms: Some(at_ms),
            repetition: None,
        })
    }));
    all.sort_by_key(|one| one.published.is_some());
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::tests::{recording, report_of};
    use Promise::{
        AtomicTransactions, CommittedOffsets, Compaction, Durability, ExactlyOnce, Isolation,
    };
    use std::collections::BTreeSet;

    fn broken_in(name: &str) -> BTreeMap<Promise, Breach> {
        let report = report_of(&recording(name));
        let all = breaches("a/1", &report, None, 0);
        assert!(all.iter().all(|one| one.published.is_some()), "{all:?}");
        by_promise(&report, &report.promises, &all)
    }

    #[test]
    fn the_row_of_durability_counts_lost_records_and_none_that_are_hidden_as_aborted() {
        let harm_to_durability = |name: &str| broken_in(name).remove(&Durability)?.harm;
        let lost = harm_to_durability("k36-queue");
        assert_eq!(lost.as_deref(), Some("370 acknowledged records lost"));
        assert_eq!(harm_to_durability("k36-txn"), None);
    }

    #[test]
    fn the_bugs_of_apache_kafka_break_their_own_promises() {
        for (name, broken) in [
            ("k36-queue", &[Durability][..]),
            ("k36-txn", &[AtomicTransactions, Isolation, CommittedOffsets]),
            ("k44-txn", &[AtomicTransactions, Isolation]),
            ("k44-exactly-once", &[AtomicTransactions, Isolation, ExactlyOnce]),
            ("aborted-tombstone-committed", &[Compaction]),
        ] {
            let found = BTreeSet::from_iter(broken_in(name).into_keys());
            assert_eq!(found, BTreeSet::from_iter(broken.iter().copied()), "{name}");
        }
    }
}
