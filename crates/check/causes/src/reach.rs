//! The reach of proofs: which cases a cause explains besides the one on which it was proved.

use crate::context::Context;
use perjury_model::Period;
use perjury_model::cold::Order;
use perjury_model::records::{KeyIndex, Slot};
use perjury_model::values::KeyId;
use perjury_rules::case::Damage;
use rustc_hash::FxHashSet;
use std::collections::{BTreeMap, BTreeSet};

/// Some cases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    /// Those about the offsets from `first` to `last` of the proof's topic-partition. A log that was cut gives out its offsets
    /// again, so `writer` may say whose records are meant.
    Records { damage: Damage, first: i64, last: i64, writer: Option<usize> },
    /// The cases about the records of the transaction that ended in the row `writer`, in any topic-partition.
    Transaction { damage: Damage, writer: usize },
    /// The cases that rest on the offsets from `first` on of the proof's topic-partition, both before and after the log got another version
    /// at this time. They share the event with the proof, but a cause that they prove themselves comes first.
    Rewritten { time: i64, first: i64 },
    /// The one with this digest.
    Case(i64),
}

impl Reach {
    /// Whatever is at these offsets.
    pub(crate) fn offsets(damage: Damage, first: i64, last: i64) -> Reach {
        Reach::Records { damage, first, last, writer: None }
    }

    /// One record at one offset.
    pub(crate) fn record(
        ctx: &Context<'_>,
        damage: Damage,
        key: KeyId,
        slot: Slot,
        offset: i64,
    ) -> Reach {
        let writer = ctx.index.key(key).writer(slot);
        Reach::Records { damage, first: offset, last: offset, writer }
    }
}

/// What one finding reaches.
#[derive(Debug, Clone)]
pub(crate) struct Reached {
    /// What its proofs explain, each with the topic-partition of the case from which it follows.
    pub(crate) proved: Vec<(Option<KeyId>, Reach)>,
    /// What it takes only if no finding's proof explains it.
    pub(crate) possible: Vec<(Option<KeyId>, Reach)>,
}

/// What a case is about.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Subject {
    pub(crate) key: Option<KeyId>,
    pub(crate) damage: Damage,
    pub(crate) offset: Option<i64>,
    pub(crate) writer: Option<usize>,
    pub(crate) digest: Option<i64>,
    pub(crate) basis: Option<Basis>,
}

/// What a case takes for granted of its log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Basis {
    /// The time during which the log had to stay the same.
    pub(crate) period: Period,
    /// The highest offset that it rests on.
    pub(crate) offset: i64,
}

/// The record at an offset, if clients saw no other there.
pub(crate) fn only_record_at(key: &KeyIndex, offset: i64) -> Option<Slot> {
    key.slot_at_offset(offset).filter(|_| key.values_at(key.index_from(offset)).len() == 1)
}

impl Subject {
    /// This record; without a slot, whichever is at this offset.
    pub(crate) fn record(
        ctx: &Context<'_>,
        key: Option<KeyId>,
        damage: Damage,
        slot: Option<Slot>,
        offset: Option<i64>,
    ) -> Subject {
        let table = key.map(|key| ctx.index.key(key));
        let only = || only_record_at(table?, offset?);
        let writer = slot.or_else(only).and_then(|slot| table?.writer(slot));
        Subject {
            key,
            damage,
            offset: offset.or_else(|| table?.first_offset(slot?)),
            writer,
            digest: None,
            basis: None,
        }
    }
}

struct Range {
    first: i64,
    last: i64,
    /// The highest offset of this range and all before it.
    highest: i64,
    writer: Option<usize>,
}

/// A [`Reached`] that can be searched.
#[derive(Default)]
struct Table {
    records: BTreeMap<(Option<KeyId>, Damage), Vec<Range>>,
    transactions: FxHashSet<(Option<KeyId>, Damage, usize)>,
    cases: FxHashSet<i64>,
    /// The time and the first offset of each new version.
    rewritten: BTreeMap<Option<KeyId>, BTreeSet<[i64; 2]>>,
}

/// The reaches of several findings. A case belongs to the first whose proofs reach it, or else to the first that is possible.
pub(crate) struct Reaches {
    proved: Vec<Table>,
    possible: Vec<Table>,
    spans_partitions: bool,
}

impl Reaches {
    pub(crate) fn new(findings: &[Reached]) -> Reaches {
        Reaches::indexed(findings, true)
    }

    /// An index in which no proof reaches beyond its topic-partition, so that each topic-partition gets samples of its own.
    pub(crate) fn by_partition(findings: &[Reached]) -> Reaches {
        Reaches::indexed(findings, false)
    }

    fn indexed(findings: &[Reached], spans_partitions: bool) -> Reaches {
        let table = |reaches: &[(Option<KeyId>, Reach)]| {
            let mut table = Table::default();
            for &(key, reach) in reaches {
                match reach {
                    Reach::Records { damage, first, last, writer } => {
                        table.records.entry((key, damage)).or_default().push(Range {
                            first,
                            last,
                            highest: last,
                            writer,
                        });
                    }
                    Reach::Transaction { damage, writer } => {
                        table.transactions.insert((
                            key.filter(|_| !spans_partitions),
                            damage,
                            writer,
                        ));
                    }
                    Reach::Rewritten { time, first } => {
                        table.rewritten.entry(key).or_default().extend([[time, first]])
                    }
                    Reach::Case(digest) => table.cases.extend([digest]),
                }
            }
            for ranges in table.records.values_mut() {
                ranges.order_by_key(|range| range.first);
                (1..ranges.len()).for_each(|at| {
                    ranges[at].highest = ranges[at].last.max(ranges[at - 1].highest)
                });
            }
            table
        };
        Reaches {
            proved: findings.iter().map(|one| table(&one.proved)).collect(),
            possible: findings.iter().map(|one| table(&one.possible)).collect(),
            spans_partitions,
        }
    }

    /// The position of the finding that takes it.
    pub(crate) fn find(&self, subject: Subject) -> Option<usize> {
        self.proved(subject).or_else(|| self.possible(subject))
    }

    /// The position of the first finding whose proofs reach it.
    pub(crate) fn proved(&self, subject: Subject) -> Option<usize> {
        self.position(&self.proved, subject)
    }

    fn possible(&self, subject: Subject) -> Option<usize> {
        self.position(&self.possible, subject)
    }

    fn position(&self, tables: &[Table], subject: Subject) -> Option<usize> {
        let Subject { key, damage, offset, writer, digest, basis } = subject;
        let is_rewritten = |(versions, Basis { period, offset }): (&BTreeSet<[i64; 2]>, Basis)| {
            let later = versions.range([period.from, i64::MIN]..);
            later.take_while(|[time, _]| *time <= period.to).any(|[_, first]| *first <= offset)
        };
        let has_record = |(ranges, offset): (&Vec<Range>, i64)| {
            let before =
                ranges[..ranges.partition_point(|range| range.first <= offset)].iter().rev();
            before.take_while(|range| range.highest >= offset).any(|range| {
                range.last >= offset && range.writer.zip(writer).is_none_or(|(a, b)| a == b)
            })
        };
        let partition = key.filter(|_| !self.spans_partitions);
        tables.iter().position(|table| {
            digest.is_some_and(|digest| table.cases.contains(&digest))
                || writer
                    .is_some_and(|writer| table.transactions.contains(&(partition, damage, writer)))
                || table.records.get(&(key, damage)).zip(offset).is_some_and(has_record)
                || table.rewritten.get(&key).zip(basis).is_some_and(is_rewritten)
        })
    }
}
