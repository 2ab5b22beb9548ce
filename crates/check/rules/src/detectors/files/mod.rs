//! What only dumps of segments and the output of tools show.

pub(crate) mod control_record_read;
pub(crate) mod diverged_replicas;
pub(crate) mod duplicate_sequence;
pub(crate) mod nonmonotonic_log;
pub(crate) mod skipped_record;
