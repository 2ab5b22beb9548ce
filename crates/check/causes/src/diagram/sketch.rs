//! A diagram under construction: events may be added in any order, and lanes come into being when they are named.

use crate::chain::{self, PRODUCER};
use crate::context::Context;
use crate::faults;
use perjury_model::brokers::faults::Fault;
use perjury_model::cold::Order;
use perjury_report::finding::diagram::{Cell, Diagram, Event, Excerpt, Lane, Mark, Period, State};
use perjury_report::finding::{Link, Step};
use perjury_report::words;
use perjury_rules::sentences::faults::FaultPhrases;
use std::ops::RangeInclusive;

/// Values and names come from the history, and may be of any length.
const LABEL_CHARS_MAX: usize = 160;

/// The lane that holds a delayed request between its client and its broker.
pub(super) const PROXY: &str = "proxy";

/// A place in the order of events: a time, or a row where the history has no times.
pub(super) type Moment = i64;

pub(super) struct Sketch<'c, 'h> {
    pub(super) ctx: &'c Context<'h>,
    is_timed: bool,
    lanes: Vec<Lane>,
    events: Vec<(Moment, Event)>,
    periods: Vec<(usize, RangeInclusive<Moment>, State, String)>,
    logs: Vec<Excerpt>,
}

/// The strokes that complete an event of a sketch.
pub(super) trait Drawn {
    fn coming_from(&mut self, lane: usize) -> &mut Self;
    fn going_to(&mut self, lane: usize) -> &mut Self;
    fn damage(&mut self) -> &mut Self;
    /// It happened, but nobody recorded when.
    fn untimed(&mut self) -> &mut Self;
    fn infer(&mut self) -> &mut Self;
}

impl Drawn for Event {
    fn coming_from(&mut self, lane: usize) -> &mut Self {
        self.from = Some(lane);
        self
    }

    fn going_to(&mut self, lane: usize) -> &mut Self {
        self.to = Some(lane);
        self
    }

    fn damage(&mut self) -> &mut Self {
        self.mark = Mark::Damage;
        self
    }

    fn untimed(&mut self) -> &mut Self {
        self.time = None;
        self
    }

    fn infer(&mut self) -> &mut Self {
        self.inferred = true;
        self.untimed()
    }
}

/// Offsets with one fate.
pub(super) fn cell(first: i64, last: i64, label: impl Into<String>, mark: Mark) -> Cell {
    Cell { first, last, label: clipped(label.into()), mark }
}

fn clipped(text: String) -> String {
    match text.char_indices().nth(LABEL_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

impl<'c, 'h> Sketch<'c, 'h> {
    pub(super) fn new(ctx: &'c Context<'h>) -> Self {
        let (lanes, events, periods, logs) = Default::default();
        let has_time = |row| ctx.history.time(row).is_some();
        let is_timed = ctx.history.is_timed() || (0..ctx.history.len()).all(has_time);
        Sketch { ctx, is_timed, lanes, events, periods, logs }
    }

    /// The moment of a row.
    pub(super) fn at(&self, row: usize) -> Moment {
        self.or_row(self.ctx.history.time(row), row)
    }

    /// The moment of something in this row whose time is known more exactly.
    pub(super) fn or_row(&self, time: Option<i64>, row: usize) -> Moment {
        time.filter(|_| self.is_timed).unwrap_or_else(|| row.try_into().unwrap_or(Moment::MAX))
    }

    /// The moment of a link.
    pub(super) fn of(&self, link: &Link) -> Moment {
        self.or_row(link.time, row_of(link).unwrap_or_default())
    }

    pub(super) fn lane(&mut self, name: String, client: bool) -> usize {
        let is_it = |lane: &Lane| lane.name == name && lane.client == client;
        self.lanes.iter().position(is_it).unwrap_or_else(|| {
            self.lanes.push(Lane { name, client, periods: Vec::new() });
            self.lanes.len() - 1
        })
    }

    /// The lane of a topic-partition or of a coordinator.
    pub(super) fn part(&mut self, name: &str) -> usize {
        self.lane(name.to_owned(), false)
    }

    pub(super) fn broker(&mut self, node: i32) -> usize {
        self.lane(format!("broker {node}"), false)
    }

    /// The lane of the client of a row, in this role.
    pub(super) fn client(&mut self, role: &str, row: usize) -> usize {
        self.lane(chain::named(self.ctx, role, row), true)
    }

    /// The lane of the client of a row, in the role that its operation suggests.
    pub(super) fn actor(&mut self, row: usize) -> usize {
        self.lane(chain::who(self.ctx, row), true)
    }

    /// Adds an event. Those of one moment stay in the order in which they were added.
    pub(super) fn add(&mut self, at: Moment, lane: usize, label: impl Into<String>) -> &mut Event {
        let (time, label) = (self.is_timed.then_some(at), label.into());
        self.events.push((at, Event { lane, time, label, ..Event::default() }));
        let last = self.events.len() - 1;
        &mut self.events[last].1
    }

    /// How many events have been added.
    pub(super) fn added(&self) -> usize {
        self.events.len()
    }

    /// The event that was added last.
    pub(super) fn newest(&mut self) -> Option<&mut Event> {
        self.events.last_mut().map(|(_, event)| event)
    }

    pub(super) fn period(
        &mut self,
        lane: usize,
        during: RangeInclusive<Moment>,
        state: State,
        label: impl Into<String>,
    ) {
        self.periods.push((lane, during, state, label.into()));
    }

    /// Whether moments are times.
    pub(super) fn is_timed(&self) -> bool {
        self.is_timed
    }

    /// Adds an excerpt of a log, without the cells that hold no offset.
    pub(super) fn excerpt(&mut self, key: &str, cells: impl IntoIterator<Item = Cell>) {
        let has_offsets = |cell: &Cell| 0 <= cell.first && cell.first <= cell.last;
        let mut cells: Vec<Cell> = cells.into_iter().filter(has_offsets).collect();
        cells.order_by_key(|cell| cell.first);
        if !cells.is_empty() {
            self.logs.push(Excerpt { key: key.to_owned(), cells });
        }
    }

    /// Adds what brokers did and suffered in a chain: on their own lanes, or all on one. A fault is one event, however many it hit.
    pub(super) fn brokers(&mut self, chain: &[Link], on: Option<usize>) {
        let is_one = |a: &Link, b: &Link| a.step == Step::Fault && (a.step, a.op) == (b.step, b.op);
        for links in chain.chunk_by(is_one).filter(|links| is_of_broker(&links[0])) {
            let (link, nodes) = (&links[0], Vec::from_iter(links.iter().filter_map(|l| l.node)));
            let fault = faults::of_link(self.ctx, link);
            let done = fault.map_or_else(|| link.label.clone(), Fault::done);
            let is_whole =
                fault.is_some_and(|f| faults::hit_all(self.ctx, f) && f.nodes.len() == nodes.len());
            let label = match nodes.as_slice() {
                [_] if on.is_none() => done,
                [one] => format!("broker {one} {done}"),
                _ if is_whole => format!("all brokers {done}"),
                many => format!("brokers {} {done}", words::list(many)),
            };
            let mut lanes = match on {
                Some(lane) => vec![lane],
                None => nodes.iter().map(|node| self.broker(*node)).collect(),
            };
            let event = self.add(self.of(link), lanes.remove(0), label);
            event.also = lanes;
            event.mark = match link.step {
                Step::Fault => Mark::Fault,
                Step::Truncated => Mark::Damage,
                _ => Mark::Plain,
            };
        }
    }

    /// Sorts the events, and the lanes: producers and the first client, then the cluster, then the other clients.
    pub(super) fn finish(self) -> Diagram {
        let Sketch { mut lanes, mut events, periods, logs, .. } = self;
        events.order_by_key(|(at, _)| *at);
        let position = |at: Moment| {
            let before = events.partition_point(|(moment, _)| *moment < at);
            2 * before + usize::from(events.get(before).is_some_and(|(moment, _)| *moment == at))
        };
        for (lane, during, state, label) in periods {
            let (from, to) = (position(*during.start()), position(*during.end()));
            if from < to {
                lanes[lane].periods.push(Period { from, to, state, label: clipped(label) });
            }
        }
        let first = events.iter().map(|(_, event)| event.lane).find(|lane| lanes[*lane].client);
        let mut lanes: Vec<(usize, Lane)> = lanes.into_iter().enumerate().collect();
        lanes.order_by_key(|(at, lane)| match lane.client {
            true if Some(*at) == first || lane.name.starts_with(PRODUCER) => 0,
            false if lane.name == PROXY => 1,
            false => 2,
            true => 3,
        });
        let moved = |old: usize| lanes.iter().position(|(at, _)| *at == old).unwrap_or_default();
        let events = events.into_iter().map(|(_, event)| Event {
            lane: moved(event.lane),
            from: event.from.map(moved),
            to: event.to.map(moved),
            also: event.also.iter().copied().map(moved).collect(),
            label: clipped(event.label),
            ..event
        });
        let events = events.collect();
        Diagram { lanes: lanes.into_iter().map(|(_, lane)| lane).collect(), events, logs }
    }
}

/// Whether a link is about a broker alone.
pub(super) fn is_of_broker(link: &Link) -> bool {
    link.node.is_some() && !matches!(link.step, Step::Acknowledged | Step::Read)
}

/// The row that shows a link.
pub(super) fn row_of(link: &Link) -> Option<usize> {
    usize::try_from(link.op?).ok()
}
