//! The migration of a store: what it keeps, and what becomes of it when it is killed, repeated or impossible.

use super::{Release, entries, json_in, name, releases, text};
use crate::support::{binary, ended_if_started, left_out, perjury, stderr, stdout};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

const VERSION: &str = ".perjury-version";
const NOBODY: u32 = 65534;
const OLD_PLAN: &str =
    "name = 'old'\n[run]\nplan = { time_limit_ms = 20000, client = { poll_ms = 7 } }\n";

/// What the last release without a migration said of each sample: subject, signature, status, runs of all, and ticket.
const FINDINGS: [&[&str]; 6] = [
    &[
        "testbed duplicate open 1/1",
        "testbed inconsistent-offsets open 1/1",
        "testbed lost-write open 1/1",
    ],
    &[
        "testbed inconsistent-offsets open 1/1",
        "testbed lost-write open 1/1",
        "testbed retry-appended-again reported 1/1 https://tracker.example/1",
    ],
    &[
        "app:application commit-before-output open 1/1",
        "testbed lost-write reported 1/1 https://tracker.example/1",
        "testbed retry-appended-again open 1/1",
    ],
    &[
        "app:application commit-before-output open 1/1",
        "files:sides repeated-record reported 1/1 https://tracker.example/1",
        "testbed lost-write open 1/1",
        "testbed retry-appended-again open 1/1",
    ],
    &[
        "app:application commit-before-output fixed 1/1 https://tracker.example/2",
        "files:sides repeated-record reported 1/1 https://tracker.example/1",
        "testbed lost-write open 1/1",
        "testbed retry-appended-again open 2/2",
    ],
    &[
        "mybroker retry-appended-again fixed 3/9 https://tracker.example/1",
        "testbed aborted-record-is-returned-in-fetch-not-shrunk reported 1/1 https://tracker.example/2",
        "testbed retry-appended-again open 1/1",
    ],
];

type Files = BTreeMap<PathBuf, Vec<u8>>;

/// The files of a store, without its index and without what a killed writer leaves.
fn files(folder: &Path) -> Files {
    let mut all = Files::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let is_derived = [".index", ".migration.lock"].contains(&name(&path));
        if is_derived || name(&path).contains(".tmp") || path.is_symlink() {
            continue;
        }
        if path.is_dir() {
            all.append(&mut files(&path));
        } else {
            all.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    all
}

/// The paths at which two states differ.
fn changed(one: &Files, other: &Files) -> Vec<PathBuf> {
    let only_in_one = one.keys().filter(|path| !other.contains_key(*path));
    let differing = other.keys().filter(|path| one.get(*path) != other.get(*path));
    only_in_one.chain(differing).cloned().collect()
}

/// Gives these paths the content that they have in `state`.
fn restore(paths: &[PathBuf], state: &Files) {
    for path in paths {
        match state.get(path) {
            Some(content) => fs::write(path, content).unwrap(),
            None if path.exists() => fs::remove_file(path).unwrap(),
            None => {}
        }
    }
}

fn succeeds(program: &str, args: &[&str]) {
    assert!(Command::new(program).args(args).status().unwrap().success(), "{program} {args:?}");
}

/// The sample of 0.5.0, with something to do for every step: a run of 0.1.0 as a shrinking trial, plan files with the table `plan`,
/// and a calibration with `pace`. It has an audit and decisions of its own.
fn oldest_of_everything(timetables: usize) -> Release {
    let mut all = releases("store");
    let (release, run) = (all.swap_remove(4), all[0].run("valid"));
    let store = release.store();
    fs::rename(run.parent().unwrap(), store.join("valid-shrink")).unwrap();
    let campaign = release.campaigns().into_iter().find(|one| name(one).starts_with("nightly"));
    fs::write(campaign.unwrap().join("plan.toml"), OLD_PLAN).unwrap();
    fs::create_dir(store.join(".timetables")).unwrap();
    for at in 0..timetables {
        let timetable = json!({"name": format!("t{at}"), "toml": OLD_PLAN, "cron": "0 2 * * *", "paused": true, "skipped": 0});
        fs::write(store.join(format!(".timetables/t{at}.json")), timetable.to_string()).unwrap();
    }
    fs::rename(all[1].store().join(".calibrations"), store.join(".calibrations")).unwrap();
    let result = entries(&store.join(".calibrations")).remove(0).join("calibration.json");
    let renamed = fs::read_to_string(&result).unwrap().replace("\"time_scale\"", "\"pace\"");
    fs::write(result, renamed).unwrap();
    release
}

/// A command that opens the store, and writes nothing of its own.
fn opening(store: &Path) -> Command {
    let mut command = binary();
    command.args(["campaign", "list", "--store", text(store)]).stdout(Stdio::null());
    command
}

fn open(store: &Path) {
    assert!(opening(store).status().unwrap().success());
}

/// A store before and after its migration, and the files that this wrote, in their order.
fn migration(store: &Path) -> (Files, Files, Vec<PathBuf>) {
    let before = files(store);
    open(store);
    let after = files(store);
    let mut written = changed(&before, &after);
    // A file system's clock may give two files the same time.
    written
        .sort_by_key(|path| (path.metadata().unwrap().modified().unwrap(), name(path) == VERSION));
    assert_eq!(name(written.last().unwrap()), VERSION);
    (before, after, written)
}

#[test]
fn each_release_keeps_its_findings_and_its_runs_and_is_migrated_once() {
    for (release, expected) in releases("store").iter().zip(FINDINGS) {
        let (store, before) = (release.store(), files(&release.store()));
        let findings: Vec<Value> =
            serde_json::from_str(&release.says(&["findings", "-o", "json"])).unwrap();
        let mut lines = Vec::from_iter(findings.iter().map(|one| {
            let [cluster, signature, status, ticket] = ["cluster", "signature", "status", "ticket"]
                .map(|field| one[field].as_str().unwrap_or_default());
            let line =
                format!("{cluster} {signature} {status} {}/{} {ticket}", one["runs"], one["of"]);
            line.trim_end().to_owned()
        }));
        lines.sort();
        assert_eq!(lines, expected, "{:?}", release.folder);

        let after = files(&store);
        assert_eq!(after[&store.join(VERSION)], b"1\n");
        for path in changed(&before, &after) {
            let known = [VERSION, ".findings.json", "undo.jsonl", "result.json"];
            assert!(known.contains(&name(&path)) && after.contains_key(&path), "{path:?}");
        }
        if let Some(decisions) = after.get(&store.join(".findings.json")) {
            let decisions: Vec<Value> = serde_json::from_slice(decisions).unwrap();
            assert!(decisions.iter().all(|one| one["runs"][0].is_string()), "{decisions:?}");
        }
        release.says(&["reindex"]);
        assert_eq!(changed(&after, &files(&store)), [] as [PathBuf; 0]);
    }
}

#[test]
fn a_migration_that_ends_after_any_of_its_writes_is_finished_by_the_next() {
    let release = oldest_of_everything(1);
    let store = release.store();
    let (before, after, written) = migration(&store);
    let mut names = Vec::from_iter(written.iter().map(|path| name(path)));
    names.sort_unstable();
    let expected = ".findings.json .perjury-version calibration.json plan.toml provenance.json result.json t0.json undo.jsonl";
    assert_eq!(names.join(" "), expected);
    for done in 1..written.len() {
        restore(&written[done..], &before);
        open(&store);
        assert_eq!(changed(&after, &files(&store)), [] as [PathBuf; 0], "after {done} writes");
    }

    let plan = written.iter().find(|path| name(path) == "plan.toml").unwrap();
    let timetable = json_in(&store.join(".timetables/t0.json"));
    assert_eq!(timetable["toml"], fs::read_to_string(plan).unwrap());
    let planned: Value =
        release.says(&["campaign", "run", "--dry-run", text(plan)]).parse().unwrap();
    let plan = &planned["runs"][0]["plan"];
    assert_eq!((&plan["time_limit_ms"], &plan["client"]["poll_ms"]), (&json!(20000), &json!(7)));
}

#[test]
fn a_killed_migration_loses_nothing_and_several_at_once_agree() {
    let release = oldest_of_everything(30);
    let store = release.store();
    let (before, after, written) = migration(&store);
    let kill_after = |path: &PathBuf| {
        restore(&written, &before);
        let mut child = opening(&store).spawn().unwrap();
        while fs::read(path).ok().as_ref() != after.get(path) && child.try_wait().unwrap().is_none()
        {
            std::thread::yield_now();
        }
        child.kill().and_then(|()| child.wait()).unwrap();
        let left = files(&store);
        for path in changed(&before, &left) {
            assert!(left.get(&path) == after.get(&path), "{path:?} is neither old nor new");
        }
        open(&store);
        assert_eq!(changed(&after, &files(&store)), [] as [PathBuf; 0]);
        !left.contains_key(&store.join(VERSION))
    };
    // On a busy machine, the signal may come too late.
    assert!((0..50).any(|_| kill_after(&written[0])), "no kill came before the end");
    for moment in [3, written.len() / 2, written.len() - 2] {
        kill_after(&written[moment]);
    }

    restore(&written, &before);
    let children: [Child; 3] = std::array::from_fn(|_| opening(&store).spawn().unwrap());
    assert!(children.map(|mut child| child.wait().unwrap().success()).iter().all(|is_ok| *is_ok));
    assert_eq!(changed(&after, &files(&store)), [] as [PathBuf; 0]);
}

#[test]
fn damaged_files_stay_and_what_a_later_release_wrote_is_refused() {
    let release = oldest_of_everything(1);
    let store = release.store();
    let damaged = [".findings.json", ".timetables/t0.json", VERSION].map(|file| store.join(file));
    damaged.iter().for_each(|path| fs::write(path, "[{\"cluster\":").unwrap());
    assert_eq!(release.says(&["campaign", "list"]).lines().count(), 3);
    let left = damaged.map(|path| fs::read_to_string(path).unwrap());
    assert_eq!(left, ["[{\"cluster\":", "[{\"cluster\":", "1\n"]);

    let run = release.run("valid");
    for file in ["status.json", "plan.json"].map(|name| run.join(name)) {
        let mut later = json_in(&file);
        later["format"] = 2.into();
        fs::write(file, later.to_string()).unwrap();
    }
    let plan = release.copy.path().join("later.toml");
    fs::write(&plan, "format = 2\nname = 'a'").unwrap();
    let advice = "format 2, and this release reads formats up to 1; upgrade Perjury";
    assert!(release.says(&["runs", "-o", "json"]).contains(advice));
    let refusal = |args: &[&str]| {
        let refused = perjury(&[args, &["--store", text(&store)]].concat());
        assert_eq!(refused.status.code(), Some(254), "{args:?}: {}", stderr(&refused));
        stderr(&refused)
    };
    assert!(refusal(&["replay", "--dry-run", text(&run)]).contains(advice));
    assert!(refusal(&["campaign", "run", "--dry-run", text(&plan)]).contains(advice));

    fs::write(store.join(VERSION), "2\n").unwrap();
    let before = files(&store);
    for command in ["runs", "reindex", "token list"] {
        let said = refusal(&Vec::from_iter(command.split(' ')));
        assert!(said.contains("has version 2, and this release reads versions up to 1"), "{said}");
    }
    assert_eq!(changed(&before, &files(&store)), [] as [PathBuf; 0]);
}

#[test]
fn an_old_run_is_read_where_it_is_and_migrated_when_it_is_copied_into_a_store() {
    let all = releases("store");
    let (old, store) = (all[0].store(), all[5].store());
    fs::remove_dir_all(old.join(".campaigns")).unwrap();
    let (run, before) = (all[0].run("invalid"), files(&old));
    let made = perjury(&["evidence", text(&run), "-o", text(&all[0].copy.path().join("e.zip"))]);
    assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
    assert_eq!(changed(&before, &files(&old)), [] as [PathBuf; 0]);

    open(&store);
    fs::rename(old.join("invalid"), store.join("old-shrink")).unwrap();
    let listed: Value = all[5].says(&["runs", "old-shrink", "-o", "json"]).parse().unwrap();
    assert_eq!(listed[0]["purpose"], "shrink");
    assert_eq!(listed[0]["findings"][0]["signature"], "duplicate");
}

#[test]
fn a_store_that_cannot_be_migrated_says_why_and_root_leaves_it_to_its_owner() {
    let release = oldest_of_everything(1);
    let (store, before) = (release.store(), files(&release.store()));
    let (mut command, is_root) = (opening(&store), nix::unistd::geteuid().is_root());
    if is_root {
        succeeds("chmod", &["-R", "a+rX", text(release.copy.path())]);
        command.uid(NOBODY).gid(NOBODY);
    } else {
        succeeds("chmod", &["-R", "a-w", text(&store)]);
    }
    let refused = ended_if_started(&mut command, crate::support::PATIENCE);
    succeeds("chmod", &["-R", "u+w", text(&store)]);
    assert_eq!(changed(&before, &files(&store)), [] as [PathBuf; 0]);
    if is_root {
        succeeds("chown", &["-R", &NOBODY.to_string(), text(&store)]);
        open(&store);
        let after = files(&store);
        assert!(after.contains_key(&store.join(VERSION)));
        assert!(after.keys().all(|path| path.metadata().unwrap().uid() == NOBODY));
    }
    let Ok(refused) = refused else { return left_out("another user cannot start the program") };
    let why = if is_root { "belongs to another user" } else { "Permission denied" };
    let said = stderr(&refused);
    assert_eq!((refused.status.code(), stdout(&refused).as_str()), (Some(254), ""), "{said}");
    assert!(said.contains("cannot migrate the store") && said.contains(why), "{said}");
}
