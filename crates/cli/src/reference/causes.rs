//! A page for each cause, their index, and the table of findings in real systems.

use super::{manual, prose, renew, table};
use perjury_checker::{Options, check};
use perjury_history::formats::Reading;
use perjury_report::catalogue::causes::{self, Cause, Example, Source};
use perjury_report::catalogue::published::Published;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;

/// An entry of `findings.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Seen {
    system: String,
    versions: String,
    defect: String,
    cause: Option<String>,
    title: Option<String>,
    #[serde(default)]
    allowed: bool,
    #[serde(default)]
    upstream: String,
    #[serde(default)]
    details: String,
    command: Option<String>,
}

impl Seen {
    fn all() -> Vec<Seen> {
        let mut file: BTreeMap<String, Vec<Seen>> =
            toml::from_str(include_str!("findings.toml")).unwrap();
        file.remove("finding").unwrap()
    }

    fn link(&self) -> String {
        if let Some(cause) = &self.cause {
            return format!("causes/{cause}.md");
        }
        let mut anchor = self.title.as_ref().unwrap().to_lowercase().replace(' ', "-");
        anchor.retain(|sign| sign.is_alphanumeric() || sign == '-');
        format!("other-findings.md#{anchor}")
    }

    fn paragraphs(&self) -> String {
        let Seen { system, versions, defect, upstream, details, .. } = self;
        let standing = match self.allowed {
            true => "That breaks no promise.".to_owned(),
            false => format!("Upstream: {upstream}."),
        };
        let lead = format!("**{system} {versions}.** {defect} {standing}");
        let command = self.command.as_ref().map(|line| format!("```sh\n{line}\n```"));
        let parts = [lead, details.clone()].into_iter().chain(command);
        parts.filter(|part| !part.is_empty()).map(|part| part + "\n\n").collect()
    }
}

/// What the checker says of this cause in a stored history.
fn recorded_example(cause: &str, recording: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(recording);
    let scratch = tempfile::tempdir().unwrap();
    let (history, _) = perjury_formats::read(&[path], Reading::default(), scratch.path()).unwrap();
    let report = check(&history, &Options::default());
    let finding = report.findings.iter().find(|one| one.cause.as_deref() == Some(cause));
    let finding = finding.unwrap_or_else(|| panic!("{recording} does not prove {cause}"));
    let cluster = &history.header.cluster;
    let place = match (cluster["bugs"][0].as_str(), history.header.versions.get("kafka")) {
        (Some(bug), _) => format!("the embedded cluster with `--bug {bug}`"),
        (None, Some(version)) => format!("Apache Kafka {}", version.as_str().unwrap()),
        (None, None) => "the embedded cluster".to_owned(),
    };
    let anomalies = [&finding.anomaly].into_iter().chain(&finding.explains);
    let anomalies =
        anomalies.map(|name| format!("[`{name}`](../anomalies.md#{})", name.to_lowercase()));
    let steps =
        finding.chain.iter().zip(1..).map(|(step, n)| format!("{n}. {}\n", prose(&step.text)));
    format!(
        "This is from the report of a run on {place}, where the cause appeared as {}.\n\n{}\n\n{}\n",
        Vec::from_iter(anomalies).join(", "),
        prose(&finding.why),
        String::from_iter(steps)
    )
}

fn page(cause: &Cause, seen: &[Seen]) -> String {
    let mut text = format!("In short: {}.\n\n", prose(cause.brief));
    if let Source::Library { evidence, .. } = cause.source {
        text += &format!(
            "[The proxy](../client-libraries.md#whose-bug-is-it) proves it: {evidence}.\n\n"
        );
    }
    let example = match cause.example {
        Example::Recorded(recording) => recorded_example(cause.name, recording),
        Example::Told(example) => prose(example),
    };
    let mut remedy = prose(&cause.remedy.to_string());
    if let Some(Published { link, .. }) = cause.published() {
        remedy = remedy.replace(link, &format!("<{link}>"));
    }
    let (harm, example) = (prose(cause.harm), example.trim_end());
    text += &format!("## Harm\n\n{harm}\n\n## Example\n\n{example}\n\n## Remedy\n\n{remedy}\n\n");
    let seen = seen.iter().filter(|one| one.cause.as_deref() == Some(cause.name));
    match String::from_iter(seen.map(Seen::paragraphs)) {
        none if none.is_empty() => text,
        seen => format!("{text}## Seen in real systems\n\n{seen}"),
    }
}

fn index() -> String {
    let mut text = "A finding is named after its cause, if its history [proves one](verdicts.md#causes). `--known` and `perjury explain` \
                    accept these names.\n\n"
        .to_owned();
    let headings = ["In clusters", "In client libraries", "In applications"];
    let mut groups = headings.map(|_| BTreeMap::new());
    for cause in causes::ALL {
        let group = match cause.source {
            Source::Cluster { .. } => 0,
            Source::Library { .. } => 1,
            Source::Application => 2,
        };
        groups[group].insert(cause.name, cause);
    }
    for (heading, group) in headings.into_iter().zip(groups) {
        let rows = group.into_iter().map(|(name, cause)| {
            let bug = cause.published().map(|bug| format!("[published]({})", bug.link));
            let what = prose(cause.brief);
            [format!("[`{name}`](causes/{name}.md)"), what, bug.unwrap_or_default()]
        });
        text +=
            &format!("## {heading}\n\n{}", table(["cause", "what happened", "known bug"], rows));
    }
    text
}

fn findings(seen: &[Seen]) -> String {
    let rows = seen.iter().filter(|one| !one.allowed).map(|one| {
        let defect = format!("[{}]({})", one.defect, one.link());
        [one.system.clone(), one.versions.clone(), defect, one.upstream.clone()]
    });
    let lead = "Each link leads to the details and, in most cases, to a command that found the defect. \
          [Benchmarks](benchmarks.md#audits) says how often an audit finds the bugs in Kafka, and which of them were known during \
          development.";
    format!("{lead}\n\n{}", table(["system", "version", "defect", "upstream"], rows))
}

fn other_findings(seen: &[Seen]) -> String {
    let section = |one: &Seen| Some(format!("## {}\n\n{}", one.title.as_ref()?, one.paragraphs()));
    let lead = "For these [findings](findings.md), Perjury's report proves no cause. The explanations on this page come from reading the \
          brokers' logs, their segments and the source code.";
    format!("{lead}\n\n{}", String::from_iter(seen.iter().filter_map(section)))
}

#[test]
fn every_cause_has_its_page() {
    let (seen, folder) = (Seen::all(), manual().join("causes"));
    std::fs::create_dir_all(&folder).unwrap();
    let mut pages = vec![
        ("causes.md".to_owned(), "Causes", index()),
        ("findings.md".to_owned(), "Findings in real systems", findings(&seen)),
        (
            "other-findings.md".to_owned(),
            "Findings that Perjury does not explain by itself",
            other_findings(&seen),
        ),
    ];
    for cause in causes::ALL {
        pages.push((format!("causes/{}.md", cause.name), cause.name, page(cause, &seen)));
    }
    pages.retain(|(file, title, text)| renew(file, title, text));
    let stale = Vec::from_iter(pages.into_iter().map(|(file, ..)| file));
    assert!(stale.is_empty(), "{stale:?} were stale and are written anew: look at the difference");
    assert_eq!(
        folder.read_dir().unwrap().count(),
        causes::ALL.len(),
        "a page has outlived its cause"
    );
}
