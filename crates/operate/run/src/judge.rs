//! From a history on disk to a report, within bounds of time and memory.

use perjury_checker::report::{Calibrated, Coverage};
use perjury_checker::{Budget, Exhausted, Limits, Options, Report, check_within};
use perjury_formats::IntakeError;
use perjury_history::{Header, History};
use perjury_worker::plan::WorkerPlan;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a search may take by default.
const SEARCH_TIME: Duration = Duration::from_secs(60);

/// The calibration's estimate for a plan, given the coverage of its run.
pub type Calibration = Arc<dyn Fn(&WorkerPlan, &Coverage) -> Option<Calibrated> + Send + Sync>;

/// How histories are judged.
#[derive(Clone)]
pub struct CheckConfig {
    /// How much memory and how many threads it may take.
    pub options: Options,
    /// Options of `perjury check` on which the verdict depends. They override those in the header of a history.
    pub arguments: Vec<String>,
    /// How long a search for a linearization may take; then the answer is *unknown*.
    pub search_time: Duration,
    /// Estimates how many known bugs a run finds; `None` without a calibration.
    pub calibration: Option<Calibration>,
}

impl Default for CheckConfig {
    fn default() -> CheckConfig {
        CheckConfig {
            options: Options::default(),
            arguments: Vec::new(),
            search_time: SEARCH_TIME,
            calibration: None,
        }
    }
}

impl fmt::Debug for CheckConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CheckConfig")
            .field("options", &self.options)
            .field("arguments", &self.arguments)
            .field("search_time", &self.search_time)
            .finish_non_exhaustive()
    }
}

/// Steps and bytes as the options say, and a clock that is asked every this many steps.
struct Clocked {
    limits: Limits,
    deadline: Instant,
    steps: u32,
}

/// A step takes some microseconds at most, so the clock is asked about every millisecond.
const STEPS_A_LOOK: u32 = 1024;

impl Budget for Clocked {
    fn step(&mut self, bytes_delta: i64) -> Result<(), Exhausted> {
        self.limits.step(bytes_delta)?;
        let looks = self.steps == 0;
        self.steps = (self.steps + 1) % STEPS_A_LOOK;
        if looks && Instant::now() >= self.deadline { Err(Exhausted::Time) } else { Ok(()) }
    }
}

impl CheckConfig {
    /// The options for the history that has this header.
    #[must_use]
    pub fn options_for(&self, header: &Header) -> Options {
        self.options.clone().with_arguments(header.check_options.iter().chain(&self.arguments))
    }

    /// Checks a history.
    #[must_use]
    pub fn check(&self, history: &History) -> Report {
        check_within(history, &self.options_for(&history.header), &mut self.budget())
    }

    /// The search budget for a check that starts now.
    #[must_use]
    pub fn budget(&self) -> impl Budget + use<> {
        let limits = Limits::new(self.options.search_steps, self.options.search_bytes);
        Clocked { limits, deadline: Instant::now() + self.search_time, steps: 0 }
    }

    /// Reads the history of the run whose `history.jsonl` has this path, with its segments, and checks it.
    ///
    /// # Errors
    /// When a file cannot be opened or read.
    pub fn check_file(&self, path: &Path) -> Result<(History, Report), IntakeError> {
        let history = perjury_formats::read_run(path, &path.display().to_string())?;
        let report = self.check(&history);
        Ok((history, report))
    }
}

/// Adds a reason why the report cannot be *valid*.
#[must_use]
pub fn with_reason(mut report: Report, code: &str, message: &str) -> Report {
    report.add_reason(code, message);
    report
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_for_searches_bounds_them() {
        let limits = Limits::new(u64::MAX, u64::MAX);
        let deadline = Instant::now();
        assert!(Clocked { limits, deadline, steps: 0 }.step(0).is_err());
        let mut begun = Clocked { limits, deadline, steps: 1 };
        let steps = (0..2 * STEPS_A_LOOK).take_while(|_| begun.step(0).is_ok()).count();
        assert_eq!(steps, STEPS_A_LOOK as usize - 1);
    }
}
