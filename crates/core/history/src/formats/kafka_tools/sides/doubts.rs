//! Asks wherever the verdict on two sides would rest on a line that may have been misread, and warns of lesser doubts.

use super::comparison::Comparison;
use super::grounds::{self, Objection};
use super::spelling::{Likeness, pair, plain, respelled, words};
use super::unusual::Usual;
use super::{Basis, Item, Side, question, quoted};
use crate::event::Kind;
use crate::formats::kafka_tools::messages::{self, Unexplained, is_ellipsis};
use crate::read_error::{ReadErrorKind, excerpt};
use rustc_hash::FxHashSet;
use serde_json::Value;
use std::cell::LazyCell;

const AS_WRITTEN: &str = "If all ids are meant as they are written, say --assume whole-values";
/// At how many places a line is tried as two ids, which keeps the cost linear.
const JOINS_MAX: usize = 64;

/// What the files leave open.
#[derive(Debug, Default)]
pub(super) struct Doubts {
    /// The first doubt that could change the verdict.
    pub(super) question: Option<Value>,
    /// Those that could not, or for which too little speaks.
    pub(super) warnings: Vec<String>,
}

fn ids<'a>(items: &[&'a Item]) -> Vec<&'a str> {
    items.iter().map(|item| &*item.id).collect()
}

fn shown(id: &str) -> String {
    format!("{:?}", excerpt(id).to_string())
}

/// Whether an id ends as tables on a screen end a cell that is too long.
fn is_cut_short(id: &str) -> bool {
    let id = id.trim_end();
    id.ends_with("...") || id.ends_with('…')
}

/// With `as_written` the user vouches for the spelling of the ids.
pub(super) fn settle(both: &Comparison<'_>, as_written: bool) -> Result<Doubts, ReadErrorKind> {
    let mut doubts = Doubts::default();
    // A further send changes no violation, and a further arrival only a loss or the absence of copies.
    let arrivals_matter = both.has_loss() || (both.promised.at_most_once && !both.has_copy());
    for (side, matters) in [(both.received, arrivals_matter), (both.sent, !both.is_broken())] {
        match side.completeness.gap() {
            Some(gap) if matters => {
                let message = format!(
                    "{gap} Export that side again. If every line is a record, say --id line."
                );
                return Ok(Doubts {
                    question: Some(question("file-incomplete", &message)),
                    ..doubts
                });
            }
            gap => doubts.warnings.extend(gap),
        }
    }
    if !as_written {
        doubts.warnings.extend(both.check_distinct()?.into_iter().chain(both.check_spelling()?));
        both.check_joined_lines()?;
        both.check_lines()?;
    }
    doubts.warnings.extend(both.missing_message());
    doubts.question = both.unexplained().or_else(|| both.excerpt());
    match grounds::objection(both) {
        Some(Objection::Decisive(what)) if !both.is_broken() => {
            let message = format!(
                "{what} Say what identifies a record with --id: key, line, or the name or number of a column."
            );
            doubts.question.get_or_insert(question("id-not-confirmed", &message));
        }
        Some(Objection::Decisive(what) | Objection::Minor(what)) => doubts.warnings.push(what),
        None => {}
    }
    Ok(doubts)
}

impl<'a> Comparison<'a> {
    /// Among equal ids, a repeated record hides a missing one. That is only a warning if the counts differ anyway, or the records are equal.
    fn check_distinct(&self) -> Result<Option<String>, ReadErrorKind> {
        let all = &self.sent.items;
        let are_equal = all.iter().all(|item| item.number == all[0].number);
        let is_garbled =
            |item: &Item| item.id.contains(char::REPLACEMENT_CHARACTER) || is_cut_short(&item.id);
        let is_blurred =
            |item: &&Item| self.count(item).owed > 1 && (are_equal || is_garbled(item));
        let Some(item) = all.iter().find(is_blurred) else { return Ok(None) };
        let what = format!(
            "{} of {} records that were sent have the id {}",
            self.count(item).owed,
            all.len(),
            quoted(&item.id)
        );
        if !is_garbled(item) && (self.is_broken() || self.sent.basis == Basis::Value) {
            return Ok(Some(format!("{what}, so they were only counted.")));
        }
        Err(ReadErrorKind::open(
            what,
            format!("Name what tells them apart with --id. {AS_WRITTEN}"),
        ))
    }

    /// Refuses ids that are probably one record's, and warns of those that only resemble each other.
    fn check_spelling(&self) -> Result<Option<String>, ReadErrorKind> {
        let likeness = Likeness::of(&self.missing, &self.strangers, &self.matched);
        let what = |[sent, received]: [&str; 2]| {
            format!(
                "id {} was sent and {} received, which may be the same record in another spelling",
                quoted(sent),
                quoted(received)
            )
        };
        let copy = || respelled(&self.matched, &self.strangers);
        let found = (likeness.as_ref().and_then(Likeness::strong))
            .or_else(|| pair(&ids(&self.missing), &ids(&self.repeated), |id| [plain(id)]))
            .or_else(|| (self.promised.at_most_once && !self.is_broken()).then(copy)?);
        match found {
            Some(both) => Err(ReadErrorKind::open(
                format!("the {}", what(both)),
                format!(
                    "Name the id with --id, or export both sides as text in UTF-8. {AS_WRITTEN}"
                ),
            )),
            None => Ok(likeness
                .as_ref()
                .and_then(Likeness::weak)
                .map(|both| format!("The {}.", what(both)))),
        }
    }

    /// Refuses a line that consists of two ids which only the other side has: `cat` joins them if a file lacks its last newline.
    fn check_joined_lines(&self) -> Result<(), ReadErrorKind> {
        let joined = |lines: &[&'a Item], others: &[&'a Item]| {
            let parts = FxHashSet::from_iter(ids(others));
            let lengths = FxHashSet::from_iter(parts.iter().map(|part| part.len()));
            lines.iter().copied().find(|line| {
                let cuts = (1..line.id.len()).filter(|at| lengths.contains(at));
                line.may_be_message
                    && cuts.take(JOINS_MAX).filter_map(|at| line.id.split_at_checked(at)).any(
                        |(one, next)| one != next && parts.contains(one) && parts.contains(next),
                    )
            })
        };
        let found = joined(&self.strangers, &self.missing)
            .or_else(|| joined(&self.missing, &self.strangers));
        found.map_or(Ok(()), |line| {
            Err(ReadErrorKind::open(
                format!("{} in {} may be two ids without a newline", shown(&line.id), line.key),
                format!("Give the parts of that side as separate files. {AS_WRITTEN}"),
            ))
        })
    }

    /// With `--id line`, what a tool says beside its records counts as sent.
    fn missing_message(&self) -> Option<String> {
        let is_message = |item: &&&Item| {
            item.offset.is_none()
                && (messages::is_of_tool(&item.id) || messages::is_footer(&item.id))
        };
        let item = self.missing.iter().find(is_message)?;
        Some(format!(
            "The missing line {} looks like a tool's message. If it is one, remove it.",
            quoted(&item.id)
        ))
    }

    /// Refuses a record that decides the verdict and may be none, and a line that was set aside and may be one.
    fn check_lines(&self) -> Result<(), ReadErrorKind> {
        let usual = LazyCell::new(|| Usual::of(&self.matched));
        let is_odd = |item: &&Item| usual.is_unlike(item);
        let unmatched =
            self.missing.iter().chain(self.strangers.iter().filter(|_| !self.missing.is_empty()));
        let odd = unmatched.clone().filter(|item| is_odd(item)).map(|item| {
            let why = "it looks unlike the other ids. It may be a title, a header or a total, or say that the file is incomplete";
            (item, why)
        });
        let cut = (unmatched.clone().chain(&self.repeated))
            .filter(|item| is_cut_short(&item.id))
            .map(|item| (item, "it may be an id that was cut short for display"));
        let marks = unmatched
            .clone()
            .filter(|item| item.offset.is_none() && is_ellipsis(&item.id))
            .map(|item| (item, "it may stand for lines that were left out"));
        let doubtful =
            unmatched.chain(&self.repeated).filter_map(|item| Some((item, item.doubt()?)));
        if let Some((item, why)) = marks.chain(cut).chain(odd).chain(doubtful).next() {
            let what = format!("{} in {} may be no record: {why}", shown(&item.id), item.key);
            return Err(ReadErrorKind::open(
                what,
                format!("Remove the line, or name the column with --id NAME. {AS_WRITTEN}"),
            ));
        }
        let among = |side: &Side, items: &[&'a Item]| {
            let aside = FxHashSet::from_iter(side.aside.iter().map(|line| line.trim()));
            items.iter().copied().find(|item| {
                aside.contains(item.id.trim()) && !(is_odd(item) && self.missing.is_empty())
            })
        };
        let Some(item) =
            among(self.received, &self.missing).or_else(|| among(self.sent, &self.strangers))
        else {
            return Ok(());
        };
        let what = format!(
            "{} is an id in {}, and on the other side in a title, a header, a message or a quoted cell",
            shown(&item.id),
            item.key
        );
        Err(ReadErrorKind::open(
            what,
            format!(
                "Say with --id line that every line is an id, or export that side as CSV. {AS_WRITTEN}"
            ),
        ))
    }

    /// A further send changes nothing if a record is missing anyway, and a further arrival nothing unless one is, or it may be a copy.
    fn unexplained(&self) -> Option<Value> {
        let is_lacking = self.has_loss();
        let sent =
            LazyCell::new(|| FxHashSet::from_iter(self.sent.items.iter().map(|item| &*item.id)));
        let may_be_copy = |text: &str| {
            is_ellipsis(text)
                || words(text)
                    .chain(text.split(['\n', '\t', '|', ',', ';']))
                    .any(|word| sent.contains(word.trim()))
        };
        let matters = |text: &str| {
            is_lacking
                || (self.promised.at_most_once && self.repeated.is_empty() && may_be_copy(text))
        };
        let received = self.received.unexplained.iter().find(|(_, line)| matters(&line.text));
        let (file, line) = received.or(self
            .sent
            .unexplained
            .first()
            .filter(|_| !(is_lacking && self.strangers.is_empty())))?;
        Some(question(
            Unexplained::CODE,
            &(line.question(file) + " If every line is an id, say --id line."),
        ))
    }

    /// Whether all that is missing may lie before the first offset of a receiving file.
    fn excerpt(&self) -> Option<Value> {
        let (file, offset) = self
            .received
            .excerpt
            .as_ref()
            .filter(|_| self.has_loss() && self.repeated.is_empty())?;
        let has_arrived = |item: &Item| self.count(item).received > 0;
        let owed = || self.sent.items.iter().filter(|item| item.kind == Kind::Ok);
        let is_later = |(one, next): (&Item, &Item)| {
            one.key == next.key && has_arrived(one) && !has_arrived(next)
        };
        let message = format!(
            "Only the first records are missing, and a partition in {file} begins at offset {offset}. Read it from the beginning, or say with \
             --role FILE=topic that the file has all."
        );
        (!self.matched.is_empty() && !owed().zip(owed().skip(1)).any(is_later))
            .then(|| question("not-read-from-the-beginning", &message))
    }
}
