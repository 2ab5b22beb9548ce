//! The steps of a test run: what each took, and what came of it.

use crate::process::CPU;
use anyhow::{Result, ensure};
use nix::sys::resource::{UsageWho, getrusage};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How many of a step's tests are listed, and from how many seconds on.
const SLOWEST: usize = 5;
const SLOW_S: f64 = 5.0;
/// How much of a failed test's output is repeated at the end, which may be all that a CI service shows.
const REPEATED_LINES: usize = 12;
const REPEATED_CHARS: usize = 600;

/// The results that a test program printed.
#[derive(Debug, Default)]
pub(super) struct Tests {
    passed: usize,
    ignored: usize,
    /// Those that found that this machine cannot run them, which their program takes for passed.
    impossible: usize,
    failed: Vec<String>,
    seconds: Vec<(f64, String)>,
    /// The beginning of what each failed test printed, and how many more lines of the last one are kept.
    output: Vec<String>,
    lines_left: usize,
}

impl Tests {
    /// Takes in a line of Rust's test harness.
    pub(super) fn read(&mut self, line: &str) {
        self.keep_output(line);
        self.impossible += usize::from(line.contains("left out: "));
        if let Some(counts) = line.strip_prefix("test result: ") {
            let count = |what| counts.split_once(what)?.0.rsplit(' ').next()?.parse().ok();
            self.passed += count(" passed").unwrap_or(0);
            self.ignored += count(" ignored").unwrap_or(0);
        }
        let Some((name, result)) =
            line.strip_prefix("test ").and_then(|rest| rest.split_once(" ... "))
        else {
            return;
        };
        if result.starts_with("FAILED") {
            self.failed.push(name.to_owned());
        }
        let took = result.strip_suffix("s>").and_then(|rest| rest.rsplit('<').next()?.parse().ok());
        self.seconds.extend(took.map(|seconds| (seconds, name.to_owned())));
    }

    fn keep_output(&mut self, line: &str) {
        if line.starts_with("---- ") && line.ends_with(" stdout ----") {
            self.lines_left = REPEATED_LINES;
        } else if line == "failures:" {
            self.lines_left = 0;
        }
        if self.lines_left > 0 && !line.is_empty() {
            self.lines_left -= 1;
            self.output.push(line.chars().take(REPEATED_CHARS).collect());
        }
    }
}

struct Step {
    name: String,
    wall: Duration,
    cpu: Duration,
    tests: Tests,
    outcome: Result<()>,
}

/// The steps so far. Several may run at once, each on a thread of its own.
pub(super) struct Steps {
    began: Instant,
    done: Mutex<Vec<Step>>,
}

impl Steps {
    pub(super) fn new() -> Steps {
        Steps { began: Instant::now(), done: Mutex::default() }
    }

    fn done(&self) -> MutexGuard<'_, Vec<Step>> {
        self.done.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a step. Its failure ends nothing, so that one run shows them all.
    pub(super) fn run<T>(&self, name: &str, work: impl FnOnce() -> Result<T>) -> Option<T> {
        self.test(name, |_| work())
    }

    /// The same for a step that has Rust's tests.
    pub(super) fn test<T>(
        &self,
        name: &str,
        work: impl FnOnce(&mut Tests) -> Result<T>,
    ) -> Option<T> {
        let (began, before, mut tests, mut made) =
            (Instant::now(), CPU.get(), Tests::default(), None);
        let outcome = work(&mut tests).map(|value| made = Some(value));
        if let Err(error) = &outcome {
            eprintln!("FAILED: {name}: {error:#}");
        }
        tests.seconds.sort_by(|a, b| b.0.total_cmp(&a.0));
        let (wall, cpu) = (began.elapsed(), CPU.get() - before);
        self.done().push(Step { name: name.to_owned(), wall, cpu, tests, outcome });
        made
    }

    /// How many of Rust's tests have run.
    pub(super) fn tests_run(&self) -> usize {
        self.done().iter().map(|step| step.tests.passed + step.tests.failed.len()).sum()
    }

    /// Prints where the time went, and fails if a step did.
    pub(super) fn conclude(self) -> Result<()> {
        let mut steps = self.done();
        steps.sort_by_key(|step| std::cmp::Reverse(step.cpu));
        println!("\n wall s   CPU s  step, and its slowest tests");
        for Step { name, wall, cpu, tests, .. } in steps.iter() {
            println!("{:7.1} {:7.1}  {name}", wall.as_secs_f64(), cpu.as_secs_f64());
            for (seconds, test) in tests.seconds.iter().take(SLOWEST).filter(|one| one.0 >= SLOW_S)
            {
                println!("{seconds:7.1}            {test}");
            }
        }
        let all = getrusage(UsageWho::RUSAGE_CHILDREN)?;
        let cpu = (all.user_time() + all.system_time()).tv_sec();
        let rest =
            cpu - steps.iter().map(|step| step.cpu).sum::<Duration>().as_secs().cast_signed();
        println!(
            "        {rest:5}    processes that no step waited for: Chromium's renderers, Spark, the server"
        );
        println!("{:5}   {cpu:5}    in all; steps overlap\n", self.began.elapsed().as_secs());
        for step in steps.iter() {
            step.outcome
                .as_ref()
                .err()
                .inspect(|error| println!("FAILED: {}: {error:#}", step.name));
            step.tests.failed.iter().for_each(|test| println!("  {test}"));
            step.tests.output.iter().for_each(|line| println!("    {line}"));
        }
        let sum = |of: fn(&Tests) -> usize| steps.iter().map(|step| of(&step.tests)).sum::<usize>();
        println!(
            "Rust's tests: {} passed, {} failed, {} left out",
            sum(|tests| tests.passed.saturating_sub(tests.impossible)),
            sum(|tests| tests.failed.len()),
            sum(|tests| tests.ignored + tests.impossible)
        );
        let failed = steps.iter().filter(|step| step.outcome.is_err()).count();
        ensure!(failed == 0, "{failed} of {} steps failed", steps.len());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_and_times_are_read_from_the_harness() {
        let mut tests = Tests::default();
        let printed = "test a::b ... ok <12.500s>\nleft out: c: needs root\ntest d ... FAILED <0.250s>\ntest e ... ignored, slow\n\
                       test result: FAILED. 12 passed; 1 failed; 3 ignored; 0 measured";
        printed.lines().for_each(|line| tests.read(line));
        assert_eq!((tests.passed, tests.ignored, tests.impossible), (12, 3, 1));
        assert_eq!(tests.failed, ["d"]);
        assert_eq!(tests.seconds, [(12.5, "a::b".into()), (0.25, "d".into())]);
    }

    #[test]
    fn the_beginning_of_each_failed_tests_output_is_kept() {
        let mut tests = Tests::default();
        let printed = format!(
            "failures:\n\n---- a stdout ----\n{}---- b stdout ----\n\npanicked\n\nfailures:\n    a\n    b",
            "long\n".repeat(50)
        );
        printed.lines().for_each(|line| tests.read(line));
        assert_eq!(tests.output[..2], ["---- a stdout ----", "long"]);
        assert_eq!(tests.output[REPEATED_LINES..], ["---- b stdout ----", "panicked"]);
    }

    #[test]
    fn one_failed_step_fails_the_run_and_the_next_still_runs() {
        let steps = Steps::new();
        assert_eq!(steps.run("first", || crate::process::sh("false", &[])), None);
        assert_eq!(steps.run("second", || Ok(2)), Some(2));
        assert_eq!(steps.conclude().unwrap_err().to_string(), "1 of 2 steps failed");
    }
}
