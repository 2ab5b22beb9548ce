//! The exit code of a watch: 0 means that it is safe to go on to the next cluster.

use crate::style::counted;
use crate::{exit, output};
use clap::ValueEnum;
use perjury_checker::{Report, Verdict};
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::catalogue::recovery::{STUCK_GROUP, STUCK_PRODUCER, STUCK_REPLICA};
use perjury_report::watched;
use perjury_run::CHECKS;
use perjury_run::watch::lost_offsets;
use std::process::ExitCode;

/// What a watch does not tolerate.
#[derive(Debug, clap::Args)]
pub(crate) struct Gate {
    /// Exit with 1 after this damage, even if the configuration allows it. What breaks a promise about records or offsets always does.
    #[arg(long, value_name = "DAMAGE", value_delimiter = ',', help_heading = CHECKS)]
    #[arg(default_value = "loss,unavailability,under-replication,settings")]
    fail_on: Vec<Damage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Damage {
    /// An acknowledged record or a committed offset is gone.
    Loss,
    /// An acknowledged record is in the log more than once.
    Duplicates,
    /// A broker logged a panic or an internal exception.
    Exceptions,
    /// At the end a partition takes no writes, or offsets or transactions cannot be committed.
    Unavailability,
    /// At the end a replica is not in sync.
    UnderReplication,
    /// A setting was changed so that it removes more records or promises less.
    Settings,
    /// None of these.
    None,
}

/// The anomalies that only say that the cluster has not recovered in time.
const STALLS: [(&str, Damage); 3] = [
    (STUCK_PRODUCER.name, Damage::Unavailability),
    (STUCK_GROUP.name, Damage::Unavailability),
    (STUCK_REPLICA.name, Damage::UnderReplication),
];

impl Damage {
    /// What a report has of it, as clauses.
    fn found(self, report: &Report) -> Vec<String> {
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let some =
            |n: u64, unit: &str, how: &str| (n > 0).then(|| format!("{} {how}", counted(n, unit)));
        match self {
            Damage::Loss => {
                let offsets = some(lost_offsets(report), "committed offset", "lost");
                some(fates.lost, "record", "lost").into_iter().chain(offsets).collect()
            }
            Damage::Duplicates => Vec::from_iter(some(fates.duplicated, "record", "duplicated")),
            Damage::Exceptions => {
                let logged = report.anomalies.get(BROKER_EXCEPTION.name).map_or(0, |all| all.count);
                Vec::from_iter(some(logged, "exception", "logged"))
            }
            Damage::Settings => {
                watched::weakened(&report.availability.faults).map(str::to_owned).collect()
            }
            Damage::Unavailability | Damage::UnderReplication | Damage::None => {
                let stalls = report.violations().filter(|(name, _)| STALLS.contains(&(name, self)));
                stalls.map(|(_, anomaly)| anomaly.title.clone()).collect()
            }
        }
    }
}

impl Gate {
    /// The exit code. If `--fail-on` decides it, stderr says why.
    pub(crate) fn code(&self, report: &Report, has_command_failed: bool) -> ExitCode {
        let mut has_failed = false;
        for damage in Damage::value_variants().iter().filter(|damage| self.fail_on.contains(damage))
        {
            if let (found @ [_, ..], Some(value)) =
                (&damage.found(report)[..], damage.to_possible_value())
            {
                output::to_stderr(&format!(
                    "failed  {} (--fail-on {})",
                    found.join(", "),
                    value.get_name()
                ));
                has_failed = true;
            }
        }
        let is_broken =
            report.violations().any(|(name, _)| STALLS.iter().all(|(stall, _)| *stall != name));
        exit::of(match report.verdict {
            _ if has_failed || is_broken => Verdict::Invalid,
            Verdict::Unknown => Verdict::Unknown,
            _ if has_command_failed || !report.reasons.is_empty() => Verdict::Unknown,
            _ => Verdict::Valid,
        })
    }
}
