//! The columns, by number and by name.

use parquet::schema::types::Type;

/// The message type, in Parquet's own notation.
pub(crate) const MESSAGE: &str = "message history {
    optional int64 time;
    optional int64 process;
    required binary type (utf8);
    required binary f (utf8);
    optional binary extra (utf8);
    required group item (list) {
        repeated group list {
            required group element {
                required int32 what;
                optional int64 key;
                optional binary key_text (utf8);
                optional int64 offset;
                optional int64 value;
                optional binary value_text (utf8);
                optional binary meta (utf8);
            }
        }
    }
    optional binary header (utf8);
}";

/// The metadata entry that holds the header.
pub(crate) const HEADER: &str = "perjury";
/// The metadata entry that counts the bytes of a torn last line.
pub(crate) const TORN: &str = "perjury.torn";

/// The metadata entry that pads the file of a very regular history to the size that its number of rows and items requires.
pub(crate) const PADDING: &str = "perjury.padding";

/// The codes of the processes that are not clients.
pub(crate) const NEMESIS: i64 = -1;
/// See [`NEMESIS`].
pub(crate) const CLUSTER: i64 = -2;

/// Columns in the order of the schema.
pub(crate) mod column {
    pub(in super::super) const TIME: usize = 0;
    pub(in super::super) const PROCESS: usize = 1;
    pub(in super::super) const TYPE: usize = 2;
    pub(in super::super) const F: usize = 3;
    pub(in super::super) const EXTRA: usize = 4;
    pub(in super::super) const WHAT: usize = 5;
    pub(in super::super) const KEY: usize = 6;
    pub(in super::super) const KEY_TEXT: usize = 7;
    pub(in super::super) const OFFSET: usize = 8;
    pub(in super::super) const VALUE: usize = 9;
    pub(in super::super) const VALUE_TEXT: usize = 10;
    pub(in super::super) const META: usize = 11;
    /// The last one, which files of earlier releases lack.
    pub(in super::super) const HEADER: usize = 12;
}

/// The kinds of items.
pub(crate) mod what {
    pub(in super::super) const SEND: i32 = 0;
    pub(in super::super) const SENT: i32 = 1;
    pub(in super::super) const POLL: i32 = 2;
    pub(in super::super) const POLLED: i32 = 3;
    pub(in super::super) const KEY: i32 = 4;
    pub(in super::super) const RECORD: i32 = 5;
    pub(in super::super) const AGAIN: i32 = 6;
}

/// The parsed message type.
pub(crate) fn message() -> parquet::errors::Result<Type> {
    parquet::schema::parser::parse_message_type(MESSAGE)
}
