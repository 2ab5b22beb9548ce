//! Asks the specification about a whole history, whatever the rules find in it.

use crate::options::Options;
use perjury_history::History;
use perjury_model::executions::search::budget;
use perjury_model::executions::traces::Reading;
use perjury_model::executions::translate::traces;
use perjury_model::settings::promises::Promises;
use perjury_model::{Model, rows};
use perjury_spec::Decision;
use std::collections::BTreeMap;

/// What the specification of Kafka decides for each topic-partition, by its name. Those that it has no words for are left out.
///
/// [`check`](crate::check) reads a topic-partition so strictly only if it is accused. This holds the specification itself against real
/// runs: it has to explain everything that a correct cluster does, even where what the history leaves open permits least.
pub fn decisions(history: &History, options: &Options) -> BTreeMap<String, Decision> {
    let options = options.of_model();
    let (history, around) = rows::read(history, &options);
    let promises = Promises::new(&history, &around, &options);
    let ctx = Model::new(&history, &around, &promises, &options);
    let all = traces(&ctx, Reading::Strict, ctx.index.keys().map(|(id, _)| id));
    all.iter()
        .map(|(id, trace)| (ctx.key(*id), perjury_spec::decide(trace, budget(trace))))
        .collect()
}
