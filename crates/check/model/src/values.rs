//! The plain values of a history that the model's answers contain.

pub use perjury_history::{
    Acks, Claim, Configuration, IsolationLevel, KeyId, Kind, MopRef, Process, RecordsRef,
    ReplicaStep, Scalar, StoredEpoch, SubVia,
};

/// What the reader of printed files noted.
pub mod printed {
    pub use perjury_history::printed::{Batch, HiddenRead, Remark, Shared};
}

/// What clients tried after the last fault.
pub mod recovery {
    pub use perjury_history::recovery::{ControlWork, Reply, Requests, Stall, Task};
}

/// Responses that break the protocol.
pub mod responses {
    pub use perjury_history::responses::{Defect, InvalidResponse};
}

/// The requests and the stored batches around a case.
pub mod trace {
    pub use perjury_history::trace::{
        About, Batch, Body, Case, Fetch, Logged, Marker, Produce, Record, Replica, Request, Trace,
    };
}

/// Where a client's results differ from its traffic.
pub mod witness {
    pub use perjury_history::witness::{Difference, Mismatch};
}
