//! A case as a detector hands it in: all that it takes to judge it, and to sort it into a finding.

use super::about::{About, Unit};
use crate::case::about::Damage;
use crate::context::Context;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::{Basis, Reach, Scope};
use perjury_model::settings::risks::Rows;
use perjury_model::values::KeyId;

/// One occurrence of an anomaly.
#[derive(Debug, Clone, Copy)]
pub struct Case<'a> {
    /// Where it is. Cases of equal weight are ordered by this row.
    pub row: usize,
    pub(crate) key: Option<KeyId>,
    /// The rows of the operations that show it.
    pub rows: &'a [usize],
    /// Where in its log it is.
    pub offset: Option<i64>,
    /// The records whose cause is also its own.
    pub about: About,
    /// What is wrong with its records, if that differs from the other cases of its rule.
    pub damage: Option<Damage>,
    /// What it harmed.
    pub harms: &'a [(Unit, i64)],
    /// A row before these that it rests on, and one after them.
    pub(crate) since: usize,
    pub(crate) until: usize,
    /// What its own operations say in its defence.
    pub excuse: Option<Excuse>,
    /// Whether somebody has read its record.
    pub was_read: bool,
    /// The elections that can have led to it.
    pub reach: Reach,
    /// The lightest cases are listed first.
    pub weight: i64,
    /// How many cases it stands for.
    pub count: u64,
}

impl<'a> Case<'a> {
    pub(crate) fn new(row: usize, key: impl Into<Option<KeyId>>, rows: &'a [usize]) -> Self {
        Case {
            row,
            key: key.into(),
            rows,
            offset: None,
            about: About::Place,
            damage: None,
            harms: &[],
            since: usize::MAX,
            until: 0,
            excuse: None,
            was_read: false,
            reach: Reach::Log,
            weight: 0,
            count: 1,
        }
    }

    /// Its topic-partition.
    pub fn key(&self) -> Option<KeyId> {
        self.key
    }

    /// With the offset that its description names.
    pub(crate) fn offset(self, offset: Option<i64>) -> Self {
        Case { offset, ..self }
    }

    /// With the records whose cause is also its own.
    pub(crate) fn about(self, about: About) -> Self {
        Case { about, ..self }
    }

    /// With other damage than its rule names.
    pub(crate) fn damage(self, damage: Damage) -> Self {
        Case { damage: Some(damage), ..self }
    }

    /// With what it harmed, each with a number that tells it from others of its kind.
    pub(crate) fn harming(self, harms: &'a [(Unit, i64)]) -> Self {
        Case { harms, ..self }
    }

    /// With what its own operations say in its defence.
    pub(crate) fn excuse(self, excuse: Option<Excuse>) -> Self {
        Case { excuse, ..self }
    }

    /// It is about a record that was sent in this row, or at an unknown time.
    pub(crate) fn since(self, row: Option<usize>) -> Self {
        Case { since: row.unwrap_or(0), ..self }
    }

    /// It had happened by this row, or at an unknown time.
    pub(crate) fn until(self, row: Option<usize>) -> Self {
        Case { until: row.unwrap_or(usize::MAX), ..self }
    }

    /// A record that somebody has read must stay, whatever its acknowledgement promised.
    pub(crate) fn was_read(self, was_read: bool) -> Self {
        Case { was_read, ..self }
    }

    /// With what an election would have to take to lead to it, if not anything of its log.
    pub(crate) fn reach(self, reach: Reach) -> Self {
        Case { reach, ..self }
    }

    /// The rows in which it came about.
    pub fn span(&self, ctx: &Context<'_>) -> Rows {
        let own = || self.rows.iter().copied();
        Rows {
            first: own().map(|row| ctx.began(row)).fold(self.since, usize::min),
            last: own().fold(self.until, usize::max),
        }
    }

    /// What it rests on.
    pub fn scope(&self, ctx: &Context<'_>, basis: Basis) -> Scope {
        let offset = match (self.reach, self.about) {
            (Reach::Record, _) | (_, About::Place) => self.offset,
            (_, About::Offset(offset)) => Some(self.offset.map_or(offset, |own| own.min(offset))),
            (_, About::Record(slot) | About::Torn(slot)) => {
                self.key.and_then(|id| ctx.index.key(id).first_offset(slot))
            }
            (_, About::Either(both)) => both.into_iter().flatten().min(),
            // A jump rests on the position that it began at.
            (_, About::Reversed([from, _]) | About::Skipped { records: [from, _], .. }) => {
                from.1.map(|offset| offset.saturating_add(1))
            }
            (_, About::Transaction(_)) => None,
        };
        Scope { id: self.key, rows: self.span(ctx), offset, basis, reach: self.reach }
    }

    /// The lightest cases make the best examples, and then the earliest.
    pub(crate) fn weight(self, weight: i64) -> Self {
        Case { weight, ..self }
    }

    /// It stands for this many.
    pub(crate) fn times(self, count: u64) -> Self {
        Case { count, ..self }
    }
}
