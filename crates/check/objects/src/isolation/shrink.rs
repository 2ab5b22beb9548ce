//! Shrinks a problem that has no order to the transactions and reads that cause this.

use crate::isolation::Level;
use crate::isolation::problem::Problem;
use crate::isolation::solve::{Answer, solve};
use std::ops::Range;

/// The part of `problem` with only these transactions and reads that still has no order; `suspects` have none.
///
/// No transaction or read can be removed from it, unless the budget ran out: then it may not be minimal.
pub(crate) fn shrink(
    problem: &Problem,
    level: Level,
    suspects: &[u32],
    spend: &mut dyn FnMut(u64) -> bool,
) -> Problem {
    let problem = problem.part(suspects, |_| true);
    let mut suspects: Vec<u32> = (0u32..).zip(&problem.txns).map(|(t, _)| t).collect();
    let mut refuted = |kept: &[u32]| {
        let part = problem.part(kept, |_| true);
        matches!(solve(&part, level, spend), Answer::Refuted(_))
    };
    // Most contradictions lie close together in time.
    let near = narrowest(suspects.len(), |window| refuted(&suspects[window]));
    suspects = suspects[near].to_vec();
    let mut chunk = suspects.len().div_ceil(2);
    while chunk > 0 {
        let mut at = 0;
        let before = suspects.len();
        while at < suspects.len() {
            let mut fewer = suspects.clone();
            fewer.drain(at..(at + chunk).min(suspects.len()));
            if refuted(&fewer) {
                suspects = fewer;
            } else {
                at += chunk;
            }
        }
        if chunk > 1 {
            chunk = chunk.div_ceil(2);
        } else if suspects.len() == before {
            chunk = 0;
        }
    }
    let mut part = problem.part(&suspects, |_| true);
    let all: Vec<u32> = (0u32..).zip(&part.txns).map(|(t, _)| t).collect();
    let mut read = 0;
    while (read as usize) < part.reads.len() {
        let fewer = part.part(&all, |r| r != read);
        if matches!(solve(&fewer, level, spend), Answer::Refuted(_)) {
            part = fewer;
        } else {
            read += 1;
        }
    }
    part
}

/// A stretch of `0..len` for which `holds`, as `0..len` does, while no stretch of half its length was found to.
fn narrowest(len: usize, mut holds: impl FnMut(Range<usize>) -> bool) -> Range<usize> {
    let mut found = 0..len;
    while found.len() > 2 {
        let half = found.len().div_ceil(2);
        let starts = (0..=len - half).step_by((half / 2).max(1));
        let Some(start) = starts.into_iter().find(|start| holds(*start..start + half)) else {
            break;
        };
        found = start..start + half;
    }
    found
}
