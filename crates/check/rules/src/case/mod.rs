//! The cases of anomalies. A detector hands in each as a [`Case`], all are kept in [`Cases`], and the few that provers and the report ask
//! for get a [`Description`].

mod about;
mod description;
mod detected;
mod kept;
mod observe;

pub use about::{About, Damage, Sighting, Unit, digest};
pub use description::{Description, Lookup, NearFault, Particulars, Record, SENT_TO};
pub use detected::Case;
pub use kept::Cases;
pub(crate) use kept::Tally;
pub use observe::{Observations, Seen};
