//! Why a trial could not come to its end, in words for the application's author and with its own output.

use crate::fixture::Fixture;
use crate::plan::pairs;
use crate::trouble::{Trouble, harness, trouble};
use perjury_app_checker::{Counts, Input, Stall};
use perjury_history::wire::{Api, Request, topic_of};
use perjury_report::words;
use perjury_secrets::Private;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a process may idle before its first connection.
const CONNECTING: Duration = Duration::from_secs(6);
const LINES: usize = 4;
const LINE_CHARS: usize = 200;

fn last_output(fixture: &Fixture<'_>) -> Option<String> {
    // A stack trace of Java or Go ends in indented frames, which say less than the line above them.
    let mut lines = fixture.output.ring().tail(200);
    lines.retain(|line| !line.trim().is_empty() && !line.starts_with('\t'));
    let last = lines[lines.len().saturating_sub(LINES)..].iter();
    let last: Vec<String> =
        last.map(|line| line.trim().chars().take(LINE_CHARS).collect()).collect();
    let text = perjury_secrets::Secrets::new().text(&last.join(" | ")).into_owned();
    (!last.is_empty()).then(|| Private::quote(&text))
}

fn with_output(fixture: &Fixture<'_>, code: &str, message: &str) -> Trouble {
    match last_output(fixture) {
        None => trouble(code, &format!("{message} It printed nothing.")),
        Some(output) => trouble(code, &format!("{message} Its last output: {output}")),
    }
}

/// That the application has not worked for so long, if a fault came before.
pub(crate) fn stall(
    fixture: &Fixture<'_>,
    lasted: Duration,
    exit: Option<&str>,
) -> Option<Box<Stall>> {
    let (log, got) = (fixture.log.lock(), Counts::of(&fixture.reader.effects()));
    // Of a state without commits, nothing tells which records it has.
    let is_known = !fixture.cx.plan.effects.is_empty() || log.last_commit.is_some();
    let waits = |one: &&Input| is_known && got.total(one.id) == 0 && !log.is_committed(one);
    log.trial.is_reached().then(|| {
        Box::new(Stall {
            ms: u64::try_from(lasted.as_millis()).unwrap_or(u64::MAX),
            waiting: log.trial.inputs.iter().filter(waits).count() as u64,
            exit: exit.map(str::to_owned),
            output: last_output(fixture),
        })
    })
}

pub(crate) fn exited(fixture: &Fixture<'_>, how: &str) -> Trouble {
    let (has_read, is_reached) = {
        let trial = &fixture.log.lock().trial;
        let has_connected = fixture.cx.partitions.is_empty() || trial.requests().next().is_some();
        (fixture.fed > 0 && has_connected, trial.is_reached())
    };
    let message = match (is_reached, has_read) {
        (true, _) => format!("The application ended ({how}) each time that it was started again."),
        (false, false) => format!(
            "The application ended ({how}) before it read its input. It must run in the foreground."
        ),
        (false, true) => format!(
            "The application ended ({how}) without any fault. If it cannot parse its input, give --value or --schema."
        ),
    };
    with_output(fixture, "application-exited", &message)
}

pub(crate) fn endless(fixture: &Fixture<'_>) -> Trouble {
    with_output(
        fixture,
        "endless-effects",
        "The application loops: its results keep changing, although it gets no further in its input. Check that it commits the offset of the \
         next record, and that --state shows no clock.",
    )
}

/// Why the application has not begun, if it has had its time.
pub(crate) fn of_start(fixture: &Fixture<'_>) -> Option<Trouble> {
    if fixture.log.lock().trial.is_reached() {
        return None;
    }
    let is_rehearsal = fixture.log.lock().trial.point.is_none();
    if let Some(trouble) = of_feed(fixture)
        .filter(|_| (is_rehearsal || fixture.fed == 0) && fixture.quiet() >= fixture.patience)
    {
        return Some(trouble);
    }
    let is_connected = fixture.processes.iter().any(|process| process.tap.seen.lock().is_connected);
    let limit = if is_connected {
        fixture.patience
    } else {
        fixture.cx.plan.patience().unwrap_or(CONNECTING)
    };
    (fixture.feeder.ordered == 0 && fixture.quiet() >= limit).then(|| not_ready(fixture))
}

fn of_feed(fixture: &Fixture<'_>) -> Option<Trouble> {
    let why = fixture.feeder.status().failure?;
    Some(match fixture.cx.plan.feed {
        Some(_) => with_output(
            fixture,
            "feed-failed",
            &format!("The command of --feed keeps failing. It ended with {why}."),
        ),
        None => harness(why),
    })
}

/// What shows at once that a rehearsal is in vain: a service that is not there, or a request that is not served.
pub(crate) fn of_connections(fixture: &Fixture<'_>) -> Option<Trouble> {
    let log = fixture.log.lock();
    if log.trial.point.is_some() {
        return None;
    }
    if let Some((name, why)) =
        fixture.processes.iter().find_map(|process| process.tap.seen.lock().unreachable.clone())
    {
        return Some(trouble(
            "downstream-unreachable",
            &format!(
                "The service {name} cannot be reached. Check its address in --downstream: {}.",
                Private::quote(&why)
            ),
        ));
    }
    let why = log.trial.requests().find_map(|request| match request {
        Request::Unreadable { why } => Some(why),
        _ => None,
    })?;
    let message = format!(
        "A request of the application was refused or not understood, {why}. If its client is too old for Kafka 4, test it against an older broker with `--cluster kafka --cluster-version 3.9.1`."
    );
    Some(trouble("request-not-understood", &message))
}

/// A service that got no call would be spared every fault.
pub(crate) fn of_services(fixture: &Fixture<'_>) -> Option<Trouble> {
    let is_unused = |name: &&str| {
        let (log, api) = (fixture.log.lock(), Api::Call((*name).to_owned()));
        !log.steps.contains_key(&api) && !log.early_calls.contains_key(&api)
    };
    let name = pairs(&fixture.cx.plan.downstream).into_keys().find(is_unused)?;
    Some(trouble(
        "downstream-unused",
        &format!(
            "The application did its work without calling {name}. It must use the address in {{{name}}}."
        ),
    ))
}

/// The beginning of a result, in quotes and without secrets.
pub(crate) fn quoted(result: &[u8]) -> String {
    let text = perjury_cluster::inherited().mask(&String::from_utf8_lossy(result));
    let beginning: String =
        perjury_secrets::Secrets::new().text(&text).chars().take(LINE_CHARS).collect();
    Private::quote(&format!("{beginning:?}"))
}

pub(crate) fn not_ready(fixture: &Fixture<'_>) -> Trouble {
    if let Some(trouble) = of_feed(fixture) {
        return trouble;
    }
    let seconds = fixture.quiet().as_secs();
    if fixture.processes.iter().any(|process| !process.tap.seen.lock().is_connected) {
        let message = format!(
            "The application did not connect, and idled for {seconds} s. It must use the address in KAFKA_BOOTSTRAP_SERVERS or \
             {{bootstrap}}, without TLS; for a fixed one on localhost, give --port. If it starts slowly, raise --patience."
        );
        return with_output(fixture, "application-not-connected", &message);
    }
    let unread = fixture.unread();
    let fetched =
        fixture.processes.iter().flat_map(|process| process.tap.seen.lock().fetched.clone());
    let fetched = Vec::from_iter(fetched.collect::<BTreeSet<String>>());
    let hint = match &fetched[..] {
        [] => "Check the topics of --input. If it only produces, give --feed in their place."
            .to_owned(),
        _ if unread.iter().all(|key| fetched.iter().any(|one| topic_of(one) == topic_of(key))) => {
            format!("It reads only {}: check --partitions.", words::list_some(&fetched, 4))
        }
        _ => format!("It reads {}: check --input.", words::list_some(&fetched, 4)),
    };
    let message = match &unread[..] {
        [] => format!("An instance of the application got no assignment within {seconds} s."),
        _ => format!(
            "The application did not read {} within {seconds} s. {hint}",
            words::list_some(&unread, 4)
        ),
    };
    with_output(fixture, "application-not-reading", &message)
}

/// Why the effects cannot be matched to their input, if they cannot.
pub(crate) fn of_effects(fixture: &Fixture<'_>) -> Option<Trouble> {
    let odd = &fixture.reader.oddities;
    if let Some(why) = odd.failures.values().next() {
        return Some(with_output(
            fixture,
            "effects-unreadable",
            &format!("The effects cannot be read. {why}."),
        ));
    }
    let message = format!(
        "An effect has the ids of several records. Say with --pattern which is its own: {}",
        odd.ambiguous.as_ref()?.quoted()
    );
    Some(trouble("effects-ambiguous", &message))
}

pub(crate) fn no_effects(fixture: &Fixture<'_>) -> Trouble {
    let odd = &fixture.reader.oddities;
    let written: BTreeSet<String> = {
        let log = fixture.log.lock();
        let topics = log.trial.requests().filter_map(|request| match request {
            Request::Produce { records, .. } => Some(records.keys().cloned()),
            _ => None,
        });
        topics.flatten().collect()
    };
    let hint = match &odd.without_id {
        _ if odd.earlier > 0 => {
            format!("{} were there before it started: clear them with --reset.", odd.earlier)
        }
        Some(_) if odd.is_binary => {
            "Its effects are not text: give their schema with --schema.".to_owned()
        }
        Some(example) => format!(
            "An effect must contain the id of its input, such as {}, but one is {}. For sums and tables, give --state in place of --effects.",
            crate::ids::FIRST_ID,
            example.quoted()
        ),
        None if written.is_empty()
            && fixture.cx.plan.input.len() > 1
            && !fixture.cx.plan.joined =>
        {
            "If it joins its topics, give --joined. Otherwise check --effects and --value."
                .to_owned()
        }
        None if written.is_empty() => {
            "Check --effects and --value. If its effects come late, raise --patience.".to_owned()
        }
        None => format!(
            "It wrote to {}: check --effects.",
            words::list_some(&Vec::from_iter(written), 4)
        ),
    };
    let message = format!("The application got its input, but no effect of it was found. {hint}");
    of_effects(fixture).unwrap_or_else(|| with_output(fixture, "no-effects", &message))
}

pub(crate) fn stuck(fixture: &Fixture<'_>, has_caught_up: bool) -> Trouble {
    let why = if has_caught_up { "" } else { " A transaction is still open in its output." };
    let message = format!(
        "The application is stuck: it did not finish its input, and idled for {} s.{why} If it is only slow, raise --patience.",
        fixture.quiet().as_secs()
    );
    of_effects(fixture).unwrap_or_else(|| with_output(fixture, "application-stuck", &message))
}
