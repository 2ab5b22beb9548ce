//! What the rows of a history say, as types.
//!
//! Only this module reads the names, the JSON and the header of a history. Aliases are tables of exact names, compared without case, a
//! leading colon, `_` and `-`. A name that is in no table is *opaque*. It may withdraw a claim, so that a violation becomes unknown, and it
//! never makes one legal.

mod bounds;
mod claims;
mod clients;
mod clocks;
mod commits;
mod deliveries;
mod errors;
mod field;
mod fields;
mod foreign;
mod header;
mod keys;
mod leaders;
mod logged;
mod moves;
mod names;
mod operation;
mod operations;
mod printed;
mod read;
mod recorder;
mod recording;
mod responses;
mod timeline;
mod topics;
mod values;
mod watched;
mod witness;

pub use bounds::{
    Deletion, Ends, FIGURES, HIGH_WATERMARK, LAST_STABLE, LEADER_EPOCH, Request, deletions, ends,
};
pub use clients::Settings;
pub(crate) use clients::{Levels, configuration};
pub use clocks::Clocks;
pub use commits::asked_offsets;
pub(crate) use commits::{
    commits_without_offsets, committed_offsets, is_alteration, is_confirmed, names_nothing,
};
pub use deliveries::{Deliveries, Partition, done};
pub(crate) use errors::leaves_open;
pub use errors::{
    ends_producer, has_failed, is_intended, may_be_timeout, says_batch_expired,
    says_transaction_ended, was_fenced,
};
pub use field::Field;
pub use fields::RecordKey;
pub use header::{Demand, kafka_version};
pub use keys::{is_renamed, is_used, topic, topic_of, unplaced_keys};
pub use leaders::period;
pub use logged::NewEpoch;
pub use moves::{
    Move, has_rebalance_log, moves, seeks, sought, sought_keys, sought_names, unsettles,
};
pub use operation::Op;
pub use operations::Operations;
pub use printed::{Dump, Printed};
pub use read::read;
pub use recorder::Recorder;
pub(crate) use recording::is_partly_answered;
pub use recording::{Recording, is_client};
pub use timeline::{Described, FaultTimeline, FinalRead};
pub(crate) use topics::deleted_topics;
pub use values::{Offsets, TimeLookup, keys, peeked, time_lookups};
pub(crate) use values::{listed_names, told_end};
pub use watched::{LostTopic, Watched};
pub use witness::{
    ClientCrash, ClientFreeze, EarlyStall, LastResponse, RecordedResponse, Witnessed,
};
