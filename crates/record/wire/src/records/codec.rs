//! The codecs of batches, by their numbers in a batch's attributes.

use std::io::{Read, Write};

/// A batch that expands to more stays closed.
const RECORDS_MAX: usize = 64 << 20;
/// How Java's clients begin Snappy: this, two versions of four bytes, and then blocks with their lengths.
const XERIAL: &[u8] = b"\x82SNAPPY\0";

/// The records of a batch without compression; none if they are damaged or were not compressed.
#[must_use]
pub fn expanded(codec: i16, packed: &[u8]) -> Option<Vec<u8>> {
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

/// The reverse of [`expanded`].
#[must_use]
pub fn compressed(codec: i16, records: &[u8]) -> Option<Vec<u8>> {
    match codec {
        1 => {
            let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            gzip.write_all(records).ok().and(gzip.finish().ok())
        }
        2 => {
            let mut framed = [XERIAL, &[0, 0, 0, 1, 0, 0, 0, 1]].concat();
            for chunk in records.chunks(32 << 10) {
                let block = snap::raw::Encoder::new().compress_vec(chunk).ok()?;
                framed.extend(u32::try_from(block.len()).ok()?.to_be_bytes());
                framed.extend(block);
            }
            Some(framed)
        }
        3 => {
            let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
            lz4.write_all(records).ok().and(lz4.finish().ok())
        }
        4 => Some(ruzstd::encoding::compress_to_vec(
            records,
            ruzstd::encoding::CompressionLevel::Fastest,
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_codec_reads_what_it_wrote_and_nothing_damaged() {
        let records = b"record".repeat(7_000);
        for codec in 1..=4 {
            let packed = compressed(codec, &records).unwrap();
            assert!(packed.len() < records.len() / 2, "{codec}");
            assert_eq!(expanded(codec, &packed).unwrap(), records, "{codec}");
            assert_eq!(expanded(codec, b"nonsense"), None, "{codec}");
        }
        let unframed = snap::raw::Encoder::new().compress_vec(&records).unwrap();
        assert_eq!(expanded(2, &unframed).unwrap(), records);
    }
}
