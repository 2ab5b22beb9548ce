//! Reading a history in batches of rows.

use crate::parquet::columns::{Column, try_map};
use crate::parquet::layout::{self, Layout};
use crate::parquet::schema::{CLUSTER, HEADER, NEMESIS, TORN, column, message};
use crate::parquet::words::{Name, Words};
use crate::parquet::write::ROWS;
use crate::parquet::{AGAIN_PER_ITEM, FREE_BYTES, RATIO_MAX, items, pages, room};
use parquet::basic::{Compression, Encoding};
use parquet::column::page::PageReader;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{ByteArrayType, DataType, Int32Type, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::metadata::{
    ColumnChunkMetaData, FileMetaData, ParquetMetaData, ParquetMetaDataReader, RowGroupMetaData,
};
use parquet::file::reader::ChunkReader;
use parquet::schema::types::{ColumnDescPtr, SchemaDescriptor};
use perjury_history::{
    Extra, ExtraCache, F, FunctionId, Heads, History, HistoryBuilder, KeyId, Kind, NO_TIME,
    OpError, Payload, Process, ProcessCode, ReadError, ReadErrorKind, ReadOptions, Scalar, jsonl,
};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread;

/// How many rows are decoded at a time.
const BATCH: usize = 4096;

/// Reads a history that [`write`](crate::parquet::write) wrote, also after another program has rewritten it. `name` is only for messages. The
/// source is a file, or bytes in memory. Only a few decoded batches are held at a time.
///
/// # Errors
/// Names the row at which the content breaks the schema or the operation model, counted from 1; 0 when no row is to blame.
pub fn read(
    source: impl ChunkReader + 'static,
    name: &str,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    // The decoder is third-party code: a panic on a hostile file must become an error.
    let done = catch_unwind(AssertUnwindSafe(|| read_all(source, options)));
    let failed =
        |bad: Bad| ReadError { name: name.into(), line: bad.row, column: bad.item, kind: bad.kind };
    match done {
        Ok(read) => read.map_err(failed),
        Err(_) => Err(failed(flaw(0, 0, "its pages cannot be decoded"))),
    }
}

/// An error and its location.
pub(crate) struct Bad {
    row: u64,
    item: u64,
    kind: ReadErrorKind,
}

impl From<ParquetError> for Bad {
    fn from(error: ParquetError) -> Bad {
        match error {
            ParquetError::External(inner) => match inner.downcast::<std::io::Error>() {
                Ok(error) => Bad { row: 0, item: 0, kind: ReadErrorKind::Io(*error) },
                Err(other) => flaw(0, 0, other.to_string()),
            },
            other => flaw(0, 0, other.to_string()),
        }
    }
}

fn flaw(row: u64, item: u64, message: impl Into<String>) -> Bad {
    Bad { row, item, kind: ReadErrorKind::Parquet(message.into()) }
}

fn read_all(source: impl ChunkReader + 'static, options: &ReadOptions) -> Result<History, Bad> {
    let size = source.len();
    let file = ParquetMetaDataReader::new().parse_and_finish(&source)?;
    let ours = SchemaDescriptor::new(Arc::new(message()?));
    let (of_events, of_header) = ours.columns().split_at(column::HEADER);
    let layouts = layout::find(of_events, file.file_metadata().schema_descr());
    let layouts = &layouts.map_err(|why| flaw(0, 0, why))?;
    let (left, source) = (fits(&file, size)?, Arc::new(source));
    let mut state = begin(file.file_metadata(), || header_in_rows(&source, &file, of_header))?;
    state.again_left = left.saturating_mul(AGAIN_PER_ITEM);
    let sizes = || file.row_groups().iter().map(rows_of);
    let rows: usize = sizes().sum();
    state.builder.reserve(rows);
    let mut append = |groups: &mut dyn Iterator<Item = Result<Group, Bad>>| {
        for group in groups {
            state.group(group?, options)?;
        }
        Ok::<(), Bad>(())
    };
    let open = |at, batch| {
        let group = file.row_group(at);
        let pages = |chunk: &_| pages::open(Arc::clone(&source), chunk, rows_of(group));
        Group::open(&Chunks { group, layouts, pages: &pages }, batch)
    };
    // Only one thread may read the file, so the one that decodes ahead must finish each row group.
    if rows as u64 >= options.ahead_from && sizes().all(|rows| rows <= ROWS) {
        thread::scope(|scope| {
            let (ahead, groups) = sync_channel(1);
            let mut all = (0..file.num_row_groups()).map(|at| open(at, ROWS));
            scope.spawn(move || all.all(|group| ahead.send(group).is_ok()));
            append(&mut groups.into_iter())
        })?;
    } else {
        append(&mut (0..file.num_row_groups()).map(|at| open(at, BATCH)))?;
    }
    Ok(state.builder.finish())
}

fn rows_of(group: &RowGroupMetaData) -> usize {
    usize::try_from(group.num_rows()).unwrap_or(0)
}

/// Checks the metadata against the size of the file, before any memory is reserved. Returns how many more rows and items the file
/// could have.
fn fits(file: &ParquetMetaData, size: u64) -> Result<u64, Bad> {
    let (mut bytes, mut decompressed, mut levels) = (0u64, 0u64, 0u64);
    for group in file.row_groups() {
        let mut most = group.num_rows();
        for chunk in group.columns() {
            if chunk.compression() != Compression::UNCOMPRESSED {
                let bytes = chunk.uncompressed_size().cast_unsigned();
                decompressed = decompressed.saturating_add(bytes);
            }
            let places = [chunk.data_page_offset(), chunk.compressed_size(), chunk.num_values()];
            if places.into_iter().chain(chunk.dictionary_page_offset()).any(|n| n < 0) {
                return Err(flaw(
                    0,
                    0,
                    "a column has a negative position, length or number of values",
                ));
            }
            bytes = bytes.saturating_add(chunk.compressed_size().cast_unsigned());
            most = most.max(chunk.num_values());
        }
        let most =
            u64::try_from(most).map_err(|_| flaw(0, 0, "it has a negative number of rows"))?;
        levels = levels.saturating_add(most);
    }
    if bytes > size {
        let message = format!("its columns declare {bytes} bytes, but the file has {size}");
        return Err(flaw(0, 0, message));
    }
    let most = size.saturating_mul(RATIO_MAX).max(FREE_BYTES);
    if decompressed > most {
        let message = format!(
            "it decompresses to {decompressed} bytes, but a file of {size} bytes may have {most} at most"
        );
        return Err(flaw(0, 0, message));
    }
    if levels > room(size) {
        let message = format!(
            "it declares {levels} rows and items, but a file of {size} bytes may have {} at most",
            room(size)
        );
        return Err(flaw(0, 0, message));
    }
    Ok(room(size) - levels)
}

type Pages = Box<dyn PageReader>;

/// The columns of a row group, as they are stored.
pub(crate) struct Chunks<'a> {
    group: &'a RowGroupMetaData,
    layouts: &'a [Layout],
    pages: &'a dyn Fn(&ColumnChunkMetaData) -> Result<Pages, ParquetError>,
}

impl Chunks<'_> {
    /// How the file describes the column with this number in our schema.
    pub(crate) fn described(&self, at: usize) -> &ColumnDescPtr {
        &self.layouts[at].found
    }

    /// The pages of that column.
    pub(crate) fn pages(&self, at: usize) -> Result<Pages, ParquetError> {
        (self.pages)(self.group.column(self.layouts[at].at))
    }

    /// Checks that the pages of a column hold no more values than the column declares, and a dictionary no more than fit into its
    /// bytes: the decoder reserves memory for as many as a page declares. Returns whether its dictionary is empty, which means that
    /// it has no values.
    fn check_pages(&self, at: usize) -> Result<bool, Bad> {
        let mut left = self.group.column(self.layouts[at].at).num_values().cast_unsigned();
        let (mut is_empty, mut is_coded) = (false, true);
        for page in self.pages(at)? {
            let page = page?;
            let known = match page.encoding() {
                Encoding::RLE_DICTIONARY | Encoding::DELTA_BINARY_PACKED => page.is_data_page(),
                other => matches!(other, Encoding::PLAIN | Encoding::PLAIN_DICTIONARY),
            };
            if !known {
                let message =
                    format!("a page is encoded as {}, which is not supported", page.encoding());
                return Err(flaw(0, 0, message));
            }
            let promised = u64::from(page.num_values());
            // A dictionary entry takes at least four bytes: a number, or the length of a text.
            let most = if page.is_data_page() { left } else { page.buffer().len() as u64 / 4 };
            if promised > most {
                let message = format!("a page declares {promised} values, but at most {most} fit");
                return Err(flaw(0, 0, message));
            }
            if page.is_data_page() {
                left -= promised;
                is_coded &= page.encoding() == Encoding::RLE_DICTIONARY;
            } else {
                is_empty = page.buffer().is_empty();
            }
        }
        Ok(is_empty && is_coded)
    }
}

/// Guessing the header could convict a cluster of what its settings allow, or take a part of a history for all of it.
const NO_HEADER: &str = "its events are there, but its metadata entry perjury is missing: the header, with the settings that the \
    verdict depends on. DuckDB, Polars and Spark drop it. Keep the text that the column header has in the first row, in any row. Or, in \
    DuckDB, read the entry from the original with parquet_kv_metadata() and give it to COPY as (KV_METADATA {perjury: '…'})";

/// The first text in the column `header`, which outlives the metadata when another program rewrites the file.
fn header_in_rows(
    source: &Arc<impl ChunkReader + 'static>,
    file: &ParquetMetaData,
    column: &[ColumnDescPtr],
) -> Result<Vec<u8>, Bad> {
    let missing = || flaw(0, 0, NO_HEADER);
    let layouts =
        &layout::find(column, file.file_metadata().schema_descr()).map_err(|_| missing())?;
    for group in file.row_groups() {
        let pages = |chunk: &_| pages::open(Arc::clone(source), chunk, rows_of(group));
        let mut texts = Field::<ByteArrayType>::open(&Chunks { group, layouts, pages: &pages }, 0)?;
        for from in (0..rows_of(group)).step_by(BATCH) {
            texts.next(BATCH.min(rows_of(group) - from))?;
            if let Some(header) = texts.rows.values.first() {
                return Ok(header.data().to_vec());
            }
        }
    }
    Err(missing())
}

/// Reads the header from the metadata, or else from where `otherwise` finds it.
fn begin(
    metadata: &FileMetaData,
    otherwise: impl FnOnce() -> Result<Vec<u8>, Bad>,
) -> Result<State, Bad> {
    let entry = |key: &str| {
        let entries = metadata.key_value_metadata()?;
        entries.iter().find(|e| e.key == key)?.value.as_deref()
    };
    let header = entry(HEADER).map_or_else(otherwise, |text| Ok(text.into()))?;
    let header = jsonl::read_header(header.as_slice(), HEADER, &ReadOptions::default())
        .map_err(|error| Bad { row: 0, item: 0, kind: error.kind })?;
    let mut builder = HistoryBuilder::new(header);
    if let Some(bytes) = entry(TORN) {
        let bytes = bytes.parse().map_err(|_| flaw(0, 0, "perjury.torn is not a number"))?;
        builder.mark_torn(bytes);
    }
    Ok(State { builder, extras: ExtraCache::default(), again_left: 0 })
}

/// A column of a row group, with some of its rows in memory.
pub(crate) struct Field<T: DataType> {
    reader: ColumnReaderImpl<T>,
    layout: Layout,
    is_void: bool,
    rows: Column<T::T>,
}

impl<T: DataType> Field<T> {
    fn open(chunks: &Chunks<'_>, at: usize) -> Result<Self, Bad> {
        let described = Arc::clone(chunks.described(at));
        Field::new(ColumnReaderImpl::new(described, chunks.pages(at)?), chunks, at)
    }

    pub(crate) fn new(
        reader: ColumnReaderImpl<T>,
        chunks: &Chunks<'_>,
        at: usize,
    ) -> Result<Self, Bad> {
        let (layout, is_void) = (chunks.layouts[at].clone(), chunks.check_pages(at)?);
        Ok(Field { reader, layout, is_void, rows: Column::default() })
    }

    /// Replaces the current batch with the next rows.
    pub(crate) fn next(&mut self, count: usize) -> Result<(), Bad> {
        self.rows.clear();
        let Column { values, def, rep } = &mut self.rows;
        let (read, ..) = self.reader.read_records(count, Some(def), Some(rep), values)?;
        if read < count {
            return Err(flaw(0, 0, "a column ends before the others"));
        }
        self.layout.translate(&mut self.rows).map_err(|why| flaw(0, 0, why))
    }

    /// Reads the next rows of an item field. They must begin at the same items as in the column `what`. A field that no item has
    /// gets no levels.
    fn next_like(&mut self, count: usize, what: &[i16]) -> Result<(), Bad> {
        if self.is_void {
            return Ok(());
        }
        self.next(count)?;
        if self.rows.rep != what {
            return Err(flaw(0, 0, "the columns of its items do not line up"));
        }
        Ok(())
    }

    /// The current batch.
    pub(crate) fn rows(&self) -> &Column<T::T> {
        &self.rows
    }
}

/// The columns of a row group.
pub(crate) struct Group {
    /// How many rows follow the current batch.
    left: usize,
    time: Field<Int64Type>,
    process: Field<Int64Type>,
    kind: Words<Option<Kind>>,
    f: Words<Name<FunctionId>>,
    extra: Field<ByteArrayType>,
    pub(crate) what: Field<Int32Type>,
    pub(crate) key: Field<Int64Type>,
    pub(crate) key_text: Words<Name<KeyId>>,
    pub(crate) offset: Field<Int64Type>,
    pub(crate) value: Field<Int64Type>,
    pub(crate) value_text: Field<ByteArrayType>,
    pub(crate) meta: Field<ByteArrayType>,
}

impl Group {
    /// Opens the columns, and decodes a first batch of at most this many rows.
    fn open(chunks: &Chunks<'_>, batch: usize) -> Result<Self, Bad> {
        let mut columns = Group {
            left: rows_of(chunks.group),
            time: Field::open(chunks, column::TIME)?,
            process: Field::open(chunks, column::PROCESS)?,
            kind: Words::open(chunks, column::TYPE, kind_of)?,
            f: Words::open(chunks, column::F, Name::new)?,
            extra: Field::open(chunks, column::EXTRA)?,
            what: Field::open(chunks, column::WHAT)?,
            key: Field::open(chunks, column::KEY)?,
            key_text: Words::open(chunks, column::KEY_TEXT, Name::new)?,
            offset: Field::open(chunks, column::OFFSET)?,
            value: Field::open(chunks, column::VALUE)?,
            value_text: Field::open(chunks, column::VALUE_TEXT)?,
            meta: Field::open(chunks, column::META)?,
        };
        columns.next(batch)?;
        Ok(columns)
    }

    /// Replaces the current batch with at most this many of the next rows.
    fn next(&mut self, batch: usize) -> Result<(), Bad> {
        let rows = self.left.min(batch);
        self.left -= rows;
        self.time.next(rows)?;
        self.process.next(rows)?;
        self.kind.read(|numbers| numbers.next(rows))?;
        self.f.read(|numbers| numbers.next(rows))?;
        self.extra.next(rows)?;
        self.what.next(rows)?;
        let what = &self.what.rows.rep;
        self.key.next_like(rows, what)?;
        self.key_text.read(|numbers| numbers.next_like(rows, what))?;
        self.offset.next_like(rows, what)?;
        self.value.next_like(rows, what)?;
        self.value_text.next_like(rows, what)?;
        self.meta.next_like(rows, what)
    }
}

/// What has been read so far.
struct State {
    builder: HistoryBuilder,
    extras: ExtraCache,
    /// The remaining budget for repeated records.
    again_left: u64,
}

impl State {
    /// Appends the current batch and all that follow it.
    fn group(&mut self, mut group: Group, options: &ReadOptions) -> Result<(), Bad> {
        loop {
            self.rows(&group, options)?;
            if group.left == 0 {
                return Ok(());
            }
            group.next(BATCH)?;
        }
    }

    /// Appends the rows of the current batch.
    fn rows(&mut self, group: &Group, options: &ReadOptions) -> Result<(), Bad> {
        let State { builder, extras: cache, again_left } = self;
        let first = builder.len() as u64 + 1;
        let limit = options.events_max;
        let too_many = |row| Bad { row, item: 1, kind: ReadErrorKind::TooMany { limit } };
        if first + group.kind.rows().values.len() as u64 - 1 > limit {
            return Err(too_many(limit + 1));
        }
        let bad = |message: &'static str| move |row: usize| flaw(first + row as u64, 1, message);
        let processes = try_map(&group.process.rows.values, |code| process_of(*code));
        let processes = processes.map_err(|at| {
            let row = group.process.rows.present().nth(at).unwrap_or(at);
            let message = format!("{} is not a process", group.process.rows.values[at]);
            flaw(first + row as u64, 1, message)
        })?;
        let kinds = try_map(&group.kind.rows().values, |n| *group.kind.meaning(*n)?);
        let kinds = kinds.map_err(bad("type is not known"))?;
        let functions = try_map(&group.f.rows().values, |n| {
            group.f.meaning(*n)?.id(|text| builder.function(&F::parse(text)))
        });
        let functions = functions.map_err(bad("f is not text"))?;
        items::append(group, builder, again_left)
            .map_err(|(row, item, message)| flaw(first + row, item, message))?;
        let mut extras = Vec::new();
        for (row, text) in group.extra.rows.present().zip(&group.extra.rows.values) {
            let extra = cache.get([text.data()].into_iter(), builder, || parse_extra(text.data()));
            let extra = extra.map_err(|kind| Bad { row: first + row as u64, item: 1, kind })?;
            extras.extend(extra.map(|extra| (row, extra)));
        }
        builder.finish_rows(Heads {
            times: &group.time.rows.spread(&group.time.rows.values, NO_TIME),
            processes: &group.process.rows.spread(&processes, ProcessCode::NONE),
            kinds: &kinds,
            functions: &functions,
            extras: &extras,
        });
        if builder.is_full() { Err(too_many(builder.len() as u64)) } else { Ok(()) }
    }
}

#[inline]
fn process_of(code: i64) -> Option<ProcessCode> {
    ProcessCode::new(match u32::try_from(code) {
        Ok(n) => Process::Client(n),
        Err(_) if code == NEMESIS => Process::Nemesis,
        Err(_) if code == CLUSTER => Process::Cluster,
        Err(_) => return None,
    })
}

fn kind_of(word: &[u8]) -> Option<Kind> {
    [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info]
        .into_iter()
        .find(|k| k.as_str().as_bytes() == word)
}

/// The rare fields of a row, as they are stored in the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Described {
    keys: Option<Vec<Scalar>>,
    #[serde(default, deserialize_with = "there")]
    json: Option<Value>,
    error: Option<OpError>,
    #[serde(default)]
    ext: Map<String, Value>,
}

/// A null is a value, too.
fn there<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(json).map(Some)
}

fn parse_extra(text: &[u8]) -> Result<Extra, ReadErrorKind> {
    let Described { keys, json, error, ext } =
        serde_json::from_slice(text).map_err(|e| ReadErrorKind::BadField(format!("extra: {e}")))?;
    let keys = keys.map(Payload::Keys);
    let payload = keys.or(json.map(Payload::Json)).unwrap_or_default();
    Ok(Extra { payload, error, ext })
}
