//! The bank workload: checks that transfers neither create nor destroy money.
//!
//! - `wrong-total`: a read's balances do not add up to the total before the first transfer or, if that was never read, to the total
//!   of most of the first reads. A read that lacks accounts before any transfer may have seen them half created.
//! - `negative-value`: a balance is below 0, and none was before the first transfer. Overdrafts may be allowed if no transfer was
//!   refused for insufficient funds and the successful ones explain the balance.

use super::report::{Cases, GeneralExample};
use super::simple::{Open, before_any, case, text, unless};
use crate::calls::{Call, canonical, field};
use perjury_history::History;
use rustc_hash::FxHashMap;
use serde_json::Value;

/// A millionth of the unit of balances.
const UNIT: i128 = 1_000_000;

/// A balance in millionths; one that is nil holds nothing.
fn balance(value: &Value) -> Option<i128> {
    match value {
        Value::Null => Some(0),
        Value::Number(n) => match n.as_i64() {
            Some(whole) => Some(i128::from(whole) * UNIT),
            #[expect(
                clippy::cast_possible_truncation,
                reason = "floats beyond are cut to the range"
            )]
            None => Some((n.as_f64()? * 1e6).round() as i128),
        },
        _ => None,
    }
}

/// Formats an amount of money.
fn money(millionths: i128) -> String {
    let sign = if millionths < 0 { "-" } else { "" };
    let (whole, rest) = (millionths.abs() / UNIT, millionths.abs() % UNIT);
    let text = format!("{sign}{whole}.{rest:06}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Account and balance in an entry of a list: a pair, or a row of a table.
fn entry(entry: &Value) -> Option<(String, i128)> {
    if let Some([account, held]) = entry.as_array().map(Vec::as_slice) {
        return Some((text(account), balance(held)?));
    }
    let any = |names: &[&str]| names.iter().find_map(|name| field(entry, name));
    Some((text(any(&["id", "account", "name", "key"])?), balance(any(&["balance", "value"])?)?))
}

/// The balances of a read, by account: an object, or an array with one place or one entry for each account.
pub(super) fn balances(value: &Value) -> Option<Vec<(String, i128)>> {
    match value {
        Value::Object(accounts) => {
            accounts.iter().map(|(account, b)| Some((account.clone(), balance(b)?))).collect()
        }
        Value::Array(accounts) => {
            let accounts = accounts.iter().enumerate();
            let read = |(at, held): (usize, &Value)| match balance(held) {
                Some(balance) => Some((at.to_string(), balance)),
                None => entry(held),
            };
            accounts.map(read).collect()
        }
        _ => None,
    }
}

/// How many of the first reads determine the expected total.
const FIRST_READS: usize = 9;

/// Whether accounts may be overdrawn: certainly if one was before any transfer, and not if a transfer was refused for that.
fn may_overdraw(history: &History, rows: &[Call<'_>]) -> Option<bool> {
    let is_overdrawn = |r: &Call<'_>| {
        balances(r.answered).is_some_and(|all| all.iter().any(|(_, balance)| *balance < 0))
    };
    if before_any(rows, "transfer").any(|r| r.f == "read" && r.is_ok() && is_overdrawn(r)) {
        return Some(true);
    }
    let is_refused = |r: &Call<'_>| {
        let error = usize::try_from(r.event()).ok().and_then(|end| history.error(end));
        let error = error.map(|error| format!("{} {}", error.code, error.message));
        let wording = (canonical(r.answered) + &error.unwrap_or_default()).to_lowercase();
        ["negative", "insufficient", "overdr", "funds"].iter().any(|word| wording.contains(word))
    };
    rows.iter().any(|r| r.f == "transfer" && r.is_failed() && is_refused(r)).then_some(false)
}

/// The least that each account can hold: what the first read found, without all that transfers may have taken from it.
fn least(rows: &[Call<'_>], first: &[(String, i128)]) -> FxHashMap<String, i128> {
    let mut least: FxHashMap<String, i128> = first.iter().cloned().collect();
    for r in rows.iter().filter(|r| r.f == "transfer" && !r.is_failed()) {
        let amount = field(r.written, "amount").and_then(balance);
        if let Some((from, amount)) = field(r.written, "from").zip(amount) {
            *least.entry(text(from)).or_default() -= amount;
        }
    }
    least
}

/// A read with its balances.
type Read<'r, 'h> = (&'r Call<'h>, Vec<(String, i128)>);

fn total(balances: &[(String, i128)]) -> i128 {
    balances.iter().map(|(_, balance)| balance).sum()
}

/// How many accounts a read found; one whose balance is nil is not there.
fn accounts((read, balances): &Read<'_, '_>) -> usize {
    let named = read.answered.as_object().into_iter().flat_map(|accounts| accounts.values());
    let all = named.chain(read.answered.as_array().into_iter().flatten());
    balances.len() - all.filter(|held| held.is_null()).count()
}

/// Drops the reads that found no account, and those that may have run while the accounts were created. Returns what they leave
/// undecided.
fn leave_out_unmade(rows: &[Call<'_>], reads: &mut Vec<Read<'_, '_>>) -> Open {
    let all = reads.iter().map(accounts).max()?;
    let whole = reads.iter().filter(|read| accounts(read) == all).min_by_key(|(r, _)| r.event())?;
    let (made, held) = (whole.0.event(), total(&whole.1));
    let transfers = rows.iter().filter(|r| r.f == "transfer" && !r.is_failed());
    let begun = transfers.map(|r| r.invoke).min().unwrap_or(u64::MAX);
    let mut open = None;
    reads.retain(|read| {
        let (found, is_first) = (accounts(read), read.0.invoke < made);
        if found == 0 && !is_first && all > 0 {
            let message = "A read found no account after another one had found them: they were gone, or its answer is not recorded.";
            open = Some(("accounts-not-found", message));
        }
        let is_unmade = found < all && is_first && read.0.event() < begun && total(&read.1) < held;
        if found > 0 && is_unmade {
            let message = "A read before the first transfer lacks some accounts and their money: they were still being created, or it \
                           missed them.";
            open = Some(("accounts-not-found", message));
        }
        found > 0 && !is_unmade
    });
    open
}

pub(super) fn bank(history: &History, rows: &[Call<'_>], cases: &mut Cases) -> Open {
    let may_overdraw = may_overdraw(history, rows);
    let reads = rows.iter().filter(|r| r.f == "read" && r.is_ok());
    let mut reads: Vec<_> = reads.filter_map(|r| Some((r, balances(r.answered)?))).collect();
    // A read of some accounts does not return all of them.
    let all = reads.iter().map(|(_, balances)| balances.len()).max().unwrap_or_default();
    reads.retain(|(r, of)| r.asked.is_null() || of.len() == all);
    let unmade = leave_out_unmade(rows, &mut reads);
    let reads: Vec<_> = reads.into_iter().map(|(r, balances)| (r.event(), balances)).collect();
    // The total that most of the first reads agree on, the earliest on a tie: money that vanished does not come back.
    let mut totals: FxHashMap<i128, (usize, std::cmp::Reverse<u64>)> = FxHashMap::default();
    let begun = before_any(rows, "transfer").map(Call::event).max();
    let is_early = |read: &&(u64, Vec<_>)| Some(read.0) <= begun && read.1.len() == all;
    let has_early = reads.iter().any(|read| is_early(&read));
    for (event, balances) in reads.iter().filter(|r| !has_early || is_early(r)).take(FIRST_READS) {
        totals.entry(total(balances)).or_insert((0, std::cmp::Reverse(*event))).0 += 1;
    }
    let most = totals.iter().max_by_key(|(_, seen)| **seen);
    let Some((expected, (_, std::cmp::Reverse(first)))) = most.map(|(t, seen)| (*t, *seen)) else {
        return unless(false);
    };
    let least = least(rows, reads.first().map_or(&[], |(_, balances)| balances.as_slice()));
    let message = "The accounts were read only once, and the history does not say what their total should be.";
    let mut open = unmade.or((reads.len() == 1).then_some(("total-not-known", message)));
    for (event, balances) in &reads {
        let sum = total(balances);
        if sum != expected {
            let (sum, expected) = (money(sum), money(expected));
            cases.add("wrong-total", || {
                let sentence = format!(
                    "Operation {event} read a total balance of {sum}, operation {first} of {expected}."
                );
                let mut ops = vec![first, *event];
                ops.sort_unstable();
                case(sentence, Some(format!("{sum}, expected {expected}")), ops)
            });
        }
        let mut overdrawn = balances.iter().filter(|(_, b)| *b < 0 && may_overdraw != Some(true));
        if let Some((account, balance)) = overdrawn.next() {
            if may_overdraw.is_none() && least.get(account).is_some_and(|least| least <= balance) {
                open = Some((
                    "overdrafts-not-stated",
                    "The transfers overdrew an account. None was refused for lack of funds, so overdrafts may be allowed.",
                ));
                continue;
            }
            let balance = money(*balance);
            cases.add("negative-value", || {
                let sentence =
                    format!("Operation {event} read a balance of {balance} for account {account}.");
                let example = case(sentence, Some(balance), vec![*event]);
                GeneralExample { key: Some(account.clone()), ..example }
            });
        }
    }
    open
}
