//! The results of all promises.

use super::{Breach, Promise, PromiseResult};
use crate::words;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// Exactly one result for each promise. By default, none was tested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Results(Box<[PromiseResult; Promise::ALL.len()]>);

impl Results {
    /// Asks for the result of each promise.
    pub fn new(result_of: impl FnMut(Promise) -> PromiseResult) -> Results {
        Results(Box::new(Promise::ALL.map(result_of)))
    }

    /// [Adds up](PromiseResult::sum) the results of several runs.
    #[must_use]
    pub fn sum<'a>(all: impl IntoIterator<Item = &'a Results>) -> Results {
        let all = Vec::from_iter(all);
        Results::new(|promise| PromiseResult::sum(promise, all.iter().map(|one| &one[promise])))
    }

    /// The results [without](PromiseResult::without) some violations.
    #[must_use]
    pub fn without(&self, is_left_out: impl Fn(&Breach) -> bool) -> Results {
        Results::new(|promise| self[promise].without(&is_left_out))
    }

    /// Each promise with its result, in the order of [`Promise::ALL`].
    pub fn iter(&self) -> impl Iterator<Item = (Promise, &PromiseResult)> {
        Promise::ALL.into_iter().zip(self.0.iter())
    }

    /// The promises that the finding with this signature broke.
    pub fn broken_by<'a>(&'a self, finding: &'a str) -> impl Iterator<Item = Promise> + 'a {
        let is_its = move |result: &PromiseResult| {
            result.breaches().iter().any(|one| one.finding == finding)
        };
        self.iter().filter(move |(_, result)| is_its(result)).map(|(promise, _)| promise)
    }

    /// The names of the promises that have each result, after its [word](PromiseResult::word): broken, not promised, kept, not tested.
    /// A result that no promise has is left out.
    #[must_use]
    pub fn by_word(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let group = |word: &'static str| {
            let own = self.iter().filter(|(_, result)| result.word() == word);
            (word, Vec::from_iter(own.map(|(promise, _)| promise.name())))
        };
        let groups = ["broken", "not promised", "kept", "not tested"].map(group);
        groups.into_iter().filter(|(_, names)| !names.is_empty()).collect()
    }

    /// All results in a few words: "Broken: durability. Kept: order, recovery. 16 were not tested."
    #[must_use]
    pub fn in_brief(&self) -> String {
        let sentence = |(word, names): (&str, Vec<&str>)| match word {
            "not tested" => words::counted(names.len() as u64, "was not tested", "were not tested"),
            _ => format!("{}: {}", words::capital(word), names.join(", ")),
        };
        Vec::from_iter(self.by_word().into_iter().map(|group| sentence(group) + ".")).join(" ")
    }

    /// Whether no history of a cluster was checked.
    #[must_use]
    pub fn is_unchecked(&self) -> bool {
        *self == Results::default()
    }
}

impl Default for Results {
    fn default() -> Self {
        Results::new(|_| PromiseResult::default())
    }
}

impl std::ops::Index<Promise> for Results {
    type Output = PromiseResult;

    fn index(&self, promise: Promise) -> &PromiseResult {
        &self.0[promise as usize]
    }
}

impl Serialize for Results {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

/// A promise that is newer than the stored results was not tested.
impl<'de> Deserialize<'de> for Results {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut stored = BTreeMap::<Promise, PromiseResult>::deserialize(deserializer)?;
        Ok(Results::new(|promise| stored.remove(&promise).unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_promise_has_its_own_result_also_in_json() {
        let results = Results::new(|promise| PromiseResult::held(promise, promise as u64));
        for (at, (promise, result)) in results.iter().enumerate() {
            assert_eq!(*result, PromiseResult::held(promise, at as u64));
            assert_eq!(results[promise], *result);
        }
        assert_eq!(json!(results)["no-duplicates"]["occasions"]["count"], 1);
        assert_eq!(Results::deserialize(json!(results)).unwrap(), results);
        assert!(Results::deserialize(json!({})).unwrap().is_unchecked());
    }
}
