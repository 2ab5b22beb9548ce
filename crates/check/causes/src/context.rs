//! What provers are given.

use perjury_model::values::KeyId;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Mutex;

/// The model of a history, and what earlier proofs have worked out from it.
pub(crate) struct Context<'a> {
    of_rules: &'a perjury_rules::context::Context<'a>,
    /// Whether consumers received most aborted records, for the topic-partitions about which a proof has asked.
    pub(crate) serves_aborted: Mutex<BTreeMap<KeyId, bool>>,
}

impl<'a> Deref for Context<'a> {
    type Target = perjury_rules::context::Context<'a>;

    fn deref(&self) -> &Self::Target {
        self.of_rules
    }
}

impl<'a> Context<'a> {
    pub(crate) fn new(of_rules: &'a perjury_rules::context::Context<'a>) -> Self {
        Context { of_rules, serves_aborted: Mutex::default() }
    }
}
