//! Judges every recorded answer of a history, and adds up what the sequences have shown.

use crate::answer::Failure;
use crate::conformance::{Conformance, Standing};
use crate::departure::{Departure, Expected, Mismatch, Rule};
use crate::model::Model;
use crate::problem::CRASH;
use crate::rows::{Exchange, Purpose, Recording, Sequence};
use crate::space::Space;
use crate::step::Op;
use std::collections::BTreeMap;

/// A wrong answer.
#[derive(Debug)]
pub(crate) struct Wrong<'r> {
    /// The number of its sequence.
    pub(crate) number: u32,
    pub(crate) sequence: &'r Sequence,
    /// Its position among the exchanges of that sequence.
    pub(crate) at: usize,
    pub(crate) rule: Rule,
    pub(crate) mismatch: Mismatch,
}

impl<'r> Wrong<'r> {
    pub(crate) fn exchange(&self) -> &'r Exchange {
        &self.sequence.exchanges[self.at]
    }

    /// Whether its sequence was run to show it again, with long waits.
    pub(crate) fn is_confirmed(&self) -> bool {
        let is_meant =
            matches!(&self.sequence.purpose, Purpose::Confirm(rule) if *rule == self.rule);
        is_meant && self.at + 1 == self.sequence.exchanges.len()
    }
}

/// What the sequences have shown. The counts are of those with random steps.
#[derive(Debug, Default)]
pub(crate) struct Shown<'r> {
    pub(crate) wrong: Vec<Wrong<'r>>,
    pub(crate) conformance: Conformance,
    pub(crate) sequences: u64,
    /// The sequences that ran to their end, and read back a record that they had written.
    pub(crate) complete: u64,
    /// The requests that the broker carried out, and whose answers the model could judge.
    pub(crate) judged: u64,
    /// The requests that it refused, whether it had to or not.
    pub(crate) refused: u64,
    /// The answers that only lag explains, and after which the step was sent again.
    pub(crate) lagging: u64,
    pub(crate) differences: BTreeMap<String, u64>,
    /// Why the model could not follow a sequence to its end.
    pub(crate) given_up: BTreeMap<String, u64>,
}

impl<'r> Shown<'r> {
    pub(crate) fn of(recording: &'r Recording) -> Self {
        let mut shown = Shown::default();
        for (number, sequence) in &recording.sequences {
            shown.add(&recording.space, *number, sequence);
            shown.add_crash(*number, sequence);
        }
        shown
    }

    /// A crash is wrong even if the model has not followed the sequence so far.
    fn add_crash(&mut self, number: u32, sequence: &'r Sequence) {
        if let Some(at) =
            sequence.exchanges.iter().position(|one| one.answer.failure == Some(Failure::Crashed))
            && self.wrong.last().is_none_or(|last| (last.number, last.at) != (number, at))
            && let Departure::Violation(mismatch) = Expected::Survival.violated(&CRASH)
        {
            self.wrong.push(Wrong {
                number,
                sequence,
                at,
                rule: Rule::of_crash(),
                mismatch: *mismatch,
            });
        }
    }

    /// After a wrong answer that may come from wrong contents, later ones may only be its consequences. They are not judged.
    fn add(&mut self, space: &Space, number: u32, sequence: &'r Sequence) {
        let (mut model, counts) =
            (Model::new(space), u64::from(sequence.purpose == Purpose::Explore));
        let mut has_read = false;
        self.sequences += counts;
        for (at, exchange @ Exchange { step, answer, .. }) in sequence.exchanges.iter().enumerate()
        {
            let judged = step.apply(&mut model, answer);
            let standing = if matches!(judged, Err(Departure::Refused(_))) {
                Standing::Refused
            } else {
                Standing::Right
            };
            let difference = match judged {
                Ok(()) => None,
                Err(Departure::Difference(what)) => Some(what),
                Err(Departure::Refused(error)) => {
                    let api = answer.ended_by.as_deref().or(step.api()).unwrap_or_default();
                    Some(format!("{api} is refused with {error}"))
                }
                Err(Departure::Unknown(why)) => {
                    return *self.given_up.entry(why).or_default() += counts;
                }
                Err(Departure::Violation(mismatch))
                    if answer.is_asked_again && !mismatch.is_proved =>
                {
                    self.lagging += counts;
                    continue;
                }
                Err(Departure::Violation(mismatch)) => {
                    let goes_on = mismatch.is_isolated();
                    self.wrong.push(Wrong {
                        number,
                        sequence,
                        at,
                        rule: step.rule(&mismatch),
                        mismatch: *mismatch,
                    });
                    if goes_on { continue } else { return }
                }
            };
            if step.api().is_none() || answer.is_asked_again {
                continue;
            }
            let is_served = answer.is_served();
            self.conformance.add(exchange, standing);
            *(if is_served { &mut self.judged } else { &mut self.refused }) += counts;
            has_read |= matches!(step.op, Op::Fetch(_))
                && answer.parts().iter().any(|part| !part.records.is_empty());
            if let Some(what) = difference.filter(|_| counts > 0) {
                *self.differences.entry(what).or_default() += 1;
            }
        }
        self.complete += counts * u64::from(has_read);
    }
}
