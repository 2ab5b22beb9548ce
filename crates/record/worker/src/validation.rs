//! The plans that a worker cannot follow. The declaration of each setting has the validation of its values.

use crate::options::require;
use crate::plan::WorkerPlan;
use crate::schedule;

impl WorkerPlan {
    /// Validates the plan for its workload, and its schedule.
    ///
    /// # Errors
    /// A message with the invalid setting and its range.
    pub fn validate(&self) -> Result<(), String> {
        (self.workload.describe().clients.check)(self)?;
        require(
            (6_000..=900_000).contains(&self.transaction_timeout_ms),
            "transaction_timeout_ms must be between 6000 (a request may take 5 s) and 900000 (the most that brokers allow)",
        )?;
        schedule::validate(self)
    }
}
