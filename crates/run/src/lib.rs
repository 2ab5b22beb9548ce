//! One run, from its settings to its report: settings → plan → cluster → worker → check → store.
//!
//! [`Settings`] come from the command line or a plan file. [`Settings::resolve`] turns them into a [`RunPlan`], and [`run`]
//! executes it. Whatever fails, the cluster is shut down, the history on disk is checked, and the run directory records what
//! happened.

mod access;
mod application;
mod attached;
mod broker_logs;
mod clusters;
mod command_line;
mod console;
mod defaults;
mod described_app;
mod drivers;
mod execute;
mod failover;
mod follow;
mod forming;
mod hidden_bugs;
mod in_force;
mod judge;
mod judge_run;
mod library;
mod live_verdict;
mod masked;
mod offered;
mod overrides;
mod page_cache;
mod permissions;
mod phases;
mod plan;
mod preflight;
pub mod promises;
mod resolve;
mod salvage;
mod scenarios;
mod settings;
mod sources;
mod stop;
mod survey;
mod topics;
mod values;
pub mod watch;

pub use access::Access;
pub use attached::adapt;
pub use broker_logs::{BrokerLogError, with_broker_logs};
pub use clusters::{Author, Clusters, ClustersError, ResolveContext};
pub use command_line::{command_line, quoted};
pub use console::{Console, Phase};
pub use drivers::{check_files, driver, fetch, options, testbed_alone};
pub use execute::{Finished, RunError, run};
pub use follow::Follower;
pub use forming::{form, line};
pub use judge::{Calibration, CheckConfig, with_reason};
pub use judge_run::JudgeError;
pub use library::try_driver;
pub use masked::MaskError;
pub use offered::MachineClusters;
pub use overrides::Overrides;
pub use page_cache::first_screen::{LONG_HISTORY_BYTES, keep_first_screen};
pub use page_cache::paged::{Paged, PagedError};
pub use page_cache::windows::{windows, windows_so_far};
pub use perjury_app::{AppPlan, Point};
pub use perjury_cluster::drivers::kafka::DEFAULT_VERSION as KAFKA_VERSION;
pub use perjury_worker::workloads::{Description as WorkloadDescription, Workload};
pub use permissions::{acl_commands, denials};
pub use plan::{ClusterPlan, DRIVERS, RunPlan, Scenario};
pub use preflight::{too_few_brokers, warnings};
pub use promises::Promise;
pub use salvage::{RunEnd, salvage};
pub use scenarios::{NAMED_RUNS, NamedRun};
pub use settings::{CHECKS, Network, Settings};
pub use stop::Stop;
pub use survey::Survey;
pub use topics::topics_left;
pub use values::{Clients, Pair, Span};
