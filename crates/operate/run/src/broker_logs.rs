//! Adds to a history what the log files of Apache Kafka's brokers say, so that causes can be proved.

use chrono::{DateTime, FixedOffset, NaiveDateTime, TimeDelta, Utc};
use perjury_cluster::drivers::kafka::read_line;
use perjury_cluster::{ClusterNote, INTERNAL_TOPICS, LogFact, without_colour};
use perjury_history::note::Note;
use perjury_history::{Event, F, History, HistoryBuilder, Kind, Payload};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// A longer line is read in pieces, none of which says anything.
const LINE_BYTES: u64 = 64 * 1024;
/// How Kafka's loggers name the broker that they belong to.
const OWN_IDS: [&str; 3] = ["[Broker id=", "[BrokerServer id=", "[ReplicaManager broker="];
/// How far the brokers' clocks may differ from the recorder's before a line counts as outside the run.
const SLACK: TimeDelta = TimeDelta::seconds(2);

/// Why log files add nothing to a history.
#[derive(Debug, thiserror::Error)]
pub enum BrokerLogError {
    /// Lines cannot be placed in it.
    #[error("the history does not say when it began, so broker logs cannot be placed in it")]
    Untimed,
    /// A file cannot be used.
    #[error("the broker log {} cannot be used: {why}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
}

/// What one file says.
#[derive(Debug, Default)]
struct Log {
    ids: BTreeSet<i32>,
    /// The lines about replicas within the run.
    facts: Vec<(DateTime<Utc>, LogFact, String)>,
    /// The time of the last other line about a replica.
    outside: Option<DateTime<Utc>>,
}

/// The history with what these files say about replicas while it was recorded. That follows its last event, so every event keeps its
/// number. Each argument is `FILE` or `BROKER=FILE`; `zone` is that of times without one.
///
/// # Errors
/// [`BrokerLogError`], also for a file that would add nothing.
pub fn with_broker_logs(
    history: &History,
    arguments: &[String],
    zone: FixedOffset,
) -> Result<History, BrokerLogError> {
    let started =
        history.header.started.as_deref().and_then(|text| DateTime::parse_from_rfc3339(text).ok());
    let last = (0..history.len()).rev().find_map(|row| history.time(row));
    let (started, last) = started.zip(last).ok_or(BrokerLogError::Untimed)?;
    let run = (started.to_utc(), started.to_utc() + TimeDelta::nanoseconds(last));
    // The brokers also log other people's topics.
    let is_own = |topic: &str, partition: i32| {
        INTERNAL_TOPICS.contains(&topic)
            || history.key_id(&format!("{topic}-{partition}").into()).is_some()
    };
    let mut notes = Vec::new();
    for argument in arguments {
        let named =
            argument.split_once('=').and_then(|(id, path)| Some((Some(id.parse().ok()?), path)));
        let (id, path) = named.unwrap_or((None, argument));
        let failed = |why| BrokerLogError::File { path: path.into(), why };
        let log =
            read(Path::new(path), run, zone, is_own).map_err(|error| failed(error.to_string()))?;
        let node = Some(log.broker(id, run).map_err(failed)?);
        for (at, fact, line) in log.facts {
            let at = (at - run.0).num_nanoseconds().map(|ns| ns.max(0).cast_unsigned());
            notes.push(ClusterNote { at, node, seen: fact.seen_in(&line) });
        }
    }
    notes.sort_by_key(|note| (note.at, note.node));
    notes.dedup();
    let mut builder = HistoryBuilder::new(history.header.clone());
    history.events().for_each(|event| builder.push(&event));
    for (index, note) in (history.first() + history.len() as u64..).zip(notes) {
        let (process, f, value) = Note::from(note).into_row();
        let (process, f, value) = (Some(process), F::parse(&f), Payload::Json(value));
        builder.push(&Event {
            index,
            time: Some(last),
            process,
            kind: Kind::Info,
            f,
            value,
            error: None,
            ext: serde_json::Map::new(),
        });
    }
    Ok(builder.finish())
}

fn read(
    path: &Path,
    (from, to): (DateTime<Utc>, DateTime<Utc>),
    zone: FixedOffset,
    is_own: impl Fn(&str, i32) -> bool,
) -> io::Result<Log> {
    let mut reader = BufReader::new(perjury_platform::text::decoded(File::open(path)?));
    let mut log = Log::default();
    let (mut bytes, secrets) = (Vec::new(), perjury_secrets::Secrets::new());
    while reader.by_ref().take(LINE_BYTES).read_until(b'\n', &mut bytes)? > 0 {
        // Files that were appended to one another have a byte-order mark each.
        let line = without_colour(
            String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').trim_end(),
        );
        bytes.clear();
        log.ids.extend(
            OWN_IDS
                .iter()
                .find_map(|own| line.split_once(own)?.1.split(']').next()?.parse::<i32>().ok()),
        );
        let fact = read_line(&line).filter(|fact| matches!(fact, LogFact::Replica(topic, partition, _) if is_own(topic, *partition)));
        match fact.and_then(|fact| Some((time_of(&line, zone)?, fact))) {
            Some((at, fact)) if (from - SLACK..=to + SLACK).contains(&at) => {
                log.facts.push((at, fact, secrets.text(&line).into_owned()))
            }
            Some((at, _)) => log.outside = Some(at),
            None => {}
        }
    }
    Ok(log)
}

/// The time with which a line begins: as Docker, Podman and kubectl add it with `--timestamps`, or as Kafka writes it.
fn time_of(line: &str, zone: FixedOffset) -> Option<DateTime<Utc>> {
    if let Ok(at) = DateTime::parse_from_rfc3339(line.split(' ').next()?) {
        return Some(at.to_utc());
    }
    let own = line.strip_prefix('[')?.split(']').next()?.replace(',', ".").replace('T', " ");
    let local = NaiveDateTime::parse_from_str(&own, "%Y-%m-%d %H:%M:%S%.f").ok()?;
    Some(local.and_local_timezone(zone).single()?.to_utc())
}

impl Log {
    /// Whose log this is, if it is of use.
    fn broker(
        &self,
        named: Option<i32>,
        (from, to): (DateTime<Utc>, DateTime<Utc>),
    ) -> Result<i32, String> {
        let shown = |at: DateTime<Utc>| at.format("%Y-%m-%d %H:%M:%S UTC");
        match (self.facts.is_empty(), self.outside, Vec::from_iter(self.ids.iter().copied().chain(named).collect::<BTreeSet<_>>()).as_slice()) {
            (true, None, _) => Err("it has no dated line of Apache Kafka about a partition of the history; give server.log and state-change.log as plain text, at level INFO".into()),
            (true, Some(at), _) => Err(format!(
                "the run lasted from {} to {}, but its last line about a replica is from {}; if the broker's time is not UTC, give --broker-log-zone",
                shown(from), shown(to), shown(at)
            )),
            (_, _, [id]) => Ok(*id),
            (_, _, []) => Err("it does not name its broker: give it as ID=FILE".into()),
            (_, _, ids) => Err(format!("it would be that of the brokers {ids:?}: give each broker's log by itself")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_history::Header;

    const LEADS: &str = "INFO [Broker id=2] Leader t-0 with topic id Some(x) starts at leader epoch 1 from offset 7 with partition epoch 1";
    const CUTS: &str = "INFO [UnifiedLog partition=t-0, dir=/data] Truncating to offset 7";

    /// The broker and the time in milliseconds of what a file adds to a run of one minute.
    fn added(prefix: &str, text: &str, hours: i32) -> Result<Vec<(i32, u64)>, String> {
        let header =
            Header { started: Some("2026-03-01T10:00:00.000Z".into()), ..Header::default() };
        let mut builder = HistoryBuilder::new(header);
        let row = r#"{"index":0,"time":60000000000,"process":0,"type":"invoke","f":"send","value":[["send","t-0",1]]}"#;
        builder.push(&serde_json::from_str(row).unwrap());
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let (given, zone) = (
            [format!("{prefix}{}", file.path().display())],
            FixedOffset::east_opt(hours * 3600).unwrap(),
        );
        let all =
            with_broker_logs(&builder.finish(), &given, zone).map_err(|error| error.to_string())?;
        let of = |row| {
            if let Some(Note::Cluster(note)) = all.note(row) {
                note.node.zip(note.at.map(|ns| ns / 1_000_000))
            } else {
                None
            }
        };
        Ok((1..all.len()).map(|row| of(row).unwrap()).collect())
    }

    #[test]
    fn lines_within_the_run_are_placed_by_their_times() {
        let text = format!(
            "\u{feff}[2026-03-01 12:00:01,500] {LEADS}\r\n[2026-03-01 12:00:09,000] {CUTS}\r\n[2026-03-01 13:00:00,000] {CUTS}"
        );
        assert_eq!(added("", &text, 2), Ok(vec![(2, 1_500), (2, 9_000)]));
        assert!(added("", &text, 0).unwrap_err().contains("--broker-log-zone"));
        assert!(added("1=", &text, 2).unwrap_err().contains("[1, 2]"));
        let stamped = format!("2026-03-01T10:00:03.250000000Z 12:00:03.249 {CUTS}\n");
        assert_eq!(added("3=", &stamped, 2), Ok(vec![(3, 3_250)]));
        let shared = stamped.replace("t-0", "payroll-0") + &stamped;
        assert_eq!(added("3=", &shared, 2), Ok(vec![(3, 3_250)]));
        assert!(added("", &stamped, 0).unwrap_err().contains("ID=FILE"));
        assert!(added("", "hello\n", 0).unwrap_err().contains("no dated line"));
    }
}
