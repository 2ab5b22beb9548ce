//! What is wrong with the last operation of a case, and which offsets that concerns.

use super::case::Case;
use super::sketch::{Drawn, Moment, Sketch, cell};
use crate::chain;
use crate::context::Context;
use crate::records::{read_after, slots};
use perjury_model::records::Slot;
use perjury_model::rows::{Deletion, FIGURES};
use perjury_model::values::KeyId;
use perjury_report::catalogue::causes;
use perjury_report::finding::diagram::{Cell, Mark};
use perjury_report::words;
use perjury_rules::case::Particulars;
use perjury_rules::names;

/// How the label of the last event changes.
enum Says {
    Instead(String),
    Also(String),
}

/// The new label, and the excerpt of the log.
type Conclusion = (Says, Vec<Cell>);

fn plain(offset: i64, label: impl Into<String>) -> Cell {
    cell(offset, offset, label, Mark::Plain)
}

fn damaged(first: i64, last: i64, label: impl Into<String>) -> Cell {
    cell(first, last, label, Mark::Damage)
}

/// Marks the newest event, which is of the operation in the row `last`, as the damage and says why.
pub(super) fn draw(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, last: usize) {
    let ctx = sketch.ctx;
    let is_unread = matches!(case.anomaly, names::LOST_WRITE | names::LOST_TAIL | names::UNSEEN);
    if is_unread && case.stated.send == Some(last) && passing(ctx, case).is_none() {
        let log = sketch.part(case.key);
        if case.cause == Some(causes::MISSING_BATCH_ACCEPTED)
            && let [_, next] = case.chain
        {
            let (producer, label) = (sketch.actor(last), format!("the next batch: {}", next.label));
            sketch.add(sketch.of(next), producer, label).coming_from(log);
        }
        let what = case
            .stated
            .value
            .as_ref()
            .map_or("it".into(), |value| format!("value {}", words::value(value)));
        sketch.add(Moment::MAX, log, format!("no consumer ever receives {what}")).untimed();
    }
    let found = of_records(ctx, case)
        .or_else(|| of_groups(ctx, case, last))
        .or_else(|| of_offsets(ctx, case, last))
        .or_else(|| Some((Says::Also(remark(ctx, case, last)?), Vec::new())));
    let Some(event) = sketch.newest() else { return };
    event.damage();
    if let Some((says, cells)) = found {
        match says {
            Says::Instead(label) => event.label = label,
            Says::Also(more) => event.label += &more,
        }
        sketch.excerpt(case.key, cells);
    }
    copies_excerpt(sketch, case);
    if matches!(case.anomaly, names::NONMONOTONIC_SEND | names::INT_NONMONOTONIC_SEND) {
        order_of_sending(sketch, case, last);
    }
}

/// Draws that the two values of a case were sent in the other order.
fn order_of_sending(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, last: usize) -> Option<()> {
    let Particulars::Jump { values, .. } = &case.stated.particulars else { return None };
    let (log, rows) = (sketch.part(case.key), [case.stated.promise?, last]);
    for ((verb, row), value) in ["sends", "then sends"].into_iter().zip(rows).zip(values) {
        let (sent, value) = (sketch.ctx.invoked(row)?, words::value(value));
        let producer = sketch.client("producer", row);
        sketch.add(sketch.at(sent), producer, format!("{verb} value {value}")).going_to(log);
    }
    Some(())
}

/// The first read beyond a record that was lost: its row, and what it shows.
pub(super) fn passing(ctx: &Context<'_>, case: &Case<'_>) -> Option<(usize, String)> {
    let is_lost = matches!(case.anomaly, names::LOST_WRITE | names::TORN_TRANSACTION);
    let ((key, _), offset) = (case.record().filter(|_| is_lost)?, case.stated.offset?);
    let table = ctx.index.key(key);
    let mut others = slots(ctx, key, offset, None).into_iter();
    if let Some((row, other)) = others.find_map(|slot| Some((table.first_read(slot)?, slot))) {
        let (found, lost) = (ctx.quoted(table, other), words::value(case.stated.value.as_ref()?));
        return Some((row, format!("receives value {found} at offset {offset}, not value {lost}")));
    }
    let (row, next) = read_after(ctx, key, offset)?;
    Some((row, format!("reads on to offset {next}, and never receives offset {offset}")))
}

/// The first two offsets of a duplicate.
pub(super) fn copies(case: &Case<'_>) -> Option<[i64; 2]> {
    case.stated.copies().first_chunk().copied()
}

pub(super) fn copies_excerpt(sketch: &mut Sketch<'_, '_>, case: &Case<'_>) {
    if let (Some([first, second]), Some(value)) =
        (copies(case), case.stated.value.as_ref().map(words::value))
    {
        let again = damaged(second, second, format!("value {value} again"));
        sketch.excerpt(case.key, [plain(first, format!("value {value}")), again]);
    }
}

fn of_records(ctx: &Context<'_>, case: &Case<'_>) -> Option<Conclusion> {
    let (offset, value) = (case.stated.offset?, words::value(case.stated.value.as_ref()?));
    let it = |fate: &str| vec![damaged(offset, offset, format!("value {value}: {fate}"))];
    Some(match case.anomaly {
        names::LOST_WRITE => (Says::Instead(passing(ctx, case)?.1), it("acknowledged, and lost")),
        names::LOST_LAST_VALUE => {
            let (key, older) = case.stated.older_value()?;
            let (missing, newest) = match case.stated.is_tombstone() {
                true => ("its tombstone".to_owned(), "tombstone"),
                false => (format!("value {value}"), "newest value"),
            };
            let label = format!("receives an older value of key {key}, but not {missing}");
            let cells = vec![
                plain(older, format!("key {key}, older value: kept")),
                damaged(offset, offset, format!("key {key}, {newest}: removed")),
            ];
            (Says::Instead(label), cells)
        }
        names::CORRUPT_RECORD if let Particulars::MeantFor(other) = &case.stated.particulars => {
            (Says::Also(format!(", but it was sent to {other}")), it("of another partition"))
        }
        names::CORRUPT_RECORD if let Particulars::Changed(part) = &case.stated.particulars => {
            let what = part.replace("checksum", "content");
            (Says::Also(format!(", but its {what} is not what was sent")), it("changed"))
        }
        names::TRUNCATED_LOG | names::STALE_READ => (
            Says::Instead(format!("reads past offset {offset} without receiving it")),
            it("skipped"),
        ),
        names::POLL_SKIP
        | names::INT_POLL_SKIP
        | names::NONMONOTONIC_POLL
        | names::INT_NONMONOTONIC_POLL => {
            let (_, from) = before_jump(ctx, case, |row, each| ctx.index.for_each_read(row, each))?;
            if offset <= from {
                let label = format!("after offset {from}, goes back and receives offset {offset}");
                return Some((Says::Instead(label), Vec::new()));
            }
            let label = format!("jumps from offset {from} to offset {offset}");
            let gap = damaged(from + 1, offset - 1, "skipped");
            (Says::Instead(label), vec![plain(from, "received"), gap, plain(offset, "received")])
        }
        names::NONMONOTONIC_SEND | names::INT_NONMONOTONIC_SEND => {
            let (first, at) =
                before_jump(ctx, case, |row, each| ctx.index.for_each_write(row, each))?;
            let label = format!(
                "value {value} acknowledged at offset {offset}, ahead of value {first} at offset {at}"
            );
            let second = damaged(offset, offset, format!("value {value}, sent second"));
            (Says::Instead(label), vec![second, plain(at, format!("value {first}, sent first"))])
        }
        names::EXACTLY_ONCE_VIOLATION if case.stated.breach.is_none() => (
            Says::Also(format!(", but offset {offset} was never processed")),
            it("never processed"),
        ),
        names::EXACTLY_ONCE_VIOLATION => {
            (Says::Also(format!(", having processed offset {offset} again")), it("processed twice"))
        }
        _ => return None,
    })
}

/// The value and offset of the record from which a client jumped. `records` lists those of an operation.
fn before_jump(
    ctx: &Context<'_>,
    case: &Case<'_>,
    records: impl Fn(usize, &mut dyn FnMut(KeyId, Slot, Option<i64>)),
) -> Option<(String, i64)> {
    let Particulars::Jump { values: [value, _], .. } = &case.stated.particulars else {
        return None;
    };
    let (key, mut found) = (ctx.key_named(case.key)?, None);
    records(case.stated.promise?, &mut |of, slot, offset| {
        if of == key && ctx.value(ctx.index.key(key), slot) == *value {
            found = offset.or(found);
        }
    });
    Some((words::value(value), found?))
}

fn of_groups(ctx: &Context<'_>, case: &Case<'_>, last: usize) -> Option<Conclusion> {
    let (observed, first) = (ctx.observed(), case.stated.promise?);
    let start = || observed.starts.iter().find(|s| s.row == last && s.at.1 == case.key);
    let committed = || {
        let claim = observed.accepted.iter().find(|c| c.row == first && c.at.1 == case.key);
        claim.map(|claim| claim.offset)
    };
    Some(match case.anomaly {
        names::SKIPPED_PAST_COMMIT => {
            let (from, start) = (case.stated.offset?, start()?.offset);
            let skipped = damaged(from, start - 1, "skipped");
            let label = format!("starts at offset {start}, skipping {}", skipped.offsets());
            let done = committed().map(|offset| plain(offset - 1, "covered by the commit"));
            let gap = [skipped, plain(start, "received")];
            (Says::Instead(label), done.into_iter().chain(gap).collect())
        }
        names::REDELIVERY_OUTSIDE_WINDOW => {
            let start = start()?.offset;
            let label = format!("starts at offset {start}, below the committed offset");
            let again =
                committed().map(|to| damaged(start, to - 1, "committed, and delivered again"));
            (Says::Instead(label), Vec::from_iter(again))
        }
        names::COMMIT_REGRESSION => {
            let again = case.stated.offset.zip(committed());
            let again = again.map(|(told, to)| damaged(told, to - 1, "would be read again"));
            (Says::Also(": the group has gone back".to_owned()), Vec::from_iter(again))
        }
        names::STARVED_PARTITION => {
            let (offset, long) = (case.stated.offset?, words::duration(case.stated.duration?));
            let label = format!("still has not received offset {offset}, after {long} of polling");
            (Says::Instead(label), vec![damaged(offset, offset, "in the log, but not delivered")])
        }
        _ => return None,
    })
}

fn of_offsets(ctx: &Context<'_>, case: &Case<'_>, last: usize) -> Option<Conclusion> {
    let offset = case.stated.offset;
    Some(match case.anomaly {
        names::LOST_HEAD => {
            let start = log_start(ctx, case, last)?;
            let gone = damaged(offset?, start.saturating_sub(1), "gone");
            let label = format!("the log starts at offset {start}");
            (Says::Instead(label), vec![gone, plain(start, "log start offset")])
        }
        names::DELETED_RECORD_READ => {
            let first = case.stated.promise;
            let is_it = |d: &&Deletion| d.ended == first && d.key == case.key;
            let below = ctx.deletions.iter().find(is_it)?.below?;
            let kept = damaged(offset?, below.saturating_sub(1), "deleted, but still there");
            let cells = vec![kept, plain(below, "where the log should start")];
            (Says::Also(format!(", although the log should start at offset {below}")), cells)
        }
        names::WRONG_OFFSET_FOR_TIME if case.stated.lookup()?.largest.is_some() => {
            let told = case.stated.lookup()?.told?;
            let label =
                format!("asks for the record with the largest timestamp; is told offset {told}");
            (Says::Instead(label), vec![damaged(told, told, "not the largest timestamp")])
        }
        names::WRONG_OFFSET_FOR_TIME => {
            let lookup = case.stated.lookup()?;
            let (asked, told) = (lookup.asked?, lookup.told);
            let answer =
                told.map_or_else(|| "that there is none".to_owned(), |at| format!("offset {at}"));
            let label =
                format!("asks for the first record from timestamp {asked} on; is told {answer}");
            let missed = offset.filter(|offset| told.is_none_or(|told| *offset < told));
            let missed = missed.map(|at| damaged(at, at, "late enough, but passed over"));
            let cells = missed.into_iter().chain(told.map(|at| plain(at, "the answer")));
            (Says::Instead(label), cells.collect())
        }
        _ => return None,
    })
}

/// What is wrong with the last operation, where no excerpt of the log would add to that.
fn remark(ctx: &Context<'_>, case: &Case<'_>, last: usize) -> Option<String> {
    let is_answer = |row: usize| ctx.ends.iter().any(|ends| ends.row == row);
    let first = case.stated.promise.unwrap_or(last);
    Some(match case.anomaly {
        names::PHANTOM_COMMIT => ", which no member had committed".into(),
        names::ZOMBIE_COMMIT => {
            ", which is accepted although it no longer owns the partition".into()
        }
        names::DOUBLE_OWNERSHIP => {
            format!(", although {} owns the partition", chain::named(ctx, "consumer", first))
        }
        names::UNASSIGNED_READ => ", although it is not assigned the partition".into(),
        names::PHANTOM_READ => ", which nobody had sent there".into(),
        names::RESURRECTED_WRITE => ", which an earlier consumer had found missing".into(),
        names::REALTIME_ORDER => ", ahead of a record that was written earlier".into(),
        names::WRONG_ACKNOWLEDGED_OFFSET if first != last => {
            ", not where it was acknowledged".into()
        }
        names::HANGING_TRANSACTION => ": read_committed consumers are stuck".into(),
        names::STALE_READ if is_answer(last) => {
            format!(", although offset {} was in the log", case.stated.offset?)
        }
        names::EARLY_READ if is_answer(last) => ": the record was not stable yet".into(),
        names::OFFSET_REGRESSION if let Particulars::WentBack(figure) = case.stated.particulars => {
            format!(": the {} has gone back", FIGURES[figure])
        }
        _ => return None,
    })
}

/// Where the log began according to this row: an answer, the cluster's report, or a read from the beginning.
fn log_start(ctx: &Context<'_>, case: &Case<'_>, row: usize) -> Option<i64> {
    let answer = ctx.ends.iter().find(|ends| ends.row == row && ends.key == case.key);
    let reported = ctx.around.beginnings.iter().find(|(at, _)| *at == row).map(|(_, all)| all);
    let at_end = ctx.around.final_read.as_ref().filter(|read| read.end == row);
    let said = reported.or(at_end.map(|read| &read.beginnings)).and_then(|all| all.get(case.key));
    let key = ctx.key_named(case.key)?;
    let read =
        || ctx.history.polled(row).filter(|of| of.key == key).find_map(|of| of.iter().next()?.0);
    answer.and_then(|ends| ends.beginning).or(said.copied()).or_else(read)
}
