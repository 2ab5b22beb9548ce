//! The plans that a worker cannot follow. The declaration of each setting has the validation of its values.

use crate::plan::WorkerPlan;
use crate::schedule;

impl WorkerPlan {
    /// Validates the plan for its workload, and its schedule.
    ///
    /// # Errors
    /// A message with the invalid setting and its range.
    pub fn validate(&self) -> Result<(), String> {
        (self.workload.describe().clients.check)(self)?;
        schedule::validate(self)
    }
}
