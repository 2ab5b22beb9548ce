//! Hands one file or several to the reader of their format, and accounts for them.

use super::accounts::{Counted, short_names};
use super::times::{Convention, Fractions, TIME_UNIT};
use super::{BYTE_ORDER_MARK, FileFormat, Reading, SOURCE, TimeUnit, detect};
use super::{
    arrange, elle_json, etcd_report, intervals, kafka_tools, stated_model, text_log, txn_text,
    unnamed,
};
use crate::claims::{CLAIMS, Claims};
use crate::columns::History;
use crate::errors::doubtful_failures;
use crate::header::Header;
use crate::jsonl::{self, ReadOptions};
use crate::lines::as_text;
use crate::numbering::Numbering;
use crate::printed::{FILES, FileAccount};
use crate::read_error::{ReadError, ReadErrorKind};
use std::io::BufRead;

/// Files, each with its name for messages. Their buffers should be large: a format is recognised by what the first read returns.
pub type Sources<'a> = [(&'a str, &'a mut dyn BufRead)];

/// A history, and what its files were taken for.
struct Read {
    history: History,
    format: FileFormat,
    time_unit: Option<TimeUnit>,
}

/// Reads one history, or the logs of several clients as one, in the way that the user describes. The logs may come from Kafka clients,
/// from etcd's robustness tests, or from any client that records operations as Jepsen does. A `jepsen.log` after the history of its
/// run only adds the consistency models that it states.
///
/// # Errors
/// Reports the file, line and column of the first error, a file that contributes nothing, or an option that does not apply.
pub fn read_files(
    sources: &mut Sources<'_>,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    if let [first, (name, log)] = sources
        && name.rsplit('/').next() == Some("jepsen.log")
    {
        let mut history = read_files(std::slice::from_mut(first), reading, options)?;
        stated_model::adopt(log.fill_buf().unwrap_or_default(), &mut history.header);
        return Ok(history);
    }
    let paths: Vec<&str> = sources.iter().map(|(path, _)| *path).collect();
    // The report of a native history is the same wherever and in whichever form it lies, and counting its lines would take time.
    if let [(name, source)] = sources
        && let first = source.fill_buf().unwrap_or_default()
        && (reading.named.is_empty()
            || reading.format.or_else(|| detect(first, "")) == Some(FileFormat::Jsonl)
            || first.starts_with(b";; perjury"))
    {
        return Ok(one(&mut **source, name, reading, options)?.history);
    }
    let mut counted: Vec<Counted<'_>> =
        sources.iter_mut().map(|(_, source)| Counted::new(&mut **source)).collect();
    let mut sources: Vec<(&str, &mut dyn BufRead)> =
        paths.iter().copied().zip(counted.iter_mut().map(|one| one as _)).collect();
    let Read { mut history, format, time_unit } = match &mut sources[..] {
        [(name, source)] => one(&mut **source, name, reading, options)?,
        sources => several(sources, reading, options)?,
    };
    if !reading.named.is_empty() && !matches!(format, FileFormat::Verifiable | FileFormat::Jsonl) {
        let account = |(name, file): (&str, &Counted<'_>)| {
            let (lines, is_log) =
                (file.count(), matches!(format, FileFormat::JepsenLog | FileFormat::EtcdLog));
            let lines_used = if is_log {
                history.len() as u64
            } else {
                lines.saturating_sub(history.torn.into())
            };
            let mut claims = vec!["has every operation of its clients".to_owned()];
            claims.extend(time_unit.map(|unit| format!("has times in {}", unit.name)));
            FileAccount {
                name: name.into(),
                taken_for: format!("a history in {format}"),
                lines,
                lines_used,
                claims,
            }
        };
        let accounts: Vec<FileAccount> =
            short_names(&paths).into_iter().zip(&counted).map(account).collect();
        history.header.other.insert(FILES.into(), serde_json::json!(accounts));
    }
    Ok(history)
}

fn several(
    sources: &mut Sources<'_>,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<Read, ReadError> {
    // A client that did nothing leaves an empty file.
    let begins = sources.iter_mut().map(|(_, source)| source.fill_buf().unwrap_or_default());
    let mut begins = begins.filter(|first| !first.is_empty()).peekable();
    if begins.peek().is_some() && begins.all(is_recorded) && !reading.is_of_printed() {
        return clients(sources, reading, options);
    }
    let mut format = FileFormat::Verifiable;
    for (at, (name, source)) in sources.iter_mut().enumerate().filter(|_| !reading.is_of_printed())
    {
        let error = |kind| ReadError { name: (*name).into(), line: 1, column: 1, kind };
        let first = source.fill_buf().map_err(|e| error(ReadErrorKind::Io(e)))?;
        match detect(first, "") {
            Some(FileFormat::EtcdReport) if at == 0 => format = FileFormat::EtcdReport,
            Some(own) if own == format => {}
            // Objects of other programs, such as the report of a test that keeps the logs of its clients.
            Some(FileFormat::ElleJson | FileFormat::JepsenEdn) if !has_operations(first) => {}
            Some(format) => return Err(error(ReadErrorKind::NotTogether(format.as_str()))),
            // A client that did nothing but warn.
            None if !first.contains(&0) => {}
            None => return Err(unrecognised(first, name)),
        }
        if first.starts_with(BYTE_ORDER_MARK) {
            source.consume(BYTE_ORDER_MARK.len());
        }
    }
    reading.fits(format, sources.first().map_or("", |(name, _)| name))?;
    let history = match format {
        FileFormat::EtcdReport => etcd_report::read(sources, options)?,
        _ => kafka_tools::read(sources, reading, options)?,
    };
    Ok(Read { history, format, time_unit: None })
}

/// Whether a text holds operations as Jepsen records them.
fn is_recorded(text: &[u8]) -> bool {
    matches!(detect(text, ""), Some(FileFormat::ElleJson | FileFormat::JepsenEdn))
        && has_operations(text)
}

/// Reads the files of single clients.
fn clients(
    sources: &mut Sources<'_>,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<Read, ReadError> {
    let mut all = Vec::new();
    for (name, source) in sources.iter_mut() {
        match one(&mut **source, name, reading, options) {
            Err(ReadError { kind: ReadErrorKind::Empty, .. }) if !reading.names(name) => {}
            client => all.push((*name, client?)),
        }
    }
    // They share a clock, also if the times of one do not show their unit.
    let time_unit =
        all.iter().filter_map(|(_, read)| read.time_unit).max_by_key(|unit| unit.nanoseconds);
    let is_unknown = |(_, read): &(&str, Read)| {
        read.time_unit.is_none() && read.history.header.other.contains_key(TIME_UNIT)
    };
    let mark = all.iter().find(|one| time_unit.is_none() && is_unknown(one));
    let mark = mark.map(|(_, read)| read.history.header.other[TIME_UNIT].clone());
    let (name, format) = (all[0].0, all[0].1.format);
    let alike = |(name, read): (_, Read)| match time_unit.filter(|_| read.time_unit != time_unit) {
        None => Ok((name, read.history)),
        unit => {
            Ok((name, Fractions::default().settle(read.history, unit, Convention::Free, name)?.0))
        }
    };
    let clients = all.into_iter().map(alike).collect::<Result<Vec<_>, ReadError>>()?;
    let kind = ReadErrorKind::NotTogether(FileFormat::ElleJson.as_str());
    let mut history = arrange::together(&clients).ok_or(ReadError {
        name: name.into(),
        line: 1,
        column: 1,
        kind,
    })?;
    history.header.other.extend(mark.map(|mark| (TIME_UNIT.to_owned(), mark)));
    Ok(Read { history: with_claims_of(format, history), format, time_unit })
}

/// Whether a text of objects or maps may hold the operations of a history: each has a type.
fn has_operations(text: &[u8]) -> bool {
    [&b"\"type\""[..], b":type"].iter().any(|name| memchr::memmem::find(text, name).is_some())
}

/// Reads a history in the given format, or detects the format. `name` is used in messages, and for detection if the content is
/// ambiguous.
///
/// # Errors
/// Reports the line and column of the first error, or that the format is not recognised.
pub fn read_any(
    source: impl BufRead,
    name: &str,
    format: Option<FileFormat>,
) -> Result<History, ReadError> {
    read_with(source, name, format, &ReadOptions::default())
}

/// As [`read_any`], within these limits.
///
/// # Errors
/// As [`read_any`].
pub fn read_with(
    mut source: impl BufRead,
    name: &str,
    format: Option<FileFormat>,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    Ok(one(&mut source, name, &format.into(), options)?.history)
}

/// The format of a file. What is no history and may show records goes to the reader of printed files, which suggests a pattern.
fn format_of(first: &[u8], name: &str, reading: &Reading) -> Option<FileFormat> {
    let by_content = detect(first, "");
    let format = by_content.or_else(|| detect(first, name));
    let is_jepsens = memchr::memmem::find(first, b"jepsen").is_some();
    let is_printed = match by_content {
        Some(FileFormat::ElleJson) if reading.is_of_printed() => true,
        Some(FileFormat::ElleJson) => {
            !has_operations(first) && kafka_tools::may_have_records(first)
        }
        Some(_) => false,
        None if format == Some(FileFormat::JepsenLog) => reading.is_of_printed() || !is_jepsens,
        None => {
            reading.is_of_printed()
                || (format.is_none() && !first.contains(&0) && kafka_tools::may_have_records(first))
        }
    };
    if is_printed { Some(FileFormat::Verifiable) } else { format }
}

/// Without a type parameter the readers of all formats are compiled once, and with this crate's optimisation.
fn one(
    mut source: &mut dyn BufRead,
    name: &str,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<Read, ReadError> {
    let error = |kind| ReadError { name: name.into(), line: 1, column: 1, kind };
    let first = loop {
        match source.fill_buf() {
            Ok(first) => break first,
            Err(e) if e.kind() == std::io::ErrorKind::Interrupted => {}
            Err(e) => return Err(error(ReadErrorKind::Io(e))),
        }
    };
    if first.is_empty() {
        return Err(error(ReadErrorKind::Empty));
    }
    let Some(format) = reading.format.or_else(|| format_of(first, name, reading)) else {
        return Err(unrecognised(first, name));
    };
    reading.fits(format, name)?;
    let preamble = if format == FileFormat::JepsenLog { first.to_vec() } else { Vec::new() };
    let is_spread = jsonl::is_spread(first);
    if first.starts_with(BYTE_ORDER_MARK) {
        source.consume(BYTE_ORDER_MARK.len());
    }
    let timed = |(history, numbering, fractions): (History, Numbering, Fractions)| {
        // EDN that Perjury wrote has the header of a native history.
        let is_native = history.header.config != Header::default().config
            || !history.header.versions.is_empty()
            || history.header.other.contains_key(TIME_UNIT);
        let convention = match format {
            _ if is_native => Convention::Specified,
            FileFormat::ElleJson => Convention::Free,
            _ => Convention::Usual,
        };
        let (history, unit) = fractions.settle(history, reading.time_unit, convention, name)?;
        let time_unit = unit.filter(|_| (0..history.len()).any(|row| history.time(row).is_some()));
        let history = with_claims_of(format, recorded((history, numbering), format));
        Ok(Read { history, format, time_unit })
    };
    let mut history = match format {
        FileFormat::Jsonl if is_spread => jsonl::spread::read(source, name, options),
        FileFormat::Jsonl => jsonl::read_on(source, name, reading.threads, options),
        FileFormat::JepsenEdn | FileFormat::PorcupineKv | FileFormat::KnossosEdn => {
            return timed(crate::edn::read_numbered(source, name, options)?);
        }
        FileFormat::ElleJson => return timed(elle_json::read(source, name, options)?),
        FileFormat::JepsenLog | FileFormat::JepsenTxt | FileFormat::EtcdLog => {
            text_log::read(source, name, format != FileFormat::JepsenTxt, options)
        }
        FileFormat::EtcdReport => etcd_report::read(&mut [(name, source)], options),
        FileFormat::Intervals => intervals::read(source, name, options),
        FileFormat::TxnText => txn_text::read(source, name, options),
        FileFormat::Verifiable => kafka_tools::read(&mut [(name, &mut source)], reading, options),
        FileFormat::Parquet => {
            Err(error(ReadErrorKind::Parquet("it must be a single file".into())))
        }
    }?;
    if matches!(format, FileFormat::JepsenTxt | FileFormat::EtcdLog | FileFormat::TxnText) {
        history.header.other.insert(SOURCE.into(), format.as_str().into());
    }
    stated_model::adopt(&preamble, &mut history.header);
    if format == FileFormat::Jsonl {
        let unit = reading.time_unit;
        history = Fractions::default().settle(history, unit, Convention::Specified, name)?.0;
    }
    Ok(Read { history: with_claims_of(format, history), format, time_unit: None })
}

/// Jepsen records every error as `info` unless the test names it as a definite failure, and the errors of databases are too many for any
/// table. So its `fail` stands, except in a history of Kafka, whose errors Perjury knows.
fn with_claims_of(format: FileFormat, mut history: History) -> History {
    let is_jepsens = !matches!(format, FileFormat::Jsonl | FileFormat::ElleJson);
    if is_jepsens
        && history.mops_len() == 0
        && doubtful_failures(&history, Claims::of(&history.header)).next().is_some()
    {
        let claims = serde_json::json!({crate::Claim::DefiniteFailures.as_str(): true});
        history.header.other.entry(CLAIMS).or_insert(claims);
    }
    history
}

/// Merges the logs of several clients into one order, unless their recorder numbered the rows. Otherwise records the source if
/// clocks go back, since the native reader accepts that only in imported histories.
fn recorded((history, numbering): (History, Numbering), format: FileFormat) -> History {
    let mut history = unnamed::attribute(history);
    if !numbering.is_used()
        && let Some(merged) = arrange::merged(&history)
    {
        return merged;
    }
    let times: Vec<i64> = (0..history.len()).filter_map(|i| history.time(i)).collect();
    if !times.is_sorted() {
        // What was converted from another format claims no more than that one.
        history.header.other.entry(SOURCE).or_insert(format.as_str().into());
    }
    history
}

fn unrecognised(first: &[u8], name: &str) -> ReadError {
    let packed = [
        (&b"\x1f\x8b"[..], "gzip"),
        (b"PK\x03\x04", "zip"),
        (b"\x28\xb5\x2f\xfd", "zstd"),
        (b"\xfd7zXZ", "xz"),
        (b"BZh", "bzip2"),
    ];
    let packed = packed.iter().find(|(magic, _)| first.starts_with(magic));
    let kind = match (packed, as_text(first)) {
        (Some((_, what)), _) => ReadErrorKind::NotText(format!("it is packed with {what}")),
        (None, Err((_, kind))) => kind,
        (None, Ok(text)) if text.trim_start().starts_with("Metadata for ") => {
            ReadErrorKind::Metadata
        }
        (None, Ok(text)) => {
            let line = text.lines().find(|l| !l.trim().is_empty()).unwrap_or_default();
            let begin = crate::read_error::excerpt(line.trim());
            ReadErrorKind::UnknownFormat(format!("it begins with {:?}", begin.to_string()))
        }
    };
    ReadError { name: name.into(), line: 1, column: 1, kind }
}
