//! What a run tested. Findings are told apart by it.

use serde_json::Value;

pub(crate) const APPLICATION: &str = "app:";
pub(crate) const ALLOWED: &str = " (allowed)";

/// A cluster, an application or a named set of files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subject {
    /// Such as `kafka`, `kafka+kafka-clients`, `staging`, `broker-1:9092`, `app:billing` or `files:mirror`; empty if nothing names it.
    pub name: String,
    /// The driver of its cluster, if it has one.
    pub driver: String,
}

impl Subject {
    /// What the names of files begin with.
    pub const FILES: &str = "files:";

    /// That of the history with this header. `kept_as` is the name of its run, if it is in a store.
    #[must_use]
    pub fn of(header: &Value, kept_as: Option<&str>) -> Subject {
        let driver = header["cluster"]["driver"]
            .as_str()
            .and_then(|driver| driver.split(' ').next())
            .unwrap_or_default()
            .to_owned();
        let cluster = &header["plan"]["cluster"];
        let name = if header["workload"] == "application" {
            header["name"].as_str().map(|name| format!("{APPLICATION}{name}"))
        } else if driver.is_empty() {
            kept_as.map(|name| format!("{}{name}", Self::FILES))
        } else {
            let address = || cluster["bootstrap"].as_str()?.split(',').map(str::trim).min();
            let container =
                || cluster["containers"].as_array()?.iter().filter_map(Value::as_str).min();
            cluster["described_as"].as_str().or_else(address).or_else(container).map(str::to_owned)
        };
        let name = name.unwrap_or_else(|| driver.clone());
        match header["plan"]["client_library"].as_str().and_then(|both| both.rsplit_once(' ')) {
            Some((library, _)) => Subject { name: format!("{name}+{library}"), driver },
            None => Subject { name, driver },
        }
    }

    /// Its name, whichever client library was used.
    #[must_use]
    pub fn without_client(&self) -> &str {
        self.name.split('+').next().unwrap_or_default()
    }

    /// The same for damage that its settings allow, which is never the same finding as a violation.
    #[must_use]
    pub fn allowing(self) -> Subject {
        Subject { name: format!("{}{ALLOWED}", self.name), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn clusters_clients_and_files_have_their_own_names() {
        for (driver, plan, name) in [
            (Some("kafka"), json!({"name": "nightly"}), "kafka"),
            (
                Some("attach"),
                json!({"cluster": {"described_as": "staging", "bootstrap": "a:1"}}),
                "staging",
            ),
            (Some("attach"), json!({"cluster": {"bootstrap": "b:1, a:1"}}), "a:1"),
            (
                Some("kafka"),
                json!({"client_library": "kafka-clients 4.0.0"}),
                "kafka+kafka-clients",
            ),
            (None, Value::Null, "files:mirror"),
        ] {
            assert_eq!(
                Subject::of(&json!({"cluster": {"driver": driver}, "plan": plan}), Some("mirror"))
                    .name,
                name
            );
        }
    }
}
