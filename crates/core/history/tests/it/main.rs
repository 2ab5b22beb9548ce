//! Every format, read and written: by example, against small model-labelled files, and on damaged input.

mod cases;
mod claims;
mod common;
mod formats;
mod fuzz;
mod jsonl;
mod kafka_tools;
mod malformed;
mod notes;
mod parquet;
mod printers;
mod schema;
mod sides;
