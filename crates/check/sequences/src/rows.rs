//! How sequences appear in a history.
//!
//! Each sequence is one process. A step is an operation with the function `request`: the value of its invocation is the [`Step`], and the
//! value of its completion is the [`Answer`]. The rows with the function `sequences` have a [`Note`].

use crate::answer::Answer;
use crate::departure::Rule;
use crate::space::Space;
use crate::step::Step;
use perjury_history::note::{ClusterNote, FaultPhase, Observation};
use perjury_history::{Header, History, Kind, Process};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The function of steps.
pub const STEP_FUNCTION: &str = "request";
/// The function of notes. Their process is the cluster.
pub const NOTE_FUNCTION: &str = "sequences";

/// Whether a history with this header consists of sequences.
#[must_use]
pub fn is_of_sequences(header: &Header) -> bool {
    header.workload.as_deref() == Some("protocol")
}

/// Why a sequence is run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// Its steps are random.
    #[default]
    Explore,
    /// It is a simpler form of one that failed.
    Shrink,
    /// It repeats one whose last step broke this rule, and gives the broker much more time.
    Confirm(Rule),
}

/// What the recorder says besides the steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Note {
    /// What the broker offers. It precedes all sequences.
    Space(Space),
    /// A sequence begins that does not explore.
    Begins {
        /// Its process.
        sequence: u32,
        /// Why it is run.
        purpose: Purpose,
        /// Whether it confirms a failure whose shrinking ran out of time.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_unshrunk: bool,
    },
    /// The failure of an exploring sequence has been tried again on fresh topics, or is like one that has.
    Followed {
        /// Its process.
        sequence: u32,
    },
    /// The time is over, and all sequences have ended.
    Done,
}

#[derive(Debug)]
pub(crate) struct Exchange {
    /// The rows of the invocation and of the completion.
    pub(crate) rows: [usize; 2],
    pub(crate) step: Step,
    pub(crate) answer: Answer,
}

#[derive(Debug, Default)]
pub(crate) struct Sequence {
    pub(crate) purpose: Purpose,
    /// The row that states its purpose.
    pub(crate) row: Option<usize>,
    pub(crate) is_followed: bool,
    pub(crate) is_unshrunk: bool,
    pub(crate) exchanges: Vec<Exchange>,
}

/// A broker that ended during the search, although nobody was restarting it.
#[derive(Debug)]
pub(crate) struct Crash {
    pub(crate) row: usize,
    pub(crate) node: i32,
}

/// All that a history says about its sequences.
#[derive(Debug, Default)]
pub(crate) struct Recording {
    pub(crate) space: Space,
    pub(crate) space_row: Option<usize>,
    pub(crate) sequences: BTreeMap<u32, Sequence>,
    pub(crate) restarts: u64,
    pub(crate) crashes: Vec<Crash>,
    pub(crate) is_done: bool,
    /// The first row that this release cannot read.
    pub(crate) unreadable: Option<usize>,
}

impl Recording {
    pub(crate) fn read(history: &History) -> Recording {
        let (mut all, mut is_restarting) = (Recording::default(), false);
        for row in 0..history.len() {
            let outcome = match (history.process(row), history.f(row).as_str()) {
                (Some(Process::Client(number)), STEP_FUNCTION) => {
                    all.add_step(history, row, number)
                }
                (Some(Process::Cluster), NOTE_FUNCTION) => all.add_note(history, row),
                _ => {
                    all.observe(history, row, &mut is_restarting);
                    Some(())
                }
            };
            all.unreadable = all.unreadable.or(outcome.is_none().then_some(row));
        }
        all
    }

    fn add_step(&mut self, history: &History, row: usize, number: u32) -> Option<()> {
        let Some(end) = history.pair(row).filter(|_| history.kind(row) == Kind::Invoke) else {
            return Some(());
        };
        let (step, answer) = (
            Step::deserialize(history.json(row)?).ok()?,
            Answer::deserialize(history.json(end)?).ok()?,
        );
        self.sequences.entry(number).or_default().exchanges.push(Exchange {
            rows: [row, end],
            step,
            answer,
        });
        Some(())
    }

    fn add_note(&mut self, history: &History, row: usize) -> Option<()> {
        match Note::deserialize(history.json(row)?).ok()? {
            Note::Space(space) => (self.space, self.space_row) = (space, Some(row)),
            Note::Begins { sequence, purpose, is_unshrunk } => {
                self.sequences.insert(
                    sequence,
                    Sequence { purpose, is_unshrunk, row: Some(row), ..Sequence::default() },
                );
            }
            Note::Followed { sequence } => {
                self.sequences.entry(sequence).or_default().is_followed = true
            }
            Note::Done => self.is_done = true,
        }
        Some(())
    }

    fn observe(&mut self, history: &History, row: usize, is_restarting: &mut bool) {
        match history.note(row) {
            Some(perjury_history::Note::Fault(note)) => {
                *is_restarting = note.phase != FaultPhase::Healed;
                self.restarts += u64::from(!*is_restarting);
            }
            Some(perjury_history::Note::Cluster(ClusterNote {
                node: Some(node),
                seen: Observation::NodeDown { exit: Some(_), .. },
                ..
            })) if self.space_row.is_some() && !*is_restarting && !self.is_done => {
                self.crashes.push(Crash { row, node });
            }
            _ => {}
        }
    }
}
