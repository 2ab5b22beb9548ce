//! A transactional store of lists or registers.

use super::store;
use perjury_history::History;
use std::collections::{BTreeMap, BTreeSet};
use strum::VariantArray;

/// What transactions do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Workload {
    /// `["append" k v]` and `["r" k list]`.
    ListAppend,
    /// `["w" k v]` and `["r" k v]`.
    RwRegister,
}

/// The isolation level that the store provides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Isolation {
    /// Every transaction takes effect at one instant between its invocation and its completion.
    StrictSerializable,
    /// Reads come from a snapshot taken at the beginning; of two concurrent transactions that write one key only the
    /// first to commit does.
    Snapshot,
    /// Each read sees what is committed at its instant; writes take effect at commit.
    ReadCommitted,
    /// Each read sees the state after some commit that came before it, a different one each time.
    Eventual,
}

/// A staged phenomenon: it is provably in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, VariantArray)]
pub enum Phenomenon {
    /// Two transactions write two keys in opposite orders.
    DirtyWrite,
    /// A transaction reads what a failed one wrote.
    AbortedRead,
    /// A transaction reads an intermediate write of another.
    IntermediateRead,
    /// Two transactions read each other's writes.
    CircularRead,
    /// A transaction sees one of two writes of another, and misses the second.
    ReadSkew,
    /// Two transactions read each other's keys before the other's write.
    WriteSkew,
    /// A transaction does not see its own write.
    Internal,
    /// A transaction that began after another had committed does not see its write.
    StaleRead,
    /// One value appears twice in a list (lists only).
    DuplicateElement,
    /// Of two reads of a list, neither is a prefix of the other (lists only).
    IncompatibleOrder,
}

impl Phenomenon {
    /// All phenomena.
    pub const ALL: [Phenomenon; Phenomenon::VARIANTS.len()] =
        *Phenomenon::VARIANTS.first_chunk().expect("so many there are");

    /// Whether it can be staged with this workload: registers do not reveal the order of writes.
    pub fn fits(self, workload: Workload) -> bool {
        workload == Workload::ListAppend
            || !matches!(
                self,
                Phenomenon::DirtyWrite
                    | Phenomenon::ReadSkew
                    | Phenomenon::WriteSkew
                    | Phenomenon::StaleRead
                    | Phenomenon::DuplicateElement
                    | Phenomenon::IncompatibleOrder
            )
    }

    /// The name of the anomaly that must be found, as Elle calls it.
    pub fn must(self) -> &'static str {
        match self {
            Phenomenon::DirtyWrite => "G0",
            Phenomenon::AbortedRead => "G1a",
            Phenomenon::IntermediateRead => "G1b",
            Phenomenon::CircularRead => "G1c",
            Phenomenon::ReadSkew => "G-single",
            Phenomenon::WriteSkew => "G2-item",
            Phenomenon::Internal => "internal",
            Phenomenon::StaleRead => "G-single-realtime",
            Phenomenon::DuplicateElement => "duplicate-elements",
            Phenomenon::IncompatibleOrder => "incompatible-order",
        }
    }

    /// The base names of anomalies that it may cause as well.
    pub fn may(self) -> &'static [&'static str] {
        match self {
            Phenomenon::AbortedRead => &["dirty-update"],
            Phenomenon::IntermediateRead => &["G-single", "G1c"],
            Phenomenon::Internal => &["G-single", "G1c", "lost-update"],
            Phenomenon::DuplicateElement => &["G0", "G1c", "G-single"],
            Phenomenon::IncompatibleOrder => &["G0", "G1c", "G-single", "G2-item"],
            _ => &[],
        }
    }
}

/// Options for a history of transactions. Rates are probabilities per transaction.
#[derive(Debug, Clone, PartialEq)]
pub struct StoreOptions {
    /// The seed of all random choices.
    pub seed: u64,
    /// What transactions do.
    pub workload: Workload,
    /// The isolation level that the store provides.
    pub isolation: Isolation,
    /// How many transactions are invoked before the last reads.
    pub operations: u64,
    /// How many clients work at the same time.
    pub processes: u32,
    /// How many keys are in use at the same time.
    pub keys: u32,
    /// After this many writes a key is replaced by a new one, which keeps lists short.
    pub writes_per_key: u32,
    /// How many values there are for each key; 0: every value is written once. Lists need that.
    pub values: u32,
    /// Whether every key is read once at the end.
    pub final_reads: bool,
    /// The greatest number of micro-operations in a transaction.
    pub mops_max: u32,
    /// Transactions of unknown outcome.
    pub info_rate: f64,
    /// Transactions that abort.
    pub fail_rate: f64,
    /// The staged phenomena, each once, on dedicated keys.
    pub phenomena: Vec<Phenomenon>,
}

impl StoreOptions {
    /// A small strictly serializable history of lists.
    pub fn seeded(seed: u64) -> StoreOptions {
        StoreOptions {
            seed,
            workload: Workload::ListAppend,
            isolation: Isolation::StrictSerializable,
            operations: 200,
            processes: 5,
            keys: 4,
            writes_per_key: 32,
            values: 0,
            final_reads: true,
            mops_max: 4,
            info_rate: 0.02,
            fail_rate: 0.05,
            phenomena: Vec::new(),
        }
    }
}

/// What really happened in a store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoreTruth {
    /// Anomalies that are in the history, with the minimum number of cases, as Elle calls them.
    pub must: BTreeMap<&'static str, u64>,
    /// The base names of further anomalies that the isolation level permits or a phenomenon may cause; each may come with `-process` and
    /// `-realtime`.
    pub may: BTreeSet<&'static str>,
}

/// Simulates clients of a transactional store, and returns the history and its ground truth.
pub fn transactions(options: &StoreOptions) -> (History, StoreTruth) {
    let mut truth = StoreTruth::default();
    for phenomenon in &options.phenomena {
        if phenomenon.fits(options.workload) {
            *truth.must.entry(phenomenon.must()).or_default() += 1;
            truth.may.extend(phenomenon.may());
        }
    }
    truth.may.extend(match options.isolation {
        Isolation::StrictSerializable => &[][..],
        Isolation::Snapshot => &["G2-item"][..],
        Isolation::ReadCommitted | Isolation::Eventual => {
            &["G-single", "G-nonadjacent", "G2-item", "lost-update"][..]
        }
    });
    (store::run(options), truth)
}
