//! Which broker crashed or did not come back, and with which error.

use super::faults::Fault;
use super::stack_traces::{LoggedError, logged_error};
use crate::period::Period;
use crate::points::{Points, figure};
use perjury_history::note::{ClusterNote, Exit, Observation};
use perjury_history::{Maintenance, ProcessEffect};
use std::collections::BTreeMap;

/// A broker shuts down if it cannot tell the controller of a failed log directory for so long (KIP-858, `log.dir.failure.timeout.ms`).
const LOG_DIR_FAILURE_TIMEOUT_NS: i64 = 30_000_000_000;

/// For how long after the healing of its disk a broker that runs may still end because of the fault.
const DAMAGE_SHOWS_WITHIN_NS: i64 = 10_000_000_000;

/// How long a broker may take from a fatal error to the end of its process. Kafka's controlled shutdown waits for the controller.
const SHUTDOWN_NS: i64 = 60_000_000_000;

/// The end of a broker's process while clients were at work.
#[derive(Debug, Clone)]
pub struct Crash {
    /// The row that shows it.
    pub row: usize,
    /// The broker.
    pub node: i32,
    /// How and when it ended.
    pub exit: Exit,
    /// The row in which a fault damaged its disk, or in which it said that its disk was full. Kafka halts when it has no usable log directory.
    pub bad_disk: Option<usize>,
    /// The class and the place of the stack trace that its process logged last, shortly before its end.
    pub last_error: Option<String>,
}

/// A panic, or an exception that stands for a defect of the code.
#[derive(Debug, Clone)]
pub struct Exception {
    /// The row that shows it.
    pub row: usize,
    /// The broker.
    pub node: i32,
    /// Its class without the package, or `panic`.
    pub class: String,
    /// The innermost method that is not the runtime's, or the source file of a panic. Lines change with every release.
    pub place: String,
    /// The logged text.
    pub trace: String,
}

/// A stack trace in a broker's log.
#[derive(Debug, Clone)]
struct Logged {
    time: Option<i64>,
    /// As `CLASS in PLACE`.
    error: String,
}

/// One process of a broker.
#[derive(Debug, Clone, Copy)]
struct Process {
    started: i64,
    ended: Option<i64>,
}

/// A broker that was started again, and never answered.
#[derive(Debug, Clone, Copy)]
pub struct Stuck<'b> {
    /// The broker.
    pub node: i32,
    /// The row of its start.
    pub row: usize,
    /// The last error that its process logged.
    pub last_error: Option<&'b str>,
}

/// The processes of all brokers.
#[derive(Debug, Default)]
pub struct Brokers {
    crashes: Vec<Crash>,
    exceptions: Vec<Exception>,
    /// All stack traces, in their order.
    logged: Vec<Logged>,
    /// By broker, in their order.
    processes: BTreeMap<i32, Vec<Process>>,
    /// By broker, the row of a start after which it has neither answered nor ended.
    starting: BTreeMap<i32, usize>,
    /// The starting brokers that the healing of a fault waited for in vain.
    stuck: BTreeMap<i32, usize>,
    is_running: bool,
    /// By broker, the last fault that ended its process.
    ended_by: BTreeMap<i32, u64>,
    /// By broker, the row in which its current process logged `ENOSPC`.
    out_of_space: BTreeMap<i32, usize>,
    /// By broker, the last stack trace of its current process.
    last_errors: BTreeMap<i32, Logged>,
}

impl Brokers {
    /// The processes that ended although no fault had stopped them.
    #[must_use]
    pub fn crashes(&self) -> &[Crash] {
        &self.crashes
    }

    /// The panics and internal exceptions that brokers logged.
    #[must_use]
    pub fn exceptions(&self) -> &[Exception] {
        &self.exceptions
    }

    /// The brokers that did not come back after a fault.
    pub fn stuck(&self) -> impl Iterator<Item = Stuck<'_>> {
        self.stuck.iter().map(|(&node, &row)| Stuck {
            node,
            row,
            last_error: self.last_errors.get(&node).map(|one| one.error.as_str()),
        })
    }

    /// The error that brokers kept logging during a stall, as `CLASS in PLACE`. An error that came only once, or that stopped in the
    /// first half, may be a last echo of the faults.
    #[must_use]
    pub fn lasting_error(&self, Period { from, to }: Period) -> Option<&str> {
        #[derive(Default)]
        struct Seen {
            count: u64,
            last: Option<i64>,
        }
        let later = &self.logged[self.logged.partition_point(|one| one.time < Some(from))..];
        let mut errors = BTreeMap::<&str, Seen>::new();
        for Logged { time, error } in later.iter().take_while(|one| one.time <= Some(to)) {
            let seen = errors.entry(error).or_default();
            *seen = Seen { count: seen.count + 1, last: *time };
        }
        let lasts = |seen: &Seen| seen.count > 1 && seen.last >= Some(from.midpoint(to));
        let lasting = errors.into_iter().filter(|(_, seen)| lasts(seen));
        lasting.max_by_key(|(_, seen)| seen.count).map(|(error, _)| error)
    }

    /// The brokers whose processes were seen, ascending.
    pub fn ids(&self) -> impl Iterator<Item = i32> {
        self.processes.keys().copied()
    }

    /// When a broker's process did not run, within a period.
    #[must_use]
    pub fn downtimes(&self, node: i32, Period { from, to }: Period) -> Vec<Period> {
        let processes = self.processes.get(&node).map_or(&[][..], Vec::as_slice);
        let starts =
            processes.iter().enumerate().map(|(at, one)| ([one.started, figure(at)], one.started));
        let starts: Points<i64, 2> = starts.collect();
        let next = |end: i64| starts.all().at_least(0, end).least(1).copied();
        let ends = processes.iter().filter_map(|one| one.ended);
        let gaps =
            ends.map(|end| Period { from: end.max(from), to: next(end).unwrap_or(to).min(to) });
        gaps.filter(|gap| gap.from < gap.to).collect()
    }

    /// The brokers that got a new process between two times.
    pub(crate) fn started_between(&self, from: i64, to: i64) -> impl Iterator<Item = i32> {
        let is_new = move |one: &Process| (from..=to).contains(&one.started);
        self.processes.iter().filter(move |(_, all)| all.iter().any(is_new)).map(|(node, _)| *node)
    }

    pub(crate) fn set_running(&mut self, is_running: bool) {
        self.is_running = is_running;
    }

    pub(crate) fn see(
        &mut self,
        row: usize,
        time: Option<i64>,
        note: &ClusterNote,
        faults: &[Fault],
    ) {
        let Some(node) = note.node else { return };
        match (&note.seen, time) {
            (Observation::NodeStarted { .. }, Some(started)) => {
                self.processes.entry(node).or_default().push(Process { started, ended: None });
            }
            (Observation::NodeDown { .. }, Some(_)) => {
                let last = self.processes.get_mut(&node).and_then(|all| all.last_mut());
                last.into_iter().for_each(|process| process.ended = time);
            }
            _ => {}
        }
        let was_starting = self.starting.contains_key(&node) || self.stuck.contains_key(&node);
        if self.is_running
            && matches!(note.seen, Observation::NodeUp {} | Observation::NodeDown { .. })
        {
            self.starting.remove(&node);
            self.stuck.remove(&node);
        }
        match &note.seen {
            Observation::NodeStarted { .. } if self.is_running => {
                self.starting.extend([(node, row)]);
                self.out_of_space.remove(&node);
                self.last_errors.remove(&node);
            }
            Observation::NodeDown { exit: Some(exit), .. } if self.is_running => {
                self.ended(row, node, *exit, was_starting, faults)
            }
            Observation::Log { line, .. } => {
                self.out_of_space
                    .extend(line.contains("No space left on device").then_some((node, row)));
                let Some(LoggedError { class, place, is_defect }) = logged_error(line) else {
                    return;
                };
                let logged = Logged { time, error: format!("{class} in {place}") };
                self.last_errors.insert(node, logged.clone());
                self.logged.push(logged);
                if is_defect {
                    self.exceptions.push(Exception {
                        row,
                        node,
                        class,
                        place,
                        trace: line.clone(),
                    });
                }
            }
            _ => {}
        }
    }

    /// Notes the end of a fault. A quick restart may pass between two probes, so its witness counts as an answer too.
    pub(crate) fn healed(&mut self, nodes: &[i32], is_witnessed: bool) {
        let started = self.starting.extract_if(.., |node, _| nodes.contains(node));
        self.stuck.extend(started.filter(|_| !is_witnessed));
    }

    fn ended(&mut self, row: usize, node: i32, exit: Exit, was_starting: bool, faults: &[Fault]) {
        let is_of_all = |fault: &Fault| {
            fault.f == Maintenance::Upgrade.as_str()
                || fault.cost().is_some_and(|cost| cost.hits_all)
        };
        let hit = || {
            faults.iter().rev().filter(|fault| {
                fault.nodes.contains(&node) || fault.nodes.is_empty() || is_of_all(fault)
            })
        };
        let was_signalled =
            matches!(exit.signal.or(exit.code.map(|code| code.saturating_sub(128))), Some(9 | 15));
        let has_lasted = |fault: &Fault| {
            let since = fault.start.zip(i64::try_from(exit.at_ns).ok());
            since
                .is_some_and(|(start, end)| end.saturating_sub(start) >= LOG_DIR_FAILURE_TIMEOUT_NS)
        };
        let ends_it = |fault: &&Fault| {
            let may_end = match fault.cost().map(|cost| cost.process) {
                Some(ProcessEffect::Killed | ProcessEffect::Stopped) => true,
                Some(ProcessEffect::KilledByHealing) => was_signalled || has_lasted(fault),
                _ => is_of_all(fault),
            };
            // A fault of all brokers reaches each at another time, and sends only SIGTERM and SIGKILL.
            let is_own_failure = is_of_all(fault) && exit.signal.is_some() && !was_signalled;
            may_end
                && !is_own_failure
                && fault
                    .healed
                    .is_none_or(|healed| i64::try_from(exit.at_ns).is_ok_and(|at| at <= healed))
        };
        // A fault ends one process. If its successor ends too, by neither SIGKILL nor SIGTERM, the broker did not come back.
        if hit().find(ends_it).is_some_and(|fault| {
            self.ended_by.insert(node, fault.id) != Some(fault.id) || was_signalled
        }) {
            return;
        }
        // Damage that does not last shows while the fault does, or when the broker starts again.
        let has_recovered = |fault: &Fault| {
            let until = fault.healed.map(|healed| healed.saturating_add(DAMAGE_SHOWS_WITHIN_NS));
            until.is_some_and(|until| i64::try_from(exit.at_ns).is_ok_and(|at| at > until))
                && !was_starting
        };
        let damages = |fault: &&Fault| {
            fault.cost().is_some_and(|cost| {
                cost.may_crash_broker && (cost.leaves_damage || !has_recovered(fault))
            })
        };
        let damaged = hit().find(damages).map(|fault| fault.row);
        let bad_disk = exit.code.and(damaged.or(self.out_of_space.get(&node).copied()));
        // A kill from outside has nothing to do with what the process logged, and neither has an error that it survived for long.
        let is_recent = |logged: &Logged| {
            let times = logged.time.zip(i64::try_from(exit.at_ns).ok());
            times.is_none_or(|(logged, ended)| ended.saturating_sub(logged) <= SHUTDOWN_NS)
        };
        let last = self.last_errors.remove(&node).filter(|one| !was_signalled && is_recent(one));
        let last_error = last.map(|one| one.error);
        self.crashes.push(Crash { row, node, exit, bad_disk, last_error });
    }
}
