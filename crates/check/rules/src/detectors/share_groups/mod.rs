//! Share groups.

pub(crate) mod double_acquisition;
pub(crate) mod excess_delivery;
pub(crate) mod lost_acknowledgement;
pub(crate) mod nonmonotonic_share_poll;
pub(crate) mod redelivery_after_acknowledgement;
pub(crate) mod undelivered_record;
