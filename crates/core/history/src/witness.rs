//! The rows that say how the word of the tested clients compares with what passed the proxy, and how their driver ended. They hold
//! what the recorder saw: a mismatch is no violation, but it may explain one.

use crate::responses::{Call, InvalidResponse};
use crate::{History, Process};
use serde::{Deserialize, Serialize};

/// The function of these rows. Their process is the cluster.
pub const FUNCTION: &str = "client-witness";

/// The value of such a row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Testimony {
    /// A client's calls and its traffic differ.
    Mismatch(Mismatch),
    /// The comparison is over.
    Compared {
        /// How many records and answers were compared.
        results: u64,
        /// How many were not, because their client's traffic was not recognised or not readable.
        missed: u64,
    },
    /// The driver's process ended during the run.
    DriverEnded {
        /// The end of its standard error.
        output: Vec<String>,
    },
    /// The driver's process had worked, and then stopped answering pings.
    DriverFroze {
        /// The end of its standard error, where a driver may print its stack.
        output: Vec<String>,
    },
    /// A producer of the tested library made no progress for a while before the faults were healed.
    Stalled {
        /// The stall, with what the control client achieved meanwhile.
        stall: Box<crate::recovery::Stall>,
        /// For how many milliseconds the configured timeouts may delay a client that has to find a new leader or coordinator.
        timeouts_ms: u64,
    },
    /// librdkafka crashed, and ended the run.
    LibraryCrashed {
        /// The signal, such as `SIGSEGV`.
        signal: String,
        /// The name of the thread that got it.
        thread: String,
    },
    /// The last response that passed the proxy before a library crashed or a client hung.
    LastResponse {
        /// The process whose client received it.
        process: u32,
        /// Which response it was.
        #[serde(flatten)]
        call: Call,
    },
    /// The run does without something that its cluster lacks.
    Adapted {
        /// What that is, and what is therefore not tested, as a sentence without its capital and its full stop.
        note: String,
    },
    /// The proxy has checked the brokers' responses against the protocol.
    ResponsesChecked {
        /// How many there were.
        responses: u64,
    },
    /// A broker broke the protocol.
    InvalidResponse(InvalidResponse),
    /// The requests and batches of one case.
    Trace(Box<crate::trace::Trace>),
    /// A part of a log, as the run read it from a broker's segments after it had found a violation.
    StoredLog(crate::stored::StoredLog),
    /// All EndTxn requests that the proxy delivered late.
    LateEnds {
        /// In the order of their arrival.
        requests: Vec<crate::stored::LateEnd>,
        /// The highest version of any EndTxn request, late or not. Earlier releases did not record it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        version: Option<i16>,
    },
}

/// How a client's calls differ from its traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Difference {
    /// It returned records that a Fetch response had listed as aborted.
    Aborted,
    /// It returned transaction markers as records.
    Marker,
    /// It returned records that were in no Fetch response.
    NotFetched,
    /// It passed over offsets that no Fetch response had shown to be empty.
    Skipped,
    /// It went back, and no response had told it to.
    Repeated,
    /// It kept returning nothing, although it had fetched records.
    Withheld,
    /// The outcome of a send is that of no Produce response.
    Outcome,
    /// Two different batches had one sequence number.
    SequenceReused,
    /// A record was sent again under another producer id, epoch or sequence number.
    SentAgain,
    /// Records got their sequence numbers in another order than that of their sends.
    Reordered,
    /// Produce requests asked for fewer acknowledgements than the settings.
    Acks,
    /// Batches had no producer id, although the settings ask for idempotence.
    Idempotence,
    /// Fetch requests asked for uncommitted records, although the settings do not.
    Isolation,
    /// A transaction ended otherwise than it was asked to or said to, or records were sent outside theirs.
    Transaction,
    /// It committed other offsets than it was asked to, or reported a commit that no response confirms.
    Commit,
    /// It returned an offset that was in no response.
    Offset,
    /// It went on as if nothing were committed after OffsetFetch had failed.
    ErrorIgnored,
    /// As [`Difference::SentAgain`], but a broker had refused the retry of that batch, or of an earlier one, as if its log lacked it.
    /// So this one says nothing against the client.
    Refused,
}

/// One difference, with all that it concerns in one topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mismatch {
    /// Its kind.
    pub difference: Difference,
    /// The name and the version of the client's library.
    pub library: String,
    /// The topic-partition.
    pub key: String,
    /// What the frames said, in the protocol's terms. Only the first mismatches of a kind have it.
    #[serde(default)]
    pub frames: String,
    /// The offsets, as ranges that include both ends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offsets: Vec<[i64; 2]>,
    /// The values that were sent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<i64>,
    /// When calls of consumers returned it, or when the broker refused, in nanoseconds of the history.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub times: Vec<i64>,
}

impl Mismatch {
    /// One that concerns nothing yet.
    #[must_use]
    pub fn new(difference: Difference, key: &str, frames: String) -> Self {
        let (offsets, values, times, library) = Default::default();
        Mismatch { difference, library, key: key.to_owned(), frames, offsets, values, times }
    }

    /// Adds the offsets from `first` to `last`.
    #[must_use]
    pub fn at(mut self, first: i64, last: i64) -> Self {
        self.offsets.push([first, last]);
        self
    }

    /// Adds values.
    #[must_use]
    pub fn of(mut self, values: impl IntoIterator<Item = i64>) -> Self {
        self.values.extend(values);
        self
    }
}

impl Testimony {
    /// That of this row, if it is one.
    #[must_use]
    pub fn at(history: &History, row: usize) -> Option<Testimony> {
        let is_one =
            history.process(row) == Some(Process::Cluster) && history.f(row).as_str() == FUNCTION;
        Testimony::deserialize(history.json(row).filter(|_| is_one)?).ok()
    }
}
