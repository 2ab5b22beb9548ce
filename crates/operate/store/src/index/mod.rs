//! The index: what the list of runs, its filters and its trends need, in one SQLite file.
//!
//! The run directories are the source of truth. The index is derived from them and may be removed at any time; a
//! refresh reads what changed since the last one. It is stored in `<store>/.index/`, a name that no run can have.
//!
//! A refresh is quick because it skips most runs: a folder with an unchanged modification time has the same runs, and a
//! finished run with a report is *settled*. Only [`Index::refresh_all`] checks settled runs again, and finds files that
//! were changed in place.
//!
//! When the disk is full, the index moves into memory for the rest of the process: finding runs to delete must not need space.

mod findings;
mod history;
mod query;
mod schema;
mod trend;

pub use findings::{KnownFinding, SeenRun, VersionSeen};
pub use query::{Group, RunPage, RunQuery, Sort, VerdictCounts};
pub use trend::{BuildTrend, Estimate, Interval, Trend, TrendPoint, VersionTrend, wilson};

use crate::error::StoreError;
use crate::id::RunId;
use crate::owner_only::create_private;
use crate::record::RunRecord;
use crate::run_dir::{RunDir, entries};
use crate::store::{Stamp, Store};
use crate::summary::{Look, RunStatus, RunSummary};
use parking_lot::Mutex;
use rusqlite::{Connection, Transaction, TransactionBehavior, params};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

/// A directory or file that changed this recently may change again within the resolution of its time of change.
const FRESH: Duration = Duration::from_secs(2);

/// What can go wrong with the index. None of it harms a run directory.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// SQLite failed.
    #[error("the index of the runs failed: {0}{advice}", advice = advice(.0))]
    Sqlite(#[from] rusqlite::Error),
    /// A row holds no summary.
    #[error("a row of the index is not readable: {0}; `perjury reindex` rebuilds it")]
    Row(#[from] serde_json::Error),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// What a refresh found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Refreshed {
    /// Runs that are new or changed.
    pub read: usize,
    /// Runs that are no longer there.
    pub gone: usize,
}

/// The index of one store. One connection, shared by a lock: every query is far shorter than a request.
#[derive(Debug)]
pub struct Index {
    store: Arc<Store>,
    db: Mutex<Connection>,
    /// Changes only while `db` is locked.
    is_in_memory: AtomicBool,
    history: Mutex<Option<history::Cached>>,
}

/// A run's row in the index.
struct Line {
    summary: RunSummary,
    started_ms: i64,
    stamp: String,
    settled: bool,
}

/// What the index holds of a run, as far as a refresh needs it.
struct Known {
    stamp: String,
    settled: bool,
    running: bool,
}

impl Index {
    /// Opens the index of the store, creating it if need be. A file that is damaged or of another version is rebuilt.
    ///
    /// # Errors
    /// [`IndexError::Store`] when the folder cannot be made, [`IndexError::Sqlite`] when the file cannot be used.
    pub fn open(store: Arc<Store>) -> Result<Index, IndexError> {
        store.make_private();
        let (db, is_in_memory) = match opened(&path_of(&store)).map_err(|e| explained(&store, e)) {
            // A store without runs has nothing to list or to delete.
            Err(error) if is_full(&error) && !entries(store.root()).is_empty() => {
                (in_memory()?, true)
            }
            db => (db?, false),
        };
        let (db, is_in_memory) = (Mutex::new(db), AtomicBool::new(is_in_memory));
        Ok(Index { store, db, is_in_memory, history: Mutex::default() })
    }

    /// The store that it indexes.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Checks what can have changed: new and removed directories, and runs that are not settled.
    ///
    /// # Errors
    /// [`IndexError::Store`] when the root cannot be read, [`IndexError::Sqlite`] when the index cannot be written.
    pub fn refresh(&self) -> Result<Refreshed, IndexError> {
        self.update(false)
    }

    /// Checks every run directory, and rereads what changed in it.
    ///
    /// # Errors
    /// As [`Index::refresh`].
    pub fn refresh_all(&self) -> Result<Refreshed, IndexError> {
        self.update(true)
    }

    /// Forgets everything and reads all run directories.
    ///
    /// # Errors
    /// As [`Index::refresh`].
    pub fn reindex(&self) -> Result<Refreshed, IndexError> {
        self.store.room()?;
        let sql = "BEGIN; DELETE FROM runs; DELETE FROM names; COMMIT;";
        self.db.lock().execute_batch(sql).map_err(|error| explained(&self.store, error.into()))?;
        self.update(true)
    }

    fn update(&self, all: bool) -> Result<Refreshed, IndexError> {
        let root = self.store.root();
        fs::read_dir(root).map_err(StoreError::io("read", root))?;
        let mut db = self.db.lock();
        match self.update_in(&mut db, all) {
            Err(error) if is_full(&error) => {
                *db = in_memory()?;
                self.is_in_memory.store(true, Ordering::Relaxed);
                self.update_in(&mut db, true)
            }
            refreshed => refreshed,
        }
    }

    fn update_in(&self, db: &mut Connection, all: bool) -> Result<Refreshed, IndexError> {
        let (root, mut changes) = (self.store.root(), Changes::default());
        let known_names = names(db)?;
        let mut on_disk = BTreeSet::new();
        for name in entries(root) {
            let path = root.join(&name);
            let Ok(meta) = fs::symlink_metadata(&path) else { continue };
            if !meta.is_dir() {
                continue;
            }
            let mtime = settled_mtime(&meta);
            on_disk.insert(name.clone());
            if !all && mtime.is_some() && known_names.get(&name) == mtime.as_ref() {
                continue;
            }
            self.scan(db, &name, all, &mut changes)?;
            changes.names.push((name, mtime.unwrap_or(0)));
        }
        for name in known_names.keys().filter(|n| !on_disk.contains(*n)) {
            changes.gone.extend(known(db, "name = ?1", [name])?.into_keys());
            changes.names_gone.push(name.clone());
        }
        if !all {
            self.unsettled(db, &mut changes)?;
        }
        changes.write(db).map_err(|error| explained(&self.store, error))
    }

    /// Compares the runs of one name with what the index holds of them.
    fn scan(
        &self,
        db: &Connection,
        name: &str,
        all: bool,
        changes: &mut Changes,
    ) -> Result<(), IndexError> {
        let mut known = known(db, "name = ?1", [name])?;
        for time in entries(&self.store.root().join(name)) {
            let Ok(id) = RunId::new(name, &time) else { continue };
            let Ok(dir) = self.store.run_dir(&id) else { continue };
            match known.remove(&id.to_string()) {
                None => changes.read(&dir),
                Some(before) if all => changes.read_if_changed(&dir, &before),
                // An unsettled one is looked at after this.
                Some(_) => {}
            }
        }
        changes.gone.extend(known.into_keys());
        Ok(())
    }

    fn unsettled(&self, db: &Connection, changes: &mut Changes) -> Result<(), IndexError> {
        for (id, before) in known(db, "settled = ?1", [0])? {
            if changes.gone.contains(&id) {
                continue;
            }
            match id.parse::<RunId>().ok().and_then(|id| self.store.run_dir(&id).ok()) {
                Some(dir) => changes.read_if_changed(&dir, &before),
                None => changes.gone.push(id),
            }
        }
        Ok(())
    }
}

/// What a refresh will write.
#[derive(Default)]
struct Changes {
    lines: Vec<Line>,
    gone: Vec<String>,
    names: Vec<(String, i64)>,
    names_gone: Vec<String>,
}

impl Changes {
    fn read(&mut self, dir: &RunDir) {
        // It may just have been copied in from the store of an earlier release.
        dir.migrate();
        let stamp = Stamp::of(dir.path());
        let look = Look::at(dir);
        let summary = look.summary(dir.id());
        let over = matches!(summary.status, RunStatus::Complete | RunStatus::Interrupted);
        let settled =
            over && summary.verdict.is_some() && !look.is_early() && !stamp.is_fresh(FRESH);
        let started_ms = look.started(dir.id()).map_or(0, |at| at.timestamp_millis());
        self.lines.push(Line { summary, started_ms, stamp: stamp.text(), settled });
    }

    fn read_if_changed(&mut self, dir: &RunDir, before: &Known) {
        let stamp = Stamp::of(dir.path());
        // A running one ends without a change of its files when its writer dies.
        if before.running || stamp.text() != before.stamp || (!before.settled && stamp.has_report())
        {
            self.read(dir);
        }
    }

    fn write(self, db: &mut Connection) -> Result<Refreshed, IndexError> {
        let refreshed = Refreshed { read: self.lines.len(), gone: self.gone.len() };
        if self.lines.is_empty()
            && self.gone.is_empty()
            && self.names_gone.is_empty()
            && self.names.iter().all(|(_, mtime)| *mtime == 0)
        {
            return Ok(refreshed);
        }
        let change = db.transaction_with_behavior(TransactionBehavior::Immediate)?;
        for line in &self.lines {
            insert(&change, line)?;
        }
        for id in &self.gone {
            change.prepare_cached("DELETE FROM runs WHERE id = ?1")?.execute([id])?;
        }
        for (name, mtime) in &self.names {
            let sql =
                "INSERT INTO names VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET mtime_ns = ?2";
            change.prepare_cached(sql)?.execute(params![name, mtime])?;
        }
        for name in &self.names_gone {
            change.execute("DELETE FROM names WHERE name = ?1", [name])?;
        }
        change.commit()?;
        Ok(refreshed)
    }
}

fn insert(db: &Transaction<'_>, line: &Line) -> Result<(), IndexError> {
    let s = &line.summary;
    db.prepare_cached("DELETE FROM runs WHERE id = ?1")?.execute([&s.id])?;
    let sql = "INSERT INTO runs VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17)";
    let verdict = s.verdict.as_deref().unwrap_or("none");
    let number = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
    db.prepare_cached(sql)?.execute(params![
        s.id,
        s.name,
        line.started_ms,
        s.status.as_str(),
        verdict,
        severity(verdict, s.tone()),
        s.workload,
        s.cluster,
        s.operations.map_or(-1, number),
        number(s.violations),
        words(s),
        serde_json::to_string(s)?,
        line.stamp,
        line.settled,
        s.tone(),
        s.ledger.as_ref().map(serde_json::to_string).transpose()?,
        serde_json::to_string(&RunRecord::from(s))?,
    ])?;
    for nemesis in &s.nemesis {
        db.prepare_cached("INSERT OR IGNORE INTO nemeses VALUES (?1, ?2)")?
            .execute(params![s.id, nemesis])?;
    }
    for (anomaly, count) in s.anomalies.iter().chain(&s.observations) {
        db.prepare_cached("INSERT INTO anomalies VALUES (?1, ?2, ?3)")?.execute(params![
            s.id,
            anomaly,
            number(*count)
        ])?;
    }
    for finding in s.findings.iter().filter(|finding| finding.is_tracked()) {
        db.prepare_cached("INSERT OR IGNORE INTO findings VALUES (?1, ?2)")?
            .execute(params![s.id, finding.signature])?;
    }
    Ok(())
}

/// The order in which verdicts are looked at: what is broken first, then what lost or duplicated records.
fn severity(verdict: &str, tone: Option<&str>) -> i64 {
    match (verdict, tone) {
        ("invalid", _) => 0,
        (_, Some("warning")) => 1,
        ("unknown", _) => 2,
        ("valid", _) => 3,
        _ => 4,
    }
}

/// Everything of a run that a search looks at, in lower case.
fn words(run: &RunSummary) -> String {
    let mut text = run.id.clone();
    let singles = [&run.headline, &run.workload, &run.cluster, &run.verdict, &run.problem];
    let lists = [&run.nemesis, &run.bugs, &run.reasons];
    let seed = run.seed.map(|s| s.to_string());
    let parts = singles
        .into_iter()
        .flatten()
        .chain(lists.into_iter().flatten())
        .chain(
            [
                &run.cluster_name,
                &run.cluster_address,
                &run.provenance.build,
                &run.provenance.commit,
            ]
            .into_iter()
            .flatten(),
        )
        .chain(run.anomalies.keys())
        .chain(run.observations.keys())
        .chain(run.findings.iter().map(|finding| &finding.signature))
        .chain(&seed);
    for part in parts {
        text.push(' ');
        text.push_str(part);
    }
    text.push(' ');
    text.push_str(run.status.as_str());
    text.to_lowercase()
}

fn names(db: &Connection) -> Result<BTreeMap<String, i64>, IndexError> {
    let mut query = db.prepare_cached("SELECT name, mtime_ns FROM names")?;
    let rows = query.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?;
    Ok(rows.collect::<Result<_, _>>()?)
}

fn known<P: rusqlite::Params>(
    db: &Connection,
    condition: &str,
    values: P,
) -> Result<BTreeMap<String, Known>, IndexError> {
    let sql = format!("SELECT id, stamp, settled, status = 'running' FROM runs WHERE {condition}");
    let mut query = db.prepare_cached(&sql)?;
    let rows = query.query_map(values, |row| {
        let known = Known { stamp: row.get(1)?, settled: row.get(2)?, running: row.get(3)? };
        Ok((row.get(0)?, known))
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// The time of change in nanoseconds, when it is old enough to tell every later change from it.
fn settled_mtime(meta: &fs::Metadata) -> Option<i64> {
    let at = meta.modified().ok()?;
    let age = SystemTime::now().duration_since(at).ok()?;
    let ns = at.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_nanos();
    (age > FRESH).then_some(i64::try_from(ns).ok()?)
}

fn path_of(store: &Store) -> PathBuf {
    store.root().join(".index").join("index.sqlite")
}

fn opened(path: &Path) -> Result<Connection, IndexError> {
    if let Some(folder) = path.parent() {
        create_private(folder).map_err(StoreError::io("create", folder))?;
    }
    match connect(path) {
        Ok(Some(db)) => Ok(db),
        Ok(None) => rebuilt(path),
        Err(IndexError::Sqlite(error)) if is_damage(&error) => {
            tracing::warn!(%error, path = %path.display(), "the index is damaged; rebuilding it");
            rebuilt(path)
        }
        Err(error) => Err(error),
    }
}

fn in_memory() -> Result<Connection, IndexError> {
    let mut db = Connection::open_in_memory()?;
    db.pragma_update(None, "temp_store", "memory")?;
    schema::prepare(&mut db)?;
    Ok(db)
}

fn is_full(error: &IndexError) -> bool {
    matches!(error, IndexError::Store(StoreError::Full { .. }))
}

/// Why a write failed. SQLite reports a full disk as an I/O error, too, or as a file that it cannot open.
fn explained(store: &Store, error: IndexError) -> IndexError {
    let full = Some(rusqlite::ErrorCode::DiskFull);
    let is_over_quota = matches!(&error, IndexError::Store(StoreError::Io { source, .. })
        if source.kind() == std::io::ErrorKind::QuotaExceeded);
    if is_over_quota
        || matches!(&error, IndexError::Sqlite(error) if error.sqlite_error_code() == full)
    {
        return StoreError::Full { root: store.root().to_owned() }.into();
    }
    store.room().err().map_or(error, IndexError::from)
}

/// The connection; none when the file was written by another version.
fn connect(path: &Path) -> Result<Option<Connection>, IndexError> {
    let mut db = Connection::open(path)?;
    Ok(schema::prepare(&mut db)?.then_some(db))
}

fn rebuilt(path: &Path) -> Result<Connection, IndexError> {
    for suffix in ["", "-wal", "-shm"] {
        let mut name = path.as_os_str().to_owned();
        name.push(suffix);
        match fs::remove_file(&name) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                return Err(StoreError::io("remove", PathBuf::from(name))(e).into());
            }
            _ => {}
        }
    }
    connect(path)?.ok_or_else(|| IndexError::Sqlite(rusqlite::Error::InvalidQuery))
}

/// Rebuilding helps only if the file is damaged.
fn advice(error: &rusqlite::Error) -> &'static str {
    if is_damage(error) { "; `perjury reindex` rebuilds it" } else { "" }
}

fn is_damage(error: &rusqlite::Error) -> bool {
    use rusqlite::ErrorCode::{DatabaseCorrupt, NotADatabase};
    matches!(error.sqlite_error_code(), Some(DatabaseCorrupt | NotADatabase))
}
