//! Whether tries have passed because a bug is absent, or by luck.

use schemars::JsonSchema;
use serde::Serialize;

/// A bug counts as absent if it would have let so many tries pass at most once in twenty times.
const LUCK_MAX: f64 = 0.05;

/// How many tries have shown a finding.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Tally {
    /// The tries that showed it.
    pub shown: u32,
    /// All conclusive tries.
    pub of: u32,
}

impl Tally {
    pub(crate) fn add(&mut self, other: Tally) {
        (self.shown, self.of) = (self.shown + other.shown, self.of + other.of);
    }

    /// The probability that this many further tries pass. By Laplace's rule of succession, a rate from few tries counts as uncertain.
    fn chance_of_passing(self, tries: u32) -> f64 {
        let passed = self.of - self.shown;
        (0..tries).map(|n| f64::from(passed + n + 1) / f64::from(self.of + n + 2)).product()
    }
}

/// The tries of ordinary runs and of replays.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Tries {
    /// Runs of the names that have shown the finding.
    pub runs: Tally,
    /// Replays of runs that showed it.
    pub replays: Tally,
}

impl Tries {
    pub(super) fn count(self) -> u32 {
        self.runs.of + self.replays.of
    }

    /// Whether a bug that has shown this often is absent where these tries have passed.
    ///
    /// A replay may show a bug more often than a run with a new seed. Until replays have shown it, they count as such runs.
    pub(super) fn is_ruled_out_by(self, passed: Tries) -> bool {
        let luck = if self.replays.shown == 0 {
            let mut all = self.runs;
            all.add(self.replays);
            all.chance_of_passing(passed.count())
        } else {
            self.runs.chance_of_passing(passed.runs.of)
                * self.replays.chance_of_passing(passed.replays.of)
        };
        // The product of a few fractions may miss the exact bound by a rounding error.
        luck <= LUCK_MAX + f64::EPSILON
    }
}

impl std::iter::Sum for Tries {
    fn sum<I: Iterator<Item = Tries>>(all: I) -> Tries {
        all.fold(Tries::default(), |mut sum, one| {
            sum.runs.add(one.runs);
            sum.replays.add(one.replays);
            sum
        })
    }
}
