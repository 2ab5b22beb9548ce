//! # What it is
//! Once all faults were healed, a producer, a consumer, a group, a replica, the controller quorum or the final read made no progress.
//!
//! # How it is found
//! From the row that ends the recovery of a run: one case for each task that `perjury_model::recovery::stalls` leaves no doubt about. Each kind of task has
//! its own anomaly, so that a known one hides no other.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use crate::sentences::stalls::{control_in_words, requests_in_words, stall_sentence};
use perjury_model::logs::scope::Basis;
use perjury_model::recovery::stalls::{Stalled, refusal, stalls};
use perjury_model::values::recovery::Task;
use perjury_report::catalogue::recovery::{
    STUCK_CONSUMER, STUCK_GROUP, STUCK_PRODUCER, STUCK_QUORUM, STUCK_REPLICA, UNREADABLE_LOG,
};
use perjury_report::words;

pub(crate) const PRODUCER: Rule = Rule {
    entry: &STUCK_PRODUCER,
    detect: of_producers,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

pub(crate) const CONSUMER: Rule = Rule { entry: &STUCK_CONSUMER, detect: of_consumers, ..PRODUCER };
pub(crate) const GROUP: Rule = Rule { entry: &STUCK_GROUP, detect: of_groups, ..PRODUCER };
pub(crate) const REPLICA: Rule = Rule { entry: &STUCK_REPLICA, detect: of_replicas, ..PRODUCER };
pub(crate) const QUORUM: Rule = Rule { entry: &STUCK_QUORUM, detect: of_quorum, ..PRODUCER };
pub(crate) const LOG: Rule = Rule { entry: &UNREADABLE_LOG, detect: of_logs, ..PRODUCER };

fn of_logs<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::ReadBack])
}

fn of_producers<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::Write, Task::Transaction])
}

fn of_consumers<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::Read])
}

fn of_groups<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::Group])
}

fn of_quorum<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::Quorum])
}

fn of_replicas<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    detect(ctx, &[Task::Replicate])
}

fn detect<'c>(ctx: &'c Context<'c>, tasks: &[Task]) -> Cases<'c> {
    let mut tally = Tally::new();
    for one in stalls(ctx).filter(|one| tasks.contains(&one.stall.task) && one.doubt.is_none()) {
        tally.add(Case::new(one.row, None, &[one.row]), one);
    }
    tally.told(move |one| describe(ctx, one), move |one, _| sentence(ctx, one))
}

fn describe<'c>(ctx: &'c Context<'c>, one: Stalled<'c>) -> Description {
    let place = match &one.stall.keys[..] {
        [only] => Description::of_partition(only, one.stall.offsets.get(only).copied()),
        _ => Description::default(),
    };
    place.breach(one.row).lasting(one.ns).logged(one.lasting_error(ctx))
}

fn sentence<'c>(ctx: &'c Context<'c>, one: Stalled<'c>) -> String {
    let stall = one.stall;
    let errors = Vec::from_iter(
        stall
            .errors
            .iter()
            .map(|(code, count)| format!("{} ended in {code}", words::count(*count))),
    );
    let tries = words::counted(stall.tries, "attempt", "attempts");
    let attempts = match refusal(stall) {
        Some(code) => Some(format!("All {tries} ended in {code}.")),
        None => {
            (!errors.is_empty()).then(|| format!("Of {tries}, {}.", words::list_some(&errors, 3)))
        }
    };
    let reader = (stall.control_reads > 0).then(|| {
        let part = if stall.task == Task::ReadBack { "the end of the topic" } else { "the topic" };
        format!(
            "Meanwhile Perjury's own consumer read from {part} {}.",
            words::counted(stall.control_reads, "time", "times")
        )
    });
    let new_client = stall.new_client_works.map(|works| {
        if works { "A new client worked." } else { "A new client was stuck too." }.to_owned()
    });
    let error = one.lasting_error(ctx);
    let logged = error.map(|error| format!("Brokers kept logging {error}."));
    let control = control_in_words(stall).or(reader);
    let sentences = [
        Some(stall_sentence(ctx, &one)),
        attempts,
        requests_in_words(stall),
        control,
        new_client,
        logged,
    ];
    Vec::from_iter(sentences.into_iter().flatten()).join(" ")
}
