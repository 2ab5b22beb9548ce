//! The observations: what a history says, as types.
//!
//! This is the only layer that reads the names, the JSON and the header of a history; `cargo xtask tidy` enforces that. Aliases are tables
//! of exact names, compared without case, a leading colon, `_` and `-`. A name that is in no table is *opaque*. It may withdraw a claim, so
//! that a violation becomes unknown, and it never makes one legal.

mod claims;
mod clients;
mod clocks;
mod deliveries;
mod errors;
mod fault_phrases;
mod faults;
mod fields;
mod foreign;
mod header;
mod keys;
mod leaders;
mod members;
mod moves;
mod observed;
mod operation;
mod printed;
mod recording;
mod topics;
mod values;
mod watched;
mod witness;

pub(crate) use clients::{Levels, Settings, configuration};
pub(crate) use clocks::Clocks;
pub(crate) use deliveries::done;
pub(crate) use errors::{
    ends_producer, has_failed, is_intended, leaves_open, may_be_timeout, says_batch_expired,
    says_transaction_ended,
};
pub(crate) use fault_phrases::FaultPhrases;
pub(crate) use faults::{Described, FaultTimeline, FinalRead};
pub(crate) use fields::{Field, RecordKey};
pub(crate) use header::{Recorder, kafka_version};
pub(crate) use keys::{is_renamed, is_used, topic, topic_of, unplaced_keys};
pub(crate) use leaders::{Request, period};
pub(crate) use members::Start;
pub(crate) use moves::{
    Move, has_rebalance_log, moves, seeks, sought, sought_keys, sought_names, unsettles,
};
pub(crate) use observed::{
    Accepted, Committed, Deletion, Ends, FIGURES, HIGH_WATERMARK, Init, LAST_STABLE, LEADER_EPOCH,
    Observed, asked_offsets, commits_without_offsets, is_confirmed,
};
pub(crate) use operation::{Op, has_data, is_client, reads_count, writes_count};
pub(crate) use printed::Dump;
pub(crate) use recording::{Recording, read};
pub(crate) use topics::deleted_topics;
pub(crate) use values::{Offsets, TimeLookup, keys, listed_names, peeked, time_lookups, told_end};
pub(crate) use witness::{ClientCrash, EarlyStall, RecordedResponse, Witnessed};
