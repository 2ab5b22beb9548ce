//! The options of workloads. The settings of a run and its plan both hold [`WorkloadOptions`], so a declaration here is all that an
//! option needs: it gives the option on the command line, the key in plans, the validation, the values that audits draw, and what
//! shrinking removes. `.github/CONTRIBUTING.md` has an example.

mod rules;

pub use rules::{ClusterFacts, Draw, On, Rules, require};

use crate::plan::{KeyDist, WorkerPlan, Workload};
use schemars::JsonSchema;
use serde::de::MapAccess;
use serde::{Deserialize, Serialize};

/// Defines [`WorkloadOptions`] from declarations of the form `name: Type = rules,`.
macro_rules! options {
    ($($(#[$attribute:meta])* $name:ident: $type:ty = $rules:expr,)*) => {
        /// The options of workloads. Each is absent unless it was given.
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema, clap::Args)]
        #[serde(default)]
        pub struct WorkloadOptions {
            $(
                $(#[$attribute])*
                #[arg(long, help_heading = "Clients")]
                #[serde(skip_serializing_if = "Option::is_none")]
                pub $name: Option<$type>,
            )*
        }

        impl WorkloadOptions {
            /// Each option's name in plans, with its rules.
            pub const DECLARED: &[Declared] = &[$(Declared {
                name: stringify!($name),
                rules: $rules,
                is_given: |options| options.$name.is_some(),
            }),*];

            /// Reads the value of the option with this name from a table. Returns false, and reads nothing, if there is no such option.
            ///
            /// # Errors
            /// The table's error, if the value is not one of that option.
            pub fn read<'de, A: MapAccess<'de>>(&mut self, name: &str, table: &mut A) -> Result<bool, A::Error> {
                match name {
                    $(stringify!($name) => self.$name = table.next_value()?,)*
                    _ => return Ok(false),
                }
                Ok(true)
            }

            /// These options without the flags that are switched off, which is how a plan holds them.
            #[must_use]
            pub fn in_force(&self) -> WorkloadOptions {
                let is_on = |value: &dyn std::any::Any| value.downcast_ref() != Some(&false);
                WorkloadOptions { $($name: self.$name.as_ref().filter(|value| is_on(*value)).cloned(),)* }
            }
        }
    };
}

options! {
    /// How each client spreads its sends over partitions: uniform, or exponential (a few hot ones that take turns)
    /// [default: uniform; exponential in transactions].
    #[arg(value_name = "DISTRIBUTION")]
    #[schemars(with = "Option<String>")]
    key_dist: KeyDist = Rules::NONE,

    /// Let every second client of the workload compacted write in transactions, and abort half of them.
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    transactions: bool = Rules::NONE.check(|plan, _| {
        require(plan.concurrency >= 3, "works only with --workload compacted and at least 3 clients")
    }),

    /// Let the workload admin also delete records up to the end of a log, shorten retention, reset and delete groups, and create topics again.
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    destructive_admin: bool = Rules::NONE,

    /// Let transactional ids begin at this producer epoch. After 32766 their coordinator has to hand out a new producer id.
    #[arg(value_name = "EPOCH")]
    producer_epoch: i16 = Rules::NONE.check(check_producer_epoch).draws(&[
        // An epoch rises with each new client, and under KIP-890 with each transaction. These reach the last one early and late in a round.
        Draw::of(&["32764", "32730"]).later().quarters(2),
    ]),

    /// Let the partitions of the topic begin at this offset. From 2147483648 on, an offset does not fit a signed integer of 32 bits.
    #[arg(value_name = "OFFSET")]
    first_offset: i64 = Rules::NONE.check(check_first_offset).also_in_watches().draws(&[
        // A hundred records later, an offset needs more than 31 bits, or more than 32.
        Draw::of(&["2147483548", "4294967196"]).later(),
    ]),
}

/// One option of [`WorkloadOptions`].
#[derive(Debug, Clone, Copy)]
pub struct Declared {
    /// Its name in plans.
    pub name: &'static str,
    /// Its validation, and its use in audits.
    pub rules: Rules,
    is_given: fn(&WorkloadOptions) -> bool,
}

impl WorkerPlan {
    /// Refuses an option that its workload does not take, or that cannot work on this cluster.
    ///
    /// # Errors
    /// A sentence that begins with the option.
    pub fn check_options(&self, cluster: &ClusterFacts<'_>) -> Result<(), String> {
        for option in WorkloadOptions::DECLARED.iter().filter(|one| (one.is_given)(&self.options)) {
            self.workload.check_option(option.name)?;
            (option.rules.check)(self, cluster)
                .map_err(|why| format!("--{} {why}", option.name.replace('_', "-")))?;
        }
        Ok(())
    }
}

fn check_producer_epoch(plan: &WorkerPlan, cluster: &ClusterFacts<'_>) -> Result<(), String> {
    require(
        cluster.can_move_coordinators,
        "writes to Kafka's transaction log and moves its leaders: give --cluster kafka with two nodes or more",
    )?;
    let is_possible = |epoch: i16| (2..i16::MAX).contains(&epoch);
    require(plan.options.producer_epoch.is_none_or(is_possible), "must be between 2 and 32766")
}

fn check_first_offset(plan: &WorkerPlan, cluster: &ClusterFacts<'_>) -> Result<(), String> {
    use Workload::{Admin, ExactlyOnce, Share};
    let storage =
        cluster.storage.ok_or("puts a segment into the brokers' folders: give --cluster kafka")?;
    // Pages and many readers of JSON hold no larger number exactly.
    let is_exact = |offset: i64| (0..=1 << 52).contains(&offset);
    require(plan.options.first_offset.is_none_or(is_exact), "must be between 0 and 2^52")?;
    require(!storage.has_several_dirs, "does not work with --log-dirs")?;
    require(!plan.topic.is_tiered(), "does not work with --tiered-storage")?;
    require(
        i64::from(plan.topic.replication_factor) >= i64::from(cluster.nodes),
        "needs a replica on every broker: raise --replication-factor",
    )?;
    require(
        !matches!(plan.workload, Admin | ExactlyOnce | Share),
        "does not work with --workload admin, exactly-once or share",
    )
}
