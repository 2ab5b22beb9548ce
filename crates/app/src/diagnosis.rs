//! Why a trial could not come to its end, in words for the application's author and with its own output.

use crate::plan::pairs;
use crate::stage::Stage;
use perjury_history::wire::{Api, Request, topic_of};
use perjury_report::words;
use perjury_secrets::Private;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

pub(crate) use perjury_report::report::ReasonDetail as Trouble;

/// How long a process may idle before its first connection.
const CONNECTING: Duration = Duration::from_secs(6);
const LINES: usize = 4;
const LINE_CHARS: usize = 200;

fn trouble(code: &str, message: &str) -> Trouble {
    Trouble {
        code: code.into(),
        message: perjury_secrets::Secrets::new().text(message).into_owned(),
    }
}

fn with_output(stage: &Stage<'_>, code: &str, message: &str) -> Trouble {
    // A stack trace of Java or Go ends in indented frames, which say less than the line above them.
    let mut lines = stage.output.ring().tail(200);
    lines.retain(|line| !line.trim().is_empty() && !line.starts_with('\t'));
    let last = lines[lines.len().saturating_sub(LINES)..].iter();
    let last: Vec<String> =
        last.map(|line| line.trim().chars().take(LINE_CHARS).collect()).collect();
    match last.is_empty() {
        true => trouble(code, &format!("{message} It printed nothing.")),
        false => trouble(
            code,
            &format!("{message} Its last output: {}", Private::quote(&last.join(" | "))),
        ),
    }
}

/// A failure that is Perjury's own.
pub(crate) fn harness(error: impl Display) -> Trouble {
    // It may name a file or a template.
    let error = Private::quote(&error.to_string());
    trouble("client-error", &format!("Perjury could not conduct a trial. The reason: {error}."))
}

pub(crate) fn interrupted() -> Trouble {
    trouble("interrupted", "The trials were interrupted.")
}

pub(crate) fn reset_failed(why: &str) -> Trouble {
    trouble("reset-failed", &format!("The command of --reset failed. It ended with {why}"))
}

pub(crate) fn exited(stage: &Stage<'_>, how: &str) -> Trouble {
    let message = match (stage.fed, stage.board.lock().trial.point.is_some()) {
        (0, _) => format!(
            "The application ended ({how}) before it read its input. It must keep running in the foreground."
        ),
        (_, false) => format!(
            "The application ended ({how}) without any fault. If it cannot parse its input, give --value or --schema."
        ),
        (_, true) => format!("The application ended ({how}) each time that it was started again."),
    };
    with_output(stage, "application-exited", &message)
}

pub(crate) fn endless(stage: &Stage<'_>) -> Trouble {
    with_output(
        stage,
        "endless-effects",
        "The application loops: its results keep changing, although it gets no further in its input. Check that it commits the offset of the \
         next record, and that --state shows no clock.",
    )
}

/// Why the application has not begun, if it has had its time.
pub(crate) fn of_start(stage: &Stage<'_>) -> Option<Trouble> {
    let is_rehearsal = stage.board.lock().trial.point.is_none();
    if let Some(trouble) = of_feed(stage)
        .filter(|_| (is_rehearsal || stage.fed == 0) && stage.quiet() >= stage.patience)
    {
        return Some(trouble);
    }
    let is_connected = stage.lives.iter().any(|life| life.watch.seen.lock().is_connected);
    let limit =
        if is_connected { stage.patience } else { stage.cx.plan.patience().unwrap_or(CONNECTING) };
    (stage.feeder.ordered == 0 && stage.quiet() >= limit).then(|| not_ready(stage))
}

fn of_feed(stage: &Stage<'_>) -> Option<Trouble> {
    let why = stage.feeder.status().failure?;
    Some(match stage.cx.plan.feed {
        Some(_) => with_output(
            stage,
            "feed-failed",
            &format!("The command of --feed keeps failing. It ended with {why}."),
        ),
        None => harness(why),
    })
}

/// What shows at once that a rehearsal is in vain: a service that is not there, or a request that is not served.
pub(crate) fn of_connections(stage: &Stage<'_>) -> Option<Trouble> {
    let board = stage.board.lock();
    if board.trial.point.is_some() {
        return None;
    }
    if let Some((name, why)) =
        stage.lives.iter().find_map(|life| life.watch.seen.lock().unreachable.clone())
    {
        return Some(trouble(
            "downstream-unreachable",
            &format!(
                "The service {name} cannot be reached. Check its address in --downstream: {}.",
                Private::quote(&why)
            ),
        ));
    }
    let why = board.trial.requests().find_map(|request| match request {
        Request::Unreadable { why } => Some(why),
        _ => None,
    })?;
    let message = format!(
        "A request of the application was refused or not understood, {why}. Use a client that works with Kafka 4, or set its protocol version to 2.1 or later."
    );
    Some(trouble("request-not-understood", &message))
}

/// A service that got no call would be spared every fault.
pub(crate) fn of_services(stage: &Stage<'_>) -> Option<Trouble> {
    let is_unused =
        |name: &&str| !stage.board.lock().steps.contains_key(&Api::Call((*name).to_owned()));
    let name = pairs(&stage.cx.plan.downstream).into_keys().find(is_unused)?;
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

pub(crate) fn not_ready(stage: &Stage<'_>) -> Trouble {
    if let Some(trouble) = of_feed(stage) {
        return trouble;
    }
    let seconds = stage.quiet().as_secs();
    if stage.lives.iter().any(|life| !life.watch.seen.lock().is_connected) {
        let message = format!(
            "The application did not connect, and idled for {seconds} s. It must use the address in KAFKA_BOOTSTRAP_SERVERS or \
             {{bootstrap}}, without TLS; for a fixed one on localhost, give --port. If it starts slowly, raise --patience."
        );
        return with_output(stage, "application-not-connected", &message);
    }
    let unread = stage.unread();
    let fetched = stage.lives.iter().flat_map(|life| life.watch.seen.lock().fetched.clone());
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
    with_output(stage, "application-not-reading", &message)
}

/// Why the effects cannot be matched to their input, if they cannot.
pub(crate) fn of_effects(stage: &Stage<'_>) -> Option<Trouble> {
    let odd = &stage.reader.oddities;
    if let Some(why) = odd.failures.values().next() {
        return Some(with_output(
            stage,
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

pub(crate) fn no_effects(stage: &Stage<'_>) -> Trouble {
    let odd = &stage.reader.oddities;
    let written: BTreeSet<String> = {
        let board = stage.board.lock();
        let topics = board.trial.requests().filter_map(|request| match request {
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
            "Its effects are not text: give their Avro or Protobuf schema with --schema.".to_owned()
        }
        Some(example) => format!(
            "An effect must contain the id of its input, such as {}, but one is {}. For sums and tables, give --state in place of --effects.",
            crate::ids::FIRST_ID,
            example.quoted()
        ),
        None if written.is_empty() && stage.cx.plan.input.len() > 1 && !stage.cx.plan.joined => {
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
    of_effects(stage).unwrap_or_else(|| with_output(stage, "no-effects", &message))
}

pub(crate) fn stuck(stage: &Stage<'_>, has_caught_up: bool) -> Trouble {
    let why = if has_caught_up { "" } else { " A transaction is still open in its output." };
    let message = format!(
        "The application is stuck: it did not finish its input, and idled for {} s.{why} If it is only slow, raise --patience.",
        stage.quiet().as_secs()
    );
    of_effects(stage).unwrap_or_else(|| with_output(stage, "application-stuck", &message))
}
