//! Puts single cases to the specification.
//!
//! A rule finds answers that seem to contradict each other. Functions all over the model describe them as a [`Slice`], with what happened between
//! them, and the specification says whether Kafka may do that and by which moves. They translate, and do not judge.
//!
//! A slice is decided in constant time, and whatever else is wrong with its topic-partition. A case that it does not explain goes on to
//! `executions::search`, which searches the whole topic-partition.

use super::excuse::Excuse;
use perjury_spec::{Decision, Slice};
use std::sync::OnceLock;

/// The moves that explain a slice, if there are any.
pub(crate) fn explained(slice: Slice) -> Option<Excuse> {
    let decision = slice.decide();
    Excuse::of(&decision).filter(|_| decision != Decision::Legal(Vec::new()))
}

/// The explanations of slices that come in only `N` forms. A history may ask for one with each of its records.
pub(crate) struct Forms<const N: usize>([OnceLock<Option<Excuse>>; N]);

impl<const N: usize> Forms<N> {
    pub(crate) const fn new() -> Self {
        Forms([const { OnceLock::new() }; N])
    }

    #[inline]
    pub(crate) fn explained(&self, form: usize, fill: impl FnOnce(&mut Slice)) -> Option<Excuse> {
        *self.0[form].get_or_init(|| {
            let mut slice = Slice::default();
            fill(&mut slice);
            explained(slice)
        })
    }
}
