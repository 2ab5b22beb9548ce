//! A page of the list: searched, filtered, sorted, counted.

use crate::index::{Index, IndexError};
use crate::ledger::{LedgerSum, RunLedger};
use crate::summary::RunSummary;
use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use schemars::JsonSchema;
use serde::Serialize;
use std::str::FromStr;

/// By what the list can be sorted, each with its column: a verdict by how bad it is.
const SORTS: [(&str, &str); 7] = [
    ("started", "started_ms"),
    ("name", "name"),
    ("verdict", "severity"),
    ("operations", "operations"),
    ("violations", "violations"),
    ("cluster", "cluster"),
    ("workload", "workload"),
];

/// The order of the list; the newest first by default. As text: a name such as `verdict`, with a minus before it for
/// descending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sort {
    column: &'static str,
    falling: bool,
}

impl Default for Sort {
    fn default() -> Sort {
        Sort { column: "started_ms", falling: true }
    }
}

impl FromStr for Sort {
    type Err = String;

    fn from_str(text: &str) -> Result<Sort, String> {
        let name = text.strip_prefix('-').unwrap_or(text);
        let sort = SORTS.iter().find(|(known, _)| *known == name);
        let (_, column) = sort.ok_or_else(|| {
            let names = SORTS.map(|(name, _)| name).join(", ");
            format!(
                "cannot sort by {name:?}; choose one of {names}, with a minus before it for descending order"
            )
        })?;
        Ok(Sort { column, falling: text.starts_with('-') })
    }
}

/// Selects and orders runs. Absent fields do not filter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunQuery {
    /// Words that must all occur, in any column.
    pub q: Vec<String>,
    /// Verdicts, `none`, or statuses; any of them.
    pub verdict: Vec<String>,
    /// Statuses; any of them.
    pub status: Vec<String>,
    /// The run's name.
    pub name: Option<String>,
    /// The workload's name.
    pub workload: Option<String>,
    /// A part of the cluster driver and version, or the whole name of what was tested.
    pub cluster: Option<String>,
    /// A requested fault.
    pub nemesis: Option<String>,
    /// An anomaly that was found.
    pub anomaly: Option<String>,
    /// The signature of a broken promise.
    pub finding: Option<String>,
    /// The label of the build.
    pub build: Option<String>,
    /// Only these runs.
    pub ids: Option<Vec<String>>,
    /// The earliest start, in milliseconds since 1970.
    pub since_ms: Option<i64>,
    /// The latest start, in milliseconds since 1970.
    pub until_ms: Option<i64>,
    /// The order.
    pub sort: Sort,
    /// How many runs to skip.
    pub offset: usize,
    /// The most runs to return.
    pub limit: usize,
}

/// How many runs have each verdict.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VerdictCounts {
    /// A promise was broken.
    pub invalid: usize,
    /// The check was inconclusive.
    pub unknown: usize,
    /// Every promise was kept.
    pub valid: usize,
    /// There is no report.
    pub none: usize,
}

/// The runs of one name.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "RunGroup")]
pub struct Group {
    /// The name.
    pub name: String,
    /// How many runs match.
    pub runs: usize,
    /// How many of them are invalid.
    pub invalid: usize,
    /// How many are valid.
    pub valid: usize,
    /// How many are unknown or have no report.
    pub unknown: usize,
    /// How many lost or duplicated records without breaking a promise. They are also counted as valid or unknown.
    pub warnings: usize,
    /// The newest of them.
    pub latest: RunSummary,
}

/// One page of the list.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct RunPage {
    /// The runs on this page.
    pub runs: Vec<RunSummary>,
    /// How many runs match.
    pub total: usize,
    /// The total number of runs, ignoring all filters.
    pub stored: usize,
    /// The verdicts of the runs that match all filters except the verdict filter.
    pub verdicts: VerdictCounts,
}

/// Conditions in SQL and their values, in order.
#[derive(Default)]
struct Where {
    sql: String,
    values: Vec<Value>,
}

impl Where {
    fn and(&mut self, condition: &str, values: impl IntoIterator<Item = Value>) {
        self.sql.push_str(if self.sql.is_empty() { " WHERE " } else { " AND " });
        self.sql.push_str(condition);
        self.values.extend(values);
    }

    fn any_of(&mut self, columns: &[&str], wanted: &[String]) {
        let marks = vec!["?"; wanted.len()].join(", ");
        let parts: Vec<String> = columns.iter().map(|c| format!("{c} IN ({marks})")).collect();
        let values = columns.iter().flat_map(|_| wanted.iter().cloned().map(Value::Text));
        self.and(&format!("({})", parts.join(" OR ")), values);
    }
}

/// `LIKE` with every character of the text standing for itself.
fn containing(text: &str) -> Value {
    let mut pattern = String::from("%");
    for c in text.to_lowercase().chars() {
        if matches!(c, '%' | '_' | '\\') {
            pattern.push('\\');
        }
        pattern.push(c);
    }
    pattern.push('%');
    Value::Text(pattern)
}

/// All conditions but the one on verdicts.
fn conditions(query: &RunQuery) -> Where {
    let mut wheres = Where::default();
    for word in &query.q {
        wheres.and("words LIKE ? ESCAPE '\\'", [containing(word)]);
    }
    if !query.status.is_empty() {
        wheres.any_of(&["status"], &query.status);
    }
    for (column, wanted) in [("name", &query.name), ("workload", &query.workload)] {
        if let Some(wanted) = wanted {
            wheres.and(&format!("{column} = ?"), [Value::Text(wanted.clone())]);
        }
    }
    if let Some(cluster) = &query.cluster {
        let sql = "(lower(cluster) LIKE ? ESCAPE '\\' OR summary ->> 'tested' = ?)";
        wheres.and(sql, [containing(cluster), Value::Text(cluster.clone())]);
    }
    for (table, column, wanted) in [
        ("nemeses", "nemesis", &query.nemesis),
        ("anomalies", "anomaly", &query.anomaly),
        ("findings", "signature", &query.finding),
    ] {
        if let Some(wanted) = wanted {
            let sql = format!("id IN (SELECT run FROM {table} WHERE {column} = ?)");
            wheres.and(&sql, [Value::Text(wanted.clone())]);
        }
    }
    if let Some(build) = &query.build {
        wheres.and("summary ->> 'build' = ?", [Value::Text(build.clone())]);
    }
    if let Some(ids) = &query.ids {
        let list = serde_json::json!(ids).to_string();
        wheres.and("id IN (SELECT value FROM json_each(?))", [Value::Text(list)]);
    }
    if let Some(since) = query.since_ms {
        wheres.and("started_ms >= ?", [Value::Integer(since)]);
    }
    if let Some(until) = query.until_ms {
        wheres.and("started_ms <= ?", [Value::Integer(until)]);
    }
    wheres
}

fn with_verdicts(query: &RunQuery) -> Where {
    let mut wheres = conditions(query);
    if !query.verdict.is_empty() {
        wheres.any_of(&["verdict", "status"], &query.verdict);
    }
    wheres
}

fn order(Sort { column, falling }: Sort) -> String {
    let direction = if falling { "DESC" } else { "ASC" };
    let newest = if column == "started_ms" { "" } else { "started_ms DESC, " };
    format!(" ORDER BY {column} {direction}, {newest}id")
}

impl Index {
    /// A part of the list. Does not refresh.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`] or [`IndexError::Row`].
    pub fn list(&self, query: &RunQuery) -> Result<RunPage, IndexError> {
        let db = self.db.lock();
        let wheres = with_verdicts(query);
        let total = count(&db, &wheres)?;
        let mut values = wheres.values;
        let number = |n: usize| Value::Integer(i64::try_from(n).unwrap_or(i64::MAX));
        values.extend([number(query.limit), number(query.offset)]);
        let sql =
            format!("SELECT summary FROM runs{}{} LIMIT ? OFFSET ?", wheres.sql, order(query.sort));
        let runs = summaries(&db, &sql, values)?;
        let stored = count(&db, &Where::default())?;
        Ok(RunPage { runs, total, stored, verdicts: verdicts(&db, query)? })
    }

    /// The matching runs grouped by name, the name with the newest run first.
    ///
    /// # Errors
    /// As [`Index::list`].
    pub fn groups(&self, query: &RunQuery) -> Result<Vec<Group>, IndexError> {
        let db = self.db.lock();
        let Where { sql, values } = with_verdicts(query);
        // SQLite takes the other columns of a group from the row with the greatest start.
        let sql = format!(
            "SELECT name, count(*), sum(verdict = 'invalid'), sum(verdict = 'valid'), summary, max(started_ms) AS newest,
             sum(tone IS 'warning')
             FROM runs{sql} GROUP BY name ORDER BY newest DESC, name"
        );
        let mut statement = db.prepare_cached(&sql)?;
        let mut rows = statement.query(params_from_iter(values))?;
        let mut groups = Vec::new();
        while let Some(row) = rows.next()? {
            let (runs, invalid, valid) = (size(row, 1)?, size(row, 2)?, size(row, 3)?);
            let latest = serde_json::from_str(&row.get::<_, String>(4)?)?;
            let unknown = runs - invalid - valid;
            let (name, warnings) = (row.get(0)?, size(row, 6)?);
            groups.push(Group { name, runs, invalid, valid, unknown, warnings, latest });
        }
        Ok(groups)
    }

    /// The ledgers of all runs together.
    ///
    /// # Errors
    /// As [`Index::list`].
    pub fn ledger(&self) -> Result<LedgerSum, IndexError> {
        let db = self.db.lock();
        let mut statement =
            db.prepare_cached("SELECT ledger FROM runs WHERE ledger IS NOT NULL")?;
        let rows = statement.query_map([], |row| row.get::<_, String>(0))?;
        rows.map(|text| Ok(serde_json::from_str::<RunLedger>(&text?)?)).collect()
    }

    /// The summaries of those of these runs that exist.
    ///
    /// # Errors
    /// As [`Index::list`].
    pub fn of_ids(&self, ids: &[&str]) -> Result<Vec<RunSummary>, IndexError> {
        let db = self.db.lock();
        let mut statement = db.prepare_cached("SELECT summary FROM runs WHERE id = ?1")?;
        let mut found = Vec::new();
        for id in ids {
            for text in statement.query_map([id], |row| row.get::<_, String>(0))? {
                found.push(serde_json::from_str(&text?)?);
            }
        }
        Ok(found)
    }

    /// Every run of the index, newest first. For comparisons with the directories and for retention.
    ///
    /// # Errors
    /// As [`Index::list`].
    pub fn all(&self) -> Result<Vec<RunSummary>, IndexError> {
        summaries(
            &self.db.lock(),
            "SELECT summary FROM runs ORDER BY started_ms DESC, id",
            Vec::new(),
        )
    }
}

/// A count that SQLite gave.
fn size(row: &rusqlite::Row<'_>, at: usize) -> rusqlite::Result<usize> {
    Ok(usize::try_from(row.get::<_, i64>(at)?).unwrap_or(0))
}

fn count(db: &Connection, wheres: &Where) -> Result<usize, IndexError> {
    let sql = format!("SELECT count(*) FROM runs{}", wheres.sql);
    let mut statement = db.prepare_cached(&sql)?;
    Ok(statement.query_row(params_from_iter(&wheres.values), |row| size(row, 0))?)
}

fn verdicts(db: &Connection, query: &RunQuery) -> Result<VerdictCounts, IndexError> {
    let Where { sql, values } = conditions(query);
    let sql = format!("SELECT verdict, count(*) FROM runs{sql} GROUP BY verdict");
    let mut statement = db.prepare_cached(&sql)?;
    let mut rows = statement.query(params_from_iter(values))?;
    let mut counts = VerdictCounts::default();
    while let Some(row) = rows.next()? {
        let n = size(row, 1)?;
        match row.get_ref(0)?.as_str().unwrap_or_default() {
            "invalid" => counts.invalid += n,
            "unknown" => counts.unknown += n,
            "valid" => counts.valid += n,
            _ => counts.none += n,
        }
    }
    Ok(counts)
}

pub(super) fn summaries(
    db: &Connection,
    sql: &str,
    values: Vec<Value>,
) -> Result<Vec<RunSummary>, IndexError> {
    let mut statement = db.prepare_cached(sql)?;
    let rows = statement.query_map(params_from_iter(values), |row| row.get::<_, String>(0))?;
    rows.map(|text| Ok(serde_json::from_str(&text?)?)).collect()
}
