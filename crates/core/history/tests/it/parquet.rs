//! The Parquet twin: nothing is lost either way, and damage is an error.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use crate::cases;
use crate::common;

use bytes::Bytes;
use common::events;
use parquet::file::metadata::{
    ColumnChunkMetaData, FileMetaData, ParquetMetaData, ParquetMetaDataReader,
    ParquetMetaDataWriter, RowGroupMetaData,
};
use perjury_history::formats::{self, FileFormat};
use perjury_history::{
    Configuration, Event, F, Header, History, HistoryBuilder, Kind, ReadError, ReadErrorKind,
    ReadOptions, RecordMeta, jsonl,
};
use proptest::prelude::*;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

fn history(events: &[Event], header: Header) -> History {
    let mut builder = HistoryBuilder::new(header);
    events.iter().for_each(|e| builder.push(e));
    builder.finish()
}

fn written(history: &History) -> Vec<u8> {
    let mut bytes = Vec::new();
    perjury_formats::parquet::write(history, &mut bytes).unwrap();
    bytes
}

fn read(bytes: Vec<u8>) -> Result<History, ReadError> {
    perjury_formats::parquet::read(Bytes::from(bytes), "test.parquet", &ReadOptions::default())
}

fn native(history: &History) -> String {
    let mut text = Vec::new();
    jsonl::write(history, &mut text).unwrap();
    String::from_utf8(text).unwrap()
}

/// The file with another footer, which describes these row groups.
fn with_groups(
    bytes: &[u8],
    groups: impl FnOnce(Vec<RowGroupMetaData>) -> Vec<RowGroupMetaData>,
) -> Vec<u8> {
    let all = Bytes::copy_from_slice(bytes);
    let metadata = ParquetMetaDataReader::new().parse_and_finish(&all).unwrap();
    let groups = groups(metadata.row_groups().to_vec());
    with_footer(bytes, &metadata.into_builder().set_row_groups(groups).build())
}

/// The file with this footer.
fn with_footer(bytes: &[u8], metadata: &ParquetMetaData) -> Vec<u8> {
    let mut footer = Vec::new();
    ParquetMetaDataWriter::new(&mut footer, metadata).finish().unwrap();
    // Before its last eight bytes, which give its length, a file has the old footer.
    let (rest, end) = bytes.split_at(bytes.len() - 8);
    let old = u32::from_le_bytes(end[..4].try_into().unwrap()) as usize;
    [&rest[..rest.len() - old], &footer].concat()
}

/// A plain history of this many operations, each a send and a poll of what was sent.
fn plain(operations: u64) -> History {
    let mut text = String::from("{\"perjury\":\"history\",\"format\":\"1.0\",\"config\":{}}\n");
    for i in 0..operations {
        let (row, process) = (4 * i, i % 7);
        text += &format!(
            "{{\"index\":{row},\"time\":{row},\"process\":{process},\"type\":\"invoke\",\"f\":\"send\",\"value\":[[\"send\",\"a-0\",{i}]]}}\n\
             {{\"index\":{},\"time\":{row},\"process\":{process},\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"a-0\",[{i},{i}]]]}}\n\
             {{\"index\":{},\"time\":{row},\"process\":9,\"type\":\"invoke\",\"f\":\"poll\",\"value\":[[\"poll\"]]}}\n\
             {{\"index\":{},\"time\":{row},\"process\":9,\"type\":\"ok\",\"f\":\"poll\",\"value\":[[\"poll\",{{\"a-0\":[[{i},{i}]]}}]]}}\n",
            row + 1,
            row + 2,
            row + 3
        );
    }
    jsonl::read(text.as_bytes(), "plain", &ReadOptions::default()).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn nothing_is_lost(events in events(), seed in any::<u64>()) {
        let config = Configuration { idempotence: Some(true), ..Configuration::default() };
        let header = Header { seed: Some(seed), config, nemesis: vec!["kill".into()], ..Header::default() };
        let before = history(&events, header);
        let after = read(written(&before)).unwrap();
        prop_assert_eq!(&before.header, &after.header);
        prop_assert!(before.events().eq(after.events()));
        prop_assert_eq!(native(&before), native(&after));
        prop_assert_eq!(written(&before), written(&after));
        let pairs = |h: &History| (0..h.len()).map(|i| h.pair(i)).collect::<Vec<_>>();
        prop_assert_eq!(pairs(&before), pairs(&after));
    }
}

#[test]
fn several_row_groups_and_batches_are_one_history() {
    let before = plain(40_000);
    let bytes = written(&before);
    let text = native(&before);
    assert!(bytes.len() * 4 < text.len(), "{} bytes for {}", bytes.len(), text.len());
    let after = read(bytes).unwrap();
    assert_eq!(text, native(&after));
}

#[test]
fn a_thread_that_decodes_ahead_changes_neither_the_history_nor_its_errors() {
    let before = plain(120_000);
    let bytes = Bytes::from(written(&before));
    let ahead = ReadOptions { ahead_from: 0, ..ReadOptions::default() };
    let after = perjury_formats::parquet::read(bytes.clone(), "h.parquet", &ahead).unwrap();
    assert_eq!(native(&before), native(&after));
    // The reader stops in the first row group, while the other thread still has more to hand over.
    let few = ReadOptions { events_max: 10, ..ahead };
    let error = perjury_formats::parquet::read(bytes, "h.parquet", &few).unwrap_err();
    assert!(matches!(error.kind, ReadErrorKind::TooMany { limit: 10 }), "{error}");
}

#[test]
fn a_torn_end_and_an_empty_history_are_kept() {
    let text = "{\"perjury\":\"history\",\"format\":\"1.0\",\"config\":{}}\n{\"index\":0,\"ti";
    let before = jsonl::read(text.as_bytes(), "torn", &ReadOptions::default()).unwrap();
    assert!(before.torn && before.is_empty());
    let after = read(written(&before)).unwrap();
    assert!(after.torn && after.is_empty());
    assert_eq!(before.torn_bytes, after.torn_bytes);
}

#[test]
fn the_format_is_recognised() {
    let before = plain(10);
    let bytes = written(&before);
    assert_eq!(formats::detect(&bytes, "x"), Some(FileFormat::Parquet));
    let after = read(bytes.clone()).unwrap();
    assert_eq!(native(&before), native(&after));
}

#[test]
fn limits_hold() {
    let bytes = written(&plain(10));
    let options = ReadOptions { events_max: 39, ..ReadOptions::default() };
    let error = perjury_formats::parquet::read(Bytes::from(bytes), "x", &options).unwrap_err();
    assert!(matches!(error.kind, ReadErrorKind::TooMany { limit: 39 }), "{error}");
    assert_eq!(error.line, 40);
}

#[test]
fn row_groups_that_share_their_pages_are_refused_before_they_are_read() {
    let bytes = written(&plain(2_000));
    let same = with_groups(&bytes, |groups| groups);
    assert_eq!(read(same).unwrap().len(), 8_000);
    let shared = with_groups(&bytes, |groups| vec![groups[0].clone(); 3_000]);
    let error = read(shared).unwrap_err().to_string();
    assert!(error.contains("its columns declare"), "{error}");
}

#[test]
fn more_rows_than_a_file_of_its_size_may_have_are_refused() {
    let bytes = written(&plain(10));
    let many = with_groups(&bytes, |groups| {
        let group = groups[0].clone();
        vec![group.into_builder().set_num_rows(1 << 40).build().unwrap()]
    });
    let error = read(many).unwrap_err().to_string();
    assert!(error.contains("it declares 1099511627776 rows and items"), "{error}");
}

#[test]
fn a_history_so_regular_that_it_takes_hardly_a_byte_is_read_again() {
    let records = 3_500_000;
    let mut builder = HistoryBuilder::new(Header::default());
    builder.begin_poll();
    let key = builder.int_key(0);
    builder.begin_group(key);
    for i in 0..records {
        let value = builder.int_value(i);
        builder.record(Some(i), value, None);
    }
    builder.end_poll();
    builder.finish_row_shared(None, None, Kind::Ok, &F::Poll, None);
    let before = builder.finish();
    let after = read(written(&before)).unwrap();
    assert_eq!((after.len(), after.records_len()), (1, before.records_len()));
}

#[test]
fn polls_that_repeat_records_and_continue_in_any_way_are_read_again() {
    for seed in 0..200 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut builder = HistoryBuilder::default();
        let keys = [builder.int_key(0), builder.str_key("a")];
        for row in 0..60 {
            builder.begin_poll();
            for _ in 0..random.random_range(0..3) {
                builder.begin_group(keys[random.random_range(0..2)]);
                let mut offset = random.random_range(0..=row) + 200 * i64::from(row % 7 == 0);
                for _ in 0..random.random_range(0..8) {
                    let luck = random.random_range(0..60);
                    let value = builder.int_value(if luck == 0 { -1 } else { offset });
                    let meta = RecordMeta { ts: Some(offset), ..RecordMeta::default() };
                    let meta = (seed % 2 == 0 && offset % 3 == 0).then_some(&meta);
                    builder.record((luck != 1).then_some(offset), value, meta);
                    offset += match luck {
                        2 => 2,
                        3 => 0,
                        4 => 200,
                        _ => 1,
                    };
                }
            }
            builder.end_poll();
            builder.finish_row_shared(Some(row), None, Kind::Ok, &F::Poll, None);
        }
        let before = builder.finish();
        assert_eq!(native(&read(written(&before)).unwrap()), native(&before), "seed {seed}");
    }
}

/// The file without this metadata entry.
fn without(key: &str, bytes: &[u8]) -> Vec<u8> {
    let all = Bytes::copy_from_slice(bytes);
    let metadata = ParquetMetaDataReader::new().parse_and_finish(&all).unwrap();
    let file = metadata.file_metadata();
    let mut entries = file.key_value_metadata().unwrap().clone();
    entries.retain(|entry| entry.key != key);
    let (by, schema) = (file.created_by().map(str::to_owned), file.schema_descr_ptr());
    let file = FileMetaData::new(file.version(), file.num_rows(), by, Some(entries), schema, None);
    let metadata = ParquetMetaData::new(file, metadata.row_groups().to_vec());
    with_footer(bytes, &metadata)
}

#[test]
fn a_row_that_repeats_more_than_its_file_may_is_refused_at_that_item() {
    for (records, text, times) in [(100_000, 0, 400), (1, 1 << 18, 4_000)] {
        let mut builder = HistoryBuilder::new(Header::default());
        let key = builder.int_key(0);
        let meta = RecordMeta { key: Some("k".repeat(text)), ..RecordMeta::default() };
        builder.begin_poll();
        builder.begin_group(key);
        for i in 0..records {
            let value = builder.int_value(i);
            builder.record(Some(i), value, (text > 0).then_some(&meta));
        }
        builder.end_poll();
        builder.finish_row_shared(None, None, Kind::Ok, &F::Poll, None);
        builder.begin_poll();
        for _ in 0..times {
            let len = usize::try_from(records).unwrap();
            builder.begin_group_again(key, 0, len, u64::MAX).unwrap();
        }
        builder.end_poll();
        builder.finish_row_shared(None, None, Kind::Ok, &F::Poll, None);
        let before = builder.finish();
        let bytes = written(&before);
        let error = read(without("perjury.padding", &bytes)).unwrap_err();
        assert!(error.line == 2 && (2..times).contains(&error.column), "{error}");
        assert_eq!(read(bytes).unwrap().records_len(), before.records_len());
    }
}

#[test]
fn what_is_no_parquet_is_refused() {
    for bytes in [&b""[..], b"PAR1", b"PAR1PAR1", b"PAR1\0\0\0\0PAR1", b"PAR1\xff\xff\xff\x7fPAR1"]
    {
        let error = read(bytes.to_vec()).unwrap_err();
        assert!(matches!(error.kind, ReadErrorKind::Parquet(_)), "{error}");
        assert!(error.to_string().contains("the whole file"), "{error}");
    }
}

#[test]
fn damage_is_an_error_or_shows_nowhere() {
    let sound = [written(&plain(3)), written(&plain(50))];
    let cases = cases::cases(25_000) / 5;
    let (mut read_all, mut refused) = (0u64, 0u64);
    for case in 0..cases {
        let mut rng = ChaCha8Rng::seed_from_u64(case);
        let mut bytes = sound[usize::try_from(case % 2).unwrap()].clone();
        for _ in 0..rng.random_range(1..4) {
            let at = rng.random_range(0..bytes.len());
            match rng.random_range(0..5) {
                0 => bytes.truncate(at.max(1)),
                1 => drop(bytes.drain(at..(at + rng.random_range(1..9)).min(bytes.len()))),
                2 => bytes[at] = [0, 1, 0x7f, 0x80, 0xff][rng.random_range(0..5)],
                3 => bytes[at] ^= 1 << rng.random_range(0..8),
                _ => bytes[at] = rng.random(),
            }
            if bytes.is_empty() {
                break;
            }
        }
        let size = bytes.len() as u64;
        match read(bytes) {
            Ok(history) => {
                read_all += 1;
                let numbered = history.len() + history.mops_len() + history.records_len();
                assert!(numbered as u64 <= (1 << 21) + 4 * size, "case {case}");
            }
            Err(error) => {
                refused += 1;
                assert!(!error.to_string().is_empty(), "case {case}");
            }
        }
    }
    assert!(read_all > 0 && refused > 0, "{read_all} read, {refused} refused");
}

/// A file that pyarrow 27.0.0 or DuckDB 2.0.1 made of `original`: by `write_table(read_table(…), …)` or `COPY (FROM …) TO …`, with their
/// defaults except for what the name says. DuckDB was given the header as `KV_METADATA`.
fn rewritten(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/tests/rewritten/{name}.parquet", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

const COMPRESSED: [&str; 4] = ["pyarrow", "pyarrow-gzip", "pyarrow-zstd-v2", "duckdb"];

#[test]
fn what_other_programs_have_rewritten_is_the_same_history() {
    let original = native(&read(rewritten("original")).unwrap());
    for name in COMPRESSED {
        assert_eq!(native(&read(rewritten(name)).expect(name)), original, "{name}");
    }
}

#[test]
fn what_other_programs_have_dropped_is_named() {
    for (name, why) in [
        ("duckdb-without-header", "metadata entry perjury is missing"),
        ("duckdb-with-null", "column f has a null"),
    ] {
        let error = read(rewritten(name)).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn pages_decompress_to_no_more_than_the_size_of_the_file_allows() {
    for name in COMPRESSED {
        for (declared, why) in [(9, "more than 9 bytes"), (6 << 20, "may have 67108864 at most")] {
            let declare = |chunk: &ColumnChunkMetaData| {
                chunk.clone().into_builder().set_total_uncompressed_size(declared).build().unwrap()
            };
            let changed = with_groups(&rewritten(name), |groups| {
                let chunks = groups[0].columns().iter().map(declare).collect();
                vec![groups[0].clone().into_builder().set_column_metadata(chunks).build().unwrap()]
            });
            let error = read(changed).unwrap_err().to_string();
            assert!(error.contains(why), "{name}: {error}");
        }
    }
}

#[test]
fn files_are_compressed_and_have_the_standard_list() {
    let file =
        ParquetMetaDataReader::new().parse_and_finish(&Bytes::from(written(&plain(3)))).unwrap();
    let columns = file.row_group(0).columns();
    assert!(columns.iter().all(|one| one.compression() == parquet::basic::Compression::SNAPPY));
    assert!(columns.iter().any(|one| one.column_path().string() == "item.list.element.offset"));
}

#[test]
fn the_header_outlives_the_metadata() {
    let mut history = plain(3);
    history.header.seed = Some(7);
    assert_eq!(native(&read(without("perjury", &written(&history))).unwrap()), native(&history));
}

#[test]
fn whole_rows_can_be_read_without_those_before_them() {
    let poll = r#"{"process":0,"type":"ok","f":"poll","value":[["poll",{"t-0":[[0,1],[1,2]]}]]}"#;
    let polls = vec![serde_json::from_str::<Event>(poll).unwrap(); (1 << 16) + 1];
    let (all, mut whole) = (history(&polls, Header::default()), Vec::new());
    perjury_formats::parquet::write_whole_rows(&all, &mut whole).unwrap();
    let last = |bytes: &[u8]| read(with_groups(bytes, |mut groups| groups.split_off(1)));
    assert_eq!(last(&whole).unwrap().event(0).value, polls[0].value);
    assert!(last(&written(&all)).unwrap_err().to_string().contains("cannot be filtered"));
}
