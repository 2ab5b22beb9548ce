//! The transaction text of IsoVista and PolySI: one access a line, `r(key,value,session,transaction)` or `w(…)`. Lines that begin
//! with `#` or `//` are comments.
//!
//! All transactions committed, except -1, which stands for the aborted ones. A session runs its transactions in the order of
//! their first lines. The real-time order across sessions is not recorded, so there are no invocations.

use crate::columns::{History, HistoryBuilder, PROCESS_MAX};
use crate::event::{Event, F, Kind, Payload, Process};
use crate::jsonl::ReadOptions;
use crate::lines::{Lines, as_text, plain};
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use indexmap::IndexMap;
use serde_json::{Value, json};
use std::io::BufRead;

/// What stands for the transaction in the accesses of aborted ones.
const ABORTED: &str = "-1";

/// Function, key, value, session and transaction of a line.
type Access<'t> = (&'t str, [&'t str; 4]);

/// What a line says, if it is one of these.
pub(super) fn access(line: &str) -> Option<Access<'_>> {
    let (f, rest) = line.trim().split_once('(')?;
    let mut parts = rest.trim_end_matches(';').strip_suffix(')')?.split(',').map(str::trim);
    let parts = [
        parts.next()?,
        parts.next()?,
        parts.next()?,
        parts.next().filter(|_| parts.next().is_none())?,
    ];
    (matches!(f.trim(), "r" | "w" | "R" | "W") && parts.iter().all(|part| !part.is_empty()))
        .then_some((f.trim(), parts))
}

/// Whether a line is empty or a comment.
pub(super) fn is_comment(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || line == "#" || line.starts_with("# ") || line.starts_with("//")
}

/// A number or null as itself, else a text.
fn datum(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

/// Reads such a history.
pub(super) fn read(
    source: impl BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut lines = Lines::new(source, options.line_bytes_max);
    let mut txns: IndexMap<(String, String), Vec<Value>> = IndexMap::new();
    let mut builder = HistoryBuilder::default();
    loop {
        let number = lines.number + 1;
        let error = |kind| ReadError { name: name.into(), line: number, column: 1, kind };
        let Some(line) = lines.next_line().map_err(error)? else { break };
        let fault = |fault: Fault| fault.in_line(name, number, line.bytes);
        let text = as_text(line.bytes).map_err(|(at, kind)| fault(Fault { at, kind }))?;
        let text = &*plain(text);
        if is_comment(text) {
            continue;
        }
        let Some((f, [key, value, session, txn])) = access(text) else {
            if !line.ended && !txns.is_empty() {
                builder.mark_torn(line.bytes.len() as u64);
                break;
            }
            return Err(fault(Fault::field(
                0,
                "a line must be r(key,value,session,transaction) or w(…)",
            )));
        };
        let access = json!([f.to_lowercase(), datum(key), datum(value)]);
        txns.entry((session.into(), txn.into())).or_default().push(access);
        if txns.len() as u64 > options.events_max {
            return Err(fault(Fault {
                at: 0,
                kind: ReadErrorKind::TooMany { limit: options.events_max },
            }));
        }
    }
    for ((session, txn), accesses) in txns {
        let number = session.parse().ok().filter(|number| *number <= PROCESS_MAX);
        let process = number.map_or_else(|| builder.named_client(&session), Process::Client);
        builder.push(&Event {
            index: 0,
            time: None,
            process: Some(process),
            kind: if txn == ABORTED { Kind::Fail } else { Kind::Ok },
            f: F::Txn,
            value: Payload::Json(accesses.into()),
            error: None,
            ext: serde_json::Map::default(),
        });
    }
    Ok(builder.finish())
}
