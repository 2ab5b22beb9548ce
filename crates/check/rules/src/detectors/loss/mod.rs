//! Records that are gone.

pub(crate) mod gaps;
pub(crate) mod lost_head;
pub(crate) mod lost_last_value;
pub(crate) mod lost_tail;
pub(crate) mod lost_topic;
pub(crate) mod lost_write;
pub(crate) mod resurrected_write;
pub(crate) mod truncated_log;
pub(crate) mod unseen;
