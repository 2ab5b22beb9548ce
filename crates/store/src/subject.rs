//! What a run tested. Findings are told apart by it.

use serde_json::Value;

/// A cluster, an application or a named set of files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subject {
    /// Such as `kafka`, `staging`, `broker-1:9092`, `app:billing` or `files:mirror`; empty if nothing names it.
    pub name: String,
    /// The driver of its cluster, if it has one. Releases up to 0.3.0 told findings apart by that alone.
    pub driver: String,
}

impl Subject {
    /// What the names of files begin with.
    pub const FILES: &str = "files:";

    /// That of a history with this driver and plan. `kept_as` is the name of its run, if it is in a store.
    #[must_use]
    pub fn of(driver: Option<&str>, plan: &Value, kept_as: Option<&str>) -> Subject {
        let driver =
            driver.and_then(|driver| driver.split(' ').next()).unwrap_or_default().to_owned();
        let (app, cluster) = (&plan["application"], &plan["cluster"]);
        let name = if app.is_object() {
            app["described_as"].as_str().or(plan["name"].as_str()).map(|name| format!("app:{name}"))
        } else if driver.is_empty() {
            kept_as.map(|name| format!("{}{name}", Self::FILES))
        } else {
            let address = || cluster["bootstrap"].as_str()?.split(',').map(str::trim).min();
            let container =
                || cluster["containers"].as_array()?.iter().filter_map(Value::as_str).min();
            cluster["described_as"].as_str().or_else(address).or_else(container).map(str::to_owned)
        };
        Subject { name: name.unwrap_or_else(|| driver.clone()), driver }
    }

    /// The same for damage that its settings allow, which is never the same finding as a violation.
    #[must_use]
    pub fn allowing(self) -> Subject {
        Subject { name: format!("{} (allowed)", self.name), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn clusters_applications_and_files_have_their_own_names() {
        for (driver, plan, name) in [
            (Some("kafka"), json!({"name": "nightly"}), "kafka"),
            (
                Some("attach"),
                json!({"cluster": {"described_as": "staging", "bootstrap": "a:1"}}),
                "staging",
            ),
            (Some("attach"), json!({"cluster": {"bootstrap": "b:1, a:1"}}), "a:1"),
            (Some("testbed"), json!({"name": "billing", "application": {}}), "app:billing"),
            (None, Value::Null, "files:mirror"),
        ] {
            assert_eq!(Subject::of(driver, &plan, Some("mirror")).name, name);
        }
    }
}
