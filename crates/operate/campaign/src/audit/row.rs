//! One promise on a scorecard: the sum of the runs' results, and the faults under which it has to hold.

use super::Audit;
use super::breach::Breach;
use super::outcome::{Outcome, faults_of};
use super::threats::Threat;
use perjury_report::promise::{Occasions, Promise, PromiseResult};
use perjury_report::words::{capital, counted, list, list_some};
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What became of a promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// Runs kept it, under each kind of fault that could break it.
    Kept,
    /// A run violated it.
    Broken,
    /// This configuration does not make it.
    NotPromised,
    /// The cluster lacks the APIs for it.
    NotSupported,
    /// No run kept it, or none that did witnessed a fault that could break it.
    NotTested,
}

impl Standing {
    /// In words.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Standing::Kept => "kept",
            Standing::Broken => "broken",
            Standing::NotPromised => "not promised",
            Standing::NotSupported => "not supported",
            Standing::NotTested => "not tested",
        }
    }
}

/// One promise on a scorecard.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScorecardRow")]
pub struct Row {
    /// Which promise.
    pub promise: Promise,
    /// Its name in sentences.
    pub name: String,
    /// What it means.
    pub meaning: String,
    /// What became of it.
    pub standing: Standing,
    /// How often it could have broken, if it was kept. The scorecards of releases up to 0.6.0 do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub occasions: Option<Occasions>,
    /// The runs that kept it. If it is not kept, also those that broke it or were not promised it.
    pub effort: Effort,
    /// Why it stands so; absent if the effort says it all.
    pub remark: Option<String>,
    /// Its first violation.
    pub breach: Option<Breach>,
}

/// How hard something was tried.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Effort {
    /// Runs.
    pub runs: u64,
    /// Witnessed faults.
    pub faults: u64,
    /// The witnessed faults that fired on an event or hit a request.
    pub aimed: u64,
    /// Acknowledged records.
    pub records: u64,
}

impl Effort {
    pub(super) fn of<'a>(outcomes: impl Iterator<Item = &'a Outcome> + Clone) -> Effort {
        let faults = faults_of(outcomes.clone()).len() as u64;
        outcomes.fold(Effort::default(), |all, one| Effort {
            runs: all.runs + 1,
            faults,
            aimed: all.aimed + one.aimed,
            records: all.records + one.acknowledged,
        })
    }
}

impl std::fmt::Display for Effort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let aimed = if self.aimed > 0 { format!(" ({} aimed)", self.aimed) } else { String::new() };
        let (runs, faults) =
            (counted(self.runs, "run", "runs"), counted(self.faults, "fault", "faults"));
        if self.runs > 0 && self.faults + self.records == 0 {
            return f.write_str(&runs);
        }
        write!(f, "{runs}, {faults}{aimed}, {}", counted(self.records, "record", "records"))
    }
}

impl Row {
    pub(super) fn of(audit: &Audit, promise: Promise, threats: &[Threat], is_over: bool) -> Row {
        let mut runs = runs_for(audit, promise);
        let sum = PromiseResult::sum(promise, runs.iter().map(|one| &one.promises[promise]));
        let breach = breach(audit, promise).cloned();
        let (standing, remark) = if let Some(breach) = &breach {
            (Standing::Broken, Some(broken_by(audit, promise, breach)))
        } else if sum.is_broken() {
            (Standing::Broken, Some(sum.grounds()))
        } else if let Some(why) = audit.lack_for(promise) {
            (Standing::NotSupported, Some(why))
        } else if let Some(other) = undermined_by(audit, promise) {
            (
                Standing::NotTested,
                Some(format!("It depends on {}, which was broken.", other.name())),
            )
        } else if let Some(why) = without_idempotence(audit, promise) {
            (Standing::NotSupported, Some(why))
        } else if sum.is_kept() {
            under_threats(audit, promise, threats, &runs)
        } else if matches!(sum, PromiseResult::NotPromised { .. }) {
            let measured = qualification(audit, promise)
                .filter(|_| promise == Promise::RecoveryTime)
                .map(|gap| format!("{gap} Set a limit with --budget gap_ms=MS."));
            (Standing::NotPromised, measured.or_else(|| Some(sum.grounds())))
        } else if let Some((standing, why)) = left_out(audit, promise) {
            (standing, Some(why))
        } else {
            (Standing::NotTested, untested(audit, promise, &sum, is_over))
        };
        runs.retain(|one| match &one.promises[promise] {
            PromiseResult::NotTested { .. } => one.broken.contains_key(&promise),
            result => result.is_kept() || standing != Standing::Kept,
        });
        let occasions = match sum {
            PromiseResult::Kept { occasions } if standing == Standing::Kept => Some(occasions),
            _ => None,
        };
        let (name, meaning) = (promise.name().to_owned(), promise.meaning().to_owned());
        let effort = Effort::of(runs.iter().copied());
        Row { promise, name, meaning, standing, occasions, effort, remark, breach }
    }
}

/// The runs whose results are added up. One that was planned for other promises may lack the settings for this one, which says
/// nothing about the cluster.
fn runs_for(audit: &Audit, promise: Promise) -> Vec<&Outcome> {
    let runs = audit.outcomes().filter(|(turn, one)| match &one.promises[promise] {
        PromiseResult::Broken { .. } | PromiseResult::Kept { .. } => true,
        PromiseResult::NotPromised { allowed, .. } if !allowed.is_empty() => true,
        _ => turn.tries(promise),
    });
    runs.map(|(_, one)| one).collect()
}

/// The standing of a promise that some of these runs kept, by the faults that they witnessed.
fn under_threats(
    audit: &Audit,
    promise: Promise,
    threats: &[Threat],
    runs: &[&Outcome],
) -> (Standing, Option<String>) {
    let having = |is_it: fn(&PromiseResult) -> bool| {
        Vec::from_iter(runs.iter().copied().filter(|one| is_it(&one.promises[promise])))
    };
    let kept = having(PromiseResult::is_kept);
    let withdrawn = having(|result| matches!(result, PromiseResult::NotPromised { .. }));
    if !threats.is_empty() && kept.iter().all(|one| one.faults.is_empty()) {
        return (Standing::NotTested, Some("It held, but no fault was witnessed.".into()));
    }
    let split = |all: &[Threat], runs: &[&Outcome]| -> (Vec<Threat>, Vec<Threat>) {
        all.iter().copied().partition(|threat| runs.iter().any(|run| threat.came_in(run)))
    };
    let (held, others) = split(threats, &kept);
    let (unpromised, missing) = split(&others, &withdrawn);
    let standing = if !missing.is_empty() {
        Standing::NotTested
    } else if unpromised.iter().all(|threat| *threat == Threat::LATE_END) {
        Standing::Kept
    } else {
        Standing::NotPromised
    };
    let told = |lead: &str, threats: &[Threat]| {
        let names = Vec::from_iter(threats.iter().map(Threat::to_string));
        (!names.is_empty()).then(|| format!("{lead} {}.", list(&names)))
    };
    let why = PromiseResult::sum(promise, withdrawn.iter().map(|one| &one.promises[promise]));
    let sentences = [
        told("It held under", &held),
        told("It was not promised in the runs with", &unpromised),
        (!unpromised.is_empty()).then(|| why.grounds()),
        told("Not tried:", &missing),
        qualification(audit, promise),
    ];
    (standing, sentences.into_iter().flatten().reduce(|all, one| format!("{all} {one}")))
}

/// The first violation of a promise. A new one comes before those of published bugs.
fn breach(audit: &Audit, promise: Promise) -> Option<&Breach> {
    audit
        .outcomes()
        .filter_map(|(_, one)| one.broken.get(&promise))
        .min_by_key(|one| one.published.is_some())
}

/// The broken promise without which this one cannot be kept.
pub(super) fn undermined_by(audit: &Audit, promise: Promise) -> Option<Promise> {
    let foundations: &[_] = match promise {
        Promise::AtomicTransactions => &[Promise::Isolation],
        Promise::ExactlyOnce => &[Promise::Isolation, Promise::AtomicTransactions],
        _ => &[],
    };
    foundations.iter().copied().find(|other| breach(audit, *other).is_some())
}

/// What a promise that held does not tell: which replicas were read, and for how long writes stopped in the worst run.
fn qualification(audit: &Audit, promise: Promise) -> Option<String> {
    if promise == Promise::StableBrokers {
        let logged = BTreeSet::from_iter(
            audit.outcomes().flat_map(|(_, one)| one.exceptions.iter().flatten()),
        );
        return (!logged.is_empty()).then(|| {
            format!("Warning: brokers logged {}.", list_some(&Vec::from_iter(logged), 4))
        });
    }
    if promise != Promise::RecoveryTime {
        let is_partial = promise == Promise::Compaction
            && !audit.bases.iter().all(|base| base.cluster.may_move_leaders());
        return is_partial.then(|| "Only replicas that became leaders were read.".into());
    }
    let ms = audit.outcomes().filter_map(|(_, one)| one.longest_gap_ms).max()?;
    Some(format!("Writes stopped for up to {}.{} s.", ms / 1000, ms % 1000 / 100))
}

/// The reason that the first of its workloads has, if all of them have one.
fn excluded(promise: Promise, reasons: &BTreeMap<String, String>) -> Option<String> {
    let workloads = Workload::ALL.into_iter().filter(|one| one.tries(promise));
    let all: Option<Vec<_>> = workloads.map(|one| reasons.get(one.as_str())).collect();
    all?.into_iter().next().cloned()
}

/// The findings that broke a promise, with the harm of the first.
fn broken_by(audit: &Audit, promise: Promise, first: &Breach) -> String {
    if promise == Promise::CorrectAnswers {
        let of_sequences = audit.outcomes().filter(|(turn, _)| turn.tries(promise));
        let defects = of_sequences.map(|(_, one)| one.findings.len() as u64).sum();
        return format!(
            "Random sequences of requests revealed {} in the brokers' responses.",
            counted(defects, "defect", "defects")
        );
    }
    let Some(harm) = &first.harm else {
        return format!("{} ({}).", capital(&first.title), counted(first.cases, "case", "cases"));
    };
    let all = Vec::from_iter(
        audit.outcomes().filter_map(|(_, one)| one.broken.get(&promise)?.signature.as_ref()),
    );
    let names = Vec::from_iter(BTreeSet::from_iter(&all));
    let findings = if names.len() == 1 { "Finding" } else { "Findings" };
    let runs = counted(all.len() as u64, "run", "runs");
    let example = if all.len() > 1 { "Example" } else { "Damage" };
    format!("{findings}: {}, in {runs}. {example}: {harm}.", list(&names))
}

/// Why a cluster cannot keep this promise if its producers get no ids, and what that has cost.
fn without_idempotence(audit: &Audit, promise: Promise) -> Option<String> {
    (promise == Promise::NoDuplicates && audit.survey.as_ref()?.lacks_idempotence).then(|| {
        let duplicated = audit.outcomes().map(|(_, one)| one.duplicated).sum();
        let copies = counted(duplicated, "record was", "records were");
        format!("The cluster does not serve InitProducerId. {copies} duplicated.")
    })
}

/// Why the audit could plan no run for a promise.
fn left_out(audit: &Audit, promise: Promise) -> Option<(Standing, String)> {
    if let Some(why) =
        audit.survey.as_ref().and_then(|survey| excluded(promise, &survey.unsupported))
    {
        return Some((Standing::NotSupported, why));
    }
    if let Some(why) = excluded(promise, &audit.ruled_out) {
        return Some((Standing::NotPromised, format!("The settings rule it out: {why}.")));
    }
    let lacks_share = audit.bases.iter().all(|base| base.worker.workload != Workload::Share);
    (promise == Promise::ShareDelivery && lacks_share).then(|| {
        let why = "This audit left out share groups. To test them, add --workload share.";
        (Standing::NotSupported, why.to_owned())
    })
}

/// Why a promise was not tested. `sum` is what the runs for it have said.
fn untested(audit: &Audit, promise: Promise, sum: &PromiseResult, is_over: bool) -> Option<String> {
    let last = |all: bool| audit.outcomes().filter(|(turn, _)| all || turn.tries(promise)).last();
    let why = match last(audit.survey.is_none()) {
        Some((_, Outcome { inconclusive: Some(why), .. })) => why,
        Some(_) => return Some(sum.grounds()),
        None if promise != Promise::TieredStorage
            && !audit.bases.iter().any(|base| base.worker.workload.tries(promise)) =>
        {
            "The chosen workload does not try it."
        }
        None if !is_over => return None,
        None if audit.fail_fast && audit.outcomes().any(|(_, one)| !one.broken.is_empty()) => {
            "The audit stopped at the first violation."
        }
        None => "The audit ended before its turn; give it more time.",
    };
    Some(why.to_owned())
}
