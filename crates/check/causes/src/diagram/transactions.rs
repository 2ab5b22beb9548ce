//! Transactions: the producer, its coordinator, a lane for each topic-partition with its marker, and who received what.

use super::case::Case;
use super::conclusion::passing;
use super::operations::answer_about_ends;
use super::sketch::{Drawn, Moment, Sketch, cell};
use crate::chain;
use crate::context::Context;
use perjury_model::cold::Order;
use perjury_model::rows::says_transaction_ended;
use perjury_model::values::{KeyId, Kind};
use perjury_report::catalogue::causes;
use perjury_report::finding::diagram::{Mark, State};
use perjury_report::words;
use perjury_rules::names;
use std::collections::BTreeMap;

/// How many topic-partitions of a torn transaction are drawn.
const PARTS_MAX: usize = 3;

/// What a transaction wrote to one topic-partition.
#[derive(Default)]
struct Part {
    key: String,
    records: u64,
    /// Those that are known, ascending.
    offsets: Vec<i64>,
    /// The first read of one of its records: the row, and the record's offset.
    read: Option<(usize, i64)>,
}

/// The transaction that a case is about.
pub(super) struct Transaction {
    /// Its completion.
    row: usize,
    /// The topic-partitions that are drawn, by name.
    parts: Vec<Part>,
}

/// The transaction of a case of this family.
pub(super) fn find(ctx: &Context<'_>, case: &Case<'_>) -> Option<Transaction> {
    let &Case { anomaly, stated, key, .. } = case;
    let row = match anomaly {
        names::TORN_TRANSACTION | names::G1A => stated.send?,
        names::EARLY_READ | names::ZOMBIE_WRITE => stated.breach?,
        names::HANGING_TRANSACTION => {
            let table = ctx.index.key(ctx.key_named(key)?);
            table.writer(table.slot_at_offset(stated.offset?)?)?
        }
        _ => return None,
    };
    let op = ctx.history.op(row);
    let is_atomic = op.writes() && ctx.promises.config.transactional == Some(true);
    (is_atomic && ctx.promises.atomic(op) && ctx.index.is_data_completion(row)).then_some(())?;
    let mut parts = parts(ctx, row);
    parts.order_by(|a, b| {
        let rank = |part: &Part| (part.key != key, part.read.is_none());
        (rank(a), &a.key).cmp(&(rank(b), &b.key))
    });
    parts.first().filter(|part| part.key == key)?;
    parts.truncate(if anomaly == names::TORN_TRANSACTION { PARTS_MAX } else { 1 });
    parts.order_by(|a, b| a.key.cmp(&b.key));
    Some(Transaction { row, parts })
}

/// What the operation wrote to each topic-partition.
fn parts(ctx: &Context<'_>, row: usize) -> Vec<Part> {
    let mut all: BTreeMap<KeyId, Part> = BTreeMap::new();
    ctx.index.for_each_write(row, |key, slot, offset| {
        let table = ctx.index.key(key);
        // If the value was sent again, its place in the log may be that of the other record.
        let place = table.index(slot).filter(|_| !table.was_sent_again(slot));
        let offset = offset.or(place.map(|place| table.offset_at(place)));
        let part = all.entry(key).or_insert_with(|| Part { key: ctx.key(key), ..Part::default() });
        part.records += 1;
        part.offsets.extend(offset);
        part.read = part.read.into_iter().chain(table.first_read(slot).zip(offset)).min();
    });
    all.values_mut().for_each(|part| part.offsets.sort_unstable());
    all.into_values().collect()
}

pub(super) fn draw<'c, 'h>(
    ctx: &'c Context<'h>,
    case: &Case<'_>,
    Transaction { row, parts }: &Transaction,
) -> Option<Sketch<'c, 'h>> {
    let mut sketch = Sketch::new(ctx);
    let producer = sketch.client("producer", *row);
    let coordinator = sketch.part("coordinator");
    let began = sketch.at(ctx.invoked(*row).unwrap_or(*row));
    for part in parts {
        let what = match part.offsets.as_slice() {
            [] => words::counted(part.records, "record", "records"),
            offsets => words::offsets(offsets, 2),
        };
        let log = sketch.part(&part.key);
        sketch.add(began, log, format!("appends {what}")).coming_from(producer).untimed();
    }
    let asked = ctx.history.commit_at(*row);
    let ended = asked.map_or_else(|| sketch.at(*row), |time| sketch.or_row(Some(time), *row));
    sketch.period(producer, began..=ended, State::Active, "transaction open");
    let end = match (ctx.history.kind(*row), ctx.history.error(*row)) {
        (Kind::Ok, _) => "commits successfully".to_owned(),
        (Kind::Fail, Some(error)) if says_transaction_ended(error) => {
            "its request is refused: the transaction has already ended".to_owned()
        }
        (Kind::Fail, Some(error)) if asked.is_some() => format!("its commit fails: {}", error.code),
        (Kind::Fail, _) => "aborts the transaction".to_owned(),
        _ => "never learns how the transaction ended".to_owned(),
    };
    sketch.add(ended, producer, end).going_to(coordinator);
    let mut drawing = Drawing { sketch, case, row: *row, coordinator, ended };
    match case.anomaly {
        names::TORN_TRANSACTION => drawing.torn(parts),
        names::G1A => drawing.aborted_read(),
        names::EARLY_READ => drawing.early_read(),
        names::ZOMBIE_WRITE => drawing.zombie(),
        _ => drawing.hanging(),
    }?;
    Some(drawing.sketch)
}

/// A transaction that is drawn up to its end, and awaits what went wrong.
struct Drawing<'a, 'c, 'h> {
    sketch: Sketch<'c, 'h>,
    case: &'a Case<'a>,
    /// The transaction's completion.
    row: usize,
    coordinator: usize,
    /// When its producer ended it.
    ended: Moment,
}

impl Drawing<'_, '_, '_> {
    /// A marker, which came before the read in this row.
    fn marker(&mut self, key: &str, read: usize, label: &str, mark: Mark) {
        let (log, at) = (self.sketch.part(key), self.ended.min(self.sketch.at(read)));
        self.sketch.add(at, log, label).coming_from(self.coordinator).infer().mark = mark;
    }

    fn read(&mut self, key: &str, row: usize, label: String, mark: Mark) {
        let (log, consumer) = (self.sketch.part(key), self.sketch.client("consumer", row));
        self.sketch.add(self.sketch.at(row), consumer, label).coming_from(log).mark = mark;
    }

    /// The read of the case's record, which should not have been possible.
    fn wrong_read(&mut self, row: usize, why: &str, fate: &str) -> Option<()> {
        let (key, offset) = (self.case.key, self.case.stated.offset?);
        self.read(key, row, format!("receives offset {offset}{why}"), Mark::Damage);
        self.sketch.excerpt(key, [cell(offset, offset, fate, Mark::Damage)]);
        Some(())
    }

    fn torn(&mut self, parts: &[Part]) -> Option<()> {
        let (ctx, case) = (self.sketch.ctx, self.case);
        let (lost, passed) = (case.stated.offset?, passing(ctx, case));
        let aborted = match case.cause {
            Some(cause) if cause == causes::MARKERS_DIFFER => Some("abort marker"),
            Some(cause) if cause == causes::LATE_END_OF_TRANSACTION => {
                Some("abort marker, from a late request")
            }
            _ => None,
        };
        for part in parts {
            match (part.read, aborted) {
                (Some((read, _)), Some(_)) if part.key != case.key => {
                    self.marker(&part.key, read, "commit marker", Mark::Plain);
                }
                (_, Some(label)) if part.key == case.key => {
                    let read = passed.as_ref().map_or(self.row, |(row, _)| *row);
                    self.marker(&part.key, read, label, Mark::Damage);
                }
                _ => {}
            }
        }
        for part in parts {
            let mut cells = Vec::new();
            if let Some((row, offset)) = part.read {
                self.read(&part.key, row, format!("receives offset {offset}"), Mark::Plain);
                let label = format!("received by {}", chain::named(ctx, "consumer", row));
                cells.push(cell(offset, offset, label, Mark::Plain));
            }
            let unread = part.offsets.first().copied().filter(|_| part.read.is_none());
            let unread = if part.key == case.key { Some(lost) } else { unread };
            cells.extend(unread.map(|at| cell(at, at, "received by nobody", Mark::Damage)));
            self.sketch.excerpt(&part.key, cells);
        }
        match passed {
            Some((row, label)) => self.read(case.key, row, label, Mark::Damage),
            None => {
                let (log, label) = (self.sketch.part(case.key), format!("offset {lost} is lost"));
                self.sketch.add(Moment::MAX, log, label).untimed().damage();
            }
        }
        Some(())
    }

    fn aborted_read(&mut self) -> Option<()> {
        let (key, read) = (self.case.key, self.case.stated.breach?);
        match self.case.cause {
            Some(cause)
                if cause == causes::ABORTED_RECORDS_SERVED
                    && self.ended <= self.sketch.at(read) =>
            {
                self.marker(key, read, "abort marker", Mark::Plain);
            }
            Some(cause) if cause == causes::LATE_END_OF_TRANSACTION => {
                self.marker(key, read, "commit marker, from a late request", Mark::Damage);
            }
            _ => {}
        }
        self.wrong_read(read, ", a record of the aborted transaction", "aborted, and yet received")
    }

    fn early_read(&mut self) -> Option<()> {
        let read = self.case.stated.promise?;
        self.wrong_read(read, " while the transaction is still open", "received too early")
    }

    fn zombie(&mut self) -> Option<()> {
        self.sketch.newest()?.damage().label.insert_str(0, "is not fenced: ");
        let taken = self.case.stated.promise?;
        let (successor, at) = (self.sketch.client("producer", taken), self.sketch.at(taken));
        self.sketch
            .add(at, successor, "takes over the transactional id")
            .going_to(self.coordinator);
        let read = self.case.rows().find(|row| ![taken, self.row].contains(row))?;
        self.wrong_read(read, ", a record of the replaced producer", "from the replaced producer")
    }

    fn hanging(&mut self) -> Option<()> {
        let (key, stable) = (self.case.key, self.case.stated.offset?);
        let (first, last) = (self.case.stated.promise?, self.case.stated.breach?);
        if self.case.cause == Some(causes::MARKER_MISSING) {
            self.marker(key, last, "gets no marker", Mark::Damage);
            self.sketch.newest()?.lost = true;
        }
        answer_about_ends(&mut self.sketch, self.case, first);
        answer_about_ends(&mut self.sketch, self.case, last)?;
        self.sketch.newest()?.damage().label += ": read_committed consumers are stuck";
        self.sketch
            .excerpt(key, [cell(stable, stable, "its transaction stays open", Mark::Damage)]);
        Some(())
    }
}
