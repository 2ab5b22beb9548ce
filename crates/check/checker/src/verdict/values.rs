//! Whether the values of a history identify its records.

use super::coverage::CoverageCheck;
use crate::options::Contract;
use perjury_history::Claim;
use perjury_model::records::{first_repeated, first_retyped};
use perjury_rules::context::Context;

/// Whether sends and polls write their values alike. Otherwise every record would seem lost, and another one read in its place.
pub(crate) fn are_comparable(ctx: &Context<'_>, coverage: &mut CoverageCheck) -> bool {
    let Some(retyped) = coverage.guarded("index", || first_retyped(ctx)) else { return false };
    let retyped = retyped.filter(|_| ctx.options.contract == Contract::Kafka);
    let Some((key, value)) = retyped else { return true };
    let message = format!(
        "One record of {} has the value {value} as a number and as text: record the values of sends and polls in one form.",
        ctx.key(key)
    );
    coverage.reason("numbers-as-text", message);
    false
}

/// What several operations sent proves less about the cluster, and is a defect of a recorder that claims unique values.
pub(crate) fn note_repeated(ctx: &Context<'_>, coverage: &mut CoverageCheck) {
    let Some((key, value)) = &first_repeated(ctx) else {
        return;
    };
    let key = ctx.key(*key);
    let message = format!(
        "Several operations sent {} to {key}: values must be unique for a key.",
        crate::words::value(value)
    );
    if ctx.history.claims.has(Claim::UniqueValues) {
        coverage.reason("values-not-unique", message);
    } else {
        coverage.notes.push(message);
    }
}
