//! Follows one finding from build to build.

use super::odds::{Tally, Tries};
use super::{Batch, BuildChange, ChangeKind, Retest, build_name};
use crate::provenance::Purpose;
use crate::record::{RecordedFinding, RunRecord};
use perjury_report::words::{capital, counted};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;

/// How many of the newest builds a history lists.
const BUILDS_LISTED: usize = 20;

/// Where a finding stands on the newest build that was tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FindingState {
    /// The latest campaign that tried it was the first to show it.
    New,
    /// It has shown before, and too few tries have passed since to call it fixed.
    Present,
    /// Enough tries have passed on later builds.
    Gone,
    /// It was gone, and the latest campaign showed it again.
    Back,
}

/// How often a finding showed on one build.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BuildTally {
    /// The build's label; empty if it is not known.
    pub build: String,
    /// Whether any run showed it, a shrinking trial included.
    pub is_bad: bool,
    /// Its tries.
    #[serde(flatten)]
    pub tries: Tries,
}

/// A finding across the builds of its subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FindingHistory {
    /// Where it stands.
    pub state: FindingState,
    /// The worst anomaly that it explains.
    pub anomaly: String,
    /// What happened, if its cause and its anomaly do not say that.
    #[serde(skip)]
    pub title: Option<String>,
    /// The build with which it began, or last came back.
    pub first_bad: String,
    /// The build before that one, if it was tried and did not show the finding.
    pub last_good: Option<String>,
    /// The newest build that showed it.
    pub last_bad: String,
    /// The build on which enough tries had passed.
    pub gone_in: Option<String>,
    /// The tries from the first bad build to the last.
    pub while_present: Tries,
    /// How many tries have passed on later builds.
    pub passed: u32,
    /// The newest twenty builds that were tried, oldest first.
    pub builds: Vec<BuildTally>,
    /// All of this in full sentences.
    pub text: String,
}

/// The builds from a finding's appearance to its fix, as positions among the tallies.
#[derive(Clone, Copy)]
struct Episode {
    first_bad: usize,
    last_bad: usize,
    gone_in: Option<usize>,
    /// The build on which the episode before it had ended.
    after_fix: Option<usize>,
    /// Whether only one batch has tried it.
    is_fresh: bool,
}

/// Tells which runs could have shown a finding.
struct Evidence<'r> {
    signature: &'r str,
    retest: Retest<'r>,
    /// The names of the ordinary runs that have shown it. Runs with other settings may not reach the bug.
    names: BTreeSet<&'r str>,
    examples: BTreeSet<&'r str>,
}

impl<'r> Evidence<'r> {
    fn of(signature: &'r str, batches: &[Batch<'r>]) -> Evidence<'r> {
        let showing = || batches.iter().flatten().copied().filter(|run| run.shows(signature));
        Evidence {
            signature,
            retest: Retest::of(signature, showing()),
            names: showing()
                .filter(|run| run.provenance.purpose.is_test())
                .map(RunRecord::name)
                .collect(),
            examples: showing().map(|run| run.id.as_str()).collect(),
        }
    }

    fn tries_in(&self, run: &RunRecord) -> Tries {
        let shown = run.shows(self.signature);
        let has_passed = self.retest.is_passed_by(run);
        let tally = Tally { shown: shown.into(), of: (shown || has_passed).into() };
        let repeats_example =
            || run.provenance.replay_of.as_deref().is_some_and(|id| self.examples.contains(id));
        match run.provenance.purpose {
            Purpose::Test if self.names.contains(run.name()) => {
                Tries { runs: tally, ..Tries::default() }
            }
            Purpose::Replay if repeats_example() => Tries { replays: tally, ..Tries::default() },
            _ => Tries::default(),
        }
    }
}

impl FindingHistory {
    /// Goes through the batches of a subject in the order of their builds, and adds each change of the finding to `changes`.
    pub(super) fn of(
        signature: &str,
        batches: &[Batch<'_>],
        changes: &mut Vec<BuildChange>,
    ) -> Option<FindingHistory> {
        let evidence = Evidence::of(signature, batches);
        let (mut tallies, mut episode) = (Vec::<BuildTally>::new(), None::<Episode>);
        let first_seen = batches
            .iter()
            .flatten()
            .filter(|run| run.shows(signature))
            .min_by_key(|run| run.started_ms)?;
        let found = first_seen.findings.iter().find(|one| one.signature == signature)?;
        for batch in batches {
            let tries: Tries = batch.iter().map(|run| evidence.tries_in(run)).sum();
            let showing = batch.iter().find(|run| run.shows(signature));
            let Some(last) = batch.last().filter(|_| tries.count() > 0 || showing.is_some()) else {
                continue;
            };
            let before = tallies.pop_if(|tally| tally.build == last.build());
            tallies.push(BuildTally {
                build: last.build().to_owned(),
                is_bad: showing.is_some() || before.as_ref().is_some_and(|tally| tally.is_bad),
                tries: before.iter().map(|tally| tally.tries).chain([tries]).sum(),
            });
            let kind = advance(&mut episode, &tallies, showing.is_some());
            if let (Some(kind), Some(episode)) = (kind, episode) {
                let (run, text) = match kind {
                    ChangeKind::Fixed => (last, episode.end(&tallies)),
                    ChangeKind::New => (first_seen, episode.text(&tallies)),
                    _ => (showing.unwrap_or(last), episode.text(&tallies)),
                };
                let (signature, anomaly) =
                    (Some(signature.to_owned()), Some(found.anomaly.clone()));
                changes.push(BuildChange {
                    signature,
                    anomaly,
                    title: found.title.clone(),
                    ..BuildChange::of(kind, run, text)
                });
            }
        }
        Some(episode?.history(found, &tallies))
    }

    /// How many more replays have to pass before the finding counts as gone, if no more than `most` do.
    #[must_use]
    pub fn replays_needed(&self, most: u32) -> Option<u32> {
        let passed = |of| Tries { replays: Tally { shown: 0, of }, ..Tries::default() };
        (1..=most).find(|count| self.while_present.is_ruled_out_by(passed(*count)))
    }
}

/// Takes in a batch of the last build among the tallies.
fn advance(
    episode: &mut Option<Episode>,
    tallies: &[BuildTally],
    is_shown: bool,
) -> Option<ChangeKind> {
    let now = tallies.len() - 1;
    match episode {
        Some(open @ Episode { gone_in: None, .. }) => {
            open.is_fresh = false;
            if is_shown {
                open.last_bad = now;
            } else if open.while_present(tallies).is_ruled_out_by(open.passed(tallies)) {
                open.gone_in = Some(now);
            }
            open.gone_in.map(|_| ChangeKind::Fixed)
        }
        _ if is_shown => {
            let after_fix = episode.and_then(|ended| ended.gone_in);
            *episode = Some(Episode {
                first_bad: now,
                last_bad: now,
                gone_in: None,
                after_fix,
                is_fresh: true,
            });
            Some(if after_fix.is_some() { ChangeKind::Back } else { ChangeKind::New })
        }
        _ => None,
    }
}

fn tries_text(count: u32) -> String {
    counted(u64::from(count), "try", "tries")
}

impl Episode {
    fn while_present(self, tallies: &[BuildTally]) -> Tries {
        tallies[self.first_bad..=self.last_bad].iter().map(|tally| tally.tries).sum()
    }

    fn passed(self, tallies: &[BuildTally]) -> Tries {
        tallies[self.last_bad + 1..].iter().map(|tally| tally.tries).sum()
    }

    fn last_good(self, tallies: &[BuildTally]) -> Option<&BuildTally> {
        tallies[..self.first_bad].last().filter(|tally| !tally.is_bad)
    }

    fn history(self, found: &RecordedFinding, tallies: &[BuildTally]) -> FindingHistory {
        let label = |at: usize| tallies[at].build.clone();
        FindingHistory {
            state: match self {
                Episode { gone_in: Some(_), .. } => FindingState::Gone,
                Episode { is_fresh: false, .. } => FindingState::Present,
                Episode { after_fix: Some(_), .. } => FindingState::Back,
                Episode { .. } => FindingState::New,
            },
            anomaly: found.anomaly.clone(),
            title: found.title.clone(),
            first_bad: label(self.first_bad),
            last_good: self.last_good(tallies).map(|tally| tally.build.clone()),
            last_bad: label(self.last_bad),
            gone_in: self.gone_in.map(label),
            while_present: self.while_present(tallies),
            passed: self.passed(tallies).count(),
            builds: tallies[tallies.len().saturating_sub(BUILDS_LISTED)..].to_vec(),
            text: self.text(tallies),
        }
    }

    fn text(self, tallies: &[BuildTally]) -> String {
        format!("{} {}", self.beginning(tallies), self.end(tallies))
    }

    fn beginning(self, tallies: &[BuildTally]) -> String {
        let name = |at: usize| build_name(&tallies[at].build);
        let first = name(self.first_bad);
        match (self.after_fix, self.last_good(tallies)) {
            (Some(fix), _) if fix == self.first_bad => {
                format!("It occurred again in {first}, which had seemed to fix it.")
            }
            (Some(fix), _) => {
                format!("It came back with {first}, after {} had fixed it.", name(fix))
            }
            (None, None) => {
                format!("It first occurred in {first}, and no earlier build was tried.")
            }
            (None, Some(good)) => {
                let (earlier, passed) = (build_name(&good.build), tries_text(good.tries.count()));
                if self.while_present(tallies).is_ruled_out_by(good.tries) {
                    format!("It began with {first}: {earlier} passed {passed}.")
                } else {
                    format!("It began with {first} or earlier: {earlier} passed only {passed}.")
                }
            }
        }
    }

    fn end(self, tallies: &[BuildTally]) -> String {
        let name = |at: usize| build_name(&tallies[at].build);
        let Tries { runs, replays } = self.while_present(tallies);
        let share = |tally: Tally, one, many| {
            format!("{} of {}", tally.shown, counted(u64::from(tally.of), one, many))
        };
        let rate = match (runs.shown, replays.shown) {
            (0, 0) => "repetitions of other runs only".to_owned(),
            (0, _) => share(replays, "replay", "replays"),
            _ => share(runs, "run", "runs"),
        };
        let (last, passed) = (name(self.last_bad), self.passed(tallies).count());
        let evidence = format!("{} passed, and it used to occur in {rate}", tries_text(passed));
        match self.gone_in {
            Some(gone) if gone == self.last_bad + 1 => {
                format!("{} fixed it: {evidence}.", capital(&name(gone)))
            }
            Some(gone) => format!("It was fixed between {last} and {}: {evidence}.", name(gone)),
            None if passed > 0 => format!(
                "It occurred in {rate}, last in {last}. Later builds passed {}, which is too few to call it fixed.",
                tries_text(passed)
            ),
            None if self.first_bad == self.last_bad => format!("It occurred in {rate}."),
            None => format!("It occurred in {rate}, last in {last}."),
        }
    }
}
