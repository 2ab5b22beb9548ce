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
        /// Whether it confirms a failure that was not shrunk.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_unshrunk: bool,
        /// The signature of the finding whose kept sequence it repeats.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        finding: Option<String>,
    },
    /// A broker has ended by itself, and was started again.
    Crash(Crash),
    /// The failures of a random sequence have been tried again on fresh topics, or are like one that has. Or a kept sequence has been
    /// replayed up to its last step.
    Followed {
        /// Its process.
        sequence: u32,
    },
    /// The time is over, and all sequences have ended.
    Done,
}

/// The end of a broker that nobody was restarting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// The broker.
    pub node: i32,
    /// Such as "exit code 2".
    pub exit: String,
    /// The last lines of its log.
    pub log_tail: Vec<String>,
    /// The sequence that ends a broker by itself, if one was found.
    pub sequence: Option<u32>,
}

impl Crash {
    /// Whether both have ended alike, with the same last line apart from its numbers.
    pub(crate) fn is_like(&self, other: &Crash) -> bool {
        let words = |crash: &Crash| {
            Some(crash.log_tail.last()?.replace(|sign: char| sign.is_ascii_digit(), ""))
        };
        self.exit == other.exit && words(self).is_some() && words(self) == words(other)
    }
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
    /// The signature of the finding whose kept sequence it repeats.
    pub(crate) finding: Option<String>,
    pub(crate) exchanges: Vec<Exchange>,
}

/// All that a history says about its sequences.
#[derive(Debug, Default)]
pub(crate) struct Recording {
    pub(crate) space: Space,
    pub(crate) space_row: Option<usize>,
    pub(crate) sequences: BTreeMap<u32, Sequence>,
    pub(crate) restarts: u64,
    /// The crashes that the recorder has dealt with, each with its row.
    pub(crate) crashes: Vec<(usize, Crash)>,
    /// The first that the observer of the cluster has seen. A run may end before it has dealt with that.
    pub(crate) first_exit: Option<(usize, Crash)>,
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
            Note::Crash(crash) => self.crashes.push((row, crash)),
            Note::Begins { sequence, purpose, is_unshrunk, finding } => {
                self.sequences.insert(
                    sequence,
                    Sequence {
                        purpose,
                        is_unshrunk,
                        finding,
                        row: Some(row),
                        ..Sequence::default()
                    },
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
                self.restarts += u64::from(!*is_restarting && note.witnessed != Some(false));
            }
            Some(perjury_history::Note::Cluster(ClusterNote {
                node: Some(node),
                seen: Observation::NodeDown { exit: Some(exit), .. },
                ..
            })) if self.space_row.is_some() && !*is_restarting && !self.is_done => {
                let crash =
                    Crash { node, exit: exit.to_string(), log_tail: Vec::new(), sequence: None };
                self.first_exit.get_or_insert((row, crash));
            }
            _ => {}
        }
    }
}
