//! The operation model, well-formedness and history formats of Perjury.
//!
//! A *history* is the ordered record of the clients' requests to a cluster, its responses, and the faults injected
//! meanwhile. The vocabulary is Jepsen's: an operation is *invoked* by a process and completes as *ok* (it definitely
//! happened), *fail* (it definitely did not) or *info* (unknown: it may have happened, or may happen later).
//!
//! There are two representations:
//! - [`Event`]: one row, owned and readable. Recorders write it, pages show it.
//! - [`History`]: all rows in columns, keys and values interned, about 16 bytes for each polled record. Checkers read
//!   it, so that ten million operations fit into memory.
//!
//! Read files with [`formats::read_any`], which recognises the native JSONL and the formats of Jepsen, Elle, Knossos,
//! Porcupine and Kafka's own tools. Write them with [`jsonl`] and [`edn`]. Parquet support is in a separate crate.
//!
//! This crate is pure: readers take `std::io::BufRead`, and nothing here opens a file, reads a clock or uses randomness.
#![warn(clippy::disallowed_methods)]

pub mod claims;
pub mod columns;
pub mod config;
pub mod edn;
pub mod event;
pub mod fault;
pub mod formats;
pub mod header;
pub mod intern;
pub mod jsonl;
mod maintenance;
pub mod note;
pub mod parts;
pub mod printed;
pub mod recovery;
pub mod responses;
pub mod schema;
pub mod stored;
pub mod tiers;
pub mod trace;
pub mod watch;
pub mod wellformed;
pub mod wire;
pub mod witness;

pub mod errors;
mod event_json;
mod extras;
mod fault_cost;
mod formation;
mod forms;
mod lines;
mod numbering;
mod observation;
mod operation;
mod read_error;
mod replica;
mod weight;

pub use claims::{Claim, ClaimSource, Claims, UnknownClaim};
pub use columns::{
    Extra, ExtraId, FunctionId, Heads, History, HistoryBuilder, MopRef, NO_TIME, PROCESS_MAX,
    Place, PollRef, ProcessCode, RecordsRef, Row,
};
pub use config::{Acks, Configuration, IsolationLevel, SettingError, SubVia};
pub use errors::ErrorMeaning;
pub use event::{
    Event, F, Kind, Mop, OpError, Payload, PolledKey, Process, Record, RecordMeta, Scalar,
};
pub use extras::ExtraCache;
pub use fault::{FaultDomain, FaultType, may_take_data};
pub use fault_cost::{DataLoss, FaultCost, ProcessEffect};
pub use formats::FileFormat;
pub use header::{FORMAT, Header, PROCESSES, SHRUNK_FROM, VARIED_PAST_MS};
pub use intern::{KeyId, ValueId};
pub use jsonl::ReadOptions;
pub use lines::LINE_BYTES_MAX;
pub use maintenance::Maintenance;
pub use note::Note;
pub use operation::Operation;
pub use parts::{Part, Parts};
pub use read_error::{ReadError, ReadErrorKind};
pub use replica::{ReplicaNote, ReplicaStep, StoredEpoch};
pub use wellformed::{Problem, ProblemKind};
