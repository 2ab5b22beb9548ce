//! Writing a history in row groups.

use crate::parquet::columns::{Column, Spelled};
use crate::parquet::schema::{CLUSTER, HEADER, NEMESIS, PADDING, TORN, column, message, what};
use crate::parquet::{AGAIN_PER_ITEM, lacking};
use bytes::Bytes;
use parquet::basic::{Compression, Encoding};
use parquet::data_type::{ByteArray, ByteArrayType, DataType, Int32Type, Int64Type};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::KeyValue;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::types::ColumnPath;
use perjury_history::{Extra, History, KeyId, MopRef, Payload, Process, RecordsRef, Scalar};
use serde_json::{Map, Value};
use std::io::{self, Write};
use std::sync::Arc;

/// A row group ends with the row that reaches one of these limits.
pub(crate) const ROWS: usize = 1 << 16;
const ITEMS: usize = 1 << 20;

/// Writes a history as Parquet. [`read`](crate::parquet::read) returns an equal history: header, events in order, torn end.
///
/// # Errors
/// When the sink fails.
pub fn write(history: &History, mut out: impl Write + Send) -> io::Result<()> {
    write_with(history, &mut out, properties(), Group::new(history)).map_err(to_io)
}

/// As [`write()`], but each poll has all its records and refers to no earlier row. The file is larger, and other programs can filter it.
///
/// # Errors
/// When the sink fails.
pub fn write_whole_rows(history: &History, mut out: impl Write + Send) -> io::Result<()> {
    let group = Group { has_whole_rows: true, ..Group::new(history) };
    write_with(history, &mut out, properties(), group).map_err(to_io)
}

fn to_io(error: ParquetError) -> io::Error {
    match error {
        ParquetError::External(inner) => match inner.downcast::<io::Error>() {
            Ok(error) => *error,
            Err(other) => io::Error::other(other),
        },
        other => io::Error::other(other),
    }
}

/// Without a type parameter the encoders are compiled once, and with this crate's optimisation.
fn write_with(
    history: &History,
    out: &mut (dyn Write + Send),
    properties: WriterProperties,
    mut group: Group,
) -> Result<()> {
    let header = json(&history.header)?;
    let mut file = SerializedFileWriter::new(out, Arc::new(message()?), Arc::new(properties))?;
    file.append_key_value_metadata(KeyValue::new(HEADER.into(), header));
    if history.torn {
        file.append_key_value_metadata(KeyValue::new(TORN.into(), history.torn_bytes.to_string()));
    }
    let mut levels = 0;
    for row in 0..history.len() {
        group.push(history, row)?;
        if group.rows() >= ROWS || group.items() >= ITEMS || row + 1 == history.len() {
            levels += group.what.rep.len() as u64;
            let mut writer = file.next_row_group()?;
            group.flush(&mut writer)?;
            writer.close()?;
        }
    }
    levels += group.again.div_ceil(AGAIN_PER_ITEM);
    let lacking = lacking(levels, file.bytes_written() as u64);
    if lacking > 0 {
        let padding = " ".repeat(usize::try_from(lacking).unwrap_or(usize::MAX));
        file.append_key_value_metadata(KeyValue::new(PADDING.into(), padding));
    }
    file.close()?;
    Ok(())
}

/// Ascending numbers are stored as differences, and repeated words in a dictionary.
fn properties() -> WriterProperties {
    let mut properties = WriterProperties::builder()
        .set_compression(Compression::SNAPPY)
        .set_statistics_enabled(EnabledStatistics::None)
        .set_offset_index_disabled(true)
        .set_created_by(concat!("perjury ", env!("CARGO_PKG_VERSION")).into());
    for name in ["time", "item.offset", "item.value"] {
        let path = path(name);
        properties = properties
            .set_column_dictionary_enabled(path.clone(), false)
            .set_column_encoding(path, Encoding::DELTA_BINARY_PACKED);
    }
    properties.build()
}

/// The path of `time` or of `item.offset`.
fn path(name: &str) -> ColumnPath {
    ColumnPath::new(name.replace('.', ".list.element.").split('.').map(str::to_owned).collect())
}

/// The rows of a row group, until they are written.
#[derive(Default)]
struct Group {
    time: Column<i64>,
    process: Column<i64>,
    kind: Column<ByteArray>,
    f: Column<ByteArray>,
    extra: Column<ByteArray>,
    what: Column<i32>,
    key: Column<i64>,
    key_text: Column<ByteArray>,
    offset: Column<i64>,
    value: Column<i64>,
    value_text: Column<ByteArray>,
    meta: Column<ByteArray>,
    header: Column<ByteArray>,
    /// Whether records that earlier rows have are written again.
    has_whole_rows: bool,
    /// The repetition level of the next item.
    rep: i16,
    /// How many records of each stretch of a log have been written so far.
    written: Vec<usize>,
    /// The stretches that the current row continues, and up to which position.
    continued: Vec<(u32, usize)>,
    /// The cost of the repeated records that were not written again.
    again: u64,
    /// The names of functions and keys by id, so that rows share them.
    functions: Vec<ByteArray>,
    keys: Vec<Spelled<ByteArray>>,
}

impl Group {
    fn new(history: &History) -> Self {
        let functions = (0..=u8::MAX).map_while(|id| history.f_of(id));
        let keys = (0..).take(history.keys_len()).map(|id| history.key(KeyId(id)).clone());
        Group {
            written: vec![0; history.stretches_len()],
            functions: functions.map(|f| f.as_str().into()).collect(),
            keys: keys.map(spelled).collect(),
            ..Group::default()
        }
    }

    fn rows(&self) -> usize {
        self.kind.values.len()
    }

    fn items(&self) -> usize {
        self.what.values.len()
    }

    fn push(&mut self, history: &History, row: usize) -> Result<()> {
        self.time.optional(history.time(row));
        self.process.optional(history.process(row).map(|p| match p {
            Process::Client(n) => i64::from(n),
            Process::Nemesis => NEMESIS,
            Process::Cluster => CLUSTER,
        }));
        self.kind.required(Bytes::from_static(history.kind(row).as_str().as_bytes()).into());
        self.f.required(self.functions[usize::from(history.f_id(row))].clone());
        let extra = history.extra(row).map(|e| json(&described(e))).transpose()?;
        self.extra.optional(extra.map(text));
        self.header
            .optional((row == 0).then(|| json(&history.marked_header())).transpose()?.map(text));
        self.rep = 0;
        for mop in history.mops(row) {
            match mop {
                MopRef::Send { key, value, done, offset } => {
                    let what = if done { what::SENT } else { what::SEND };
                    self.item(what, Some(key), offset, Some(history.value(value)), None);
                }
                MopRef::Poll(None) => self.item(what::POLL, None, None, None, None),
                MopRef::Poll(Some(poll)) => {
                    self.item(what::POLLED, None, None, None, None);
                    for group in poll.groups() {
                        let again = self.records(group);
                        for (offset, value, meta) in group.rest(again).with_metas() {
                            let meta = meta.map(json).transpose()?;
                            let value = Some(history.value(value));
                            self.item(what::RECORD, None, offset, value, meta);
                        }
                    }
                }
            }
        }
        for (stretch, end) in self.continued.drain(..) {
            let written = &mut self.written[stretch as usize];
            *written = (*written).max(end);
        }
        if self.rep == 0 {
            self.what.no_item();
            for numbers in [&mut self.key, &mut self.offset, &mut self.value] {
                numbers.no_item();
            }
            for texts in [&mut self.key_text, &mut self.value_text, &mut self.meta] {
                texts.no_item();
            }
        }
        Ok(())
    }

    /// Begins the records of one key in a poll. Returns how many of them are stored in earlier rows.
    fn records(&mut self, group: RecordsRef<'_>) -> usize {
        let mut again = 0;
        if let Some(place) = group.place().filter(|_| !self.has_whole_rows) {
            let (written, at) = (self.written[place.stretch as usize], place.at as usize);
            again = written.saturating_sub(at).min(group.len());
            self.continued.push((place.stretch, at + group.len()));
        }
        let key = Some(group.key);
        let first = group.iter().next().and_then(|(offset, _)| offset).filter(|_| again > 0);
        match first {
            Some(first) => {
                self.again += group.cost(again);
                let len = i64::try_from(again).unwrap_or(i64::MAX);
                self.item(what::AGAIN, key, Some(first), Some(Scalar::Int(len)), None);
            }
            None => self.item(what::KEY, key, None, None, None),
        }
        again
    }

    fn item(
        &mut self,
        what: i32,
        key: Option<KeyId>,
        offset: Option<i64>,
        value: Option<Scalar>,
        meta: Option<String>,
    ) {
        let rep = self.rep;
        self.rep = 1;
        // A required field of an item is present whenever the item is.
        self.what.rep.push(rep);
        self.what.def.push(1);
        self.what.values.push(what);
        let (key, key_text) = apart(key.map(|key| self.keys[key.index()].clone()));
        let (value, value_text) = apart(value.map(spelled));
        self.key.item(rep, key);
        self.key_text.item(rep, key_text);
        self.offset.item(rep, offset);
        self.value.item(rep, value);
        self.value_text.item(rep, value_text);
        self.meta.item(rep, meta.map(text));
    }

    fn flush<W: Write + Send>(
        &mut self,
        writer: &mut SerializedRowGroupWriter<'_, W>,
    ) -> Result<()> {
        for at in 0..=column::HEADER {
            match at {
                column::TIME => flush::<Int64Type, W>(writer, &mut self.time)?,
                column::PROCESS => flush::<Int64Type, W>(writer, &mut self.process)?,
                column::TYPE => flush::<ByteArrayType, W>(writer, &mut self.kind)?,
                column::F => flush::<ByteArrayType, W>(writer, &mut self.f)?,
                column::EXTRA => flush::<ByteArrayType, W>(writer, &mut self.extra)?,
                column::WHAT => flush::<Int32Type, W>(writer, &mut self.what)?,
                column::KEY => flush::<Int64Type, W>(writer, &mut self.key)?,
                column::KEY_TEXT => flush::<ByteArrayType, W>(writer, &mut self.key_text)?,
                column::OFFSET => flush::<Int64Type, W>(writer, &mut self.offset)?,
                column::VALUE => flush::<Int64Type, W>(writer, &mut self.value)?,
                column::VALUE_TEXT => flush::<ByteArrayType, W>(writer, &mut self.value_text)?,
                column::META => flush::<ByteArrayType, W>(writer, &mut self.meta)?,
                _ => flush::<ByteArrayType, W>(writer, &mut self.header)?,
            }
        }
        Ok(())
    }
}

fn spelled(scalar: Scalar) -> Spelled<ByteArray> {
    match scalar {
        Scalar::Int(int) => Spelled::Int(int),
        Scalar::Str(words) => Spelled::Text(text(words.into_string())),
    }
}

/// Splits a key or value between the integer column and the text column.
fn apart(spelled: Option<Spelled<ByteArray>>) -> (Option<i64>, Option<ByteArray>) {
    match spelled {
        Some(Spelled::Int(int)) => (Some(int), None),
        Some(Spelled::Text(text)) => (None, Some(text)),
        None => (None, None),
    }
}

/// Writes the next column of a row group.
fn flush<T: DataType, W: Write + Send>(
    writer: &mut SerializedRowGroupWriter<'_, W>,
    column: &mut Column<T::T>,
) -> Result<()> {
    let Some(mut next) = writer.next_column()? else {
        return Err(ParquetError::General("the schema has fewer columns".into()));
    };
    let def = (!column.def.is_empty()).then_some(column.def.as_slice());
    let rep = (!column.rep.is_empty()).then_some(column.rep.as_slice());
    next.typed::<T>().write_batch(&column.values, def, rep)?;
    column.clear();
    next.close()
}

/// The rare fields of a row, as one JSON object.
fn described(extra: &Extra) -> Value {
    let mut fields = Map::new();
    match &extra.payload {
        Payload::Keys(keys) => {
            let keys = keys.iter().map(|k| match k {
                Scalar::Int(i) => Value::from(*i),
                Scalar::Str(s) => Value::from(s.as_ref()),
            });
            fields.insert("keys".into(), keys.collect());
        }
        Payload::Json(value) => {
            fields.insert("json".into(), value.clone());
        }
        // Micro-operations are stored in their own columns.
        Payload::None | Payload::Mops(_) => {}
    }
    if let Some(error) = &extra.error {
        let error = Map::from_iter([
            ("code".to_owned(), Value::from(error.code.as_str())),
            ("message".to_owned(), Value::from(error.message.as_str())),
        ]);
        fields.insert("error".into(), error.into());
    }
    if !extra.ext.is_empty() {
        fields.insert("ext".into(), extra.ext.clone().into());
    }
    fields.into()
}

fn text(text: String) -> ByteArray {
    text.into_bytes().into()
}

fn json(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|e| ParquetError::External(Box::new(e)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use parquet::file::properties::WriterVersion;
    use perjury_history::{HistoryBuilder, ReadOptions, jsonl};

    /// Rows of every kind: polls with and without holes, texts, absent offsets, details, rows without items.
    fn history(operations: u32) -> History {
        let mut builder = HistoryBuilder::default();
        for i in 0..operations {
            let at = i64::from(i);
            let records: Vec<String> = (0..i % 90)
                .map(|r| match (i % 7, r % 40) {
                    (3, 39) => format!("[null,{r}]"),
                    (4, 39) => format!("[{r},\"text {i}\"]"),
                    (5, 39) => format!("[{r},{r},{{\"ts\":{i}}}]"),
                    (6, _) => format!("[{},{r}]", 2 * r),
                    _ => format!("[{},{}]", at + i64::from(r), -i64::from(r)),
                })
                .collect();
            let key = if i % 2 == 0 { format!("a-{}", i % 5) } else { (i % 5).to_string() };
            let records = records.join(",");
            let value = match i % 4 {
                0 => format!("[[\"send\",\"{key}\",{i}]]"),
                1 => {
                    format!("[[\"send\",\"{key}\",[{i},{i}]],[\"poll\",{{\"{key}\":[{records}]}}]]")
                }
                2 => format!("[[\"poll\",{{\"{key}\":[{records}],\"9\":[{records}]}}],[\"poll\"]]"),
                _ => "[]".into(),
            };
            let row = format!(
                "{{\"index\":{i},\"time\":{i},\"process\":{},\"type\":\"ok\",\"f\":\"txn\",\"value\":{value}}}",
                i % 3
            );
            let event = jsonl::read_event(row.as_bytes(), "row", 1).expect("a row");
            builder.push(&event);
        }
        builder.finish()
    }

    fn native(history: &History) -> Vec<u8> {
        let mut text = Vec::new();
        jsonl::write(history, &mut text).expect("memory takes it");
        text
    }

    #[test]
    fn what_other_writers_choose_is_read_alike() {
        let before = history(3_000);
        let expected = native(&before);
        for (version, dictionary, differences, rows) in [
            (WriterVersion::PARQUET_1_0, true, false, 7),
            (WriterVersion::PARQUET_1_0, false, false, 1_000),
            (WriterVersion::PARQUET_2_0, true, true, 100),
            (WriterVersion::PARQUET_2_0, false, true, 20_000),
        ] {
            let numbers = if differences { Encoding::DELTA_BINARY_PACKED } else { Encoding::PLAIN };
            let mut properties = WriterProperties::builder()
                .set_writer_version(version)
                .set_dictionary_enabled(dictionary)
                .set_encoding(Encoding::PLAIN)
                .set_write_batch_size(rows)
                .set_dictionary_page_size_limit(300)
                .set_data_page_row_count_limit(rows);
            for name in ["time", "process", "item.what", "item.key", "item.offset", "item.value"] {
                properties = properties.set_column_encoding(path(name), numbers);
            }
            let mut bytes = Vec::new();
            write_with(&before, &mut bytes, properties.build(), Group::new(&before))
                .expect("memory takes it");
            let source = Bytes::from(bytes);
            let after = crate::parquet::read(source, "x", &ReadOptions::default());
            let after = after.unwrap_or_else(|e| panic!("{version:?}, {dictionary}, {rows}: {e}"));
            assert!(native(&after) == expected, "{version:?}, {dictionary}, {rows}");
        }
    }

    #[test]
    fn a_wrong_item_is_named_by_its_row_and_its_place_in_it() {
        let (key, value) = (Some(KeyId(0)), || Some(Scalar::Int(1)));
        for (what, key, offset, value, why) in [
            (9, None, None, None, "must be 0 to 6"),
            (what::POLL, key, None, None, "a field that does not belong"),
            (what::SEND, None, None, value(), "one of key and key_text"),
            (what::SENT, key, Some(0), None, "one of value and value_text"),
            (what::KEY, key, None, None, "outside a poll"),
            (what::RECORD, None, Some(0), value(), "outside a key"),
            (what::AGAIN, key, None, value(), "needs their offset"),
        ] {
            // The last row has one send, and gets the wrong item behind it.
            let history = history(5);
            let mut group = Group::new(&history);
            (0..history.len()).for_each(|row| group.push(&history, row).expect("a row"));
            group.item(what, key, offset, value, None);
            let schema = Arc::new(message().expect("the schema"));
            let mut file = SerializedFileWriter::new(Vec::new(), schema, Arc::new(properties()))
                .expect("a file");
            let header = json(&history.header).expect("a header");
            file.append_key_value_metadata(KeyValue::new(HEADER.into(), header));
            let mut writer = file.next_row_group().expect("a row group");
            group.flush(&mut writer).and_then(|()| writer.close()).expect("memory takes it");
            let bytes = Bytes::from(file.into_inner().expect("memory takes it"));
            let error = crate::parquet::read(bytes, "x", &ReadOptions::default()).expect_err(why);
            assert_eq!((error.line, error.column), (5, 2), "{error}");
            assert!(error.to_string().contains(why), "{error}");
        }
    }
}
