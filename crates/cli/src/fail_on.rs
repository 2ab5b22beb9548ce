//! `--fail-on`: damage that fails a command even where the configuration allows it.

use crate::style::counted;
use crate::{exit, output};
use perjury_checker::ledger::Fates;
use perjury_checker::{Report, Verdict};
use perjury_run::CHECKS;
use std::process::ExitCode;

/// What is not tolerated.
#[derive(Debug, clap::Args)]
pub(crate) struct FailOn {
    /// Exit with 1 after this damage, even if the configuration allows it. The verdict stays as it is.
    #[arg(long, value_name = "DAMAGE", value_delimiter = ',', help_heading = CHECKS)]
    fail_on: Vec<Damage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Damage {
    /// An acknowledged record is gone.
    Loss,
    /// An acknowledged record is in the log more than once.
    Duplicates,
}

impl FailOn {
    /// The exit code for a report that would otherwise end with this verdict.
    pub(crate) fn code(&self, verdict: Verdict, report: &Report) -> ExitCode {
        self.code_of(verdict, report.ledger.as_ref().map(|ledger| ledger.fates))
    }

    /// The exit code for records with these fates. If they decide it, stderr says why.
    pub(crate) fn code_of(&self, verdict: Verdict, fates: Option<Fates>) -> ExitCode {
        if self.fail_on.is_empty() {
            return exit::of(verdict);
        }
        let Some(fates) = fates else {
            output::to_stderr(
                "note    --fail-on has no effect: there is no ledger of Kafka records",
            );
            return exit::of(verdict);
        };
        let found = [
            (Damage::Loss, "loss", fates.lost, "lost"),
            (Damage::Duplicates, "duplicates", fates.duplicated, "duplicated"),
        ];
        let (names, counts): (Vec<&str>, Vec<String>) = found
            .into_iter()
            .filter(|(damage, _, n, _)| *n > 0 && self.fail_on.contains(damage))
            .map(|(_, name, n, how)| (name, format!("{} {how}", counted(n, "record"))))
            .unzip();
        if names.is_empty() {
            return exit::of(verdict);
        }
        output::to_stderr(&format!(
            "failed  {} (--fail-on {})",
            counts.join(", "),
            names.join(",")
        ));
        ExitCode::from(exit::INVALID)
    }
}
