//! One consistent log, and the answers about it.

pub(crate) mod corrupt_record;
pub(crate) mod deleted_record_read;
pub(crate) mod duplicate;
pub(crate) mod early_read;
pub mod impossible_answer;
pub(crate) mod inconsistent_offsets;
pub(crate) mod offset_regression;
pub(crate) mod phantom_read;
pub(crate) mod realtime_order;
pub(crate) mod stale_read;
pub(crate) mod wrong_acknowledged_offset;
pub(crate) mod wrong_offset_for_time;
