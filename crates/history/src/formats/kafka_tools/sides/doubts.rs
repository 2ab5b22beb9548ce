//! Asks wherever the verdict on two sides would rest on a line that may have been misread.

use super::spelling::{alike, pair, plain, readings, sharing, words};
use super::{Item, Side};
use crate::event::Kind;
use crate::formats::kafka_tools::messages::{Unexplained, is_ellipsis};
use crate::printed::Sides;
use crate::read_error::{ReadErrorKind, excerpt};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Value, json};

const AS_WRITTEN: &str = "If all ids are meant as they are written, say --assume whole-values";

/// How often an id occurs.
#[derive(Debug, Default, Clone, Copy)]
struct Count {
    owed: usize,
    allowed: usize,
    received: usize,
}

struct Comparison<'a> {
    sent: &'a Side,
    received: &'a Side,
    promised: Sides,
    /// Of the ids that were sent.
    counts: FxHashMap<&'a str, Count>,
    missing: Vec<&'a Item>,
    repeated: Vec<&'a Item>,
    /// What nobody sent.
    strangers: Vec<&'a Item>,
    matched: Vec<&'a Item>,
}

fn ids<'a>(items: &[&'a Item]) -> Vec<&'a str> {
    items.iter().map(|item| item.id.as_str()).collect()
}

/// With the cells beside each id, into which a separator may have moved it.
fn lines<'a>(items: &[&'a Item]) -> Vec<&'a str> {
    items
        .iter()
        .flat_map(|item| [&item.id].into_iter().chain(&item.others))
        .map(String::as_str)
        .collect()
}

fn shown(id: &str) -> String {
    format!("{:?}", excerpt(id).to_string())
}

/// Gives a received id the spelling in which it was sent, if only one fits.
fn respell(sent: &[Item], received: &mut [Item]) {
    let exact = FxHashSet::from_iter(sent.iter().map(|item| item.id.as_str()));
    let spellings = std::cell::LazyCell::new(|| {
        let mut all = FxHashMap::default();
        for id in sent.iter().map(|item| item.id.as_str()) {
            all.entry(plain(id)).or_insert(Some(id)).take_if(|only| *only != id);
        }
        all
    });
    for item in received.iter_mut().filter(|item| !exact.contains(item.id.as_str())) {
        let id = spellings.get(&*plain(&item.id)).copied().flatten();
        id.inspect(|id| (*id).clone_into(&mut item.id));
    }
}

/// Matches spellings, and returns what the files leave open. With `as_written` the user vouches for the ids.
pub(super) fn settle(
    sent: &mut Side,
    received: &mut Side,
    promised: Sides,
    as_written: bool,
) -> Result<Option<Value>, ReadErrorKind> {
    sent.items
        .iter_mut()
        .filter(|item| item.is_empty && !received.is_topic)
        .for_each(|item| item.kind = Kind::Info);
    respell(&sent.items, &mut received.items);
    let both = Comparison::of(sent, received, promised);
    if !as_written {
        both.check_distinct().and(both.check_spelling()).and(both.check_lines())?;
    }
    Ok(both.unexplained().or_else(|| both.excerpt()))
}

impl<'a> Comparison<'a> {
    fn of(sent: &'a Side, received: &'a Side, promised: Sides) -> Self {
        let mut counts = FxHashMap::<&str, Count>::default();
        for item in &sent.items {
            let count = counts.entry(&item.id).or_default();
            count.owed += usize::from(item.kind == Kind::Ok);
            count.allowed += usize::from(item.kind != Kind::Fail);
        }
        let mut counted = |item: &&Item| {
            counts.get_mut(item.id.as_str()).map(|count| count.received += 1).is_some()
        };
        let (matched, strangers): (Vec<_>, Vec<_>) = received.items.iter().partition(&mut counted);
        let count = |item: &Item| counts[item.id.as_str()];
        let missing =
            sent.items.iter().filter(|item| count(item).received < count(item).owed).collect();
        let repeated = matched
            .iter()
            .copied()
            .filter(|item| count(item).received > count(item).allowed)
            .collect();
        Comparison { sent, received, promised, counts, missing, repeated, strangers, matched }
    }

    /// Among equal ids, a repeated record hides a missing one.
    fn check_distinct(&self) -> Result<(), ReadErrorKind> {
        let is_blurred = |item: &&Item| {
            self.counts[item.id.as_str()].owed > 1
                && (self.counts.len() == 1 || item.id.contains(char::REPLACEMENT_CHARACTER))
        };
        let Some(item) = self.sent.items.iter().find(is_blurred) else { return Ok(()) };
        let what = format!(
            "{} of {} records that were sent have the id {}",
            self.counts[item.id.as_str()].owed,
            self.sent.items.len(),
            shown(&item.id)
        );
        Err(ReadErrorKind::open(
            what,
            format!("Name what tells them apart with --id. {AS_WRITTEN}"),
        ))
    }

    fn check_spelling(&self) -> Result<(), ReadErrorKind> {
        let [missing, repeated, strangers, matched] =
            [&self.missing, &self.repeated, &self.strangers, &self.matched].map(|items| ids(items));
        let found = alike(&missing, &strangers, &matched)
            .or_else(|| {
                sharing(&lines(&self.missing), &lines(&self.strangers), &lines(&self.matched))
            })
            .or_else(|| pair(&missing, &repeated, |id| [plain(id)]))
            .or_else(|| {
                pair(&matched, &strangers, readings).filter(|_| self.promised.at_most_once)
            });
        let Some([sent, received]) = found.map(|both| both.map(shown)) else { return Ok(()) };
        let what = format!(
            "the id {sent} was sent and {received} received, which may be the same record in another spelling"
        );
        Err(ReadErrorKind::open(
            what,
            format!("Name the id with --id, or export both sides as text in UTF-8. {AS_WRITTEN}"),
        ))
    }

    /// Refuses a record that decides the verdict and may be none, and a line that was set aside and may be one.
    fn check_lines(&self) -> Result<(), ReadErrorKind> {
        let shape = |item: &&Item| {
            [char::is_numeric, char::is_alphabetic, char::is_whitespace]
                .map(|is| item.id.trim().contains(is))
        };
        let shapes = FxHashSet::from_iter(self.matched.iter().map(shape));
        let is_odd =
            |item: &&Item| item.is_marginal && !shapes.is_empty() && !shapes.contains(&shape(item));
        let odd = self.missing.iter().filter(|item| is_odd(item)).map(|item| {
            (item, "it looks unlike the other ids, and may be a title, a header or a total")
        });
        let unmatched =
            self.missing.iter().chain(self.strangers.iter().filter(|_| !self.missing.is_empty()));
        let marks = unmatched
            .clone()
            .filter(|item| item.offset.is_none() && is_ellipsis(&item.id))
            .map(|item| (item, "it may stand for lines that were left out"));
        let doubtful = unmatched.chain(&self.repeated).filter_map(|item| Some((item, item.doubt?)));
        if let Some((item, why)) = marks.chain(odd).chain(doubtful).next() {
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
        let is_lacking = self.promised.at_least_once && !self.missing.is_empty();
        let may_be_copy = |text: &str| {
            is_ellipsis(text)
                || words(text)
                    .chain(text.split(['\n', '\t', '|', ',', ';']))
                    .any(|word| self.counts.contains_key(word.trim()))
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
        Some(
            json!({"code": Unexplained::CODE, "message": line.question(file) + " If every line is an id, say --id line."}),
        )
    }

    /// Whether all that is missing may lie before the first offset of a receiving file.
    fn excerpt(&self) -> Option<Value> {
        let (file, offset) = self.received.excerpt.as_ref().filter(|_| {
            self.promised.at_least_once && !self.missing.is_empty() && self.repeated.is_empty()
        })?;
        let has_arrived = |item: &Item| self.counts[item.id.as_str()].received > 0;
        let owed = || self.sent.items.iter().filter(|item| item.kind == Kind::Ok);
        let is_later = |(one, next): (&Item, &Item)| {
            one.key == next.key && has_arrived(one) && !has_arrived(next)
        };
        let message = format!(
            "Only the first records are missing, and a partition in {file} begins at offset {offset}. Read it from the beginning, or say with \
             --role FILE=topic that the file has all."
        );
        (!self.matched.is_empty() && !owed().zip(owed().skip(1)).any(is_later))
            .then(|| json!({"code": "not-read-from-the-beginning", "message": message}))
    }
}
