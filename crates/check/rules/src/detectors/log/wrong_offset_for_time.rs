//! # What it is
//! A query for the first record at or after a time returned a later one, an earlier one, none, or one that does not exist.
//!
//! # How it is found
//! Uses `offsets-for-times`, which takes `{key: milliseconds}` and returns `{key: {"offset", "ts"}}`, `{key: offset}` or
//! `{key: null}`. A record's timestamp is the one that polls returned; or else the producer's (`record_ts`), if the topic is
//! configured to keep it (`message.timestamp.type=CreateTime`); or else the one in a response. It is a case if
//! - a record at or after the time, visible before the query and not possibly gone, is below the offset;
//! - the record at the offset is older than the time, or its timestamp differs from the response;
//! - no record was at the offset: it was deleted before, was sent only afterwards, or the log did not reach that far.
//!
//! A query for the largest timestamp is a case if the record at the offset has another one, or a visible record has a larger one.
//!
//! An empty response is not a sound case if a former leader may have sent it.

use crate::case::{About, Case, Cases, Damage, Description, Lookup, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::excuses::excuse::{Excuse, Need};
use perjury_model::logs::scope::Basis;
use perjury_model::logs::undone_deletions::undone;
use perjury_model::points::{Points, by_name};
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::{Ends, HIGH_WATERMARK, Request, TimeLookup, time_lookups};
use perjury_model::values::KeyId;
use perjury_report::catalogue::log;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &log::WRONG_OFFSET_FOR_TIME,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const FORMER: &str = "A former leader that was cut off lacks the newest records, and a new one may not know yet that they are \
                      committed (KIP-320; KIP-207).";

const MARKER: &str = "The history does not say whether there are transactions: the marker of one may stand behind the last record, \
                      with a timestamp of its own (KIP-98).";

/// By topic-partition and offset: the timestamp of the record, in milliseconds; nothing where polls disagree.
type Times = BTreeMap<(KeyId, i64), Option<i64>>;

/// The offsets and timestamps of a topic-partition's records, and their axes.
type Records = Points<(i64, i64), 2>;
const OFFSET: usize = 0;
const TIMESTAMP: usize = 1;

/// One query and its result for one topic-partition.
#[derive(Debug, Clone, Copy)]
struct Answer {
    key: KeyId,
    asked: i64,
    is_for_largest: bool,
    offset: Option<i64>,
    ts: Option<i64>,
    invoked: usize,
    row: usize,
}

/// What shows that an answer is wrong.
#[derive(Debug, Clone, Copy)]
enum Evidence {
    /// The offset of a record, and its timestamp.
    Record(i64, i64),
    /// The row of the deletion.
    Deleted(usize),
    /// The row of the send.
    Unsent(usize),
    /// Where the log ended, and the row that says so.
    End(i64, Option<usize>),
}

fn answers(ctx: &Context<'_>) -> Vec<Answer> {
    let known = |TimeLookup { key, asked, is_for_largest, offset, ts, invoked, row }| {
        Some(Answer { key: ctx.key_named(key)?, asked, is_for_largest, offset, ts, invoked, row })
    };
    time_lookups(ctx.history).into_iter().filter_map(known).collect()
}

/// The timestamps of the records of the topic-partitions that were asked about.
fn times(ctx: &Context<'_>, answers: &[Answer]) -> Times {
    let keeps = |key: KeyId| ctx.promises.log_append_time(&ctx.key(key)) == Some(false);
    let mut wanted = BTreeMap::new();
    for answer in answers {
        wanted.entry(answer.key).or_insert_with(|| keeps(answer.key));
    }
    let mut all = Times::new();
    for row in ctx.index.data_completions().filter(|row| ctx.is_ok(*row)) {
        for records in ctx.history.polled(row).filter(|records| wanted.contains_key(&records.key)) {
            for (offset, _, meta) in records.with_metas() {
                if let (Some(offset), Some(ts)) = (offset, meta.and_then(|meta| meta.ts)) {
                    let known = all.entry((records.key, offset)).or_insert(Some(ts));
                    *known = known.filter(|known| *known == ts);
                }
            }
        }
    }
    let lasts = |key: KeyId, offset: i64| {
        let table = ctx.index.key(key);
        table.slot_at_offset(offset).is_some_and(|slot| ctx.was_there(table, slot))
    };
    for (key, offset, ts) in ctx.producer_timestamps() {
        if wanted.get(&key) == Some(&true) && lasts(key, offset) {
            all.entry((key, offset)).or_insert(Some(ts));
        }
    }
    for answer in answers {
        if let (Some(offset), Some(ts)) = (answer.offset, answer.ts) {
            all.entry((answer.key, offset)).or_insert(Some(ts));
        }
    }
    all
}

/// The record at an offset. Where a weak acknowledgement named it first, that is the one which consumers received.
fn read_at(ctx: &Context<'_>, key: KeyId, offset: i64) -> Option<Slot> {
    let table = ctx.index.key(key);
    let picked = table.slot_at_offset(offset)?;
    let all = table.values_at(table.index_from(offset));
    Some(all.into_iter().find(|slot| table.first_read(*slot).is_some()).unwrap_or(picked))
}

/// Whether the record at this offset was sent after the answer, and has replaced the one that was there then. That loss is an anomaly of
/// its own.
fn came_later(ctx: &Context<'_>, answer: &Answer, offset: i64) -> bool {
    let table = ctx.index.key(answer.key);
    let is_unsent = |slot: Slot| table.sent_at(slot) > Some(answer.row);
    read_at(ctx, answer.key, offset).is_some_and(is_unsent)
        && !table.values_at(table.index_from(offset)).into_iter().all(is_unsent)
}

/// The first record that the response skipped.
fn passed(
    ctx: &Context<'_>,
    records: &BTreeMap<KeyId, Records>,
    answer: &Answer,
) -> Option<(Evidence, Option<Excuse>)> {
    let Answer { key, asked, invoked, row, .. } = *answer;
    let table = ctx.index.key(key);
    let wrong = |&(offset, ts): &(i64, i64)| {
        // If a value was written more than once, it is unknown when this copy appeared.
        let slot = read_at(ctx, key, offset).filter(|slot| !ctx.was_written_again(table, *slot))?;
        // All that is below an offset which a broker names is visible to that client.
        let is_visible = ctx.was_visible(table, slot, invoked)
            || (answer.offset.is_some() && ctx.was_there(table, slot));
        if !is_visible || came_later(ctx, answer, offset) || ctx.may_be_gone(key, slot, Some(row)) {
            return None;
        }
        let sent = table.sent_at(slot).or_else(|| table.first_read(slot))?;
        let request = Request::between(invoked, row).lacking(Some(sent));
        let deposed = || ctx.deposed(&ctx.key(key), invoked, request);
        let deposed = answer.offset.is_none().then(deposed).flatten();
        Some((
            Evidence::Record(offset, ts),
            deposed.map(|event| Excuse::unspecified(FORMER, event)),
        ))
    };
    let below = records.get(&key)?.all().below(OFFSET, answer.offset.unwrap_or(i64::MAX));
    wrong(below.at_least(TIMESTAMP, asked).least_that(OFFSET, |record| wrong(record).is_some())?)
}

/// What shows that the record at the offset is not as the answer says.
fn other(ctx: &Context<'_>, times: &Times, answer: &Answer) -> Option<Evidence> {
    let (Answer { key, asked, invoked, row, .. }, offset) = (*answer, answer.offset?);
    let table = ctx.index.key(key);
    if came_later(ctx, answer, offset) {
        return None;
    }
    let ts = times.get(&(key, offset)).copied().flatten();
    if let Some(ts) = ts.filter(|ts| *ts < asked || answer.ts.is_some_and(|named| named != *ts)) {
        return Some(Evidence::Record(offset, ts));
    }
    let slot = table.slot_at_offset(offset)?;
    if table.sent_at(slot) > Some(row)
        && ctx.was_there(table, slot)
        && !ctx.was_written_again(table, slot)
    {
        return table.writer(slot).map(Evidence::Unsent);
    }
    let stays = |ended: usize| {
        let name = ctx.key(key);
        ctx.behind(&name, ended, Request::between(invoked, row)).is_none()
            && undone(ctx, &name, ended, row).is_none()
    };
    ctx.removals().first_beyond(key, offset, invoked, stays).map(Evidence::Deleted)
}

/// What shows that the log did not go as far as the offset.
fn beyond(ctx: &Context<'_>, answer: &Answer) -> Option<(Evidence, Option<Excuse>)> {
    let (offset, table, name) = (answer.offset?, ctx.index.key(answer.key), ctx.key(answer.key));
    if (table.index_from(offset) as usize) < table.len() {
        return None;
    }
    let is_later = |ends: &&Ends| ends.key == name && ends.invoked > answer.row;
    let reported = ctx.ends.iter().find(is_later).and_then(|ends| {
        let end = ends.figures[0].filter(|_| !table.producers.has_transactions);
        let end = ends.figures[HIGH_WATERMARK].or(end).filter(|end| *end <= offset)?;
        let has_moved = ctx.behind(&name, answer.row, ends.request()).is_some();
        (!has_moved).then_some((Evidence::End(end, Some(ends.row)), None))
    });
    reported.or_else(|| {
        let end = ctx.end_of(answer.key)?;
        let excuse = (offset < end).then(|| Excuse::unless(Need::Transactions, MARKER));
        let excuse = excuse.or_else(|| ctx.unrecorded_sends());
        Some((Evidence::End(end.min(offset), None), excuse))
    })
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut answers = answers(ctx);
    answers.retain(|answer| !ctx.around.is_recreated(&ctx.key(answer.key)));
    if answers.is_empty() {
        return Cases::default();
    }
    let times = times(ctx, &answers);
    let known = times.iter().filter_map(|(at, ts)| Some((*at, (*ts)?)));
    let records = by_name(known.map(|((key, offset), ts)| (key, [offset, ts], (offset, ts))));
    let mut tally = Tally::new();
    for answer in answers {
        let wrong = if answer.is_for_largest {
            let none_later =
                Answer { asked: answer.asked.saturating_add(1), offset: None, ..answer };
            let named =
                other(ctx, &times, &answer).filter(|why| matches!(why, Evidence::Record(..)));
            named.map(|why| (why, None)).or_else(|| passed(ctx, &records, &none_later))
        } else {
            passed(ctx, &records, &answer)
                .or_else(|| Some((other(ctx, &times, &answer)?, None)))
                .or_else(|| beyond(ctx, &answer))
        };
        if let Some((evidence, excuse)) = wrong {
            let rows = [proof(ctx, &answer, evidence).unwrap_or(answer.row), answer.row];
            let mut case = Case::new(answer.row, answer.key, &rows).until(None).excuse(excuse);
            if let Evidence::Record(offset, _) = evidence {
                // Whatever took that record from its offset also explains the answer.
                case = case.about(About::Offset(offset)).damage(Damage::Missing);
            }
            tally.add(case, (answer, evidence));
        }
    }
    tally.told(
        move |(answer, evidence)| describe(ctx, &answer, evidence),
        move |(answer, evidence), around| sentence(ctx, &answer, evidence, around),
    )
}

/// The row that contradicts the answer.
fn proof(ctx: &Context<'_>, answer: &Answer, evidence: Evidence) -> Option<usize> {
    let table = ctx.index.key(answer.key);
    match evidence {
        Evidence::Record(at, _) => table.first_read(read_at(ctx, answer.key, at)?),
        Evidence::Deleted(row) | Evidence::Unsent(row) => Some(row),
        Evidence::End(_, row) => row,
    }
}

fn describe(ctx: &Context<'_>, answer: &Answer, evidence: Evidence) -> Description {
    let &Answer { key, asked, is_for_largest, offset: told, row, .. } = answer;
    let offset = if let Evidence::Record(at, _) = evidence { Some(at) } else { told };
    let place = match offset.and_then(|offset| read_at(ctx, key, offset)) {
        Some(slot) => Description::of_record(ctx, key, slot, offset),
        None => Description::of_partition(&ctx.key(key), offset),
    };
    let other = proof(ctx, answer, evidence).unwrap_or(row);
    let lookup = Lookup {
        row,
        asked: (!is_for_largest).then_some(asked),
        largest: is_for_largest.then_some(asked),
        told,
    };
    place
        .between(row.min(other), row.max(other))
        .with(Particulars::Lookup(lookup))
        .fault_at(ctx, row)
}

fn sentence(ctx: &Context<'_>, answer: &Answer, evidence: Evidence, around: &str) -> String {
    let key = ctx.key(answer.key);
    let mut reply = answer.offset.map_or_else(|| "no record".into(), |at| format!("offset {at}"));

    let but = match evidence {
        Evidence::Record(at, ts) => {
            if let Some(named) = answer.ts.filter(|named| {
                (answer.offset == Some(at) || answer.is_for_largest) && *named != ts
            }) {
                reply = format!("{reply} with the timestamp {named}");
            }

            format!("the record at offset {at} has timestamp {ts}")
        }
        Evidence::Deleted(row) => format!("{} had deleted it", ctx.op(row)),
        Evidence::Unsent(row) => {
            format!("{}, which wrote there, began only afterwards", ctx.op(row))
        }
        Evidence::End(end, Some(row)) => {
            format!("{}, asked afterwards, found the end at offset {end}", ctx.op(row))
        }
        Evidence::End(end, None) => format!("nothing was ever written from offset {end} on"),
    };
    let wanted = match answer.is_for_largest {
        true => format!("record of {key} with the largest timestamp"),
        false => format!("first record of {key} at or after timestamp {}", answer.asked),
    };
    format!(
        "{} asked for the {wanted} and was told {reply}{around}; {but}.",
        capital(&ctx.op(answer.row)),
    )
}
