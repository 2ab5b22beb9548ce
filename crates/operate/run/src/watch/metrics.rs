//! The live series of a watch. A partition's records count for the broker that leads it.

use super::incidents::Ongoing;
use crate::RunPlan;
use parking_lot::Mutex;
use perjury_checker::{Report, Verdict};
use perjury_cluster::probe::ClusterMetadata;
use perjury_report::watched::{ELECTION, OUTAGE, RESTART, SETTING};
use perjury_worker::workloads::watch::Traffic;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

type Broker = [(&'static str, i32); 1];
type Named = [(&'static str, &'static str); 1];
type Latencies = Family<Broker, Histogram, fn() -> Histogram>;

fn broker(id: i32) -> Broker {
    [("broker", id)]
}

#[derive(Debug, Default)]
struct Partition {
    leader: Option<i32>,
    /// When the first send after its last acknowledgement began.
    waiting: Option<Instant>,
    /// How many lost and duplicated records of the current run have been counted.
    counted: [u64; 2],
}

/// All series.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    partitions: Mutex<BTreeMap<i32, Partition>>,
    acknowledged: Family<Broker, Counter>,
    failed: Family<Broker, Counter>,
    /// Lost, and duplicated.
    damaged: [Family<Broker, Counter>; 2],
    produce: Latencies,
    end_to_end: Latencies,
    up: Family<Broker, Gauge>,
    waiting: Family<Broker, Gauge<f64, AtomicU64>>,
    incidents: Family<Named, Counter>,
    runs: Family<Named, Counter>,
    read_at: Gauge,
    lost_at: Gauge,
    coordinators: Coordinators,
    under_replicated: Gauge,
}

/// The series about committed offsets and transactions.
#[derive(Debug)]
struct Coordinators {
    lost: Counter,
    /// How many lost offsets of the current run have been counted.
    counted: AtomicU64,
    lost_at: Gauge,
    waiting: Family<Named, Gauge<f64, AtomicU64>>,
}

fn add<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

impl Metrics {
    /// Those of this plan's cluster, which is labelled with its name or else its address.
    #[must_use]
    pub fn of(plan: &RunPlan) -> Metrics {
        let name = plan
            .cluster
            .described_as
            .as_ref()
            .or(plan.cluster.bootstrap.as_ref())
            .unwrap_or(&plan.name);
        let label = ("cluster".into(), name.replace(['"', '\\', '\n'], "").into());
        let mut registry = Registry::with_prefix_and_labels("perjury_watch", [label].into_iter());
        let all = &mut registry;
        let mut latencies = |name: &str, help: &str| {
            let family = Latencies::new_with_constructor(|| {
                Histogram::new(exponential_buckets(0.002, 2.0, 16))
            });
            all.register(name, help, family.clone());
            family
        };
        let metrics = Metrics {
            produce: latencies("produce_seconds", "From a send to its acknowledgement"),
            end_to_end: latencies("end_to_end_seconds", "From a send to its consumer"),
            acknowledged: add(all, "records_acknowledged", "Records that were acknowledged"),
            failed: add(all, "records_failed", "Records whose send failed or timed out"),
            damaged: [
                add(all, "records_lost", "Acknowledged records that are gone"),
                add(all, "records_duplicated", "Records with more than one copy"),
            ],
            up: add(all, "broker_up", "Whether the broker answers"),
            waiting: add(all, "write_wait_seconds", "For how long a write has been waiting"),
            incidents: add(all, "incidents", "Restarts, outages, elections and weakened settings"),
            runs: add(all, "runs", "Runs that have ended"),
            read_at: add(
                all,
                "last_read_timestamp_seconds",
                "When all records were last read back",
            ),
            lost_at: add(all, "last_loss_timestamp_seconds", "When a loss was last found"),
            coordinators: Coordinators {
                lost: add(all, "offsets_lost", "Committed offsets that are gone"),
                counted: AtomicU64::new(0),
                lost_at: add(all, "last_offset_loss_timestamp_seconds", "When that was last found"),
                waiting: add(all, "commit_wait_seconds", "For how long commits have been failing"),
            },
            under_replicated: add(
                all,
                "under_replicated_partitions",
                "Partitions of the watched and the internal topics that lack a replica",
            ),
            partitions: Mutex::default(),
            registry,
        };
        // Prometheus sees an increase only in a series that was there before.
        for kind in [RESTART, OUTAGE, ELECTION, SETTING] {
            metrics.incidents.get_or_create(&[("kind", kind)]).inc_by(0);
        }
        for verdict in [Verdict::Valid, Verdict::Invalid, Verdict::Unknown] {
            metrics.runs.get_or_create(&[("verdict", verdict.as_str())]).inc_by(0);
        }
        metrics
    }

    /// In Prometheus's text format.
    #[must_use]
    pub fn text(&self) -> String {
        let (partitions, mut text) = (self.partitions.lock(), String::new());
        self.waiting.clear();
        for (leader, since) in
            partitions.values().filter_map(|one| Some((one.leader?, one.waiting)))
        {
            let longest = self.waiting.get_or_create(&broker(leader));
            longest
                .set(since.map_or(0.0, |since| since.elapsed().as_secs_f64()).max(longest.get()));
        }
        // Writing to memory cannot fail.
        let _ = encode_registry(&mut text, &self.registry);
        // The library writes OpenMetrics, which differs only in describing a counter without its suffix.
        let counters =
            text.lines().filter_map(|line| line.strip_prefix("# TYPE")?.strip_suffix(" counter"));
        counters.fold(text.clone(), |text, name| {
            text.replace(&format!("{name} "), &format!("{name}_total "))
        })
    }

    /// A run begins.
    pub(super) fn begins(&self) {
        self.partitions.lock().values_mut().for_each(|one| one.counted = [0; 2]);
        self.coordinators.counted.store(0, Ordering::Relaxed);
    }

    /// A broker counts for as long as the cluster lists it or it has a replica.
    pub(super) fn brokers(&self, known: &ClusterMetadata, topic: &str, ongoing: &Ongoing) {
        let behind = known.partitions.iter().filter(|one| !ongoing.is_in_sync(one));
        self.under_replicated.set(behind.count().try_into().unwrap_or(i64::MAX));
        let (mut partitions, listed) = (self.partitions.lock(), known.broker_ids());
        let mut all = BTreeSet::from_iter(&listed);
        for one in known.partitions.iter().filter(|one| one.topic == topic) {
            partitions.entry(one.partition).or_default().leader =
                one.leader.or(one.replicas.first().copied()).map(|node| node.0);
            all.extend(&one.replicas);
        }
        if !all.is_empty() {
            self.up.clear();
        }
        for node in all {
            self.up
                .get_or_create(&broker(node.0))
                .set(i64::from(listed.contains(node) && !ongoing.away.contains(&node.0)));
            for latencies in [&self.produce, &self.end_to_end] {
                drop(latencies.get_or_create(&broker(node.0)));
            }
            for counter in self.damaged.iter().chain([&self.acknowledged, &self.failed]) {
                counter.get_or_create(&broker(node.0)).inc_by(0);
            }
        }
    }

    pub(super) fn hear(&self, partition: i32, traffic: Traffic) {
        let mut partitions = self.partitions.lock();
        let own = partitions.entry(partition).or_default();
        let leader = broker(own.leader.unwrap_or(-1));
        match traffic {
            Traffic::Sending => own.waiting = own.waiting.or_else(|| Some(Instant::now())),
            Traffic::Received(took) => {
                self.end_to_end.get_or_create(&leader).observe(took.as_secs_f64())
            }
            Traffic::Sent { acknowledged, failed, took } => {
                self.acknowledged.get_or_create(&leader).inc_by(acknowledged);
                self.failed.get_or_create(&leader).inc_by(failed);
                if acknowledged > 0 {
                    own.waiting = None;
                    self.produce.get_or_create(&leader).observe(took.as_secs_f64());
                }
            }
        }
    }

    /// For how long a commit of this kind has been failing.
    pub(super) fn commit_waits(&self, kind: &'static str, wait: Duration) {
        self.coordinators.waiting.get_or_create(&[("kind", kind)]).set(wait.as_secs_f64());
    }

    pub(super) fn observed(&self, kind: &'static str) {
        self.incidents.get_or_create(&[("kind", kind)]).inc();
    }

    /// Counts the damage in a report on the current run that no earlier one had.
    pub(super) fn checked(&self, report: &Report) {
        let (mut partitions, now) = (self.partitions.lock(), chrono::Utc::now().timestamp());
        if report.coverage.final_read == "completed" {
            self.read_at.set(now);
        }
        let (offsets, lost) = (&self.coordinators, super::lost_offsets(report));
        if let new @ 1.. = lost.saturating_sub(offsets.counted.fetch_max(lost, Ordering::Relaxed)) {
            offsets.lost.inc_by(new);
            offsets.lost_at.set(now);
        }
        for page in report.ledger.iter().flat_map(|ledger| &ledger.partitions) {
            let Some(partition) =
                page.key.rsplit('-').next().and_then(|number| number.parse().ok())
            else {
                continue;
            };
            let own = partitions.entry(partition).or_default();
            if page.fates.lost > own.counted[0] {
                self.lost_at.set(now);
            }
            for ((counter, counted), count) in self
                .damaged
                .iter()
                .zip(&mut own.counted)
                .zip([page.fates.lost, page.fates.duplicated])
            {
                counter
                    .get_or_create(&broker(own.leader.unwrap_or(-1)))
                    .inc_by(count.saturating_sub(*counted));
                *counted = count.max(*counted);
            }
        }
    }

    pub(super) fn ended(&self, report: &Report) {
        self.checked(report);
        self.runs.get_or_create(&[("verdict", report.verdict.as_str())]).inc();
    }
}
