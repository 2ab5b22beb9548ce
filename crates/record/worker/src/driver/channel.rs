//! The pipes to a driver. One that ends, hangs or breaks the protocol is killed, and all its requests end without an outcome.

use super::messages::{Envelope, Greeting, PROTOCOL, Reply, Request};
use super::output::Output;
use super::{DriverError, Offer};
use futures::StreamExt;
use parking_lot::Mutex;
use perjury_cluster::{ProcessSpec, Program};
use perjury_history::witness::Testimony;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStderr, ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LinesCodec};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// Long enough for a command that compiles its driver first.
const GREETING: Duration = Duration::from_secs(120);
/// For how many seconds a driver may leave a ping unanswered.
const SILENT_SECONDS: u32 = 8;
const STACK_LIMIT: Duration = Duration::from_secs(2);
const LINE_BYTES_MAX: usize = 512 << 20;
const LOG_LINE_BYTES_MAX: u64 = 1 << 20;
const FEATURES_MAX: usize = 100;
const QUOTED_LINES: usize = 3;
const QUOTED_CHARS: usize = 200;

type Lines = FramedRead<ChildStdout, LinesCodec>;

#[derive(Debug)]
pub(super) struct Channel {
    pub(super) state: Arc<State>,
    _running: AbortOnDropHandle<()>,
}

#[derive(Debug)]
pub(super) struct State {
    lines: mpsc::UnboundedSender<Vec<u8>>,
    requests: Mutex<Requests>,
    failed: CancellationToken,
    output: Output,
}

#[derive(Debug, Default)]
struct Requests {
    last: u64,
    /// Nobody waits for the answer to an `open`: a refusal fails the driver, unless it is retriable.
    waiting: BTreeMap<u64, Option<oneshot::Sender<Reply>>>,
    failure: Option<DriverError>,
    /// The number of the latest ping.
    ping: u64,
    /// Whether any other request was answered, and whether one was waited for in vain.
    has_answer: bool,
    has_timeout: bool,
    has_ended: bool,
    has_frozen: bool,
    ignored: Option<Vec<String>>,
}

impl Channel {
    pub(super) async fn open(
        spec: ProcessSpec,
        output: Output,
    ) -> Result<(Channel, Offer), DriverError> {
        let (mut child, group) = Program::converse(spec)
            .map_err(|error| DriverError(format!("cannot be started: {error}")))?;
        let (Some(stdin), Some(stdout), Some(stderr)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(DriverError("has no pipes".into()));
        };
        let (lines, queue) = mpsc::unbounded_channel();
        let state = Arc::new(State {
            lines,
            requests: Mutex::default(),
            failed: CancellationToken::new(),
            output,
        });
        let listening = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&state).listen(stderr)));
        let mut replies = FramedRead::new(stdout, LinesCodec::new_with_max_length(LINE_BYTES_MAX));
        let silent = |_| format!("printed no greeting within {} s", GREETING.as_secs());
        let greeting: Greeting = timeout(GREETING, state.next(&mut replies))
            .await
            .map_err(silent)
            .flatten()
            .map_err(DriverError)?;
        if greeting.protocol != PROTOCOL {
            return Err(DriverError(format!(
                "speaks protocol {}, and not {PROTOCOL}",
                greeting.protocol
            )));
        }
        let mut offer = greeting.offer;
        let Offer { name, version, supports, lacks } = &mut offer;
        supports.truncate(FEATURES_MAX);
        lacks.truncate(FEATURES_MAX);
        [name, version]
            .into_iter()
            .chain(supports)
            .chain(lacks)
            .for_each(|word| *word = state.output.masking.name(word));
        let own = Arc::clone(&state);
        let running = async move {
            let _killed_at_the_end = (group, child, listening);
            tokio::select! {
                Err(why) = own.read(replies) => own.fail(why),
                // The reader or the ping says why a write failed.
                Ok(()) = write(queue, stdin) => {}
                why = own.ping() => own.fail(why),
                () = own.failed.cancelled() => {}
            }
        };
        Ok((Channel { state, _running: AbortOnDropHandle::new(tokio::spawn(running)) }, offer))
    }

    pub(super) fn health(&self) -> Result<(), DriverError> {
        self.state.requests.lock().failure.clone().map_or(Ok(()), Err)
    }
}

async fn write(
    mut queue: mpsc::UnboundedReceiver<Vec<u8>>,
    mut stdin: ChildStdin,
) -> std::io::Result<()> {
    let mut lines = Vec::new();
    while queue.recv_many(&mut lines, 64).await > 0 {
        stdin.write_all(&std::mem::take(&mut lines).concat()).await?;
    }
    Ok(())
}

impl State {
    /// A number that no other request or client has.
    pub(super) fn number(&self) -> u64 {
        let mut requests = self.requests.lock();
        requests.last += 1;
        requests.last
    }

    /// Sends a request. The receiver fails if the driver does.
    pub(super) fn ask(
        &self,
        client: u64,
        request: Request<'_>,
        limit: Duration,
    ) -> oneshot::Receiver<Reply> {
        let ((sender, receiver), id) = (oneshot::channel(), self.number());
        let sender = (!matches!(request, Request::Open { .. })).then_some(sender);
        let is_ping = matches!(request, Request::Ping);
        let timeout_ms = limit.as_millis().try_into().unwrap_or(u64::MAX);
        let mut line =
            serde_json::to_vec(&Envelope { id, client, timeout_ms, request }).unwrap_or_default();
        line.push(b'\n');
        let mut requests = self.requests.lock();
        if is_ping {
            requests.ping = id;
        }
        if requests.failure.is_none() {
            requests.waiting.insert(id, sender);
            let _ = self.lines.send(line);
        }
        receiver
    }

    /// Notes that a request got no answer in time.
    pub(super) fn timed_out(&self) {
        self.requests.lock().has_timeout = true;
    }

    pub(super) fn answers_only_pings(&self) -> bool {
        let requests = self.requests.lock();
        requests.has_timeout && !requests.has_answer
    }

    pub(super) fn fail(&self, why: String) {
        let mut requests = self.requests.lock();
        requests.failure.get_or_insert(DriverError(why));
        requests.waiting.clear();
        self.failed.cancel();
    }

    async fn listen(self: Arc<Self>, stderr: ChildStderr) {
        // A read may end in the middle of a line, or of a secret.
        let (mut stderr, mut line) = (BufReader::new(stderr), Vec::new());
        while (&mut stderr)
            .take(LOG_LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await
            .is_ok_and(|read| read > 0)
        {
            self.output.add(String::from_utf8_lossy(&std::mem::take(&mut line)).trim_end());
        }
    }

    /// The row that says how it failed, if it has ended or frozen by itself.
    pub(super) fn end(&self) -> Option<Testimony> {
        let (requests, output) = (self.requests.lock(), self.output.last());
        match (requests.has_ended, requests.has_frozen) {
            (true, _) => Some(Testimony::DriverEnded { output }),
            (_, true) => Some(Testimony::DriverFroze { output }),
            _ => None,
        }
    }

    /// Asks where the library's threads are.
    pub(super) async fn stack(&self) -> Vec<String> {
        let reply = timeout(STACK_LIMIT, self.ask(0, Request::Stack, STACK_LIMIT)).await;
        let lines = reply.ok().and_then(|reply| reply.ok()?.stack);
        self.output.stack(&lines.unwrap_or_default())
    }

    /// Whether every client that was opened has ignored this property.
    pub(super) fn ignores(&self, property: &str) -> bool {
        self.requests.lock().ignored.iter().flatten().any(|name| name == property)
    }

    async fn next<T: DeserializeOwned>(&self, lines: &mut Lines) -> Result<T, String> {
        let Some(line) = lines.next().await else {
            // Its last words come through the other pipe.
            tokio::time::sleep(Duration::from_millis(200)).await;
            self.requests.lock().has_ended = true;
            let said = self.output.quote(QUOTED_LINES);
            return Err(if said.is_empty() {
                "has ended".into()
            } else {
                format!("has ended, and last printed: {said}")
            });
        };
        let line = line.map_err(|error| format!("printed no line of text: {error}"))?;
        // A line that is no answer may be a log of the client's properties, so only its beginning is shown.
        serde_json::from_str(&line).map_err(|error| {
            format!(
                "broke the protocol with the line {}: {}",
                self.output.masking.text(&line, 40).quoted(),
                self.output.masking.text(&error.to_string(), QUOTED_CHARS).quoted()
            )
        })
    }

    async fn read(&self, mut lines: Lines) -> Result<(), String> {
        loop {
            let mut reply: Reply = self.next(&mut lines).await?;
            let waiting = {
                let mut requests = self.requests.lock();
                requests.has_answer |= reply.id != requests.ping;
                if let Some(own) = &reply.ignored {
                    requests
                        .ignored
                        .get_or_insert_with(|| own.clone())
                        .retain(|name| own.contains(name));
                }
                requests.waiting.remove(&reply.id)
            };
            match waiting
                .ok_or_else(|| format!("answered request {}, which is not open", reply.id))?
            {
                Some(sender) => {
                    self.output.masking.reply(&mut reply);
                    // The caller may have given up meanwhile.
                    drop(sender.send(reply));
                }
                None => reply.error.filter(|error| !error.retriable).map_or(Ok(()), |error| {
                    let why = self.output.masking.text(&error.message, QUOTED_LINES * QUOTED_CHARS);
                    Err(format!("refuses the client settings: {}", why.quoted()))
                })?,
            }
        }
    }

    /// Returns when the driver hangs. Seconds are counted one by one, so that a stall of this process is not held against it.
    async fn ping(&self) -> String {
        let (mut answer, mut silent) = (self.ask(0, Request::Ping, Duration::ZERO), 0);
        while silent < SILENT_SECONDS {
            tokio::time::sleep(Duration::from_secs(1)).await;
            silent += 1;
            if answer.try_recv().is_ok() {
                (answer, silent) = (self.ask(0, Request::Ping, Duration::ZERO), 0);
            }
        }
        let mut requests = self.requests.lock();
        requests.has_frozen = requests.has_answer;
        format!("hangs: it has not answered a ping for {SILENT_SECONDS} s")
    }
}
