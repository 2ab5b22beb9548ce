//! What rules and provers are given.

use crate::options::Options;
use perjury_model::Model;
use perjury_model::values::KeyId;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Mutex;

/// The model of a history, and the state of its check.
pub struct Context<'a> {
    model: Model<'a>,
    /// The options of the check.
    pub options: &'a Options,
    /// Whether consumers received most aborted records, for the topic-partitions about which a proof has asked.
    pub serves_aborted: Mutex<BTreeMap<KeyId, bool>>,
}

impl<'a> Deref for Context<'a> {
    type Target = Model<'a>;

    #[inline]
    fn deref(&self) -> &Model<'a> {
        &self.model
    }
}

impl<'a> Context<'a> {
    pub fn new(model: Model<'a>, options: &'a Options) -> Self {
        Context { model, options, serves_aborted: Mutex::default() }
    }
}
