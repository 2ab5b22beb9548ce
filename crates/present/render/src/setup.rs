//! How the brokers, the topic and the clients of a run were set, as rows of a ticket.

use perjury_history::Header;
use perjury_report::words;
use serde_json::Value;
use std::collections::BTreeMap;

pub(crate) type Rows = Vec<(&'static str, String)>;

/// The settings of a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Setup {
    /// The sizes, and the settings that the user or an audit chose for this run. A finding may depend on them.
    pub(crate) chosen: Rows,
    /// The settings that Perjury gives every run, and the time at which the run began.
    pub(crate) other: Rows,
}

impl Setup {
    pub(crate) fn of(header: &Header) -> Setup {
        let (plan, presets) = (&header.plan, header.other.get("presets").unwrap_or(&Value::Null));
        let mut setup = Setup::default();
        let mut add = |name: &'static str, size: Option<String>, tables: &[&Value]| {
            let chosen = properties(tables);
            let mut other = properties(&[&presets[name]]);
            other.retain(|property, _| !chosen.contains_key(property));
            setup.chosen.extend(row(name, size, &chosen));
            setup.other.extend(row(name, None, &other));
        };
        let counted =
            |count: &Value, one, many| count.as_u64().map(|n| words::counted(n, one, many));
        let (topic, client) = (&plan["topic"], &plan["client"]);
        add(
            "brokers",
            counted(&header.cluster["size"], "broker", "brokers"),
            &[&plan["cluster"]["settings"]],
        );
        add(
            "topic",
            counted(&topic["partitions"], "partition", "partitions"),
            &[&topic["configs"]],
        );
        add(
            "clients",
            counted(&plan["concurrency"], "client", "clients"),
            &[&client["properties"], &client["library"]["properties"]],
        );
        setup.other.extend(
            header
                .started
                .clone()
                .map(|started| ("times count from", format!("{started}, when the run began"))),
        );
        setup
    }
}

/// The properties of these tables. A later table overrides an earlier one.
fn properties<'v>(tables: &[&'v Value]) -> BTreeMap<&'v str, &'v str> {
    let all = tables.iter().copied().filter_map(Value::as_object).flatten();
    all.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?))).collect()
}

fn row(
    name: &'static str,
    size: Option<String>,
    properties: &BTreeMap<&str, &str>,
) -> Option<(&'static str, String)> {
    let settings = properties.iter().map(|(name, value)| format!("{name}={value}"));
    let parts = Vec::from_iter(size.into_iter().chain(settings));
    (!parts.is_empty()).then(|| (name, parts.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn chosen_settings_are_kept_apart_from_those_of_every_run() {
        let mut header = Header {
            plan: json!({"concurrency": 2, "client": {"properties": {"linger.ms": "30"}}}),
            ..Header::default()
        };
        header
            .other
            .insert("presets".into(), json!({"clients": {"linger.ms": "0", "check.crcs": "true"}}));
        let Setup { chosen, other } = Setup::of(&header);
        assert_eq!(chosen, [("clients", "2 clients, linger.ms=30".to_owned())]);
        assert_eq!(other, [("clients", "check.crcs=true".to_owned())]);
    }
}
