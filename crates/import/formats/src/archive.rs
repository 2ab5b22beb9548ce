//! Archives: which of their members hold the history.
//!
//! An archive of a run directory holds the files that [`formats::candidates`] lists; the one nearest to the root is used, and
//! within a folder the preferred one. etcd's robustness tests keep each client's operations in a separate folder. Any other
//! archive is accepted if it holds one file, or only client logs.

use crate::unpack::Room;
use crate::{InputFile, IntakeError};
use perjury_history::formats;
use perjury_history::parts::SEGMENTS;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::rc::Rc;
use zip::ZipArchive;

/// The most files that an archive or a folder may have. A run directory has some tens, with the logs of its nodes some hundreds, and
/// after days about a thousand segments.
pub const MEMBERS_MAX: usize = 10_000;
/// The list of the members of a zip archive is never longer, in bytes. In memory it takes ten times as much.
const DIRECTORY_BYTES_MAX: u64 = 4 << 20;
/// A name is never longer, in bytes.
const NAME_BYTES_MAX: u64 = 4096;
/// No run has more clients that write logs of their own.
const LOGS_MAX: usize = 256;

fn several(one: &str, other: &str) -> String {
    format!("holds several histories, {one} and {other} among them; give only one")
}

/// The members of an archive or a folder that hold the history, by position, in the order in which they are read.
pub(crate) fn choose(archive: &str, names: &[String]) -> Result<Vec<usize>, IntakeError> {
    let refuse = |what: String| IntakeError::NoHistory { name: archive.to_owned(), what };
    if names.len() > MEMBERS_MAX {
        return Err(refuse(format!("has more than {MEMBERS_MAX} members; give only the history")));
    }
    let rank = |name: &str| {
        let file = name.rsplit('/').next().unwrap_or_default();
        let file = file.trim_end_matches(".gz").trim_end_matches(".zst");
        formats::candidates().iter().position(|candidate| *candidate == file)
    };
    let candidates = names.iter().enumerate().filter_map(|(at, name)| {
        Some((
            name.matches('/').count(),
            name.rsplit_once('/').map(|(folder, _)| folder),
            rank(name)?,
            at,
        ))
    });
    // Stores link to their newest run, and zip packs what a link leads to once more.
    let is_link = |folder: &str| matches!(folder.rsplit('/').next(), Some("latest" | "current"));
    let (copies, runs): (Vec<_>, Vec<_>) =
        candidates.partition(|(_, f, ..)| f.is_some_and(is_link));
    let candidates = if runs.is_empty() { copies } else { runs };
    if let Some((depth, folder, _, at)) = candidates.iter().min().copied() {
        // Sibling runs are separate histories, so it would be ambiguous which one is meant.
        let other = candidates.iter().find(|(d, f, ..)| *d == depth && *f != folder);
        return match other {
            Some((.., other)) => Err(refuse(several(&names[at], &names[*other]))),
            None => {
                let log = log_beside(&names[at])
                    .and_then(|log| names.iter().position(|name| *name == log));
                Ok(segments(folder, names).into_iter().chain([at]).chain(log).collect())
            }
        };
    }
    // Next to them are the data of all members, and the visualization.
    let reports: Vec<usize> =
        (0..names.len()).filter(|at| names[*at].ends_with("/operations.json")).collect();
    if let Some(first) = reports.first() {
        let test = |at: usize| names[at].rsplitn(3, '/').nth(2);
        return match reports.iter().find(|at| test(**at) != test(*first)) {
            Some(other) => Err(refuse(several(&names[*first], &names[*other]))),
            None => Ok(reports),
        };
    }
    if let Some(status) = names.iter().find(|name| name.rsplit('/').next() == Some("status.json")) {
        return Err(refuse(format!(
            "is a run that recorded no history; {status} in it says how the run ended, and the cluster's logs are in nodes/"
        )));
    }
    // A Jepsen test that did not finish has its history only there. Opening the file says how to get it out.
    if let Some(at) = names.iter().position(|name| name.rsplit('/').next() == Some("test.jepsen")) {
        return Ok(vec![at]);
    }
    // ducktape keeps one such file for each test, next to the logs of its clients.
    let mut tests = names.iter().filter(|name| name.ends_with("/test_log.info"));
    if let (Some(one), Some(other)) = (tests.next(), tests.next()) {
        return Err(refuse(format!(
            "holds the logs of several tests, {one} and {other} among them; give the logs of only one"
        )));
    }
    let plain: Vec<usize> = (0..names.len())
        .filter(|at| !names[*at].split('/').any(|part| part.starts_with('.') && part != "."))
        .collect();
    match plain.len() {
        0 => Err(refuse(
            "holds no file; give a run directory, STORE/NAME/TIME, or a history file".into(),
        )),
        1..=LOGS_MAX => Ok(plain),
        n => Err(refuse(format!(
            "holds {n} files and none of {}; name the history",
            formats::candidates().join(", ")
        ))),
    }
}

/// Where the log of a Jepsen run is, which states its consistency models, if this is the path of its history.
pub(crate) fn log_beside(history: &str) -> Option<String> {
    let plain = history.trim_end_matches(".gz").trim_end_matches(".zst");
    let folder = plain.strip_suffix("history.edn").or_else(|| plain.strip_suffix("history.txt"))?;
    Some(format!("{folder}jepsen.log"))
}

/// The segments next to the last part of a run's history, in their order.
fn segments(folder: Option<&str>, names: &[String]) -> Vec<usize> {
    let place = folder.map_or_else(|| format!("{SEGMENTS}/"), |f| format!("{f}/{SEGMENTS}/"));
    let mut found: BTreeMap<&str, usize> = BTreeMap::new();
    for (at, name) in names.iter().enumerate() {
        let Some((number, form)) = name.strip_prefix(&place).and_then(|file| file.rsplit_once('.'))
        else {
            continue;
        };
        // Column files are converted from line files, and are complete once they have this name.
        if form == "parquet" || form == "jsonl" && !found.contains_key(number) {
            found.insert(number, at);
        }
    }
    found.into_values().collect()
}

fn damaged(archive: &str, why: impl std::fmt::Display) -> IntakeError {
    IntakeError::Damaged { name: archive.to_owned(), why: why.to_string() }
}

/// A reader with a limit on the remaining bytes.
struct Metered<R> {
    file: R,
    left: Rc<Cell<u64>>,
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let read = self.file.by_ref().take(self.left.get()).read(buf)?;
        self.left.set(self.left.get() - read as u64);
        Ok(read)
    }
}

impl<R: Seek> Seek for Metered<R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

/// Opens an untrusted zip archive: reading its list of members takes a bounded amount of work.
///
/// # Errors
/// Why it is not a zip archive.
pub fn open_zip<R: Read + Seek>(file: R) -> Result<ZipArchive<impl Read + Seek>, String> {
    // The crate reads the whole list of members before it says how many there are.
    let left = Rc::new(Cell::new(DIRECTORY_BYTES_MAX));
    let zip = ZipArchive::new(Metered { file, left: Rc::clone(&left) });
    if left.replace(u64::MAX) == 0 {
        return Err("its list of members is missing or far too long".into());
    }
    zip.map_err(|why| why.to_string())
}

/// The history in a zip archive.
pub(crate) fn zip(
    file: File,
    archive: &str,
    room: &mut Room<'_>,
) -> Result<Vec<InputFile>, IntakeError> {
    let mut zip = open_zip(BufReader::new(file)).map_err(|why| damaged(archive, why))?;
    let names: Result<Vec<String>, _> =
        zip.file_names().map(|name| name.map(String::from)).collect();
    let mut names = names.map_err(|why| damaged(archive, why))?;
    names.retain(|name| !name.ends_with(['/', '\\']));
    let has = |member: &str| names.iter().any(|name| name == member);
    if has("xl/workbook.xml") || has("mimetype") && has("content.xml") {
        let what = "is a spreadsheet's own file: save the sheet as CSV".to_owned();
        return Err(IntakeError::NoHistory { name: archive.to_owned(), what });
    }
    // Some programs for Windows write its separators.
    let paths: Vec<String> = names.iter().map(|name| name.replace('\\', "/")).collect();
    let chosen = choose(archive, &paths)?.into_iter().map(|at| {
        let member = zip.by_name(&names[at]).map_err(|why| damaged(archive, why))?;
        room.keep(member, format!("{archive}/{}", names[at]))
    });
    chosen.collect()
}

/// The history in a tar archive.
pub(crate) fn tar(
    mut file: File,
    archive: &str,
    room: &mut Room<'_>,
) -> Result<Vec<InputFile>, IntakeError> {
    let mut names = Vec::new();
    each_file(&file, archive, |name, _| {
        names.push(name);
        Ok(names.len() <= MEMBERS_MAX)
    })?;
    let chosen = choose(archive, &names)?;
    file.rewind().map_err(|why| damaged(archive, why))?;
    let mut kept: Vec<(usize, InputFile)> = Vec::new();
    let mut at = 0;
    each_file(&file, archive, |name, member| {
        if chosen.contains(&at) {
            kept.push((at, room.keep(member, format!("{archive}/{name}"))?));
        }
        at += 1;
        Ok(kept.len() < chosen.len())
    })?;
    kept.sort_by_key(|(at, _)| chosen.iter().position(|wanted| wanted == at));
    Ok(kept.into_iter().map(|(_, plain)| plain).collect())
}

type Member<'a> = tar::Entry<'a, BufReader<&'a File>>;

/// Calls `each` with name and content of every regular file, until it says that it has seen enough.
fn each_file(
    file: &File,
    archive: &str,
    mut each: impl FnMut(String, Member<'_>) -> Result<bool, IntakeError>,
) -> Result<(), IntakeError> {
    let bad = |why: io::Error| damaged(archive, why);
    let mut source = BufReader::new(file);
    // GNU tar gives the label of a volume a block without a size, which the crate refuses.
    let first = source.fill_buf().map_err(bad)?.get(..512);
    if first.is_some_and(|block| tar::Header::from_byte_slice(block).entry_type().as_byte() == b'V')
    {
        source.consume(512);
    }
    let mut tar = tar::Archive::new(source);
    let mut long_name = None;
    // Raw, since the crate reads whatever length a long name claims to have.
    for member in tar.entries().map_err(bad)?.raw(true) {
        let mut member = member.map_err(bad)?;
        let kind = member.header().entry_type();
        if kind.is_gnu_longname() || kind.is_pax_local_extensions() {
            let mut text = Vec::new();
            member.by_ref().take(NAME_BYTES_MAX).read_to_end(&mut text).map_err(bad)?;
            let text = String::from_utf8_lossy(&text).into_owned();
            let name = if kind.is_gnu_longname() {
                Some(text.trim_end_matches('\0').to_owned())
            } else {
                text.lines().find_map(|line| Some(line.split_once(" path=")?.1.to_owned()))
            };
            long_name = name.or(long_name);
            continue;
        }
        let short = String::from_utf8_lossy(&member.path_bytes()).into_owned();
        let name = long_name.take().unwrap_or(short);
        if kind.is_file() && !each(name, member)? {
            break;
        }
    }
    Ok(())
}
