//! The first look at a piece of a history: all that the plan needs of it.

use super::project::operation;
use super::runs::Runs;
use crate::observations::{self, Bearing, ByExtra, Details, Op, Recording, each_key, has_data};
use crate::options::Options;
use crate::rules;
use perjury_app_checker::Application;
use perjury_history::formats::times;
use perjury_history::note::{Note, RunNote};
use perjury_history::printed::Sides;
use perjury_history::{Event, Header, History, KeyId, Kind, MopRef, Process, Scalar, errors};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// About how many bytes a check takes for an operation, a send, the records of one key in one poll, a record, and its details.
const OPERATION_BYTES: u64 = 110;
const SEND_BYTES: u64 = 40;
const GROUP_BYTES: u64 = 16;
const RECORD_BYTES: u64 = 70;
const DETAILS_BYTES: u64 = 130;

/// Of how many of the first clients of a piece, and of how many that may go on, the topic-partitions are listed. A client that spans
/// pieces without being listed goes to all shards.
const FIRST_CLIENTS_MAX: usize = 128;
const LASTING_CLIENTS_MAX: usize = 4096;

/// A client that other pieces may have too.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Client {
    pub(super) process: u32,
    pub(super) bearing: Bearing,
    /// What it sends to, polls or assigns.
    pub(super) keys: BTreeSet<Scalar>,
    /// The memory for its operations, except plain sends.
    pub(super) bytes: u64,
}

/// A topic-partition within one piece.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Partition {
    pub(super) key: Scalar,
    /// The memory for its records and its plain sends.
    pub(super) bytes: u64,
}

/// What a [`Planner`](super::Planner) needs of one piece of a history.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Outline {
    pub(super) header: Header,
    pub(super) torn: Option<u64>,
    pub(super) events: usize,
    /// Why the history cannot be divided, if this piece shows that.
    pub(super) obstacle: Option<String>,
    /// The times of the first and the last row.
    pub(super) times: Option<(i64, i64)>,
    /// The steps of faults, and the stalls of the recorder.
    pub(super) notes: Vec<Event>,
    /// In the order of their first appearance.
    pub(super) partitions: Vec<Partition>,
    pub(super) details: Details,
    pub(super) bearing: Bearing,
    /// Each process, and whether its last operation has an unknown outcome.
    pub(super) processes: Vec<(u32, bool)>,
    /// The processes and functions of the operations that began before the piece, and of those that do not end in it.
    pub(super) begun: Vec<(u32, String)>,
    pub(super) unended: Vec<(u32, String)>,
    pub(super) clients: Vec<Client>,
    /// The memory for the operations of all clients, except plain sends.
    pub(super) bytes: u64,
}

pub(super) const MALFORMED: &str = "its invocations and completions do not alternate";
pub(super) const UNTIMED: &str = "its times are missing or go back";

impl Outline {
    /// Looks at a piece. [`History::first`] must say where it begins.
    pub fn of(piece: &History) -> Self {
        let (history, around) = observations::read(piece, &Options::default());
        let mut outline = Outline {
            header: piece.header.clone(),
            torn: piece.torn.then_some(piece.torn_bytes),
            events: piece.len(),
            ..Outline::default()
        };
        let header = &piece.header;
        let is_other = Application::of(header).is_some()
            || Sides::of(header).is_some()
            || perjury_sequences::is_of_sequences(header);
        // Such a note could not be read back as an event.
        let has_misnamed_note = piece.other_rows().any(|row| history.op(row).is_ordinary());
        let obstacles = [
            (is_other, "it is no recording of Kafka's clients"),
            (rules::need_whole(&history), "some of its rules have to see all of it"),
            (header.shard.is_some() || history.is_shrunk(), super::plan::INCOMPLETE),
            (!piece.is_timed(), UNTIMED),
            (
                piece.first() == 0 && !times::is_in_nanoseconds(piece),
                "its times may not be nanoseconds",
            ),
            (
                errors::doubtful_failures(piece, history.claims).next().is_some(),
                "operations failed in it with errors of unknown meaning",
            ),
            (has_misnamed_note, "a fault in it is named like an operation of clients"),
            (
                history.has_op(|op| op == Op::DeleteTopics) || !around.recreated.is_empty(),
                "topics are deleted in it",
            ),
            (piece.f_of(u8::MAX).is_some() || outline.pair(piece).is_none(), MALFORMED),
        ];
        outline.obstacle = obstacles.into_iter().find(|(is, _)| *is).map(|(_, why)| why.to_owned());
        if outline.obstacle.is_none() && !piece.is_empty() {
            outline.times = piece.time(0).zip(piece.latest());
            let is_kept = |row: &usize| {
                matches!(
                    piece.note(*row),
                    Some(Note::Fault(_) | Note::Run(RunNote::Stalled { .. }))
                )
            };
            outline.notes =
                piece.other_rows().filter(is_kept).map(|row| piece.event(row)).collect();
            outline.weigh(&history);
        }
        outline
    }

    /// Notes how each process begins and ends. Returns nothing if it does not invoke and complete in turn in between.
    fn pair(&mut self, piece: &History) -> Option<()> {
        let mut lives = Vec::from_iter(piece.lifetimes());
        lives.sort_unstable_by_key(|(_, rows)| *rows.start());
        for (process, rows) in lives {
            let Process::Client(process) = process else { return None };
            let (first, last) = rows.into_inner();
            let named = |row: usize| (process, piece.f(row).as_str().to_owned());
            self.begun.extend(piece.kind(first).is_completion().then(|| named(first)));
            self.unended.extend((piece.kind(last) == Kind::Invoke).then(|| named(last)));
            self.processes.push((process, piece.kind(last) == Kind::Info));
        }
        let mut unpaired = 0;
        for row in piece.client_rows(|_| true, |_| true) {
            piece.process(row)?;
            let other = piece.pair(row).unwrap_or(row);
            (piece.f_id(other) == piece.f_id(row)).then_some(())?;
            unpaired += usize::from(other == row);
        }
        let unknown = piece.client_rows(|_| true, |kind| kind == Kind::Info).count();
        let retired = self.processes.iter().filter(|(_, is_retired)| *is_retired).count();
        (unpaired == self.begun.len() + self.unended.len() && unknown == retired).then_some(())
    }

    /// Finds who uses which topic-partitions, and how much memory each takes.
    fn weigh(&mut self, history: &Recording<'_>) {
        let mut tallies = self.tally(history);
        let lasting =
            self.processes.iter().filter(|(_, is_retired)| !is_retired).take(LASTING_CLIENTS_MAX);
        let listed = self.processes.iter().take(FIRST_CLIENTS_MAX).chain(lasting);
        let listed: BTreeSet<u32> = listed.map(|(process, _)| *process).collect();
        let places: FxHashMap<Option<Process>, usize> =
            listed.iter().map(|process| Some(Process::Client(*process))).zip(0..).collect();
        self.clients =
            listed.into_iter().map(|process| Client { process, ..Client::default() }).collect();
        let mut used = vec![BTreeSet::<KeyId>::new(); self.clients.len()];

        let traits = ByExtra::traits(history);
        let each_extra =
            (history.extras_weight() / history.rows_with_extra().count().max(1)) as u64;
        for row in history.last_rows(|_| true) {
            let bearing = traits.of_operation(history, row).bearing;
            let rows = || operation(history, row);
            let mut bytes = OPERATION_BYTES
                + each_extra * rows().filter_map(|row| history.extra_id(row)).count() as u64;
            if bearing == Bearing::Records {
                let each =
                    std::mem::take(&mut bytes).div_ceil(history.mops(row).len().max(1) as u64);
                each_key(history, row, |key| tallies[key.index()].bytes += each);
            }
            self.bearing = self.bearing.max(bearing);
            self.bytes += bytes;
            let Some(&place) = places.get(&history.process(row)) else { continue };
            let client = &mut self.clients[place];
            (client.bearing, client.bytes) = (client.bearing.max(bearing), client.bytes + bytes);

            for row in rows() {
                each_key(history, row, |key| _ = used[place].insert(key));
                if !has_data(history.f(row)) {
                    client.keys.extend(history.keys_of(row).unwrap_or_default().iter().cloned());
                }
            }
        }
        for (client, used) in self.clients.iter_mut().zip(used) {
            client.keys.extend(used.into_iter().map(|id| history.key(id).clone()));
        }
        let used = (0..).map(KeyId).zip(tallies).filter(|(_, tally)| tally.bytes > 0);
        self.partitions = used.map(|(id, tally)| tally.partition(history.key(id))).collect();
    }

    /// Counts the sends and the records of each key.
    fn tally(&mut self, history: &Recording<'_>) -> Vec<Tally> {
        let mut all = vec![Tally::default(); history.keys_len()];
        for row in 0..history.len() {
            for mop in history.mops(row) {
                let MopRef::Send { key, done, .. } = mop else { continue };
                let tally = &mut all[key.index()];
                (tally.bytes, tally.sent) =
                    (tally.bytes + SEND_BYTES / 2, tally.sent + u64::from(done));
            }
        }
        history.all_polled().for_each(|group| all[group.key.index()].bytes += GROUP_BYTES);
        if history.record_metas().next().is_some() {
            for records in Runs::of(history.all_polled()).with_others() {
                let details = records.with_metas().filter_map(|(.., meta)| meta.map(Details::from));
                self.details = details.fold(self.details, Details::and);
                all[records.key.index()].has_details = true;
            }
        }
        all
    }
}

/// A [`Partition`] while it is counted.
#[derive(Debug, Clone, Default)]
struct Tally {
    bytes: u64,
    /// A record takes memory once, however often it is polled.
    sent: u64,
    has_details: bool,
}

impl Tally {
    fn partition(self, key: &Scalar) -> Partition {
        let each = RECORD_BYTES + DETAILS_BYTES * u64::from(self.has_details);
        Partition { key: key.clone(), bytes: self.bytes + each * self.sent }
    }
}
