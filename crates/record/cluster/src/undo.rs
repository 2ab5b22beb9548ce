//! The undo journal: changes to this machine that have not been undone yet.
//!
//! Each entry is appended before it takes effect (a fault) or right after (a started process, whose pid is not known before),
//! and marked when it is undone. After a crash [`replay`] undoes the rest. It resumes stopped processes and kills left-over
//! ones, but only if pid, start time and boot still match. It also removes rules, mounts, files and namespaces, whose names no
//! other run shares. The journal is not synced: a crash of this process leaves it in the page cache, and a crash of the machine
//! ends all its processes anyway. All journals are registered in one place on the machine, so the next start finds them.

use crate::error::about;
use crate::identity::ProcessIdentity;
use crate::journals;
use crate::node::NodeId;
use crate::signal::{self, Delivery, ProcessSignal};
pub use crate::undo_action::UndoAction;
use parking_lot::Mutex;
use perjury_platform::processes::boot_id;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// The journal's name within a run directory.
pub const FILE_NAME: &str = "undo.jsonl";
/// A longer line is not one of ours.
const MAX_LINE_BYTES: u64 = 4096;
/// A tool that a killed process had just started continues for a moment, and does what was recorded before.
const AFTERMATH: Duration = Duration::from_secs(1);

/// One line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    Entry(UndoEntry),
    Undone { undone: u64 },
}

/// A change that must be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoEntry {
    /// Number of the entry within its journal, ascending from 1.
    pub seq: u64,
    /// The kernel's boot identifier: pids mean nothing after a reboot.
    pub boot: String,
    /// What was done.
    #[serde(flatten)]
    pub action: UndoAction,
    /// The node it was done for; absent for what all nodes share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// The process that made the change and will undo it unless it dies.
    pub by: ProcessIdentity,
}

/// The result of replaying an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undone {
    /// The entry.
    pub entry: UndoEntry,
    /// What was done about it.
    pub outcome: UndoOutcome,
}

/// What was done about an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UndoOutcome {
    /// The process was stopped and continues.
    Resumed,
    /// The process was killed.
    Killed,
    /// What was created, mounted or set has been removed.
    Removed,
    /// It had ended or was removed already, or the machine was restarted since.
    NothingLeft,
    /// The process that made the change still runs and will undo it; the entry stays open.
    InUse,
    /// It could not be undone; the entry stays open.
    Failed(String),
}

/// What a journal showed to be left on the machine.
#[derive(Debug)]
pub struct Left {
    /// The journal.
    pub journal: PathBuf,
    /// Its open entries, with what was done.
    pub undone: Vec<Undone>,
    /// Why more may be left: the journal, or a line of it, cannot be read.
    pub doubt: Option<String>,
}

#[derive(Debug)]
struct Writer {
    file: File,
    next: u64,
}

/// A journal that is open for appending.
#[derive(Debug)]
pub struct UndoJournal {
    path: PathBuf,
    boot: String,
    by: ProcessIdentity,
    writer: Mutex<Writer>,
}

impl UndoJournal {
    /// Opens the journal at `path` for appending, creates it if missing, and registers it on this machine.
    ///
    /// # Errors
    /// When it cannot be read or written.
    pub fn open(path: &Path) -> io::Result<Self> {
        let journal = Self::append_to(path)?;
        if let Err(error) = journals::enter(path, journal.by) {
            // A run's journal is still found through its store.
            tracing::warn!(%error, "the undo journal will only be found by a run with the same store");
        }
        Ok(journal)
    }

    fn append_to(path: &Path) -> io::Result<Self> {
        let failed = about(format!("undo journal {}", path.display()));
        let text = read(path)?;
        let next = text.last + 1;
        let mut file = OpenOptions::new().create(true).append(true).open(path).map_err(&failed)?;
        if text.torn {
            // A line that a crash cut short must not swallow the next one.
            file.write_all(b"\n").map_err(&failed)?;
        }
        let by = ProcessIdentity::of(std::process::id())
            .ok_or_else(|| failed(io::Error::other("the system does not describe this process")))?;
        let writer = Mutex::new(Writer { file, next });
        Ok(Self { path: path.to_path_buf(), boot: boot_id(), by, writer })
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Records an action and returns its number, for [`UndoJournal::undone`].
    ///
    /// # Errors
    /// When it cannot be written; then the action must not be done.
    pub fn record(&self, action: UndoAction, node: Option<NodeId>) -> io::Result<u64> {
        let mut writer = self.writer.lock();
        let seq = writer.next;
        let (boot, by) = (self.boot.clone(), self.by);
        let entry = UndoEntry { seq, boot, action, node, by };
        self.append(&mut writer.file, &Line::Entry(entry))?;
        writer.next += 1;
        Ok(seq)
    }

    /// Marks an action as undone.
    ///
    /// # Errors
    /// When it cannot be written; a later replay then finds nothing left of it.
    pub fn undone(&self, seq: u64) -> io::Result<()> {
        self.append(&mut self.writer.lock().file, &Line::Undone { undone: seq })
    }

    fn append(&self, file: &mut File, line: &Line) -> io::Result<()> {
        let failed = about(format!("undo journal {}", self.path.display()));
        let mut bytes = serde_json::to_vec(line).map_err(|error| failed(error.into()))?;
        bytes.push(b'\n');
        file.write_all(&bytes).map_err(&failed)
    }
}

#[derive(Default)]
struct Contents {
    open: Vec<UndoEntry>,
    last: u64,
    torn: bool,
    /// The number of the first line that is not understood.
    unknown: Option<u64>,
}

fn read(path: &Path) -> io::Result<Contents> {
    let failed = about(format!("undo journal {}", path.display()));
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Contents::default()),
        Err(error) => return Err(failed(error)),
    };
    let mut reader = BufReader::new(file);
    let (mut contents, mut open) = (Contents::default(), BTreeMap::new());
    let mut line = Vec::new();
    for number in 1.. {
        line.clear();
        if reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line).map_err(&failed)? == 0
        {
            break;
        }
        contents.torn = line.last() != Some(&b'\n');
        match serde_json::from_slice(&line) {
            Ok(Line::Entry(entry)) => {
                contents.last = contents.last.max(entry.seq);
                open.insert(entry.seq, entry);
            }
            Ok(Line::Undone { undone }) => {
                open.remove(&undone);
            }
            Err(_) if line.trim_ascii().is_empty() => {}
            Err(_) => contents.unknown = contents.unknown.or(Some(number)),
        }
    }
    Ok(Contents { open: open.into_values().collect(), ..contents })
}

/// The entries of the journal at `path` that have not been undone; none when there is no journal.
///
/// # Errors
/// When it cannot be read.
pub fn pending(path: &Path) -> io::Result<Vec<UndoEntry>> {
    Ok(read(path)?.open)
}

/// Undoes the open entries of the journal at `path`: resumes stopped processes, then kills left-over ones. Each entry is
/// marked, so a second replay finds nothing. Entries of a process that still runs are left alone: that cluster is in use.
///
/// # Errors
/// When the journal cannot be read or written.
pub fn replay(path: &Path) -> io::Result<Vec<Undone>> {
    replay_unless(path, |entry, this| entry.by != this && entry.by.is_alive())
}

/// Replays a journal, skipping the entries for which `in_use` holds, given this process.
fn replay_unless(
    path: &Path,
    in_use: impl Fn(&UndoEntry, ProcessIdentity) -> bool,
) -> io::Result<Vec<Undone>> {
    let mut open = pending(path)?;
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let journal = UndoJournal::append_to(path)?;
    if open.iter().any(|entry| entry.by != journal.by && !entry.by.is_alive()) {
        wait_for_aftermath(path);
    }
    open.sort_by(|a, b| (&a.action, a.seq).cmp(&(&b.action, b.seq)));
    let mut report = Vec::with_capacity(open.len());
    for entry in open {
        let outcome = if entry.boot == journal.boot && in_use(&entry, journal.by) {
            UndoOutcome::InUse
        } else {
            undo_entry(&entry, &journal)
        };
        if !matches!(outcome, UndoOutcome::Failed(_) | UndoOutcome::InUse) {
            journal.undone(entry.seq)?;
        }
        tracing::info!(action = %entry.action, ?outcome, "undone");
        report.push(Undone { entry, outcome });
    }
    Ok(report)
}

/// Waits until the last recorded action can no longer be in progress.
fn wait_for_aftermath(path: &Path) {
    let written = std::fs::metadata(path).and_then(|meta| meta.modified());
    let age = written.map(|at| SystemTime::now().duration_since(at).unwrap_or_default());
    std::thread::sleep(AFTERMATH.saturating_sub(age.unwrap_or_default()));
}

/// The changes that a part of this process has not undone yet, recorded in the undo journal.
#[derive(Debug)]
pub(crate) struct UndoLog {
    journal: Arc<UndoJournal>,
    /// With the journal's numbers, in the order of doing.
    open: Mutex<Vec<(u64, UndoAction)>>,
}

impl UndoLog {
    pub(crate) fn new(journal: Arc<UndoJournal>) -> Self {
        Self { journal, open: Mutex::default() }
    }

    /// Records an action that is about to be done.
    pub(crate) fn note(&self, action: UndoAction, node: Option<NodeId>) -> io::Result<()> {
        let seq = self.journal.record(action.clone(), node)?;
        self.open.lock().push((seq, action));
        Ok(())
    }

    /// Undoes the newest action that equals `action`, if there is one. If that fails, it stays in the journal for the next
    /// replay.
    pub(crate) fn undo(&self, action: &UndoAction) {
        let Some(seq) = self.take(action) else { return };
        match action.undo_resource() {
            Ok(_) => self.mark(seq),
            Err(error) => tracing::error!(%action, %error, "cannot undo an action"),
        }
    }

    /// Marks the newest action that equals `action` as undone by the caller.
    pub(crate) fn forget(&self, action: &UndoAction) {
        self.take(action).into_iter().for_each(|seq| self.mark(seq));
    }

    fn take(&self, action: &UndoAction) -> Option<u64> {
        let mut open = self.open.lock();
        let at = open.iter().rposition(|(_, other)| other == action)?;
        Some(open.remove(at).0)
    }

    fn mark(&self, seq: u64) {
        if let Err(error) = self.journal.undone(seq) {
            tracing::error!(%error, "cannot mark an undo journal entry as undone");
        }
    }

    /// Undoes everything, in the order in which a replay would.
    pub(crate) fn undo_all(&self) {
        let mut actions: Vec<UndoAction> =
            self.open.lock().iter().map(|(_, action)| action.clone()).collect();
        actions.sort();
        actions.iter().for_each(|action| self.undo(action));
    }
}

fn undo_entry(entry: &UndoEntry, journal: &UndoJournal) -> UndoOutcome {
    let outlasts_reboot =
        matches!(entry.action, UndoAction::Containers { .. } | UndoAction::BrokerSetting { .. });
    if entry.boot != journal.boot && !outlasts_reboot {
        return UndoOutcome::NothingLeft;
    }
    let (process, signal, done) = match &entry.action {
        UndoAction::Stopped { process } => {
            (*process, ProcessSignal::Continue, UndoOutcome::Resumed)
        }
        UndoAction::Started { process } => (*process, ProcessSignal::Kill, UndoOutcome::Killed),
        thing => {
            // A concurrent replay may remove it between the look and the removal: the second attempt then finds nothing left.
            return match thing.undo_resource().or_else(|_| thing.undo_resource()) {
                Ok(true) => UndoOutcome::Removed,
                Ok(false) => UndoOutcome::NothingLeft,
                Err(error) => UndoOutcome::Failed(error.to_string()),
            };
        }
    };
    match signal::send(process, signal) {
        Ok(Delivery::Sent) => done,
        Ok(Delivery::Gone) => {
            let left = done == UndoOutcome::Killed && signal::kill_group_remnants(process);
            if left { done } else { UndoOutcome::NothingLeft }
        }
        Err(error) => UndoOutcome::Failed(error.to_string()),
    }
}

/// Undoes what this user's killed processes have left on this machine. Replays the journal of every run in a store,
/// `<store>/<name>/<time>/undo.jsonl`, and every other registered journal. Returns each journal that had open entries, or
/// that cannot be read in full.
#[must_use]
pub fn replay_left(store: &Path) -> Vec<Left> {
    let folders = |dir: &Path| {
        let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
        let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        folders.map(|entry| entry.path()).collect::<Vec<_>>()
    };
    let store = std::path::absolute(store).unwrap_or_else(|_| store.to_owned());
    let runs = folders(&store).into_iter().flat_map(|name| folders(&name));
    let entered = journals::entered();
    let mut journals: BTreeSet<PathBuf> = runs.map(|run| run.join(FILE_NAME)).collect();
    journals.extend(entered.iter().map(|one| one.journal.clone()));
    // The last line of such a journal may be half written.
    let written: BTreeSet<&PathBuf> =
        entered.iter().filter(|one| one.is_in_use()).map(|one| &one.journal).collect();
    let mut all = Vec::new();
    for journal in journals.into_iter().filter(|journal| journals::is_own(journal)) {
        // This process's own concurrent changes are in use too.
        let (undone, doubt) = match replay_unless(&journal, |entry, _| entry.by.is_alive()) {
            Ok(undone) if written.contains(&journal) => (undone, None),
            Ok(undone) => (undone, unknown_line(&journal)),
            // Its run has just been removed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => (Vec::new(), Some(error.to_string())),
        };
        if !undone.is_empty() || doubt.is_some() {
            all.push(Left { journal, undone, doubt });
        }
    }
    let is_done =
        |journal: &Path| read(journal).is_ok_and(|it| it.open.is_empty() && it.unknown.is_none());
    let over = entered.iter().filter(|one| !one.is_in_use() && is_done(&one.journal));
    over.for_each(journals::Entered::forget);
    all
}

fn unknown_line(journal: &Path) -> Option<String> {
    let line = read(journal).ok()?.unknown?;
    Some(format!("line {line} of {} is damaged, or from a later release", journal.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::{Child, Command};

    /// A sleeping child that is killed and reaped at the end of its test.
    struct Sleeper(Child);

    impl Sleeper {
        fn start() -> (Self, ProcessIdentity) {
            let child = Command::new("sleep").arg("600").spawn().unwrap();
            let identity = ProcessIdentity::of(child.id()).unwrap();
            (Self(child), identity)
        }
    }

    impl Drop for Sleeper {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    #[test]
    fn replay_takes_back_exactly_what_is_open_and_only_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        let (mut stopped_child, stopped) = Sleeper::start();
        let (_kept, kept) = Sleeper::start();
        let journal = UndoJournal::open(&path).unwrap();
        journal.record(UndoAction::Started { process: stopped }, Some(NodeId(1))).unwrap();
        let done = journal.record(UndoAction::Started { process: kept }, Some(NodeId(2))).unwrap();
        journal.record(UndoAction::Stopped { process: stopped }, Some(NodeId(1))).unwrap();
        signal::send(stopped, ProcessSignal::Stop).unwrap();
        journal.undone(done).unwrap();
        let recycled = ProcessIdentity { start_ticks: kept.start_ticks + 1, ..kept };
        journal.record(UndoAction::Started { process: recycled }, Some(NodeId(3))).unwrap();
        drop(journal);

        assert_eq!(pending(&path).unwrap().len(), 3);
        let outcomes: Vec<_> = replay(&path)
            .unwrap()
            .into_iter()
            .map(|undone| (undone.entry.node.unwrap().0, undone.outcome))
            .collect();
        assert_eq!(
            outcomes,
            [(1, UndoOutcome::Resumed), (1, UndoOutcome::Killed), (3, UndoOutcome::NothingLeft)]
        );
        assert!(!stopped_child.0.wait().unwrap().success());
        assert!(kept.is_alive());
        assert_eq!(replay(&path).unwrap(), []);
    }

    #[test]
    fn another_boot_and_torn_lines_harm_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        let (_child, process) = Sleeper::start();
        let entry = |boot: &str| UndoEntry {
            seq: 1,
            boot: boot.into(),
            action: UndoAction::Started { process },
            node: Some(NodeId(1)),
            by: process,
        };
        let whole = serde_json::to_string(&Line::Entry(entry("another"))).unwrap();
        std::fs::write(&path, format!("{whole}\nnonsense\n{}", &whole[..20])).unwrap();
        let report = replay(&path).unwrap();
        assert_eq!(report.len(), 1);
        assert_eq!(report[0].outcome, UndoOutcome::NothingLeft);
        assert!(process.is_alive());
        let journal = UndoJournal::open(&path).unwrap();
        assert_eq!(journal.record(UndoAction::Stopped { process }, Some(NodeId(1))).unwrap(), 2);
        assert_eq!(pending(&path).unwrap().len(), 1);
    }

    #[test]
    fn what_a_running_process_did_is_its_own_business() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        let (_node, process) = Sleeper::start();
        let (owner, by) = Sleeper::start();
        let boot = boot_id();
        let action = UndoAction::Started { process };
        let entry = UndoEntry { seq: 1, boot, action, node: Some(NodeId(1)), by };
        let line = serde_json::to_string(&Line::Entry(entry)).unwrap();
        std::fs::write(&path, line + "\n").unwrap();
        assert_eq!(replay(&path).unwrap()[0].outcome, UndoOutcome::InUse);
        assert!(process.is_alive());
        drop(owner);
        assert_eq!(replay(&path).unwrap()[0].outcome, UndoOutcome::Killed);
        assert_eq!(pending(&path).unwrap(), []);
    }

    #[test]
    fn what_a_process_left_that_was_killed_is_found_wherever_its_journal_is() {
        let dir = tempfile::tempdir().unwrap();
        let (path, file) = (dir.path().join("elsewhere.jsonl"), dir.path().join("made"));
        drop(UndoJournal::open(&path).unwrap());
        let (owner, by) = Sleeper::start();
        let action = UndoAction::File { path: file.clone() };
        let entry = UndoEntry { seq: 1, boot: boot_id(), action, node: None, by };
        std::fs::write(&path, serde_json::to_string(&Line::Entry(entry)).unwrap() + "\n").unwrap();
        std::fs::write(&file, "x").unwrap();
        let store = tempfile::tempdir().unwrap();
        let here = |left: &Left| left.journal == path;
        assert!(replay_left(store.path()).iter().any(here) && file.exists());
        drop(owner);
        let left = replay_left(store.path());
        let undone = left.into_iter().find(here).unwrap().undone;
        assert_eq!(undone[0].outcome, UndoOutcome::Removed);
        assert!(!file.exists());
    }

    #[test]
    fn every_kind_of_entry_keeps_its_fields() {
        let process = ProcessIdentity { pid: 7, start_ticks: 8 };
        let (path, name) = (|| PathBuf::from("/p"), || "n".to_owned());
        for (fields, action) in [
            (r#""stopped","process":{"pid":7,"start_ticks":8}"#, UndoAction::Stopped { process }),
            (r#""started","process":{"pid":7,"start_ticks":8}"#, UndoAction::Started { process }),
            (r#""frozen","path":"/p""#, UndoAction::Frozen { path: path() }),
            (r#""mounted","path":"/p""#, UndoAction::Mounted { path: path() }),
            (r#""file","path":"/p""#, UndoAction::File { path: path() }),
            (r#""rules","namespace":"n""#, UndoAction::Rules { namespace: name() }),
            (r#""device","name":"n""#, UndoAction::Device { name: name() }),
            (r#""namespace","name":"n""#, UndoAction::Namespace { name: name() }),
            (
                r#""shaped","namespace":null,"device":"n""#,
                UndoAction::Shaped { namespace: None, device: name() },
            ),
        ] {
            let by = r#""by":{"pid":7,"start_ticks":8}"#;
            let line = format!(r#"{{"seq":1,"boot":"n","action":{fields},"node":2,{by}}}"#);
            let node = Some(NodeId(2));
            let entry = UndoEntry { seq: 1, boot: name(), action, node, by: process };
            assert_eq!(serde_json::from_str::<Line>(&line).unwrap(), Line::Entry(entry));
        }
    }

    #[test]
    fn no_journal_means_nothing_to_undo() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(replay(&dir.path().join(FILE_NAME)).unwrap(), []);
        assert!(!dir.path().join(FILE_NAME).exists());
    }
}
