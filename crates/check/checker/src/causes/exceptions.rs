//! The findings of exceptions in brokers' logs: one for each class and place.

use crate::facts::Context;
use crate::finding::{Finding, Link, Step};
use crate::report::Report;
use crate::rules::broker_exception::{RULE, sentence, signature};
use perjury_model::brokers::Exception;
use std::collections::BTreeMap;

pub(super) fn findings(ctx: &Context<'_>, report: &Report) -> Vec<Finding> {
    let Some(anomaly) = report.anomalies.get(RULE.entry.name) else { return Vec::new() };
    let mut all = BTreeMap::<String, (&Exception, u64)>::new();
    for one in ctx.model.brokers.exceptions() {
        all.entry(signature(one)).or_insert((one, 0)).1 += 1;
    }
    let finding = |(signature, (first, count)): (String, (&Exception, u64))| Finding {
        signature,
        count,
        why: sentence(first),
        chain: vec![link(ctx, first)],
        ..super::unproved(RULE.entry.name, anomaly)
    };
    all.into_iter().map(finding).collect()
}

/// The event with its stack trace.
fn link(ctx: &Context<'_>, one: &Exception) -> Link {
    Link {
        step: Step::Fault,
        time: ctx.history.time(one.row),
        node: Some(one.node),
        process: None,
        label: format!("logs {}", one.class),
        text: sentence(one),
        op: Some(one.row as u64),
        line: Some(one.trace.clone()),
    }
}
