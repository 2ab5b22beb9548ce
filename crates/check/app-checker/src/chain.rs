//! The events that led to the damage of one record, as sentences and as a diagram.

use crate::cause::Case;
use crate::entry::Strike;
use crate::trial::{At, Exchange};
use perjury_history::wire::Request;
use perjury_report::finding::diagram::{Diagram, Event, Excerpt, Lane, Mark, Period, State};
use perjury_report::finding::{Link, Step};
use perjury_report::words;
use std::collections::BTreeSet;

/// One event. `process` is absent for what Perjury sees at the end.
struct Told {
    at: At,
    process: Option<u32>,
    step: Step,
    label: String,
    text: String,
    /// For a request, whether it arrived.
    arrived: Option<bool>,
    /// The service that it went to, unless that is Kafka.
    service: Option<String>,
}

/// The chain and the diagram of a case. `end` says what the effects show, and `logs` where the damaged records are.
pub(crate) fn tell(case: &Case<'_>, end: &str, logs: Vec<Excerpt>) -> (Vec<Link>, Diagram) {
    let trial = case.wire.trial;
    let mut all: Vec<Told> =
        requests(case).into_iter().filter_map(|one| request(case, one)).collect();
    all.extend(
        trial.strikes.iter().map(|(at, process, strike)| fault(*at, *process, struck(*strike))),
    );
    let exits = trial.exits.iter().take(1);
    all.extend(
        exits.map(|(at, process, how)| fault(*at, *process, ("ended", &format!("ended ({how})")))),
    );
    all.extend(trial.end.iter().map(|(at, _)| Told {
        at: *at,
        process: None,
        step: Step::Read,
        label: end.to_owned(),
        text: match case.outcome.is_stalled {
            true => format!("The application had not gone back to work by itself: {end}."),
            false => format!("The application worked on and came to rest: {end}."),
        },
        arrived: None,
        service: None,
    }));
    all.sort_by_key(|told| told.at);
    all.dedup_by(|one, other| (one.process, &one.text) == (other.process, &other.text));
    let link = |told: &Told| Link {
        step: told.step,
        time: Some(told.at.1),
        node: None,
        process: None,
        label: told.label.clone(),
        text: told.text.clone(),
        op: told.arrived.map(|_| told.at.0),
        line: None,
    };
    (all.iter().map(link).collect(), diagram(&all, logs))
}

/// The last request of each kind that the struck process sent, the commit that passes the record, and where the work resumed.
fn requests<'t>(case: &Case<'t>) -> Vec<&'t Exchange> {
    let trial = case.wire.trial;
    let Some((struck, process, _)) = trial.strikes.first() else { return Vec::new() };
    let has_ended =
        trial.strikes.iter().any(|(.., one)| matches!(one, Strike::Kill | Strike::Term));
    // One that lives on sends much that has nothing to do with the fault.
    let is_own = |one: &&Exchange| one.process == *process && (has_ended || one.at < *struck);
    let writes = || case.wire.writes().map(|write| write.exchange).filter(is_own);
    let is_end = |one: &&Exchange| matches!(one.request, Request::EndTxn { .. });
    let has_key =
        |one: &&Exchange| one.commits().is_some_and(|o| o.contains_key(&case.record.partition));
    let passing = case.passing_commit().map(|(commit, _)| commit);
    let passing = passing.filter(|commit| commit.process == *process);
    let all = [
        writes().find(|write| write.answer.is_none()).or_else(|| writes().last()),
        passing.or_else(|| case.wire.commits().filter(is_own).filter(has_key).last()),
        trial.exchanges.iter().filter(is_own).rfind(is_end),
        trial
            .exchanges
            .iter()
            .filter(is_own)
            .rfind(|one| one.at < *struck && matches!(one.request, Request::Call { .. })),
        case.resumption().map(|(fetch, _)| fetch),
    ];
    all.into_iter().flatten().collect()
}

fn request(case: &Case<'_>, exchange: &Exchange) -> Option<Told> {
    let key = &case.record.partition;
    let inside = |is_inside: bool| match is_inside {
        true => " in a transaction",
        false if case.wire.trial.transactional_ids(None).next().is_some() => {
            " outside any transaction"
        }
        false => "",
    };
    let (label, did) = match &exchange.request {
        Request::Produce { records, transactional, .. } => {
            let (topic, n) =
                records.iter().find(|(t, _)| case.wire.app.outputs().any(|o| o == *t))?;
            let what = format!("{} to {topic}", words::counted(*n, "record", "records"));
            let how = inside(*transactional);
            (format!("Produce {what}{how}"), format!("sent {what}{how}"))
        }
        Request::Commit { offsets, transactional, .. } => {
            let (offset, how) = (offsets.get(key)?, inside(*transactional));
            (
                format!("commit {offset}{how}"),
                format!("sent a commit of offset {offset} of {key}{how}"),
            )
        }
        Request::EndTxn { commit } => {
            let how = if *commit { "commit" } else { "abort" };
            (format!("EndTxn: {how}"), format!("asked to {how} its transaction"))
        }
        Request::Fetch { offsets } => {
            let offset = offsets.get(key)?;
            (format!("fetch from {offset}"), format!("began to read {key} at offset {offset}"))
        }
        Request::Call { service, .. } => {
            ("call".to_owned(), format!("sent a request to {service}"))
        }
        _ => return None,
    };
    let is_fetch = matches!(exchange.request, Request::Fetch { .. });
    let fate = match exchange.answer {
        _ if is_fetch => "",
        Some((_, true)) if matches!(exchange.request, Request::Call { .. }) => ", which arrived",
        Some((_, true)) => ", which took effect",
        Some((_, false)) => ", and got an error",
        None => ", which never arrived",
    };
    Some(Told {
        at: exchange.at,
        process: Some(exchange.process),
        step: if is_fetch { Step::Restarted } else { Step::Acknowledged },
        label,
        text: format!("Process {} {did}{fate}.", exchange.process),
        arrived: Some(is_fetch || exchange.answer.is_some()),
        service: match &exchange.request {
            Request::Call { service, .. } => Some(service.clone()),
            _ => None,
        },
    })
}

fn struck(strike: Strike) -> (&'static str, &'static str) {
    match strike {
        Strike::Kill => ("killed", "was killed"),
        Strike::Term => ("SIGTERM", "got SIGTERM"),
        Strike::Pause => ("paused", "was paused"),
        Strike::Resume => ("resumed", "went on"),
        Strike::Hold => ("output delayed", "had its output delayed from here on"),
        Strike::Delay => ("request delayed", "had a request delayed"),
        Strike::Refuse => ("retriable error", "was answered with a retriable error"),
        Strike::Cut => ("answer lost", "lost its connection before the answer"),
        Strike::Fail => ("writes fail", "had its writes fail for good from here on"),
        Strike::Outage => ("outage", "was answered with errors from here on"),
        Strike::Down => ("connections closed", "had its connections closed from here on"),
        Strike::Heal => ("failure over", "was served again"),
        Strike::Restart => ("restarted", "idled with work undone, and was restarted"),
        Strike::RemoveMember => {
            ("session ended", "was removed from its group, as by its session timeout")
        }
        Strike::FenceProducer => {
            ("producer fenced", "had its producer fenced, as by its transaction timeout")
        }
    }
}

fn fault(at: At, process: u32, (label, did): (&str, &str)) -> Told {
    let text = format!("Process {process} {did}.");
    Told {
        at,
        process: Some(process),
        step: Step::Fault,
        label: label.into(),
        text,
        arrived: None,
        service: None,
    }
}

fn diagram(all: &[Told], logs: Vec<Excerpt>) -> Diagram {
    let processes: Vec<u32> =
        BTreeSet::from_iter(all.iter().filter_map(|told| told.process)).into_iter().collect();
    let kafka = processes.len();
    let lane = |process: &u32| {
        let is_end = |told: &Told| {
            told.process == Some(*process) && ["killed", "ended"].contains(&told.label.as_str())
        };
        let down = all.iter().position(is_end).map(|at| Period {
            from: 2 * at + 1,
            to: 2 * all.len(),
            state: State::Down,
            label: "dead".into(),
        });
        Lane { name: format!("process {process}"), client: true, periods: Vec::from_iter(down) }
    };
    let service = all.iter().find_map(|told| told.service.as_deref());
    let others = ["Kafka"].into_iter().chain(service).chain(["effects"]).map(|name| Lane {
        name: name.into(),
        client: false,
        periods: Vec::new(),
    });
    let event = |told: &Told| Event {
        lane: processes
            .iter()
            .position(|process| Some(*process) == told.process)
            .unwrap_or(kafka + 1 + usize::from(service.is_some())),
        to: told.arrived.map(|_| kafka + usize::from(told.service.is_some())),
        time: Some(told.at.1),
        label: told.label.clone(),
        mark: match told.step {
            Step::Fault => Mark::Fault,
            Step::Read => Mark::Damage,
            _ => Mark::Plain,
        },
        lost: told.arrived == Some(false),
        ..Event::default()
    };
    let lanes = processes.iter().map(lane).chain(others).collect();
    Diagram { lanes, events: all.iter().map(event).collect(), logs }
}
