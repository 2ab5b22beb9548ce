//! The result of one promise, and how the results of several runs add up.

use super::Promise;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU64;

/// What a check says of one promise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum PromiseResult {
    /// The history has a violation of it.
    Broken {
        /// The violations, in the order of their findings.
        by: Vec<Breach>,
    },
    /// It could have broken, the history would show that, and it held.
    Kept {
        /// How often it could have broken.
        occasions: Occasions,
    },
    /// The configuration does not make this promise.
    NotPromised {
        /// The settings that withdraw it, such as `acks=1`.
        settings: Vec<String>,
        /// The damage that they allowed; absent if there was none.
        #[serde(default, skip_serializing_if = "Damage::is_empty")]
        allowed: Damage,
    },
    /// The history shows neither that it held nor that it broke.
    NotTested {
        /// The kind of thing that is lacking.
        lack: Lack,
        /// What is lacking, as a sentence.
        why: String,
    },
}

/// The violations of one anomaly in one finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "PromiseBreach")]
pub struct Breach {
    /// The signature of the finding.
    pub finding: String,
    /// The anomaly, which need not be the one that leads the finding.
    pub anomaly: String,
    /// How many cases they are.
    pub cases: u64,
}

/// The moments at which a promise could have broken, and at which the history would show that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Occasions {
    /// How many there were; never 0.
    count: NonZeroU64,
    /// What they were, as the words that follow the number.
    #[serde(deserialize_with = "not_blank")]
    what: String,
}

fn not_blank<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let text = String::deserialize(deserializer)?;
    match text.trim().is_empty() {
        true => Err(serde::de::Error::custom("a kept promise must say what its occasions were")),
        false => Ok(text),
    }
}

impl Occasions {
    /// How many there were; never 0.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count.get()
    }
}

impl std::fmt::Display for Occasions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", words::count(self.count()), self.what)
    }
}

/// Damage that a configuration allowed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "AllowedDamage")]
pub struct Damage {
    /// Acknowledged records that were lost.
    pub lost: u64,
    /// Acknowledged records that were duplicated.
    pub duplicated: u64,
    /// The cases by anomaly.
    pub cases: BTreeMap<String, u64>,
}

impl Damage {
    /// Whether there was none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.lost == 0 && self.duplicated == 0 && self.cases.is_empty()
    }

    fn add(&mut self, other: &Damage) {
        self.lost = self.lost.saturating_add(other.lost);
        self.duplicated = self.duplicated.saturating_add(other.duplicated);
        for (anomaly, cases) in &other.cases {
            let sum = self.cases.entry(anomaly.clone()).or_default();
            *sum = sum.saturating_add(*cases);
        }
    }

    /// "81 acknowledged records lost". Records say more than cases do, so cases are told only where no record was damaged.
    fn phrase(&self) -> String {
        let records = [(self.lost, "lost"), (self.duplicated, "duplicated")];
        let records = records.into_iter().filter(|(count, _)| *count > 0).map(|(count, fate)| {
            format!(
                "{} {fate}",
                words::counted(count, "acknowledged record", "acknowledged records")
            )
        });
        let mut all = Vec::from_iter(records);
        if all.is_empty() {
            all.extend(self.cases.iter().map(|(anomaly, cases)| {
                format!("{} of {anomaly}", words::counted(*cases, "case", "cases"))
            }));
        }
        words::list(&all)
    }
}

/// Why a promise was not tested. A later one tells a reader more than an earlier one.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "PromiseLack")]
pub enum Lack {
    /// No history of a cluster was checked.
    NotChecked,
    /// Nothing happened that could have broken it.
    NoOccasion,
    /// The release that wrote the report did not count its occasions.
    NotCounted,
    /// An anomaly or a finding that bears on it was left out.
    LeftOut,
    /// It may have broken, and the history or the check cannot tell.
    Undecided,
}

impl PromiseResult {
    /// The result of a promise that held on so many [occasions](Promise::occasion). Without one, it was not tested.
    #[must_use]
    pub fn held(promise: Promise, occasions: u64) -> PromiseResult {
        let (one, many) = promise.occasion();
        match NonZeroU64::new(occasions) {
            Some(count) => {
                let what = if occasions == 1 { one } else { many }.to_owned();
                PromiseResult::Kept { occasions: Occasions { count, what } }
            }
            None => PromiseResult::not_tested(Lack::NoOccasion, format!("There were no {many}.")),
        }
    }

    /// The result of a promise that was not tested, for the reason in this sentence.
    #[must_use]
    pub fn not_tested(lack: Lack, why: impl Into<String>) -> PromiseResult {
        PromiseResult::NotTested { lack, why: why.into() }
    }

    /// Adds up the results of one promise in several runs. The first of these that any run has decides: broken, not promised with
    /// damage, kept, not promised, not tested. So runs that kept a promise never hide the damage in another.
    #[must_use]
    pub fn sum<'a>(promise: Promise, all: impl IntoIterator<Item = &'a Self>) -> PromiseResult {
        let mut sum = PromiseResult::default();
        for one in all {
            match (&mut sum, one) {
                (sum, one) if one.rank() > sum.rank() => *sum = one.clone(),
                (sum, one) if one.rank() < sum.rank() => {}
                (Self::Broken { by }, Self::Broken { by: more }) => add_breaches(by, more),
                (Self::Kept { occasions }, Self::Kept { occasions: more }) => {
                    sum = Self::held(promise, occasions.count().saturating_add(more.count()));
                }
                (
                    Self::NotPromised { settings, allowed },
                    Self::NotPromised { settings: others, allowed: more },
                ) => {
                    for other in others {
                        settings.extend((!settings.contains(other)).then(|| other.clone()));
                    }
                    allowed.add(more);
                }
                (Self::NotTested { lack, .. }, Self::NotTested { lack: other, .. })
                    if *other > *lack =>
                {
                    sum = one.clone();
                }
                _ => {}
            }
        }
        sum
    }

    fn rank(&self) -> u8 {
        match self {
            Self::NotTested { .. } => 0,
            Self::NotPromised { allowed, .. } if allowed.is_empty() => 1,
            Self::Kept { .. } => 2,
            Self::NotPromised { .. } => 3,
            Self::Broken { .. } => 4,
        }
    }

    /// The result without some violations, such as those of a known finding. If no other broke the promise, it was not tested: it did
    /// not hold.
    #[must_use]
    pub fn without(&self, is_left_out: impl Fn(&Breach) -> bool) -> PromiseResult {
        let Self::Broken { by } = self else { return self.clone() };
        let by = Vec::from_iter(by.iter().filter(|one| !is_left_out(one)).cloned());
        match by.is_empty() {
            true => Self::not_tested(Lack::LeftOut, "Only findings that are left out broke it."),
            false => Self::Broken { by },
        }
    }

    /// The violations that broke the promise; none unless it is broken.
    #[must_use]
    pub fn breaches(&self) -> &[Breach] {
        if let Self::Broken { by } = self { by } else { &[] }
    }

    /// Whether the promise was broken.
    #[must_use]
    pub fn is_broken(&self) -> bool {
        matches!(self, Self::Broken { .. })
    }

    /// Whether the promise was kept.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        matches!(self, Self::Kept { .. })
    }

    /// `broken`, `kept`, `not promised` or `not tested`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Broken { .. } => "broken",
            Self::Kept { .. } => "kept",
            Self::NotPromised { .. } => "not promised",
            Self::NotTested { .. } => "not tested",
        }
    }

    /// What the result rests on, as a sentence.
    #[must_use]
    pub fn grounds(&self) -> String {
        match self {
            Self::Broken { by } => {
                let mut names = Vec::new();
                for Breach { anomaly, .. } in by {
                    names.extend((!names.contains(&anomaly)).then_some(anomaly));
                }
                format!("By {}.", words::list(&names))
            }
            Self::Kept { occasions } => format!("{occasions}."),
            Self::NotPromised { settings, allowed } if allowed.is_empty() => {
                format!("With {}.", words::list(settings))
            }
            Self::NotPromised { settings, allowed } => {
                format!("With {}: {}.", words::list(settings), allowed.phrase())
            }
            Self::NotTested { why, .. } => why.clone(),
        }
    }
}

impl Default for PromiseResult {
    fn default() -> Self {
        Self::not_tested(Lack::NotChecked, "No history of a cluster was checked.")
    }
}

fn add_breaches(all: &mut Vec<Breach>, more: &[Breach]) {
    for one in more {
        match all.iter_mut().find(|it| it.finding == one.finding && it.anomaly == one.anomaly) {
            Some(same) => same.cases = same.cases.saturating_add(one.cases),
            None => all.push(one.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Promise::Durability;
    use serde_json::json;

    fn broken(finding: &str, cases: u64) -> PromiseResult {
        let by = vec![Breach { finding: finding.into(), anomaly: "lost-write".into(), cases }];
        PromiseResult::Broken { by }
    }

    fn not_promised(setting: &str, lost: u64) -> PromiseResult {
        let allowed = Damage { lost, ..Damage::default() };
        PromiseResult::NotPromised { settings: vec![setting.into()], allowed }
    }

    #[test]
    fn kept_needs_occasions() {
        assert_eq!(PromiseResult::held(Durability, 0).word(), "not tested");
        let read = |occasions| {
            PromiseResult::deserialize(json!({"result": "kept", "occasions": occasions}))
        };
        assert!(read(json!({"count": 2, "what": "records"})).unwrap().is_kept());
        for occasions in [
            json!({"count": 0, "what": "records"}),
            json!({"count": 2, "what": " "}),
            json!({"count": 2}),
            json!(null),
        ] {
            assert!(read(occasions.clone()).is_err(), "{occasions}");
        }
    }

    #[test]
    fn the_worse_result_decides_a_sum_in_either_order() {
        let ascending = [
            PromiseResult::default(),
            PromiseResult::held(Durability, 0),
            PromiseResult::not_tested(Lack::Undecided, "A case is open."),
            not_promised("acks=1", 0),
            PromiseResult::held(Durability, 7),
            not_promised("acks=1", 81),
            broken("a", 1),
        ];
        for (at, worse) in ascending.iter().enumerate() {
            for better in &ascending[..at] {
                assert_eq!(PromiseResult::sum(Durability, [worse, better]), *worse);
                assert_eq!(PromiseResult::sum(Durability, [better, worse]), *worse);
            }
        }
        assert_eq!(PromiseResult::sum(Durability, []).word(), "not tested");
    }

    #[test]
    fn equal_results_add_their_counts() {
        let sum = |all: &[PromiseResult]| PromiseResult::sum(Durability, all);
        let kept = |count| PromiseResult::held(Durability, count);
        assert_eq!(sum(&[kept(1), kept(4)]), kept(5));
        assert_eq!(sum(&[broken("a", 1), broken("a", 2)]), broken("a", 3));
        assert_eq!(
            sum(&[not_promised("acks=1", 80), not_promised("acks=0", 1)]).grounds(),
            "With acks=1 and acks=0: 81 acknowledged records lost."
        );
    }

    #[test]
    fn a_promise_that_only_left_out_findings_broke_was_not_kept() {
        let both = PromiseResult::sum(Durability, &[broken("a", 1), broken("b", 2)]);
        assert_eq!(both.without(|one| one.finding == "a"), broken("b", 2));
        assert_eq!(both.without(|_| true).word(), "not tested");
    }
}
