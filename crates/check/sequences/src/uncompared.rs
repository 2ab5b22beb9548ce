//! The fields of responses that the model does not compare. It compares all others.

/// Fields that are not compared, for one reason.
#[derive(Debug, Clone, Copy)]
pub struct Uncompared {
    /// The response; "any" for all.
    pub api: &'static str,
    /// The fields, by their names in Kafka's protocol guide.
    pub fields: &'static [&'static str],
    /// Why not.
    pub reason: &'static str,
}

const fn fields(
    api: &'static str,
    fields: &'static [&'static str],
    reason: &'static str,
) -> Uncompared {
    Uncompared { api, fields, reason }
}

/// All fields that the model does not compare.
pub const UNCOMPARED: &[Uncompared] = &[
    fields("any", &["throttle_time_ms"], "Any value is legal. Perjury waits for that time."),
    fields(
        "any",
        &["error_message", "acknowledge_error_message", "record_errors"],
        "These are texts for people.",
    ),
    fields(
        "any",
        &["current_leader", "node_endpoints"],
        "These hints come only from a broker that has lost a partition. Perjury then asks for Metadata.",
    ),
    fields(
        "Fetch",
        &["diverging_epoch", "snapshot_id", "preferred_read_replica"],
        "These answer an epoch, a replica or a rack in the request, and the sequences send none.",
    ),
    fields(
        "Fetch",
        &[
            "aborted_transactions",
            "producer_id",
            "producer_epoch",
            "base_sequence",
            "partition_leader_epoch",
        ],
        "The list and the headers of batches count only through the records that a consumer would return.",
    ),
    fields(
        "Fetch",
        &["last_stable_offset", "log_start_offset", "session_id"],
        "Only if the two offsets are -1, which means unknown, and for the id of a new session, which the broker chooses.",
    ),
    fields(
        "Produce",
        &["log_start_offset", "log_append_time_ms"],
        "Only if they are -1, and in the answer to a retry, whose first answer has told them.",
    ),
    fields(
        "ListOffsets",
        &["leader_epoch"],
        "It depends on elections, which a cluster may hold at any time.",
    ),
    fields(
        "ListOffsets",
        &["timestamp"],
        "Only in lookups of the start and the end, which find no record.",
    ),
    fields(
        "Metadata",
        &[
            "brokers",
            "controller_id",
            "leader_id",
            "leader_epoch",
            "replica_nodes",
            "isr_nodes",
            "offline_replicas",
        ],
        "These change with elections. A leader must be a replica, and so must every in-sync replica. Perjury sends its requests where they say.",
    ),
    fields(
        "Metadata",
        &["cluster_id", "cluster_authorized_operations", "topic_authorized_operations"],
        "These do not follow from any request of a sequence.",
    ),
    fields(
        "FindCoordinator",
        &["node_id", "host", "port"],
        "Any broker may coordinate. Perjury sends its requests there.",
    ),
    fields(
        "CreateTopics",
        &["replication_factor", "configs", "topic_config_error_code"],
        "A broker may replicate in its own way, and the settings are compared in DescribeConfigs.",
    ),
    fields(
        "DescribeConfigs",
        &["read_only", "config_source", "is_sensitive", "synonyms", "config_type", "documentation"],
        "These describe a setting, and differ between brokers.",
    ),
    fields(
        "DescribeConfigs",
        &["value"],
        "Only until it has shown the value that was set, since a broker may ignore or adjust a setting. A default is not compared, since it may depend on other settings. But a value that was refused or removed must not show.",
    ),
    fields(
        "InitProducerId",
        &["ongoing_txn_producer_id", "ongoing_txn_producer_epoch"],
        "These belong to two-phase commits (KIP-939), which the sequences do not use.",
    ),
    fields(
        "JoinGroup",
        &["skip_assignment", "group_instance_id"],
        "These concern static members, which the sequences do not have.",
    ),
    fields(
        "ConsumerGroupHeartbeat",
        &["assignment", "heartbeat_interval_ms"],
        "The broker chooses these, and may take its time. The workload `group` checks who owns a partition.",
    ),
    fields(
        "ShareGroupHeartbeat",
        &["member_id", "member_epoch", "assignment", "heartbeat_interval_ms"],
        "The broker chooses these. A member that gets no partition misses its records.",
    ),
    fields(
        "ShareFetch",
        &["delivery_count", "acquisition_lock_timeout_ms", "acknowledge_error_code"],
        "Counts are approximate (KIP-932), and the workload `share` checks them and the locks. A sequence acknowledges in a request of its own.",
    ),
];
