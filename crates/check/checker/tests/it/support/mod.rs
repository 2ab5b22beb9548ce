//! What the tests of this crate share: the corpus, and a builder of small histories.

use perjury_checker::{Contract, Options, Report, check};
use perjury_history::{Event, History, HistoryBuilder, formats};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

/// The model-labelled expectation next to a history.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Expected {
    /// The verdict under the Kafka contract.
    pub(crate) verdict: String,
    /// Every anomaly with its count.
    #[serde(default)]
    pub(crate) anomalies: BTreeMap<String, u64>,
    /// Reason codes, where they matter.
    pub(crate) reasons: Option<Vec<String>>,
    /// The causes that its report must prove, that of the worst finding first, if the history has evidence of them.
    pub(crate) causes: Option<Vec<String>>,
    /// What Jepsen's contract says, where it is decided.
    pub(crate) jepsen: Option<Jepsen>,
    /// The anomalies that this history nearly shows: none of them is a violation in it.
    #[serde(default)]
    pub(crate) near: Vec<String>,
    /// The consistency models that its transactions must satisfy, where these are not the strictest.
    pub(crate) models: Option<Vec<String>>,
    /// The reason for the expectation.
    pub(crate) because: String,
}

/// The judgement under the Jepsen contract.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Jepsen {
    /// The verdict.
    pub(crate) verdict: String,
    /// The bad error types.
    pub(crate) bad: Vec<String>,
}

/// One history of the corpus.
pub(crate) struct Case {
    /// Its path below the corpus, without extension.
    pub(crate) name: String,
    /// Where it is.
    pub(crate) path: PathBuf,
    /// The model-labelled expectation.
    pub(crate) expected: Expected,
}

impl Case {
    /// The options for this history.
    pub(crate) fn options(&self) -> Options {
        let mut options = Options::default();
        if let Some(models) = &self.expected.models {
            options.consistency_models.clone_from(models);
        }
        options
    }

    /// The history and its report under the Kafka contract, which must not depend on the number of threads.
    pub(crate) fn judged(&self) -> (History, Report) {
        let history = read(&self.path);
        // Many tests go through the whole corpus.
        static REPORTS: Mutex<BTreeMap<String, Arc<OnceLock<Report>>>> =
            Mutex::new(BTreeMap::new());
        let own =
            Arc::clone(REPORTS.lock().expect("no panic").entry(self.name.clone()).or_default());
        let report = own.get_or_init(|| with(&history, &self.options())).clone();
        (history, report)
    }
}

/// The whole corpus by name, except the files that no reader accepts: the history crate tests its readers with those.
pub(crate) fn corpus() -> Vec<Case> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../histories");
    let mut cases = Vec::new();
    let mut folders = vec![root.clone()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).expect("the corpus is readable") {
            let path = entry.expect("the corpus is readable").path();
            if path.ends_with("malformed") {
                continue;
            } else if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|e| e == "jsonl" || e == "edn" || e == "log") {
                let beside = path.with_extension("expected.json");
                let text = std::fs::read_to_string(&beside)
                    .unwrap_or_else(|e| panic!("{}: {e}", beside.display()));
                let expected = serde_json::from_str(&text)
                    .unwrap_or_else(|e| panic!("{}: {e}", beside.display()));
                let inside = path.strip_prefix(&root).expect("below the corpus").with_extension("");
                let name = inside.to_string_lossy().replace('\\', "/");
                cases.push(Case { name, path, expected });
            }
        }
    }
    cases.sort_by(|a, b| a.name.cmp(&b.name));
    cases
}

/// The cases that have a snapshot in this module, and one more for each anomaly, cause, legal move and reason that none of them shows.
pub(crate) fn to_snapshot(module: &str, mut cases: Vec<Case>) -> Vec<Case> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/snapshots");
    let has_one = |case: &Case| {
        folder.join(format!("it__{module}__{}.snap", case.name.replace('/', "__"))).exists()
    };
    cases.sort_by_cached_key(|case| !has_one(case));
    let mut shown = BTreeSet::new();
    cases.retain(|case| {
        let (report, before) = (case.judged().1, shown.len());
        // A text tells its worst anomaly in full, and may only name the others.
        shown.extend(report.worst().map(|(name, _)| ("worst", name.to_owned())));
        for (name, anomaly) in report.anomalies {
            let moves =
                perjury_spec::moves::ALL.iter().filter(|one| anomaly.rule.contains(one.what));
            shown.extend(moves.map(|one| ("move", one.what.to_owned())));
            shown.insert((if anomaly.violations > 0 { "violation" } else { "legal" }, name));
        }
        shown.extend(report.findings.into_iter().filter_map(|one| Some(("cause", one.cause?))));
        shown.extend(report.reasons.into_iter().map(|reason| ("reason", reason)));
        shown.len() > before || has_one(case)
    });
    cases
}

/// Reads a history of the corpus.
pub(crate) fn read(path: &Path) -> History {
    let bytes = std::fs::read(path).expect("the corpus is readable");
    formats::read_any(bytes.as_slice(), &path.display().to_string(), None)
        .unwrap_or_else(|e| panic!("{e}"))
}

/// A history of these events, with the header of another.
pub(crate) fn rebuild(like: &History, events: &[Event]) -> History {
    let mut builder = HistoryBuilder::new(like.header.clone());
    events.iter().for_each(|event| builder.push(event));
    builder.finish()
}

/// The report under the Kafka contract, which must not depend on the number of threads.
pub(crate) fn judge(history: &History) -> Report {
    under(history, Contract::Kafka)
}

/// The report under a contract, which must not depend on the number of threads.
pub(crate) fn under(history: &History, contract: Contract) -> Report {
    with(history, &Options { contract, ..Options::default() })
}

/// The report with these options, which must not depend on the number of threads.
pub(crate) fn with(history: &History, options: &Options) -> Report {
    let by = |threads| check(history, &Options { threads, ..options.clone() });
    let one = by(1);
    for threads in [2, 8] {
        let many = by(threads);
        assert_eq!(bytes(&one), bytes(&many), "{threads} threads give another report");
    }
    one
}

/// A report as its JSON text.
pub(crate) fn bytes(report: &Report) -> String {
    serde_json::to_string_pretty(report).expect("a report is JSON")
}

/// Every anomaly with its count.
pub(crate) fn found(report: &Report) -> BTreeMap<String, u64> {
    report.anomalies.iter().map(|(name, a)| (name.clone(), a.count)).collect()
}
