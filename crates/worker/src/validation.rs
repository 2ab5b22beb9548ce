//! The plans that cannot run, each with the option that is at fault.

use crate::plan::{ClientSettings, Inherited, TransactionMix, WorkerPlan, Workload};
use crate::schedule;
use perjury_history::Acks;

impl WorkerPlan {
    /// Validates the plan.
    ///
    /// # Errors
    /// A message with the invalid setting and its range.
    pub fn validate(&self) -> Result<(), String> {
        let TransactionMix { steps_max, abort_one_in, crash_one_in } = self.transaction_mix;
        let checks = [
            (
                steps_max.min(abort_one_in).min(crash_one_in) == 0,
                "the numbers in transaction_mix must be at least 1",
            ),
            (self.concurrency == 0, "--concurrency must be at least 1"),
            (self.concurrency > 1000, "--concurrency must be at most 1000 on one machine"),
            (
                !(self.rate > 0.0 && self.rate <= 1e6),
                "--rate must be above 0 and at most 1000000 operations per second",
            ),
            (!(0.0..=1.0).contains(&self.poll_ratio), "--poll-ratio must be between 0 and 1"),
            (
                self.key_dist.is_some() && self.workload == Workload::Compacted,
                "--key-dist cannot be used with the workload compacted, where record keys decide the partition",
            ),
            (
                self.transactions && (self.workload != Workload::Compacted || self.concurrency < 3),
                "--transactions works only with --workload compacted and at least 3 clients",
            ),
            (
                self.workload == Workload::Share && self.client.library.is_none(),
                "the workload share needs a share consumer: give --client java",
            ),
            (
                self.workload == Workload::Share && self.concurrency < 4,
                "the workload share needs a --concurrency of at least 4",
            ),
            (!(1..=10_000).contains(&self.burst), "--burst must be between 1 and 10000 records"),
            (self.client.record_size > 900_000, "--record-size must be at most 900000 bytes"),
            (self.time_limit_ms < 1000, "--time-limit must be at least 1s"),
            (self.topic.partitions < 1, "--partitions must be at least 1"),
            (self.topic.partitions > 10_000, "--partitions must be at most 10000"),
            (self.topic.replication_factor < 1, "--replication-factor must be at least 1"),
            (
                self.topic.min_insync_replicas > self.topic.replication_factor
                    && self.topic.sets(Inherited::MinInsyncReplicas)
                    && self.topic.sets(Inherited::ReplicationFactor),
                "min.insync.replicas cannot exceed the replication factor",
            ),
            (
                self.client.idempotence && self.client.acks != Acks::All,
                "idempotence needs acks=all: give --acks all or --idempotence false",
            ),
            (
                self.has_transactions()
                    && !(self.client.idempotence && self.client.acks == Acks::All),
                "transactions need acks=all and idempotence: leave --acks and --idempotence out, or choose another \
                 --workload",
            ),
            (
                !(6_000..=900_000).contains(&self.transaction_timeout_ms),
                "transaction_timeout_ms must be between 6000 (a request may take 5 s) and 900000 (the most that brokers allow)",
            ),
        ];
        match checks
            .iter()
            .chain(&self.checks_of_records())
            .chain(&self.checks_of_members())
            .chain(&self.checks_of_admin())
            .chain(&self.checks_of_epochs())
            .find(|(bad, _)| *bad)
        {
            Some((_, message)) => Err((*message).into()),
            None => schedule::validate(self),
        }
    }

    fn checks_of_admin(&self) -> [(bool, &'static str); 2] {
        let is_admin = self.workload == Workload::Admin;
        [
            (
                // rdkafka's admin client never asks for a token.
                is_admin && crate::properties::uses_tokens(self.client.properties.expose()),
                "the workload admin does not support OAUTHBEARER: choose another --workload, or another sasl.mechanism",
            ),
            (
                self.destructive_admin && !is_admin,
                "--destructive-admin works only with --workload admin",
            ),
        ]
    }

    fn checks_of_epochs(&self) -> [(bool, &'static str); 2] {
        [
            (
                self.producer_epoch.is_some() && !self.workload.is_transactional(),
                "--producer-epoch works only with --workload txn, exactly-once or fencing",
            ),
            (
                self.producer_epoch.is_some_and(|epoch| !(2..i16::MAX).contains(&epoch)),
                "--producer-epoch must be between 2 and 32766",
            ),
        ]
    }

    fn checks_of_members(&self) -> [(bool, &'static str); 4] {
        let ClientSettings { mixed_protocols, member_size, library, properties, .. } = &self.client;
        let has = |name| properties.expose().contains_key(name);
        [
            (
                (*mixed_protocols || member_size.is_some())
                    && (self.workload != Workload::Group || library.is_some()),
                "--mixed-protocols and --member-size work only with --workload group and librdkafka",
            ),
            (
                *mixed_protocols && has("group.protocol"),
                "--mixed-protocols chooses group.protocol: give only one of them",
            ),
            (
                member_size.is_some() && has("client.rack"),
                "--member-size sets client.rack: give only one of them",
            ),
            (
                member_size.is_some_and(|size| size > 32_000),
                "--member-size must be at most 32000 bytes",
            ),
        ]
    }

    fn checks_of_records(&self) -> [(bool, &'static str); 3] {
        let (is_varied, is_compacted) =
            (self.client.varied_records, self.workload == Workload::Compacted);
        [
            (
                is_varied && is_compacted,
                "--varied-records does not work with the workload compacted, whose records need their keys",
            ),
            (
                is_varied && self.client.library.is_some(),
                "--varied-records works only with librdkafka, since drivers carry text",
            ),
            (
                self.topic.is_tiered() && is_compacted,
                "Kafka does not support tiered storage for compacted topics",
            ),
        ]
    }
}
