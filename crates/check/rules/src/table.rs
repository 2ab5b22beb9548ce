//! All rules.

use crate::detectors::files::{
    control_record_read, diverged_replicas, duplicate_sequence, nonmonotonic_log, skipped_record,
};
use crate::detectors::groups::{
    commit_regression, double_ownership, misplaced_commit, phantom_commit,
    redelivery_outside_window, skipped_past_commit, unassigned_read, zombie_commit,
};
use crate::detectors::log::{
    corrupt_record, deleted_record_read, duplicate, early_read, inconsistent_offsets,
    offset_regression, phantom_read, realtime_order, stale_read, wrong_acknowledged_offset,
    wrong_offset_for_time,
};
use crate::detectors::loss::{
    lost_head, lost_last_value, lost_tail, lost_topic, lost_write, resurrected_write,
    truncated_log, unseen,
};
use crate::detectors::order::{
    int_nonmonotonic_poll, int_nonmonotonic_send, int_poll_skip, int_send_skip, nonmonotonic_poll,
    nonmonotonic_send, poll_skip,
};
use crate::detectors::processes::{
    broker_crash, broker_exception, client_crash, client_freeze, invalid_response,
};
use crate::detectors::progress::{
    availability_gap, missed_failover, never_recovered, slow_election, starved_partition, stuck,
    stuck_broker, stuck_client,
};
use crate::detectors::share_groups::{
    double_acquisition, excess_delivery, lost_acknowledgement, nonmonotonic_share_poll,
    redelivery_after_acknowledgement, undelivered_record,
};
use crate::detectors::transactions::{
    exactly_once_violation, g1a, hanging_transaction, precommitted_read, torn_transaction,
    zombie_write,
};
use crate::rule::Rule;

/// Every rule but those of cycles, which one search finds together, and `impossible-answer`, which comes last.
pub static RULES: &[Rule] = &[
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
