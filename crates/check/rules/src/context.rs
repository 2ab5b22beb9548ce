//! What rules are given.

use crate::options::Options;
use perjury_model::Model;
use std::ops::Deref;

/// The model of a history, and the options of its check.
pub struct Context<'a> {
    model: Model<'a>,
    /// The options of the check.
    pub options: &'a Options,
}

impl<'a> Deref for Context<'a> {
    type Target = Model<'a>;

    #[inline]
    fn deref(&self) -> &Model<'a> {
        &self.model
    }
}

impl<'a> Context<'a> {
    /// The context of a check with these options.
    pub fn new(model: Model<'a>, options: &'a Options) -> Self {
        Context { model, options }
    }
}
