//! The native format as Parquet: the same history in columns, for tools that query columns.
//!
//! # Schema
//! One row per event, in order; the position is the index. `time` and `process` are as in the native form, with −1 for the nemesis
//! and −2 for the cluster. `type` and `f` use the same words. `extra` is a JSON object with the rare fields: `keys` or `json` (a
//! value that is not made of micro-operations), `error`, `ext`.
//!
//! `item` lists the micro-operations in order, as a standard three-level list. `what` says which fields apply:
//!
//! | what | meaning | fields |
//! |---|---|---|
//! | 0 | a send that was not answered | key, value |
//! | 1 | an answered send | key, value, offset if the acknowledgement carried one |
//! | 2 | a poll that was not answered | |
//! | 3 | an answered poll; what it returned follows | |
//! | 4 | the records of one key follow | key |
//! | 5 | a record | offset if known, value, `meta` (a JSON object) if it carried more |
//! | 6 | the records of one key follow, and the first of them are those that polls of earlier rows returned | key, offset of the first, how many as value |
//!
//! An integer key or value is stored in `key` or `value`, text in `key_text` or `value_text`. The header of the native form is the
//! file's metadata entry `perjury`, and `perjury.torn` counts the bytes of a torn last line that was dropped. The column `header`
//! repeats both in the first row. [`write_whole_rows`] writes no items of kind 6.
//!
//! # Files that other programs have rewritten
//! Columns are found by name, `item` may be a bare repeated group, and any field may be declared optional. Pages may be
//! compressed with snappy, gzip or zstd. Either the metadata entries or a text in `header` must have been kept.
//!
//! # Bounds
//! Files are written with snappy. The size of a file limits its number of rows and items (`room`) and the size of its
//! pages after decompression, so a hostile file costs memory in proportion to its size, whatever it declares.

mod columns;
mod items;
mod layout;
mod pages;
mod read;
mod schema;
mod words;
mod write;

pub use read::read;
pub use write::{write, write_whole_rows};

/// Rows and items that any file may have, whatever its size.
const FREE: u64 = 1 << 21;
/// How many more it may have for each of its bytes. Files of recorded runs have one for every five bytes.
const PER_BYTE: u64 = 4;

/// Any file may decompress to this many bytes, whatever its size.
const FREE_BYTES: u64 = 64 << 20;
/// Beyond that, it may decompress to this many times its size.
const RATIO_MAX: u64 = 400;

/// This many records repeated from earlier rows cost as much as one item.
const AGAIN_PER_ITEM: u64 = 16;

/// How many rows and items, counted together, a file of this many bytes may have.
fn room(bytes: u64) -> u64 {
    FREE.saturating_add(bytes.saturating_mul(PER_BYTE))
}

/// How many more bytes a file of this size needs for its rows and items.
fn lacking(levels: u64, bytes: u64) -> u64 {
    levels.saturating_sub(FREE).div_ceil(PER_BYTE).saturating_sub(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_makes_room_for_whatever_is_written() {
        for levels in [0, 1, FREE, FREE + 1, FREE + 4_001, 1 << 40] {
            for bytes in [0, 100, 1_000, 1 << 30] {
                let lacking = lacking(levels, bytes);
                assert!(levels <= room(bytes + lacking), "{levels} in {bytes}");
                assert!(lacking == 0 || levels > room(bytes + lacking - 1), "{levels} in {bytes}");
            }
        }
    }
}
