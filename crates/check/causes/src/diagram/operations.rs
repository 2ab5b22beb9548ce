//! Any other case: what each of its operations did with the topic-partition, or was told about it.

use super::case::Case;
use super::sketch::{Drawn, Sketch, is_of_broker, row_of};
use super::{conclusion, groups};
use crate::chain;
use crate::context::Context;
use perjury_model::cold::Gather;
use perjury_model::records::Slot;
use perjury_model::rows::{HIGH_WATERMARK, LAST_STABLE, Op, is_client};
use perjury_model::values::Kind;
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::words;
use perjury_rules::names;
use std::collections::BTreeSet;

/// How many operations of a case are drawn.
const ROWS_MAX: usize = 8;
/// The causes that turn on what became of a request, which only their proofs say.
const OF_REQUESTS: [&Cause; 2] = [causes::EXPIRED_BATCH_OVERWRITTEN, causes::LATE_WRITE_ACCEPTED];

pub(super) fn draw<'c, 'h>(ctx: &'c Context<'h>, case: &Case<'_>) -> Option<Sketch<'c, 'h>> {
    let mut rows: BTreeSet<usize> = case.rows().take(ROWS_MAX).gather();
    let mut last = case.stated.lookup().map(|lookup| lookup.row).or(case.rows().next_back())?;
    if case.anomaly == names::MISPLACED_COMMIT {
        last = case.stated.breach?;
    }
    if case.anomaly == names::LOST_WRITE {
        // One consumer that missed the record says it all.
        let writer = case.stated.send?;
        rows = BTreeSet::from([writer]);
        last = conclusion::passing(ctx, case).map_or(writer, |(row, _)| row);
    } else {
        rows.extend(case.chain.iter().filter(|link| !is_of_broker(link)).filter_map(row_of));
        rows.extend(groups::last_commit(ctx, case));
    }
    let mut sketch = Sketch::new(ctx);
    groups::background(&mut sketch, case, last);
    let is_of_requests = case.cause.is_some_and(|cause| OF_REQUESTS.contains(&cause));
    for row in rows.into_iter().filter(|row| *row != last) {
        match case.chain.iter().find(|link| row_of(link) == Some(row)) {
            Some(link) if is_of_requests && case.rows().all(|own| own != row) => {
                let lane = if is_client(ctx.history, row) {
                    sketch.actor(row)
                } else {
                    sketch.part(case.key)
                };
                sketch.add(sketch.at(row), lane, &link.label);
            }
            _ => tell(&mut sketch, case, row),
        }
    }
    if case.cause == Some(causes::COMPACTION_KEPT_OLDER) {
        let log = sketch.part(case.key);
        sketch.add(sketch.at(last), log, "is compacted").infer();
    }
    groups::misled(&mut sketch, case, last);
    let before = sketch.added();
    tell(&mut sketch, case, last);
    if sketch.added() == before {
        let (log, label) =
            (sketch.part(case.key), chain::of_row(ctx, case.stated, last, None).label);
        let client = is_client(ctx.history, last).then(|| sketch.actor(last));
        let is_answer = ctx.history.op(last) == Op::OffsetsForTimes;
        let event = sketch.add(sketch.at(last), client.unwrap_or(log), label);
        event.from = client.filter(|_| is_answer).and(Some(log));
    }
    conclusion::draw(&mut sketch, case, last);
    Some(sketch)
}

/// Draws what the operation of this row has to do with the case, if anything.
fn tell(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) {
    // Of an assignment or a commit it does not matter what else the operation read.
    let is_given = |row| sketch.ctx.observed().ownership.assignments().iter().any(|a| a.row == row);
    let is_of_owners = matches!(case.anomaly, names::DOUBLE_OWNERSHIP | names::ZOMBIE_COMMIT);
    if is_of_owners && case.stated.promise == Some(row) && is_given(row) {
        return;
    }
    if groups::offsets(sketch, case, row).is_none() {
        reads(sketch, case, row);
        writes(sketch, case, row);
    }
    answer_about_ends(sketch, case, row);
    deletion(sketch, case, row);
    if let Some(label) = chain::of_share_group(sketch.ctx, case.stated, row) {
        let (log, member) = (sketch.part(case.key), sketch.actor(row));
        sketch.add(sketch.at(row), member, label).coming_from(log);
    }
}

/// A record's slot, with its offset.
type Placed = (Slot, Option<i64>);

/// These records in words: the case's, or the one at its offset, or else all.
fn named(
    ctx: &Context<'_>,
    case: &Case<'_>,
    records: &[Placed],
) -> Option<(String, Option<String>)> {
    let table = ctx.index.key(ctx.key_named(case.key)?);
    let own = case.record().map(|(_, slot)| slot);
    let mut chosen: Vec<Placed> = records.iter().copied().filter(|r| Some(r.0) == own).collect();
    if chosen.is_empty() {
        let is_there =
            |r: &&Placed| records.len() == 1 || (r.1.is_some() && r.1 == case.stated.offset);
        chosen.extend(records.iter().find(is_there));
    }
    let (what, records) = match chosen.first() {
        Some((slot, _)) if Some(*slot) == own && case.stated.is_tombstone() => {
            ("a tombstone".to_owned(), chosen.as_slice())
        }
        Some((slot, _)) => (format!("value {}", ctx.quoted(table, *slot)), chosen.as_slice()),
        None => (words::counted(records.len() as u64, "record", "records"), records),
    };
    let mut offsets: Vec<i64> = records.iter().filter_map(|(_, offset)| *offset).collect();
    offsets.sort_unstable();
    (!records.is_empty())
        .then(|| (what, (!offsets.is_empty()).then(|| words::offsets(&offsets, 2))))
}

fn reads(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) -> Option<()> {
    let (ctx, mut records) = (sketch.ctx, Vec::new());
    let key = ctx.key_named(case.key)?;
    ctx.index.for_each_read(row, |of, slot, at| records.extend((of == key).then_some((slot, at))));
    let label = match named(ctx, case, &records) {
        Some((what, Some(offsets))) => format!("receives {what} at {offsets}"),
        Some((what, None)) => format!("receives {what}"),
        None if ctx.history.op(row) == Op::Poll && ctx.is_ok(row) => "receives nothing".to_owned(),
        None => return None,
    };
    let (log, consumer) = (sketch.part(case.key), sketch.client("consumer", row));
    sketch.add(sketch.at(row), consumer, label).coming_from(log);
    Some(())
}

fn writes(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) -> Option<()> {
    let (ctx, mut records) = (sketch.ctx, Vec::new());
    let key = ctx.key_named(case.key)?;
    ctx.index.for_each_write(row, |of, slot, at| records.extend((of == key).then_some((slot, at))));
    let (what, offsets) = named(ctx, case, &records)?;
    let (log, producer) = (sketch.part(case.key), sketch.client("producer", row));
    let at = sketch.at(row);
    match ctx.history.kind(row) {
        Kind::Ok => {
            let place = offsets.map(|offsets| format!(" at {offsets}")).unwrap_or_default();
            sketch.add(at, producer, format!("{what} acknowledged{place}")).coming_from(log)
        }
        Kind::Fail => sketch.add(at, producer, format!("sends {what}, which fails")).going_to(log),
        _ => {
            sketch.add(at, producer, format!("sends {what}; the outcome is unknown")).going_to(log)
        }
    };
    Some(())
}

/// Draws an answer about the ends of the log, with the offsets that the anomaly is about.
pub(super) fn answer_about_ends(
    sketch: &mut Sketch<'_, '_>,
    case: &Case<'_>,
    row: usize,
) -> Option<()> {
    let all = &sketch.ctx.ends;
    let mut ends = all.iter().find(|ends| ends.row == row && ends.key == case.key)?.clone();
    match case.anomaly {
        names::LOST_HEAD | names::DELETED_RECORD_READ if ends.beginning.is_some() => {
            ends.figures = [None; 4]
        }
        names::HANGING_TRANSACTION => {
            ends.figures = [None, ends.figures[HIGH_WATERMARK], ends.figures[LAST_STABLE], None];
            ends.beginning = None;
        }
        _ => {}
    }
    let (log, client) = (sketch.part(case.key), sketch.actor(row));
    sketch
        .add(sketch.at(row), client, format!("is told {}", chain::figures(&ends)))
        .coming_from(log);
    Some(())
}

fn deletion(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) -> Option<()> {
    let all = &sketch.ctx.deletions;
    let deletion = all.iter().find(|one| one.ended == Some(row) && one.key == case.key)?;
    let label = match deletion.below {
        Some(below) => format!("asks to delete the records below offset {below}"),
        None => "asks to delete all records".to_owned(),
    };
    let (log, client) = (sketch.part(case.key), sketch.actor(row));
    sketch.add(sketch.at(deletion.invoked), client, label).going_to(log);
    sketch.add(sketch.at(row), client, "deletion acknowledged").coming_from(log);
    Some(())
}
