//! What sets a sequence apart from creating a topic, writing plain records and reading them.

/// Each line has a feature, its code and its words. Signatures list the codes in this order, and users keep signatures in files of known
/// findings. So the words may change, but neither the codes nor their order.
macro_rules! features {
    ($($name:ident = $code:literal, $words:literal;)*) => {
        /// Something unusual in a step.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Feature {
            $(#[doc = $words] $name,)*
        }

        impl Feature {
            pub(crate) fn code(self) -> &'static str {
                match self { $(Feature::$name => $code,)* }
            }

            pub(crate) fn words(self) -> &'static str {
                match self { $(Feature::$name => $words,)* }
            }
        }
    };
}

features! {
    CreatePartitions = "createpartitions", "CreatePartitions";
    DeleteGroups = "deletegroups", "DeleteGroups";
    DeleteRecords = "deleterecords", "DeleteRecords";
    DeleteTopics = "deletetopics", "DeleteTopics";
    DescribeConfigs = "describeconfigs", "DescribeConfigs";
    Metadata = "metadata", "Metadata";
    OffsetCommit = "offsetcommit", "OffsetCommit";
    OffsetDelete = "offsetdelete", "OffsetDelete";
    OffsetFetch = "offsetfetch", "OffsetFetch";
    TxnOffsetCommit = "txnoffsetcommit", "TxnOffsetCommit";
    Commit = "commit", "a commit";
    DeletionBeyondEnd = "deletion-beyond-end", "a deletion beyond the end";
    Fenced = "fenced-producer", "a fenced producer";
    FetchAtEnd = "fetch-at-end", "a fetch at the end";
    FetchBelowStart = "fetch-below-start", "a fetch below the start";
    FetchBeyondEnd = "fetch-beyond-end", "a fetch beyond the end";
    FetchFromMiddle = "fetch-from-middle", "a fetch from the middle";
    FormerMember = "former-member", "a former member";
    Kill = "kill", "a kill";
    LargeRecord = "large-record", "a large record";
    LookupByTime = "lookup-by-time", "a lookup by time";
    LookupOfEnd = "lookup-of-end", "a lookup of the end";
    LookupOfLargest = "lookup-of-largest-timestamp", "a lookup of the largest timestamp";
    LookupOfStableEnd = "lookup-of-last-stable-offset", "a lookup of the last stable offset";
    LookupOfStart = "lookup-of-start", "a lookup of the start";
    Member = "member-of-group", "a member of a group";
    Leaving = "member-that-leaves", "a member that leaves";
    NullValue = "null-value", "a null value";
    ProducerId = "producer-id", "a producer id";
    RaisedEpoch = "raised-epoch", "a raised epoch";
    Rejection = "rejection", "a rejection";
    Release = "release", "a release";
    Restart = "restart", "a restart";
    Retry = "retry", "a retry";
    Gap = "sequence-gap", "a sequence gap";
    Setting = "setting", "a setting";
    ShareGroup = "share-group", "a share group";
    SmallFetch = "small-fetch-limit", "a small fetch limit";
    Transaction = "transaction", "a transaction";
    Wait = "wait", "a wait";
    NoAcks = "acks-0", "acks=0";
    LeaderAcks = "acks-1", "acks=1";
    Abort = "abort", "an abort";
    EmptyKey = "empty-key", "an empty key";
    EmptyValue = "empty-value", "an empty value";
    AutomaticCreation = "automatic-creation", "automatic creation";
    Gzip = "gzip", "gzip";
    Headers = "headers", "headers";
    Lz4 = "lz4", "lz4";
    CommitMetadata = "metadata-in-commit", "metadata in a commit";
    ReadCommitted = "read-committed", "read_committed";
    SeveralPartitions = "several-partitions-in-one-request", "several partitions in one request";
    Snappy = "snappy", "snappy";
    ConsumerProtocol = "protocol-of-kip-848", "the protocol of KIP-848";
    NewTransactions = "protocol-of-kip-890", "the protocol of KIP-890";
    ValidateOnly = "validateonly", "validateOnly";
    Zstd = "zstd", "zstd";
    Session = "fetch-session", "a fetch session";
    LongPoll = "long-poll", "a long poll";
    CommitEpoch = "leader-epoch-in-commit", "a leader epoch in a commit";
    Overlap = "overlapping-sequence-numbers", "overlapping sequence numbers";
    WrongChecksum = "wrong-checksum", "a wrong checksum";
    WrongCount = "wrong-record-count", "a wrong record count";
    ControlBatch = "control-batch", "a control batch";
    InvalidAcks = "invalid-acks", "invalid acks";
    UnknownPartition = "unknown-partition", "an unknown partition";
    TooFewPartitions = "too-few-partitions", "too few partitions";
}

impl Feature {
    pub(crate) fn is_lookup(self) -> bool {
        (Feature::LookupByTime..=Feature::LookupOfStart).contains(&self)
    }
}
