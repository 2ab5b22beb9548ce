//! Whether a [window](crate::observations::Window) has all that its cases depend on.
//!
//! In a healthy log everything that concerns a record happens near it: it is acknowledged while its zone is written, and consumers come by
//! one zone after the other. So does most damage. A window that finds anything further apart refuses, and the history is checked whole.
//! Every such relation has an end in some window's own zones, so each window looks only there.

use super::Context;
use super::index::{KeyIndex, Misnamed, Slot, is_partly_answered};
use super::promises::Promises;
use crate::observations::{
    FaultTimeline, Field, Recorder, Recording, Window, offsets_shown, seeks, unplaced_keys,
    writes_count,
};
use crate::options::Options;
use perjury_history::{F, Kind, MopRef, Process};
use rustc_hash::FxHashMap;

type Refusal = Result<(), &'static str>;

fn require(holds: bool, why: &'static str) -> Refusal {
    holds.then_some(()).ok_or(why)
}

/// Whether a history is of a kind whose topic-partitions can be checked in windows. Its header mostly tells.
pub(crate) fn suits_windows(
    history: &Recording<'_>,
    around: &FaultTimeline,
    promises: &Promises,
    options: &Options,
) -> bool {
    let has_transactions = promises.has_transactions
        || promises.may_be_atomic(&F::Send)
        || history.has(|f| *f == F::Txn);
    let may_remove = promises.removes_records()
        || promises.says_nothing_of_topics()
        || promises.retention.may_ever_delete(around.end);
    history.recorder == Recorder::Perjury
        && !(has_transactions || may_remove || options.ww_deps)
        && !(promises.has_several_producers() || history.says(Field::RecordKey))
}

/// Makes the window of these facts refuse, unless it has all that it needs.
pub(crate) fn verify(ctx: &Context<'_>) {
    let Some(window) = ctx.history.window() else { return };
    let (id, key) = (window.all.key, ctx.index.key(window.all.key));
    let verified = || {
        require(
            suits_windows(ctx.history, ctx.around, ctx.promises, ctx.options)
                && unplaced_keys(ctx.history, id).is_empty(),
            "it is not a run of plain producers and assigned consumers",
        )?;
        require(!ctx.is_removing && ctx.beginnings().leave_all(id), "its log may have been cut")?;
        let is_near = |one: &Misnamed| ctx.history.is_within(one.rows[0], 1);
        require(!ctx.misnamed.iter().any(is_near), "acknowledgements name wrong offsets")?;
        require(has_unique_values(ctx, window), "a value was sent more than once")?;
        operations(ctx, window)?;
        records(ctx, window, key)?;
        clients(ctx, window)
    };
    verified().unwrap_or_else(|why| window.refuse(why));
}

fn has_unique_values(ctx: &Context<'_>, window: &Window<'_>) -> bool {
    let (history, mut all) = (ctx.history, window.digests.clone());
    // Every window has the sends that never completed.
    for row in history.open_rows().filter(|row| writes_count(history.f(*row))) {
        for mop in history.mops(row) {
            let MopRef::Send { key, value, .. } = mop else { continue };
            let (digest, at) = window.all.digest(history, value);
            all.extend((key == window.all.key && at == window.at).then_some(digest));
        }
    }
    all.sort_unstable();
    all.is_sorted_by(|one, next| one < next)
        && ctx.index.key(window.all.key).first_repeated().is_none()
}

/// Each operation has offsets, which are close to one another, and for a send close to the end of the log.
fn operations(ctx: &Context<'_>, window: &Window<'_>) -> Refusal {
    let (history, zones, id) = (ctx.history, &window.all.zones, window.all.key);
    for row in ctx.index.data_completions().filter(|row| history.is_home(*row)) {
        let is_unplaced = |mop| match mop {
            MopRef::Send { key, offset, done, .. } => {
                key == id
                    && offset.is_none()
                    && ctx.is_ok(row)
                    && (done || !is_partly_answered(history, row))
            }
            MopRef::Poll(poll) => poll.into_iter().flat_map(|poll| poll.groups()).any(|group| {
                group.key == id
                    && group.place().is_none()
                    && group.iter().any(|(at, _)| at.is_none())
            }),
        };
        require(!history.mops(row).any(is_unplaced), "records lack their offsets")?;
        let Some((lowest, highest)) = offsets_shown(history, row, id) else { continue };
        let (low, high) = (zones.of_offset(lowest), zones.of_offset(highest));
        let now = zones.at_row(history.number(row));
        require(
            high <= low.min(now) + 1 && (now <= low + 1 || !writes_count(history.f(row))),
            "an operation has offsets that are far from one another or from the end of the log",
        )?;
    }
    Ok(())
}

/// Each record is close to its send, and the examples that name the end of the log can tell where that is.
fn records(ctx: &Context<'_>, window: &Window<'_>, key: &KeyIndex) -> Refusal {
    let (history, zones, own) = (ctx.history, &window.all.zones, window.zones());
    let is_near = |slot: Slot, zone: usize| {
        let home =
            key.writer(slot).or(key.open_writer(slot)).and_then(|row| window.home(history, row));
        home.is_some_and(|home| home.abs_diff(zone) <= 1)
    };
    let is_number = |slot: Slot| key.value(slot).0 >= 0;
    for (place, slot) in (0..).zip(key.picked()) {
        let zone = zones.of_offset(key.offset_at(place));
        let mut rivals = key.rivals_at(place).iter().map(|slot| Slot(*slot));
        require(
            !own.contains(&zone)
                || (is_near(slot, zone)
                    && rivals.all(|slot| is_near(slot, zone) && is_number(slot))),
            "a record is far from its send, or has none",
        )?;
    }
    let is_read =
        |place: &u32| key.values_at(*place).into_iter().any(|slot| key.first_read(slot).is_some());
    let last = (0..u32::try_from(key.len()).unwrap_or(0)).rev().find(is_read);
    let is_plain =
        |place: u32| key.rivals_at(place).is_empty() && key.places(key.picked_at(place)).len() == 1;
    require(last.is_none_or(is_plain), "the last record that was read has a copy or a rival")?;
    require(
        own.end == zones.len() || ctx.fates().iter().all(|of| of.unseen(ctx).next().is_none()),
        "records far from the end of the log were never read",
    )
}

/// The zones in which the walk along a process has something to remember.
#[derive(Default)]
struct Held {
    /// Where its consumer is, or was assigned.
    position: Option<usize>,
    /// Where the highest offset is that it has sent or polled. Its lag counts from there.
    highest: Option<usize>,
    /// Whether its next record has to be the first of the log.
    is_rewound: bool,
    /// Whether it may have been put anywhere. Then it starves of what is written meanwhile.
    is_anywhere: bool,
}

/// As long as a process holds something, each of its operations is close to that.
fn clients(ctx: &Context<'_>, window: &Window<'_>) -> Refusal {
    const FAR: &str = "a client went on far from where it had been";
    let (history, zones, id, own) =
        (ctx.history, &window.all.zones, window.all.key, window.zones());
    let mut all: FxHashMap<Option<Process>, Held> = FxHashMap::default();
    let anchors = |held: &Held| {
        [held.position, held.highest].into_iter().flatten().filter(|zone| own.contains(zone))
    };
    for row in history.client_rows(|_| true, Kind::is_completion) {
        let Some(home) = window.home(history, row) else { continue };
        let held = all.entry(history.process(row)).or_default();
        if history.is_after_gap(row) {
            *held = Held::default();
        }
        let now = if held.is_anywhere { zones.at_row(history.number(row)) } else { home };
        require(anchors(held).all(|zone| zone.abs_diff(home).max(zone.abs_diff(now)) <= 1), FAR)?;
        if *history.f(row) == F::Assign && history.kind(row) != Kind::Fail {
            if ctx.index.named(row).binary_search(&id).is_err() {
                *held = Held::default();
            } else if seeks(history, row) || held.position.is_none() {
                (held.position, held.is_rewound) = (Some(home), seeks(history, row));
                held.is_anywhere = !held.is_rewound;
            }
        } else if let Some((lowest, highest)) = offsets_shown(history, row, id) {
            let is_poll = !writes_count(history.f(row));
            let is_placed = held.position.is_some() && (lowest == 0 || !held.is_rewound);
            require(
                !is_poll || is_placed || !own.contains(&home),
                "a consumer began in an unexpected place",
            )?;
            if ctx.is_ok(row) {
                let zone = Some(zones.of_offset(highest));
                held.highest = held.highest.max(zone);
                if is_poll {
                    *held = Held { position: zone, highest: held.highest, ..Held::default() };
                }
            }
        }
        require(!window.before_gaps.contains(&row) || anchors(held).next().is_none(), FAR)?;
    }
    Ok(())
}
