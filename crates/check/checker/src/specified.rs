//! Asks the specification about a whole history, whatever the rules find in it.

use crate::facts::Context;
use crate::facts::executions::budget;
use crate::facts::promises::Promises;
use crate::facts::trace::{Reading, traces};
use crate::observations;
use crate::options::Options;
use perjury_history::History;
use perjury_spec::Decision;
use std::collections::BTreeMap;

/// What the specification of Kafka decides for each topic-partition, by its name. Those that it has no words for are left out.
///
/// [`check`](crate::check) reads a topic-partition so strictly only if it is accused. This holds the specification itself against real
/// runs: it has to explain everything that a correct cluster does, even where what the history leaves open permits least.
pub fn decisions(history: &History, options: &Options) -> BTreeMap<String, Decision> {
    let (history, around) = observations::read(history, options);
    let promises = Promises::new(&history, &around, options);
    let ctx = Context::new(&history, &around, &promises, options);
    let all = traces(&ctx, Reading::Strict, ctx.index.keys().map(|(id, _)| id));
    all.iter()
        .map(|(id, trace)| (ctx.key(*id), perjury_spec::decide(trace, budget(trace))))
        .collect()
}
