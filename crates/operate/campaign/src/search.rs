//! How a campaign comes by its runs. A [`Search`] only chooses plans and learns from their results: the queue executes them, and saves
//! the search's state in `campaign.json`.
//!
//! A new kind of search is a module that implements the trait, and a line in `searches!`.

use crate::campaign::{Campaign, CampaignRun, RunState};
use crate::matrix::Resolved;
use crate::verification::skip_needless;
use perjury_run::RunPlan;
use perjury_store::{Provenance, RunDir, Store};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

/// Chooses the runs of a campaign.
pub(crate) trait Search {
    /// Takes in the runs that have just ended.
    fn learn(&mut self, ended: Ended<'_>);

    /// The next runs, once all with the `earlier` plans have ended. With none, the campaign is over.
    fn next(&mut self, _earlier: &[RunPlan]) -> Vec<Resolved> {
        Vec::new()
    }

    /// How its queued runs are to be executed.
    fn execution(&self) -> Execution {
        Execution::default()
    }

    /// Says why this run is made, unless it is an ordinary test.
    fn label(&self, _run: usize, _provenance: &mut Provenance) {}

    /// What to store when the campaign has ended for good. [`Campaign::stored_result`] reads it.
    fn result(&self, _campaign: &Campaign) -> Option<Value> {
        None
    }
}

/// What a search asks of the executor.
#[derive(Debug, Default)]
pub(crate) struct Execution {
    /// Whether all queued runs are one round on one cluster. Otherwise each has a cluster to itself.
    pub(crate) in_rounds: bool,
    /// How many runs with clusters of their own may be in progress, if more than one.
    pub(crate) parallel: usize,
    /// After how long a run or a round is stopped.
    pub(crate) patience: Option<Duration>,
    /// The releases of Apache Kafka and of client libraries to install before that time begins to count.
    pub(crate) to_install: Vec<String>,
}

/// The runs of a campaign, some of which have just ended.
pub(crate) struct Ended<'a> {
    pub(crate) store: &'a Store,
    pub(crate) runs: &'a mut [CampaignRun],
    /// The positions of those that have just ended, and will not be attempted again.
    pub(crate) indices: &'a [usize],
    /// How long they took; unknown if their executor was stopped or killed.
    pub(crate) took: Option<Duration>,
}

impl Ended<'_> {
    /// The directory of a run that has ended, now or before.
    pub(crate) fn dir(&self, index: usize) -> Option<RunDir> {
        let run = self.runs.get(index)?;
        run.dir(self.store).filter(|_| matches!(run.state, RunState::Done | RunState::Interrupted))
    }
}

/// The search of a matrix, of one of its shards, and of replays: all runs are queued from the start.
#[derive(Debug, Clone, Default, PartialEq)]
struct Fixed;

impl Search for Fixed {
    fn learn(&mut self, ended: Ended<'_>) {
        // A replay that was cut short with its executor says nothing about the others.
        if ended.took.is_some() {
            for &index in ended.indices {
                skip_needless(ended.runs, index, ended.store);
            }
        }
    }
}

macro_rules! searches {
    ($($key:ident: $kind:ty,)*) => {
        /// The state of a campaign's search, under its key in `campaign.json`. At most one is present, and none for a matrix.
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
        pub struct Searches {
            $(
                /// Present in a campaign of this kind.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub $key: Option<Box<$kind>>,
            )*
            #[serde(skip)]
            fixed: Fixed,
        }

        impl Searches {
            pub(crate) fn get(&self) -> &dyn Search {
                $(if let Some(one) = &self.$key { return &**one; })*
                &self.fixed
            }

            pub(crate) fn get_mut(&mut self) -> &mut dyn Search {
                $(if let Some(one) = &mut self.$key { return &mut **one; })*
                &mut self.fixed
            }

            /// Whether all runs were known from the start.
            pub(crate) fn is_fixed(&self) -> bool {
                $(self.$key.is_none())&&*
            }
        }
    };
}

searches! {
    audit: crate::audit::Audit,
    shrink: crate::shrink::Shrink,
    calibration: crate::calibrate::Trials,
}
