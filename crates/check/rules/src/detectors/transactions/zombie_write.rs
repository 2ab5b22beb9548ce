//! # What it is
//! A producer lost its transactional id to another one, and an operation that it invoked afterwards took effect.
//!
//! # How it is found
//! A process takes over a transactional id with `init-transactions`. It is fenced once another process completes an `init-transactions`
//! that was invoked after its own had ended. A case is an operation with this transactional id that it invoked after that, or whose commit
//! it invoked after that (`commit_at`), and that is ok or has a record that an ok operation read. It is not sound if the id had been unused
//! by others for so long that it may have expired. A transaction without a recorded id has the only one that its producer initialised.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::cold::Gather;
use perjury_model::logs::scope::Basis;
use perjury_model::points::{Points, figure};
use perjury_model::producers::excuses::expired;
use perjury_model::producers::inits::Init;
use perjury_model::records::Premise;
use perjury_model::rows::{Op, was_fenced};
use perjury_model::values::{MopRef, Process};
use perjury_report::catalogue::transactions;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::ZOMBIE_WRITE,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Exposed,
    definite: None,
};

/// The takeovers of one transactional id, and their axes.
type Inits = Points<Init, 4>;
const INVOKED: usize = 0;
const ROW: usize = 1;
const TIME: usize = 2;
const PROCESS: usize = 3;

/// For each process that took one transactional id and no other, all who took it.
fn only_ids<'a>(all: &'a BTreeMap<&str, Inits>) -> BTreeMap<u32, Option<&'a Inits>> {
    let mut only = BTreeMap::new();
    for inits in all.values() {
        for process in inits.iter().map(|init| init.process).gather::<BTreeSet<u32>>() {
            only.entry(process).and_modify(|one| *one = None).or_insert(Some(inits));
        }
    }
    only
}

/// The takeover that fenced this process's operation, invoked at this row and completed at `row`. If the operation `was_refused`,
/// the takeover need only have begun by then: it raises the epoch before it returns.
fn fenced(
    ctx: &Context<'_>,
    inits: &Inits,
    process: u32,
    (invoked, row): (usize, usize),
    was_refused: bool,
) -> Option<Init> {
    let own = inits.all().exactly(PROCESS, process).below(INVOKED, invoked).greatest(ROW)?;
    let commit = ctx.history.commit_at(row);
    let later = || inits.all().above(INVOKED, own.row);
    let first = if was_refused { later().below(INVOKED, row) } else { later().below(ROW, invoked) };
    let before = [Some(first), commit.map(|at| later().below(TIME, at))];
    let others =
        before.iter().flatten().filter_map(|all| all.least_that(ROW, |i| i.process != process));
    others.min_by_key(|i| i.row).copied()
}

/// How many operations replaced producers tried. A transaction that was refused during a takeover counts although it began before: it
/// would have gone on to its commit.
pub fn occasions(ctx: &Context<'_>) -> usize {
    attempts(ctx, &|row| was_fenced(ctx.history, row)).len()
}

/// The completions of the operations that replaced producers tried, each with the takeover that fenced it. That may be during the
/// operation if it `was_refused`.
fn attempts(ctx: &Context<'_>, was_refused: &dyn Fn(usize) -> bool) -> Vec<(usize, Init)> {
    if ctx.inits.values().all(|inits| inits.len() < 2) {
        return Vec::new();
    }
    let point = |init: &Init| {
        let time = ctx.history.time(init.row).unwrap_or(i64::MAX);
        ([figure(init.invoked), figure(init.row), time, figure(init.process)], *init)
    };
    let by_id = ctx.inits.iter().map(|(id, all)| (id.as_str(), all.iter().map(point).collect()));
    let by_id: BTreeMap<&str, Inits> = by_id.gather();
    let only = only_ids(&by_id);
    let mut suspects = Vec::new();
    for i in ctx.index.data_completions().filter(|i| ctx.history.op(*i).writes()) {
        let (Some(Process::Client(process)), Some(invoked)) =
            (ctx.history.process(i), ctx.invoked(i))
        else {
            continue;
        };
        let producer = ctx.history.producer(i);
        let process = producer.and_then(|producer| u32::try_from(producer).ok()).unwrap_or(process);
        let inits = match ctx.history.settings(i).transactional_id {
            Some(id) => by_id.get(id),
            None if ctx.history.op(i) == Op::Txn => only.get(&process).copied().flatten(),
            None => None,
        };
        let Some(inits) = inits else { continue };
        suspects.extend(
            fenced(ctx, inits, process, (invoked, i), was_refused(i)).map(|init| (i, init)),
        );
    }
    suspects
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let counts =
        |mop| matches!(mop, MopRef::Send { key, .. } if !ctx.around.is_recreated(&ctx.key(key)));
    for (i, by) in attempts(ctx, &|_| false) {
        let read = ctx.index.read_of(i);
        // What it wrote before the takeover may be read although it was aborted. That is an aborted read, and no commit.
        let is_committed = |row: usize| by.row < row && ctx.index.must_have_committed(i);
        let read =
            read.filter(|(.., row)| by.row < ctx.began(i) || ctx.is_ok(i) || is_committed(*row));
        if read.is_some() || (ctx.is_ok(i) && ctx.history.mops(i).any(counts)) {
            let rows = [by.row, i];
            let case = Case::new(i, read.map(|(id, ..)| id), &rows).excuse(expired(ctx, by, i));
            tally.add(case, (i, by, read));
        }
    }
    tally.told(
        move |(i, by, read)| {
            let record = read.map(|(id, slot, _)| Description::of_record(ctx, id, slot, None));
            record
                .unwrap_or_default()
                .between(by.row, i)
                .also(read.map(|(.., row)| row))
                .fault_at(ctx, i)
        },
        move |(i, by, read), around| {
            let effect = match read {
                Some((id, slot, row)) => {
                    format!("{} read {}", ctx.op(row), ctx.placed(id, slot, None))
                }
                None => "it was acknowledged".into(),
            };
            format!(
                "Client {} took over the transactional id with {}; {}, {} afterwards{around}, took effect: {effect}.",
                by.process,
                ctx.op(by.row),
                ctx.op(i),
                if ctx.invoked(i).is_some_and(|at| by.row < at) {
                    "which its former owner invoked"
                } else {
                    "whose commit its former owner requested"
                },
            )
        },
    )
}
