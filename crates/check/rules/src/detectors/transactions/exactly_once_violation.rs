//! # What it is
//! An application that consumes, transforms and produces within transactions: an input record has two visible outputs, or
//! the application's committed position is beyond an input that has none.
//!
//! # How it is found
//! Uses operations that record which output they derived from which input (`derived`) and how far they consumed (`offsets`). Each group
//! processes every input independently.
//! - *Twice*: two operations that must both have committed produced outputs of one input, ok operations read both, and the first
//!   committed a position past the input with its outputs. One operation may produce several outputs of an input. A group or consumer
//!   that was moved back, or whose offsets are gone, legally processes it again. An input that its process received once and kept,
//!   as a join does, is not processed twice.
//! - *Twice, after an abort*: a read_committed consumer received the output of a transaction that was aborted, and the application
//!   rightly produced it again.
//! - *Never*: no operation derived anything from an input that an ok operation read and whose writer committed (operations of unknown
//!   outcome count as having done so). The input must lie below the highest position that an ok operation committed, and at or after
//!   the first input that any operation tried to derive from. An application may drop an input that its group received, as a filter
//!   does, unless it tried to process it in a transaction that failed. Inputs that may have been gone by then need no output.
//!   If the output of a failed transaction was read, that is an aborted read, and its input was not skipped.
//! - *Committed without its outputs*: see `missing_outputs`.

use super::missing_outputs;
use crate::case::{About, Case, Cases, Damage, Description, Tally, Unit, digest};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::expiry::{expired, is_moved};
use perjury_model::executions::traces::outcome;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Sign, Slot};
use perjury_model::rows::{Offsets, asked_offsets};
use perjury_model::values::{IsolationLevel, KeyId, Kind, Scalar};
use perjury_report::catalogue::transactions;
use perjury_spec::trace::Outcome;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::EXACTLY_ONCE_VIOLATION,
    detect,
    premises: &[
        Premise::Commits,
        Premise::Polls,
        Premise::Start,
        Premise::Positions,
        Premise::Logs,
        Premise::Values,
    ],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Exposed,
    definite: None,
};

type At = (KeyId, Slot);

/// An output with the row of the operation that derived it.
type Output = ((KeyId, Scalar), usize);

/// Outputs that were read, in words.
type Received = BTreeMap<(KeyId, Scalar), At>;

#[derive(Debug, Clone)]
enum Details {
    /// The input, and two outputs in words with the rows of their operations.
    Twice(At, (At, usize), (At, usize)),
    /// The input, and the operation that committed this position beyond it.
    Never(At, usize, i64),
}

/// Of one group the outputs by input, and for each input topic-partition how far and by which operation it was consumed.
#[derive(Debug, Default)]
struct Flow {
    outputs: BTreeMap<At, Vec<Output>>,
    /// What operations that failed had derived.
    failed: BTreeMap<At, Vec<Output>>,
    consumed: BTreeMap<KeyId, (i64, usize)>,
}

impl Flow {
    /// The inputs from which several operations derived something.
    fn several(&self) -> impl Iterator<Item = (&At, &Vec<Output>)> {
        self.outputs.iter().filter(|(_, all)| all.windows(2).any(|two| two[0].1 != two[1].1))
    }
}

fn find(ctx: &Context<'_>, (id, value): &(KeyId, Scalar)) -> Option<At> {
    Some((*id, ctx.index.key(*id).slot_of(ctx.history.value_id(value)?)?))
}

/// An output in words, if it was read.
fn received(ctx: &Context<'_>, output: &(KeyId, Scalar)) -> Option<At> {
    let (id, slot) = find(ctx, output)?;
    ctx.index.key(id).first_read(slot).map(|_| (id, slot))
}

fn flows<'a>(ctx: &'a Context<'_>) -> BTreeMap<&'a str, Flow> {
    let rows = &ctx.observed().derived;
    let at = |(key, value): (String, Scalar)| Some((ctx.key_named(&key)?, value));
    let mut flows: BTreeMap<&str, Flow> = BTreeMap::new();
    for (row, group) in rows {
        let (row, flow) = (*row, flows.entry(group).or_default());
        for (input, output) in ctx.history.derived(row) {
            let Some(input) = at(input).and_then(|input| find(ctx, &input)) else {
                continue;
            };
            let has_failed = ctx.history.kind(row) == Kind::Fail;
            let by_input = if has_failed { &mut flow.failed } else { &mut flow.outputs };
            let outputs = by_input.entry(input).or_default();
            outputs.extend(output.and_then(at).map(|output| (output, row)));
        }
        if ctx.history.kind(row) == Kind::Info {
            // It may have produced no output for the rest and committed its position.
            ctx.index.for_each_read(row, |id, slot, _| {
                flow.outputs.entry((id, slot)).or_default();
            });
        }
        let offsets = asked_offsets(ctx.history, row).filter(|_| ctx.is_ok(row));
        for (key, offset) in offsets.into_iter().flat_map(Offsets::iter) {
            let Some(id) = ctx.key_named(key) else { continue };
            let consumed = flow.consumed.entry(id).or_insert((offset, row));
            if consumed.0 < offset {
                *consumed = (offset, row);
            }
        }
    }
    flows
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    derived(ctx).before(missing_outputs::run(ctx))
}

fn derived<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if ctx.observed().derived.is_empty() {
        return Cases::default();
    }
    let mut tally = Tally::new();
    let flows = flows(ctx);
    let exposed = exposed(ctx);
    for (group, flow) in &flows {
        let counted = after_aborts(ctx, (group, flow), &exposed, &mut tally);
        twice(ctx, (group, flow), &counted, &mut tally);
        never(ctx, (group, flow), &mut tally);
    }
    tally.told(move |case| describe(ctx, &case), move |case, _| sentence(ctx, &case))
}

/// The records of aborted transactions that read_committed consumers received.
fn exposed(ctx: &Context<'_>) -> Received {
    let mut all = Received::new();
    for (id, key) in ctx.index.keys() {
        for slot in key.slots_with(Sign::Refused).filter(|slot| !key.was_sent_again(*slot)) {
            let level =
                key.first_read(slot).and_then(|read| ctx.promises.isolation(ctx.history, read));
            let is_aborted = |row| {
                outcome(ctx, row) == Outcome::Fail && ctx.promises.atomic(ctx.history.op(row))
            };
            if level == Some(IsolationLevel::ReadCommitted)
                && key.writer(slot).is_some_and(is_aborted)
            {
                all.insert((id, ctx.value(key, slot)), (id, slot));
            }
        }
    }
    all
}

/// Returns the inputs of the cases that it adds.
fn after_aborts(
    ctx: &Context<'_>,
    (group, flow): (&str, &Flow),
    exposed: &Received,
    tally: &mut Tally<Details>,
) -> BTreeSet<At> {
    let mut counted = BTreeSet::new();
    for (input, failed) in &flow.failed {
        let mut aborted =
            failed.iter().filter_map(|(output, row)| Some((*exposed.get(output)?, *row)));
        let Some(first) = aborted.next() else { continue };
        let others = flow
            .outputs
            .get(input)
            .into_iter()
            .flatten()
            .filter_map(|(output, row)| Some((received(ctx, output)?, *row)));
        if let Some(second) = aborted.chain(others).find(|other| other.1 != first.1) {
            let (rows, harms) =
                ([first.1, second.1], [(Unit::RepeatedInput, digest((group, input)))]);
            let case = Case::new(second.1, input.0, &rows).about(About::Transaction(first.1));
            tally.add(case.harming(&harms), Details::Twice(*input, first, second));
            counted.insert(*input);
        }
    }
    counted
}

fn twice(
    ctx: &Context<'_>,
    (group, flow): (&str, &Flow),
    counted: &BTreeSet<At>,
    tally: &mut Tally<Details>,
) {
    for (input, outputs) in flow.several().filter(|(input, _)| !counted.contains(input)) {
        let at = (group.to_owned(), ctx.key(input.0));
        let commits = ctx.observed().commits.get(&at);
        let key = ctx.index.key(input.0);
        let offset = key.first_and_last(input.1).map(|(first, _)| key.offset_at(first));
        let is_again = |from: usize, until: usize| {
            let until = ctx.invoked(until).unwrap_or(until);
            commits.zip(offset).is_some_and(|(c, offset)| c.went_back(from, until, offset))
                || expired(ctx, &at, from, until)
                || was_moved(ctx, &at.1, from, until)
        };
        let has_position = |row: usize| {
            asked_offsets(ctx.history, row).and_then(|offsets| offsets.of(&at.1)) > offset
        };
        let committed = outputs.iter().filter(|(_, row)| ctx.index.must_have_committed(*row));
        let mut seen = committed.filter_map(|(output, row)| Some((received(ctx, output)?, *row)));
        let Some(first) = seen.next().filter(|first| has_position(first.1)) else { continue };
        let is_twice = |row: usize| {
            row != first.1 && !is_again(first.1, row) && !was_kept(ctx, *input, first.1, row)
        };
        if let Some(second) = seen.find(|other| is_twice(other.1)) {
            let (rows, harms) =
                ([first.1, second.1], [(Unit::RepeatedInput, digest((group, input)))]);
            let mut case = Case::new(second.1, input.0, &rows).harming(&harms);
            // An input that is in its log twice is processed once for each copy.
            if ctx.index.key(input.0).places(input.1).len() > 1 {
                case = case.about(About::Record(input.1)).damage(Damage::Misplaced);
            }
            tally.add(case, Details::Twice(*input, first, second));
        }
    }
}

/// Whether one process did both operations, and received the input only once, by the end of the first.
fn was_kept(ctx: &Context<'_>, input: At, first: usize, second: usize) -> bool {
    let process = ctx.history.process(first);
    let is_given = |row: usize| {
        let mut has = false;
        if ctx.history.process(row) == process {
            ctx.index.for_each_read(row, |id, slot, _| has |= (id, slot) == input);
        }
        has
    };
    let read = ctx.index.key(input.0).first_read(input.1);
    ctx.history.process(second) == process
        && !(first + 1..=second).any(is_given)
        && read.is_some_and(|read| (read..=first).rev().any(is_given))
}

/// Whether the consumer whose operation was invoked in the row `until` had been moved on purpose since the row `from`.
fn was_moved(ctx: &Context<'_>, key: &str, from: usize, until: usize) -> bool {
    ctx.moving(ctx.history.process(until), from..until).iter().any(|row| is_moved(ctx, key, *row))
}

fn never(ctx: &Context<'_>, (group, flow): (&str, &Flow), tally: &mut Tally<Details>) {
    for (id, (end, row)) in &flow.consumed {
        let key = ctx.index.key(*id);
        let own = (*id, Slot(0))..=(*id, Slot(u32::MAX));
        let tried = flow.outputs.range(own.clone()).chain(flow.failed.range(own));
        let Some(from) = tried.filter_map(|((_, slot), _)| key.index(*slot)).min() else {
            continue;
        };
        let given = ctx.deliveries().to(group, *id);
        for place in from..key.index_from(*end) {
            let slot = key.picked_at(place);
            let committed = key.writer(slot).is_some_and(|w| ctx.index.must_have_committed(w));
            let failed = flow.failed.get(&(*id, slot));
            let missing = !flow.outputs.contains_key(&(*id, slot))
                && !failed.into_iter().flatten().any(|(output, _)| received(ctx, output).is_some());
            let is_left_out =
                failed.is_none() && given.is_some_and(|given| given.next_missing(place) > place);
            if missing
                && committed
                && key.first_read(slot).is_some()
                && !is_left_out
                && !ctx.may_be_gone(*id, slot, Some(*row))
            {
                tally.add(
                    Case::new(*row, *id, &[*row])
                        .offset(Some(key.offset_at(place)))
                        .damage(Damage::Missing),
                    Details::Never((*id, slot), *row, *end),
                );
            }
        }
    }
}

fn describe(ctx: &Context<'_>, case: &Details) -> Description {
    let ((id, slot), first, second) = match case {
        Details::Twice(input, one, other) => (*input, one.1, Some(other.1)),
        Details::Never(input, row, _) => (*input, *row, None),
    };
    Description::of_record(ctx, id, slot, None).promise(first).breach(second).fault_at(ctx, first)
}

fn sentence(ctx: &Context<'_>, case: &Details) -> String {
    let placed = |(id, slot): At| perjury_report::words::capital(&ctx.placed(id, slot, None));
    match case {
        Details::Twice(input, one, other) => format!(
            "{} was processed twice: {} produced {} from it, and {} produced {}; consumers read both.",
            placed(*input),
            ctx.op(one.1),
            placed_output(ctx, one.0),
            ctx.op(other.1),
            placed_output(ctx, other.0),
        ),
        Details::Never(input, row, end) => format!(
            "{} was skipped: {} committed position {end} of {}, which says that it was processed, but no operation produced \
             anything from it.",
            placed(*input),
            ctx.op(*row),
            ctx.key(input.0),
        ),
    }
}

fn placed_output(ctx: &Context<'_>, (id, slot): At) -> String {
    ctx.placed(id, slot, None)
}
