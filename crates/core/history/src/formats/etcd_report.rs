//! The client reports of etcd's robustness tests, `client-N/operations.json`: requests and responses as Porcupine takes them.
//!
//! They become transactions over registers: one register for each key of the store, and one for the last revision that a
//! response reported. Every change reads and writes that register, and every other operation reads it, which orders them all. A
//! range request reads the keys that it returned. Another key is recorded as missing if the revisions show that it existed
//! before.
//!
//! An operation that ended in an error may have happened, or may happen later. Reads of old revisions, leases by themselves,
//! compactions and defragmentations carry no information about current values.

use crate::columns::{History, HistoryBuilder};
use crate::event::{Event, F, Kind, Payload, Process};
use crate::forms::Forms;
use crate::jsonl::ReadOptions;
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

/// One request with its response. Go writes empty lists as null.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Operation {
    client_id: u16,
    input: Request,
    /// Nanoseconds since the beginning of the test.
    call: i64,
    output: Response,
    r#return: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Request {
    lease_revoke: Option<Lease>,
    range: Option<Range>,
    txn: Option<Txn>,
}

#[derive(Debug, Deserialize)]
struct Lease {
    #[serde(rename = "LeaseID")]
    id: i64,
}

/// From `start` up to `end`, which is not part of it; `start` alone where that is empty.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Range {
    start: String,
    end: String,
    revision: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Txn {
    conditions: Option<Vec<Condition>>,
    operations_on_success: Option<Vec<Access>>,
    operations_on_failure: Option<Vec<Access>>,
}

/// The key must have been written last at this revision, or have this version; 0 where there is no key.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Condition {
    key: String,
    expected_revision: i64,
    #[serde(default)]
    expected_version: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Access {
    r#type: String,
    #[serde(default)]
    range: Range,
    #[serde(default)]
    put: Put,
    #[serde(default)]
    delete: Delete,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Put {
    key: String,
    value: Datum,
    #[serde(rename = "LeaseID")]
    lease: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Delete {
    key: String,
}

/// A value, or the hash of one that is long.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Datum {
    value: String,
    hash: u32,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Response {
    txn: Option<Answer>,
    range: Option<Found>,
    #[serde(default)]
    client_error: String,
    #[serde(default)]
    revision: i64,
    #[serde(default)]
    persisted: bool,
    #[serde(default)]
    error: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    failure: bool,
    results: Option<Vec<Found>>,
}

/// What a range or a delete found.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Found {
    #[serde(rename = "KVs")]
    kvs: Option<Vec<KeyValue>>,
    #[serde(default)]
    count: usize,
    #[serde(default)]
    deleted: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KeyValue {
    key: String,
    #[serde(default)]
    value: Datum,
    #[serde(default)]
    mod_revision: i64,
}

impl Access {
    /// Whether it is of this type: put, delete or range.
    fn is(&self, name: &str) -> bool {
        self.r#type.strip_suffix("-operation") == Some(name)
    }

    /// What a put or a delete writes.
    fn write(&self) -> Value {
        match self.is("put") {
            true => json!(["w", self.put.key, self.put.value.json()]),
            false => json!(["w", self.delete.key, null]),
        }
    }
}

impl Datum {
    /// Only some of the requests have long values replaced by their hash (FNV-1a), and all responses.
    fn json(&self) -> Value {
        const LONG: usize = 20;
        let hash = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(16_777_619);
        match (self.value.len(), self.hash) {
            (LONG.., _) => self.value.bytes().fold(2_166_136_261, hash).into(),
            (0, 1..) => self.hash.into(),
            _ => self.value.as_str().into(),
        }
    }
}

/// What must be known of the whole run to tell what one operation read.
#[derive(Debug, Default)]
struct Store<'o> {
    keys: BTreeSet<&'o str>,
    /// The value that a key got at a revision; none when it was deleted.
    versions: BTreeMap<(&'o str, i64), Option<&'o Datum>>,
    /// The revisions at which something changed, as far as responses say it, with the lease that ended there, if it was that.
    changes: BTreeMap<i64, i64>,
    /// What was attached to a lease, and whether that is certain.
    leases: FxHashMap<i64, Vec<(&'o Put, bool)>>,
}

/// The register that holds the last revision of the store that a response reported.
const REVISION: &str = "(revision)";

/// What a key holds that was deleted at this revision.
fn deleted(revision: i64) -> Value {
    format!("deleted at revision {revision}").into()
}

impl Operation {
    fn is_ok(&self) -> bool {
        let Response { error, persisted, .. } = &self.output;
        error.is_empty() && !persisted
    }

    /// Whether a transaction that succeeded changed something.
    fn changes(&self) -> bool {
        let deleted = |found: Option<&Found>| found.is_some_and(|found| found.deleted > 0);
        self.accesses().any(|(access, found)| access.is("put") || deleted(found))
    }

    /// The accesses of the branch that was taken, with what they found; of all branches where that is not known.
    fn accesses(&self) -> impl Iterator<Item = (&Access, Option<&Found>)> {
        let answer = self.output.txn.as_ref().filter(|_| self.is_ok());
        let branches = self.input.txn.iter().flat_map(move |txn| {
            let both = [(&txn.operations_on_success, false), (&txn.operations_on_failure, true)];
            both.into_iter()
                .filter(move |(_, failure)| answer.is_none_or(|a| a.failure == *failure))
        });
        let found = move |at: usize| answer.and_then(|a| a.results.as_ref()?.get(at));
        branches.flat_map(move |(branch, _)| {
            branch.iter().flatten().enumerate().map(move |(at, access)| (access, found(at)))
        })
    }
}

impl<'o> Store<'o> {
    fn of(operations: &'o [Operation]) -> Store<'o> {
        let mut store = Store::default();
        for op in operations {
            let ranges = op.output.range.iter().chain(op.accesses().filter_map(|(_, found)| found));
            for kv in ranges.flat_map(|found| found.kvs.iter().flatten()) {
                store.versions.insert((&kv.key, kv.mod_revision), Some(&kv.value));
            }
            for (Access { put, .. }, _) in op.accesses().filter(|(access, _)| access.is("put")) {
                store.keys.insert(&put.key);
                if op.is_ok() {
                    store.versions.insert((&put.key, op.output.revision), Some(&put.value));
                }
                store.leases.entry(put.lease).or_default().push((put, op.is_ok()));
            }
        }
        let certain = || operations.iter().filter(|op| op.is_ok());
        for op in certain().filter(|op| op.changes()) {
            store.changes.insert(op.output.revision, 0);
            for (access, _) in op.accesses().filter(|(access, _)| access.is("delete")) {
                store.versions.entry((&access.delete.key, op.output.revision)).or_insert(None);
            }
        }
        for (op, lease) in certain().filter_map(|op| Some((op, op.input.lease_revoke.as_ref()?))) {
            let revision = op.output.revision;
            let is_last = |put: &Put| store.value(&put.key, revision - 1) == Some(&put.value);
            let ended: Vec<_> = store.leased(op).filter(|(put, _)| is_last(put)).collect();
            // An operation that changed nothing has the revision of another.
            if !ended.is_empty() && !store.changes.contains_key(&revision) {
                store.changes.insert(revision, lease.id);
                store
                    .versions
                    .extend(ended.iter().map(|(put, _)| ((put.key.as_str(), revision), None)));
            }
        }
        store
    }

    /// What a key last held up to a revision; none when it was not there.
    fn value(&self, key: &'o str, revision: i64) -> Option<&'o Datum> {
        *self.versions.range((key, 0)..=(key, revision.max(0))).next_back()?.1
    }

    /// What was attached to the lease that an operation revokes.
    fn leased(&self, op: &Operation) -> impl Iterator<Item = (&'o Put, bool)> {
        let revoked = op.input.lease_revoke.as_ref().and_then(|lease| self.leases.get(&lease.id));
        revoked.into_iter().flatten().copied()
    }

    /// What a range read at a revision.
    fn reads(&self, range: &Range, found: &Found, revision: i64) -> Vec<Value> {
        let kvs = || found.kvs.iter().flatten();
        let returned: FxHashSet<&str> = kvs().map(|kv| kv.key.as_str()).collect();
        // Where there were more than were asked for, the first ones were returned.
        let is_whole = found.count <= returned.len();
        let is_in = |key: &str| match range.end.as_str() {
            "" => key == range.start,
            end => key >= range.start.as_str() && (end == "\0" || key < end),
        };
        let is_reported = |key: &str| {
            !returned.contains(key) && (is_whole || returned.iter().any(|other| key < *other))
        };
        let missing = self.keys.iter().filter(|key| is_in(key) && is_reported(key));
        let missing = missing.filter_map(|key| self.missing(key, revision));
        kvs().map(|kv| json!(["r", kv.key, kv.value.json()])).chain(missing).collect()
    }

    /// The read that found no such key at a revision, unless the revisions explain it.
    fn missing(&self, key: &'o str, revision: i64) -> Option<Value> {
        self.value(key, revision).map(|_| json!(["r", key, null]))
    }

    /// What an operation that succeeded read and wrote.
    fn done(&self, op: &'o Operation) -> Vec<Value> {
        let revision = op.output.revision;
        let ended = self.leased(op).map(|(put, _)| put.key.as_str());
        let lease = op.input.lease_revoke.as_ref().map(|lease| lease.id);
        let is_end = lease.is_some() && self.changes.get(&revision).copied() == lease;
        let is_gone = |key: &&str| is_end && self.versions.get(&(*key, revision)) == Some(&None);
        let ended: Vec<&str> = ended.filter(is_gone).collect();
        let has_changed = op.changes() || !ended.is_empty();
        // A transaction that changes something finds the store as it was before.
        let before = revision - i64::from(has_changed);
        let mut mops = Vec::new();
        if let Some((range, found)) = op.input.range.as_ref().zip(op.output.range.as_ref()) {
            if range.revision != 0 {
                return mops;
            }
            mops = self.reads(range, found, revision);
        }
        let held = op.output.txn.as_ref().is_some_and(|answer| !answer.failure);
        let txn = op.input.txn.iter().filter(|_| held);
        let conditions = txn.flat_map(|txn| txn.conditions.iter().flatten());
        mops.extend(conditions.filter_map(|condition| {
            let Condition { key, expected_revision, expected_version } = condition;
            if (*expected_revision, *expected_version) == (0, 0) {
                return self.missing(key, before);
            }
            let value = (*self.versions.get(&(key.as_str(), *expected_revision))?)?;
            Some(json!(["r", key, value.json()]))
        }));
        for (access, found) in op.accesses() {
            let key = access.delete.key.as_str();
            match found {
                _ if access.is("put") => mops.push(access.write()),
                Some(found) if access.is("range") => {
                    let mut reads = self.reads(&access.range, found, before);
                    let own = |key: &Value| mops.iter().any(|mop| mop[0] == "w" && mop[1] == *key);
                    reads.retain(|read| !read[2].is_null() || !own(&read[1]));
                    mops.extend(reads);
                }
                Some(found) if found.deleted > 0 => mops.push(json!(["w", key, deleted(revision)])),
                _ => mops.extend(self.missing(key, before)),
            }
        }
        mops.extend(ended.iter().map(|key| json!(["w", key, deleted(revision)])));
        if op.input.txn.is_some() || op.input.range.is_some() || has_changed {
            let last = self.changes.range(..=before).next_back().map(|(revision, _)| revision);
            mops.push(json!(["r", REVISION, last]));
            mops.extend(has_changed.then(|| json!(["w", REVISION, revision])));
        }
        mops
    }

    /// What an operation may have written, each part by itself.
    fn possible(&self, op: &Operation) -> Vec<Vec<Value>> {
        let leased = self.leased(op).filter(|(_, is_certain)| !op.is_ok() || !is_certain);
        let mut all: Vec<_> = leased.map(|(put, _)| vec![json!(["w", put.key, null])]).collect();
        let txn = op.input.txn.iter().filter(|_| !op.is_ok());
        for branch in txn.flat_map(|txn| [&txn.operations_on_success, &txn.operations_on_failure]) {
            let writes = branch.iter().flatten().filter(|access| !access.is("range"));
            let writes: Vec<Value> = writes.map(Access::write).collect();
            if !writes.is_empty() {
                all.push(writes);
            }
        }
        all
    }
}

/// The invocation's value: the results of reads are not known yet.
fn asked(mops: &[Value]) -> Value {
    let open = |mop: &Value| if mop[0] == "r" { json!(["r", mop[1], null]) } else { mop.clone() };
    mops.iter().map(open).collect()
}

/// Whether this text begins with such an operation.
pub(super) fn is_one(text: &str) -> bool {
    let is_request =
        || ["\"LeaseGrant\"", "\"Range\"", "\"Txn\""].iter().any(|name| text.contains(name));
    text.lines().take(3).any(|line| line.contains("\"ClientId\":")) && is_request()
}

/// Reads the operations of one client. Returns whether the last one was cut off.
fn operations(
    source: impl BufRead,
    name: &str,
    options: &ReadOptions,
    all: &mut Vec<Operation>,
) -> Result<bool, ReadError> {
    let mut forms = Forms::new(source, name, options.line_bytes_max);
    while let Some(text) = forms.next_form()? {
        match serde_json::from_str(text) {
            Ok(operation) => all.push(operation),
            Err(e) => {
                let before =
                    text.split_inclusive('\n').take(e.line().saturating_sub(1)).map(str::len);
                let at = before.sum::<usize>() + e.column().saturating_sub(1);
                let message = e.to_string();
                let message = message.split(" at line ").next().unwrap_or_default();
                return Err(forms.error(Fault::json(at, message)));
            }
        }
        if all.len() as u64 > options.events_max / 2 {
            let kind = ReadErrorKind::TooMany { limit: options.events_max };
            return Err(forms.error(Fault { at: 0, kind }));
        }
    }
    Ok(forms.torn().is_some())
}

/// Reads the reports of all clients of a test as one history.
pub(super) fn read<R: BufRead>(
    sources: &mut [(&str, R)],
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let (mut all, mut torn) = (Vec::new(), false);
    for (name, source) in sources {
        torn |= operations(source, name, options, &mut all)?;
    }
    let store = Store::of(&all);
    let mut process = all.iter().map(|op| u32::from(op.client_id)).max().unwrap_or_default();
    let mut rows: Vec<(i64, Kind, u32, Value)> = Vec::new();
    for op in &all {
        let mut add = |process: u32, mops: Vec<Value>, kind: Kind| {
            rows.push((op.call, Kind::Invoke, process, asked(&mops)));
            rows.push((op.r#return, kind, process, mops.into()));
        };
        if op.is_ok() && op.output.client_error.is_empty() {
            add(op.client_id.into(), store.done(op), Kind::Ok);
        }
        for mops in store.possible(op) {
            process += 1;
            add(process, mops, Kind::Info);
        }
    }
    // Operations that touch overlap.
    rows.sort_by_key(|(time, kind, ..)| (*time, *kind != Kind::Invoke));
    let mut builder = HistoryBuilder::default();
    for (time, kind, process, mops) in rows {
        builder.push(&Event {
            index: 0,
            time: Some(time),
            process: Some(Process::Client(process)),
            kind,
            f: F::Txn,
            value: Payload::Json(mops),
            error: None,
            ext: Map::default(),
        });
    }
    if torn {
        builder.mark_torn(0);
    }
    Ok(builder.finish())
}
