//! What was seen of the tested clients besides their own word: their traffic, and the end of their driver.

use super::FaultTimeline;
use perjury_history::recovery::Stall;
use perjury_history::responses::{Call, Defect, InvalidResponse};
use perjury_history::trace::Trace;
use perjury_history::witness::{Difference, Mismatch, Testimony};
use perjury_model::exposure::{Exposure, Risk};
use perjury_model::{Answer, Period};

/// How librdkafka's threads are named, and the threads in which the worker does nothing but call it.
const THREADS_OF_LIBRDKAFKA: [&str; 4] = ["rdk:", "consumer", "producer", "transaction"];

#[derive(Debug, Default)]
pub(crate) struct Witnessed {
    /// Each with its row.
    pub(crate) mismatches: Vec<(usize, Mismatch)>,
    /// The records that were sent again because a broker had refused a retry, likewise.
    pub(crate) refusals: Vec<(usize, Mismatch)>,
    /// The mismatches in topic-partitions about which a broker sent invalid responses. They say nothing against the client.
    pub(crate) misled: Vec<Mismatch>,
    /// Whether any response was checked against the protocol.
    pub(crate) has_checked_responses: bool,
    /// The responses that break the protocol, in the order of their rows.
    pub(crate) invalid_responses: Vec<RecordedResponse>,
    /// The responses that are odd, but do no harm.
    pub(crate) odd_responses: Vec<InvalidResponse>,
    /// Whether every result of the clients was compared with their traffic.
    pub(crate) is_complete: bool,
    pub(crate) crashes: Vec<ClientCrash>,
    pub(crate) freezes: Vec<ClientFreeze>,
    pub(crate) stalls: Vec<EarlyStall>,
    /// The last response to each client that hung in a call of its library.
    pub(crate) hangs: Vec<LastResponse>,
    /// What the run did without, because its cluster lacks it.
    pub(crate) adaptations: Vec<String>,
    pub(crate) traces: Vec<Trace>,
}

#[derive(Debug)]
pub(crate) struct RecordedResponse {
    pub(crate) row: usize,
    pub(crate) response: InvalidResponse,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LastResponse {
    pub(crate) row: usize,
    pub(crate) process: u32,
    pub(crate) call: Call,
}

impl LastResponse {
    pub(crate) fn sentence(&self) -> String {
        let LastResponse { call, process, .. } = self;
        format!("The last response that it had received was {call}, to process {process}.")
    }
}

/// A producer that was stuck for a while before the faults were healed.
#[derive(Debug)]
pub(crate) struct EarlyStall {
    pub(crate) row: usize,
    pub(crate) stall: Stall,
    pub(crate) timeouts_ms: u64,
}

/// A driver that stopped answering.
#[derive(Debug)]
pub(crate) struct ClientFreeze {
    pub(crate) row: usize,
    /// Where it was, the innermost frame first, if it printed that.
    pub(crate) stack: Vec<String>,
    pub(crate) last_response: Option<LastResponse>,
}

/// A stack trace or a signal from inside a library, after which its process ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClientCrash {
    pub(crate) row: usize,
    pub(crate) message: String,
    pub(crate) trace: String,
    /// Whether it is librdkafka in Perjury's own process, and not the library of a driver.
    pub(crate) is_librdkafka: bool,
    /// Whether the driver may have failed to catch the error. A stack of Node.js shows only where an error was made.
    pub(crate) may_be_uncaught: bool,
    pub(crate) last_response: Option<LastResponse>,
}

impl Witnessed {
    pub(super) fn see(&mut self, row: usize, testimony: Option<Testimony>) {
        match testimony {
            Some(Testimony::Mismatch(one)) if one.difference == Difference::Refused => {
                self.refusals.push((row, one))
            }
            Some(Testimony::Mismatch(one)) => self.mismatches.push((row, one)),
            Some(Testimony::Compared { results, missed }) => {
                self.is_complete = results > 0 && missed == 0
            }
            Some(Testimony::ResponsesChecked { responses }) => {
                self.has_checked_responses = responses > 0
            }
            Some(Testimony::InvalidResponse(response)) if response.defect.is_harmless() => {
                self.odd_responses.push(response)
            }
            Some(Testimony::InvalidResponse(response)) => {
                self.invalid_responses.push(RecordedResponse { row, response })
            }
            Some(Testimony::LastResponse { process, call }) => {
                self.hangs.push(LastResponse { row, process, call })
            }
            Some(Testimony::DriverEnded { output }) => self.ended(row, crash(row, &output)),
            Some(Testimony::DriverFroze { output }) => {
                let last_response = self.hangs.pop_if(|last| last.row + 1 == row);
                self.freezes.push(ClientFreeze { row, stack: frozen_at(&output), last_response });
            }
            Some(Testimony::Stalled { stall, timeouts_ms }) => {
                self.stalls.push(EarlyStall { row, stall: *stall, timeouts_ms })
            }
            Some(Testimony::LibraryCrashed { signal, thread }) => {
                self.ended(row, crash_of_librdkafka(row, &signal, &thread))
            }
            Some(Testimony::Adapted { note }) => self.adaptations.push(note),
            Some(Testimony::Trace(one)) => self.traces.push(*one),
            _ => {}
        }
    }

    /// The last response before the end of a process is in the row before it.
    fn ended(&mut self, row: usize, crash: Option<ClientCrash>) {
        let last_response = self.hangs.pop_if(|last| last.row + 1 == row);
        self.crashes.extend(crash.map(|crash| ClientCrash { last_response, ..crash }));
    }

    /// Whether some client received an invalid response.
    pub(crate) fn has_misleading_response(&self) -> bool {
        self.invalid_responses.iter().any(|one| one.response.defect != Defect::Undecodable)
    }

    /// The first invalid response that a client received and that can have led to this mismatch.
    pub(crate) fn misleading(&self, mismatch: &Mismatch) -> Option<&RecordedResponse> {
        self.invalid_responses.iter().find(|RecordedResponse { response, .. }| {
            // The proxy passes on no response that it cannot decode.
            response.defect != Defect::Undecodable
                && response.key.as_ref().is_none_or(|key| *key == mismatch.key)
        })
    }
}

impl FaultTimeline {
    /// Sets aside the responses that a fault explains, and then the mismatches that the other responses explain.
    pub(super) fn judge_responses(&mut self) {
        let mut seen = std::mem::take(&mut self.witnessed);
        seen.invalid_responses.retain(|one| !self.explains(&one.response));
        for (row, mismatch) in std::mem::take(&mut seen.mismatches) {
            match seen.misleading(&mismatch) {
                Some(_) => seen.misled.push(mismatch),
                None => seen.mismatches.push((row, mismatch)),
            }
        }
        self.witnessed = seen;
    }

    fn explains(&self, response: &InvalidResponse) -> bool {
        let key = response.key.as_deref().unwrap_or_default();
        match response.defect {
            // Kafka sends the bytes of its segments as they are, and the checksum does not cover the base offset.
            Defect::DamagedBatch | Defect::DisorderedBatches => {
                let has_damaged = |one: &Exposure| {
                    let fault = one.event.row().and_then(|row| self.model.faults.begun_in(row));
                    fault.is_some_and(|own| {
                        own.nature.leaves_damage && own.start <= Some(response.time)
                    })
                };
                self.model.exposures.of(key).all(Risk::Storage).any(has_damaged)
            }
            // A log that was cut gives out its offsets again. The rules about lost records judge whether it may be.
            Defect::OverlappingOffsets => {
                let topic = key.rsplit_once('-').map_or(key, |(topic, _)| topic);
                let period =
                    Period { from: response.contradicts.unwrap_or(i64::MIN), to: response.time };
                self.deleted.contains_key(topic)
                    || self.recreated.contains(topic)
                    || self.model.exposures.of(key).failover(period) != Answer::RuledOut
            }
            _ => false,
        }
    }
}

fn crash_of_librdkafka(row: usize, signal: &str, thread: &str) -> Option<ClientCrash> {
    let message = format!("{signal} in the thread {thread}");
    THREADS_OF_LIBRDKAFKA.iter().any(|name| thread.starts_with(name)).then(|| ClientCrash {
        row,
        trace: message.clone(),
        message,
        is_librdkafka: true,
        may_be_uncaught: false,
        last_response: None,
    })
}

fn crash(row: usize, output: &[String]) -> Option<ClientCrash> {
    // The lines of a user's own driver are marked as private.
    let lines = Vec::from_iter(output.iter().map(|line| line.trim_matches(['‹', '›']).trim()));
    let first = of_go(&lines).or_else(|| of_node(&lines)).or_else(|| of_python(&lines))?;
    let (message, trace) = (output[first].clone(), output[first..].join("\n"));
    let may_be_uncaught = of_node(&lines).is_some();
    Some(ClientCrash {
        row,
        message,
        trace,
        is_librdkafka: false,
        may_be_uncaught,
        last_response: None,
    })
}

/// The frames that a frozen driver printed last. They follow a line that begins with `Timeout`, as Python's `faulthandler` prints them,
/// which lists the main thread last.
fn frozen_at(output: &[String]) -> Vec<String> {
    let starts_with = |line: &String, word: &str| line.trim_start_matches('‹').starts_with(word);
    let Some(first) = output.iter().rposition(|line| starts_with(line, "Timeout")) else {
        return Vec::new();
    };
    let frames = output[first + 1..].rsplit(|line| starts_with(line, "Thread ")).next();
    frames.into_iter().flatten().map(|line| line.trim().to_owned()).collect()
}

/// The line of a panic in a dependency, whose files have its version in their paths, as in `kafka-go@v0.4.51/read.go`.
fn of_go(lines: &[&str]) -> Option<usize> {
    let first = lines.iter().position(|line| {
        line.starts_with("panic: ") || line.starts_with("fatal error: concurrent")
    })?;
    let is_dependency = |line: &str| {
        line.contains("@v") && line.contains(".go:") && !line.contains("golang.org/toolchain")
    };
    let innermost =
        lines[first + 1..].iter().find(|line| line.starts_with("main.") || is_dependency(line))?;
    is_dependency(innermost).then_some(first)
}

/// That of an exception which passed no frame of the driver, so that it could not have caught it. Node.js begins such output with a caret
/// under the source, and ends it with its own version.
fn of_node(lines: &[&str]) -> Option<usize> {
    lines.last().filter(|line| line.starts_with("Node.js v"))?;
    let first = lines.iter().rposition(|line| line.starts_with('^'))? + 1;
    let mut frames = lines[first..]
        .iter()
        .filter(|line| line.starts_with("at ") && line.contains('/') && !line.contains("node:"))
        .peekable();
    (frames.peek().is_some() && frames.all(|line| line.contains("/node_modules/"))).then_some(first)
}

/// That of a fatal signal in a package, as `faulthandler` prints it. An exception ends Python only by way of the driver.
fn of_python(lines: &[&str]) -> Option<usize> {
    let first = lines.iter().position(|line| line.starts_with("Fatal Python error"))?;
    let mut current = lines[first..].iter().skip_while(|line| !line.starts_with("Current thread"));
    current.nth(1)?.contains("-packages/").then_some(first)
}
