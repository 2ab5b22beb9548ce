//! Whether an id that the user did not name is ground for a valid verdict. It must tell the records apart, and their other fields must
//! not contradict it.

use super::comparison::Comparison;
use super::spelling::{agree, plain, words};
use super::{Basis, Item, quoted};
use crate::event::Kind;
use indexmap::IndexMap;
use regex::Regex;
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::LazyLock;

/// How many columns of each side are compared, and how many cells show whether two hold the same.
const COLUMNS_MAX: usize = 64;
const SAMPLE: usize = 100;

/// Each side may set its own times, in its own format.
static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"^([A-Za-z]+Time:-?[0-9]+|1[0-9]{9}([0-9]{3})?|([0-9]{1,4}[-./]){2}[0-9]{2,4}([T ].{0,32})?|[0-9]{1,2}:[0-9]{2}[0-9:.]*)$").ok()
});

/// What speaks against the id.
pub(super) enum Objection {
    /// A valid verdict would have no ground.
    Decisive(String),
    Minor(String),
}

struct Column<'a> {
    name: &'a str,
    cells: Vec<(&'a Item, Cow<'a, str>)>,
    /// Whether nearly all of its cells differ.
    is_distinct: bool,
    is_numeric: bool,
}

fn is_integer(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

impl<'a> Column<'a> {
    fn new(name: &'a str, cells: Vec<(&'a Item, Cow<'a, str>)>) -> Self {
        let texts = FxHashSet::from_iter(cells.iter().map(|(_, text)| text));
        let is_distinct = 4 * texts.len() > 3 * cells.len();
        Column { name, is_distinct, is_numeric: texts.iter().all(|text| is_integer(text)), cells }
    }

    /// The columns of these records, except for their ids and times.
    fn all(items: &[&'a Item]) -> Vec<Self> {
        let mut all = IndexMap::<&str, Vec<_>>::new();
        for item in items {
            for (name, text) in item.fields().iter().take(COLUMNS_MAX) {
                all.entry(name).or_default().push((*item, plain(text)));
            }
        }
        let is_time = |text: &str| TIME.as_ref().is_some_and(|time| time.is_match(text));
        all.retain(|_, cells| {
            cells.iter().any(|(item, text)| *text != plain(&item.id))
                && cells.iter().any(|(_, text)| !text.is_empty() && !is_time(text))
        });
        all.into_iter().take(COLUMNS_MAX).map(|(name, cells)| Column::new(name, cells)).collect()
    }

    /// Several columns of these records as one.
    fn joined(items: &[&'a Item], names: &[&str]) -> Self {
        let cell = |item: &&'a Item| {
            let field = |name: &&str| item.fields().iter().find(|(own, _)| **own == **name);
            let texts = names.iter().filter_map(field).map(|(_, text)| plain(text));
            (*item, Vec::from_iter(texts).join(", ").into())
        };
        Column::new("", items.iter().map(cell).collect())
    }

    /// How many records its cells tell apart together with their ids.
    fn records(&self) -> usize {
        FxHashSet::from_iter(self.cells.iter().map(|(item, text)| (item.number, text))).len()
    }

    /// The first cell that no received one accounts for, in a record of the same id or `anywhere`.
    fn unmatched(
        &self,
        received: &Column<'_>,
        anywhere: bool,
    ) -> Option<&(&'a Item, Cow<'a, str>)> {
        let place = |item: &Item| (!anywhere).then_some(item.number);
        let mut owed = FxHashMap::<_, usize>::default();
        self.cells
            .iter()
            .for_each(|(item, text)| *owed.entry((place(item), &**text)).or_default() += 1);
        let mut settle = |key| owed.get_mut(&key).filter(|n| **n > 0).map(|n| *n -= 1).is_some();
        let mut rest = FxHashMap::<u32, VecDeque<&str>>::default();
        for (item, text) in
            received.cells.iter().filter(|(item, text)| !settle((place(item), &**text)))
        {
            rest.entry(item.number).or_default().push_back(text);
        }
        // What has no equal may have been wrapped or written in another way.
        self.cells.iter().filter(|(item, text)| settle((place(item), &**text))).find(
            |(item, text)| {
                let others = rest.entry(item.number).or_default();
                !std::iter::from_fn(|| others.pop_front()).any(|other| agree(text, other))
            },
        )
    }

    /// The column among these whose cells are its own.
    fn found_in<'c>(&self, others: &'c [Column<'a>]) -> Option<&'c Column<'a>> {
        let parts = |text| words(text).filter(|word| !is_integer(word));
        let known = FxHashSet::from_iter(
            self.cells.iter().flat_map(|(_, text)| parts(text).chain([&**text])),
        );
        others.iter().filter(|other| other.is_distinct || !self.is_distinct).find(|other| {
            // Unrelated numbers overlap too.
            if self.is_numeric {
                return other.cells.iter().all(|(_, text)| known.contains(&**text));
            }
            let sample = || other.cells.iter().take(SAMPLE).map(|(_, text)| &**text);
            let is_own = |text: &&str| {
                known.contains(text)
                    || self
                        .cells
                        .iter()
                        .take(SAMPLE)
                        .any(|(_, own)| words(text).any(|word| word == own))
            };
            2 * sample().filter(is_own).count() > sample().count()
        })
    }
}

/// The records whose ids arrived, with their other fields.
struct Records<'a> {
    both: &'a Comparison<'a>,
    sent: Vec<&'a Item>,
    received: Vec<&'a Item>,
    ids: Column<'a>,
    sent_columns: Vec<Column<'a>>,
    received_columns: Vec<Column<'a>>,
}

pub(super) fn objection(both: &Comparison<'_>) -> Option<Objection> {
    both.sent.items.iter().chain(&both.received.items).find(|item| !item.fields().is_empty())?;
    let has_arrived = |item: &&Item| {
        item.kind == Kind::Ok
            && !item.is_empty
            && both.count(item).received >= both.count(item).owed
    };
    let sent = Vec::from_iter(both.sent.items.iter().filter(has_arrived));
    let received = Vec::from_iter(&both.received.items);
    let records = Records {
        both,
        ids: Column::new("", sent.iter().map(|item| (*item, plain(&item.id))).collect()),
        sent_columns: Column::all(&sent),
        received_columns: Column::all(&received),
        sent,
        received,
    };
    match records.shared_id() {
        decisive @ Some(Objection::Decisive(_)) => decisive,
        minor => records.contradiction().map(Objection::Decisive).or(minor),
    }
}

impl<'a> Records<'a> {
    /// The received column of the same name. Without headers, that takes files of one layout, or ids that may only count rows.
    fn namesake(&self, column: &Column<'a>) -> Option<&Column<'a>> {
        let (sent, received) = (self.both.sent, self.both.received);
        let width = |items: &[&Item]| items.first().map(|item| item.fields().len());
        let is_comparable = sent.basis != Basis::FittingColumn
            || (width(&self.sent) == width(&self.received)
                && (self.ids.is_numeric || sent.separator == received.separator));
        self.received_columns.iter().find(|other| is_comparable && other.name == column.name)
    }

    /// Nothing if the other side has no such column; else the first of its cells that did not arrive there.
    fn compare<'c>(
        &self,
        column: &'c Column<'a>,
        anywhere: bool,
    ) -> Option<Result<(), &'c (&'a Item, Cow<'a, str>)>> {
        let result = |other: &Column<'a>| column.unmatched(other, anywhere).map_or(Ok(()), Err);
        match self.namesake(column).map(result) {
            Some(Ok(())) => Some(Ok(())),
            by_name => column.found_in(&self.received_columns).map(result).or(by_name),
        }
    }

    /// Among different records of one id, a copy hides a loss, unless what tells them apart arrived too.
    fn shared_id(&self) -> Option<Objection> {
        let shared = self.sent.iter().find(|item| self.both.count(item).owed > 1)?;
        let ids = self.ids.records();
        let (mut varying, mut confirmed, mut is_refuted) = (Vec::new(), Vec::new(), false);
        for column in self.sent_columns.iter().filter(|column| column.records() > ids) {
            varying.push(column.name);
            match self.compare(column, false) {
                Some(Ok(())) => confirmed.push(column.name),
                other => is_refuted |= other.is_some(),
            }
        }
        let [all, told_apart] =
            [varying, confirmed].map(|names| Column::joined(&self.sent, &names).records());
        let what = format!(
            "The id does not tell the records apart: {all} different ones were sent under {ids} of them, such as {}.",
            quoted(&shared.id)
        );
        let is_minor =
            !is_refuted && self.both.sent.basis != Basis::FittingColumn && 2 * told_apart > all;
        (told_apart < all).then_some(if is_minor {
            Objection::Minor(what)
        } else {
            Objection::Decisive(what)
        })
    }

    /// A field that tells the records apart, and by which one of them did not arrive.
    fn contradiction(&self) -> Option<String> {
        let (sent, received) = (self.both.sent, self.both.received);
        // A value is the record itself, whatever its key has become.
        let is_value = sent.separator == Some('\t')
            && !self.ids.is_numeric
            && self
                .sent
                .iter()
                .all(|item| item.fields().last().is_some_and(|(_, last)| *last == item.id));
        if is_value || sent.basis.max(received.basis) < Basis::IdColumn {
            return None;
        }
        let told = |(item, text): &(&Item, Cow<'_, str>)| {
            format!(
                "The ids match, but the other fields do not: {} was sent with the id {}, and is not among them.",
                quoted(text),
                quoted(&item.id)
            )
        };
        // Beside ids that are no numbers, a number may be that of the row.
        let columns =
            self.sent_columns.iter().filter(|column| self.ids.is_numeric || !column.is_numeric);
        let columns = columns.chain(self.ids.is_numeric.then_some(&self.ids));
        let results = Vec::from_iter(
            columns
                .filter(|column| column.is_distinct)
                .filter_map(|column| self.compare(column, true)),
        );
        if !results.is_empty() || !self.ids.is_numeric {
            return results.into_iter().find_map(Result::err).map(told);
        }
        let common =
            self.sent_columns.iter().filter_map(|column| Some(self.namesake(column)?.name));
        let common = Vec::from_iter(common);
        let [own, other] = [&self.sent, &self.received].map(|items| Column::joined(items, &common));
        own.unmatched(&other, true).filter(|_| own.is_distinct).map(told)
    }
}
