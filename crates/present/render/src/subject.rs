//! What a ticket is about: one finding, with its title.

use super::{is_harmless, plain};
use perjury_report::catalogue;
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::catalogue::causes::{self, Source};
use perjury_report::finding::Finding;
use perjury_report::phrases::{self, OF_LOSS, proved, qualified};
use perjury_report::report::{Anomaly, Judgement, Report, Verdict};
use perjury_report::words;

/// Lists of tickets cut longer titles.
pub(crate) const TITLE_CHARS_MAX: usize = 79;

/// The anomaly that a ticket tells.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'r> {
    pub(crate) name: &'r str,
    pub(crate) anomaly: &'r Anomaly,
    /// The finding that it leads. Early reports have none, nor has what is allowed and has no proved cause.
    pub(crate) finding: Option<&'r Finding>,
}

impl<'r> Subject<'r> {
    /// The first finding; if no promise was broken, the first that is about lost or duplicated records.
    pub(crate) fn of(report: &'r Report) -> Option<Self> {
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let matters = |name: &str| {
            report.verdict == Verdict::Invalid
                || name == BROKER_EXCEPTION.name
                || fates.lost > 0 && OF_LOSS.contains(&name)
                || fates.duplicated > 0 && name == "duplicate"
        };
        let led = report.findings.iter().filter_map(|finding| {
            let anomaly = report.anomalies.get(&finding.anomaly)?;
            Some(Subject { name: &finding.anomaly, anomaly, finding: Some(finding) })
        });
        let others = report.by_severity().into_iter();
        let others = others.map(|(name, anomaly)| Subject { name, anomaly, finding: None });
        led.chain(others).find(|one| matters(one.name) && !is_harmless(one.anomaly))
    }
}

/// The name under which a store knows the finding that the ticket tells; `None` if no promise was broken and no record was lost or
/// duplicated.
pub fn signature(report: &Report) -> Option<&str> {
    match Subject::of(report) {
        Some(subject) => Some(subject.finding.map_or(subject.name, |finding| &finding.signature)),
        None => damage(report).map(|_| "records-lost-or-duplicated"),
    }
}

/// One line of less than 80 characters: the defect if its cause is proved. Otherwise what broke, and after which fault.
pub(crate) fn title(report: &Report) -> String {
    if report.is_of_application() {
        return shortened(super::application::title(report).as_ref().unwrap_or(&report.headline));
    }
    if let Some(finding) = report.findings.first().filter(|_| report.is_of_sequences()) {
        let whole = finding.why.trim_end_matches('.');
        let harm = whole.split(", in a sequence").next().filter(|_| shortened(whole) != whole);
        return shortened(harm.unwrap_or(whole));
    }
    let report = &*perjury_report::harm::first_only(report);
    let subject = Subject::of(report);
    let what = match subject {
        Some(Subject { name, finding: Some(one), .. }) if name == BROKER_EXCEPTION.name => {
            Some(one.why.trim_end_matches('.').to_owned())
        }
        Some(one) if report.verdict == Verdict::Invalid => {
            Some(counted(report, one.name, one.anomaly))
        }
        _ => damage(report),
    };
    let Some(what) = what else { return shortened(&report.headline) };
    let finding = subject.and_then(|one| one.finding);
    if let Some(title) = finding.and_then(|finding| super::library::title(finding, &what)) {
        return shortened(&title);
    }
    let violation = finding.filter(|finding| finding.judgement == Judgement::Violation);
    let cause = violation.and_then(|finding| causes::named(finding.cause.as_deref()?));
    if let Some(Source::Cluster { title, .. }) = cause.map(|cause| &cause.source) {
        return (*title).to_owned();
    }
    let what = if report.ledger.is_some() { words::capital(&what) } else { what };
    let Some((fault, cause)) = subject.and_then(|one| proved(report, one.name)) else {
        return shortened(&what);
    };
    let after = qualified(&what, &fault);
    let longer = [format!("{after}{cause}"), format!("{what}{cause}"), after];
    let fits = longer.into_iter().find(|title| title.chars().count() <= TITLE_CHARS_MAX);
    fits.map_or_else(|| shortened(&what), |title| plain(&title))
}

fn shortened(text: &str) -> String {
    let text = plain(text);
    if text.chars().count() <= TITLE_CHARS_MAX {
        return text;
    }
    let begin: String = text.chars().take(TITLE_CHARS_MAX - 2).collect();
    if let Some((whole, _)) = begin.rsplit_once(" · ").filter(|(whole, _)| whole.contains(" · "))
    {
        return whole.to_owned();
    }
    let words = begin.rsplit_once(' ').map_or(begin.as_str(), |(words, _)| words);
    format!("{} …", words.trim_end_matches([',', ' ', '·']))
}

/// "3 acknowledged records lost and 1 duplicated"; `None` if the ledger shows neither.
fn damage(report: &Report) -> Option<String> {
    let fates = report.ledger.as_ref()?.fates;
    Some(match (fates.lost, fates.duplicated) {
        (0, 0) => return None,
        (0, _) => phrases::duplicated(&fates),
        (_, 0) => phrases::lost(&fates),
        (_, twice) => format!("{} and {} duplicated", phrases::lost(&fates), words::count(twice)),
    })
}

/// "3 acknowledged records lost", in the vocabulary of the history's kind.
pub(crate) fn counted(report: &Report, name: &str, anomaly: &Anomaly) -> String {
    let Some(entry) = catalogue::entry(name) else { return anomaly.title.clone() };
    if report.contract.name == "invariant" {
        let value = anomaly.examples.first().and_then(|example| example.value.as_ref());
        return value.map_or_else(
            || entry.title.into(),
            |v| format!("{}: {}", entry.title, words::value(v)),
        );
    }
    phrases::counted(report, entry, anomaly)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_title_of_every_cause_fits() {
        for cause in causes::ALL {
            if let Source::Cluster { title, .. } = cause.source {
                assert!(title.len() <= TITLE_CHARS_MAX, "{}", cause.name);
            }
        }
    }
}
