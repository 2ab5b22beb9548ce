//! The pages of a column, decompressed within a limit.
//!
//! The library would reserve whatever size a page declares, and decompress without a limit. So it is told that no column is
//! compressed, and its pages are decompressed here.

use bytes::Bytes;
use flate2::bufread::MultiGzDecoder;
use parquet::basic::Compression;
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, SerializedPageReader};
use ruzstd::decoding::StreamingDecoder;
use std::io::{self, Read};
use std::sync::Arc;

/// The largest page after decompression, in bytes. Writers end a page after a megabyte, DuckDB after a hundred.
const PAGE_BYTES_MAX: usize = 256 << 20;

/// Opens the pages of a column in a row group with this many rows.
pub(crate) fn open(
    source: Arc<impl ChunkReader + 'static>,
    chunk: &ColumnChunkMetaData,
    rows: usize,
) -> Result<Box<dyn PageReader>> {
    let as_stored = chunk.clone().into_builder().set_compression(Compression::UNCOMPRESSED);
    let pages = Box::new(SerializedPageReader::new(source, &as_stored.build()?, rows, None)?);
    let codec: Codec = match chunk.compression() {
        Compression::UNCOMPRESSED => return Ok(pages),
        Compression::SNAPPY => snappy,
        Compression::GZIP(_) => |packed, most| up_to(MultiGzDecoder::new(packed), most),
        Compression::ZSTD(_) => {
            |packed, most| up_to(StreamingDecoder::new(packed).map_err(io::Error::other)?, most)
        }
        _ => {
            let codec = chunk.compression_codec();
            return Err(ParquetError::General(format!(
                "it is compressed with {codec:?}, and only snappy, gzip and zstd are read"
            )));
        }
    };
    let left = usize::try_from(chunk.uncompressed_size())?;
    Ok(Box::new(Decompressed { pages, codec, left }))
}

/// Decompresses a page; `None` if it has more than this many bytes.
type Codec = fn(&[u8], usize) -> io::Result<Option<Vec<u8>>>;

fn snappy(packed: &[u8], most: usize) -> io::Result<Option<Vec<u8>>> {
    if snap::raw::decompress_len(packed)? > most {
        return Ok(None);
    }
    Ok(Some(snap::raw::Decoder::new().decompress_vec(packed)?))
}

fn up_to(decoder: impl Read, most: usize) -> io::Result<Option<Vec<u8>>> {
    let mut plain = Vec::new();
    decoder.take(most as u64 + 1).read_to_end(&mut plain)?;
    Ok(Some(plain).filter(|plain| plain.len() <= most))
}

struct Decompressed {
    pages: Box<dyn PageReader>,
    codec: Codec,
    /// What remains of the size that the column declares, which was checked against the size of the file.
    left: usize,
}

impl Decompressed {
    /// The content of a page whose first `levels` bytes are not compressed.
    fn content(&mut self, page: &Bytes, levels: usize) -> Result<Bytes> {
        let Some((levels, packed @ [_, ..])) = page.split_at_checked(levels) else {
            return Ok(page.clone());
        };
        let most = self.left.min(PAGE_BYTES_MAX);
        let plain = (self.codec)(packed, most)
            .map_err(|why| ParquetError::General(format!("a page is damaged: {why}")))?
            .ok_or_else(|| {
                ParquetError::General(format!("a page decompresses to more than {most} bytes"))
            })?;
        self.left -= plain.len();
        Ok(if levels.is_empty() { plain } else { [levels, &plain].concat() }.into())
    }
}

impl PageReader for Decompressed {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        let mut page = self.pages.get_next_page()?;
        match &mut page {
            Some(Page::DictionaryPage { buf, .. } | Page::DataPage { buf, .. }) => {
                *buf = self.content(buf, 0)?;
            }
            Some(Page::DataPageV2 {
                buf,
                is_compressed: true,
                def_levels_byte_len: def,
                rep_levels_byte_len: rep,
                ..
            }) => *buf = self.content(buf, usize::try_from(def.saturating_add(*rep))?)?,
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

impl Iterator for Decompressed {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}
