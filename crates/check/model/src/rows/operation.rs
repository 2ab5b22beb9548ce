//! What the function of a client's row means.

use super::names::{named, normal};
use super::recorder::Recorder;
use perjury_history::{F, Operation};

/// An operation of a Kafka client. `perjury_history::event` documents their rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Op {
    /// Sends records.
    Send,
    /// Polls records.
    Poll,
    /// Sends and polls, usually in a transaction.
    Txn,
    /// Assigns topic-partitions to the consumer.
    Assign,
    /// Makes the consumer a member of a group.
    Subscribe,
    /// The client ends without closing anything.
    Crash,
    /// Moves the consumer to the offsets that it names.
    Seek,
    /// Moves the consumer to an end of the log, or to a time.
    SeekElsewhere,
    /// Commits offsets.
    Commit,
    /// Asks for a group's committed offsets.
    Committed,
    /// Asks where logs begin and end.
    ListOffsets,
    /// Asks for the first records at or after a time.
    OffsetsForTimes,
    /// Reads a log with `read_uncommitted`, beside the consumers.
    Peek,
    /// The member was given topic-partitions.
    Assigned,
    /// The member gave up topic-partitions, or lost them.
    Revoked,
    /// Takes over a transactional id.
    InitTransactions,
    /// Pauses topic-partitions.
    Pause,
    /// Resumes them.
    Resume,
    /// The consumer is closed, or unsubscribes: it forgets its positions.
    Close,
    /// A member of a share group settles records (KIP-932).
    Acknowledge,
    /// The workload `share`: a member's poll, its acknowledgements, and a query for the group's start offsets.
    ShareFetch,
    /// A member of the workload `share` acknowledges records.
    ShareAcknowledge,
    /// Asks for the start offsets of its group.
    ShareState,
    /// Deletes the records below an offset.
    DeleteRecords,
    /// Creates topics.
    CreateTopics,
    /// Deletes topics.
    DeleteTopics,
    /// Deletes groups.
    DeleteGroups,
    /// Deletes or resets a group's offsets.
    RemoveOffsets,
    /// Sets a group's offsets.
    AlterOffsets,
    /// Requests an election, whose value may say that it is unclean.
    ElectLeaders,
    /// Requests an unclean election.
    ElectUnclean,
    /// No operation: what the reader of printed files found in them.
    Remark,
    /// Changes nothing that a promise depends on.
    Inert,
    /// A query whose answer is not checked.
    Query,
    /// May replace or move the consumer.
    Restart,
    /// Commits offsets in a form that is not followed.
    OtherCommit,
    /// Aborts a transaction whose sends are operations of their own.
    AbortTransaction,
    /// Changes settings of topics or brokers.
    AlterConfigs,
    /// Removes records or topics in a form that is not followed.
    OtherRemoval,
    /// Its name is in no table.
    Opaque,
}

/// The names that other recorders give the operations that have no variant in [`F`], in their [`normal`] form.
const NAMES: [(Op, &str); 34] = [
    (
        Op::Remark,
        "dumpedbatch passedover abortedread markerread sharepoll sharesettled sharerefused",
    ),
    (Op::Crash, "crash"),
    (Op::Seek, "seek"),
    (
        Op::SeekElsewhere,
        "seektobeginning seektoend seektotimestamp seektotime seektooffset seektocommitted seekpartitions",
    ),
    (Op::Commit, "commit"),
    (Op::Committed, "committed"),
    (Op::ListOffsets, "listoffsets"),
    (Op::OffsetsForTimes, "offsetsfortimes"),
    (Op::Peek, "peek"),
    (Op::Assigned, "assigned"),
    (Op::Revoked, "revoked lost"),
    (Op::InitTransactions, "inittransactions"),
    (Op::Pause, "pause"),
    (Op::Resume, "resume"),
    (Op::Close, "close unsubscribe"),
    (Op::Acknowledge, "acknowledge"),
    (Op::ShareFetch, "sharefetch"),
    (Op::ShareAcknowledge, "shareacknowledge"),
    (Op::ShareState, "sharestate"),
    (Op::DeleteRecords, "deleterecords"),
    (Op::CreateTopics, "createtopic createtopics"),
    (Op::DeleteTopics, "deletetopic deletetopics"),
    (Op::DeleteGroups, "deletegroup deletegroups deleteconsumergroup deleteconsumergroups"),
    (Op::RemoveOffsets, "deleteoffsets deleteconsumergroupoffsets resetoffsets"),
    (Op::AlterOffsets, "alteroffsets altergroupoffsets alterconsumergroupoffsets"),
    (Op::ElectLeaders, "electleader electleaders leaderelection"),
    (
        Op::ElectUnclean,
        "uncleanelection uncleanleaderelection electunclean electuncleanleader electuncleanleaders",
    ),
    (
        Op::Inert,
        "fetch flush begintransaction committransaction createpartitions debugtopicpartitions",
    ),
    (
        Op::Query,
        "assignment beginningoffsets describecluster describeconfigs describeconsumergroups describetopics endoffsets \
         getwatermarkoffsets listconsumergroupoffsets listconsumergroups listtopics metadata metrics partitionsfor position \
         querywatermarkoffsets subscription",
    ),
    (Op::Restart, "restart reconnect rebalance enforcerebalance leave"),
    (
        Op::OtherCommit,
        "commitasync commitsync commitoffset commitoffsets commitmessage storeoffsets sendoffsetstotransaction",
    ),
    (Op::AbortTransaction, "aborttransaction"),
    (
        Op::AlterConfigs,
        "alterconfig alterconfigs incrementalalterconfigs altertopicconfig altertopicconfigs",
    ),
    (
        Op::OtherRemoval,
        "recreatetopic recreatetopics purgetopic purgerecords truncatetopic truncaterecords",
    ),
];

impl From<Operation> for Op {
    fn from(operation: Operation) -> Op {
        match operation {
            Operation::AlterConfigs => Op::AlterConfigs,
            Operation::AlterConsumerGroupOffsets => Op::AlterOffsets,
            Operation::Commit => Op::Commit,
            Operation::Committed => Op::Committed,
            Operation::CreatePartitions | Operation::Rebalance => Op::Inert,
            Operation::CreateTopic => Op::CreateTopics,
            Operation::DeleteGroups => Op::DeleteGroups,
            Operation::DeleteRecords => Op::DeleteRecords,
            Operation::DeleteTopic => Op::DeleteTopics,
            Operation::InitTransactions => Op::InitTransactions,
            Operation::Leave => Op::Restart,
            Operation::ListOffsets => Op::ListOffsets,
            Operation::OffsetsForTimes => Op::OffsetsForTimes,
            Operation::Peek => Op::Peek,
            Operation::ShareAcknowledge => Op::ShareAcknowledge,
            Operation::ShareFetch => Op::ShareFetch,
            Operation::ShareState => Op::ShareState,
        }
    }
}

impl Op {
    /// The operation of a function. This reads its name: `Operations::op` has the result for each row.
    pub fn of(f: &F) -> Op {
        match f {
            F::Send => Op::Send,
            F::Poll => Op::Poll,
            F::Txn => Op::Txn,
            F::Assign => Op::Assign,
            F::Subscribe => Op::Subscribe,
            F::Crash => Op::Crash,
            F::DebugTopicPartitions => Op::Inert,
            F::Other(name) => named(&NAMES, &normal(name)).unwrap_or(Op::Opaque),
        }
    }

    /// The operation of a function in a history of this recorder.
    pub(super) fn recorded_by(recorder: Recorder, f: &F) -> Op {
        match f.as_str().parse::<Operation>() {
            Ok(operation) if recorder == Recorder::Perjury => Op::from(operation),
            _ => Op::of(f),
        }
    }

    /// Whether it sends or polls.
    #[inline]
    pub fn has_data(self) -> bool {
        matches!(self, Op::Send | Op::Poll | Op::Txn)
    }

    /// Whether the polls in its rows count.
    #[inline]
    pub fn reads(self) -> bool {
        matches!(self, Op::Poll | Op::Txn)
    }

    /// Whether the sends in its rows count.
    #[inline]
    pub fn writes(self) -> bool {
        matches!(self, Op::Send | Op::Txn)
    }

    /// Whether the checker follows what it does.
    pub fn is_followed(self) -> bool {
        !matches!(
            self,
            Op::Query
                | Op::Restart
                | Op::OtherCommit
                | Op::AbortTransaction
                | Op::AlterConfigs
                | Op::OtherRemoval
                | Op::Opaque
        )
    }

    /// Whether it is one of the workload `share`.
    pub(crate) fn is_of_share_group(self) -> bool {
        matches!(self, Op::ShareFetch | Op::ShareAcknowledge | Op::ShareState)
    }

    /// Whether it moves its consumer on purpose.
    pub fn is_seek(self) -> bool {
        matches!(self, Op::Seek | Op::SeekElsewhere)
    }

    /// Whether its row is about a rebalance and nothing else.
    pub fn is_rebalance(self) -> bool {
        matches!(self, Op::Assigned | Op::Revoked)
    }

    /// Whether it removes groups or their offsets, or sets offsets by hand.
    pub(crate) fn changes_offsets(self) -> bool {
        matches!(self, Op::DeleteGroups | Op::RemoveOffsets | Op::AlterOffsets)
    }

    /// Whether it sends, polls, assigns or subscribes, as nearly all rows do.
    pub(crate) fn is_ordinary(self) -> bool {
        matches!(self, Op::Send | Op::Poll | Op::Txn | Op::Assign | Op::Subscribe)
    }
}
