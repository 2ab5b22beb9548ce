//! The exit code of a watch: 0 means that it is safe to go on to the next cluster.

use crate::exit::usage;
use crate::style::counted;
use crate::{exit, output};
use clap::ValueEnum;
use perjury_checker::{Report, Verdict};
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::catalogue::recovery::{
    STUCK_GROUP, STUCK_PRODUCER, STUCK_QUORUM, STUCK_REPLICA,
};
use perjury_report::watched;
use perjury_run::CHECKS;
use perjury_run::watch::lost_offsets;
use std::process::ExitCode;

/// What a watch does not tolerate.
#[derive(Debug, clap::Args)]
pub(crate) struct Gate {
    /// Also exit with 1 if this kind of damage occurs, even if the configuration allows it.
    ///
    /// By default, a watch fails on loss, unavailability, under-replication and settings.
    #[arg(long, value_name = "DAMAGE", value_delimiter = ',', help_heading = CHECKS)]
    fail_on: Vec<Damage>,
    /// Exit with 0 despite this kind of damage. A broken promise about records or offsets always fails a watch.
    #[arg(long, value_name = "DAMAGE", value_delimiter = ',', help_heading = CHECKS)]
    tolerate: Vec<Damage>,
}

/// What fails a watch unless it is tolerated.
const USUAL: [Damage; 4] =
    [Damage::Loss, Damage::Unavailability, Damage::UnderReplication, Damage::Settings];

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Damage {
    /// An acknowledged record or a committed offset is gone.
    Loss,
    /// An acknowledged record is in the log more than once.
    Duplicates,
    /// A broker logged a panic or an internal exception.
    Exceptions,
    /// At the end of the watch, a partition accepts no writes, offsets or transactions cannot be committed, or the controller quorum has no leader.
    Unavailability,
    /// At the end of the watch, a replica of any topic or a controller is not in sync.
    UnderReplication,
    /// A setting was changed in a way that removes more records, weakens a guarantee or lowers a limit.
    Settings,
    /// Perjury could not look for some kind of damage, for example for lack of ACLs. The exit code is then 2.
    Unwatched,
    /// Perjury saw no restart, outage or election while your command ran, so the watch shows nothing about them. The exit code is then 2.
    NoIncident,
    /// None of these.
    None,
}

/// The anomalies that only say that the cluster has not recovered in time.
const STALLS: [(&str, Damage); 4] = [
    (STUCK_QUORUM.name, Damage::Unavailability),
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
            Damage::Unavailability
            | Damage::UnderReplication
            | Damage::Unwatched
            | Damage::NoIncident
            | Damage::None => {
                let stalls = report.violations().filter(|(name, _)| STALLS.contains(&(name, self)));
                stalls.map(|(_, anomaly)| anomaly.title.clone()).collect()
            }
        }
    }
}

/// The names of these kinds, as an option takes them.
fn names(all: impl IntoIterator<Item = Damage>) -> String {
    let values = all.into_iter().filter_map(|damage| damage.to_possible_value());
    Vec::from_iter(values.map(|value| value.get_name().to_owned())).join(",")
}

impl Gate {
    fn fails_on(&self, damage: Damage) -> bool {
        self.fail_on.contains(&damage)
            || (USUAL.contains(&damage) && !self.tolerate.contains(&damage))
    }

    /// Refuses a contradiction. Call it before the watch begins.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let is_in_both =
            |damage: &&Damage| **damage != Damage::None && self.tolerate.contains(damage);
        if let Some(damage) = self.fail_on.iter().find(is_in_both) {
            return Err(usage(format!("--fail-on and --tolerate both name {}", names([*damage]))));
        }
        Ok(())
    }

    /// Whether the watch has looked at all that it had to. Otherwise stderr says what is missing.
    pub(crate) fn accepts(&self, unwatched: &[String]) -> bool {
        let is_tolerated = self.tolerate.contains(&Damage::Unwatched);
        let label = if is_tolerated { "note    tolerated:" } else { "unknown" };
        for part in unwatched {
            output::to_stderr(&format!("{label} not watched: {part} (unwatched)"));
        }
        is_tolerated || unwatched.is_empty()
    }

    /// Whether the watch of a command has seen it do something. It may have operated another cluster, or only have begun a rollout.
    pub(crate) fn accepts_incidents(&self, report: &Report) -> bool {
        let is_accepted =
            !report.availability.faults.is_empty() || self.tolerate.contains(&Damage::NoIncident);
        if !is_accepted {
            output::to_stderr(
                "unknown the command caused no restart, outage or election; if it is not meant to, give --tolerate no-incident",
            );
        }
        is_accepted
    }

    /// The exit code. If damage decides it, stderr says which.
    pub(crate) fn code(&self, report: &Report, is_incomplete: bool) -> ExitCode {
        let mut has_failed = false;
        for damage in Damage::value_variants().iter().copied() {
            let (found, name) = (damage.found(report).join(", "), names([damage]));
            if found.is_empty() {
                continue;
            } else if self.fails_on(damage) {
                let option = if USUAL.contains(&damage) { "" } else { "--fail-on " };
                output::to_stderr(&format!("failed  {found} ({option}{name})"));
                has_failed = true;
            } else if USUAL.contains(&damage) {
                output::to_stderr(&format!("note    tolerated: {found} ({name})"));
            }
        }
        let is_broken =
            report.violations().any(|(name, _)| STALLS.iter().all(|(stall, _)| *stall != name));
        exit::of(match report.verdict {
            _ if has_failed || is_broken => Verdict::Invalid,
            Verdict::Unknown => Verdict::Unknown,
            _ if is_incomplete || !report.reasons.is_empty() => Verdict::Unknown,
            _ => Verdict::Valid,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Watch {
        #[command(flatten)]
        gate: Gate,
    }

    fn gate(options: &str) -> Gate {
        Watch::parse_from(["watch"].into_iter().chain(options.split_whitespace())).gate
    }

    fn failing(options: &str) -> String {
        let gate = gate(options);
        names(
            Damage::value_variants()
                .iter()
                .copied()
                .filter(|it| *it != Damage::None && gate.fails_on(*it)),
        )
    }

    #[test]
    fn fail_on_adds_and_tolerate_takes_away() {
        assert_eq!(failing(""), "loss,unavailability,under-replication,settings");
        assert_eq!(failing("--fail-on loss"), failing(""));
        assert_eq!(
            failing("--fail-on duplicates"),
            "loss,duplicates,unavailability,under-replication,settings"
        );
        assert_eq!(failing("--tolerate settings,under-replication"), "loss,unavailability");
        assert!(gate("--fail-on loss --tolerate loss").check().is_err());
    }

    #[test]
    fn no_value_of_fail_on_takes_anything_away() {
        for added in Damage::value_variants() {
            let gate = gate(&format!("--fail-on {}", names([*added])));
            assert!(USUAL.into_iter().all(|usual| gate.fails_on(usual)), "{added:?}");
        }
    }
}
