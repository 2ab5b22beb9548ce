//! Compressed batches. They are stored and served as they came, and opened only to search or compact their records.

use std::borrow::Cow;

use super::batch::{BatchHeader, COMPRESSION_MASK, HEADER_BYTES, parse_header};
use super::records::reframe;

fn with_records(batch: &[u8], attributes: i16, records: &[u8]) -> Vec<u8> {
    let mut batch = [&batch[..HEADER_BYTES], records].concat();
    batch[21..23].copy_from_slice(&attributes.to_be_bytes());
    reframe(&mut batch);
    batch
}

/// The batch that `bytes` start with, without compression. One that cannot be opened is returned as it is.
pub(super) fn opened(bytes: &[u8]) -> Cow<'_, [u8]> {
    let open = || {
        let header = parse_header(bytes).ok()?;
        let records = perjury_wire::records::expanded(
            header.attributes & COMPRESSION_MASK,
            bytes.get(HEADER_BYTES..header.size)?,
        )?;
        Some(with_records(bytes, header.attributes & !COMPRESSION_MASK, &records))
    };
    open().map_or(Cow::Borrowed(bytes), Cow::Owned)
}

/// An opened batch with the codec of the `original` again. As in Kafka, one without records has none.
pub(super) fn closed(batch: Vec<u8>, original: &BatchHeader) -> Vec<u8> {
    let records = Some(&batch[HEADER_BYTES..]).filter(|records| !records.is_empty());
    match records.and_then(|records| {
        perjury_wire::records::compressed(original.attributes & COMPRESSION_MASK, records)
    }) {
        Some(packed) => with_records(&batch, original.attributes, &packed),
        None => batch,
    }
}

#[cfg(test)]
mod tests {
    use super::super::records::{encode, retain};
    use super::*;

    #[test]
    fn every_codec_is_opened_and_what_is_damaged_stays_closed() {
        let plain =
            encode(&[(b"key".to_vec(), Some(vec![7; 300])), (b"gone".to_vec(), None)], 5, None);
        for codec in 1..=4 {
            let original = BatchHeader { attributes: codec, ..parse_header(&plain).unwrap() };
            let packed = closed(plain.to_vec(), &original);
            assert_eq!(parse_header(&packed).unwrap().attributes, codec);
            assert_eq!(*opened(&packed), *plain, "{codec}");
            let damaged = with_records(&plain, codec, b"nonsense");
            assert_eq!(*opened(&damaged), damaged, "{codec}");
            assert_eq!(closed(retain(&plain, |_| false), &original).len(), HEADER_BYTES);
        }
    }
}
