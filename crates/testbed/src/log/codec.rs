//! Compressed batches. They are stored and served as they came, and opened only to search or compact their records.

use std::borrow::Cow;
use std::io::Read;

use super::batch::{COMPRESSION_MASK, HEADER_BYTES, parse_header};
use super::records::reframe;

/// A batch that expands to more stays closed.
const RECORDS_MAX: usize = 64 << 20;
/// How Java's clients begin Snappy: this, two versions of four bytes, and then blocks with their lengths.
const XERIAL: &[u8] = b"\x82SNAPPY\0";

/// The batch that `bytes` start with, without compression. One that cannot be opened is returned as it is.
pub(super) fn opened(bytes: &[u8]) -> Cow<'_, [u8]> {
    let open = || {
        let header = parse_header(bytes).ok()?;
        let records =
            expanded(header.attributes & COMPRESSION_MASK, bytes.get(HEADER_BYTES..header.size)?)?;
        let mut batch = [&bytes[..HEADER_BYTES], &records].concat();
        batch[21..23].copy_from_slice(&(header.attributes & !COMPRESSION_MASK).to_be_bytes());
        reframe(&mut batch);
        Some(batch)
    };
    open().map_or(Cow::Borrowed(bytes), Cow::Owned)
}

fn expanded(codec: i16, packed: &[u8]) -> Option<Vec<u8>> {
    let all = |reader: &mut dyn Read| {
        let mut records = Vec::new();
        let read = reader.take(RECORDS_MAX as u64 + 1).read_to_end(&mut records).ok()?;
        (read <= RECORDS_MAX).then_some(records)
    };
    match codec {
        1 => all(&mut flate2::read::MultiGzDecoder::new(packed)),
        2 => snappy(packed),
        3 => all(&mut lz4_flex::frame::FrameDecoder::new(packed)),
        4 => all(&mut ruzstd::decoding::StreamingDecoder::new(packed).ok()?),
        _ => None,
    }
}

fn snappy(packed: &[u8]) -> Option<Vec<u8>> {
    let block = |bytes: &[u8], before: usize| {
        let fits = snap::raw::decompress_len(bytes).ok()? <= RECORDS_MAX - before;
        fits.then(|| snap::raw::Decoder::new().decompress_vec(bytes).ok())?
    };
    let Some(framed) = packed.strip_prefix(XERIAL) else { return block(packed, 0) };
    let (mut rest, mut records) = (framed.get(8..)?, Vec::new());
    while let Some((length, behind)) = rest.split_first_chunk() {
        let (bytes, behind) =
            behind.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
        records.extend(block(bytes, records.len())?);
        rest = behind;
    }
    Some(records)
}

#[cfg(test)]
mod tests {
    use super::super::records::encode;
    use super::*;
    use std::io::Write;

    #[test]
    fn every_codec_is_opened_and_what_is_damaged_stays_closed() {
        let plain =
            encode(&[(b"key".to_vec(), Some(vec![7; 300])), (b"gone".to_vec(), None)], 5, None);
        let records = &plain[HEADER_BYTES..];
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(records).unwrap();
        let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
        lz4.write_all(records).unwrap();
        let raw = |bytes: &[u8]| snap::raw::Encoder::new().compress_vec(bytes).unwrap();
        let framed = |bytes: &[u8]| {
            [u32::try_from(raw(bytes).len()).unwrap().to_be_bytes().to_vec(), raw(bytes)].concat()
        };
        let xerial =
            [XERIAL, &[0, 0, 0, 1, 0, 0, 0, 1], &framed(&records[..99]), &framed(&records[99..])]
                .concat();
        let zstd =
            ruzstd::encoding::compress_to_vec(records, ruzstd::encoding::CompressionLevel::Fastest);
        for (codec, packed) in [
            (1, gzip.finish().unwrap()),
            (2, raw(records)),
            (2, xerial),
            (3, lz4.finish().unwrap()),
            (4, zstd),
        ] {
            let batch = |packed: &[u8]| {
                let mut batch = [&plain[..HEADER_BYTES], packed].concat();
                batch[22] = codec;
                reframe(&mut batch);
                batch
            };
            assert_eq!(*opened(&batch(&packed)), *plain, "{codec}");
            assert_eq!(*opened(&batch(b"nonsense")), batch(b"nonsense"), "{codec}");
        }
    }
}
