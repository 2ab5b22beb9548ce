//! The rules: one file for each anomaly, with its [`Rule`] and its detector. A detector takes the facts of a history and returns cases.
//! It does not decide whether they are violations.
//!
//! Each file defines what a case is and how cases are found. The texts for users are in the catalogue.

mod aborted_skips;
pub(crate) mod about;
mod availability_gap;

mod broker_crash;
pub(crate) mod broker_exception;
pub(crate) mod cases;
mod client_crash;
mod client_freeze;
mod commit_regression;
mod control_record_read;
mod corrupt_record;
pub(crate) mod cycles;
mod deleted_record_read;
pub(crate) mod dependencies;
pub(crate) mod description;
mod descriptor;
mod diverged_replicas;
mod double_acquisition;
mod double_ownership;
mod duplicate;
mod duplicate_sequence;
mod durations;
mod early_read;
mod exactly_once_violation;
mod excess_delivery;
mod g1a;
mod gaps;
mod hanging_transaction;
mod hidden_reads;
pub(crate) mod impossible_answer;
mod inconsistent_offsets;
mod int_nonmonotonic_poll;
mod int_nonmonotonic_send;
mod int_poll_skip;
mod int_send_skip;
mod invalid_response;
mod jumps;
pub(crate) mod kept;
mod lost_acknowledgement;
mod lost_head;
mod lost_last_value;
mod lost_tail;
mod lost_topic;
mod lost_write;
mod misplaced_commit;
mod missed_failover;
mod missing_outputs;
mod never_recovered;
mod nonmonotonic_log;
mod nonmonotonic_poll;
mod nonmonotonic_send;
mod nonmonotonic_share_poll;
pub(crate) mod observe;
mod offset_regression;
mod phantom_commit;
mod phantom_read;
mod poll_skip;
mod precommitted_read;
mod realtime_order;
mod redelivery_after_acknowledgement;
mod redelivery_outside_window;
mod resurrected_write;
mod seeks;
mod skipped_past_commit;
mod skipped_record;
mod slow_election;
mod stale_read;
mod starved_partition;
mod stuck;
mod stuck_broker;
mod stuck_client;
mod torn_transaction;
mod truncated_log;
mod unassigned_read;
mod undelivered_record;
mod unseen;
mod wrong_acknowledged_offset;
mod wrong_offset_for_time;
mod zombie_commit;
pub(crate) mod zombie_write;

pub(crate) use about::Unit;
pub(crate) use descriptor::{Clock, Confirmation, Definite, Rule};

use self::about::{About, digest};
use self::cases::Case;
use self::description::{Description, Particulars};
use self::kept::{Cases, Tally};
use crate::context::Context;
use crate::reach::Damage;
use perjury_model::logs::terms::Since;
use perjury_model::records::Premise;
use perjury_model::rows::Field;
use perjury_model::values::KeyId;

/// Every rule but those of cycles, which [one search](cycles::search) finds together, and [`impossible_answer`], which comes last.
pub(crate) static RULES: &[Rule] = &[
    lost_write::RULE,
    lost_tail::RULE,
    lost_head::RULE,
    lost_topic::RULE,
    lost_last_value::RULE,
    inconsistent_offsets::RULE,
    truncated_log::RULE,
    torn_transaction::RULE,
    g1a::RULE,
    zombie_write::RULE,
    exactly_once_violation::RULE,
    phantom_read::RULE,
    corrupt_record::RULE,
    resurrected_write::RULE,
    deleted_record_read::RULE,
    duplicate::RULE,
    wrong_acknowledged_offset::RULE,
    early_read::RULE,
    stale_read::RULE,
    realtime_order::RULE,
    offset_regression::RULE,
    double_ownership::RULE,
    zombie_commit::RULE,
    skipped_past_commit::RULE,
    client_crash::RULE,
    client_freeze::RULE,
    missed_failover::RULE,
    invalid_response::RULE,
    commit_regression::RULE,
    phantom_commit::RULE,
    redelivery_outside_window::RULE,
    misplaced_commit::RULE,
    unassigned_read::RULE,
    precommitted_read::RULE,
    nonmonotonic_poll::RULE,
    int_nonmonotonic_poll::RULE,
    poll_skip::RULE,
    int_poll_skip::RULE,
    nonmonotonic_send::RULE,
    int_nonmonotonic_send::RULE,
    wrong_offset_for_time::RULE,
    unseen::RULE,
    hanging_transaction::RULE,
    never_recovered::RULE,
    stuck_client::RULE,
    starved_partition::RULE,
    availability_gap::RULE,
    slow_election::RULE,
    int_send_skip::RULE,
    diverged_replicas::RULE,
    nonmonotonic_log::RULE,
    duplicate_sequence::RULE,
    control_record_read::RULE,
    skipped_record::RULE,
    nonmonotonic_share_poll::RULE,
    redelivery_after_acknowledgement::RULE,
    undelivered_record::RULE,
    double_acquisition::RULE,
    lost_acknowledgement::RULE,
    broker_crash::RULE,
    stuck_broker::RULE,
    broker_exception::RULE,
    stuck::LOG,
    stuck::PRODUCER,
    stuck::CONSUMER,
    stuck::GROUP,
    stuck::QUORUM,
    stuck::REPLICA,
    excess_delivery::RULE,
];

/// Whether invocations and completions give the order of these sends. A trace has no other.
fn are_ordered_by_rows(ctx: &Context<'_>, case: &Case<'_>) -> bool {
    let history = ctx.history;
    case.rows.iter().all(|&row| {
        !history.says_at(row, Field::Producer)
            && (history.pair(row).is_some() || history.first() > 0)
    })
}

/// The rows that set a group's offset in a topic-partition to this one, or to any.
fn commits(ctx: &Context<'_>, id: Option<KeyId>, offset: Option<i64>) -> Vec<usize> {
    let of_key = ctx.observed().commits.iter().filter(|((_, key), _)| ctx.key_named(key) == id);
    let rows = of_key
        .flat_map(|(_, commits)| commits.rows(|own| offset.is_none_or(|offset| offset == own)));
    rows.chain(ctx.observed().removals.iter().copied()).collect()
}

/// " for group payments", or nothing for a group without a name.
fn of_group(group: &str) -> String {
    if group.is_empty() { String::new() } else { format!(" for group {group}") }
}
