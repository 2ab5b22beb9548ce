//! The zip container: written deterministically, and read within limits.
//!
//! A zip file stores most metadata twice (before each member and in the directory at its end) and can hide unwanted data:
//! comments, extra fields, gaps, members in only one of the two lists. The manifest's hashes do not cover that, so
//! [`check_form`] writes the file again and requires identical bytes.

use crate::error::EvidenceError;
use std::io::{Cursor, Read, Seek, Write};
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
    /// Its position in the zip directory.
    index: usize,
    /// Where its local header begins in the file.
    start: usize,
    /// Where its packed content ends.
    end: usize,
    /// The size of its content.
    bytes: u64,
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

/// The members of a file as Perjury writes it. Every byte outside their packed contents has been checked.
///
/// # Errors
/// The first [`Flaw`]: what is not as the writer writes it, or larger than the limits.
pub(crate) fn members(file: &[u8]) -> Result<Vec<Member>, Flaw> {
    let (mut zip, found) = open(file)?;
    check_form(file, &mut zip, &found).map(|()| found)
}

/// The archive and its members in file order. Another tool may have packed them, perhaps with the folder around them.
///
/// # Errors
/// The first [`Flaw`] in their names, places and sizes.
pub(crate) fn open(file: &[u8]) -> Result<(ZipArchive<impl Read + Seek>, Vec<Member>), Flaw> {
    if file.len() as u64 > BUNDLE_BYTES_MAX {
        return flaw(DIRECTORY, format!("the file is larger than {BUNDLE_BYTES_MAX} bytes"));
    }
    let mut zip =
        perjury_formats::open_zip(Cursor::new(file)).or_else(|why| flaw(DIRECTORY, why))?;
    let count = zip.len();
    if count > MEMBERS_MAX {
        return flaw(DIRECTORY, format!("{count} members; a bundle has at most {MEMBERS_MAX}"));
    }
    let paths = zip.file_names().map(|path| path.unwrap_or_default().into_owned()).enumerate();
    let paths: Vec<(usize, String)> =
        paths.filter(|(_, path)| !path.ends_with('/') && !path.starts_with("__MACOSX/")).collect();
    let highest = paths.iter().map(|(_, path)| path).min_by_key(|path| path.matches('/').count());
    let folder = highest.and_then(|path| Some(&path[..=path.rfind('/')?]));
    // A folder that leads elsewhere stays in the names, which are then refused.
    let folder = folder.filter(|it| !it.contains("..") && !it.starts_with('/')).unwrap_or_default();
    let (mut found, mut total) = (Vec::<Member>::new(), 0);
    for (index, path) in &paths {
        let label = format!("{DIRECTORY}, entry {}", index + 1);
        let Some(name) = path.strip_prefix(folder) else {
            return flaw(&label, "it is outside the folder of the other members");
        };
        let member = Member::of(file, &mut zip, *index, checked_name(name, &label)?)?;
        // Members that do not overlap are together no larger than the file.
        if let Some(last) = found.last().filter(|last| last.end > member.start) {
            return flaw(&last.name, "it does not end before the next member begins");
        }
        total += member.bytes;
        if total > TOTAL_BYTES_MAX {
            return flaw(name, format!("the members unpack to more than {TOTAL_BYTES_MAX} bytes"));
        }
        found.push(member);
    }
    Ok((zip, found))
}

/// Whether two members have the same name. The archive shows only one of them, and other tools may unpack the other.
pub(crate) fn has_duplicates(file: &[u8], zip: &ZipArchive<impl Read + Seek>) -> bool {
    let directory = file.get(size(zip.central_directory_start())..).unwrap_or_default();
    directory.windows(4).filter(|bytes| bytes == b"PK\x01\x02").count() != zip.len()
}

/// Checks that the file holds nothing but these members, as Perjury writes them.
///
/// # Errors
/// The first [`Flaw`].
pub(crate) fn check_form(
    file: &[u8],
    zip: &mut ZipArchive<impl Read + Seek>,
    found: &[Member],
) -> Result<(), Flaw> {
    let mut again = ZipWriter::new(Cursor::new(Vec::with_capacity(file.len())));
    for Member { name, index, .. } in found {
        let entry = zip.by_index_raw(*index).or_else(|why| flaw(name, why.to_string()))?;
        if !has_usual_attributes(&entry) || entry.name_raw() != name.as_bytes() {
            return flaw(name, "it has a folder, flags or a comment that perjury does not write");
        }
        let copied = again.raw_copy_file_touch(entry, DateTime::default(), Some(MODE));
        copied.or_else(|why| flaw(name, why.to_string()))?;
    }
    let again = again.finish().or_else(|why| flaw(DIRECTORY, why.to_string()))?.into_inner();
    if again == file {
        return Ok(());
    }
    match found.iter().find(|m| again.get(m.start..m.end) != Some(m.packed(file))) {
        Some(m) => flaw(&m.name, "its own header or its place contradicts the zip directory"),
        None => flaw(DIRECTORY, "it is not as perjury writes it, or other bytes surround it"),
    }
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
        && [CompressionMethod::Deflated, CompressionMethod::Stored].contains(&entry.compression())
        && entry.external_attributes() == (REGULAR_FILE | MODE) << 16
        && entry.flags().as_u16() == 0
        && entry.comment_raw().is_empty()
        && entry.extra_data_fields().next().is_none()
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

impl Member {
    fn of(
        file: &[u8],
        zip: &mut ZipArchive<impl Read + Seek>,
        index: usize,
        name: String,
    ) -> Result<Member, Flaw> {
        let entry =
            zip.by_index_raw(index).or_else(|_| flaw(&name, "its own header is damaged"))?;
        let (start, bytes) = (size(entry.header_start()), entry.size());
        let data = entry.data_start().unwrap_or(u64::MAX);
        let end = size(data.saturating_add(entry.compressed_size()));
        let Some(named) = file.get(start.saturating_add(HEADER_BYTES)..end) else {
            return flaw(&name, "its content goes beyond the end of the file");
        };
        if !named.starts_with(entry.name_raw()) {
            return flaw(&name, "its own header has another name than the zip directory");
        }
        if bytes > MEMBER_BYTES_MAX {
            let what = format!("it unpacks to {bytes} bytes; the limit is {MEMBER_BYTES_MAX}");
            return flaw(&name, what);
        }
        Ok(Member { name, index, start, end, bytes })
    }

    /// Its header and packed content, as stored in the file.
    pub(crate) fn packed<'a>(&self, file: &'a [u8]) -> &'a [u8] {
        &file[self.start..self.end]
    }

    /// Its content, of exactly the size that was announced.
    ///
    /// # Errors
    /// A [`Flaw`] when it does not unpack to that.
    pub(crate) fn content(&self, zip: &mut ZipArchive<impl Read + Seek>) -> Result<Vec<u8>, Flaw> {
        let entry = zip.by_index(self.index).or_else(|why| flaw(&self.name, why.to_string()))?;
        let mut content = Vec::new();
        // The checksum is compared at the end, which one more byte reaches.
        match entry.take(self.bytes + 1).read_to_end(&mut content) {
            Ok(read) if read as u64 == self.bytes => Ok(content),
            _ => flaw(&self.name, "its content does not match its size or its checksum"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zip::write::FullFileOptions;

    fn named(name: &str, bytes: &[u8]) -> (String, Vec<u8>) {
        (name.to_owned(), bytes.to_owned())
    }

    fn content(member: &Member, file: &[u8]) -> Result<Vec<u8>, Flaw> {
        member.content(&mut open(file)?.0)
    }

    /// Where the packed content of a member begins.
    fn data(member: &Member) -> usize {
        member.start + HEADER_BYTES + member.name.len()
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
        assert_eq!(content(&found[0], &file).unwrap(), "line of a log\n".repeat(50).as_bytes());
        assert_eq!(content(&found[2], &file).unwrap(), b"{}");
        assert_eq!(file, sample(), "the same members give the same bytes");
    }

    #[test]
    fn no_byte_outside_the_contents_may_differ() {
        let file = sample();
        let found = members(&file).unwrap();
        let in_content = |at: usize| found.iter().any(|m| (data(m)..m.end).contains(&at));
        for at in (0..file.len()).filter(|at| !in_content(*at)) {
            for bit in 0..8 {
                let mut bad = file.clone();
                bad[at] ^= 1 << bit;
                let caught = match members(&bad) {
                    Err(_) => true,
                    // A checksum or size that both lists were given anew would be caught by the content.
                    Ok(m) => m.iter().any(|m| content(m, &bad).is_err()),
                };
                assert!(caught, "byte {at} bit {bit}");
            }
        }
    }

    #[test]
    fn a_flipped_bit_in_a_header_names_its_member() {
        let file = sample();
        for member in members(&file).unwrap() {
            for (at, bit) in
                (member.start..data(&member)).flat_map(|at| (0..8).map(move |b| (at, b)))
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
        assert!(open(&doubled).ok().is_none_or(|(zip, _)| has_duplicates(&doubled, &zip)));
        assert!(!has_duplicates(&two, &open(&two).unwrap().0));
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
        assert!(content(&member, &file).is_err());
        member.bytes = 1 << 29;
        assert!(content(&member, &file).is_err());
    }
}
