//! The counter workload: checks that each read is a possible sum of the additions.

use super::report::Cases;
use super::simple::{Open, before_any, case, informative, unless, unless_final};
use crate::calls::Call;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// A counter's initial value: the result of the first read that ended before any addition, or else 0.
fn initial_sum(rows: &[Call<'_>]) -> i64 {
    let mut reads = before_any(rows, "add").filter(|r| r.f == "read" && r.is_ok());
    reads.find_map(|read| read.answered.as_i64()).unwrap_or_default()
}

/// The results that a read of a counter may return.
#[derive(Debug, Clone, Default)]
struct Sums {
    /// What had certainly been added when it began, including the initial value.
    definite: i64,
    /// The bounds that follow from this and from what else may have been added by its end.
    low: i128,
    high: i128,
    /// What else may have been added; more than [`OPEN_MAX`] only for final reads.
    open: Vec<i64>,
}

/// The most additions that are tried in every combination for each of many reads.
const OPEN_MAX: usize = 12;

impl Sums {
    fn may_add(&mut self, amount: i64, is_final: bool) {
        self.low += i128::from(amount.min(0));
        self.high += i128::from(amount.max(0));
        if is_final || self.open.len() <= OPEN_MAX {
            self.open.push(amount);
        }
    }

    /// All of them. `None` when these are too many to list.
    fn all(&self, is_final: bool) -> Option<BTreeSet<i64>> {
        const SUMS_MAX: usize = 1 << 16;
        if !is_final && self.open.len() > OPEN_MAX {
            return None;
        }
        let mut sums = BTreeSet::from([self.definite]);
        for amount in &self.open {
            let more: Vec<i64> = sums.iter().map(|sum| sum.saturating_add(*amount)).collect();
            sums.extend(more);
            if sums.len() > SUMS_MAX {
                return None;
            }
        }
        Some(sums)
    }
}

/// What these reads may return, each by the events at which it began and ended.
fn sums(rows: &[Call<'_>], reads: &[&Call<'_>]) -> FxHashMap<(u64, u64), Sums> {
    let adds = rows.iter().filter(|r| r.f == "add" && !r.is_failed());
    let ends = |r: &Call<'_>| if r.is_ok() { r.event() } else { u64::MAX };
    let calls = adds.chain(reads.iter().copied());
    let mut events: Vec<(u64, bool, &Call<'_>)> =
        calls.flat_map(|r| [(r.invoke, false, r), (ends(r), true, r)]).collect();
    events.sort_by_key(|(event, is_end, _)| (*event, *is_end));
    let mut definite = initial_sum(rows);
    // What may have been added by now, and the bounds of its sums.
    let mut open: BTreeMap<(u64, u64), i64> = BTreeMap::new();
    let (mut low, mut high) = (0i128, 0i128);
    let (mut running, mut done) = (BTreeMap::new(), FxHashMap::default());
    for (event, is_end, call) in events.into_iter().filter(|(event, _, _)| *event < u64::MAX) {
        let (id, amount) = ((call.invoke, call.event()), call.written.as_i64().unwrap_or_default());
        match (call.f, is_end) {
            ("add", false) => {
                open.insert(id, amount);
                (low, high) = (low + i128::from(amount.min(0)), high + i128::from(amount.max(0)));
                running.values_mut().for_each(|(sums, is_final): &mut (Sums, bool)| {
                    sums.may_add(amount, *is_final);
                });
            }
            ("add", true) => {
                open.remove(&id);
                (low, high) = (low - i128::from(amount.min(0)), high - i128::from(amount.max(0)));
                definite = definite.saturating_add(amount);
            }
            (_, false) => {
                let tried = if call.is_final { usize::MAX } else { OPEN_MAX + 1 };
                let sums = Sums {
                    definite,
                    low: i128::from(definite) + low,
                    high: i128::from(definite) + high,
                    open: open.values().copied().take(tried).collect(),
                };
                running.insert(id, (sums, call.is_final));
            }
            (_, true) => {
                assert_eq!(event, id.1, "a read ends where it is named");
                done.extend(running.remove(&id).map(|(sums, _)| (id, sums)));
            }
        }
    }
    done
}

/// Finds reads that fit the additions but are below an earlier completed read, although nothing is subtracted. Final reads may each
/// have gone to a different node.
fn steps_back(rows: &[Call<'_>], reads: &[&Call<'_>], cases: &mut Cases) {
    let takes =
        |r: &Call<'_>| r.f == "add" && r.written.as_f64().is_some_and(|amount| amount < 0.0);
    if rows.iter().any(takes) || reads.iter().any(|read| read.is_final) {
        return;
    }
    let mut ended: Vec<(u64, i64)> =
        reads.iter().filter_map(|r| Some((r.event(), r.answered.as_i64()?))).collect();
    ended.sort_unstable();
    let (mut ended, mut highest) = (ended.into_iter().peekable(), (i64::MIN, 0));
    for read in reads {
        while let Some((event, value)) = ended.next_if(|(event, _)| *event < read.invoke) {
            highest = highest.max((value, event));
        }
        let (value, before) = (read.answered.as_i64().unwrap_or_default(), highest);
        if value < before.0 {
            cases.add("out-of-bounds", || {
                let sentence = format!(
                    "Operation {} read {value}, but operation {} had read {} before, and nothing was subtracted.",
                    read.event(),
                    before.1,
                    before.0
                );
                case(sentence, Some(value.to_string()), vec![before.1, read.event()])
            });
        }
    }
}

/// As [`counter`], for a format that cannot mark final reads. If each process's last read is right and only earlier ones are wrong,
/// the counter may be eventually consistent.
pub(super) fn unmarked(rows: &[Call<'_>], cases: &mut Cases) -> Open {
    let added = rows.iter().filter(|r| r.f == "add").map(|r| r.invoke).max();
    let late = rows.iter().filter(|r| r.f == "read" && r.is_ok() && Some(r.invoke) > added);
    let last: BTreeMap<Option<u32>, u64> = late.map(|r| (r.process, r.invoke)).collect();
    let mut marked = rows.to_vec();
    marked.iter_mut().for_each(|r| r.is_final = last.get(&r.process) == Some(&r.invoke));
    let is_wrong = |rows: &[Call<'_>]| {
        let mut cases = Cases::new(0);
        counter(rows, &mut cases);
        !cases.found.is_empty()
    };
    if is_wrong(rows) && !is_wrong(&marked) {
        let message = "The last reads have the right sum, but earlier ones do not. history.txt does not say whether only the final reads \
                       count, as in Maelstrom: check history.edn.";
        return Some(("final-reads-not-marked", message));
    }
    counter(rows, cases)
}

pub(super) fn counter(rows: &[Call<'_>], cases: &mut Cases) -> Open {
    if rows.iter().any(|r| r.f == "add" && !r.is_failed() && !r.written.is_i64()) {
        return Some((
            "amount-not-told",
            "An operation adds an amount that is missing from the history or is not an integer.",
        ));
    }
    if let Some(open) = unless_final(rows) {
        return Some(open);
    }
    let is_read = |r: &&Call<'_>| r.f == "read" && r.is_ok() && r.answered.is_i64();
    let reads = informative(rows.iter().filter(is_read).collect());
    let sums = sums(rows, &reads);
    let mut fitting: Vec<&Call<'_>> = Vec::new();
    for read in &reads {
        let value = read.answered.as_i64().unwrap_or_default();
        let Some(sums) = sums.get(&(read.invoke, read.event())) else { continue };
        let Sums { low, high, .. } = sums;
        if !read.is_final && !(*low..=*high).contains(&i128::from(value)) {
            cases.add("out-of-bounds", || {
                let sentence = format!(
                    "Operation {} read {value}, but what had been added by then lies between {low} and {high}.",
                    read.event()
                );
                let expected = if low == high { low.to_string() } else { format!("{low} to {high}") };
                case(sentence, Some(format!("{value}, expected {expected}")), vec![read.event()])
            });
            continue;
        }
        let Some(all) = sums.all(read.is_final).filter(|all| !all.contains(&value)) else {
            fitting.push(read);
            continue;
        };
        cases.add("out-of-bounds", || {
            let near = all.range(..value).next_back().or(all.range(value..).next());
            let near = near.copied().unwrap_or_default();
            let which = if read.is_final { ", a final read, answered" } else { " read" };
            let sentence = format!(
                "Operation {}{which} {value}, which is not a sum of what was added; {near} is.",
                read.event()
            );
            let value = format!("{value}, expected {near}");
            case(sentence, Some(value), vec![read.event()])
        });
    }
    steps_back(rows, &fitting, cases);
    unless(!reads.is_empty())
}
