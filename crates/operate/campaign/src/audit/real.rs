//! Calibration on Apache Kafka: how often audits find its published bugs, and whether they report one that is fixed.

use super::Scorecard;
use perjury_report::catalogue::published::{self, Published};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// The release that has every fix that there is.
const NEWEST: &str = "4.4.0";

/// What the audits have shown of one bug.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Recall {
    /// The cause that an audit has to prove.
    pub bug: &'static str,
    /// Where it is described.
    pub link: &'static str,
    /// On a release that has it.
    pub affected: Release,
    /// On one with its fix, if there is any.
    pub fixed: Option<Release>,
}

/// What an audit runs on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Subject {
    /// The version of Apache Kafka.
    pub version: &'static str,
    /// The client, unless it is the default one. Java's has the same version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<&'static str>,
}

/// The audits of one release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Release {
    /// Its version and its client.
    #[serde(flatten)]
    pub subject: Subject,
    /// How many there were.
    pub audits: usize,
    /// After how many milliseconds each of those that found the bug had, ascending.
    pub found_after_ms: Vec<u64>,
}

/// The bugs of a calibration.
#[derive(Debug, Clone, Serialize)]
pub struct Real(pub Vec<Recall>);

impl Real {
    /// Those with these causes, or all if none is named.
    ///
    /// # Errors
    /// If there is no such bug.
    pub fn of(names: &[String]) -> Result<Real, String> {
        let recall = |bug: Published| {
            let release = |version| {
                let subject = Subject { version, client: bug.client };
                Release { subject, audits: 0, found_after_ms: Vec::new() }
            };
            let (affected, fixed) = (release(bug.affected?), bug.is_fixed.then(|| release(NEWEST)));
            Some(Recall { bug: bug.cause, link: bug.link, affected, fixed })
        };
        let mut all = Vec::from_iter(published::all().filter_map(recall));
        let known = Vec::from_iter(all.iter().map(|one| one.bug));
        if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
            return Err(format!(
                "there is no published bug {name:?}; they are: {}",
                known.join(", ")
            ));
        }
        all.retain(|one| names.is_empty() || names.iter().any(|name| name == one.bug));
        Ok(Real(all))
    }

    /// The releases to audit, each with the causes after which its audit may stop. To show that a bug is absent takes a whole one.
    #[must_use]
    pub fn releases(&self) -> BTreeMap<Subject, Vec<String>> {
        let mut all: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for one in &self.0 {
            all.entry(one.affected.subject).or_default().push(one.bug.to_owned());
        }
        all.extend(self.0.iter().filter_map(|one| Some((one.fixed.as_ref()?.subject, Vec::new()))));
        all
    }

    /// Counts an audit of this release.
    pub fn count(&mut self, subject: Subject, card: &Scorecard) {
        for Recall { bug, affected, fixed, .. } in &mut self.0 {
            let found = card.findings.iter().find(|one| one.signature.as_deref() == Some(bug));
            for release in fixed.iter_mut().chain([affected]).filter(|one| one.subject == subject) {
                release.audits += 1;
                release.found_after_ms.extend(found.and_then(|one| one.found_after_ms));
                release.found_after_ms.sort_unstable();
            }
        }
    }

    /// Whether a bug was reported on a release that has its fix.
    #[must_use]
    pub fn accuses_a_fix(&self) -> bool {
        self.0.iter().flat_map(|one| &one.fixed).any(|one| !one.found_after_ms.is_empty())
    }
}

impl fmt::Display for Real {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |one: &Release| {
            let Subject { version, client } = one.subject;
            let with = client.map(|client| format!(", {client}")).unwrap_or_default();
            format!("{} of {} on {version}{with}", one.found_after_ms.len(), one.audits)
        };
        write!(f, "{:29}{:25}{:13}With the fix", "Bug", "Found", "Median time")?;
        for Recall { bug, affected, fixed, .. } in &self.0 {
            let times = &affected.found_after_ms;
            let median =
                times.get(times.len() / 2).map(|ms| format!("{} s", ms / 1000)).unwrap_or_default();
            let fixed = fixed.as_ref().map_or_else(|| "there is none".to_owned(), count);
            write!(f, "\n{bug:29}{:25}{median:13}{fixed}", count(affected))?;
        }
        Ok(())
    }
}
