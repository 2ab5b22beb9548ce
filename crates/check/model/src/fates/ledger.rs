//! The fate of every acknowledged record, whatever the contract says of it.
//!
//! A record is one acknowledged send. The first of these that applies is its fate:
//! 1. *present* if the final read returned it;
//! 2. *lost* if a watch has found its topic gone, or if reads prove that (see `fates::losses`, `fates::passed_over` and `fates::last_values`);
//! 3. if the log was seen to start after it: *removed* if retention, compaction or a deletion allowed that by then, else *lost*. A watch
//!    goes by the retention that it began with;
//! 4. *removed* if a client asked to delete its topic, or to delete it and the final read does not show the log starting before it;
//! 5. if the final read came by its offset, or read the whole log: *removed* if compaction allows that, else *lost*;
//! 6. in a history without a final read, by the last look at its offset: *present*, *lost* if another record took its place, or
//!    *removed* if reads passed it and compaction allows that;
//! 7. *undetermined*.
//!
//! Damage counts on the same conditions as the cases of a rule: the history has its premises, and no execution of Kafka does without it.
//! Each lost record says what shows its loss, and a rule reports it by that.

use super::layer::Losses;
use super::losses;
use super::passed_over::Class;
use super::reads::{Fate, Log, Proof, Proved, Record};
use crate::executions::search::Opinion;
use crate::logs::scope::{Reach, Scope};
use crate::logs::terms::Terms;
use crate::options::Contract;
use crate::records::{OF_COPIES, OF_LOSS, Records, Sign, Slot};
use crate::rows::{Op, is_partly_answered};
use crate::settings::risks::Rows;
use perjury_history::{Acks, KeyId, Kind, MopRef};
use perjury_report::ledger::{FateOffsets, Fates, OffsetRanges, PartitionLedger, Spans};
use rustc_hash::{FxHashMap, FxHashSet};
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// A record that is lost or duplicated.
#[derive(Debug, Clone, Copy)]
pub struct Damaged {
    /// The row of its acknowledgement.
    pub writer: usize,
    /// Whether a consumer had received it.
    pub was_read: bool,
    /// Its value.
    pub slot: Slot,
    /// The lowest offset at which it is known.
    pub offset: Option<i64>,
    /// What was promised from its send until the damage was seen.
    pub terms: Terms,
    /// A duplicate has none.
    pub proof: Option<Proof>,
}

/// The fates of the records of one topic-partition.
#[derive(Debug)]
pub struct KeyFates {
    /// The topic-partition.
    pub id: KeyId,
    /// Its page of the ledger.
    pub ledger: PartitionLedger,
    /// The lost records.
    pub lost: Vec<Damaged>,
    /// The duplicated records.
    pub duplicated: Vec<Damaged>,
    /// Whether some of that damage would break a promise.
    accuses: bool,
    /// The values that nobody read and that are lost or removed, so that nobody ever will.
    gone_unread: FxHashSet<Slot>,
}

impl KeyFates {
    /// The acknowledged values that are still to be read.
    pub fn unseen<'a>(&'a self, ctx: &'a Records<'_>) -> impl Iterator<Item = Slot> + 'a {
        let key = ctx.index.key(self.id);
        let counts_all = ctx.options.contract == Contract::Jepsen;
        key.slots_with(Sign::Unread).filter(move |slot| {
            key.was_sent(*slot, Kind::Ok) && (counts_all || !self.gone_unread.contains(slot))
        })
    }
}

/// The offsets of a topic-partition's records.
#[derive(Debug, Default)]
struct Offsets {
    /// By [`Fate`].
    by_fate: [Spans; 4],
    copies: Spans,
}

impl From<Offsets> for FateOffsets {
    fn from(Offsets { by_fate, copies }: Offsets) -> Self {
        let [present, lost, removed, undetermined] = by_fate.map(OffsetRanges::from);
        FateOffsets { present, lost, removed, undetermined, duplicated: copies.into() }
    }
}

/// The sends that the tables do not tell apart: those of repeated values, and those to a recreated topic.
#[derive(Debug, Default)]
struct Irregular {
    acknowledged: Vec<Record>,
    /// How many sends of each repeated value may have written a record.
    attempts: BTreeMap<Slot, usize>,
    /// How many records were acknowledged for a recreated topic. Its offsets belong to several logs.
    recreated: u64,
}

/// The fates of all records, in the order of the topic-partitions' ids.
pub(crate) fn find(ctx: &Losses<'_>) -> Vec<KeyFates> {
    let (irregular, proved) = (irregular(ctx), proved_lost(ctx));
    let account = |id: KeyId, is_explained: bool| {
        let log = Log {
            ctx,
            id,
            key: ctx.index.key(id),
            name: ctx.key(id),
            read: ctx.around.final_read.as_ref(),
            seen: ctx.sightings(id),
            proved: &proved,
            starts: ctx.beginnings().rising(id),
            furthest: OnceCell::new(),
            is_settled: Default::default(),
            is_topic_deleted: ctx.around.is_deleted(ctx.history.key(id))
                && ctx.sightings(id).span().is_none(),
            is_explained,
        };
        log.account(&irregular[id.index()])
    };
    let mut all = ctx.index.map_keys(ctx.options.threads, |id, _| account(id, false));
    let opinions = ctx.opinions(all.iter().filter(|one| one.accuses).map(|one| one.id).collect());
    for one in all.iter_mut().filter(|one| one.accuses) {
        if let Some(Opinion::Explained { is_cut: false, .. }) = opinions.get(&one.id) {
            *one = account(one.id, true);
        }
    }
    all
}

fn proved_lost(ctx: &Losses<'_>) -> Proved {
    // Jepsen also calls a record lost that lies before the offset where a consumer began.
    let passed = match ctx.options.contract {
        Contract::Kafka => ctx.lost().to_vec(),
        Contract::Jepsen => losses::lost(ctx, Contract::Kafka),
    };
    // A tail that had to last is in doubt only if an open transaction may hide it.
    let is_hidden = |id: KeyId, slot: Slot| {
        let key = ctx.index.key(id);
        let is_durable = |writer: usize| ctx.promises.durable(ctx.acks(writer));
        key.first_read(slot).is_some() || key.writer(slot).is_some_and(is_durable)
    };
    let tails = ctx
        .lost_tails()
        .iter()
        .filter(|(id, slot, _, excuse)| excuse.is_none() || !is_hidden(*id, *slot));
    let truncated = ctx.passed().iter().filter(|passed| passed.class == Class::Truncated);
    let truncated = truncated.map(|one| ((one.key, one.slot, None), Proof::Reads(Some(one.poll))));
    let tails = tails.map(|(id, slot, ..)| ((*id, *slot, None), Proof::Reads(None)));
    let passed = passed.iter().map(|lost| ((lost.key, lost.slot, None), Proof::Reads(lost.missed)));
    let last = ctx.lost_last_values().iter().map(|lost| {
        let offset =
            lost.last.offset.filter(|_| ctx.index.key(lost.id).was_sent_again(lost.last.slot));
        ((lost.id, lost.last.slot, offset), Proof::LastValue)
    });
    truncated.chain(tails).chain(passed).chain(last).collect()
}

/// The irregular sends of every topic-partition, by its id. Most histories have none, and their rows are not visited.
fn irregular(ctx: &Losses<'_>) -> Vec<Irregular> {
    let mut all: Vec<Irregular> = Vec::new();
    all.resize_with(ctx.index.keys_len(), Irregular::default);
    let is_recreated = |id: KeyId| ctx.around.is_recreated(&ctx.key(id));
    let recreated: FxHashSet<KeyId> =
        ctx.index.keys().map(|(id, _)| id).filter(|id| is_recreated(*id)).collect();
    let has_repeats = ctx.index.keys().any(|(_, key)| key.slots_with(Sign::Repeated).len() > 0);
    if recreated.is_empty() && !has_repeats {
        return all;
    }
    for writer in ctx.history.last_rows(Op::writes) {
        let kind = ctx.history.kind(writer);
        let is_partly = is_partly_answered(ctx.history, writer);
        for mop in ctx.history.mops(writer) {
            let MopRef::Send { key: id, value, offset, done } = mop else { continue };
            let is_acknowledged = kind == Kind::Ok && (done || !is_partly);
            let (own, key) = (&mut all[id.index()], ctx.index.key(id));
            own.recreated += u64::from(is_acknowledged && recreated.contains(&id));
            let Some(slot) =
                key.slot_of_record(offset, value).filter(|slot| key.was_sent_again(*slot))
            else {
                continue;
            };
            *own.attempts.entry(slot).or_default() += 1;
            if is_acknowledged {
                let offset = key.own_offset(slot, offset);
                own.acknowledged.push(Record { slot, offset, writer, is_shared: true });
            }
        }
    }
    all
}

impl Log<'_> {
    fn account(&self, irregular: &Irregular) -> KeyFates {
        let mut page = Page::default();
        page.fates.acknowledged = irregular.recreated;
        page.fates.undetermined = irregular.recreated;
        for record in self.unique_records() {
            let fate = self.fate(record, self.is_there(record));
            self.enter(&mut page, record, fate, self.key.was_polled(record.slot));
            if fate == Fate::Present && self.seen.is_ambiguous(record.slot) {
                let copies = self.copies(record.slot);
                let is_own = self.key.has_older(record.slot)
                    || !self.ctx.was_written_again(self.key, record.slot);
                if copies.len() > 1 && is_own {
                    self.enter_copies(&mut page, &[record], &copies);
                }
            }
        }
        let mut shared = irregular.acknowledged.clone();
        // If there are too few copies, the missing ones are those that were allowed to get lost.
        shared.sort_by_key(|record| {
            (record.slot, record.offset.is_none().then(|| !self.ctx.lasts(record.writer)))
        });
        for records in shared.chunk_by(|one, other| one.slot == other.slot) {
            let attempts = irregular.attempts.get(&records[0].slot).copied().unwrap_or(0);
            self.account_shared(&mut page, records, attempts);
        }
        page.close(self.id, self.name.clone())
    }

    /// The acknowledged records whose value identifies them: in the order of offsets, and then those without one.
    fn unique_records(&self) -> impl Iterator<Item = Record> {
        let key = self.key;
        let picked = (0u32..).zip(key.picked());
        let others =
            key.conflicts().flat_map(|(at, slots)| slots[1..].iter().map(move |s| (at, Slot(*s))));
        let is_first = move |(at, slot): &(u32, Slot)| {
            key.first_and_last(*slot).is_some_and(|(first, _)| first == *at)
        };
        let placed = picked.chain(others).filter(is_first);
        let placed = placed.map(move |(at, slot)| (slot, Some(key.offset_at(at))));
        let unplaced = key.slots().filter(move |slot| key.first_and_last(*slot).is_none());
        placed.chain(unplaced.map(|slot| (slot, None))).filter_map(move |(slot, offset)| {
            let is_meant = key.was_sent(slot, Kind::Ok) && !key.was_sent_again(slot);
            let writer = key.writer(slot).filter(|_| is_meant)?;
            // A record that is older than the history may have the same value.
            let offset = offset.filter(|offset| !key.is_older(*offset)).or_else(|| {
                let offsets = key.places(slot).into_iter().map(|at| key.offset_at(at));
                offsets.into_iter().find(|offset| !key.is_older(*offset))
            });
            Some(Record { slot, offset, writer, is_shared: false })
        })
    }

    /// The records of one repeated value, those with an offset first. One without an offset takes a copy that no other has.
    fn account_shared(&self, page: &mut Page, records: &[Record], attempts: usize) {
        let slot = records[0].slot;
        let copies = self.copies(slot);
        let (mut taken, mut present) = (FxHashSet::default(), Vec::new());
        // Sends that were told the same offset look alike there. The one that stays is a durable one, or else the last.
        let mut owners: FxHashMap<i64, (bool, usize)> = FxHashMap::default();
        for (offset, writer) in records.iter().filter_map(|one| Some((one.offset?, one.writer))) {
            let own = (self.ctx.promises.durable(self.ctx.acks(writer)), writer);
            owners.entry(offset).and_modify(|owner| *owner = own.max(*owner)).or_insert(own);
        }
        for record in records {
            let is_owner = |offset: i64| owners[&offset].1 == record.writer;
            let is_there = match record.offset {
                Some(offset) => {
                    is_owner(offset)
                        && copies.binary_search(&offset).is_ok()
                        && taken.insert(offset)
                }
                None => present.len() < copies.len(),
            };
            let fate = self.fate(*record, is_there);
            present.extend((fate == Fate::Present).then_some(*record));
            let was_read =
                record.offset.is_some_and(|at| is_owner(at) && self.seen.at(slot, at).is_some());
            self.enter(page, *record, fate, was_read);
        }
        // A send without a partition may have written a copy.
        if !self.key.was_sent_unplaced(slot) {
            let own = self.key.own_places(slot).into_iter().map(|place| self.key.offset_at(place));
            let own = own.filter(|offset| copies.binary_search(offset).is_ok()).count();
            let surplus = own.saturating_sub(attempts).min(present.len());
            self.enter_copies(page, &present[..surplus], &copies);
        }
    }

    fn damaged(&self, record: Record, was_read: bool, proof: Option<Proof>) -> Damaged {
        let (ctx, Record { slot, offset, writer, .. }) = (self.ctx, record);
        let seen = match proof {
            Some(Proof::Reads(by)) => by,
            Some(Proof::Start(start)) => Some(start.row),
            Some(Proof::LastValue | Proof::Replaced | Proof::FinalRead) => None,
            Some(Proof::Topic | Proof::Shortened(_)) => None,
            None => self.key.read_beyond(slot),
        };
        let rows = Rows { first: ctx.began(writer), last: seen.unwrap_or(usize::MAX).max(writer) };
        let was_replicated = || ctx.was_replicated(writer, was_read);
        let reach = match proof {
            Some(Proof::Reads(Some(_)) | Proof::Replaced) => Reach::Record,
            Some(Proof::Reads(None) | Proof::FinalRead) => {
                Reach::Record.if_replicated(was_replicated())
            }
            Some(Proof::LastValue) => Reach::Log.if_replicated(was_replicated()),
            Some(Proof::Start(start)) => Reach::of_start(ctx, self.key, start),
            Some(Proof::Topic | Proof::Shortened(_)) | None => Reach::Log,
        };
        let scope = Scope { offset, reach, ..Scope::whole(Some(self.id), rows) };
        Damaged { writer, was_read, slot, offset, terms: ctx.terms(&[writer], scope), proof }
    }

    #[inline]
    fn enter(&self, page: &mut Page, record: Record, mut fate: Fate, was_read: bool) {
        if let Fate::Lost(proof) = fate {
            let lost = self.damaged(record, was_read, Some(proof));
            if self.counts(page, &lost) { page.lost.push(lost) } else { fate = Fate::Undetermined }
        }
        page.enter(record, fate, was_read);
        if matches!(fate, Fate::Lost(_) | Fate::Removed)
            && self.key.first_read(record.slot).is_none()
        {
            page.gone_unread.insert(record.slot);
        }
    }

    /// These present records are duplicated, and their value is at these offsets.
    fn enter_copies(&self, page: &mut Page, records: &[Record], offsets: &[i64]) {
        let mut all =
            Vec::from_iter(records.iter().map(|record| self.damaged(*record, true, None)));
        all.retain(|one| self.counts(page, one));
        offsets
            .iter()
            .filter(|_| !all.is_empty())
            .for_each(|offset| page.offsets.copies.add(*offset));
        page.fates.duplicated += all.len() as u64;
        page.duplicated.extend(all);
    }

    /// Whether the history proves this damage.
    fn counts(&self, page: &mut Page, damaged: &Damaged) -> bool {
        let (ctx, promises, writer) = (self.ctx, self.ctx.promises, damaged.writer);
        // An acknowledged send may have been aborted, or have gone to a member of a share group who is not in the history.
        let is_shown = match damaged.proof {
            Some(Proof::LastValue)
                if ctx.clock_doubt.is_some()
                    && !ctx.clocks.are_of_one(
                        ctx.history,
                        self.read.map(|read| read.begin).into_iter().chain([writer]),
                    ) =>
            {
                false
            }
            Some(_) => !promises.aborts_apart && !promises.shares && ctx.lacking(OF_LOSS).is_none(),
            None => ctx.lacking(OF_COPIES).is_none(),
        };
        let accuses = match damaged.proof {
            // The specification lets a copy that nobody saw supersede a record.
            Some(Proof::LastValue) => false,
            // It has no move for the first, and the second is legal.
            Some(Proof::Topic | Proof::Shortened(_)) => false,
            Some(_) => {
                promises.durable(if damaged.was_read { Some(Acks::All) } else { ctx.acks(writer) })
            }
            None => promises.writes_once(ctx.history, writer) && !promises.unclean(),
        };
        page.accuses |= is_shown && accuses;
        is_shown && !(accuses && self.is_explained)
    }
}

/// The ledger of one topic-partition while it is written.
#[derive(Default)]
struct Page {
    accuses: bool,
    fates: Fates,
    offsets: Offsets,
    lost: Vec<Damaged>,
    duplicated: Vec<Damaged>,
    gone_unread: FxHashSet<Slot>,
}

impl Page {
    fn enter(&mut self, record: Record, fate: Fate, was_read: bool) {
        self.fates.acknowledged += 1;
        let Fates { present, lost, removed, undetermined, lost_after_read, .. } = &mut self.fates;
        let (at, count) = match fate {
            Fate::Present => (0, present),
            Fate::Lost(_) => {
                *lost_after_read += u64::from(was_read);
                (1, lost)
            }
            Fate::Removed => (2, removed),
            Fate::Undetermined => (3, undetermined),
        };
        *count += 1;
        if let Some(offset) = record.offset {
            self.offsets.by_fate[at].add(offset);
        }
    }

    fn close(self, id: KeyId, key: String) -> KeyFates {
        let Page { accuses, fates, offsets, lost, duplicated, gone_unread } = self;
        let ledger = PartitionLedger { key, fates, offsets: offsets.into() };
        KeyFates { id, accuses, ledger, lost, duplicated, gone_unread }
    }
}
