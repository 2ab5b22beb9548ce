//! Selects the anomalies to check.

use crate::words;
use std::collections::BTreeSet;

/// The anomalies of the catalogue to check: by default, all of them.
///
/// An excluded anomaly never appears in a report and cannot make it invalid; a note lists the exclusions.
///
/// ```
/// use perjury_report::catalogue::Rules;
///
/// let rules = Rules::without(["unseen"])?;
/// assert!(rules.looks_for("lost-write") && !rules.looks_for("unseen"));
/// assert!(Rules::only(["lost-rite"]).is_err());
/// # Ok::<(), perjury_report::catalogue::UnknownAnomaly>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rules {
    left_out: BTreeSet<&'static str>,
}

/// A name that is not in the catalogue.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name:?} is not an anomaly; there are {known}")]
pub struct UnknownAnomaly {
    /// The name.
    pub name: String,
    /// The valid names.
    pub known: String,
}

impl Rules {
    /// Checks all anomalies except these.
    ///
    /// # Errors
    /// Reports the first name that is not an anomaly.
    pub fn without<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Rules, UnknownAnomaly> {
        Ok(Rules { left_out: names.into_iter().map(named).collect::<Result<_, _>>()? })
    }

    /// Checks only these anomalies.
    ///
    /// # Errors
    /// Reports the first name that is not an anomaly.
    pub fn only<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Rules, UnknownAnomaly> {
        let kept: BTreeSet<&str> = names.into_iter().map(named).collect::<Result<_, _>>()?;
        let all = super::all().map(|e| e.name);
        Ok(Rules { left_out: all.filter(|n| !kept.contains(n)).collect() })
    }

    /// The selected anomalies that also satisfy the predicate.
    pub fn among(&self, is_wanted: impl Fn(&str) -> bool) -> Rules {
        let all = super::all().map(|e| e.name);
        Rules { left_out: all.filter(|name| !(self.looks_for(name) && is_wanted(name))).collect() }
    }

    /// Whether this anomaly is checked.
    pub fn looks_for(&self, name: &str) -> bool {
        !self.left_out.contains(name)
    }

    /// The anomalies that are not checked.
    pub fn left_out(&self) -> Vec<String> {
        self.left_out.iter().map(|name| (*name).to_owned()).collect()
    }

    /// The note about what was left out, if anything was.
    pub fn note(&self) -> Option<String> {
        let all = || super::all().map(|e| e.name);
        let kept: Vec<String> = all().filter(|n| self.looks_for(n)).map(str::to_owned).collect();
        let left_out = self.left_out();
        if left_out.is_empty() {
            None
        } else if kept.len() < left_out.len() {
            Some(format!(
                "As requested, only these anomalies were checked: {}.",
                words::list(&kept)
            ))
        } else {
            Some(format!(
                "As requested, these anomalies were not checked: {}.",
                words::list(&left_out)
            ))
        }
    }
}

fn named(name: &str) -> Result<&'static str, UnknownAnomaly> {
    super::entry(name).map(|e| e.name).ok_or_else(|| UnknownAnomaly {
        name: name.to_owned(),
        known: super::all().map(|e| e.name).collect::<Vec<_>>().join(", "),
    })
}
