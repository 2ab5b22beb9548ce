//! Reading records.

use super::{ANY_VERSION, Effect, Operation, Produce, is_default, named};
use crate::answer::{Answer, StoredRecord};
use crate::departure::{Departure, Expected, Judged, demand_within, worst};
use crate::errors::{DENIED, accepted, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Log, Model, Place, State, Topic, Written};
use crate::problem::*;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// No log of a sequence has so many markers.
const FAR: i64 = 1_000;
const SESSION_VERSION: i16 = 7;
/// Earlier versions cannot carry zstd.
const ZSTD_VERSION: i16 = 10;
pub(super) const OUT_OF_RANGE: &str = "OFFSET_OUT_OF_RANGE";

/// An offset in terms that stay true when a sequence shrinks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    BelowStart,
    Start,
    /// That of the record with this id.
    Record(u32),
    End,
    BeyondEnd,
}

/// An offset of a partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Point {
    #[serde(flatten)]
    pub place: Place,
    pub origin: Origin,
    pub offset: i64,
}

impl Point {
    pub(super) fn start_of(place: Place) -> Point {
        Point { place, origin: Origin::Start, offset: 0 }
    }

    pub(super) fn generate(model: &Model<'_>, place: Place, draw: &mut Draw) -> Option<Point> {
        let origin = match draw.pick(&model.log(&place)?.1.records).filter(|_| !draw.one_in(3)) {
            Some(written) => Origin::Record(written.id),
            None => {
                draw.pick([Origin::BelowStart, Origin::Start, Origin::End, Origin::BeyondEnd])?
            }
        };
        Some(Point { place, origin, offset: 0 })
    }

    pub(super) fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let (_, log) = model.log(&self.place)?;
        self.offset = match self.origin {
            Origin::BelowStart => (log.lowest_start() > 0).then_some(log.start - 1)?,
            Origin::Start => log.start,
            Origin::Record(id) => log.records.iter().find(|one| one.id == id)?.record.offset,
            Origin::End => log.end,
            Origin::BeyondEnd => log.end + if log.has_markers() { FAR } else { 1 },
        };
        Some(())
    }
}

/// Reads partitions from some offsets to their ends, with as many requests as that takes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fetch {
    #[serde(flatten)]
    pub from: Point,
    /// The further partitions of the same requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Point>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub read_committed: bool,
    /// The limit of each response, if it is to be small. The first batch has to come even if it is larger (KIP-74).
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_bytes: Option<i32>,
    /// Whether it uses the sequence's fetch session (KIP-227).
    #[serde(default, skip_serializing_if = "is_default")]
    pub session: bool,
}

impl Fetch {
    /// Reads one partition from its start.
    #[must_use]
    pub fn whole(place: Place, read_committed: bool) -> Self {
        Fetch {
            from: Point::start_of(place),
            also: Vec::new(),
            read_committed,
            max_bytes: None,
            session: false,
        }
    }

    /// Reads these partitions together, if there are several.
    pub(crate) fn of_all(mut places: Vec<Place>) -> Option<Self> {
        let also =
            Vec::from_iter(places.split_off(places.len().min(1)).into_iter().map(Point::start_of));
        Some(Fetch { also, ..Fetch::whole(places.pop()?, false) })
            .filter(|one| !one.also.is_empty())
    }

    /// Where it begins in each partition.
    pub fn points(&self) -> impl Iterator<Item = &Point> {
        [&self.from].into_iter().chain(&self.also)
    }

    fn apply_to(
        &self,
        from: &Point,
        model: &mut Model<'_>,
        answer: &Answer,
        version: i16,
    ) -> Judged {
        let Some((topic, log)) = model.log(&from.place) else {
            // A broker deletes the log a moment after it has dropped the topic.
            let check =
                |got| check_record(&Log::default(), got, false).map_err(|one| one.unless(true));
            answer.all_records().try_for_each(check)?;
            // Any error that a client takes for a missing topic is right for one.
            return match refused(answer, &[], &TOPIC_UNEXPECTED) {
                Err(Departure::Refused(_)) => Ok(()),
                other => other.map_err(|one| one.unless(answer.error.is_none())),
            };
        };
        // A new leader may not know yet how much its predecessor had committed.
        let may_catch_up = model.is_replicated();
        let reading =
            Reading { topic, log, from, read_committed: self.read_committed, may_catch_up };
        let judged = reading.check(answer, version, self.session);
        model.log_mut(&from.place).into_iter().for_each(|log| log.see_end(answer.high_watermark));
        judged
    }
}

/// Checks a record that a read has returned.
pub(super) fn check_record(log: &Log, got: &StoredRecord, read_committed: bool) -> Judged {
    let offset = got.offset;
    let unexpected = |problem| Err(Expected::Record { offset, content: None }.violated(problem));
    match log.at(offset) {
        None => unexpected(&RECORD_UNEXPECTED),
        Some(one) if read_committed && one.state == State::Aborted => unexpected(&ABORTED_RETURNED),
        Some(one) if read_committed && one.state != State::Committed => unexpected(&OPEN_RETURNED),
        Some(one) if one.record.content != got.content => {
            Err(Expected::Record { offset, content: Some(one.record.content.clone()) }
                .violated(&RECORD_CHANGED))
        }
        Some(one) if one.record.timestamp != got.timestamp => {
            Err(Expected::Timestamp { offset, timestamp: one.record.timestamp }
                .violated(&TIMESTAMP_CHANGED))
        }
        Some(_) => Ok(()),
    }
}

/// The read of one partition.
struct Reading<'r> {
    topic: &'r Topic,
    log: &'r Log,
    from: &'r Point,
    read_committed: bool,
    /// Whether the high watermark may be below what was stated before, and may move during a request.
    may_catch_up: bool,
}

impl Reading<'_> {
    /// In a session, a response leaves out a partition that has no news.
    fn check(&self, answer: &Answer, version: i16, may_be_left_out: bool) -> Judged {
        let contents = [self.check_missing(answer), self.check_records(answer)];
        let stated = answer.responses().filter(|one| one.error.is_none());
        let stated = stated.filter(|one| one.high_watermark.is_some() || !may_be_left_out);
        let offsets = stated.flat_map(|one| self.check_offsets(one));
        worst(contents.into_iter().chain([self.check_error(answer, version)]).chain(offsets))
    }

    fn check_error(&self, answer: &Answer, version: i16) -> Judged {
        let Reading { topic, log, from, .. } = self;
        let mut legal = Vec::from_iter(topic.may_expire.then_some(OUT_OF_RANGE));
        legal.extend(
            (version < ZSTD_VERSION && topic.may_have_zstd)
                .then_some("UNSUPPORTED_COMPRESSION_TYPE"),
        );
        match from.origin {
            Origin::BeyondEnd => {
                refused(answer, &[&[OUT_OF_RANGE], &legal[..]].concat(), &BEYOND_END_ACCEPTED)
            }
            Origin::BelowStart => {
                refused(answer, &[&[OUT_OF_RANGE], &legal[..]].concat(), &BELOW_START_ACCEPTED)
            }
            _ if answer.error.is_none() || answer.has_error(&legal) => Ok(()),
            _ if answer.has_error(&DENIED) => accepted(answer, &[]).map(drop),
            _ => {
                let is_short = answer.has_error(&[OUT_OF_RANGE]) && from.offset > log.seen_end;
                Err(Expected::Success.violated(&LOG_UNREADABLE).unless(is_short))
            }
        }
    }

    /// A log that ends early may lag. But a consumer never comes back to a record that it has passed.
    fn check_missing(&self, answer: &Answer) -> Judged {
        let Reading { topic, log, from, read_committed, .. } = *self;
        let passed = answer.all_records().map(|one| one.offset + 1);
        let position =
            passed.chain(answer.responses().filter_map(|one| one.position)).max().unwrap_or(0);
        let first = match topic.may_expire {
            true => answer.all_records().next().map_or(i64::MAX, |one| one.offset),
            false => from.offset,
        };
        let end = match (&answer.error, read_committed) {
            (Some(_), _) => position,
            (None, true) => position.max(*log.stable_ends(topic).start()),
            (None, false) => i64::MAX,
        };
        let is_missing = |one: &&Written| {
            (first..end).contains(&one.record.offset)
                && (!read_committed || one.state == State::Committed)
                && answer.all_records().all(|got| got.offset != one.record.offset)
                && !(topic.may_compact && log.is_compactable(one))
        };
        let Some(Written { record, .. }) = log.records.iter().find(is_missing) else {
            return Ok(());
        };
        let expected =
            Expected::Record { offset: record.offset, content: Some(record.content.clone()) };
        Err(expected.violated(&RECORD_MISSING).unless(record.offset >= position))
    }

    fn check_records(&self, answer: &Answer) -> Judged {
        answer
            .all_records()
            .try_for_each(|got| check_record(self.log, got, self.read_committed))?;
        if !answer.all_records().is_sorted_by(|a, b| a.offset < b.offset) {
            return Err(Expected::Order.violated(&RECORD_TWICE));
        }
        let stable_end = *self.log.stable_ends(self.topic).end();
        match answer.all_records().find(|got| self.read_committed && got.offset >= stable_end) {
            Some(got) => {
                Err(Expected::Record { offset: got.offset, content: None }
                    .violated(&UNSTABLE_RETURNED))
            }
            None => Ok(()),
        }
    }

    /// Kafka reads these offsets one after the other, and then the records. So they may disagree while a marker or a replica moves them.
    fn check_offsets(&self, response: &Answer) -> [Judged; 4] {
        let Reading { topic, log, read_committed, may_catch_up, .. } = *self;
        let returned = response.records.last().map_or(0, |one| one.offset + 1);
        let end = response.high_watermark.unwrap_or(-1);
        let is_short =
            (0..log.end).contains(&end) && (may_catch_up || end >= returned.max(log.seen_end));
        let high =
            demand_within(("high_watermark", response.high_watermark), log.ends(), &HIGH_WATERMARK);
        let stable = response.last_stable_offset.map_or(Ok(()), |stated| {
            let (lowest, highest) = log.stable_ends(topic).into_inner();
            // Only `read_committed` waits for markers.
            let lowest = if read_committed || !log.has_markers() { lowest } else { 0 };
            let (returned, may_move) =
                (if read_committed { returned } else { 0 }, log.has_markers() || may_catch_up);
            let legal = lowest.max(returned)..=highest.min(end.max(log.end));
            demand_within(("last_stable_offset", Some(stated)), legal, &STABLE_END).map_err(|one| {
                one.unless(stated <= highest && (may_move || (is_short && stated == end)))
            })
        });
        let start = response.log_start_offset.map_or(Ok(()), |stated| {
            let (field, legal) = (("log_start_offset", Some(stated)), log.starts(topic));
            let first = response.records.first().map_or(i64::MAX, |one| one.offset);
            demand_within(field, legal.clone(), &LOG_START)?;
            // Retention may have removed that record meanwhile.
            demand_within(field, *legal.start()..=first.max(log.start), &LOG_START)
                .map_err(|one| one.unless(true))
        });
        let position = response.position.map_or(Ok(()), |stated| {
            demand_within(("position", Some(stated)), returned..=*log.ends().end(), &BATCH_END)
        });
        [high.map_err(|one| one.unless(is_short)), stable, start, position]
    }
}

impl Operation for Fetch {
    const WEIGHT: u32 = 8;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        if let Some(topic) = draw.pick(&model.deleted).filter(|_| draw.one_in(3)) {
            return Some(Fetch::whole(Place { topic: topic.clone(), partition: 0 }, false));
        }
        let first = draw.place(model)?;
        let mut others =
            if draw.option("several partitions") { model.places() } else { Vec::new() };
        others.retain(|place| *place != first);
        Some(Fetch {
            from: Point::generate(model, first, draw)?,
            also: others
                .into_iter()
                .filter_map(|place| Point::generate(model, place, draw))
                .collect(),
            read_committed: draw.one_in(2),
            max_bytes: draw.pick([1, 100, 1_000]).filter(|_| draw.option("small fetches")),
            session: draw.uses("fetch sessions") && !draw.one_in(4),
        })
    }

    fn simpler(&self) -> Vec<Self> {
        let from_start = |one: &Point| Point::start_of(one.place.clone());
        let mut all = vec![
            Self { from: from_start(&self.from), ..self.clone() },
            Self { also: self.also.iter().map(from_start).collect(), ..self.clone() },
            Self { read_committed: false, ..self.clone() },
            Self { max_bytes: None, ..self.clone() },
            Self { session: false, ..self.clone() },
        ];
        all.extend(self.points().map(|one| Self {
            from: one.clone(),
            also: Vec::new(),
            ..self.clone()
        }));
        all.extend(self.also.iter().map(|one| Self { also: vec![one.clone()], ..self.clone() }));
        all
    }
}

impl Effect for Fetch {
    fn api(&self) -> Option<&'static str> {
        Some("Fetch")
    }

    fn features(&self) -> Vec<Feature> {
        let has = |is_it: fn(Origin) -> bool| self.points().any(|one| is_it(one.origin));
        named([
            (self.read_committed, Feature::ReadCommitted),
            (self.max_bytes.is_some(), Feature::SmallFetch),
            (self.session, Feature::Session),
            (!self.also.is_empty(), Feature::SeveralPartitions),
            (has(|one| one == Origin::BelowStart), Feature::FetchBelowStart),
            (has(|one| matches!(one, Origin::Record(_))), Feature::FetchFromMiddle),
            (has(|one| one == Origin::End), Feature::FetchAtEnd),
            (has(|one| one == Origin::BeyondEnd), Feature::FetchBeyondEnd),
        ])
    }

    fn is_read(&self) -> bool {
        true
    }

    fn versions(&self, _: &Model<'_>) -> RangeInclusive<i16> {
        if self.session { SESSION_VERSION..=i16::MAX } else { ANY_VERSION }
    }

    fn is_about_missing_topic(&self, model: &Model<'_>) -> bool {
        model.log(&self.from.place).is_none()
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.session &=
            model.space.versions.get("Fetch").is_some_and(|all| all.newest >= SESSION_VERSION);
        self.also.retain_mut(|one| one.fit(model).is_some());
        if model.deleted.contains(&self.from.place.topic) {
            *self = Fetch::whole(self.from.place.clone(), self.read_committed);
            return Some(());
        }
        self.from.fit(model)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, version: i16) -> Judged {
        if answer.batches.is_empty() {
            return self.apply_to(&self.from, model, answer, version);
        }
        let parts = self.points().zip(&answer.batches).enumerate();
        worst(parts.map(|(at, (from, part))| {
            self.apply_to(from, model, part, version).map_err(|one| one.in_part(at))
        }))
    }
}

impl fmt::Display for Fetch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let points = self.points().map(|one| format!("{} from offset {}", one.place, one.offset));
        write!(f, "read {}", Vec::from_iter(points).join(", and "))?;
        if self.read_committed {
            f.write_str(", with read_committed")?;
        }
        if self.session {
            f.write_str(", in the fetch session")?;
        }
        self.max_bytes.map_or(Ok(()), |bytes| write!(f, ", with max_bytes={bytes}"))
    }
}

/// Sends a Fetch that waits at the end of a log, and meanwhile writes to that log. Its answer has that of the write, and that of the Fetch.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LongPoll {
    #[serde(flatten)]
    pub from: Point,
    pub write: Produce,
}

impl Operation for LongPoll {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let place = draw.place(model)?;
        let write = Produce::plain(place.clone(), draw.next_id(), None);
        Some(LongPoll { from: Point { place, origin: Origin::End, offset: 0 }, write })
    }
}

impl Effect for LongPoll {
    fn api(&self) -> Option<&'static str> {
        Some("Fetch")
    }

    fn features(&self) -> Vec<Feature> {
        vec![Feature::LongPoll]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        // If the write were refused, the Fetch would wait in vain.
        let (topic, _) = model.log(&self.from.place)?;
        (!topic.had_settings && topic.keeps_all()).then_some(())?;
        self.write.fit(model).and_then(|()| self.from.fit(model))
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, version: i16) -> Judged {
        let [written, read] = &answer.batches[..] else { return accepted(answer, &[]).map(drop) };
        let written = self.write.apply(model, written, 0).map_err(|mut departure| {
            if let Departure::Violation(mismatch) = &mut departure {
                mismatch.api = self.write.api();
            }
            departure.in_part(0)
        });
        let Some((topic, log)) = model.log(&self.from.place) else { return written };
        let reading =
            Reading { topic, log, from: &self.from, read_committed: false, may_catch_up: true };
        // A broker may answer before the write, or while it commits it. Over a quota, it leaves out the partition.
        let read = match reading.check(read, version, true) {
            Err(_) if crate::errors::is_declined(read) => accepted(read, &[]).map(drop),
            Err(Departure::Violation(mismatch)) if !mismatch.is_proved => Ok(()),
            other => other.map_err(|one| one.in_part(1)),
        };
        worst([written, read])
    }
}

impl fmt::Display for LongPoll {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "wait at offset {} of {}, and meanwhile {}",
            self.from.offset, self.from.place, self.write
        )
    }
}
