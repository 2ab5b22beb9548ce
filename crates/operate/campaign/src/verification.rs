//! Verifies fixes: replays a stored example of each earlier finding on the build that a campaign is about to test.

use crate::campaign::{Campaign, CampaignRun, RunState};
use crate::matrix::Resolved;
use perjury_run::RunPlan;
use perjury_store::{
    FindingHistory, FindingState, Index, IndexError, RunRecord, Store, Subject, header_of_plan,
};
use perjury_worker::driver::Start;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

/// The most replays of one finding before one campaign. Passed tries add up over builds, so a rare bug takes several.
const TRIES_MAX: u32 = 20;
/// The most replays before one campaign.
const REPLAYS_MAX: usize = 200;

/// The replays with which a campaign begins.
#[derive(Debug, Clone, Default)]
pub struct Replays {
    /// The runs, the first try of every example first.
    pub runs: Vec<Resolved>,
    /// The signatures that the replays of each example look for.
    sought: BTreeMap<String, Vec<String>>,
}

/// A stored run, to be repeated on the new build.
struct Reproducer {
    plan: RunPlan,
    tries: u32,
}

impl Replays {
    /// The replays before a campaign of these runs, whose build may have a label. Does not refresh the index.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be read.
    pub fn before(
        name: &str,
        runs: &[Resolved],
        label: Option<&str>,
        index: &Index,
    ) -> Result<Replays, IndexError> {
        let (history, mut replays) = (index.history()?, Replays::default());
        let targets = BTreeMap::from_iter(runs.iter().map(|run| (run.name.as_str(), &run.plan)));
        let mut reproducers = BTreeMap::<&str, Reproducer>::new();
        // Identifying a build hashes its programs, and many findings share one target.
        let mut builds = BTreeMap::<&str, Option<String>>::new();
        for (key, finding) in &history.findings {
            let mut examples = history.examples(key);
            examples.retain(|run| run.verdict.as_deref() == Some("invalid"));
            let Some(target) = target_for(&examples, &targets) else { continue };
            let build = builds
                .entry(&target.name)
                .or_insert_with(|| label.map(str::to_owned).or_else(|| target.cluster.identity()));
            // The smallest example is the fastest, and often the result of shrinking.
            examples.sort_by_key(|run| run.operations);
            let usable =
                examples.iter().find_map(|run| Some((*run, plan_on(target, run, index.store())?)));
            let Some((example, plan)) =
                usable.filter(|_| build.as_ref() != Some(&finding.last_bad))
            else {
                continue;
            };
            let reproducer =
                reproducers.entry(&example.id).or_insert(Reproducer { plan, tries: 0 });
            reproducer.tries = reproducer.tries.max(tries_for(finding));
            replays.sought.entry(example.id.clone()).or_default().push(key.signature.clone());
        }
        let name = &Replays::name_for(name);
        let round = |number: u32| {
            let due = reproducers.iter().filter(move |(_, one)| number <= one.tries);
            due.map(move |(id, Reproducer { plan, tries })| {
                let plan = RunPlan { name: name.clone(), ..plan.clone() };
                Resolved::new(format!("replay of {id} ({number} of {tries})"), plan)
            })
        };
        replays.runs = (1..=TRIES_MAX).flat_map(round).take(REPLAYS_MAX).collect();
        Ok(replays)
    }

    fn name_for(campaign: &str) -> String {
        format!("{campaign}-replays")
    }

    /// Their campaign, which comes just before `main` in the queue.
    pub(crate) fn campaign_before(&self, main: &Campaign) -> Campaign {
        let earlier = main.created - chrono::TimeDelta::milliseconds(1);
        let mut campaign = Campaign::new(&Replays::name_for(&main.name), &self.runs, earlier);
        campaign.provenance = main.provenance.clone();
        campaign.provenance.campaign = Some(main.id.clone());
        for run in &mut campaign.runs {
            let sought = run.replay_of.as_ref().and_then(|example| self.sought.get(example));
            run.sought = sought.cloned().unwrap_or_default();
        }
        campaign
    }
}

/// A finding that is gone gets one try, which shows quickly if it has come back.
fn tries_for(finding: &FindingHistory) -> u32 {
    match finding.state {
        FindingState::Gone => 1,
        _ => finding.replays_needed(TRIES_MAX).unwrap_or(TRIES_MAX),
    }
}

/// The run of the new campaign whose build is to be tried: one of a name that has shown the finding, or any if they all test the same build.
fn target_for<'p>(
    examples: &[&RunRecord],
    targets: &BTreeMap<&str, &'p RunPlan>,
) -> Option<&'p RunPlan> {
    let subject = examples.first()?.subject();
    let is_alike = |plan: &&RunPlan| {
        let header = header_of_plan(json!({"cluster": plan.cluster}));
        plan.application.is_none() && Subject::of(&header, None).name == subject.without_client()
    };
    let names = BTreeSet::from_iter(examples.iter().map(|run| run.name()));
    let namesake = names.into_iter().filter_map(|name| targets.get(name).copied()).find(is_alike);
    let mut alike = targets.values().copied().filter(is_alike);
    let first = alike.next()?;
    let is_same_build =
        |other: &RunPlan| first.cluster.clone().with_build_of(&other.cluster) == first.cluster;
    namesake.or(alike.all(is_same_build).then_some(first))
}

/// The plan of an example, with the build of the target.
fn plan_on(target: &RunPlan, example: &RunRecord, store: &Store) -> Option<RunPlan> {
    let mut plan: RunPlan = store.run_dir(&example.id.parse().ok()?).ok()?.plan().ok()??;
    plan.cluster = plan.cluster.with_build_of(&target.cluster);
    if let Some(new) = &target.worker.client.library {
        let own = plan
            .worker
            .client
            .library
            .as_mut()
            .filter(|own| is_same_library(&own.start, &new.start))?;
        own.start = new.start.clone();
    }
    plan.provenance.replay_of = Some(example.id.clone());
    plan.survey = false;
    // A stored plan may have been uploaded, so it may use nothing of this machine that the campaign does not.
    let is_safe = plan.accesses().is_subset(&target.accesses());
    let can_repeat = plan.watch.is_none() && plan.application.is_none() && plan.validate().is_ok();
    (is_safe && can_repeat).then_some(plan)
}

/// Whether two drivers are of one library, in whichever versions.
fn is_same_library(one: &Start, other: &Start) -> bool {
    match (one, other) {
        (Start::Package(one), Start::Package(other)) => one.name() == other.name(),
        _ => discriminant(one) == discriminant(other),
    }
}

/// Cancels the replays that this one has made needless, because it has shown its findings or could not start.
pub(crate) fn skip_needless(runs: &mut [CampaignRun], index: usize, store: &Store) {
    let ended = runs[index].clone();
    let dir = ended.dir(store).filter(|_| !ended.sought.is_empty());
    let stored = dir.and_then(|dir| store.load(dir.id()).ok());
    let Some(record) = stored.map(|run| RunRecord::from(&run.summary)) else { return };
    if record.has_tested() && !ended.sought.iter().all(|signature| record.shows(signature)) {
        return;
    }
    for run in runs {
        if run.state == RunState::Queued && run.replay_of == ended.replay_of {
            run.state = RunState::Cancelled;
        }
    }
}
