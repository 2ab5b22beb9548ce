//! How often tests may miss a bug, derived from how often calibration finds one.
//!
//! One test has too few runs to tell a lower rate from bad luck: it fails only when all its tries miss. So the runs of all tests are also
//! counted together, and compared with that rate by Wald's sequential probability ratio test.

use parking_lot::Mutex;

/// The share of runs that must find their bug. The tests overload the machine, so it is below the rate that
/// `perjury calibrate --quick` measures.
const RATE: f64 = 0.877;
/// The maximum probability that each of the two bounds is broken while independent runs find bugs at [`RATE`].
const FALSE_ALARM: f64 = 1e-4;

/// How many runs of this program caught their bug, and the results of the others.
static SO_FAR: Mutex<(usize, Vec<String>)> = Mutex::new((0, Vec::new()));

/// How many misses in a row are less likely than [`FALSE_ALARM`].
pub(super) fn tries() -> u64 {
    (1..).find(|n| (1.0 - RATE).powf(*n as f64) <= FALSE_ALARM).unwrap()
}

/// Whether half of [`RATE`] explains these runs better than the rate itself, by 1 / [`FALSE_ALARM`] or more. That may be
/// asked after every run without making a false alarm more likely.
fn has_fallen(caught: usize, missed: usize) -> bool {
    let half = RATE / 2.0;
    let odds =
        (half / RATE).powf(caught as f64) * ((1.0 - half) / (1.0 - RATE)).powf(missed as f64);
    odds >= 1.0 / FALSE_ALARM
}

/// Counts a run with a bug, and fails if it is one miss too many.
pub(super) fn count(bug: &str, outcome: &Result<(), String>) {
    let (caught, missed) = &mut *SO_FAR.lock();
    let Err(why) = outcome else {
        *caught += 1;
        return;
    };
    missed.push(format!("{bug}: {why}"));
    assert!(
        !has_fallen(*caught, missed.len()),
        "bugs are found less often than {RATE}: {caught} runs caught theirs, and these did not: {missed:#?}"
    );
}

#[test]
fn the_bounds_are_those_that_the_readme_states() {
    let first_too_many = |caught| (0..).find(|missed| has_fallen(caught, *missed)).unwrap();
    assert_eq!((tries(), first_too_many(0), first_too_many(14)), (5, 7, 13));
}
