//! What brokers and clients wrote into their own logs.

use super::operations::Operations;
use perjury_history::note::{ClusterNote, Observation};
use perjury_history::{Note, Process, StoredEpoch};

/// A producer logged that it began a new epoch.
#[derive(Debug)]
pub struct NewEpoch {
    /// The process whose producer it is.
    pub producer: u32,
    /// Why, if it logged that.
    pub reason: Option<String>,
    /// The line of its log.
    pub line: String,
}

impl Operations<'_> {
    fn cluster_note(&self, row: usize) -> Option<ClusterNote> {
        if let Note::Cluster(note) = self.note(row)? { Some(note) } else { None }
    }

    /// When the line of a broker's log in this row was read, and that line.
    pub fn logged_line(&self, row: usize) -> Option<(Option<u64>, String)> {
        let ClusterNote { at, seen, .. } = self.cluster_note(row)?;
        match seen {
            Observation::Replica(said) => Some((at, said.line)),
            Observation::TopicDiscarded { line, .. } => Some((at, line)),
            _ => None,
        }
    }

    /// The new epoch of a producer that this row records.
    pub fn new_epoch(&self, row: usize) -> Option<NewEpoch> {
        match self.cluster_note(row)?.seen {
            Observation::ProducerEpoch { producer, reason, line } => {
                Some(NewEpoch { producer, reason, line })
            }
            _ => None,
        }
    }

    /// The epochs of producers in the segments of this broker, those that were read last first.
    pub fn stored_epochs(&self, node: i32) -> impl Iterator<Item = StoredEpoch> {
        // Segments are read after the clients have ended.
        let is_note = |row: &usize| !matches!(self.process(*row), Some(Process::Client(_)));
        (0..self.len()).rev().take_while(is_note).filter_map(move |row| {
            match self.cluster_note(row)? {
                ClusterNote { node: of, seen: Observation::StoredEpoch(stored), .. }
                    if of == Some(node) =>
                {
                    Some(stored)
                }
                _ => None,
            }
        })
    }
}
