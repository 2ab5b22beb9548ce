//! The ways in which the plan of one trial differs from the smallest so far.

use super::faults::{Guess, Schedule};
use super::settings;
use perjury_report::words;
use perjury_run::{Clients, Placement, RunPlan, Settings};
use perjury_worker::plan::PlannedFault;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// A reader takes in this many faults at a glance, so settings are the next thing to cut.
pub(super) const FEW_FAULTS: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Change {
    Begin(Guess),
    WithoutFaults(Vec<u32>),
    WithoutSettings(Vec<String>),
    OneBroker,
    OnePartition,
    FewerClients,
    Shorter,
    Stronger,
    Back,
    Nothing,
}

impl Change {
    /// All that may be cut from a plan.
    pub(super) fn all(plan: &RunPlan, needs_faults: bool) -> Vec<Change> {
        let faults =
            Change::WithoutFaults(plan.worker.schedule.iter().map(|one| one.fault).collect());
        let mut all = if needs_faults { faults.halves() } else { vec![faults] };
        all.extend([
            Change::WithoutSettings(settings::unusual(plan)),
            Change::OneBroker,
            Change::OnePartition,
            Change::FewerClients,
            Change::Shorter,
        ]);
        all
    }

    /// What to try if it was too much.
    pub(super) fn halves(&self) -> Vec<Change> {
        fn split<T: Clone>(all: &[T], of: fn(Vec<T>) -> Change) -> Vec<Change> {
            let (first, second) = all.split_at(all.len() / 2);
            [second, first]
                .into_iter()
                .filter(|_| all.len() > 1)
                .map(|half| of(half.to_vec()))
                .collect()
        }
        match self {
            Change::WithoutFaults(all) => split(all, Change::WithoutFaults),
            // What a fault does depends on the brokers' timers more often than on anything else.
            Change::WithoutSettings(all) => match all
                .iter()
                .cloned()
                .partition::<Vec<_>, _>(|place| place.starts_with(settings::OF_BROKERS))
            {
                (brokers, others) if brokers.is_empty() || others.is_empty() => {
                    split(all, Change::WithoutSettings)
                }
                (brokers, others) => [others, brokers].map(Change::WithoutSettings).into(),
            },
            _ => Vec::new(),
        }
    }

    /// What to try if it held.
    pub(super) fn sequel(&self) -> Option<Change> {
        matches!(self, Change::FewerClients | Change::Shorter).then(|| self.clone())
    }

    /// Whether it leaves a race fewer chances in the changed plan. A cut of something else either keeps a finding or loses it.
    pub(super) fn lowers_odds(&self, changed: &RunPlan) -> bool {
        let left = &changed.worker.schedule;
        match self {
            Change::WithoutFaults(all) => !left.is_empty() && left.len() + all.len() <= FEW_FAULTS,
            // What happens during an outage is a race between its end and the brokers' timers.
            Change::WithoutSettings(all) => {
                all.iter().any(|place| place.starts_with(settings::OF_BROKERS))
                    && !left.iter().all(PlannedFault::is_of_requests)
            }
            other => matches!(other, Change::OnePartition | Change::FewerClients | Change::Shorter),
        }
    }

    /// The lowest is tried first.
    pub(super) fn rank(&self, plan: &RunPlan) -> (u8, Reverse<usize>) {
        let faults = &plan.worker.schedule;
        let (class, size) = match self {
            // It makes every later run quicker.
            Change::OneBroker if faults.iter().all(PlannedFault::is_of_requests) => (0, 0),
            Change::WithoutFaults(all)
                if faults.len() > FEW_FAULTS || all.len() == faults.len() =>
            {
                (1, all.len())
            }
            Change::WithoutSettings(all) => (2, all.len()),
            Change::WithoutFaults(all) => (3, all.len()),
            _ => (4, 0),
        };
        (class, Reverse(size))
    }

    /// The changed plan, if that can run.
    pub(super) fn applied_to(&self, from: &RunPlan) -> Option<RunPlan> {
        let (mut plan, mut schedule) = (from.clone(), Schedule::of(&from.worker));
        // The faults come back at the end, once they fit the new settings.
        plan.worker.follow(Vec::new());
        match self {
            Change::Begin(guess) => {
                schedule = guess.schedule.clone();
                (plan.round, plan.cluster.placement) = (guess.round.clone(), guess.placement);
                if guess.is_stronger {
                    strengthen(&mut plan, &mut schedule);
                }
            }
            Change::WithoutFaults(all) => {
                schedule = Schedule::part_of(&from.worker, |fault| !all.contains(&fault))
            }
            Change::Stronger => strengthen(&mut plan, &mut schedule),
            Change::WithoutSettings(all) => {
                plan = settings::reset(&plan, all)?;
                if let [Some(old), Some(new)] = [from, &plan].map(settings::session_timeout_ms) {
                    schedule.wait_for_fencing(old, new);
                }
            }
            Change::OneBroker | Change::OnePartition if !from.cluster.is_known() => return None,
            Change::OneBroker => {
                let one_broker = |settings: &mut Settings| {
                    (settings.nodes, settings.separate_controller) = (Some(1), None);
                    (settings.replication_factor, settings.min_insync_replicas) =
                        (Some(1), Some(1));
                };
                plan = plan.changed(one_broker).ok()?;
            }
            Change::OnePartition => {
                plan = plan.changed(|settings| settings.partitions = Some(1)).ok()?;
                schedule.faults.iter_mut().for_each(|one| one.partition = 0);
            }
            Change::FewerClients => {
                let half = Clients::Number(from.worker.concurrency.div_ceil(2));
                plan = plan.changed(|settings| settings.concurrency = Some(half)).ok()?;
            }
            Change::Shorter => {
                schedule.faults.iter_mut().for_each(|one| {
                    (one.at_ms, one.duration_ms) = (one.at_ms / 2, one.duration_ms / 2)
                });
                schedule.time_limit_ms =
                    Some(schedule.time_limit_ms / 2).filter(|ms| *ms >= 4_000)?;
            }
            Change::Back | Change::Nothing => {}
        }
        follow(&mut plan, schedule);
        settings::tidied(&plan)
    }
}

/// Gives a race more chances: a single fault comes three times, and faults of requests meet as many as a plain run has. The load on
/// somebody's own cluster is theirs to raise.
fn strengthen(plan: &mut RunPlan, schedule: &mut Schedule) {
    if let Some(thrice) = schedule.thrice() {
        *schedule = thrice;
    }
    let usual = plan.changed(|settings| (settings.concurrency, settings.rate) = (None, None));
    let Some(usual) = usual.ok().filter(|_| plan.cluster.is_known() && schedule.is_of_requests())
    else {
        return;
    };
    let factor = usual.worker.concurrency.div_ceil(plan.worker.concurrency.max(1));
    for frames in schedule.faults.iter_mut().filter_map(|one| one.with.get_mut("frames")) {
        *frames = (frames.as_u64().unwrap_or(1) * u64::from(factor)).into();
    }
    plan.worker.concurrency = plan.worker.concurrency.max(usual.worker.concurrency);
    plan.worker.rate = plan.worker.rate.max(usual.worker.rate);
}

/// Gives a plan these faults, and of its placement what they need. The proxy stays, because it records the requests.
fn follow(plan: &mut RunPlan, schedule: Schedule) {
    let had = std::mem::take(&mut plan.cluster.placement);
    plan.worker.time_limit_ms = schedule.time_limit_ms;
    plan.follow(schedule.faults);
    let needed = plan.cluster.placement;
    plan.cluster.placement = Placement {
        namespaces: had.namespaces && needed.namespaces,
        proxy: had.proxy,
        only_clients: had.only_clients && !needed.proxy,
        disk_mib: needed.disk_mib.and(had.disk_mib),
        clock: needed.clock,
    };
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Change::Begin(guess) if guess.is_stronger => {
                write!(f, "{}, with more chances", guess.what)
            }
            Change::Begin(guess) => f.write_str(&guess.what),
            Change::WithoutFaults(all) => {
                write!(f, "without {}", words::counted(all.len() as u64, "fault", "faults"))
            }
            Change::WithoutSettings(all) => {
                let names = Vec::from_iter(all.iter().filter_map(|place| place.rsplit('/').next()));
                write!(f, "the default for {}", words::list_some(&names, 2))
            }
            Change::OneBroker => f.write_str("one broker"),
            Change::OnePartition => f.write_str("one partition"),
            Change::FewerClients => f.write_str("half the clients"),
            Change::Shorter => f.write_str("half the time"),
            Change::Stronger => f.write_str("a repeat, with more chances"),
            Change::Back => f.write_str("a repeat of a larger plan"),
            Change::Nothing => f.write_str("a repeat"),
        }
    }
}
