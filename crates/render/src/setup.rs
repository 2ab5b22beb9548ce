//! How the brokers, the topic and the clients of a run were set, as rows of a ticket.

use perjury_history::Header;
use perjury_report::words;
use serde_json::Value;
use std::collections::BTreeMap;

pub(crate) type Rows = Vec<(&'static str, String)>;

/// What Perjury has set, and over that what the plan has.
pub(crate) fn rows(header: &Header) -> Rows {
    let (plan, presets) = (&header.plan, header.other.get("presets").unwrap_or(&Value::Null));
    let row = |name: &'static str, (count, one, many): (&Value, &str, &str), own: &[&Value]| {
        let tables = [&presets[name]].into_iter().chain(own.iter().copied());
        let all = BTreeMap::from_iter(tables.filter_map(Value::as_object).flatten());
        let all =
            all.into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_str()?)));
        let words = Vec::from_iter(
            count.as_u64().map(|n| words::counted(n, one, many)).into_iter().chain(all),
        );
        (!words.is_empty()).then(|| (name, words.join(", ")))
    };
    let all = [
        row(
            "brokers",
            (&header.cluster["size"], "broker", "brokers"),
            &[&plan["cluster"]["settings"]],
        ),
        row(
            "topic",
            (&plan["topic"]["partitions"], "partition", "partitions"),
            &[&plan["topic"]["configs"]],
        ),
        row(
            "clients",
            (&plan["concurrency"], "client", "clients"),
            &[&plan["client"]["properties"], &plan["client"]["library"]["properties"]],
        ),
        header.started.clone().map(|started| ("time 0", started)),
    ];
    all.into_iter().flatten().collect()
}
