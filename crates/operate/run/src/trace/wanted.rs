//! Which records and calls a case is about.

use perjury_history::{F, History, Mop, Payload, Scalar};
use perjury_report::finding::{Finding, Step};
use perjury_report::report::Example;
use perjury_worker::trace::Wanted;
use serde_json::{Value, json};

/// A duplicate may have hundreds of copies.
const OFFSETS_MAX: usize = 3;

pub(super) fn of(history: &History, finding: &Finding, example: &Example) -> Wanted {
    let key = example.key.clone().unwrap_or_default();
    let drawn = finding.diagram.iter().flat_map(|diagram| &diagram.logs).map(|log| log.key.clone());
    let mut wanted = Wanted {
        other_keys: drawn.chain([key.clone()]).collect(),
        key,
        // The log cleaner and a truncation remove records however their transactions ended.
        is_of_transactions: !example.more.contains_key("older_offset")
            && !finding.chain.iter().any(|link| link.step == Step::Truncated),
        released: finding
            .chain
            .iter()
            .find(|link| link.step == Step::Fault && link.node.is_none())
            .and_then(|link| link.time),
        ..Wanted::default()
    };
    let row = |op: u64| usize::try_from(op).ok().filter(|row| *row < history.len());
    for link in &finding.chain {
        let invoked = link.op.and_then(row).and_then(|row| history.time(history.pair(row)?));
        let (Some(process), Some(invoked), Some(time)) = (link.process, invoked, link.time) else {
            continue;
        };
        wanted.calls.push((process, invoked..=time));
        wanted.reads.extend(
            (link.step == Step::Read || link.label.starts_with("receive"))
                .then_some((process, time)),
        );
    }
    let rows = Vec::from_iter(example.ops.iter().copied().filter_map(row));
    let outputs = Vec::from_iter(
        rows.iter()
            .filter(|_| finding.anomaly == "exactly-once-violation")
            .filter_map(|row| output(history, *row, example)),
    );
    let is_of_records = example.value.is_some()
        || example.more.contains_key("values")
        || rows.iter().any(|row| *history.f(*row) == F::Send)
        || (finding.anomaly == "hanging-transaction" && !example.more.contains_key("group"));
    if let Some((key, _)) = outputs.first() {
        wanted.key.clone_from(key);
        wanted.values.extend(outputs.iter().map(|(_, value)| value));
    } else if is_of_records {
        let copies = example.more.get("offsets").and_then(Value::as_array).into_iter().flatten();
        let more = copies.chain(example.more.get("older_offset")).filter_map(Value::as_i64);
        wanted.offsets.extend(example.offset.into_iter().chain(more.take(OFFSETS_MAX)));
        wanted.values.extend(json!(example.value).as_i64());
    }
    if finding.anomaly == "early-read" {
        // The record that was read may only follow those of the open transaction.
        wanted.values.extend(rows.get(1).and_then(|row| first_sent(history, *row, &wanted.key)));
    }
    wanted
}

/// The topic-partition and the value of what the operation in this row made of the example's record.
fn output(history: &History, row: usize, example: &Example) -> Option<(String, i64)> {
    let derived = [Some(row), history.pair(row)]
        .into_iter()
        .flatten()
        .find_map(|row| history.extra(row)?.ext.get("derived")?.as_array())?;
    let own = derived
        .iter()
        .find(|one| one[0] == json!(example.key) && one[1] == json!(example.value))?;
    Some((own[2].as_str()?.to_owned(), own[3].as_i64()?))
}

fn first_sent(history: &History, row: usize, to: &str) -> Option<i64> {
    let Payload::Mops(mops) = history.event(row).value else { return None };
    mops.into_iter().find_map(|mop| match mop {
        Mop::Send { key, value: Scalar::Int(value), .. } if key.to_string() == to => Some(value),
        _ => None,
    })
}
