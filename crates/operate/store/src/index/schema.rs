//! The tables of the index.

use crate::index::IndexError;
use rusqlite::Connection;
use std::time::Duration;

/// The version of the tables, which `user_version` of the file says.
const VERSION: i64 = 8;
const TABLES: &str = "
    CREATE TABLE names (name TEXT PRIMARY KEY, mtime_ns INTEGER NOT NULL) STRICT;
    CREATE TABLE runs (
        id TEXT PRIMARY KEY,
        name TEXT NOT NULL,
        started_ms INTEGER NOT NULL,
        status TEXT NOT NULL,
        verdict TEXT NOT NULL,
        severity INTEGER NOT NULL,
        workload TEXT,
        cluster TEXT,
        operations INTEGER NOT NULL,
        violations INTEGER NOT NULL,
        words TEXT NOT NULL,
        summary TEXT NOT NULL,
        stamp TEXT NOT NULL,
        settled INTEGER NOT NULL,
        tone TEXT,
        ledger TEXT,
        record TEXT NOT NULL
    ) STRICT;
    CREATE INDEX runs_by_start ON runs (started_ms DESC, id);
    CREATE INDEX runs_by_name ON runs (name, started_ms DESC);
    CREATE INDEX runs_unsettled ON runs (id) WHERE settled = 0;
    CREATE TABLE nemeses (
        run TEXT NOT NULL REFERENCES runs (id) ON DELETE CASCADE,
        nemesis TEXT NOT NULL,
        PRIMARY KEY (run, nemesis)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE anomalies (
        run TEXT NOT NULL REFERENCES runs (id) ON DELETE CASCADE,
        anomaly TEXT NOT NULL,
        count INTEGER NOT NULL,
        PRIMARY KEY (run, anomaly)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX nemeses_by_name ON nemeses (nemesis);
    CREATE INDEX anomalies_by_name ON anomalies (anomaly);
    CREATE TABLE findings (
        run TEXT NOT NULL REFERENCES runs (id) ON DELETE CASCADE,
        signature TEXT NOT NULL,
        PRIMARY KEY (run, signature)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX findings_by_signature ON findings (signature);
";

/// Another process that writes the index needs far less.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);

/// Sets the connection up and makes the tables if there are none. Returns whether they are those of this version.
pub(super) fn prepare(db: &mut Connection) -> Result<bool, IndexError> {
    db.busy_timeout(BUSY_TIMEOUT)?;
    db.pragma_update(None, "journal_mode", "wal")?;
    // The directories are the source of truth: what the index loses in a power cut is read again.
    db.pragma_update(None, "synchronous", "normal")?;
    db.pragma_update(None, "foreign_keys", true)?;
    let change = db.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate)?;
    let version: i64 = change.query_row("PRAGMA user_version", [], |row| row.get(0))?;
    if version == 0 {
        change.execute_batch(TABLES)?;
        change.pragma_update(None, "user_version", VERSION)?;
    }
    change.commit()?;
    Ok(version == 0 || version == VERSION)
}
