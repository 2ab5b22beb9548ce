//! The zip container: written deterministically, and read so strictly that every byte is accounted for.
//!
//! A zip file stores most metadata twice (before each member and in the directory at its end) and can hide unwanted data:
//! comments, extra fields, gaps, members in only one of the two lists. So the reader writes the file again and requires
//! identical bytes. This detects a flipped byte anywhere in the file and identifies its member.

use crate::error::EvidenceError;
use flate2::{Decompress, FlushDecompress, Status};
use std::io::{Cursor, Read, Write};
use zip::read::ZipFile;
use zip::result::ZipError;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, System, ZipArchive, ZipWriter};

/// The largest file that is read as a bundle.
pub const BUNDLE_BYTES_MAX: u64 = 1 << 30;
/// The largest member, unpacked.
pub const MEMBER_BYTES_MAX: u64 = 1 << 30;
/// All members together, unpacked.
const TOTAL_BYTES_MAX: u64 = 3 << 29;
/// How many members a bundle may have.
const MEMBERS_MAX: usize = 2000;
/// The longest name of a member.
const NAME_BYTES_MAX: usize = 300;
/// The header before the content of a member, without the name.
const HEADER_BYTES: usize = 30;
/// The mode of every member. Their date is the beginning of 1980, where the clock of zip files starts.
const MODE: u32 = 0o644;
/// The type bits in the mode of a regular file.
const REGULAR_FILE: u32 = 0o100_000;

/// One member of a zip file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Member {
    /// Its name: plain parts joined by slashes.
    pub(crate) name: String,
    /// Where its local header begins in the file.
    pub(crate) start: usize,
    /// Where its packed content begins.
    pub(crate) data: usize,
    /// Where its packed content ends.
    pub(crate) end: usize,
    /// The size of its content.
    pub(crate) bytes: usize,
    is_packed: bool,
    crc: u32,
}

/// What is wrong with a zip file, and in which member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Flaw {
    /// The member, or what stands for the file itself.
    pub(crate) member: String,
    /// What is wrong.
    pub(crate) what: String,
}

impl Flaw {
    /// Converts this to the error that the named file is not evidence.
    pub(crate) fn of(self, name: &str) -> EvidenceError {
        EvidenceError::not(name, format!("{}: {}", self.member, self.what))
    }
}

fn flaw<T>(member: &str, what: impl Into<String>) -> Result<T, Flaw> {
    Err(Flaw { member: member.to_owned(), what: what.into() })
}

/// The name of the directory at the end in messages.
const DIRECTORY: &str = "the zip directory";

fn failed(member: &str) -> impl FnOnce(ZipError) -> EvidenceError {
    let member = member.to_owned();
    move |source| EvidenceError::Pack { member, source }
}

/// Packs members in this order, compressed.
///
/// # Errors
/// [`EvidenceError::Pack`] names the member.
pub(crate) fn pack(members: &[(String, Vec<u8>)]) -> Result<Vec<u8>, EvidenceError> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in members {
        add(&mut zip, name, bytes, CompressionMethod::Deflated)?;
    }
    Ok(zip.finish().map_err(failed(DIRECTORY))?.into_inner())
}

/// The same file with further members at its end, which are not compressed. Those that were there keep their place and
/// their bytes.
///
/// # Errors
/// [`EvidenceError::Pack`] names the member.
pub(crate) fn extend(
    packed: Vec<u8>,
    members: &[(String, Vec<u8>)],
) -> Result<Vec<u8>, EvidenceError> {
    let before = ZipArchive::new(Cursor::new(packed)).map_err(failed(DIRECTORY))?;
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    zip.merge_archive(before).map_err(failed(DIRECTORY))?;
    for (name, bytes) in members {
        add(&mut zip, name, bytes, CompressionMethod::Stored)?;
    }
    Ok(zip.finish().map_err(failed(DIRECTORY))?.into_inner())
}

fn add(
    zip: &mut ZipWriter<Cursor<Vec<u8>>>,
    name: &str,
    bytes: &[u8],
    method: CompressionMethod,
) -> Result<(), EvidenceError> {
    let options = SimpleFileOptions::default()
        .compression_method(method)
        .last_modified_time(DateTime::default())
        .unix_permissions(MODE);
    zip.start_file(name, options).map_err(failed(name))?;
    zip.write_all(bytes).map_err(|e| failed(name)(ZipError::Io(e)))
}

/// The members in file order. Every byte outside their packed contents has been checked.
///
/// # Errors
/// The first [`Flaw`]: what is not as the writer writes it, or larger than the limits.
pub(crate) fn members(file: &[u8]) -> Result<Vec<Member>, Flaw> {
    if file.len() as u64 > BUNDLE_BYTES_MAX {
        return flaw(DIRECTORY, format!("the file is larger than {BUNDLE_BYTES_MAX} bytes"));
    }
    let mut zip =
        perjury_formats::open_zip(Cursor::new(file)).or_else(|why| flaw(DIRECTORY, why))?;
    let count = zip.len();
    if count > MEMBERS_MAX {
        return flaw(DIRECTORY, format!("{count} members; a bundle has at most {MEMBERS_MAX}"));
    }
    let mut found: Vec<Member> = Vec::with_capacity(count);
    let mut again = ZipWriter::new(Cursor::new(Vec::with_capacity(file.len())));
    let mut total = 0;
    for n in 0..count {
        let label = format!("{DIRECTORY}, entry {}", n + 1);
        let name = zip.name_for_index(n).and_then(Result::ok).unwrap_or_default();
        let name = checked_name(&name, &label)?;
        let entry = zip.by_index_raw(n).or_else(|_| flaw(&name, "its own header is damaged"))?;
        let member = Member::of(&entry, name, found.last().map_or(0, |m| m.end), file.len())?;
        total += member.bytes as u64;
        if total > TOTAL_BYTES_MAX {
            let what = format!("the members unpack to more than {TOTAL_BYTES_MAX} bytes");
            return flaw(&member.name, what);
        }
        let copied = again.raw_copy_file_touch(entry, DateTime::default(), Some(MODE));
        copied.or_else(|why| flaw(&member.name, why.to_string()))?;
        found.push(member);
    }
    let again = again.finish().or_else(|why| flaw(DIRECTORY, why.to_string()))?.into_inner();
    if again == file {
        return Ok(found);
    }
    match found.iter().find(|m| again.get(m.start..m.end) != Some(m.packed(file))) {
        Some(m) => flaw(&m.name, "its own header contradicts the zip directory"),
        None => flaw(DIRECTORY, "it is not as perjury writes it, or other bytes surround it"),
    }
}

/// The members of a file that another tool has packed, perhaps with the folder around them. The bytes between them are not checked.
pub(crate) fn members_of_any(file: &[u8]) -> Option<Vec<Member>> {
    let mut zip =
        perjury_formats::open_zip(Cursor::new(file)).ok().filter(|zip| zip.len() <= MEMBERS_MAX)?;
    let is_file = |name: &str| !name.ends_with('/') && !name.starts_with("__MACOSX/");
    let highest = zip
        .file_names()
        .flatten()
        .filter(|name| is_file(name))
        .min_by_key(|name| name.matches('/').count())?;
    let folder = highest[..highest.rfind('/').map_or(0, |at| at + 1)].to_owned();
    let mut found: Vec<Member> = Vec::new();
    for n in 0..zip.len() {
        let entry = zip.by_index_raw(n).ok()?;
        let path = entry.name().ok()?;
        if !is_file(&path) {
            continue;
        }
        let name = checked_name(path.strip_prefix(&folder)?, DIRECTORY).ok()?;
        let member = Member::at(&entry, name, file.len()).ok()?;
        let has_its_name = member.packed(file).get(HEADER_BYTES..)?.starts_with(entry.name_raw());
        let is_apart = found.last().is_none_or(|last| last.end <= member.start);
        found.push((has_its_name && is_apart).then_some(member)?);
    }
    // The directory shows only one of two members with the same name, and other tools may unpack the other.
    let directory = file.get(usize::try_from(zip.central_directory_start()).ok()?..)?;
    let entries = directory.windows(4).filter(|bytes| bytes == b"PK\x01\x02").count();
    let total: u64 = found.iter().map(|one| one.bytes as u64).sum();
    (entries == zip.len()
        && total <= TOTAL_BYTES_MAX
        && !folder.contains("..")
        && !folder.starts_with('/'))
    .then_some(found)
}

/// A name whose parts are plain: it cannot lead out of the folder into which a stranger unpacks the bundle.
fn checked_name(name: &str, label: &str) -> Result<String, Flaw> {
    let plain = |part: &str| {
        !part.is_empty()
            && !part.starts_with('.')
            && part.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-'))
    };
    if name.len() <= NAME_BYTES_MAX && name.split('/').all(plain) {
        return Ok(name.to_owned());
    }
    let shown: String = name.chars().take(80).collect();
    flaw(label, format!("{shown:?} is not the name of a member of a bundle"))
}

/// Writing an entry again copies these, so comparing the bytes does not check them.
fn has_usual_attributes(entry: &ZipFile<'_, impl Read>) -> bool {
    entry.system() == System::Unix
        && entry.external_attributes() == (REGULAR_FILE | MODE) << 16
        && entry.flags().as_u16() == 0
        && entry.comment_raw().is_empty()
        && entry.extra_data_fields().next().is_none()
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

impl Member {
    /// The member of this entry, which has to begin at `start` in a file of this length. Members cannot overlap then, and
    /// all together are no larger than the file.
    fn of(
        entry: &ZipFile<'_, impl Read>,
        name: String,
        start: usize,
        length: usize,
    ) -> Result<Member, Flaw> {
        if !has_usual_attributes(entry) {
            return flaw(
                &name,
                "it has attributes, flags or a comment that perjury does not write",
            );
        }
        if size(entry.header_start()) != start {
            return flaw(&name, "it does not begin where the member before it ends");
        }
        if entry.data_start().map(size) != Some(start + HEADER_BYTES + name.len()) {
            return flaw(&name, "its own header is longer or shorter than its name requires");
        }
        Member::at(entry, name, length)
    }

    /// The member of this entry, wherever it begins.
    fn at(entry: &ZipFile<'_, impl Read>, name: String, length: usize) -> Result<Member, Flaw> {
        let Some(data) = entry.data_start().map(size) else {
            return flaw(&name, "its own header is damaged");
        };
        let start = size(entry.header_start());
        let end = data.saturating_add(size(entry.compressed_size()));
        if end > length {
            return flaw(&name, "its content goes beyond the end of the file");
        }
        let bytes = entry.size();
        if bytes > MEMBER_BYTES_MAX {
            let what = format!("it unpacks to {bytes} bytes; the limit is {MEMBER_BYTES_MAX}");
            return flaw(&name, what);
        }
        let is_packed = entry.compression() == CompressionMethod::Deflated;
        if !is_packed && entry.compression() != CompressionMethod::Stored {
            return flaw(&name, "it is compressed by a method that perjury does not use");
        }
        Ok(Member { name, start, data, end, bytes: size(bytes), is_packed, crc: entry.crc32() })
    }

    /// Its header and packed content, as stored in the file.
    pub(crate) fn packed<'a>(&self, file: &'a [u8]) -> &'a [u8] {
        &file[self.start..self.end]
    }

    /// Its content, of exactly the size that was announced.
    ///
    /// # Errors
    /// A [`Flaw`] when it does not unpack to that.
    pub(crate) fn content(&self, file: &[u8]) -> Result<Vec<u8>, Flaw> {
        let packed = &file[self.data..self.end];
        let content =
            if self.is_packed { inflate(packed, self.bytes) } else { Some(packed.to_vec()) };
        let Some(content) = content else {
            return flaw(&self.name, "its compressed content is damaged");
        };
        if content.len() != self.bytes || crc32fast::hash(&content) != self.crc {
            return flaw(&self.name, "its content does not match its checksum");
        }
        Ok(content)
    }
}

/// Unpacks raw deflate to `size` bytes at most; `None` when it is damaged, longer, or followed by other bytes.
fn inflate(packed: &[u8], size: usize) -> Option<Vec<u8>> {
    // A false size claim needs real bytes: deflate cannot shrink anything below a thousandth.
    let room = size.min(packed.len().saturating_mul(1032) + 64);
    let mut out = Vec::with_capacity(room + 1);
    let mut state = Decompress::new(false);
    let status = state.decompress_vec(packed, &mut out, FlushDecompress::Finish).ok()?;
    let whole = status == Status::StreamEnd && state.total_in() == packed.len() as u64;
    (whole && out.len() == size).then_some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zip::write::FullFileOptions;

    fn named(name: &str, bytes: &[u8]) -> (String, Vec<u8>) {
        (name.to_owned(), bytes.to_owned())
    }

    fn sample() -> Vec<u8> {
        let text = "line of a log\n".repeat(50);
        let one = pack(&[named("a/b.txt", text.as_bytes()), named("empty", b"")]).unwrap();
        let members = members(&one).unwrap();
        let two = extend(one.clone(), &[named("manifest.json", b"{}")]).unwrap();
        for member in members {
            assert_eq!(member.packed(&one), member.packed(&two));
        }
        two
    }

    #[test]
    fn what_is_packed_is_read() {
        let file = sample();
        let found = members(&file).unwrap();
        let names: Vec<&str> = found.iter().map(|m| m.name.as_str()).collect();
        assert_eq!(names, ["a/b.txt", "empty", "manifest.json"]);
        assert_eq!(found[0].content(&file).unwrap(), "line of a log\n".repeat(50).as_bytes());
        assert_eq!(found[2].content(&file).unwrap(), b"{}");
        assert_eq!(file, sample(), "the same members give the same bytes");
    }

    #[test]
    fn no_byte_outside_the_contents_may_differ() {
        let file = sample();
        let found = members(&file).unwrap();
        let in_content = |at: usize| found.iter().any(|m| (m.data..m.end).contains(&at));
        for at in (0..file.len()).filter(|at| !in_content(*at)) {
            for bit in 0..8 {
                let mut bad = file.clone();
                bad[at] ^= 1 << bit;
                let caught = match members(&bad) {
                    Err(_) => true,
                    // A checksum or size that both lists were given anew would be caught by the content.
                    Ok(m) => m.iter().any(|m| m.content(&bad).is_err()),
                };
                assert!(caught, "byte {at} bit {bit}");
            }
        }
    }

    #[test]
    fn a_flipped_bit_in_a_header_names_its_member() {
        let file = sample();
        for member in members(&file).unwrap() {
            for (at, bit) in (member.start..member.data).flat_map(|at| (0..8).map(move |b| (at, b)))
            {
                let mut bad = file.clone();
                bad[at] ^= 1 << bit;
                assert_eq!(members(&bad).unwrap_err().member, member.name, "byte {at} bit {bit}");
            }
        }
    }

    #[test]
    fn doubled_names_and_bytes_before_the_first_member_are_refused() {
        let two = pack(&[named("one-a", b"x"), named("one-b", b"y")]).unwrap();
        let mut doubled = two.clone();
        for at in (0..two.len()).filter(|at| two[*at..].starts_with(b"one-b")) {
            doubled[at + 4] = b'a';
        }
        assert!(members(&doubled).is_err());
        assert!(members(&[b"#!/bin/sh\n", two.as_slice()].concat()).is_err());
        assert!(members(&two.repeat(2)).is_err());
    }

    #[test]
    fn comments_and_extra_fields_are_refused() {
        let packed = |options: FullFileOptions<'_, '_>| {
            let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
            zip.start_file("one", options).unwrap();
            zip.finish().unwrap().into_inner()
        };
        let usual = FullFileOptions::default()
            .last_modified_time(DateTime::default())
            .unix_permissions(MODE);
        assert!(members(&packed(usual.clone())).is_ok());
        assert!(members(&packed(usual.clone().with_file_comment("hidden"))).is_err());
        let mut with_field = usual;
        with_field.add_extra_field(0xbeef, b"hidden", true).unwrap();
        assert!(members(&packed(with_field)).is_err());
    }

    #[test]
    fn other_archives_are_refused() {
        let paths = ["../x", "/etc/passwd", "a/../../b", ".hidden", "a\\b", "a//b"];
        for name in paths {
            let file = pack(&[named(name, b"x")]).unwrap();
            assert!(members(&file).is_err(), "{name}");
        }
        let mut long = sample();
        long.extend_from_slice(b"tail");
        assert!(members(&long).is_err());
        assert!(members(b"").is_err());
        assert!(members(&[0; 22]).is_err());
    }

    #[test]
    fn what_unpacks_to_more_than_it_says_is_refused() {
        let zeros = vec![0u8; 1 << 20];
        let file = pack(&[named("bomb", &zeros)]).unwrap();
        let mut member = members(&file).unwrap().remove(0);
        member.bytes = 1000;
        assert!(member.content(&file).is_err());
        member.bytes = 1 << 29;
        assert!(member.content(&file).is_err());
    }
}
