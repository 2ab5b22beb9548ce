//! Consumer groups: their offsets and their assignments.

pub(crate) mod commit_regression;
pub(crate) mod double_ownership;
pub(crate) mod misplaced_commit;
pub(crate) mod phantom_commit;
pub(crate) mod redelivery_outside_window;
pub(crate) mod skipped_past_commit;
pub(crate) mod unassigned_read;
pub(crate) mod zombie_commit;
