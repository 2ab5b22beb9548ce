//! Findings that are known already: they do not fail a run.
//!
//! ```text
//! # cluster  finding
//! kafka      elected-out-of-sync   # reported, seen in 3 of 12 runs, https://bugs.example/7
//! ```

use crate::exit::usage;
use anyhow::Result;
use perjury_checker::{Judgement, Report, Verdict};
use perjury_report::catalogue::sequences::is_other_form;
use perjury_run::CHECKS;
use perjury_store::{RunSummary, Subject};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The placeholder for a cluster that a history does not name.
const NO_CLUSTER: &str = "-";

/// How a list names what was tested.
pub(crate) fn cluster_word(cluster: &str) -> String {
    word(if cluster.is_empty() { NO_CLUSTER } else { cluster })
}

/// A name as one word of a list. An imported history can have any name, and must not inject lines or comments.
pub(crate) fn word(name: &str) -> String {
    name.replace(|c: char| c.is_control() || is_separator(c) || matches!(c, '#' | '\u{feff}'), "_")
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | ';' | '"')
}

/// Which findings are known.
#[derive(Debug, clap::Args)]
pub(crate) struct KnownArgs {
    /// File of known findings, in the format that `perjury findings` prints. Only findings that are not in the file then cause exit code 1.
    #[arg(long = "known", value_name = "FILE", help_heading = CHECKS)]
    pub(crate) file: Option<PathBuf>,
}

/// Findings that are known, by cluster and signature.
#[derive(Debug, Default)]
pub(crate) struct Known(BTreeSet<(String, String)>);

impl KnownArgs {
    /// What the file says; without one, nothing is known.
    pub(crate) fn read(&self) -> Result<Known> {
        let Some(path) = &self.file else { return Ok(Known::default()) };
        let shown = path.display();
        let text = perjury_platform::text::read(path)
            .map_err(|e| usage(format!("--known: cannot read {shown}: {e}")))?;
        let mut known = BTreeSet::new();
        for (at, line) in text.lines().enumerate() {
            // Lists that were appended to one another have a byte-order mark each.
            let line = line.trim_start_matches('\u{feff}');
            // A spreadsheet saves the two columns with its separator, and may quote them.
            let words = line.split('#').next().unwrap_or_default().split(is_separator);
            let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
            match words.as_slice() {
                [] => {}
                [cluster, signature] => {
                    known.insert((cluster.to_lowercase(), signature.to_lowercase()));
                }
                _ => {
                    return Err(usage(format!(
                        "--known: line {} of {shown} is not a finding: give a cluster and a signature, such as \"kafka lost-write\", or put # before a title",
                        at + 1
                    )));
                }
            }
        }
        Ok(Known(known))
    }
}

impl Known {
    /// The verdict of a report. If all its violations are known, it is the one that it would have without them.
    pub(crate) fn of_report(&self, report: &Report, subject: &Subject) -> Verdict {
        let broken = report.findings.iter().filter(|f| f.judgement == Judgement::Violation);
        let signatures =
            Vec::from_iter(broken.map(|one| (one.signature.as_str(), &one.features[..])));
        self.judged(report.verdict, subject, &signatures, &report.reasons)
    }

    /// The verdict of a stored run, ignoring known findings, and those of librdkafka in place of the tested library.
    pub(crate) fn verdict(&self, run: &RunSummary) -> Option<Verdict> {
        let verdict = match run.verdict.as_deref()? {
            "valid" => Verdict::Valid,
            "invalid" if !run.only_stand_in_failed() => Verdict::Invalid,
            _ => Verdict::Unknown,
        };
        let broken = run.findings.iter().filter(|one| one.is_violation() && !one.is_of_stand_in);
        let signatures =
            Vec::from_iter(broken.map(|one| (one.signature.as_str(), &one.features[..])));
        Some(self.judged(verdict, &run.subject(), &signatures, &run.reasons))
    }

    /// Whether the list has this finding.
    pub(crate) fn has(&self, subject: &Subject, signature: &str) -> bool {
        self.has_defect(subject, signature, &[])
    }

    /// Whether the list has a finding with these features, in its shrunk or its unshrunk form.
    fn has_defect(&self, subject: &Subject, signature: &str, features: &[String]) -> bool {
        let names = [&*subject.name, subject.without_client(), &*subject.driver]
            .map(|name| cluster_word(name).to_lowercase());
        // Files that are checked without a name may be any of those in the list.
        let is_meant = |listed: &String| {
            names.contains(listed)
                || (subject.name.is_empty() && listed.starts_with(Subject::FILES))
        };
        let wanted = word(signature).to_lowercase();
        let is_it = |known: &String| *known == wanted || is_other_form(&wanted, features, known);
        self.0.iter().any(|(listed, known)| is_it(known) && is_meant(listed))
    }

    fn judged(
        &self,
        verdict: Verdict,
        subject: &Subject,
        broken: &[(&str, &[String])],
        reasons: &[String],
    ) -> Verdict {
        if self.0.is_empty() || verdict != Verdict::Invalid {
            return verdict;
        }
        let new = broken
            .iter()
            .filter(|(signature, features)| !self.has_defect(subject, signature, features));
        let new = Vec::from_iter(new.map(|(signature, _)| *signature));
        if broken.is_empty() || !new.is_empty() {
            crate::output::to_stderr(&format!("new     {}", new.join(", ")));
            return verdict;
        }
        let known = Vec::from_iter(broken.iter().map(|(signature, _)| *signature)).join(", ");
        if !reasons.is_empty() {
            let reasons = reasons.join(", ");
            crate::output::to_stderr(&format!("known   {known}; the rest is unknown: {reasons}"));
            return Verdict::Unknown;
        }
        crate::output::to_stderr(&format!("known   {known}; nothing new"));
        Verdict::Valid
    }
}
