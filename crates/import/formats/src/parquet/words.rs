//! Reads repeated texts as numbers, so that each text is interpreted once and not in every row.
//!
//! The decoder treats the column as a column of numbers. It gets the pages unchanged, except that numbers replace the texts in the
//! dictionary and in pages that hold texts directly.

use crate::parquet::columns::Column;
use crate::parquet::read::{Bad, Chunks, Field};
use bytes::Bytes;
use parquet::basic::{Encoding, Type as PhysicalType};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::Int32Type;
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{ColumnDescriptor, Type};
use rustc_hash::FxHashMap;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

/// A column of texts. Its numbers are indices into the interpreted texts.
pub(crate) struct Words<T> {
    numbers: Field<Int32Type>,
    new: Receiver<Bytes>,
    meaning: fn(&[u8]) -> T,
    meanings: Vec<T>,
}

impl<T> Words<T> {
    pub(crate) fn open(
        chunks: &Chunks<'_>,
        at: usize,
        meaning: fn(&[u8]) -> T,
    ) -> std::result::Result<Self, Bad> {
        let column = chunks.described(at);
        let (def, rep) = (column.max_def_level(), column.max_rep_level());
        let number = Type::primitive_type_builder(column.name(), PhysicalType::INT32).build()?;
        let descriptor = ColumnDescriptor::new(Arc::new(number), def, rep, column.path().clone());
        let (words, new) = channel();
        let pages = chunks.pages(at)?;
        let levels = [def > 0, rep > 0];
        let pages = Numbered { pages, levels, numbers: FxHashMap::default(), words };
        let reader = ColumnReaderImpl::new(Arc::new(descriptor), Box::new(pages));
        let numbers = Field::new(reader, chunks, at)?;
        Ok(Words { numbers, new, meaning, meanings: Vec::new() })
    }

    /// Reads the next rows as `read` does.
    pub(crate) fn read(
        &mut self,
        read: impl FnOnce(&mut Field<Int32Type>) -> std::result::Result<(), Bad>,
    ) -> std::result::Result<(), Bad> {
        read(&mut self.numbers)?;
        let meaning = self.meaning;
        self.meanings.extend(self.new.try_iter().map(|word| meaning(&word)));
        Ok(())
    }

    /// The current batch.
    pub(crate) fn rows(&self) -> &Column<i32> {
        self.numbers.rows()
    }

    /// The meaning of the text with this number.
    #[inline]
    pub(crate) fn meaning(&self, number: i32) -> Option<&T> {
        self.meanings.get(usize::try_from(number).ok()?)
    }
}

/// The name of a key or a function, and its id in the history once a row has used it.
pub(crate) struct Name<T> {
    text: Option<Box<str>>,
    id: Cell<Option<T>>,
}

impl<T: Copy> Name<T> {
    pub(crate) fn new(text: &[u8]) -> Self {
        Name { text: std::str::from_utf8(text).ok().map(Box::from), id: Cell::new(None) }
    }

    /// Its id, which `number` assigns on first use; `None` if the name is not UTF-8.
    #[inline]
    pub(crate) fn id(&self, number: impl FnOnce(&str) -> T) -> Option<T> {
        self.id.get().or_else(|| self.first_id(number))
    }

    #[cold]
    fn first_id(&self, number: impl FnOnce(&str) -> T) -> Option<T> {
        self.id.set(self.text.as_deref().map(number));
        self.id.get()
    }
}

/// Pages with numbers in place of texts.
struct Numbered {
    pages: Box<dyn PageReader>,
    /// Whether definition levels, and whether repetition levels, precede the values of a page.
    levels: [bool; 2],
    numbers: FxHashMap<Bytes, i32>,
    /// Receives each text when it is numbered.
    words: Sender<Bytes>,
}

impl Numbered {
    /// The numbers of these consecutive texts.
    fn number(&mut self, mut texts: Bytes) -> Result<Vec<u8>> {
        let mut numbers = Vec::new();
        while let Some((len, rest)) = texts.split_first_chunk() {
            let len = usize::try_from(u32::from_le_bytes(*len)).unwrap_or(usize::MAX);
            if len > rest.len() {
                return Err(ends("a text"));
            }
            let word = texts.slice(4..4 + len);
            texts = texts.slice(4 + len..);
            let next = i32::try_from(self.numbers.len()).unwrap_or(i32::MAX);
            let number = *self.numbers.entry(word.clone()).or_insert(next);
            if number == next {
                // If the receiver is gone, nothing reads the column any more.
                let _ = self.words.send(word);
            }
            numbers.extend(number.to_le_bytes());
        }
        Ok(numbers)
    }

    /// The same page with numbers after the first `levels` bytes.
    fn behind(&mut self, page: &Bytes, levels: usize) -> Result<Bytes> {
        if levels > page.len() {
            return Err(ends("a level"));
        }
        let numbers = self.number(page.slice(levels..))?;
        Ok([&page[..levels], &numbers].concat().into())
    }

    /// The size in bytes of the levels at the start of a version 1 page, where their length precedes them.
    fn levels_of(&self, page: &Bytes) -> Result<usize> {
        self.levels.iter().filter(|has| **has).try_fold(0usize, |at, _| {
            let len =
                page.get(at..).and_then(<[u8]>::first_chunk).ok_or_else(|| ends("a level"))?;
            let len = usize::try_from(u32::from_le_bytes(*len)).unwrap_or(usize::MAX);
            Ok(at.saturating_add(4).saturating_add(len))
        })
    }
}

fn ends(what: &str) -> ParquetError {
    ParquetError::General(format!("{what} goes beyond its page"))
}

impl PageReader for Numbered {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        let mut page = self.pages.get_next_page()?;
        match &mut page {
            Some(Page::DictionaryPage { buf, .. }) => *buf = self.behind(buf, 0)?,
            Some(Page::DataPage {
                buf,
                encoding: Encoding::PLAIN,
                def_level_encoding: def,
                rep_level_encoding: rep,
                ..
            }) => {
                let mut encodings = self.levels.into_iter().zip([*def, *rep]);
                if encodings.any(|(has, encoding)| has && encoding != Encoding::RLE) {
                    let message = "the levels of a page use an unsupported encoding";
                    return Err(ParquetError::General(message.into()));
                }
                let levels = self.levels_of(buf)?;
                *buf = self.behind(buf, levels)?;
            }
            Some(Page::DataPageV2 {
                buf,
                encoding: Encoding::PLAIN,
                def_levels_byte_len: def,
                rep_levels_byte_len: rep,
                ..
            }) => {
                let levels = usize::try_from(def.saturating_add(*rep)).unwrap_or(usize::MAX);
                *buf = self.behind(buf, levels)?;
            }
            _ => {}
        }
        Ok(page)
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        self.pages.peek_next_page()
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.pages.skip_next_page()
    }

    fn at_record_boundary(&mut self) -> Result<bool> {
        self.pages.at_record_boundary()
    }
}

impl Iterator for Numbered {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}
