//! What a workload says about itself. Plans, surveys, audits and the manual read this, and know no workload by its name.

use super::{FinalPhase, final_reads};
use crate::plan::{ApiKey, ClientSettings, TopicSettings, Trigger, WorkerPlan};
use crate::session::{SessionError, Shared};
use futures::future::BoxFuture;
use perjury_cluster::Cluster;
use perjury_history::{Configuration, SubVia};
use perjury_report::promise::Promise;
use serde::Serialize;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The description of a workload. `perjury workloads --output json` prints the first five fields.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Description {
    /// Its name, as in `--workload`.
    pub name: &'static str,
    /// What its clients do, as a part of a sentence.
    pub what: &'static str,
    /// The anomalies that it can show, by the checker's names.
    pub finds: &'static [&'static str],
    /// What a cluster must support for it, in words.
    pub needs: &'static str,
    /// What clients must have done at least, in addition to what the checker demands of every run: `("ok txn", 10)` demands ten
    /// operations with the function `txn` that ended in ok. Less than that, and the verdict is unknown.
    pub coverage_min: &'static [(&'static str, u64)],
    /// The promises that it tries, besides those that every workload tries.
    #[serde(skip)]
    pub promises: &'static [Promise],
    /// The APIs that a cluster must serve for it, besides those for writing and reading.
    #[serde(skip)]
    pub apis: fn(&ClientSettings) -> &'static [ApiKey],
    /// The settings that only some workloads take, and that this one does, by their names in plans.
    #[serde(skip)]
    pub options: &'static [&'static str],
    /// The events that it brings about, besides those of every workload.
    #[serde(skip)]
    pub events: &'static [Trigger],
    /// Whether its clients mix polls with their sends, as `--poll-ratio` says.
    #[serde(skip)]
    pub mixes_polls: bool,
    /// Whether it sends raw requests. Then it has no clients, no schedule of faults and no final reads.
    #[serde(skip)]
    pub sends_raw_requests: bool,
    /// Whether a control client may write beside a stuck producer while faults last. It may not where the workload fences its own
    /// producers, deletes topics, or expects an output for every record.
    #[serde(skip)]
    pub has_control_during_faults: bool,
    /// How audits use it.
    #[serde(skip)]
    pub audit: InAudits,
    /// What its clients do.
    #[serde(skip)]
    pub(crate) clients: Clients,
}

/// How audits use a workload.
#[derive(Debug, Clone, Copy)]
pub struct InAudits {
    /// Its place in the order of first turns. The first three need no coordinator, so they can meet a power loss together.
    pub first_turn: u8,
    /// Its share of the later turns, relative to the other workloads.
    pub weight: u64,
    /// The requests that it is about, which faults are aimed at.
    pub requests: &'static [ApiKey],
    /// The further requests that an audit of a library hits: a client has to get over their failure, and a broker learns nothing from it.
    pub requests_of_clients: &'static [ApiKey],
    /// When the first fault comes, in milliseconds.
    pub warm_up_ms: u64,
    /// How long its clients work at least, in milliseconds.
    pub least_ms: u64,
}

/// What the clients of a workload do.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clients {
    /// Runs them until their time is over or the token is cancelled.
    pub(crate) main_phase: fn(Arc<Shared>, CancellationToken) -> Phase<'static, ()>,
    /// Reads back what was acknowledged.
    pub(crate) final_phase: fn(Healed<'_>) -> Phase<'_, FinalPhase>,
    /// Refuses a plan that they cannot follow.
    pub(crate) check: fn(&WorkerPlan) -> Result<(), &'static str>,
    /// Their topics, the plan's own topic first.
    pub(crate) topics: fn(&WorkerPlan) -> Vec<TopicSettings>,
    /// Adds to the configuration by which a run is judged.
    pub(crate) configure: fn(&mut Configuration),
    /// The consumer group that they are about.
    pub(crate) group: Option<fn(&WorkerPlan) -> String>,
    /// The transactional id of a thread, if all their producers are transactional.
    pub(crate) transactional_id: Option<fn(&WorkerPlan, u32) -> Option<String>>,
    /// By up to how many milliseconds their producers put timestamps ahead, if they choose them.
    pub(crate) timestamps_ahead_ms: Option<u32>,
}

/// One phase of a run.
pub(crate) type Phase<'a, T> = BoxFuture<'a, Result<T, SessionError>>;

/// What a final phase works with. All faults are healed.
pub(crate) struct Healed<'a> {
    /// The run with librdkafka as its client. That always reads what the logs hold, so that a bug of another library cannot hide itself.
    pub(crate) shared: Arc<Shared>,
    /// The run with the client library under test.
    pub(crate) tested: Arc<Shared>,
    /// The cluster, if its leaders may be moved.
    pub(crate) cluster: Option<&'a Cluster>,
    pub(crate) stop: CancellationToken,
}

impl Description {
    /// The defaults: producers without transactions and consumers with assigned partitions, on one topic.
    pub(super) const PLAIN: Description = Description {
        name: "",
        what: "",
        finds: &[],
        needs: "any Kafka-compatible cluster",
        coverage_min: &[],
        promises: &[],
        apis: |_| &[],
        options: &[],
        events: &[],
        mixes_polls: true,
        sends_raw_requests: false,
        has_control_during_faults: false,
        audit: InAudits::PLAIN,
        clients: Clients::PLAIN,
    };
}

impl InAudits {
    pub(super) const PLAIN: InAudits = InAudits {
        first_turn: u8::MAX,
        weight: 2,
        requests: &[ApiKey::Produce],
        requests_of_clients: &[ApiKey::Fetch, ApiKey::Metadata],
        warm_up_ms: 1_000,
        least_ms: 3_000,
    };
}

impl Clients {
    pub(super) const PLAIN: Clients = Clients {
        main_phase: |shared, stop| super::in_each_thread(shared, stop, super::queue::run_thread),
        final_phase: |run| Box::pin(final_reads::final_phase(run.shared, run.stop)),
        check: |_| Ok(()),
        topics: |plan| vec![plan.topic.clone()],
        configure: |configuration| {
            configuration.transactional = Some(false);
            configuration.sub_via = vec![SubVia::Assign];
        },
        group: None,
        transactional_id: None,
        timestamps_ahead_ms: None,
    };
}
