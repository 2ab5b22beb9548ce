//! Acknowledged records that are gone from their logs: those that reads went past, and those that a final read shows to be
//! missing from the end.

use super::passed_over::cover;
use crate::cold::Order;
use crate::consumers::walk::{Gap, Start};
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::logs::Logs;
use crate::logs::ends::{reaches_target, sees_all};
use crate::logs::short_logs::behind_a_transaction;
use crate::options::Contract;
use crate::points::{Points, by_name, figure};
use crate::records::{KeyIndex, NONE, Sign, Slot};
use crate::rows::{Ends, Field, FinalRead, HIGH_WATERMARK, Recorder};
use perjury_history::{Acks, KeyId, Kind, MopRef, Process};
use perjury_spec::moves::PARTIAL_SEND;
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// One lost value.
#[derive(Debug, Clone, Copy)]
pub struct Lost {
    /// The topic-partition.
    pub key: KeyId,
    /// The value.
    pub slot: Slot,
    /// The completion that sent it.
    pub writer: usize,
    /// The poll that came by its offset, if it has one.
    pub missed: Option<usize>,
}

/// Why a record of the operation that ended in this row may be lost.
pub fn excuse(ctx: &Logs<'_>, writer: usize) -> Option<Excuse> {
    let is_whole = ctx.is_ok(writer) || ctx.promises.atomic(ctx.history.op(writer));
    ctx.promises
        .loss(ctx.acks(writer))
        .or_else(|| (!is_whole).then(|| Excuse::by(&[&PARTIAL_SEND], Event::Operation(writer))))
}

/// The highest index that ok reads of a key reached, and the value there.
pub fn bound(key: &KeyIndex) -> Option<(u32, Slot)> {
    let is_read = |slot: &Slot| key.first_read(*slot).is_some();
    if key.is_plain() {
        let mut places = (0..u32::try_from(key.len()).ok()?).rev();
        return places
            .find_map(|place| Some(key.picked_at(place)).filter(is_read).map(|s| (place, s)));
    }
    let read = key.slots().filter(is_read);
    read.filter_map(|s| Some((key.first_and_last(s)?.0, s))).max()
}

/// Adjacent offsets that were all read, with nothing between them.
#[derive(Debug, Clone, Copy)]
struct Stretch {
    /// The first acknowledgement of one of these records; 0 if they are at the beginning of the log.
    opened: usize,
    /// The last invocation that sent one of them.
    closed: usize,
}

/// The stretches of a log. Offsets are assigned in order: a record that was sent after one of a stretch had been acknowledged, and
/// acknowledged before another of it was sent, would have to be in between.
fn stretches(ctx: &Logs<'_>, id: KeyId, key: &KeyIndex) -> Points<(), 2> {
    let bridges = ctx.walk.bridges.get(id.index()).map(Vec::as_slice).unwrap_or_default();
    let mut all: Vec<Stretch> = Vec::new();
    let mut next = None;
    for (place, slot) in (0u32..).zip(key.picked()) {
        let offset = key.offset_at(place);
        if key.first_read(slot).is_none() {
            next = None;
            continue;
        }
        let is_next = bridges.get(place as usize).copied().unwrap_or(false);
        if next != Some(offset) && !(is_next && next.is_some()) {
            let opened = if offset == 0 || (is_next && place == 0 && !ctx.is_removing) {
                0
            } else {
                usize::MAX
            };
            all.push(Stretch { opened, closed: 0 });
        }
        next = offset.checked_add(1);
        if let Some(stretch) = all.last_mut().filter(|_| !ctx.was_written_again(key, slot)) {
            let acknowledged = key.writer(slot).filter(|w| ctx.is_ok(*w) && !key.is_loose(slot));
            stretch.opened = stretch.opened.min(acknowledged.unwrap_or(usize::MAX));
            stretch.closed = stretch.closed.max(key.sent_at(slot).unwrap_or(0));
        }
    }
    let senders = key.slots().filter_map(|slot| key.sent_at(slot));
    let is_ordered = ctx.clocks.agree(ctx.history, senders);
    all.retain(|stretch| is_ordered && stretch.opened < stretch.closed);
    all.iter().map(|stretch| ([figure(stretch.opened), figure(stretch.closed)], ())).collect()
}

/// For each run of offsets that were all read or passed, and each producer, the rows of its first and last acknowledgement of one of them;
/// the first is 0 at the beginning of the log. Kafka's tools print no invocations, but a producer gets acknowledgements in the order of its
/// records: one acknowledged in between would have to be in that run.
fn turns(ctx: &Logs<'_>, id: KeyId, key: &KeyIndex) -> BTreeMap<u32, Points<(), 2>> {
    let bridges = ctx.walk.bridges.get(id.index()).map(Vec::as_slice).unwrap_or_default();
    let mut all: BTreeMap<(u32, i64), (usize, usize)> = BTreeMap::new();
    let (mut begin, mut next) = (0, None::<u32>);
    for (place, slot) in
        (0u32..).zip(key.picked()).filter(|(_, slot)| key.first_read(*slot).is_some())
    {
        let offset = key.offset_at(place);
        // A record that was not acknowledged at its offset may be the missing one. With acks=0 none is acknowledged.
        let is_placed = |mop| matches!(mop, MopRef::Send { offset: at, .. } if at == Some(offset));
        let Some(row) = key.writer(slot).filter(|row| ctx.history.mops(*row).any(is_placed)) else {
            continue;
        };
        // Compaction leaves offsets empty as well, but only of records that have keys.
        let is_bridged = || {
            bridges.get(place as usize) == Some(&true)
                && !ctx.history.says_at(row, Field::RecordKey)
        };
        let follows = next.replace(place + 1) == Some(place)
            && (key.offset_at(place - 1) == offset - 1 || is_bridged());
        if !follows {
            begin = offset;
        }
        if let Some(Process::Client(producer)) = ctx.history.process(row) {
            let first = if begin == 0 { 0 } else { row };
            all.entry((producer, begin)).or_insert((first, row)).1 = row;
        }
    }
    by_name(
        all.into_iter()
            .map(|((producer, _), (first, last))| (producer, [figure(first), figure(last)], ())),
    )
}

/// Whether a record without an offset is missing among those sent with it, if their order is preserved: everything was read from the record
/// before it, or from the start of the log, to the record after it.
fn is_left_out(ctx: &Logs<'_>, id: KeyId, slot: Slot, writer: usize) -> bool {
    let key = ctx.index.key(id);
    let lasts = wrote_all(ctx, writer) && ctx.promises.durable(ctx.acks(writer));
    if !lasts || ctx.history.mops(writer).len() < 2 {
        return false;
    }
    let (mut before, mut behind, mut is_passed) = (None, None, false);
    ctx.index.for_each_write(writer, |to, other, _| {
        is_passed |= (to, other) == (id, slot);
        let is_read = to == id && key.first_read(other).is_some() && !key.was_sent_again(other);
        let places = is_read.then(|| key.first_and_last(other)).flatten();
        let place = places.and_then(|(first, last)| (first == last).then_some(first));
        if is_passed {
            behind = behind.or(place);
        } else {
            before = place.or(before);
        }
    });
    let bridges = ctx.walk.bridges.get(id.index()).map(Vec::as_slice).unwrap_or_default();
    let follows = |place: u32| {
        let next = place.checked_sub(1).map_or(0, |last| key.offset_at(last).saturating_add(1));
        key.offset_at(place) == next || bridges.get(place as usize) == Some(&true)
    };
    let from = before.unwrap_or(0);
    let is_whole = |to: u32| {
        let is_read = |place| key.first_read(key.picked_at(place)).is_some();
        from <= to
            && (before.map_or(0, |place| place + 1)..=to).all(follows)
            && (from..to).all(is_read)
    };
    behind.is_some_and(is_whole) && ctx.promised_to(writer).keeps_order()
}

/// By place the rows of the first and the last poll that went past it, or found it taken by something else, as far as the history shows from
/// where consumers read.
fn went_past(ctx: &Logs<'_>, id: KeyId, key: &KeyIndex) -> [Vec<u32>; 2] {
    let passages = ctx.walk.passages.get(id.index()).map(Vec::as_slice).unwrap_or_default();
    // A consumer that was reset past records because the log had been cut did not skip them.
    let is_moved = |gap: &&Gap| gap.first > 0 && ctx.may_reset(id, gap.first, gap.row as usize);
    let mut passages: Vec<Gap> = passages.iter().filter(|gap| !is_moved(gap)).copied().collect();
    passages.sort_unstable_by_key(|passage| passage.row);
    let mut last = cover(key.len(), passages.iter().rev().copied());
    let mut rows = cover(key.len(), passages.into_iter());
    for (place, slots) in key.conflicts() {
        let reads = slots.iter().filter_map(|slot| key.first_read(Slot(*slot)));
        let first = reads.min().and_then(|row| u32::try_from(row).ok());
        let row = &mut rows[place as usize];
        *row = first.unwrap_or(NONE).min(*row);
        if ctx.may_be_cut(Some(id), usize::MAX) {
            let seen = slots
                .iter()
                .filter_map(|slot| ctx.sightings(id).at(Slot(*slot), key.offset_at(place)));
            let rows =
                seen.filter_map(|seen| u32::try_from(seen.row).ok()).chain([last[place as usize]]);
            last[place as usize] = rows.filter(|row| *row != NONE).max().unwrap_or(NONE);
        }
    }
    [rows, last]
}

/// Whether every record of an operation was written for certain. That one of them was read says so of the others only if they
/// take effect together; the reference takes that for granted.
pub fn wrote_all(ctx: &Logs<'_>, writer: usize) -> bool {
    wrote(ctx, writer, ctx.promises.atomic(ctx.history.op(writer)))
}

fn wrote(ctx: &Logs<'_>, writer: usize, together: bool) -> bool {
    let together = together || ctx.options.contract == Contract::Jepsen;
    ctx.is_ok(writer) || (together && ctx.index.must_have_committed(writer))
}

/// What reads have covered of one log.
struct Reads<'a> {
    ctx: &'a Logs<'a>,
    contract: Contract,
    id: KeyId,
    key: &'a KeyIndex,
    bound: u32,
    passed: OnceCell<[Vec<u32>; 2]>,
    stretches: OnceCell<Points<(), 2>>,
    turns: OnceCell<BTreeMap<u32, Points<(), 2>>>,
}

impl Reads<'_> {
    /// The loss of a value that nobody read.
    fn loss(&self, slot: Slot) -> Option<Lost> {
        let Reads { ctx, key, .. } = *self;
        if self.contract == Contract::Jepsen || !key.was_sent_again(slot) {
            let together = |writer| ctx.promises.may_be_atomic(ctx.history.op(writer));
            let writer = key.writer(slot).filter(|w| wrote(ctx, *w, together(*w)))?;
            return self.missing(slot, writer, key.first_and_last(slot));
        }
        // Each send that took effect is missing at its own offset.
        let written =
            key.senders(slot).iter().filter(|one| one.is_committed && wrote_all(ctx, one.row));
        let missing = written.filter_map(|one| {
            let place = one.offset.map(|offset| key.index_from(offset));
            place
                .is_none_or(|place| (place as usize) < key.len())
                .then(|| self.missing(slot, one.row, place.zip(place)))?
        });
        missing.max_by_key(|lost| (ctx.lasts(lost.writer), lost.writer))
    }

    /// The loss of the record of this send, if it would have been read at its first and last place, and stays in its log.
    fn missing(&self, slot: Slot, writer: usize, places: Option<(u32, u32)>) -> Option<Lost> {
        let Reads { ctx, id, key, .. } = *self;
        let lost = Lost { key: id, slot, writer, missed: None };
        if self.contract == Contract::Jepsen {
            return (places?.1 <= self.bound && !ctx.may_be_gone(id, slot, None)).then_some(lost);
        }
        let Some((first, last)) = places else {
            return self.has_no_place(slot, writer).then_some(lost);
        };
        let polls = self.passed.get_or_init(|| went_past(ctx, id, key)).iter();
        let mut polls = polls
            .map(|rows| rows[first as usize].max(rows[last as usize]))
            .filter(|by| *by != NONE)
            .map(|by| by as usize);
        // An earlier poll may have seen a log that was cut since.
        // Even if nothing allowed that cut, the poll says nothing about a record that came and was deleted afterwards.
        let is_earlier = |by: usize| {
            (ctx.began(by) < writer && ctx.may_be_cut(Some(id), writer))
                || (by < ctx.began(writer)
                    && ctx.may_be_gone(id, slot, None)
                    && ctx
                        .cluster
                        .logs
                        .of(&ctx.key(id))
                        .is_some_and(|log| log.has_truncated(key.offset_at(first), by..writer)))
        };
        let missed = polls.find(|by| !is_earlier(*by) && !ctx.may_be_gone(id, slot, Some(*by)))?;
        Some(Lost { missed: Some(missed), ..lost })
    }

    /// Whether other records were read wherever one without an offset can be.
    fn has_no_place(&self, slot: Slot, writer: usize) -> bool {
        let Reads { ctx, id, key, .. } = *self;
        if ctx.history.recorder == Recorder::Printed {
            let Some(Process::Client(producer)) = ctx.history.process(writer) else { return false };
            let turns = self.turns.get_or_init(|| turns(ctx, id, key)).get(&producer);
            return turns
                .is_some_and(|turns| turns.all().at_most(0, writer).above(1, writer).exists());
        }
        // A record that nobody acknowledges may arrive after any other, so only a final read can miss it.
        let is_on_its_way = ctx.acks(writer).or(ctx.promises.config.acks) == Some(Acks::None)
            && (ctx
                .around
                .final_read
                .as_ref()
                .is_none_or(|read| !read.completed || read.begin < writer)
                || ctx.may_be_gone(id, slot, None));
        let all = self.stretches.get_or_init(|| stretches(ctx, id, key));
        let there = ctx.index.taken_by(writer).filter(|_| !is_on_its_way).unwrap_or(usize::MAX);
        ctx.invoked(writer).is_some_and(|sent| all.all().at_most(0, sent).above(1, there).exists())
            || is_left_out(ctx, id, slot, writer)
    }
}

/// Everything that is lost by the definition of this contract, by key and slot.
pub(crate) fn lost(ctx: &Logs<'_>, contract: Contract) -> Vec<Lost> {
    let per_key = ctx.index.map_keys(ctx.options.threads, |id, key| {
        let unread = key.slots_with(Sign::Unread);
        let Some((bound, _)) = (unread.len() > 0).then(|| bound(key)).flatten() else {
            return Vec::new();
        };
        let (passed, stretches, turns) = Default::default();
        let reads = Reads { ctx, contract, id, key, bound, passed, stretches, turns };
        unread.filter_map(|slot| reads.loss(slot)).collect()
    });
    per_key.into_iter().flatten().collect()
}

/// By topic-partition, how many records were read by nobody, and are lost unless a consumer started beyond them, which the history leaves open.
pub fn before_starts(ctx: &Logs<'_>, lost: &[Lost]) -> Vec<(KeyId, u64)> {
    let from_beginning = ctx.promises.config.from_beginning;
    // What Kafka's tools print may begin anywhere.
    if from_beginning == Some(false) || ctx.history.recorder == Recorder::Printed {
        return Vec::new();
    }
    let says_where = |row: usize| {
        ctx.history.says_at(row, Field::Group) || ctx.history.says_at(row, Field::Start)
    };
    // An assigned consumer may resume at a committed offset.
    let is_open = |start: &&Start| {
        !says_where(start.gap.row as usize)
            && start
                .assigned
                .is_none_or(|row| !says_where(row) && ctx.observed().commits.is_empty())
    };
    // By default it starts at the end of the log, beyond what was sent before its assignment.
    let owed_from = |start: &Start| start.assigned.filter(|_| from_beginning.is_none());
    let mut all = Vec::new();
    for (id, key) in ctx.index.keys() {
        let starts = ctx.walk.starts.get(id.index()).into_iter().flatten();
        let mut starts: Vec<&Start> = starts.filter(is_open).collect();
        if starts.is_empty() {
            continue;
        }
        starts.order_by_key(|start| owed_from(start));
        let numbered = (0..).zip(&starts).map(|(row, start)| Gap { row, ..start.gap });
        let passed_by = cover(key.len(), numbered);
        let is_doubtful = |slot: &Slot| {
            let Some(((_, last), writer)) = key.first_and_last(*slot).zip(key.writer(*slot)) else {
                return false;
            };
            starts.get(passed_by[last as usize] as usize).is_some_and(|start| {
                owed_from(start) <= key.sent_at(*slot)
                    && wrote_all(ctx, writer)
                    && ctx.lasts(writer)
                    && !ctx.may_be_gone(id, *slot, Some(start.gap.row as usize))
                    && lost.binary_search_by_key(&(id, *slot), |l| (l.key, l.slot)).is_err()
            })
        };
        let count = key.slots_with(Sign::Unread).filter(is_doubtful).count() as u64;
        all.extend((count > 0).then_some((id, count)));
    }
    all
}

/// What the final read showed of one topic-partition.
struct End<'a> {
    ctx: &'a Logs<'a>,
    id: KeyId,
    key: &'a KeyIndex,
    read: &'a FinalRead,
    /// The offset up to which it went.
    reached: i64,
    /// Whether every offset up to there was read.
    whole: OnceCell<bool>,
    /// See [`End::first_open`].
    open: OnceCell<Option<Option<i64>>>,
    /// The highest offset of each topic-partition that anybody received since it began.
    highest: &'a OnceCell<Vec<Option<i64>>>,
}

impl End<'_> {
    /// Whether the value is missing from the end of the log, and if so why it may be.
    fn lacks(&self, slot: Slot) -> Option<Option<Excuse>> {
        let (ctx, key) = (self.ctx, self.key);
        let writer = key.writer(slot).filter(|w| *w < self.read.begin && ctx.is_ok(*w))?;
        let offset = key.first_and_last(slot).map(|(first, _)| key.offset_at(first));
        let is_beyond = offset.is_some_and(|offset| offset >= self.reached);
        let is_missing = if key.first_read(slot).is_some() || key.was_polled(slot) {
            // It was there, and the log ends before it.
            let highest = || self.highest.get_or_init(|| highest_since(ctx, self.read.begin));
            let is_back = || highest()[self.id.index()] >= offset;
            is_beyond && ctx.options.contract == Contract::Kafka && !is_back()
        } else if offset.is_some() {
            is_beyond
                || (ctx.overall.has_reads
                    && reaches_target(ctx, self.id)
                    && !self.may_be_gone(slot))
        } else {
            *self.whole.get_or_init(|| was_read_whole(key, self.reached)) && !self.may_be_gone(slot)
        };
        if !is_missing {
            return None;
        }
        // A record that was read is on every in-sync replica.
        let loss = ctx.promises.loss(ctx.acks(writer)).filter(|_| key.first_read(slot).is_none());
        Some(loss.or_else(|| {
            behind_a_transaction().filter(|_| !sees_all(ctx, self.id) && self.is_hidden(offset))
        }))
    }

    /// Whether it may have been removed from the beginning of the log or from within. The end stays where it is then.
    fn may_be_gone(&self, slot: Slot) -> bool {
        self.ctx.may_be_gone(self.id, slot, Some(self.read.end))
    }

    /// Whether a transaction may have been open where the read ended: `read_committed` consumers see nothing after it.
    fn is_hidden(&self, offset: Option<i64>) -> bool {
        self.open
            .get_or_init(|| self.first_open())
            .is_some_and(|open| open.is_none() || open < offset)
    }

    /// The lowest offset at which a transaction may still be open; `Some(None)` if one may be open anywhere.
    fn first_open(&self) -> Option<Option<i64>> {
        let (ctx, key) = (self.ctx, self.key);
        // Kafka's default is a minute, and brokers look every ten seconds (transaction.max.timeout.ms;
        // transaction.abort.timed.out.transaction.cleanup.interval.ms).
        let timeout = ctx.promises.budgets.transaction_ms.unwrap_or(60_000).saturating_add(10_000);
        let ended = ctx.history.time(self.read.end);
        let is_recent = |row: usize| match (ctx.history.time(row), ended) {
            (Some(from), Some(to)) => {
                u64::try_from(to.saturating_sub(from)).unwrap_or(0) / 1_000_000 < timeout
            }
            _ => true,
        };
        let open = key.slots().filter(|slot| key.first_read(*slot).is_none()).filter_map(|slot| {
            let place = key.first_and_last(slot).map(|(first, _)| key.offset_at(first));
            let writer = key.open_writer(slot).or_else(|| key.writer(slot));
            let is_there = place.is_none_or(|p| p >= self.reached);
            let is_open = is_there
                && writer.is_some_and(|row| {
                    matches!(ctx.history.kind(row), Kind::Info | Kind::Invoke)
                        && ctx.promises.atomic(ctx.history.op(row))
                        && !ctx.index.must_have_committed(row)
                        && is_recent(row)
                });
            is_open.then_some(place)
        });
        open.min()
    }
}

/// The highest offset that any consumer received from this row on, by topic-partition.
fn highest_since(ctx: &Logs<'_>, begin: usize) -> Vec<Option<i64>> {
    let mut highest = vec![None; ctx.index.keys_len()];
    for group in (begin..ctx.history.len()).flat_map(|row| ctx.history.polled(row)) {
        let highest = &mut highest[group.key.index()];
        *highest = group.highest().max(*highest);
    }
    highest
}

/// Whether a record was read at every offset from 0 up to `end`.
fn was_read_whole(key: &KeyIndex, end: i64) -> bool {
    let count = key.index_from(end);
    i64::from(count) == end
        && (0..count).all(|place| {
            let read = |slot: &Slot| key.first_read(*slot).is_some();
            read(&key.picked_at(place)) || key.values_at(place).iter().any(read)
        })
}

/// A value that is missing from the end of its log, with the offset reached and why it may be.
pub type LostTail = (KeyId, Slot, i64, Option<Excuse>);

/// All of them, by key and slot.
pub(crate) fn lost_tails(ctx: &Logs<'_>, lost: &[Lost]) -> Vec<LostTail> {
    let Some(read) = ctx.around.final_read.as_ref().filter(|r| r.completed) else {
        return without_place(ctx, lost);
    };
    let mut all = Vec::new();
    let lost: rustc_hash::FxHashSet<(KeyId, Slot)> = lost.iter().map(|l| (l.key, l.slot)).collect();
    let highest = OnceCell::new();
    for (id, key) in ctx.index.keys() {
        let name = ctx.key(id);
        let (Some(target), Some(reached)) = (read.targets.get(&name), read.reached.get(&name))
        else {
            continue;
        };
        if reached < target || (key.totals.unseen == 0 && key.highest() < Some(*reached)) {
            continue;
        }
        let end = End {
            ctx,
            id,
            key,
            read,
            reached: *reached,
            whole: OnceCell::new(),
            open: OnceCell::new(),
            highest: &highest,
        };
        // What was read, and is not beyond the end, is not missing: that is nearly everything.
        let beyond = key.index_from(*reached);
        let is_there =
            |slot: &Slot| key.was_polled(*slot) && key.index(*slot).is_some_and(|at| at < beyond);
        let suspects = key.slots().filter(|slot| !is_there(slot));
        let missing = suspects.filter_map(|slot| Some((id, slot, *reached, end.lacks(slot)?)));
        all.extend(missing.filter(|(id, slot, ..)| !lost.contains(&(*id, *slot))));
    }
    all
}

/// The lost tails if no final read is marked: records that were acknowledged without an offset, and have no offset below the last reported
/// end of the log. For records with an offset, such a response is an anomaly by itself.
fn without_place(ctx: &Logs<'_>, lost: &[Lost]) -> Vec<LostTail> {
    if ctx.options.contract == Contract::Jepsen {
        return Vec::new();
    }
    let ends = ctx.ends.iter();
    let last: BTreeMap<KeyId, &Ends> =
        ends.filter_map(|e| Some((ctx.key_named(&e.key)?, e))).collect();
    let mut all = Vec::new();
    for (id, answer) in
        last.into_iter().filter(|(id, _)| !ctx.index.key(*id).producers.has_transactions)
    {
        let key = ctx.index.key(id);
        let end = answer.figures[..=HIGH_WATERMARK].iter().flatten().max().copied();
        let Some(end) = end.filter(|end| was_read_whole(key, *end)) else { continue };
        // A former leader reports an end that is too low, and so does one whose followers need not have the record yet.
        let is_below_end = |writer: usize| {
            writer < answer.invoked
                && ctx.clocks.agree(ctx.history, [writer, answer.row])
                && ctx.is_ok(writer)
                && ctx.promises.durable(ctx.acks(writer))
                && ctx.deposed(&answer.key, writer, answer.request()).is_none()
        };
        let unplaced =
            key.slots().filter(|s| key.first_and_last(*s).is_none() && !key.was_polled(*s));
        let missing = unplaced.filter(|slot| key.writer(*slot).is_some_and(is_below_end));
        all.extend(missing.map(|slot| (id, slot, end, None)));
    }
    all.retain(|(id, slot, ..)| {
        lost.binary_search_by_key(&(*id, *slot), |l| (l.key, l.slot)).is_err()
    });
    all
}
