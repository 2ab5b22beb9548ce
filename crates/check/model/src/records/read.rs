//! Builds the lowest layer from the rows.

use super::build;
use super::identity::identify;
use super::index::Index;
use super::key::KeyIndex;
use super::layer::Records;
use super::misnamed::{Misnamed, take_out};
use super::older::mark_older_than_ends;
use super::overall::Overall;
use super::producers::mark_producers;
use super::tombstones::mark_tombstones;
use super::unplaced::mark_unplaced;
use crate::options::{Contract, Options};
use crate::rows::{Clocks, Ends, FaultTimeline, Recording, deletions, ends};
use crate::settings::promises::Promises;
use perjury_history::KeyId;

/// The tables by key before their logs are ordered, and the acknowledgements that were taken out of them.
fn tables(
    history: &Recording<'_>,
    around: &FaultTimeline,
    promises: &Promises,
    options: &Options,
    ends: &[Ends],
) -> (Vec<KeyIndex>, Vec<Misnamed>) {
    let mut tables = build::tables(history, options.threads);
    if options.contract == Contract::Kafka {
        identify(history, promises, &mut tables);
        mark_older_than_ends(history, ends, &mut tables);
    }
    mark_tombstones(history, &mut tables, options.contract);
    tables.iter_mut().for_each(|table| table.is_by_place = options.contract == Contract::Kafka);
    mark_unplaced(history, &mut tables, options.contract);
    mark_producers(history, promises, &mut tables);
    // The reference checker treats every reported offset as a position in the log.
    let mut misnamed = match options.contract {
        Contract::Kafka => take_out(history, around, promises, &mut tables),
        Contract::Jepsen => Vec::new(),
    };
    // Offsets of a recreated topic belong to two logs, so they prove nothing.
    for (id, table) in (0u32..).map(KeyId).zip(&mut tables) {
        if around.is_recreated(&history.key(id).to_string()) {
            *table = KeyIndex::default();
            misnamed.retain(|case| case.key != id);
        }
    }
    (tables, misnamed)
}

impl<'a> Records<'a> {
    /// Builds the tables of all topic-partitions.
    pub(crate) fn read(
        history: &'a Recording<'a>,
        around: &'a FaultTimeline,
        promises: &'a Promises,
        options: &'a Options,
    ) -> Self {
        let (mut ends, mut deletions) = (ends(history), deletions(history));
        let (tables, misnamed) = tables(history, around, promises, options, &ends);
        let mut index = build::complete(history, tables, promises, options.threads);
        let overall = Overall::find(&index, around);
        ends.retain(|ends| !around.is_recreated(&ends.key));
        deletions.retain(|deletion| !around.is_recreated(&deletion.key));
        index.mark_older(options.contract);
        let is_kafka = options.contract == Contract::Kafka;
        let may_be_compacted = is_kafka && promises.says_nothing_of_topics() && overall.names_keys;
        let is_removing = is_kafka
            && (promises.removes_records()
                || may_be_compacted
                || (overall.has_unsent && promises.retention.has_age_limit())
                || !deletions.is_empty()
                || ends.iter().any(|ends| ends.beginning > Some(0)));
        let records = Records {
            history,
            around,
            cluster: &around.cluster,
            promises,
            options,
            index,
            misnamed,
            ends,
            deletions,
            overall,
            clocks: Clocks::of(history, options.contract),
            clock_doubt: None,
            is_time_reversed: history.has_time_going_back(),
            is_removing,
            may_lose: is_kafka && (promises.asks_for_less || !promises.durable(None)),
            may_be_compacted,
        };
        Records { clock_doubt: records.doubt_clocks(), ..records }
    }
}

impl<'h> Index<'h> {
    /// The tables by values and offsets alone, as the reference checker has them.
    pub fn by_values(history: &'h Recording<'h>, promises: &Promises) -> Self {
        build::complete(history, build::tables(history, 1), promises, 1)
    }
}
