//! What was seen of the tested clients besides their own word: their traffic, and the end of their driver.

use perjury_history::recovery::Stall;
use perjury_history::responses::{Call, Defect, InvalidResponse};
use perjury_history::trace::Trace;
use perjury_history::witness::{Difference, Mismatch, Testimony};

/// How librdkafka's threads are named, and the threads in which the worker does nothing but call it.
const THREADS_OF_LIBRDKAFKA: [&str; 4] = ["rdk:", "consumer", "producer", "transaction"];

/// What was seen of the tested clients besides their own results.
#[derive(Debug, Default)]
pub struct Witnessed {
    /// Each with its row.
    pub mismatches: Vec<(usize, Mismatch)>,
    /// The records that were sent again because a broker had refused a retry, likewise.
    pub refusals: Vec<(usize, Mismatch)>,
    /// The mismatches in topic-partitions about which a broker sent invalid responses. They say nothing against the client.
    pub misled: Vec<Mismatch>,
    /// How many responses were checked against the protocol.
    pub checked_responses: u64,
    /// The responses that break the protocol, in the order of their rows.
    pub invalid_responses: Vec<RecordedResponse>,
    /// The responses that are odd, but do no harm.
    pub odd_responses: Vec<InvalidResponse>,
    /// Whether every result of the clients was compared with their traffic.
    pub is_complete: bool,
    /// The crashes inside their library.
    pub crashes: Vec<ClientCrash>,
    /// The drivers that stopped answering.
    pub freezes: Vec<ClientFreeze>,
    /// The producers that were stuck before the faults were healed.
    pub stalls: Vec<EarlyStall>,
    /// The last response to each client that hung in a call of its library.
    pub hangs: Vec<LastResponse>,
    /// What the run did without, because its cluster lacks it.
    pub adaptations: Vec<String>,
    /// The requests and stored batches around cases.
    pub traces: Vec<Trace>,
}

/// A response that breaks the protocol.
#[derive(Debug)]
pub struct RecordedResponse {
    /// The row that records it.
    pub row: usize,
    /// What is wrong with it.
    pub response: InvalidResponse,
}

/// The last response that a client received before it hung or ended.
#[derive(Debug, PartialEq, Eq)]
pub struct LastResponse {
    /// The row that records it.
    pub row: usize,
    /// The client.
    pub process: u32,
    /// The request that it answered.
    pub call: Call,
}

impl LastResponse {
    /// As a sentence.
    pub fn sentence(&self) -> String {
        let LastResponse { call, process, .. } = self;
        format!("The last response that it had received was {call}, to process {process}.")
    }
}

/// A producer that was stuck for a while before the faults were healed.
#[derive(Debug)]
pub struct EarlyStall {
    /// The row that records it.
    pub row: usize,
    /// What the recorder saw.
    pub stall: Stall,
    /// How long its own timeouts may make it wait.
    pub timeouts_ms: u64,
}

/// A driver that stopped answering.
#[derive(Debug)]
pub struct ClientFreeze {
    /// The row that records it.
    pub row: usize,
    /// Where it was, the innermost frame first, if it printed that.
    pub stack: Vec<String>,
    /// What it had received last.
    pub last_response: Option<LastResponse>,
}

/// A stack trace or a signal from inside a library, after which its process ended.
#[derive(Debug, PartialEq, Eq)]
pub struct ClientCrash {
    /// The row that records it.
    pub row: usize,
    /// The first line of the trace.
    pub message: String,
    /// All its lines.
    pub trace: String,
    /// Whether it is librdkafka in Perjury's own process, and not the library of a driver.
    pub is_librdkafka: bool,
    /// Whether the driver may have failed to catch the error. A stack of Node.js shows only where an error was made.
    pub may_be_uncaught: bool,
    /// What it had received last.
    pub last_response: Option<LastResponse>,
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
            Some(Testimony::ResponsesChecked { responses }) => self.checked_responses = responses,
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

    /// Whether the clients' traffic passed the proxy, which captures it.
    pub fn has_traffic(&self) -> bool {
        self.checked_responses > 0 || self.is_complete
    }

    /// Whether some client received an invalid response.
    pub fn has_misleading_response(&self) -> bool {
        self.invalid_responses.iter().any(|one| one.response.defect != Defect::Undecodable)
    }

    /// The first invalid response that a client received and that can have led to this mismatch.
    pub fn misleading(&self, mismatch: &Mismatch) -> Option<&RecordedResponse> {
        self.invalid_responses.iter().find(|RecordedResponse { response, .. }| {
            // The proxy passes on no response that it cannot decode.
            response.defect != Defect::Undecodable
                && response.key.as_ref().is_none_or(|key| *key == mismatch.key)
        })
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
