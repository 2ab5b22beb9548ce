//! Decompresses files.

use crate::{InputFile, IntakeError, UNPACKED_BYTES_MAX, archive};
use encoding_rs_io::DecodeReaderBytes;
use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};
use std::path::Path;

/// How often a file may be packed: an archive in gzip whose members are packed is three times.
const LAYERS_MAX: usize = 4;
/// Histories compress about tenfold, and a member of a compressed archive is unpacked twice. A file that expands by more than this
/// factor is a decompression bomb.
pub(crate) const RATIO_MAX: u64 = 400;
/// Beyond this many bytes, the ratio also holds for each beginning of a file, so that a bomb is refused long before its end.
const HEAD_START_BYTES: u64 = 32 << 20;
/// The longest run of white space, in bytes. Fast compression keeps gigabytes of blank lines below the ratio.
pub(crate) const BLANK_BYTES_MAX: usize = 16 << 20;
/// How much is unpacked at a time, in bytes.
const BLOCK_BYTES: u64 = 1 << 16;
/// Where the first block of a tar archive has its checksum.
const TAR_CHECKSUM: std::ops::Range<usize> = 148..156;

/// `lein run analyze` would not help: it writes only the results.
const JEPSEN: &str = "is Jepsen's binary store file, which only Jepsen reads. To get history.edn out of it, start `lein repl` in \
    the test's project and evaluate (require 'jepsen.store) and then \
    (jepsen.store/write-history! (jepsen.store/test \"store/NAME/TIME\")) with the directory of the run";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packing {
    Gzip,
    Zstd,
    Zip,
    Tar,
    /// UTF-16 with a byte-order mark, as PowerShell saves a program's output.
    Utf16,
    /// Jepsen's `test.jepsen`, which only Jepsen can unpack.
    Jepsen,
}

impl Packing {
    fn of(first: &[u8]) -> Option<Packing> {
        match first {
            [0x1f, 0x8b, ..] => Some(Packing::Gzip),
            // A frame, or one to be skipped, with which pzstd begins.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
                Some(Packing::Zstd)
            }
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Some(Packing::Zip),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some(Packing::Utf16),
            // The version follows, in 32 bits.
            [b'J', b'E', b'P', b'S', b'E', b'N', 0, ..] => Some(Packing::Jepsen),
            _ => is_tar(first).then_some(Packing::Tar),
        }
    }
}

/// Whether the first block has the checksum of a tar header: the oldest form has no other mark.
fn is_tar(first: &[u8]) -> bool {
    let Some(block) = first.get(..512) else { return false };
    let blanked =
        block.iter().enumerate().map(|(at, b)| if TAR_CHECKSUM.contains(&at) { b' ' } else { *b });
    let stored = tar::Header::from_byte_slice(block).cksum();
    stored.is_ok_and(|stored| stored == blanked.map(u32::from).sum::<u32>())
}

/// Whether a file that begins with these bytes is packed.
pub(crate) fn is_packed(first: &[u8]) -> bool {
    Packing::of(first).is_some()
}

/// The plain files in this one: itself, what it was before it was packed, or what an archive holds of a run. What is unpacked
/// goes into files without a name in the folder `scratch`.
///
/// # Errors
/// When it is damaged, holds no history, or more comes out than a history has.
pub(crate) fn plain(file: InputFile, scratch: &Path) -> Result<Vec<InputFile>, IntakeError> {
    let size = file.file.metadata().map_or(0, |meta| meta.len());
    // The segments of a long run are larger together than any one file may be.
    let most = size.saturating_mul(10).max(2 * UNPACKED_BYTES_MAX);
    let bytes = size.saturating_mul(RATIO_MAX).clamp(4 << 20, most);
    let mut room = Room { scratch, bytes, files: 2 * archive::MEMBERS_MAX, packed: None };
    layer(file, &mut room, LAYERS_MAX)
}

fn layer(
    mut packed: InputFile,
    room: &mut Room<'_>,
    layers: usize,
) -> Result<Vec<InputFile>, IntakeError> {
    let io = |source| IntakeError::Io { name: packed.name.clone(), source };
    // Pipes and devices cannot be read twice, and are not packed as far as anybody knows.
    if packed.file.rewind().is_err() {
        return Ok(vec![packed]);
    }
    let mut first = Vec::new();
    (&packed.file).take(512).read_to_end(&mut first).map_err(io)?;
    packed.file.rewind().map_err(io)?;
    let Some(packing) = Packing::of(&first) else { return Ok(vec![packed]) };
    if layers == 0 {
        let why = "it has too many layers of compression".into();
        return Err(IntakeError::Damaged { name: packed.name, why });
    }
    room.packed = Some(packed.file.try_clone().map_err(io)?);
    let name = packed.name;
    let inner = match packing {
        Packing::Gzip => {
            let decoder = GzipMembers(Some(GzDecoder::new(BufReader::new(packed.file))));
            vec![room.keep(decoder, unpacked_name(&name))?]
        }
        Packing::Zstd => {
            let source = BufReader::new(packed.file);
            let decoder = ZstdFrames { source, decoder: FrameDecoder::new(), begun: false };
            vec![room.keep(decoder, unpacked_name(&name))?]
        }
        Packing::Zip => archive::zip(packed.file, &name, room)?,
        Packing::Tar => archive::tar(packed.file, &name, room)?,
        Packing::Utf16 => {
            let decoder = DecodeReaderBytes::new(BufReader::new(packed.file));
            vec![room.keep(decoder, name)?]
        }
        Packing::Jepsen => return Err(IntakeError::NoHistory { name, what: JEPSEN.into() }),
    };
    let mut plain = Vec::new();
    for file in inner {
        plain.extend(layer(file, room, layers - 1)?);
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

/// The remaining limit on unpacked bytes for one file, across all its layers and members.
pub(crate) struct Room<'a> {
    scratch: &'a Path,
    bytes: u64,
    files: usize,
    /// The file that is being unpacked. It shares its position with the decoder's handle.
    packed: Option<File>,
}

impl Room<'_> {
    /// Writes what comes out of a decoder into a file without a name.
    pub(crate) fn keep(
        &mut self,
        mut source: impl Read,
        name: String,
    ) -> Result<InputFile, IntakeError> {
        let most = self.bytes.min(UNPACKED_BYTES_MAX);
        let io = |source| IntakeError::Io { name: name.clone(), source };
        let mut file = tempfile::tempfile_in(self.scratch).map_err(io)?;
        let (mut block, mut written, mut blank, mut is_archive) = (Vec::new(), 0, 0, false);
        loop {
            block.clear();
            if let Err(e) = source.by_ref().take(BLOCK_BYTES).read_to_end(&mut block) {
                return Err(IntakeError::Damaged { name, why: e.to_string() });
            }
            // An archive may begin with a broker's preallocated files, which are all zeros.
            is_archive |= written == 0 && is_tar(&block);
            written += block.len() as u64;
            let text = block.trim_ascii_end().len();
            blank = if text == 0 { blank } else { 0 } + block.len() - text;
            let is_bomb =
                blank > BLANK_BYTES_MAX || !is_archive && self.outruns(written).map_err(io)?;
            if is_bomb || written > most || self.files == 0 {
                return Err(IntakeError::TooLarge { name });
            }
            if block.is_empty() {
                break;
            }
            file.write_all(&block).map_err(io)?;
        }
        self.bytes -= written;
        self.files -= 1;
        file.rewind().map_err(io)?;
        Ok(InputFile { name, file })
    }

    /// Whether this many bytes are too many for as much of the packed file as has been read.
    fn outruns(&mut self, written: u64) -> io::Result<bool> {
        let read = self.packed.as_mut().map_or(Ok(u64::MAX), File::stream_position)?;
        Ok(written.saturating_sub(HEAD_START_BYTES) > read.saturating_mul(RATIO_MAX))
    }
}

/// All members of a file one after the other, without the zeros with which BSD's tar fills its last block.
struct GzipMembers(Option<GzDecoder<BufReader<File>>>);

impl Read for GzipMembers {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while let Some(mut member) = self.0.take() {
            let read = member.read(buf)?;
            if read > 0 || buf.is_empty() {
                self.0 = Some(member);
                return Ok(read);
            }
            let mut rest = member.into_inner();
            if rest.fill_buf()?.first().is_some_and(|byte| *byte != 0) {
                self.0 = Some(GzDecoder::new(rest));
            } else if let Some(found) = rest.bytes().find(|byte| !matches!(byte, Ok(0))) {
                // A crash leaves zeros where a member was: the history has a hole there.
                return Err(found
                    .err()
                    .unwrap_or(io::Error::other("it has data after its zero padding")));
            }
        }
        Ok(0)
    }
}

/// All frames of a file one after the other. The decoder refuses windows above 128 MiB.
struct ZstdFrames {
    source: BufReader<File>,
    decoder: FrameDecoder,
    /// Whether a frame is in progress.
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
