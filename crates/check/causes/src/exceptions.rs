//! The findings of exceptions in brokers' logs: one for each class and place.

use crate::context::Context;
use perjury_model::brokers::processes::Exception;
use perjury_report::finding::{Finding, Link, Step};
use perjury_rules::detectors::processes::broker_exception::{RULE, sentence, signature};
use perjury_rules::judgement::judged::Judged;
use std::collections::BTreeMap;

pub(crate) fn findings(ctx: &Context<'_>, anomalies: &[&Judged<'_>]) -> Vec<Finding> {
    let Some(judged) = anomalies.iter().find(|one| one.name() == RULE.entry.name) else {
        return Vec::new();
    };
    let mut all = BTreeMap::<String, (&Exception, u64)>::new();
    for one in ctx.cluster.brokers.exceptions() {
        all.entry(signature(one)).or_insert((one, 0)).1 += 1;
    }
    let finding = |(signature, (first, count)): (String, (&Exception, u64))| Finding {
        signature,

        chain: vec![link(ctx, first)],
        ..Finding::new(judged.name(), judged.judgement(), count, sentence(first))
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
