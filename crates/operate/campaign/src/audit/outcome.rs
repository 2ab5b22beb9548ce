//! What one run of an audit has shown. It is kept with the campaign, so a scorecard outlives the runs that are pruned.

use super::Turn;
use super::breach::Breach;
use super::strike::Strike;
use super::tiers;
use perjury_checker::finding::Finding;
use perjury_checker::{Judgement, Report};
use perjury_history::tiers::RemoteOffsets;
use perjury_history::{History, Maintenance};
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::harm;
use perjury_report::words::counted;
use perjury_run::promises::{Promise, broken_by};
use perjury_store::RunDir;
use perjury_worker::plan::Workload;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Reasons of an unknown verdict that say only how hard a run was. A scorecard counts the witnessed faults itself.
const OF_FAULTS: [&str; 3] =
    ["no-fault-witnessed", "faults-not-witnessed", "too-few-ok-during-faults"];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) took_ms: u64,
    pub(super) operations: u64,
    /// Why it does not show that promises were kept.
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
    /// The worst violation of each promise.
    pub(super) broken: BTreeMap<Promise, Breach>,
    /// The violation that leads each of its findings.
    #[serde(default)]
    pub(super) findings: Vec<Breach>,
    /// The signatures of the brokers' internal errors. Releases up to 0.4.0 looked for neither these nor crashes.
    #[serde(default)]
    pub(super) exceptions: Option<Vec<String>>,
    /// The promises that nothing in its history could have broken.
    #[serde(default)]
    pub(super) unexercised: Vec<Promise>,
    /// The promises that its configuration does not make, each with the rule that says so.
    pub(super) unpromised: BTreeMap<Promise, String>,
    /// Records that were lost or duplicated, whether or not that broke a promise.
    pub(super) lost: u64,
    pub(super) duplicated: u64,
    /// Records that compaction or a deletion has removed.
    #[serde(default)]
    pub(super) removed: u64,
    /// The offsets that its final reads passed while these were only in remote storage.
    #[serde(default)]
    pub(super) remote_reads: u64,
}

impl Outcome {
    /// That of a run which had ended after so many milliseconds of its audit.
    pub(super) fn of(
        turn: &Turn,
        (dir, history): (&RunDir, Option<&History>),
        problem: Option<&str>,
        at_ms: u64,
    ) -> Outcome {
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
        let rule_of = |promise: Promise| {
            let rule = report
                .contract
                .rules
                .iter()
                .find(|rule| rule.anomaly == promise.deciding_anomaly())?;
            // A survey asks less of the cluster than the runs after it.
            (!turn.is_survey
                && turn.workload.tries(promise)
                && rule.judgement != Judgement::Violation)
                .then(|| (promise, rule.rule.clone()))
        };
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let mut all = breaches(&dir.id().to_string(), &report, turn.workload, at_ms);
        let remote =
            history.filter(|_| turn.is_tiered).and_then(RemoteOffsets::of).unwrap_or_default();
        for (breach, promises) in &mut all {
            let is_remote = history
                .is_some_and(|history| tiers::is_broken_by(breach, &report, history, &remote));
            promises.extend(is_remote.then_some(Promise::TieredStorage));
        }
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
            findings: all.iter().map(|(one, _)| one.clone()).collect(),
            broken: by_promise(&report, &all),
            exceptions: Some(logged.map(|one| one.signature.clone()).collect()),
            unexercised: unexercised(history, &report),
            unpromised: Promise::ALL.into_iter().filter_map(rule_of).collect(),
            lost: fates.lost,
            duplicated: if turn.is_survey { 0 } else { fates.duplicated },
            removed: fates.removed,
            remote_reads: history.map_or(0, |history| tiers::reads(history, &remote)),
        }
    }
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
fn by_promise(report: &Report, all: &[(Breach, Vec<Promise>)]) -> BTreeMap<Promise, Breach> {
    let each = all
        .iter()
        .rev()
        .flat_map(|(one, promises)| promises.iter().map(|promise| (*promise, one.clone())));
    let mut broken = BTreeMap::from_iter(each);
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

fn unexercised(history: Option<&History>, report: &Report) -> Vec<Promise> {
    let exercised =
        history.map(|history| perjury_checker::exercised(report, history)).unwrap_or_default();
    Promise::ALL
        .into_iter()
        .filter(|promise| !exercised.contains(&promise.deciding_anomaly()))
        .collect()
}

/// The findings of a run that broke promises, each with those: the worst first, and new ones before those of published bugs.
pub(super) fn breaches(
    run: &str,
    report: &Report,
    workload: Workload,
    at_ms: u64,
) -> Vec<(Breach, Vec<Promise>)> {
    let broken = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    let mut all = Vec::from_iter(broken.filter_map(|finding| {
        let cases = harm::cases(report, finding, &finding.anomaly)?;
        let (published, at_fault) = (harm::published(finding), finding.at_fault.as_ref());
        let breach = Breach {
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
            found_after_ms: Some(at_ms),
            repetition: None,
        };
        Some((breach, promises(report, finding, workload)))
    }));
    all.sort_by_key(|(one, _)| one.published.is_some());
    all
}

/// The promises that a finding broke. A record that is gone also leaves a gap and a lower end offset, which break no further one.
fn promises(report: &Report, finding: &Finding, workload: Workload) -> Vec<Promise> {
    let harm = finding.harm.clone().unwrap_or_default();
    let own = if harm.groups_stuck > 0 {
        Some(Promise::CommittedOffsets)
    } else if harm.records_hidden > 0 && harm.records_lost == 0 {
        Some(Promise::AtomicTransactions)
    } else {
        broken_by(&finding.anomaly, workload)
    };
    let violations =
        report.violations().filter(|(name, _)| finding.explains.iter().any(|own| own == name));
    let consequences = violations.filter_map(|(name, _)| broken_by(name, workload)).filter(
        |promise| match promise {
            Promise::Order | Promise::Offsets => false,
            Promise::Durability => harm.records_lost > 0,
            Promise::NoDuplicates => harm.records_duplicated > 0,
            _ => true,
        },
    );
    consequences
        .chain(own)
        .chain(
            (harm.partial_transactions + harm.records_hidden > 0)
                .then_some(Promise::AtomicTransactions),
        )
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::tests::{breaches_in, recording};
    use Promise::{
        AtomicTransactions, CommittedOffsets, Compaction, Durability, ExactlyOnce, Isolation,
    };
    use std::collections::BTreeSet;

    #[test]
    fn the_row_of_durability_counts_lost_records_and_none_that_are_hidden_as_aborted() {
        let harm_to_durability = |name: &str, workload| {
            let text = String::from_iter(recording(name).iter().map(|row| format!("{row}\n")));
            let history = perjury_history::formats::read_any(text.as_bytes(), "h.jsonl", None);
            let report = perjury_run::CheckConfig::default().check(&history.unwrap());
            by_promise(&report, &breaches("a/1", &report, workload, 0)).remove(&Durability)?.harm
        };
        let lost = harm_to_durability("k36-queue", Workload::Queue);
        assert_eq!(lost.as_deref(), Some("370 acknowledged records lost"));
        assert_eq!(harm_to_durability("k36-txn", Workload::Txn), None);
    }

    #[test]
    fn the_bugs_of_apache_kafka_break_their_own_promises() {
        for (name, workload, broken) in [
            ("k36-queue", Workload::Queue, &[Durability][..]),
            ("k36-txn", Workload::Txn, &[AtomicTransactions, Isolation, CommittedOffsets]),
            ("k44-txn", Workload::Txn, &[AtomicTransactions, Isolation]),
            (
                "k44-exactly-once",
                Workload::ExactlyOnce,
                &[AtomicTransactions, Isolation, ExactlyOnce],
            ),
            ("aborted-tombstone-committed", Workload::Compacted, &[Compaction]),
        ] {
            let all = breaches_in(&recording(name), workload);
            assert!(all.iter().all(|(one, _)| one.published.is_some()), "{all:?}");
            assert_eq!(
                BTreeSet::from_iter(all.iter().flat_map(|(_, promises)| promises)),
                broken.iter().collect(),
                "{name}"
            );
        }
    }
}
