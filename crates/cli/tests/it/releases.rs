//! What earlier releases wrote still opens. Each folder of `tests/releases` is one release; `cargo xtask release` adds the next.

mod builds;
mod migration;

use crate::support::service::Service;
use crate::support::{binary, ended, latest, perjury, stderr, stdout, turn};
use perjury_cluster::ProcessIdentity;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// A release, with one of its archives unpacked.
struct Release {
    folder: PathBuf,
    copy: tempfile::TempDir,
}

/// The visible entries of a folder, without links; none if there is no such folder.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut all: Vec<PathBuf> =
        all.filter(|p| !p.is_symlink() && !name(p).starts_with('.')).collect();
    all.sort();
    all
}

fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn json_in(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// What the command prints as JSON.
fn json_of(args: &[&str]) -> Value {
    let output = perjury(args);
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{args:?}: {}", stderr(&output)))
}

/// Every release, the oldest first.
fn releases(archive: &str) -> Vec<Release> {
    let unpack = |folder: PathBuf| {
        let copy = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(folder.join(format!("{archive}.tar.gz"))).arg("--no-same-owner");
        assert!(tar.current_dir(copy.path()).status().unwrap().success());
        Release { folder, copy }
    };
    let folders = entries(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases"));
    assert!(folders.len() >= 6, "{folders:?}");
    folders.into_iter().map(unpack).collect()
}

impl Release {
    fn store(&self) -> PathBuf {
        self.copy.path().join("store")
    }

    /// The run directories, by their ids.
    fn runs(&self) -> BTreeMap<String, PathBuf> {
        let runs = entries(&self.store()).into_iter().flat_map(|name| entries(&name));
        let runs: BTreeMap<_, _> = runs
            .map(|run| (text(run.strip_prefix(self.store()).unwrap()).to_owned(), run))
            .collect();
        assert!(runs.len() >= 6, "{runs:?}");
        runs
    }

    /// The first run of this name.
    fn run(&self, name: &str) -> PathBuf {
        entries(&self.store().join(name)).remove(0)
    }

    fn campaigns(&self) -> Vec<PathBuf> {
        entries(&self.store().join(".campaigns"))
            .into_iter()
            .filter(|path| path.is_dir() && name(path) != "gone")
            .collect()
    }

    /// Runs a command on a machine that has the release's named clusters.
    fn perjury(&self, args: &[&str]) -> Output {
        let clusters = Some(self.copy.path().join("clusters.toml")).filter(|file| file.exists());
        ended(binary().envs(clusters.map(|file| ("PERJURY_CLUSTERS", file))).args(args))
    }

    /// Serves the store, with a new token for reading.
    fn served(&self, options: &[&str], log: &Path) -> Service {
        let store = self.store();
        let token = stdout(&perjury(&[
            "token",
            "create",
            "new",
            "--role",
            "read",
            "--store",
            text(&store),
        ]));
        let mut service = Service::logging(&store, options, fs::File::create(log).unwrap().into());
        service.login_url = service.at(&format!("/login?token={}", token.trim()));
        service
    }

    /// What a command prints about the store. It must succeed without a warning.
    fn says(&self, args: &[&str]) -> String {
        let output = self.perjury(&[args, &["--store", text(&self.store())]].concat());
        assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(0), ""), "{args:?}");
        stdout(&output)
    }
}

/// An audit plans each run after the one before, so its plan file lists none.
fn is_audit(campaign: &Path) -> bool {
    name(campaign).starts_with("audit-")
}

fn runs_of(campaign: &Path) -> usize {
    json_in(&campaign.join("campaign.json"))["runs"].as_array().unwrap().len()
}

/// The names of the anomalies that broke a promise.
fn violations(report: &Value) -> BTreeSet<&str> {
    let anomalies = report["anomalies"].as_object().unwrap().iter();
    anomalies
        .filter(|(_, a)| a["judgement"] == "violation")
        .map(|(name, _)| name.as_str())
        .collect()
}

/// Whether `new` has every field of `old`, with the same value.
fn holds(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (_, Value::Object(old)) => old.iter().all(|(name, value)| holds(&new[name], value)),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| holds(new, old))
        }
        _ => new == old,
    }
}

#[test]
fn stores_are_listed_with_their_findings() {
    for release in releases("store") {
        let listed: Vec<Value> =
            serde_json::from_str(&release.says(&["runs", "--output=json"])).unwrap();
        let (findings, known) = (release.says(&["findings"]), release.copy.path().join("known"));
        fs::write(&known, &findings).unwrap();
        for (id, run) in release.runs() {
            let (line, report) =
                (listed.iter().find(|l| l["id"] == id).unwrap(), json_in(&run.join("report.json")));
            assert_eq!((&line["status"], &line["problem"]), (&json!("complete"), &Value::Null));
            assert_eq!(line["verdict"], report["verdict"], "{id}");
            if report["verdict"] == "invalid" {
                let worst = line["findings"][0]["anomaly"].as_str().unwrap();
                assert!(violations(&report).contains(worst), "{line}");
                // A finding of several runs names only the last.
                let signature = format!(" {} ", line["findings"][0]["signature"].as_str().unwrap());
                let is_shared =
                    |entry: &&str| entry.contains(&signature) && !entry.contains("in 1 of");
                let entry = findings.lines().find(|entry| entry.contains(&id));
                let entry = entry.or(findings.lines().find(is_shared)).expect(&findings);
                let of_application = format!("app:{} ", line["name"].as_str().unwrap());
                // A finding that is fixed is commented out, so that it fails a check again.
                let is_fixed = entry.contains("# fixed") || entry.contains("# gone");
                assert_eq!(entry.starts_with("# "), is_fixed, "{entry}");
                assert_eq!(
                    entry.trim_start_matches("# ").starts_with(&of_application),
                    line["workload"] == "application",
                    "{entry}"
                );
                let again = perjury(&["check", text(&run), "--known", text(&known)]);
                let said = stderr(&again);
                // A line for a kind of cluster also matches the named clusters of that kind.
                let kind = line["cluster"].as_str().and_then(|cluster| cluster.split(' ').next());
                let is_of_kind =
                    |other: &str| other.split(' ').next() == kind && other.contains(&signature);
                let is_known = !is_fixed || findings.lines().any(is_of_kind);
                assert_eq!(said.starts_with("known "), is_known, "{id}: {said}");
            }
        }
        let stored = |file: &str| release.store().join(file).exists();
        if stored(".findings.json") {
            assert!(findings.contains("# reported") && findings.contains("https://"), "{findings}");
        }
        if stored(".access/tokens.json") {
            assert!(release.says(&["token", "list"]).contains("ci\tread"));
        }
        let campaigns = release.says(&["campaign", "list"]);
        let is_waiting = ["queued\t0 of 2", "paused\t0 of 1", "incomplete\t1 of 1"]
            .iter()
            .any(|it| campaigns.contains(it));
        assert!(campaigns.contains("done\t2 of 2") && is_waiting, "{campaigns}");
        let listed: Vec<Value> =
            serde_json::from_str(&release.says(&["campaign", "list", "-o", "json"])).unwrap();
        assert!(
            listed
                .iter()
                .map(|one| one["id"].as_str())
                .eq(campaigns.lines().map(|line| line.split('\t').next()))
        );
    }
}

#[test]
fn histories_keep_their_verdicts_and_bundles_verify() {
    for release in releases("store") {
        let parquet = (release.folder.join("invalid.parquet"), release.run("invalid"));
        let runs = release.runs().into_values().map(|run| (run.clone(), run));
        for (history, run) in runs.chain([parquet]) {
            let old = json_in(&run.join("report.json"));
            let new = json_of(&["check", "--output", "json", text(&history)]);
            for field in
                ["/verdict", "/events", "/coverage/faults_witnessed", "/coverage/final_read"]
            {
                assert_eq!(new.pointer(field), old.pointer(field), "{field} of {history:?}");
            }
            assert_eq!(violations(&new), violations(&old), "{history:?}");
        }
        let others =
            ["application.zip", "watch.zip", "protocol.zip"].map(|name| release.folder.join(name));
        for bundle in others
            .into_iter()
            .filter(|zip| zip.exists())
            .chain([release.folder.join("evidence.zip")])
        {
            let verified = perjury(&["verify", text(&bundle)]);
            assert_eq!(verified.status.code(), Some(0), "{}", stdout(&verified));
        }
        if let Ok(old) = fs::read_to_string(release.folder.join("records.csv")) {
            let new = release.copy.path().join("records.csv");
            perjury(&["check", text(&release.run("invalid")), "--csv", text(&new)]);
            assert_eq!(fs::read_to_string(new).unwrap(), old);
        }
    }
}

#[test]
fn audits_keep_their_scorecards() {
    // The first two releases had no audits.
    for release in &releases("store")[2..] {
        let card = json_of(&["audit", "--show", "-o", "json", "--store", text(&release.store())]);
        let mut old = json_in(&release.folder.join("scorecard.json"));
        // Only the process that made the audit knows its processor time.
        old.as_object_mut().unwrap().remove("cpu_ms");
        // Text for people may change.
        let rows = old.as_object_mut().unwrap().remove("rows").unwrap();
        assert_eq!(card["rows"].as_array().map(Vec::len), rows.as_array().map(Vec::len));
        old["answer"] = card["answer"].clone();
        if let Some(summary) = old.pointer_mut("/search/summary") {
            *summary = card["search"]["summary"].clone();
        }
        assert!(holds(&card, &old), "{card:#}");
        for (at, mut row) in rows.as_array().unwrap().iter().cloned().enumerate() {
            row["meaning"] = card["rows"][at]["meaning"].clone();
            // These releases counted any kill as a try for duplicates.
            if row["promise"] == "no-duplicates" {
                row["remark"] = card["rows"][at]["remark"].clone();
            }
            assert!(holds(&card["rows"][at], &row), "{card:#}");
        }
    }
}

#[test]
fn a_watch_that_was_killed_is_not_judged_by_an_early_read() {
    let release = &releases("store")[3];
    let path = release.run("watch").join("history.jsonl");
    let whole = fs::read_to_string(&path).unwrap();
    let lines = Vec::from_iter(whole.split_inclusive('\n'));
    let early = lines.iter().position(|line| line.contains(r#""f":"final-reads""#)).unwrap();
    fs::write(&path, lines[..=early].concat()).unwrap();
    assert_eq!(json_of(&["check", "-o", "json", text(&path)])["reasons"], json!(["interrupted"]));
}

#[test]
fn stores_are_served() {
    for release in releases("store") {
        // The server would execute the one that is queued.
        for campaign in release.campaigns() {
            release.says(&["campaign", "pause", name(&campaign)]);
        }
        let log = release.copy.path().join("log");
        let service = release.served(&[], &log);
        let get = |path: &str| {
            let (status, body) = service.get(&format!("/api/v1/{path}"));
            assert_eq!(status, 200, "{path} of {:?}: {body}", release.folder);
            body
        };
        assert_eq!(get("runs")["total"], release.runs().len());
        let grids = get("changes")["grids"].to_string();
        for run in
            get("runs")["runs"].as_array().unwrap().iter().filter(|run| run["name"] == "nightly")
        {
            // Releases up to 0.5.0 recorded only the version.
            let (_, version) = run["cluster"].as_str().unwrap().split_once(' ').unwrap();
            let provenance =
                release.store().join(run["id"].as_str().unwrap()).join("provenance.json");
            let build = if provenance.exists() {
                json_in(&provenance)["build"].take()
            } else {
                json!(version)
            };
            assert!(
                run["build"] == build && grids.contains(&format!("\"label\":{build}")),
                "{run}"
            );
        }
        for (id, run) in release.runs() {
            let (detail, report) = (get(&format!("runs/{id}")), json_in(&run.join("report.json")));
            assert_eq!(violations(&detail["report"]), violations(&report), "{id}");
            assert_eq!(detail["pinned"], run.join("pinned").exists(), "{id}");
            // Two sides have records, but no operations in time.
            let operations = if report["model"] == perjury_report::catalogue::files::SIDES_MODEL {
                &json!(0)
            } else {
                &report["operations"]
            };
            assert_eq!(&get(&format!("runs/{id}/timeline"))["operations"], operations, "{id}");
            let has_findings = get(&format!("findings?run={id}"))["findings"] != json!([]);
            assert_eq!(has_findings, report["verdict"] == "invalid", "{id}");
            // The pages know only the form of today's reports.
            let served = &detail["report"];
            assert_eq!(served["findings"][0]["judgement"] == "violation", has_findings, "{id}");
            assert!(!served["headline"].as_str().unwrap().contains(" witnessed, "), "{id}");
            for part in ["operations", "logs", "ticket", "files/report.json"] {
                get(&format!("runs/{id}/{part}"));
            }
        }
        for campaign in release.campaigns() {
            let shown = get(&format!("campaigns/{}", name(&campaign)));
            assert_eq!(shown["toml"], fs::read_to_string(campaign.join("plan.toml")).unwrap());
            assert_eq!(shown["counts"]["total"], runs_of(&campaign));
        }
        for calibration in entries(&release.store().join(".calibrations")) {
            let shown = get(&format!("calibrations/{}", name(&calibration)));
            assert!(holds(&shown, &json_in(&calibration.join("calibration.json"))), "{shown}");
        }
        // A trend also has the runs that were deleted.
        let gone = fs::read_to_string(release.store().join(".campaigns/gone/nightly.jsonl"));
        let gone = gone.unwrap_or_default().lines().filter(|line| !line.is_empty()).count();
        let nightly = entries(&release.store().join("nightly")).len() + gone;
        assert_eq!(get("trends?name=nightly")["points"].as_array().unwrap().len(), nightly);
        drop(service);
        assert_eq!(fs::read_to_string(log).unwrap(), "", "{:?}", release.folder);
    }
}

#[test]
fn plans_are_replayed() {
    let _turn = turn();
    for release in releases("store") {
        let store = release.store();
        for run in release.runs().values().filter(|run| run.join("plan.json").exists()) {
            let plan = json_of(&["replay", "--dry-run", text(run)]);
            assert!(holds(&plan, &json_in(&run.join("plan.json"))), "{run:?}: {plan}");
        }
        for campaign in release.campaigns().into_iter().filter(|campaign| !is_audit(campaign)) {
            let file = campaign.join("plan.toml");
            let plans: Value = stdout(&release.perjury(&[
                "campaign",
                "run",
                "--dry-run",
                text(&file),
                "--store",
                text(&store),
            ]))
            .parse()
            .unwrap();
            // Of an uploaded campaign, not all runs may have arrived.
            let planned = json_in(&campaign.join("campaign.json"))["shards"]["total_runs"].as_u64();
            let count = plans["runs"].as_array().unwrap().len() as u64;
            assert_eq!(count, planned.unwrap_or(runs_of(&campaign) as u64));
        }
        // An earlier one may be of a build with a bug.
        let old = entries(&store.join("nightly")).pop().unwrap();
        let replayed = release.perjury(&["replay", text(&old), "--store", text(&store)]);
        // On a busy machine so short a run may show too little.
        assert!(matches!(replayed.status.code(), Some(0 | 2)), "{}", stderr(&replayed));
        let new = latest(&store);
        assert_ne!(name(&new), name(&old));
        assert!(holds(&json_in(&new.join("plan.json")), &json_in(&old.join("plan.json"))));
        assert_eq!(json_in(&new.join("status.json"))["status"], "complete");
    }
}

#[test]
fn what_a_crashed_run_left_is_cleaned_up_and_a_line_that_is_not_understood_is_reported() {
    for release in releases("store") {
        let journal = release.run("valid").join("undo.jsonl");
        let doctor = || perjury(&["doctor", "--no-start", "--store", text(&release.store())]);
        // The release's own first entry, about a node that still runs on this machine.
        let written = fs::read_to_string(&journal).unwrap();
        let mut entry: Value = serde_json::from_str(written.lines().next().unwrap()).unwrap();
        let mut node = Command::new("sleep").arg("60").spawn().unwrap();
        entry["process"] = json!(ProcessIdentity::of(node.id()).unwrap());
        entry["boot"] = perjury_platform::processes::boot_id().into();
        fs::write(&journal, format!("{entry}\n")).unwrap();
        let said = stdout(&doctor());
        assert_eq!(node.wait().unwrap().signal(), Some(9), "{said}");
        assert!(said.contains("was started: killed"), "{said}");

        fs::write(&journal, format!("{written}{{\"seq\":99,\"action\":\"of-a-later-release\"}}\n"))
            .unwrap();
        let doubted = doctor();
        let line = format!("line {} of {}", written.lines().count() + 1, journal.display());
        assert!(stdout(&doubted).contains(&line), "{}", stdout(&doubted));
        assert_eq!(doubted.status.code(), Some(1));
    }
}

/// Today's verdict on a history of a corpus; `refused` if it cannot be read.
fn verdict(history: &Path, expected: &Value) -> &'static str {
    let mut args = vec!["check", text(history)];
    for model in expected["models"].as_array().into_iter().flatten() {
        args.extend(["--consistency-model", model.as_str().unwrap()]);
    }
    match perjury(&args).status.code() {
        Some(0) => "valid",
        Some(1) => "invalid",
        Some(2) => "unknown",
        _ => "refused",
    }
}

#[test]
fn corpora_keep_their_verdicts_unless_the_old_one_was_wrong() {
    let today = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories");
    let expectation = |history: &Path| json_in(&history.with_extension("expected.json"));
    for release in releases("histories") {
        let (corpus, mut changed) = (release.copy.path().join("histories"), BTreeSet::new());
        let files = entries(&corpus).into_iter().flat_map(|folder| entries(&folder));
        for file in files.filter(|file| !name(file).ends_with(".expected.json")) {
            let (path, old) = (file.strip_prefix(&corpus).unwrap(), expectation(&file));
            // The tests of today's corpus cover what is still in it.
            let is_kept = fs::read(today.join(path)).ok() == fs::read(&file).ok() && {
                let new = expectation(&today.join(path));
                (&new["verdict"], &new["models"]) == (&old["verdict"], &old["models"])
            };
            let new = if is_kept { continue } else { verdict(&file, &old) };
            if new != old["verdict"].as_str().unwrap_or("refused") {
                changed.insert(format!("{}\t{new}", path.display()));
            }
        }
        let listed = fs::read_to_string(release.folder.join("changed.tsv")).unwrap_or_default();
        let listed = listed.lines().filter(|line| !line.starts_with('#'));
        let listed = listed.map(|line| line.rsplit_once('\t').unwrap().0.to_owned());
        assert_eq!(changed, listed.collect(), "changed.tsv of {:?}", release.folder);
    }
}
