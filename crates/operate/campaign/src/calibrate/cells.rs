//! The table that drives the calibration: the conditions under which each bug is tried.
//!
//! Workloads, faults and the expected result come from the testbed's description of each bug. This table adds the run settings that trigger
//! the bug within a few seconds.

use perjury_testbed::Bug;
use perjury_worker::plan::{FaultType, PlannedFault, Target};
use std::collections::BTreeMap;

/// The settings of a cell's runs. Times are milliseconds of the main phase.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Shape {
    /// When each fault begins, and how long it lasts.
    pub faults: &'static [(u64, u64)],
    /// How long clients work.
    pub time_limit_ms: u64,
    /// How many clients work at a time.
    pub clients: u32,
    /// The target rate in operations per second, across all clients.
    pub rate: f64,
    /// The share of polls among operations.
    pub polls: f64,
    /// How many partitions the topic has. With one, all clients see what happens to its leader.
    pub partitions: i32,
    /// How long a polling group may wait for an available record, if that is checked.
    pub delivery_ms: Option<u64>,
}

/// Enough for bugs that need no fault.
const BRIEF: Shape = Shape {
    faults: &[(900, 900)],
    time_limit_ms: 2_600,
    clients: 12,
    rate: 1_500.0,
    polls: 0.35,
    partitions: 4,
    delivery_ms: None,
};

/// A failover that all clients experience. The testbed fences a dead leader after 0.8 s, and a run in which almost nothing
/// succeeded during its fault proves nothing, so the fault lasts longer than that by more than a second.
const FAILOVER: Shape = Shape {
    faults: &[(700, 2_200)],
    time_limit_ms: 3_400,
    clients: 16,
    rate: 2_000.0,
    polls: 0.4,
    partitions: 1,
    delivery_ms: None,
};

/// Three failovers of one partition, each after the last leader came back and is in sync again: for what shows only when a
/// leader dies in the middle of something.
const FAILOVERS: Shape = Shape {
    faults: &[(700, 2_000), (4_600, 2_000), (8_500, 2_000)],
    time_limit_ms: 10_800,
    ..FAILOVER
};

/// Four failovers of one partition, so that a replica which was deposed leads again. The dead leader stays away until clients
/// have found the next one and written past its tail: it gives way to a log that is shorter than its own.
/// Then it has time to be in sync again, on a busy machine too: only the last leader's log is read whole.
const FAILOVERS_IN_TURN: Shape = Shape {
    faults: &[(600, 2_300), (5_900, 2_300), (11_200, 2_300), (16_500, 2_300)],
    time_limit_ms: 19_100,
    clients: 24,
    rate: 3_000.0,
    polls: 0.1,
    ..FAILOVER
};

/// Time for some hundred transactions, or for requests that are made four times a second.
const STEPS: Shape = Shape { faults: &[(700, 2_200)], time_limit_ms: 3_800, ..BRIEF };

/// Time for six members of a group to leave one after the other, and for late commits of the first two.
const GROUP: Shape = Shape { faults: &[(3_600, 2_400)], time_limit_ms: 9_000, ..BRIEF };

/// The group run for bugs that need no fault. Late commits come before the fault, since the node that is hit may be the
/// group's coordinator.
const GROUP_AT_REST: Shape = Shape { faults: &[(6_300, 2_400)], ..GROUP };

/// For narrow bugs, which bring their own faults.
const AIMED: Shape = Shape { faults: &[], time_limit_ms: 7_000, polls: 0.2, ..FAILOVER };

/// A correct cluster under a fault. A client that sends to a paused leader waits until it resumes. With many polls and
/// several partitions, enough is done before all clients wait.
const CLEAN: Shape = Shape {
    faults: &[(400, 2_200)],
    time_limit_ms: 2_900,
    clients: 12,
    rate: 800.0,
    polls: 0.6,
    partitions: 6,
    delivery_ms: None,
};

/// A topic is made, used and deleted before the fault, and so are records.
const ADMIN: Shape = Shape { faults: &[(2_700, 2_200)], time_limit_ms: 5_400, ..CLEAN };

/// One cell of the matrix: a workload, a fault and its target.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cell {
    /// The workload's name.
    pub workload: &'static str,
    /// The fault's name.
    pub fault: &'static str,
    /// The role that it hits.
    pub target: &'static str,
    /// Whether the bug shows without any fault. The fault is injected anyway: a run without one proves nothing.
    pub at_rest: bool,
    /// The narrow bug whose schedule takes the place of the shape's faults.
    pub aimed_at: Option<Bug>,
    /// The settings of the run.
    pub shape: Shape,
    /// The time scale, in percent of the shape's times.
    pub percent: u32,
}

impl Cell {
    /// The cells in which this bug can show, the most informative first.
    #[must_use]
    pub fn of(bug: Bug) -> Vec<Cell> {
        let needs = bug.needs();
        let at_rest = needs.faults.is_empty();
        let faults = if at_rest { vec!["pause"] } else { needs.faults };
        let cell = |workload: &&'static str, fault: &&'static str| Cell {
            workload,
            fault,
            target: target(bug, fault, at_rest),
            at_rest,
            aimed_at: bug.is_narrow().then_some(bug),
            shape: shape(bug, workload, at_rest),
            percent: 100,
        };
        needs.workloads.iter().flat_map(|w| faults.iter().map(move |f| cell(w, f))).collect()
    }

    /// The cells in which the correct testbed is tried under this workload. Faults that leave no node to respond are
    /// excluded: such a run cannot be judged by itself.
    #[must_use]
    pub fn clean(workload: &'static str) -> Vec<Cell> {
        let faults = [
            ("kill", "leader"),
            ("pause", "leader"),
            ("rolling-restart", "all"),
            ("kill", "follower"),
            ("pause", "follower"),
            ("restart", "leader"),
        ];
        let shape = match workload {
            "queue" | "list-offsets" => CLEAN,
            "group" => Shape {
                faults: &[(2_600, 2_400)],
                time_limit_ms: 8_000,
                partitions: 4,
                polls: 0.35,
                ..CLEAN
            },
            // A transaction that meets a leader which is away waits for it. With more partitions more do not meet it.
            "txn" | "exactly-once" | "fencing" => {
                Shape { clients: 14, partitions: 8, polls: 0.5, ..STEPS }
            }
            "admin" => ADMIN,
            _ => Shape { clients: 10, ..STEPS },
        };
        let cell = |(fault, target)| Cell {
            workload,
            fault,
            target,
            at_rest: false,
            aimed_at: None,
            shape,
            percent: 100,
        };
        faults.map(cell).to_vec()
    }

    /// This cell with all times scaled by this percentage, for slow or busy machines.
    #[must_use]
    pub fn time_scaled(self, percent: u32) -> Cell {
        Cell { percent, ..self }
    }

    /// How long clients work, in milliseconds.
    #[must_use]
    pub fn time_limit_ms(&self) -> u64 {
        self.stretched(self.shape.time_limit_ms)
    }

    fn stretched(&self, ms: u64) -> u64 {
        ms * u64::from(self.percent) / 100
    }

    /// How many faults a run has.
    #[must_use]
    pub fn faults_per_run(&self) -> usize {
        self.aimed_at.map_or(self.shape.faults.len(), |bug| aimed_faults(bug).len())
    }

    /// The faults of its run with this seed, which moves each by up to 200 ms.
    ///
    /// # Errors
    /// If the cell's fault or target does not exist.
    pub fn schedule(&self, seed: u64) -> Result<Vec<PlannedFault>, String> {
        let partitions = u64::try_from(self.shape.partitions).unwrap_or(1).max(1);
        let moved = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        if let Some(bug) = self.aimed_at {
            // All move together, since their order matters.
            let fault = |(n, sentence): (u32, &str)| {
                let fault: PlannedFault = sentence.parse()?;
                let at_ms = self.stretched(fault.at_ms + moved % 200);
                let duration_ms = self.stretched(fault.duration_ms);
                Ok(PlannedFault { fault: n, at_ms, duration_ms, ..fault })
            };
            return (0..).zip(aimed_faults(bug)).map(fault).collect();
        }
        let (f, target): (FaultType, Target) = (self.fault.parse()?, self.target.parse()?);
        let partition = i32::try_from(moved % partitions).unwrap_or(0);
        let pick = u32::try_from(moved & 0xffff).unwrap_or(0);
        let fault = |(n, (at, duration)): (u32, &(u64, u64))| PlannedFault {
            fault: n,
            at_ms: self.stretched(at + (moved >> (8 * (n % 4))) % 200),
            duration_ms: self.stretched(*duration),
            on: None,
            f: f.into(),
            target,
            partition,
            pick,
            with: BTreeMap::new(),
        };
        Ok((0..).zip(self.shape.faults).map(fault).collect())
    }
}

/// The faults of a narrow bug's run.
fn aimed_faults(bug: Bug) -> Vec<&'static str> {
    // The schedules of these two restart the old leader and pause it. A client that has connected to it waits, and looks for no other.
    // So two failovers follow in which it stays down.
    let further: &[&str] = match bug {
        // While the last replica is paused, every producer gets a batch to the next leader that is not acknowledged.
        Bug::EarlyRetryDuplicated => &[
            "pause node:3 at 3700ms for 400ms",
            "kill leader at 4s for 2500ms",
            "pause followers at 4100ms on election for 700ms",
            "pause node:3 at 8200ms for 400ms",
            "kill leader at 8500ms for 2500ms",
            "pause followers at 8600ms on election for 700ms",
        ],
        Bug::EarlyStableOffset => &[
            "kill leader at 4s on ack for 2500ms",
            "pause followers at 4s on election for 700ms",
            "kill leader at 8500ms on ack for 2500ms",
            "pause followers at 8500ms on election for 700ms",
        ],
        _ => &[],
    };
    [&bug.schedule(), further].concat()
}

/// The target that a fault must hit to show this bug.
fn target(bug: Bug, fault: &str, at_rest: bool) -> &'static str {
    match (bug, fault) {
        (_, "kill-all") | (Bug::SkipFsync, _) => "all",
        // The replica that lags is the one with the highest id, so that it does not lead what node 1 leads.
        (Bug::UncleanFailover, _) => "node:1",
        (Bug::CommitLost, _) => "coordinator",
        _ if at_rest => "follower",
        _ => "leader",
    }
}

/// The run settings that trigger this bug.
fn shape(bug: Bug, workload: &str, at_rest: bool) -> Shape {
    match bug {
        // Sequence numbers are counted for each producer and partition: few producers, one partition, many sends.
        Bug::SequenceWrap => {
            Shape { clients: 6, polls: 0.1, partitions: 1, time_limit_ms: 8_000, ..BRIEF }
        }
        // One record in about two hundred.
        Bug::CorruptRecord => {
            Shape { clients: 16, polls: 0.15, partitions: 1, time_limit_ms: 3_500, ..BRIEF }
        }
        // Readers have to come to the middle of a log: it has to be longer than what one fetch returns.
        Bug::IndexMixup => {
            Shape { clients: 16, polls: 0.2, partitions: 1, time_limit_ms: 4_000, ..BRIEF }
        }
        // Several batches must be in flight at once, to the one partition that counts their sequence.
        Bug::RequestsOvertake | Bug::SequenceGap | Bug::BatchCut => {
            Shape { polls: 0.1, partitions: 1, time_limit_ms: 6_000, ..BRIEF }
        }
        Bug::DuplicateOnRetry => Shape { clients: 16, polls: 0.2, time_limit_ms: 5_000, ..BRIEF },
        // Consumers have to read what was not replicated yet.
        Bug::ExposeUncommitted => Shape { polls: 0.5, ..FAILOVERS },
        // Records have to be in flight to the followers when the leader dies.
        Bug::AckBeforeReplication | Bug::OffsetReuse | Bug::ListOffsetsRegression => FAILOVERS,
        // The lagging replica leaves the in-sync set after 1.5 s.
        Bug::UncleanFailover => {
            Shape { faults: &[(2_400, 1_600)], time_limit_ms: 4_400, partitions: 3, ..FAILOVER }
        }
        Bug::ForgetUnsynced | Bug::SkipFsync => {
            Shape { faults: &[(1_700, 600)], time_limit_ms: 3_200, polls: 0.3, ..FAILOVER }
        }
        // What a follower kept is seen once it leads again.
        Bug::DivergentLogs => FAILOVERS_IN_TURN,
        // For 2 s, a client that queried the successor also queries the returning leader.
        Bug::StaleLeader => Shape {
            faults: &[(700, 2_000), (5_400, 2_000), (10_100, 2_000)],
            time_limit_ms: 14_300,
            ..FAILOVER
        },
        // A late end has to meet a transaction that then fails. The fault holds most producers up, so that it comes last.
        Bug::UnorderedEndTxn => Shape { faults: &[(5_000, 2_200)], time_limit_ms: 7_400, ..STEPS },
        // Transactions have to be aborted, and their consumers to start again from what was committed.
        Bug::OffsetsOutsideTxn => Shape { time_limit_ms: 9_000, ..STEPS },
        // Members that have caught up receive nothing for 8 s.
        Bug::EmptyAnswerKept => {
            Shape { time_limit_ms: 12_000, delivery_ms: Some(3_000), ..GROUP_AT_REST }
        }
        Bug::SequenceTableLost => Shape { polls: 0.2, ..FAILOVER },
        Bug::EarlyRetryDuplicated => Shape { time_limit_ms: 12_500, ..AIMED },
        // Some consumers must still be polling, and not waiting for a send, when the new leader comes.
        Bug::EarlyStableOffset => {
            Shape { time_limit_ms: 12_500, clients: 32, rate: 150.0, polls: 0.7, ..AIMED }
        }
        Bug::RecoverySkipped => Shape { time_limit_ms: 8_500, ..AIMED },
        _ if bug.is_narrow() => match workload {
            "queue" => AIMED,
            "group" => Shape { faults: &[], time_limit_ms: 10_000, ..GROUP },
            _ => Shape { faults: &[], time_limit_ms: 7_000, ..STEPS },
        },
        _ => match workload {
            "group" if at_rest => GROUP_AT_REST,
            "group" => GROUP,
            "admin" => ADMIN,
            "queue" if at_rest => BRIEF,
            "queue" | "list-offsets" => FAILOVER,
            _ => STEPS,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn correct_clusters_have_time_to_go_on_while_a_fault_lasts() {
        for workload in crate::calibrate::Design::workloads() {
            for cell in Cell::clean(workload) {
                for (at, duration) in cell.shape.faults {
                    // Fencing takes 0.8 s, and clients look for the new leader then.
                    assert!(*duration >= 2_000, "{cell:?}");
                    assert!(at + 200 + duration <= cell.shape.time_limit_ms, "{cell:?}");
                }
            }
        }
    }

    #[test]
    fn every_bug_has_cells_whose_faults_fit_into_the_run_and_anomalies_of_the_catalogue() {
        let known: BTreeSet<&str> = perjury_checker::glossary().iter().map(|e| e.name).collect();
        let mut causes = BTreeSet::new();
        for bug in Bug::ALL {
            let cells = Cell::of(bug);
            assert!(!cells.is_empty(), "{bug}");
            for cell in cells {
                let last = cell.shape.faults.last().map_or(0, |(at, duration)| at + 200 + duration);
                assert_eq!(cell.schedule(7).unwrap().len(), cell.faults_per_run(), "{bug}");
                assert!(last <= cell.shape.time_limit_ms, "{bug}: {cell:?}");
                assert_eq!(cell.schedule(7), cell.schedule(7));
                assert_eq!(cell.time_scaled(250).time_limit_ms(), cell.time_limit_ms() * 5 / 2);
            }
            assert!(!bug.anomalies().is_empty(), "{bug}");
            let mut has_own = || matches!(bug.causes()[..], [cause] if causes.insert(cause));
            // Both acknowledge what is not on disk. They differ in the fault that shows it.
            let is_like_forget_unsynced = bug == Bug::SkipFsync;
            assert!(
                bug.is_narrow() || is_like_forget_unsynced || has_own(),
                "{bug} has a cause of its own, unless it is narrow"
            );
            for name in bug.anomalies() {
                assert!(known.contains(name), "{bug}: no anomaly {name}");
            }
        }
    }
}
