//! Packed files become plain ones.

use crate::{IntakeError, Plain, RATIO_MAX, UNPACKED_BYTES_MAX, archive};
use encoding_rs_io::DecodeReaderBytes;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek};
use std::path::Path;

/// How often a file may be packed: an archive in gzip whose members are packed is three times.
const LAYERS_MAX: usize = 4;
/// Where a tar archive says that it is one.
const TAR_MAGIC_AT: usize = 257;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packing {
    Gzip,
    Zstd,
    Zip,
    Tar,
    /// UTF-16 with its mark, in which PowerShell keeps what a program printed.
    Utf16,
}

impl Packing {
    fn of(first: &[u8]) -> Option<Packing> {
        let tar = first.get(TAR_MAGIC_AT..).is_some_and(|rest| rest.starts_with(b"ustar"));
        match first {
            [0x1f, 0x8b, ..] => Some(Packing::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Packing::Zstd),
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Some(Packing::Zip),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some(Packing::Utf16),
            _ => tar.then_some(Packing::Tar),
        }
    }
}

/// Whether a file that begins so is packed.
pub(crate) fn is_packed(first: &[u8]) -> bool {
    Packing::of(first).is_some()
}

/// The plain files in this one: itself, what it was before it was packed, or what an archive holds of a run. What is unpacked
/// goes into files without a name in the folder `scratch`.
///
/// # Errors
/// When it is damaged, holds no history, or more comes out than a history has.
pub(crate) fn plain(file: Plain, scratch: &Path) -> Result<Vec<Plain>, IntakeError> {
    layer(file, scratch, LAYERS_MAX)
}

fn layer(mut packed: Plain, scratch: &Path, layers: usize) -> Result<Vec<Plain>, IntakeError> {
    let io = |source| IntakeError::Io { name: packed.name.clone(), source };
    // Pipes and devices cannot be read twice, and are not packed as far as anybody knows.
    if packed.file.rewind().is_err() {
        return Ok(vec![packed]);
    }
    let mut first = Vec::new();
    packed.file.by_ref().take(512).read_to_end(&mut first).map_err(io)?;
    packed.file.rewind().map_err(io)?;
    let Some(packing) = Packing::of(&first) else { return Ok(vec![packed]) };
    if layers == 0 {
        let why = "it has too many layers of compression".into();
        return Err(IntakeError::Damaged { name: packed.name, why });
    }
    let bytes = packed.file.metadata().map_err(io)?.len();
    let name = packed.name;
    let inner = match packing {
        Packing::Gzip => {
            let decoder = flate2::read::MultiGzDecoder::new(BufReader::new(packed.file));
            vec![keep(decoder, bytes, unpacked_name(&name), scratch)?]
        }
        Packing::Zstd => {
            let source = BufReader::new(packed.file);
            let decoder = ZstdFrames { source, decoder: FrameDecoder::new(), begun: false };
            vec![keep(decoder, bytes, unpacked_name(&name), scratch)?]
        }
        Packing::Zip => archive::zip(packed.file, &name, scratch)?,
        Packing::Tar => archive::tar(packed.file, &name, scratch)?,
        Packing::Utf16 => {
            let decoder = DecodeReaderBytes::new(BufReader::new(packed.file));
            vec![keep(decoder, bytes, name, scratch)?]
        }
    };
    let mut plain = Vec::new();
    for file in inner {
        plain.extend(layer(file, scratch, layers - 1)?);
    }
    Ok(plain)
}

/// The name of a packed file without the ending that says how it is packed.
fn unpacked_name(name: &str) -> String {
    let shorter = [".gz", ".zst", ".zstd"].iter().find_map(|ending| name.strip_suffix(ending));
    match name.strip_suffix(".tgz") {
        Some(stem) => format!("{stem}.tar"),
        None => shorter.unwrap_or(name).to_owned(),
    }
}

/// Writes what comes out of a decoder into a file without a name. `packed` is how many bytes went in.
pub(crate) fn keep(
    source: impl Read,
    packed: u64,
    name: String,
    scratch: &Path,
) -> Result<Plain, IntakeError> {
    let most = UNPACKED_BYTES_MAX.min(packed.saturating_mul(RATIO_MAX).max(1 << 20));
    let io = |source| IntakeError::Io { name: name.clone(), source };
    let mut file = tempfile::tempfile_in(scratch).map_err(io)?;
    match io::copy(&mut source.take(most + 1), &mut file) {
        Ok(written) if written > most => Err(IntakeError::TooLarge { name }),
        Ok(_) => {
            file.rewind().map_err(io)?;
            Ok(Plain { name, file })
        }
        Err(e) => Err(IntakeError::Damaged { name, why: e.to_string() }),
    }
}

/// All frames of a file one after the other. The decoder refuses windows above 128 MiB.
struct ZstdFrames {
    source: BufReader<File>,
    decoder: FrameDecoder,
    /// Whether a frame is under way.
    begun: bool,
}

impl Read for ZstdFrames {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        loop {
            while self.begun && self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.decoder.decode_blocks(&mut self.source, one).map_err(io::Error::other)?;
            }
            let read = if self.begun { self.decoder.read(buf)? } else { 0 };
            if read > 0 || buf.is_empty() {
                return Ok(read);
            }
            self.begun = false;
            if self.source.fill_buf()?.is_empty() {
                return Ok(0);
            }
            match self.decoder.reset(&mut self.source) {
                Ok(()) => self.begun = true,
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    io::copy(&mut self.source.by_ref().take(length.into()), &mut io::sink())?;
                }
                Err(e) => return Err(io::Error::other(e)),
            }
        }
    }
}
