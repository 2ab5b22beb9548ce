//! Why a compacted topic returned an older value of a key, and not its last one.

use super::{Proof, chain};
use crate::facts::Context;
use crate::names::cause;
use crate::report::Example;
use crate::{details, words};

pub(super) fn prove(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    details::older_value(example)?;
    let key = example.key.clone()?;
    missed_tombstone(ctx, example, &key).or_else(|| {
        let why = format!(
            "Compaction of {key} removed the newest value of a record key and kept an older one."
        );
        Some(Proof::new(cause::COMPACTION_KEPT_OLDER, why, key, chain::of_example(ctx, example)))
    })
}

/// The replica that returned the value was out of sync from before the tombstone until the others were free to remove that.
fn missed_tombstone(ctx: &Context<'_>, example: &Example, key: &str) -> Option<Proof> {
    let time = |op: &u64| ctx.history.time(usize::try_from(*op).ok()?);
    let mut times = Vec::from_iter(example.ops.iter().filter_map(time));
    times.sort_unstable();
    let [_, deleted, read] = times[..] else { return None };
    let replicas = ctx.around.nodes.of(key).filter(|_| details::is_tombstone(example))?;
    let term = replicas.term_at(read)?;
    let node = term.node;
    let mut settings = ctx
        .around
        .described
        .iter()
        .rev()
        .filter(|one| one.topic.as_deref() == key.rsplit_once('-').map(|(topic, _)| topic));
    let kept_ms: i64 =
        settings.find_map(|one| one.values.get("delete.retention.ms"))?.value.parse().ok()?;
    let kept = kept_ms.saturating_mul(1_000_000);
    let removable = deleted.saturating_add(kept);
    let was_in_sync = replicas.was_in_sync(node, replicas.term_at(removable)?.node, removable)?;
    let fault = chain::fault_of(ctx, node, deleted).filter(|_| !was_in_sync)?;
    let mut chain = chain::of_example(ctx, example);
    chain.extend([fault, chain::elected(ctx, term, "")]);
    let why = format!(
        "Broker {node} was away for longer than delete.retention.ms ({}). Meanwhile a key of {key} was deleted, and compaction removed its \
         tombstone. The broker never received that, and returned the deleted value once it led.",
        words::duration(kept)
    );
    Some(Proof::new(cause::REPLICA_MISSED_TOMBSTONE, why, key.to_owned(), chain))
}
