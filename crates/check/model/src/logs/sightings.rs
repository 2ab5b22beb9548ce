//! The last looks at each log: what the final read returned, and when records that share an offset or a value were last polled.

use crate::consumers::positions::is_unanswered;
use crate::records::{KeyIndex, Records, Sign, Slot, kept};
use crate::rows::{Op, Recorder, seeks, sought};
use perjury_history::{Kind, Process, RecordsRef};
use std::collections::BTreeMap;

/// The last poll that returned a value at an offset.
#[derive(Debug, Clone, Copy)]
pub struct Sighting {
    /// The latest invocation of such a poll.
    pub invoked: usize,
    /// The latest completion of one.
    pub row: usize,
}

/// The last looks at one topic-partition.
#[derive(Debug, Default)]
pub struct Sightings {
    /// By slot, whether the final read returned the value. Empty if it returned nothing.
    returned: Vec<bool>,
    /// The lowest and the highest offset that each client of the final read received since it last sought.
    spans: BTreeMap<Option<Process>, (i64, i64)>,
    /// The same before their seeks.
    earlier: Vec<(i64, i64)>,
    /// Whether one of them sought anything but the beginning, or may have received more than the history shows.
    pub has_sought: bool,
    /// Whether the final read returned a record without its offset.
    pub(crate) lacks_offsets: bool,
    /// Whether a client of the final read was moved to the beginning of the log.
    has_rewound: bool,
    /// By slot, whether the value needs an offset to identify its record, or shares one. Empty if none does.
    ambiguous: Vec<bool>,
    /// The sightings of these values by offset.
    placed: BTreeMap<(Slot, i64), Sighting>,
}

impl Sightings {
    /// Those of every topic-partition, by its id. Unless a log has ambiguous values, only the final read is visited.
    pub(crate) fn find(ctx: &Records<'_>) -> Vec<Sightings> {
        let mut all: Vec<Sightings> = Vec::new();
        all.resize_with(ctx.index.keys_len(), Sightings::default);
        for (id, key) in ctx.index.keys() {
            all[id.index()].ambiguous = ambiguous(key);
        }
        let begin = ctx.around.final_read.as_ref().map(|read| read.begin);
        let has_ambiguous = all.iter().any(|one| !one.ambiguous.is_empty());
        let Some(from) = has_ambiguous.then_some(0).or(begin) else { return all };
        let mut known = vec![0; ctx.history.stretches_len()];
        let is_meant = |op: Op| matches!(op, Op::Poll | Op::Txn | Op::Assign) || op.is_seek();
        for row in ctx.history.client_ops(is_meant, Kind::is_completion).filter(|row| *row >= from)
        {
            let invoked = ctx.invoked(row).unwrap_or(row);
            let is_final = begin.is_some_and(|begin| invoked > begin);
            // Later polls show what is there as well, but what the final read has reached is not about their consumers.
            let is_within = is_final
                && ctx
                    .around
                    .final_read
                    .as_ref()
                    .is_some_and(|read| read.end < read.begin || row < read.end);
            // Perjury's consumers do not go on after a poll without an answer.
            let is_adrift = is_final
                && ctx.history.recorder != Recorder::Perjury
                && is_unanswered(ctx.history, row);
            if is_adrift || (is_final && ctx.history.op(row).is_seek()) {
                for (id, _) in ctx.index.keys() {
                    let Some(offset) = is_adrift
                        .then_some(None)
                        .or_else(|| sought(ctx.history, row, &ctx.key(id)))
                    else {
                        continue;
                    };
                    let own = &mut all[id.index()];
                    let span = own.spans.remove(&ctx.history.process(row));
                    own.has_sought |=
                        is_within && (is_adrift || span.is_some() || offset > Some(0));
                    own.earlier.extend(span);
                }
            }
            if ctx.history.op(row) == Op::Assign {
                if is_within && ctx.is_ok(row) && seeks(ctx.history, row) {
                    ctx.index.named(row).iter().for_each(|id| all[id.index()].has_rewound = true);
                }
                continue;
            }
            for group in ctx.history.polled(row) {
                let (own, key) = (&mut all[group.key.index()], ctx.index.key(group.key));
                if is_final {
                    own.note_final(
                        key,
                        (group, kept(&mut known, group, true)),
                        ctx.history.process(row),
                    );
                }
                own.note_ambiguous(key, group, Sighting { invoked, row });
            }
        }
        all
    }

    /// Other clients of the final read have received the first `noted` records.
    fn note_final(
        &mut self,
        key: &KeyIndex,
        (group, noted): (RecordsRef<'_>, usize),
        client: Option<Process>,
    ) {
        self.returned.resize(key.slots().len(), false);

        for (offset, value) in group.iter().skip(noted) {
            self.lacks_offsets |= offset.is_none();
            if let Some(slot) = key.slot_of_record(offset, value) {
                self.returned[slot.at()] = true;
            }
        }
        let (low, high) = self.spans.entry(client).or_insert((i64::MAX, i64::MIN));
        let lowest = group
            .consecutive_from()
            .or_else(|| group.iter().filter_map(|(offset, _)| offset).min());
        if let Some((lowest, highest)) = lowest.zip(group.highest()) {
            (*low, *high) = (lowest.min(*low), highest.max(*high));
        }
    }

    fn note_ambiguous(&mut self, key: &KeyIndex, group: RecordsRef<'_>, now: Sighting) {
        if self.ambiguous.is_empty() {
            return;
        }
        for (offset, value) in group.iter() {
            let slot = key.slot_of_record(offset, value).filter(|slot| self.ambiguous[slot.at()]);
            if let Some(at) = slot.zip(offset) {
                let last = self.placed.entry(at).or_insert(now);
                *last = Sighting { invoked: last.invoked.max(now.invoked), row: now.row };
            }
        }
    }

    /// Whether the final read returned this value, at any offset.
    pub fn returned(&self, slot: Slot) -> bool {
        self.returned.get(slot.at()) == Some(&true)
    }

    /// Whether one client of the final read came by this offset.
    pub(crate) fn came_by(&self, offset: i64) -> bool {
        self.spans.values().chain(&self.earlier).any(|(low, high)| (*low..=*high).contains(&offset))
    }

    /// The lowest and the highest offset that the final read returned.
    pub fn span(&self) -> Option<(i64, i64)> {
        let spans =
            self.spans.values().chain(&self.earlier).copied().filter(|(low, high)| low <= high);
        spans.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
    }

    /// Whether the final read began at the beginning of the log, and went on from there.
    pub(crate) fn began_at_start(&self) -> bool {
        (self.has_rewound || self.came_by(0)) && !self.has_sought
    }

    /// Whether the value is at several offsets, shares its offset with another, or was sent several times.
    pub(crate) fn is_ambiguous(&self, slot: Slot) -> bool {
        self.ambiguous.get(slot.at()) == Some(&true)
    }

    /// The last poll that returned this ambiguous value at this offset.
    pub fn at(&self, slot: Slot, offset: i64) -> Option<Sighting> {
        self.placed.get(&(slot, offset)).copied()
    }
}

/// See [`Sightings::is_ambiguous`].
fn ambiguous(key: &KeyIndex) -> Vec<bool> {
    if key.is_plain() && key.slots_with(Sign::Repeated).len() == 0 {
        return Vec::new();
    }
    let mut all = vec![false; key.slots().len()];
    let sharing = key.conflicts().flat_map(|(_, slots)| slots).map(|slot| Slot(*slot));
    for slot in sharing.chain(key.duplicated()).chain(key.slots_with(Sign::Repeated)) {
        all[slot.at()] = true;
    }
    all
}
