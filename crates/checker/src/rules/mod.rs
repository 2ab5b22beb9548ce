//! The rules: one file for each anomaly. A rule takes the facts of a history and returns the cases of its anomaly. It neither
//! names them nor decides whether they are violations.
//!
//! In a check in stages, a rule sees the rows that `stages/project.rs` gives its shard, and learns of others by `observations/pool.rs`.
//!
//! Each file defines what a case is and how cases are found. The texts for users are in the catalogue.

mod aborted_skips;
mod availability;
mod commit_regression;
mod corrupt_record;
pub(crate) mod cycles;
mod deleted_record_read;
mod diverged_replicas;
mod double_ownership;
mod duplicate;
mod duplicate_sequence;
mod early_read;
mod exactly_once_violation;
mod g1a;
mod gaps;
mod hanging_transaction;
mod hidden_reads;
mod inconsistent_offsets;
mod int_nonmonotonic_poll;
mod int_nonmonotonic_send;
mod int_poll_skip;
mod int_send_skip;
mod jumps;
mod lost_head;
mod lost_last_value;
mod lost_tail;
mod lost_write;
mod misplaced_commit;
mod missing_outputs;
mod nonmonotonic_log;
mod nonmonotonic_poll;
mod nonmonotonic_send;
pub(crate) mod observe;
mod offset_regression;
mod phantom_commit;
mod phantom_read;
mod poll_skip;
mod precommitted_read;
mod realtime_order;
mod redelivery_outside_window;
mod resurrected_write;
mod seeks;
mod shares;
mod skipped_past_commit;
mod skipped_record;
mod stale_read;
mod starved_partition;
mod torn_transaction;
mod truncated_log;
mod unassigned_read;
mod unseen;
mod wrong_acknowledged_offset;
mod wrong_offset_for_time;
mod zombie_commit;
mod zombie_write;

pub(crate) use availability::stuck_limit;
pub(crate) use starved_partition::delivery_limit;

use crate::catalogue::{
    Entry, availability as progress, durability, files, groups, log, order, transactions,
};
use crate::facts::Context;
use crate::facts::excuse::{Excuse, Ruling};
use crate::facts::questions::Question;
use crate::facts::tally::Open;
use crate::facts::tally::{Rank, Spots, Standing, Tally};
use crate::observations::{Message, Renumber};
use crate::par;
use crate::report::Example;
use serde::{Deserialize, Serialize};

/// A case that a report may list.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub(crate) rank: Rank,
    pub(crate) example: Example,
    /// Why it is no violation. A sound case has none.
    pub(crate) excuse: Option<Ruling>,
}

impl Listed {
    /// Gives it an excuse, and the standing that goes with that.
    pub(crate) fn excuse(&mut self, ruling: Ruling) {
        self.rank.standing = Standing::excused(ruling.need);
        self.excuse = Some(ruling);
    }
}

/// What a rule found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Found {
    /// All cases.
    pub(crate) count: u64,
    /// The cases that no legal behaviour explains: only these can be violations of the Kafka contract.
    pub(crate) sound: u64,
    /// The cases that only something that the history does not say explains: they make the verdict unknown.
    pub(crate) open: Open,
    /// Where all cases are.
    pub(crate) spots: Spots,
    /// The most informative cases first.
    pub(crate) cases: Vec<Listed>,
    /// Whether a sound case is one of a record that somebody had read: it must stay, whatever its acknowledgement promised.
    pub(crate) was_read: bool,
}

impl Found {
    /// Converts a tally, with `example` describing each case.
    pub(crate) fn of<T>(mut tally: Tally<T>, mut example: impl FnMut(T) -> Example) -> Self {
        let (count, sound, spots) = (tally.count, tally.sound, std::mem::take(&mut tally.spots));
        let open = std::mem::take(&mut tally.open);
        let cases = tally.ranked().into_iter();
        let cases = cases.map(|(rank, excuse, case)| Listed {
            rank,
            example: example(case),
            excuse: excuse.map(Excuse::ruling),
        });
        Found { count, sound, open, spots, cases: cases.collect(), was_read: false }
    }

    /// These and then cases of another kind, with at most `max` examples. Those that no legal behaviour explains come first.
    fn and(mut self, other: Found, max: usize) -> Self {
        self.cases.iter_mut().for_each(|case| case.rank.weight -= 1);
        self.merge(other, max)
    }

    /// These and the cases of another shard, with at most `max` examples.
    pub(crate) fn merge(mut self, other: Found, max: usize) -> Self {
        self.count += other.count;
        self.sound += other.sound;
        self.open.merge(&other.open);
        self.spots.merge(other.spots);
        self.was_read |= other.was_read;
        self.cases.extend(other.cases);
        self.cases.sort_by_key(|case| case.rank);
        self.cases.truncate(max.max(1));
        self
    }

    /// How many of the examples are cases that no legal behaviour explains. They come first.
    pub(crate) fn sound_examples(&self) -> usize {
        usize::try_from(self.sound).unwrap_or(usize::MAX).min(self.cases.len())
    }
}

impl Message for Found {
    fn renumber(&mut self, with: Renumber<'_>) {
        for case in &mut self.cases {
            case.rank.renumber(with);
            case.example.renumber(with);
        }
    }
}

/// The rules that the options ask for.
pub(crate) fn asked_rules(ctx: &Context<'_>) -> impl Iterator<Item = (&'static Entry, Rule)> {
    RULES
        .into_iter()
        .filter(|(entry, _)| ctx.history.can_show(entry) && ctx.options.rules.looks_for(entry.name))
}

/// What each of them finds, or the message of its panic.
pub(crate) const FOUND: Question<(), Vec<Result<Found, String>>> =
    Question::new("found", |ctx, ()| {
        let rules: Vec<_> = asked_rules(ctx).collect();
        par::map(rules.len(), ctx.options.threads, |at| par::attempt(|| rules[at].1(ctx)))
    });

/// Finds the cases of one anomaly.
pub(crate) type Rule = fn(&Context<'_>) -> Found;

/// Every anomaly of Kafka histories with its rule, except cycles, which one search finds together ([`cycles::search`]).
pub(crate) const RULES: [(&Entry, Rule); 51] = [
    (&durability::LOST_WRITE, lost_write::run),
    (&durability::LOST_TAIL, lost_tail::run),
    (&durability::LOST_HEAD, lost_head::run),
    (&durability::LOST_LAST_VALUE, lost_last_value::run),
    (&log::INCONSISTENT_OFFSETS, inconsistent_offsets::run),
    (&durability::TRUNCATED_LOG, truncated_log::run),
    (&transactions::TORN_TRANSACTION, torn_transaction::run),
    (&transactions::G1A, g1a::run),
    (&transactions::ZOMBIE_WRITE, zombie_write::run),
    (&transactions::EXACTLY_ONCE_VIOLATION, exactly_once_violation::run),
    (&log::PHANTOM_READ, phantom_read::run),
    (&log::CORRUPT_RECORD, corrupt_record::run),
    (&durability::RESURRECTED_WRITE, resurrected_write::run),
    (&durability::DELETED_RECORD_READ, deleted_record_read::run),
    (&log::DUPLICATE, duplicate::run),
    (&log::WRONG_ACKNOWLEDGED_OFFSET, wrong_acknowledged_offset::run),
    (&log::EARLY_READ, early_read::run),
    (&log::STALE_READ, stale_read::run),
    (&log::REALTIME_ORDER, realtime_order::run),
    (&log::OFFSET_REGRESSION, offset_regression::run),
    (&groups::DOUBLE_OWNERSHIP, double_ownership::run),
    (&groups::ZOMBIE_COMMIT, zombie_commit::run),
    (&groups::SKIPPED_PAST_COMMIT, skipped_past_commit::run),
    (&groups::COMMIT_REGRESSION, commit_regression::run),
    (&groups::PHANTOM_COMMIT, phantom_commit::run),
    (&groups::REDELIVERY_OUTSIDE_WINDOW, redelivery_outside_window::run),
    (&groups::MISPLACED_COMMIT, misplaced_commit::run),
    (&groups::UNASSIGNED_READ, unassigned_read::run),
    (&transactions::PRECOMMITTED_READ, precommitted_read::run),
    (&order::NONMONOTONIC_POLL, nonmonotonic_poll::run),
    (&order::INT_NONMONOTONIC_POLL, int_nonmonotonic_poll::run),
    (&order::POLL_SKIP, poll_skip::run),
    (&order::INT_POLL_SKIP, int_poll_skip::run),
    (&order::NONMONOTONIC_SEND, nonmonotonic_send::run),
    (&order::INT_NONMONOTONIC_SEND, int_nonmonotonic_send::run),
    (&log::WRONG_OFFSET_FOR_TIME, wrong_offset_for_time::run),
    (&durability::UNSEEN, unseen::run),
    (&transactions::HANGING_TRANSACTION, hanging_transaction::run),
    (&progress::NEVER_RECOVERED, availability::recovery),
    (&progress::STUCK_CLIENT, availability::stuck),
    (&progress::STARVED_PARTITION, starved_partition::run),
    (&progress::AVAILABILITY_GAP, availability::gap),
    (&progress::SLOW_ELECTION, availability::election),
    (&order::INT_SEND_SKIP, int_send_skip::run),
    (&files::DIVERGED_REPLICAS, diverged_replicas::run),
    (&files::NONMONOTONIC_LOG, nonmonotonic_log::run),
    (&files::DUPLICATE_SEQUENCE, duplicate_sequence::run),
    (&files::CONTROL_RECORD_READ, hidden_reads::of_markers),
    (&files::SKIPPED_RECORD, skipped_record::run),
    (&files::NONMONOTONIC_SHARE_POLL, shares::steps_back),
    (&files::REDELIVERY_AFTER_ACKNOWLEDGEMENT, shares::redeliveries),
];

/// " for group payments", or nothing for a group without a name.
fn of_group(group: &str) -> String {
    if group.is_empty() { String::new() } else { format!(" for group {group}") }
}
