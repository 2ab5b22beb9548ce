//! What the fields and functions of a history mean. Editors show these texts, and the manual is generated from them.

/// The fields of the header.
pub(super) const HEADER: &[(&str, &str)] = &[
    ("perjury", r#"Always `"history"`."#),
    (
        "format",
        r#"`"1.0"`. Readers refuse a newer major version, and keep fields that they do not know."#,
    ),
    ("claims", "What the recorder guarantees (true), and what it does not (false)."),
    (
        "config",
        r#"The settings that decide what is promised, by Kafka's names. In addition, `"transactional": true` says that sends and polls run in transactions, and `"sub_via": ["assign"]` or `["subscribe"]` how consumers get their partitions."#,
    ),
    (
        "nemesis",
        "The names of the faults that were requested. If there are any, a valid verdict needs a witnessed fault, and enough writes around it.",
    ),
    (
        "check_options",
        r#"Options of `perjury check` for this history, such as `["--ignore=unseen"]`."#,
    ),
    (
        "versions",
        "The version of everything that took part, by name. A known client library supplies its defaults.",
    ),
    ("name", "The name of the run."),
    ("workload", "The name of the workload. No verdict depends on it."),
    ("started", "When the run began, in RFC 3339."),
    ("seed", "The seed of the run."),
    ("part", "Written by Perjury: which segment of a long run this is."),
    ("source", "The format that the history was converted from, where that decides its claims."),
    (
        "time_unit",
        "Written by Perjury: `unknown` if the converted file did not show the unit of its times, and `ns` if they only look like Unix times.",
    ),
    (
        "presets",
        "What Perjury itself has set on `brokers`, `topic` and `clients`. Only tickets show it.",
    ),
    (
        "driver_sources",
        "Written by Perjury: the source files of a built-in driver, by their names. Only tickets show them.",
    ),
    ("plan", "Written by Perjury: the plan of the run."),
    ("cluster", "Written by Perjury: the cluster of the run."),
];

/// The fields of an event.
pub(super) const EVENT: &[(&str, &str)] = &[
    ("index", "The position, consecutive from 0."),
    (
        "time",
        "Nanoseconds since the start of the run, from a monotonic clock. Without it, nothing is said about availability.",
    ),
    ("process", r#"The number of the client from 0, `"nemesis"` or `"cluster"`."#),
    ("type", "`invoke`, and then `ok` (it happened), `fail` (it did not) or `info` (unknown)."),
    ("f", "The function, the same in invocation and completion."),
    ("value", "The argument or the result."),
    (
        "error",
        r#"The client's or Kafka's name of the error, alone or as in `{"code": "NOT_ENOUGH_REPLICAS", "message": "…"}`."#,
    ),
    ("host", "The machine whose clock timed the process, if clients ran on several."),
    (
        "group",
        "The group of a member, of a commit, or of the `offsets` of a transaction. All unnamed groups count as one.",
    ),
    (
        "member",
        "The member of a group. An unnamed one is identified by its process, so static members must be named.",
    ),
    ("generation", "The generation of the group at a commit or a rebalance."),
    ("transactional_id", "The id of a transactional producer."),
    (
        "producer",
        "On a `send`: the process whose producer sent it, where one producer has several operations in flight.",
    ),
    ("commit_at", "When the commit of a transaction was invoked, on the clock of `time`."),
    ("record_ts", "The timestamp that the producer gave its records, in milliseconds."),
    ("acks", "That of a producer which differs from the header."),
    ("idempotence", "That of a producer which differs from the header."),
    ("retries", "That of a producer which differs from the header."),
    (
        "isolation_level",
        "On `assign`, `subscribe` or `poll`: that of a consumer which differs from the header.",
    ),
    ("seek_to_beginning", "On `assign`: whether the consumer begins at the start of the logs."),
    ("offset", "On `assign` or `poll`: from where the client asked to read."),
    ("offsets", "`{key: offset}` that a transaction commits for a group."),
    (
        "unanswered_end",
        "On a `txn`: `true` if an EndTxn request got no answer and was sent again, so that it may still arrive.",
    ),
    (
        "derived",
        "`[[input key, input value, output key, output value], …]`, for exactly-once processing.",
    ),
    (
        "rebalance_log",
        r#"On `poll` or `txn`: the rebalances before its records, as in `[{"type": "assigned", "keys": […], "generation": 3}]`."#,
    ),
];

/// The functions of clients, and their values.
pub(super) const OF_CLIENTS: &[(&[&str], &str)] = &[
    (&["send", "poll", "txn"], "A list of micro-operations."),
    (&["assign"], "`[key, …]`: exactly the consumer's partitions."),
    (&["subscribe"], "`[key, …]`."),
    (&["seek"], "`{key: offset}`."),
    (&["pause", "resume"], "`[key, …]` that the application pauses or resumes."),
    (&["unsubscribe", "close"], "None. The consumer forgets its positions."),
    (&["crash"], "None. The client is torn down, and the operation completes as `info`."),
    (
        &["assigned", "revoked", "lost"],
        r#"`{"keys": […]}`. `lost` is a `revoked` that the group decided without the member."#,
    ),
    (
        &["commit"],
        "`{key: offset}` of the next record to read, or none for the consumer's position. Automatic commits leave no events: turn them off if groups are to be checked.",
    ),
    (
        &["committed"],
        "When ok, `{key: offset or null}`. When it fails with `UNSTABLE_OFFSET_COMMIT`, `{key: null}` for those that were refused.",
    ),
    (&["alter-consumer-group-offsets"], "`{key: offset}`."),
    (&["init-transactions"], "None."),
    (
        &["peek"],
        "When ok, `{key: [[offset, value], …]}` that a `read_uncommitted` consumer received in a `read_committed` run.",
    ),
    (
        &["list-offsets"],
        r#"When ok, `{key: end}` or `{key: {"beginning", "end", "high_watermark", "last_stable", "leader_epoch"}}`."#,
    ),
    (
        &["offsets-for-times"],
        r#"When invoked, `{key: milliseconds}`, with -3 for the record with the largest timestamp. When ok, `{key: {"offset", "ts"}}` or `{key: null}`."#,
    ),
    (
        &["delete-records"],
        "`{key: offset}` below which all records are deleted, with -1 for all. When ok, where the log begins now.",
    ),
    (&["create-topics", "delete-topics", "delete-groups"], "A list of names."),
    (
        &["share-fetch"],
        "`{key: [[offset, value], …]}`, with the fields `deliveries` by key and `request_timeout_ms`. Only Perjury's own recordings are judged by the functions of share groups.",
    ),
    (
        &["share-acknowledge"],
        r#"`{key: {"accept": [offset, …], …}}`. The completion has only the keys that were confirmed, and the field `unreported` those with neither a confirmation nor an error."#,
    ),
    (&["share-state"], "`{key: start offset}`, with the fields `lock_ms` and `delivery_limit`."),
];

/// The functions of the nemesis, and their values.
pub(super) const OF_THE_NEMESIS: &[(&[&str], &str)] = &[
    (
        &["kill", "pause", "partition"],
        r#"These and every other fault have `fault`, its number from 0; `phase`, which is `inject`, `injected`, `heal` or `healed`; `nodes`, which are broker ids; `target`, their role; `key`, the topic-partition that the role refers to; `witnessed`, whether an independent observation confirms the step; and `witness`, as in `{"why": "…"}`."#,
    ),
    (
        &["final-reads"],
        r#"`{"phase": "begin"}`, and afterwards `{"phase": "end", "completed": true, "targets": {key: offset}, "reached": {key: offset}}` with the end offsets that had to be reached and were reached. `beginnings` has the log start offsets."#,
    ),
    (&["recorder-error"], r#"`{"message": "…"}`: events may be missing from here on."#),
    (&["interrupted"], r#"`{"reason": "…"}`: the run was cut short."#),
    (&["stalled"], r#"`{"ms": 1200}`: the recorder itself stood still until now."#),
];

/// The observations of the cluster, and their values.
pub(super) const OF_THE_CLUSTER: &[(&[&str], &str)] = &[
    (&["beginnings"], r#"`{"offsets": {key: log start offset}}`."#),
    (&["leader"], "`topic`, `partition`, `from`, `to` and `epoch`."),
    (&["isr"], "`topic`, `partition`, and `isr` for the in-sync replicas."),
    (&["election"], "`topic`, `partition`, `ms`, and the number of the `fault` that caused it."),
    (
        &["replica"],
        "`node`, `topic`, `partition`, the broker's log `line`, and a `step`: `leads` with `epoch` and `start`, `follows` with `epoch` and `end`, `truncated` with `from` and `to`, `recovered` with `end`, or `beginning-moved` with `to`.",
    ),
];
