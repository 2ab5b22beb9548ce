//! Checks a history event by event. Definite violations are known at once, and a report is available at any time.
//!
//! # Two parts
//! - [`Live`] runs the final check on a window of recent events, and reports the violations that no later event can undo. Its memory
//!   does not grow with the run, so it can check for hours; the history itself goes to disk.
//! - [`Stream`] also keeps the history in columns (about 16 bytes for each polled record) and produces reports: at any time for the events
//!   so far, and at the end the same one as [`check`](crate::check), to the byte.
//!
//! # The window
//! A window is a history without the claim `ended` and, once it has forgotten anything, without `started-empty`. Open invocations, settings,
//! faults and the last operation of each kind stay in it when the events around them are forgotten. From then on a value identifies its
//! record only under the claim `unique-values`.
//!
//! It is checked before it forgets, and when somebody asks: if half of it is new, or if an event did more than continue the logs. Checks of
//! the last kind are rationed, so that an event costs a constant on average however often one asks. A caller that asks often learns of a
//! violation late if such events keep coming, or if offsets and values do not show it: after at most as many events again as the window
//! holds.
//!
//! # What is definite when
//! | at once | only at the end |
//! |---|---|
//! | `inconsistent-offsets`, `duplicate`, `wrong-acknowledged-offset`, `G1a`, `precommitted-read`, `corrupt-record`, `realtime-order`, `nonmonotonic-send`, `int-nonmonotonic-send`, `int-poll-skip`, `int-nonmonotonic-poll`; with assigned consumers (as the header says) `poll-skip`, `nonmonotonic-poll`; until something is forgotten `phantom-read` (which is called `early-read` if the send follows later) | `lost-write` and `lost-tail` (a consumer that lags may still read the record), `torn-transaction`, `truncated-log`, `stale-read`, `resurrected-write`, `unseen`, cycles, everything that is measured in time, coverage |
//!
//! A violation is definite if the events so far prove it, whatever follows. Later events can still reclassify it: if a value turns out to
//! be at several offsets, or at another offset than acknowledged, or to have been sent by several operations, the final report lists that
//! instead of what the order of offsets alone had shown. `phantom-read` and `realtime-order` are left to the final check unless the claim
//! `one-clock` is stated, and skips are if records may be removed.
//!
//! A lost record usually shows up at once as another anomaly: its offset holds something else, or a poll skips it. [`Status::passed_over`]
//! counts acknowledged records that ok reads went past and that are still unread; any that remain at the end are lost.

mod carried;
mod definite;
mod live;
mod tally;
mod window;

pub use live::{Live, LiveOptions, LiveViolation, Status};

use crate::check::check;
use crate::options::Options;
use crate::report::Report;
use perjury_history::{Event, Header, History, HistoryBuilder};

/// Checks a history event by event, and keeps it for full reports.
///
/// ```
/// use perjury_checker::{Options, Stream, check};
/// use perjury_sim::{Defect, generate};
///
/// let defects = vec![Defect::ReuseOffset];
/// let (history, _) = generate(&perjury_sim::Options { defects, ..perjury_sim::Options::seeded(1) });
/// let mut stream = Stream::new(history.header.clone(), Options::default());
/// history.events().for_each(|event| stream.push(&event));
/// assert_eq!(stream.violations_so_far()[0].anomaly, "inconsistent-offsets");
/// assert_eq!(stream.finish(), check(&history, &Options::default()));
/// ```
#[derive(Debug)]
pub struct Stream {
    builder: HistoryBuilder,
    live: Live,
    options: Options,
}

impl Stream {
    /// An empty history with this header.
    pub fn new(header: Header, options: Options) -> Self {
        let live = Live::new(&header, &options, LiveOptions::default());
        Stream { builder: HistoryBuilder::new(header), live, options }
    }

    /// Processes the next event. Its position is its index.
    pub fn push(&mut self, event: &Event) {
        self.live.push(event);
        self.builder.push(event);
    }

    /// The violations that no later event can undo, in the order in which they became definite; at most 256 of them.
    pub fn violations_so_far(&self) -> &[LiveViolation] {
        self.live.violations()
    }

    /// The bounded live check inside it.
    pub fn live(&self) -> &Live {
        &self.live
    }

    /// The report as if the history ended here. It costs a full check of the history so far.
    pub fn report_so_far(&self) -> Report {
        check(self.builder.so_far(), &self.options)
    }

    /// The history so far.
    pub fn history(&self) -> &History {
        self.builder.so_far()
    }

    /// The report on the whole history, the same as that of [`check`](crate::check).
    pub fn finish(self) -> Report {
        check(&self.builder.finish(), &self.options)
    }
}
