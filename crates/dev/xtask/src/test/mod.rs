//! `cargo xtask test`: format, lints and tests of Rust, the pages and Python, with the time that each step takes.

mod changed;
mod long;
mod programs;
mod steps;

pub(crate) use long::Check;

use crate::process::{at_low_priority, cargo, java, run as step, sh, target};
use crate::web::{self, npm};
use crate::{browser, folders, lint, tidy, wheel};
use anyhow::{Result, ensure};
use changed::{Part, Selection};
use nix::sys::wait::{WaitPidFlag, waitpid};
use programs::{OF_THE_PROGRAM, Program};
use std::panic::resume_unwind;
use steps::Steps;

/// How many tests that mostly wait run at once, at least.
const WAITING_AT_ONCE: usize = 4;

/// Playwright's options after an edit. A test that fails waits a minute first, and one defect of a page can fail dozens.
const UNTIL_A_FAILURE: &[&str] = &["--max-failures=1", "--retries=0"];

/// Which tests run. CI gives no option.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Run only Rust's tests that have one of these texts in `PROGRAM TEST`, such as `corpus::` or `checker/it`.
    #[arg(conflicts_with_all = ["changed", "full"])]
    names: Vec<String>,
    /// Run only the tests that uncommitted changes can affect, or all changes since this commit or branch.
    #[arg(long, value_name = "COMMIT", num_args = 0..=1, default_missing_value = "HEAD")]
    changed: Option<String>,
    /// Try more random cases, and also run the checks for which CI has no time. Takes hours, and needs root.
    #[arg(long, conflicts_with = "changed")]
    full: bool,
    /// Skip the tests of the pages in Chromium.
    #[arg(long)]
    skip_browser: bool,
}

/// One run of the command.
struct Suite<'a> {
    args: &'a Args,
    selection: Selection,
    steps: Steps,
}

/// Runs the tests, and says where the time went.
pub(crate) fn run(args: &Args) -> Result<()> {
    let selection = match &args.changed {
        None => Selection::everything(),
        Some(since) => {
            let files = changed::files(since)?;
            ensure!(
                !files.is_empty(),
                "nothing has changed since {since}: name an earlier commit, as in --changed HEAD~1"
            );
            println!("changed: {}", files.join(" "));
            Selection::of(&files, &folders::members()?)
        }
    };
    let suite = Suite { args, selection, steps: Steps::new() };
    let built = std::thread::scope(|scope| {
        if args.names.is_empty() {
            scope.spawn(|| suite.without_a_build());
        }
        suite.steps.run("build", programs::build)
    });
    if let Some(built) = built {
        suite.with(&built);
    }
    let has_tested = args.names.is_empty() || suite.steps.tests_run() > 0;
    suite.steps.conclude()?;
    ensure!(has_tested, "no test of the suite has {} in its name", args.names.join(" or "));
    Ok(())
}

/// Runs one of the checks for which CI has no time.
pub(crate) fn long(check: Check) -> Result<()> {
    let steps = Steps::new();
    if let Some(built) = steps.run("build", programs::build) {
        steps.test(&check.name(), |tests| check.run(&built, tests));
    }
    steps.conclude()
}

/// Runs the browser's tests that take the manual's pictures, and lets them replace these.
pub(crate) fn pictures() -> Result<()> {
    programs::build()?;
    web::install()?;
    browser::test(
        &target("debug").join("perjury"),
        &browser::chromium()?,
        &["--grep=@picture", "--update-snapshots=all"],
    )
}

impl Suite<'_> {
    fn has(&self, part: Part) -> bool {
        let is_skipped = part == Part::Browser && self.args.skip_browser;
        self.args.names.is_empty() && self.selection.has(part) && !is_skipped
    }

    /// Much of this waits for downloads.
    fn without_a_build(&self) {
        let steps = &self.steps;
        steps.run("format", || sh(&cargo(), &["fmt", "--all", "--check"]));
        steps.run("tidy", tidy::run);
        steps.run("lints of TypeScript and Python", lint::scripts);
        if self.has(Part::Web) {
            steps.run("pages: build, types and format", || {
                web::build().and_then(|()| step(&mut npm(&["run", "check"])))
            });
            steps.run("pages: unit tests", || step(&mut npm(&["run", "test"])));
        }
        if self.selection.has_test("kafka::") || self.has(Part::Python) {
            steps.run("Java and Maven", java);
        }
        if self.has(Part::Browser) {
            steps.run("Chromium", browser::chromium);
        }
        if self.has(Part::Examples) {
            steps.run("lints of the examples", lint::examples);
        }
    }

    /// What only computes or installs runs beside the tests that wait, at a low priority.
    fn with(&self, built: &[Program]) {
        let (steps, perjury) = (&self.steps, &target("debug").join("perjury"));
        let selected = || built.iter().filter(|one| self.selection.has_crate(&one.of));
        std::thread::scope(|scope| {
            at_low_priority(scope, || {
                selected().filter(|one| one.computes()).for_each(|one| self.rust(one));
                if self.has(Part::Documentation) {
                    steps.test("examples in the documentation", programs::documentation);
                }
                if self.args.names.is_empty() {
                    steps.run("Clippy", programs::clippy);
                    steps.run("cargo doc", programs::rustdoc);
                }
            });
            let install = || steps.run("Python: install", || wheel::install(perjury));
            let installing = self.has(Part::Python).then(|| at_low_priority(scope, install));
            // In turn, since some look at all that Perjury has left on the machine.
            selected().filter(|one| !one.computes()).for_each(|one| self.rust(one));
            // Chromium's renderers and Spark outlive their parents, and their time would count nowhere.
            #[cfg(target_os = "linux")]
            let _ = nix::sys::prctl::set_child_subreaper(true);
            scope.spawn(|| {
                let bin = installing?.join().unwrap_or_else(|panic| resume_unwind(panic))?;
                steps.run("Python: tests", || wheel::test(&bin))
            });
            if self.has(Part::Browser) {
                let options = if self.args.changed.is_some() { UNTIL_A_FAILURE } else { &[] };
                steps.run("browser", || browser::test(perjury, &browser::chromium()?, options));
            }
        });
        #[cfg(target_os = "linux")]
        let _ = nix::sys::prctl::set_child_subreaper(false);
        while waitpid(None, Some(WaitPidFlag::WNOHANG)).is_ok_and(|child| child.pid().is_some()) {}
        for check in Check::ALL.into_iter().filter(|_| self.args.full) {
            steps.test(&check.name(), |tests| check.run(built, tests));
        }
    }

    fn rust(&self, program: &Program) {
        let is_chosen = |test: &String| {
            let (whole, names) = (format!("{} {test}", program.name), &self.args.names);
            (names.is_empty() || names.iter().any(|name| whole.contains(name)))
                && (program.name != OF_THE_PROGRAM || self.selection.has_test(test))
        };
        let listed = program.list();
        if listed.as_ref().is_ok_and(|all| !all.iter().any(is_chosen)) {
            return;
        }
        self.steps.test(&program.name, |tests| {
            let mut test = program.command(&[]);
            let listed = listed?;
            if !listed.iter().all(is_chosen) {
                test.arg("--exact").args(listed.into_iter().filter(is_chosen));
            }
            if !program.computes() && std::thread::available_parallelism()?.get() < WAITING_AT_ONCE
            {
                test.arg(format!("--test-threads={WAITING_AT_ONCE}"));
            }
            if self.args.full {
                test.envs(long::MORE_CASES);
            }
            programs::run(test, tests)
        });
    }
}
