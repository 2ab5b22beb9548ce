//! SIGKILL of a real `perjury run` in the middle of every kind of fault: the next `perjury doctor` reports what was left on the machine and
//! cleans it up.
//!
//! SIGKILL of any command at any moment, too: a few here, and as many as the environment variable PERJURY_TEST_KILLS says.
//!
//! Faults of one domain are injected in the same run, all at the same time. With `--ignored` each kind also has a run of its own, in which
//! it must be witnessed; that takes two minutes.

use crate::support;
use crate::support::{alone, binary, latest, left_out, perjury, processes_of, stdout};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_cluster::undo::{self, UndoAction};
use perjury_cluster::{FaultDomain, FaultType, NodeCapabilities, privileges};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

/// What a run has left on the machine.
#[derive(Debug, Default, PartialEq, Eq)]
struct Left {
    namespaces: Vec<String>,
    devices: Vec<String>,
    mounts: Vec<String>,
    loops: Vec<PathBuf>,
    processes: Vec<i32>,
}

impl Left {
    /// Looks for what belongs to the store at `store` and for networks whose names begin with `tag`. Other runs may be in progress at the
    /// same time.
    fn of(store: &Path, tag: Option<&str>) -> Self {
        let below = store.to_str().unwrap();
        let tagged = |dir: &str| match tag {
            Some(tag) => names(dir).into_iter().filter(|name| name.starts_with(tag)).collect(),
            None => Vec::new(),
        };
        let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
        let backing = |name: &String| {
            std::fs::read_to_string(format!("/sys/block/{name}/loop/backing_file")).ok()
        };
        Self {
            namespaces: tagged("/run/netns"),
            devices: tagged("/sys/class/net"),
            mounts: mounts.lines().filter(|l| l.contains(below)).map(str::to_owned).collect(),
            loops: names("/sys/block")
                .iter()
                .filter_map(backing)
                .filter(|file| file.contains(below))
                .map(|file| file.trim().into())
                .collect(),
            processes: processes_of(store),
        }
    }
}

fn names(dir: &str) -> Vec<String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names: Vec<_> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

/// Polls until something is there, for up to two minutes.
fn wait_for<T>(what: &str, look: impl Fn() -> Option<T>) -> T {
    let tries = (0..1_200).find_map(|_| {
        std::thread::sleep(Duration::from_millis(100));
        look()
    });
    tries.unwrap_or_else(|| panic!("{what}: not within two minutes"))
}

/// A run in progress. Dropping it ends it.
struct Running {
    child: Child,
    store: tempfile::TempDir,
}

impl Running {
    /// Starts a run that injects these faults at its beginning and never heals them.
    fn start(faults: &[(FaultType, &str)], seed: u64) -> Self {
        let store = tempfile::tempdir().unwrap();
        let load = ["--time-limit", "900s", "--rate", "100", "--concurrency", "4"];
        let mut command = binary();
        command.args(["run", "--store", store.path().to_str().unwrap(), "--partitions", "1"]);
        command.args(load).args(["--seed", &seed.to_string()]);
        for (kind, target) in faults {
            command.args(["--schedule", &format!("{kind} {target} at 0s for 800s")]);
        }
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        Self { child, store }
    }

    /// The result of each fault, once all are injected: whether it was witnessed, and why or why not. This test does not cover faults that
    /// were not injected at all.
    fn injected(&self, count: usize) -> Vec<(bool, String)> {
        let injected = wait_for("all faults are injected", || {
            assert!(processes_of(self.store.path()).contains(&self.pid()), "the run has ended");
            let history =
                self.store.path().join("latest").exists().then(|| {
                    std::fs::read_to_string(latest(self.store.path()).join("history.jsonl"))
                });
            let history = history?.unwrap_or_default();
            // The last line may be half written.
            let rows = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let injected: Vec<Value> =
                rows.filter(|row| row["value"]["phase"] == "injected").collect();
            (injected.len() == count).then_some(injected)
        });
        let outcome = |row: &Value| {
            let value = &row["value"];
            for node in value["witness"]["nodes"].as_array().unwrap() {
                assert!(node["fault"].is_string(), "it could not be injected: {row}");
            }
            (value["witnessed"] == true, format!("{}: {}", row["f"], value["witness"]["why"]))
        };
        injected.iter().map(outcome).collect()
    }

    fn pid(&self) -> i32 {
        i32::try_from(self.child.id()).unwrap()
    }

    /// The process that ends the nodes when the run is gone.
    fn guard(&self) -> i32 {
        let parent = format!("PPid:\t{}\n", self.pid());
        let mut children = names("/proc").into_iter().filter(|pid| {
            std::fs::read_to_string(format!("/proc/{pid}/status"))
                .is_ok_and(|s| s.contains(&parent))
        });
        let guard = children.find(|pid| {
            let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            line.ends_with(b"\0guard\0")
        });
        guard.unwrap().parse().unwrap()
    }

    fn journal(&self) -> PathBuf {
        latest(self.store.path()).join(undo::FILE_NAME)
    }

    fn sigkill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    fn doctor(&self) -> String {
        let store = self.store.path().to_str().unwrap();
        let output = perjury(&["doctor", "--no-start", "--store", store]);
        let said = stdout(&output);
        assert_eq!(output.status.code(), Some(0), "{said}");
        said
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = undo::replay_left(self.store.path());
    }
}

/// What the doctor says of each thing that is left.
fn told(action: &UndoAction) -> Option<&'static str> {
    match action {
        UndoAction::Rules { .. } => Some("packet rules were set in"),
        UndoAction::Shaped { .. } => Some("the bandwidth of"),
        UndoAction::Mounted { .. } => Some("a disk was mounted at"),
        UndoAction::File { .. } => Some("disk.img was made: removed"),
        UndoAction::Namespace { .. } => Some("the network namespace"),
        UndoAction::Device { .. } => Some("the network device"),
        // A slow disk is thawed now and then, and the guard ends the nodes, stopped ones too.
        _ => None,
    }
}

/// Kills a run in the middle of these faults and has the doctor clean up. Returns the faults that were not witnessed.
fn killed_in_the_middle_of(faults: &[(FaultType, &str)], seed: u64) -> Result<(), String> {
    let mut run = Running::start(faults, seed);
    let outcomes = run.injected(faults.len());
    let open = undo::pending(&run.journal()).unwrap();
    let tag = open.iter().filter_map(|entry| match &entry.action {
        UndoAction::Device { name } => Some(name.clone()),
        _ => None,
    });
    // The bridge has the shortest name; those of the links begin with it.
    let tag = tag.min_by_key(String::len);
    run.sigkill();

    let left = Left::of(run.store.path(), tag.as_deref());
    let domain = faults[0].0.domain();
    if domain == FaultDomain::Network && privileges::namespaces().is_ok() {
        assert_eq!(left.namespaces.len(), 3, "{left:?}");
        assert!(left.devices.contains(&tag.clone().unwrap()), "{left:?}");
    }
    if domain == FaultDomain::Disk {
        assert_eq!((left.mounts.len(), left.loops.len()), (3, 3), "{left:?}");
    }
    let said = run.doctor();
    for words in open.iter().filter_map(|entry| told(&entry.action)) {
        assert!(said.contains(words), "{faults:?}: {words:?} is not in\n{said}");
    }
    assert!(!said.contains(": cannot be cleaned up:"), "{said}");
    // A killed process exists until its new parent has reaped it.
    wait_for("the nodes are gone", || processes_of(run.store.path()).is_empty().then_some(()));
    assert_eq!(Left::of(run.store.path(), tag.as_deref()), Left::default(), "{faults:?}\n{said}");
    assert_eq!(undo::pending(&run.journal()).unwrap(), []);
    let again = run.doctor();
    assert!(!again.contains("left by"), "{again}");
    let unseen: Vec<_> = outcomes.into_iter().filter(|(seen, _)| !seen).map(|(_, s)| s).collect();
    if unseen.is_empty() { Ok(()) } else { Err(unseen.join("\n")) }
}

/// The kinds of faults that can be injected here into the embedded cluster; reports those that the machine does not allow.
fn possible() -> Vec<FaultType> {
    let mut impossible = Vec::new();
    let can = |(kind, outcome): (FaultType, Result<(), String>)| match outcome {
        Ok(()) => Some(kind),
        Err(why) => {
            impossible.push(format!("{kind}: {why}"));
            None
        }
    };
    let embedded = NodeCapabilities::EMBEDDED;
    let possible = privileges::privileges_anywhere(embedded).into_iter().filter_map(can).collect();
    if !impossible.is_empty() {
        left_out(&impossible.join("; "));
    }
    possible
}

#[test]
fn after_sigkill_in_the_middle_of_the_faults_of_each_plane_the_doctor_restores_the_machine() {
    let _turn = alone();
    let possible = possible();
    let of = |domains: &[FaultDomain]| {
        let kinds = possible.iter().copied().filter(|kind| domains.contains(&kind.domain()));
        kinds.collect::<Vec<_>>()
    };
    // Faults that kill or stop a process go three at a time, one per node; the others do not interfere with each other.
    let nodes = ["node:1", "node:2", "node:3"];
    let mut groups: Vec<Vec<(FaultType, &str)>> = of(&[FaultDomain::Process, FaultDomain::Files])
        .chunks(3)
        .map(|three| three.iter().copied().zip(nodes).collect())
        .collect();
    for domain in [FaultDomain::Frames, FaultDomain::Network, FaultDomain::Disk, FaultDomain::Clock]
    {
        groups.push(of(&[domain]).into_iter().zip(nodes.into_iter().cycle()).collect());
    }
    assert_eq!(groups.iter().map(Vec::len).sum::<usize>(), possible.len());
    for group in groups.iter().filter(|group| !group.is_empty()) {
        // With so many faults at once, one can hide another from its witness.
        let _ = killed_in_the_middle_of(group, 1);
    }
}

#[test]
#[ignore = "takes minutes: faults are tried domain by domain without it"]
fn after_sigkill_in_the_middle_of_each_kind_of_fault_the_doctor_restores_the_machine() {
    let _turn = alone();
    for kind in possible() {
        let seen = (1..=4).map(|seed| killed_in_the_middle_of(&[(kind, "leader")], seed));
        let unseen: Vec<_> = seen.take_while(Result::is_err).collect();
        // Without an earlier failover there is no previous leader to name, so that fault has no effect.
        assert_eq!(unseen.len() == 4, kind == FaultType::StaleMetadata, "{kind}: {unseen:#?}");
    }
}

#[test]
fn a_stopped_node_does_not_outlive_its_run_even_if_the_guard_was_killed_before() {
    let _turn = alone();
    let mut run = Running::start(&[(FaultType::Pause, "leader")], 1);
    run.injected(1);
    kill(Pid::from_raw(run.guard()), Signal::SIGKILL).unwrap();
    run.sigkill();
    // The kernel sends SIGHUP to stopped processes whose parent is gone; the doctor handles any that survive it.
    run.doctor();
    wait_for("the nodes are gone", || processes_of(run.store.path()).is_empty().then_some(()));
    assert_eq!(undo::pending(&run.journal()).unwrap(), []);
    assert!(!run.doctor().contains("left by"));
}

/// The networks named in those of this machine's journals that mention something below this folder.
fn networks(below: &Path) -> BTreeSet<String> {
    let folder = Path::new("/var/tmp").join(format!("perjury-{}", nix::unistd::geteuid()));
    let places = names(folder.to_str().unwrap()).into_iter().map(|name| folder.join(name));
    let mut networks = BTreeSet::new();
    for place in places {
        let journal = std::fs::read_link(&place).unwrap_or(place);
        // It may belong to a run that has ended.
        let open = undo::pending(&journal).unwrap_or_default();
        let is_here = |entry: &undo::UndoEntry| match &entry.action {
            UndoAction::Folder { path } => path.starts_with(below),
            _ => false,
        };
        if journal.starts_with(below) || open.iter().any(is_here) {
            networks.extend(open.into_iter().filter_map(|entry| match entry.action {
                UndoAction::Namespace { name } | UndoAction::Device { name } => Some(name),
                _ => None,
            }));
        }
    }
    networks
}

/// The values of all records that the nodes of a run have on their disks and that its history never asked to be sent.
fn unrecorded(run: &Path) -> BTreeSet<i64> {
    let mut stored = BTreeSet::new();
    let mut folders = vec![run.join("nodes")];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "log") {
                let bytes = std::fs::read(path).unwrap();
                let text = String::from_utf8_lossy(&bytes);
                let value = |rest: &str| rest.split_once(" p=")?.0.parse::<i64>().ok();
                stored.extend(text.split("v=").skip(1).filter_map(value));
            }
        }
    }
    let history = std::fs::read_to_string(run.join("history.jsonl")).unwrap_or_default();
    let rows = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    for row in rows.filter(|row| row["type"] == "invoke") {
        for mop in row["value"].as_array().into_iter().flatten().filter(|mop| mop[0] == "send") {
            stored.remove(&mop[2].as_i64().unwrap_or_default());
        }
    }
    stored
}

/// Kills a command after this time and runs the doctor.
fn killed_after(words: &[&str], moment: Duration) {
    let dir = tempfile::tempdir().unwrap();
    let (store, scratch) = (dir.path().join("store"), dir.path().join("tmp"));
    std::fs::create_dir(&scratch).unwrap();
    let store = store.to_str().unwrap();
    let plan = dir.path().join("plan.toml");
    let text = "name = \"killed\"\n[run]\ntime_limit = \"20s\"\nrate = 100\nconcurrency = 4\nnemesis = [\"kill\"]\n";
    std::fs::write(&plan, text).unwrap();
    let mut handed_in = None;
    if words[0] == "serve" {
        let plan = plan.to_str().unwrap();
        let made = perjury(&["campaign", "run", "--detach", plan, "--store", store]);
        handed_in = Some(stdout(&made).trim().to_owned());
    }
    let mut command = binary();
    command.args(words).args(["--store", store]).env("TMPDIR", &scratch);
    if words[0] == "campaign" {
        command.arg(&plan);
    }
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    std::thread::sleep(moment);
    child.kill().unwrap();
    child.wait().unwrap();
    let what = format!("{words:?} killed after {moment:?}");
    // A run that a service started stops by itself.
    wait_for(&format!("{what}: its processes are gone"), || {
        processes_of(dir.path()).is_empty().then_some(())
    });
    assert_eq!(unrecorded(&Path::new(store).join("latest")), BTreeSet::new(), "{what}");
    let networks = networks(dir.path());
    let mut doctor = binary();
    let said = stdout(&support::ended(doctor.args(["doctor", "--no-start", "--store", store])));
    assert!(!said.contains(": cannot be cleaned up:"), "{what}: {said}");
    assert_eq!(Left::of(dir.path(), None), Left::default(), "{what}: {said}");
    for place in ["/run/netns", "/sys/class/net"] {
        let left: Vec<_> = names(place).into_iter().filter(|n| networks.contains(n)).collect();
        assert_eq!(left, Vec::<String>::new(), "{what}: {said}");
    }
    assert_eq!(names(scratch.to_str().unwrap()), Vec::<String>::new(), "{what}: {said}");
    if let Some(id) = handed_in {
        let shown = perjury(&["campaign", "show", &id, "--store", store]);
        assert!(stdout(&shown).contains(&id), "{what}: the campaign is gone");
    }
    let newest = Path::new(store).join("latest/history.jsonl");
    if newest.is_file() {
        let judged = perjury(&["check", newest.to_str().unwrap()]);
        assert!(judged.status.code().is_some_and(|code| code <= 2), "{what}: {}", stdout(&judged));
    }
}

#[test]
fn whenever_a_command_is_killed_the_next_start_finds_all_that_it_left() {
    let _turn = alone();
    let places = ["--network", "namespaces", "--own-disk"];
    let allowed = privileges::namespaces().inspect_err(|why| left_out(why)).is_ok();
    let places = if allowed { &places[..] } else { &[] };
    let run = ["run", "--time-limit", "20s", "--rate", "100", "--concurrency", "4"];
    let commands = [
        [&run[..], places].concat(),
        vec!["doctor"],
        vec!["serve", "--bind", "127.0.0.1:0"],
        vec!["campaign", "run"],
    ];
    let kills = std::env::var("PERJURY_TEST_KILLS").ok().and_then(|n| n.parse().ok());
    let mut random = StdRng::seed_from_u64(17);
    for n in 0..kills.unwrap_or(commands.len()) {
        // Most changes to the machine happen in the first seconds.
        let moment = Duration::from_millis(random.random_range(0..4_000));
        killed_after(&commands[n % commands.len()], moment);
    }
}

#[test]
fn who_works_for_a_server_ends_with_it() {
    let place = tempfile::tempdir().unwrap();
    // Nothing is ever written to it, so reading it blocks forever.
    let history = place.path().join("history");
    nix::unistd::mkfifo(&history, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let mut command = binary();
    command.args(["--until-eof", "check"]).arg(&history).stdin(Stdio::piped());
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    drop(child.stdin.take());
    assert_eq!(child.wait().unwrap().signal(), Some(Signal::SIGKILL as i32));
}
