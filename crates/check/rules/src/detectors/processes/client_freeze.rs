//! # What it is
//! The process of the tested clients had worked, and then stopped answering.
//!
//! # How it is found
//! From the row that the recorder writes when it kills a driver that leaves its pings unanswered.

use super::client_crash;
use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use crate::rule::Rule;
use perjury_report::catalogue::clients;

pub(crate) const RULE: Rule = Rule { entry: &clients::CLIENT_FREEZE, detect, ..client_crash::RULE };

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for freeze in &ctx.around.witnessed.freezes {
        tally.add(Case::new(freeze.row, None, &[freeze.row]), freeze);
    }
    tally.told(
        move |freeze| Description::default().breach(freeze.row),
        move |freeze, _| {
            let library = ctx.history.driven_library().unwrap_or("the library");
            let sentences = [
                Some(format!("The process of {library} stopped answering.")),
                freeze.stack.first().map(|frame| format!("It was at {frame}.")),
                freeze.last_response.as_ref().map(|last| last.sentence()),
            ];
            Vec::from_iter(sentences.into_iter().flatten()).join(" ")
        },
    )
}
