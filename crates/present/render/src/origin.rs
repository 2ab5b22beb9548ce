//! Details of the run that a ticket needs and a report does not contain.

use perjury_report::recorded_driver::{RecordedDriver, Title};

/// The version of a cluster that does not tell its own.
const UNKNOWN: &str = "unknown";

/// The run that a report describes. Absent fields are omitted from the text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Origin {
    /// The campaign's or plan's name; the test suite in continuous integration.
    pub suite: Option<String>,
    /// The run: `<name>/<time>`.
    pub run: Option<String>,
    /// The seed that determines operations and faults.
    pub seed: Option<u64>,
    /// The cluster: driver, version and enabled bugs in one line.
    pub cluster: Option<String>,
    /// The librdkafka properties that the plan sets, as `name=value`.
    pub client: Vec<String>,
    /// Versions of everything that took part, name and version.
    pub versions: Vec<(String, String)>,
    /// The command that repeats the run on any machine, if options can express all of it.
    pub command: Option<String>,
    /// The evidence bundle, as a file name or address.
    pub bundle: Option<String>,
    /// The SHA-256 of the bundle.
    pub bundle_sha256: Option<String>,
}

impl Origin {
    /// Reads the run's details from the header of a history. Imported histories have few.
    pub(crate) fn in_header(header: &perjury_history::Header) -> Origin {
        let text = |value: &serde_json::Value| match value {
            serde_json::Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let cluster = &header.cluster;
        let named = cluster["driver"].as_str().map(|driver| {
            let version =
                cluster["version"].as_str().filter(|v| *v != UNKNOWN).map(|v| format!(" {v}"));
            let is_running = RecordedDriver::named(driver).title == Title::Running;
            let driver = if is_running { "a running cluster" } else { driver };
            let bugs: Vec<String> =
                cluster["bugs"].as_array().into_iter().flatten().map(text).collect();
            let bugs =
                if bugs.is_empty() { String::new() } else { format!(" with {}", bugs.join(", ")) };
            format!("{driver}{}{bugs}", version.unwrap_or_default())
        });
        let client = &header.plan["client"];
        let given = client["properties"].as_object().into_iter().flatten();
        let timeout = client.get("send_timeout_ms").map(|ms| ("message.timeout.ms", ms));
        let properties: std::collections::BTreeMap<&str, _> =
            timeout.into_iter().chain(given.map(|(name, value)| (name.as_str(), value))).collect();
        Origin {
            client: properties.iter().map(|(name, v)| format!("{name}={}", text(v))).collect(),
            suite: header.name.clone(),
            run: None,
            seed: header.seed,
            cluster: named,
            versions: header.versions.iter().map(|(n, v)| (n.clone(), text(v))).collect(),
            command: header.plan["command"].as_str().filter(|c| is_one_run(c)).map(str::to_owned),
            bundle: None,
            bundle_sha256: None,
        }
    }

    /// The versions in one line; empty when none is known.
    pub(crate) fn versions_line(&self) -> String {
        let all: Vec<String> = self
            .versions
            .iter()
            .filter(|(_, v)| v != UNKNOWN)
            .map(|(n, v)| format!("{n} {v}"))
            .collect();
        all.join(", ")
    }
}

/// Whether a shell runs this as exactly one `perjury run` or `perjury app`: readers are invited to paste it, and it may be untrusted.
fn is_one_run(command: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || " _.:,/=@%+-".contains(c);
    let (mut chars, mut is_quoted) = (command.chars(), false);
    while let Some(c) = chars.next() {
        match c {
            '\'' => is_quoted = !is_quoted,
            _ if is_quoted || plain(c) => {}
            // This is how a quote is written between two quoted parts.
            '\\' if chars.next() == Some('\'') => {}
            _ => return false,
        }
    }
    (command.starts_with("perjury run ") || command.starts_with("perjury app "))
        && !command.contains(char::is_control)
        && !is_quoted
}

#[cfg(test)]
mod tests {
    use super::is_one_run;

    #[test]
    fn a_history_brings_no_command_of_its_own_into_a_ticket() {
        assert!(is_one_run(r"perjury app --effects 'command:sqlite3 db '\''SELECT 1'\'''"));
        assert!(is_one_run("perjury run --seed 7 --schedule 'kill leader at 1s; more'"));
        for other in
            ["sh x", "perjury run --seed 7; sh x", "perjury run $(x)", "perjury run \\'; x '"]
        {
            assert!(!is_one_run(other), "{other}");
        }
    }
}
