//! The defects that a simulated cluster can have.

use serde::Serialize;
use strum::VariantArray;

/// A switchable defect. Its name in every interface is [`Defect::as_str`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[derive(strum::Display, strum::IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Defect {
    /// An acknowledged record is gone; its offset stays empty.
    LoseAcked,
    /// Several acknowledged records at the end of a log are gone at once, as after a failover.
    LoseAckedTail,
    /// An acknowledged record is gone and the next one takes its offset.
    ReuseOffset,
    /// A record that was read is cut off the log and the next one takes its offset.
    TruncateLog,
    /// A retry appends the record again right after the first copy.
    DuplicateOnRetry,
    /// A retry appends the record again, after other operations.
    DuplicateLate,
    /// The acknowledgement has the wrong offset.
    WrongAckOffset,
    /// A poll returns two adjacent records in the wrong order.
    ReorderOnRead,
    /// A poll leaves out a record between two others.
    SkipInPoll,
    /// A consumer skips a record between two polls.
    SkipBetweenPolls,
    /// A poll returns a record twice in a row.
    ReReadInPoll,
    /// A consumer gets its last record again with the next poll.
    ReReadBetweenPolls,
    /// A consumer does not go back after a failed operation.
    NoRewind,
    /// A client's second write lands before its first.
    NonmonotonicSend,
    /// A write that began after another had been acknowledged lands before it.
    RealtimeInversion,
    /// Two writes of one operation land in the wrong order.
    IntNonmonotonicSend,
    /// The record of a failed operation is served.
    AbortedRead,
    /// An operation reads its own write.
    PrecommittedRead,
    /// One write of an acknowledged operation survives, the other is lost.
    TornTransaction,
    /// One write of an operation of unknown outcome survives, the other is lost although it got an offset.
    TornInfo,
    /// A record is read before its write was invoked.
    FutureRead,
    /// Two operations read each other's writes.
    CircularRead,
    /// Two operations write to two logs in opposite orders.
    CircularWrite,
    /// A record of unknown outcome is absent when a consumer passes its offset and appears there later.
    ResurrectedWrite,
    /// A poll skips a record that others have read before.
    StaleRead,
    /// A record that was read is gone from the middle of a log.
    ForgetRead,
    /// A record comes back with a wrong checksum.
    CorruptRecord,
    /// Acknowledged records at the end of a log are never served.
    UnseenTail,
    /// A record that nobody sent is served.
    PhantomRead,
}

/// Skips and repetitions as seen by one consumer, inside an operation or between two.
const POLL_ORDER: &[&str] =
    &["int-poll-skip", "poll-skip", "int-nonmonotonic-poll", "nonmonotonic-poll"];
const SKIPS: &[&str] = &["int-poll-skip", "poll-skip"];
/// What follows when acknowledged records are missing, besides the loss itself.
const LOSS: &[&str] = &["int-poll-skip", "poll-skip", "torn-transaction", "truncated-log"];
/// What follows when one offset has two values.
const REUSE: &[&str] = &[
    "nonmonotonic-send",
    "realtime-order",
    "truncated-log",
    "offset-regression",
    "resurrected-write",
    "torn-transaction",
    "int-poll-skip",
    "poll-skip",
    "int-nonmonotonic-poll",
    "nonmonotonic-poll",
    "G0-realtime",
    "strong-PL-1-cycle-exists",
    "G1c-realtime",
    "strong-PL-2-cycle-exists",
];
/// What follows when a write lands before one that completed earlier.
const INVERSION: &[&str] = &[
    "nonmonotonic-send",
    "stale-read",
    "G0-realtime",
    "G0-process",
    "strong-PL-1-cycle-exists",
    "strong-session-PL-1-cycle-exists",
    "G1c-realtime",
    "G1c-process",
    "strong-PL-2-cycle-exists",
    "strong-session-PL-2-cycle-exists",
];
const DUPLICATES: &[&str] = &[
    "int-poll-skip",
    "poll-skip",
    "int-nonmonotonic-poll",
    "nonmonotonic-poll",
    "int-send-skip",
    "nonmonotonic-send",
    "inconsistent-offsets",
    "realtime-order",
    "resurrected-write",
    "G0",
    "G0-realtime",
    "PL-1-cycle-exists",
    "strong-PL-1-cycle-exists",
    "G1c",
    "G1c-realtime",
    "PL-2-cycle-exists",
    "strong-PL-2-cycle-exists",
];

impl Defect {
    /// All defects.
    pub const ALL: [Defect; Defect::VARIANTS.len()] =
        *Defect::VARIANTS.first_chunk().expect("so many there are");

    /// Its name: the variant in kebab case.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The anomalies that each injection causes at least once, under the reference checker's names. Assumes final
    /// reads.
    pub fn must(self) -> &'static [&'static str] {
        match self {
            Defect::LoseAcked | Defect::LoseAckedTail | Defect::TornTransaction => {
                &["lost-write", "unseen"]
            }
            Defect::TornInfo => &["lost-write"],
            Defect::ReuseOffset => &["inconsistent-offsets", "lost-write", "unseen"],
            Defect::TruncateLog => &["inconsistent-offsets"],
            Defect::DuplicateOnRetry | Defect::DuplicateLate | Defect::WrongAckOffset => {
                &["duplicate"]
            }
            Defect::ReorderOnRead | Defect::ReReadInPoll => &["int-nonmonotonic-poll"],
            Defect::SkipInPoll | Defect::StaleRead => &["int-poll-skip"],
            Defect::SkipBetweenPolls | Defect::NoRewind => &["poll-skip"],
            Defect::ReReadBetweenPolls => &["nonmonotonic-poll"],
            Defect::NonmonotonicSend => &["nonmonotonic-send"],
            Defect::IntNonmonotonicSend => &["int-nonmonotonic-send"],
            Defect::AbortedRead => &["G1a"],
            Defect::PrecommittedRead => &["precommitted-read"],
            Defect::FutureRead => &["G1c-realtime"],
            Defect::CircularRead => &["G1c"],
            Defect::UnseenTail => &["unseen"],
            Defect::RealtimeInversion
            | Defect::CircularWrite
            | Defect::ResurrectedWrite
            | Defect::ForgetRead
            | Defect::CorruptRecord
            | Defect::PhantomRead => &[],
        }
    }

    /// As [`must`](Self::must), under Perjury's own names, which the reference checker lacks. For anomalies that depend
    /// on several observations, the definition decides whether there is a case, so a checker that reports none is not
    /// necessarily wrong.
    pub fn ours(self) -> &'static [&'static str] {
        match self {
            Defect::NonmonotonicSend | Defect::RealtimeInversion => &["realtime-order"],
            Defect::TornTransaction | Defect::TornInfo => &["torn-transaction"],
            Defect::FutureRead => &["early-read"],
            Defect::ResurrectedWrite => &["resurrected-write"],
            Defect::StaleRead => &["stale-read"],
            Defect::CorruptRecord => &["corrupt-record"],
            Defect::ForgetRead => &["truncated-log"],
            Defect::PhantomRead => &["phantom-read"],
            _ => &[],
        }
    }

    /// The anomalies that a checker finds only if it adds edges between consecutive writes.
    pub fn must_with_ww(self) -> &'static [&'static str] {
        match self {
            Defect::CircularWrite => &["G0"],
            _ => &[],
        }
    }

    /// The anomalies that an injection can cause in addition to those that it must.
    pub fn may(self) -> impl Iterator<Item = &'static str> {
        let more: &[&[&str]] = match self {
            Defect::LoseAcked
            | Defect::LoseAckedTail
            | Defect::TornTransaction
            | Defect::TornInfo => &[LOSS],
            Defect::ReuseOffset | Defect::TruncateLog => &[REUSE, &["lost-write", "unseen"]],
            Defect::DuplicateOnRetry | Defect::DuplicateLate => &[DUPLICATES],
            Defect::WrongAckOffset => &[DUPLICATES, REUSE, &["wrong-acknowledged-offset"]],
            Defect::ReorderOnRead => &[POLL_ORDER],
            Defect::SkipInPoll
            | Defect::StaleRead
            | Defect::SkipBetweenPolls
            | Defect::NoRewind => &[
                SKIPS,
                &["resurrected-write", "stale-read", "truncated-log", "unseen", "lost-write"],
            ],
            Defect::ReReadInPoll | Defect::ReReadBetweenPolls => &[POLL_ORDER],
            Defect::NonmonotonicSend | Defect::RealtimeInversion => &[INVERSION],
            Defect::IntNonmonotonicSend => &[&["int-send-skip"]],
            // A value that was never acknowledged counts as unseen when the very last ok operation polls it first.
            Defect::AbortedRead => &[&["unseen", "zombie-write", "phantom-read"]],
            Defect::PrecommittedRead => &[&["early-read"]],
            Defect::FutureRead => &[
                INVERSION,
                &[
                    "G1c",
                    "G1c-realtime",
                    "G1c-process",
                    "strong-PL-2-cycle-exists",
                    "realtime-order",
                ],
            ],
            Defect::CircularRead => &[&["PL-2-cycle-exists", "early-read"]],
            Defect::CircularWrite => &[&["PL-1-cycle-exists", "G1c", "PL-2-cycle-exists"]],
            Defect::ResurrectedWrite => &[SKIPS, &["stale-read", "torn-transaction"]],
            // If the hole falls between two polls of every reader, only the final read proves the loss.
            Defect::ForgetRead => {
                &[SKIPS, &["stale-read", "torn-transaction", "unseen", "lost-tail"]]
            }
            Defect::UnseenTail => &[&["stale-read", "truncated-log"]],
            Defect::PhantomRead => &[&["unseen", "lost-write"]],
            Defect::CorruptRecord => &[],
        };
        self.ours().iter().chain(more.iter().flat_map(|names| names.iter())).copied()
    }
}

impl std::str::FromStr for Defect {
    type Err = String;
    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Defect::ALL.into_iter().find(|d| d.as_str() == name).ok_or_else(|| {
            let names: Vec<&str> = Defect::ALL.iter().map(|d| d.as_str()).collect();
            format!("{name:?} is not a defect; there are {}", names.join(", "))
        })
    }
}
