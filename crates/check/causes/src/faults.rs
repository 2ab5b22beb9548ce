//! Whom a fault hit.

use perjury_model::brokers::faults::Fault;
use perjury_report::finding::{Link, Step};
use perjury_rules::context::Context;

/// The fault that a link is about.
pub(crate) fn of_link<'c>(ctx: &'c Context<'_>, link: &Link) -> Option<&'c Fault> {
    ctx.cluster
        .faults
        .begun_in(usize::try_from(link.op.filter(|_| link.step == Step::Fault)?).ok()?)
}

/// Whether it hit every broker of a cluster that has several.
pub(crate) fn hit_all(ctx: &Context<'_>, fault: &Fault) -> bool {
    let mut known = ctx.cluster.brokers.ids().peekable();
    let is_meant = fault.is_aimed_at_all();
    let is_whole = known.peek().is_some() && known.all(|node| fault.nodes.contains(&node));
    fault.nodes.len() > 1 && (is_meant || is_whole)
}

/// Whether it hit the broker that led this topic-partition then.
pub(crate) fn hit_leader(ctx: &Context<'_>, key: &str, fault: &Fault) -> bool {
    leader(ctx, key, fault).is_some_and(|node| fault.nodes.contains(&node))
}

fn leader(ctx: &Context<'_>, key: &str, fault: &Fault) -> Option<i32> {
    Some(ctx.cluster.logs.of(key)?.leader_at(fault.start?)?.node)
}

/// A fault that was aimed at the leader of another topic-partition, as it affected this one: its broker may have led this one too.
pub fn seen_from(ctx: &Context<'_>, key: &str, fault: &Fault) -> Option<Fault> {
    fault.key.as_deref().filter(|aim| *aim != key && fault.is_aimed_at_leader())?;
    let hit_leader = fault.nodes.contains(&leader(ctx, key, fault)?);
    Some(Fault { key: Some(key.to_owned()), hit_leader, ..fault.clone() })
}
