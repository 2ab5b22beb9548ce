//! One connection through a link: two streams of frames, each read, matched against the rules and written.

use super::capture::Way;
use super::frame::{Frame, FrameReader, RequestHead};
use super::link::LinkState;
use super::rules::{Direction, FrameAction};
use super::tap::{Fate, Passage};
use super::wire::{Delivery, Exchange, Held, Inspector, Route};
use super::{decode, forge, rewrite};
use crate::probe::Stream;
use kafka_protocol::messages::ApiKey;
use parking_lot::Mutex;
use perjury_wire::{Request, Response, Undecodable};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

/// How many frames wait in each direction of a connection before its sender has to wait too.
const QUEUE: usize = 256;
/// How a request passes that no tap has seen.
const UNSEEN: Passage = Passage { fate: Fate::Forward, number: None };

/// A frame on its way out.
struct Outgoing {
    frame: Frame,
    /// Not before this.
    due: Option<Instant>,
    /// Not while this rule is in force.
    held_by: Option<u64>,
    /// Who wants to know when such a request arrives.
    held: Option<Held>,
    /// Who wants to know of a response. One that waits may never reach its client, so it is told when it leaves.
    answers: Option<(Exchange, Option<Response>, Way)>,
}

/// A request, with all who want to hear of its answer.
#[derive(Debug)]
struct Asked {
    head: RequestHead,
    frame: Frame,
    /// What it says, unless its API is unknown.
    request: Option<Arc<Request>>,
    passage: Passage,
    exchange: Option<Exchange>,
}

impl Asked {
    /// Whether the node will answer.
    fn has_response(&self) -> bool {
        self.request.as_ref().is_none_or(|request| request.has_response())
    }
}

/// An answer that is to come.
#[derive(Debug)]
enum Awaited {
    /// From the node, and meant for the client.
    Answer(Asked),
    /// From the node, in response to a duplicate that the client did not send.
    Second(RequestHead),
    /// Forged, and waiting for its turn.
    Forged(Frame),
}

type Pending = Mutex<VecDeque<Awaited>>;

/// How many requests of a connection are remembered that the node has passed over, or that want no answer.
const UNANSWERED_MAX: usize = 64;

/// A request to which the node should send no response any more.
enum Unanswered {
    /// The node has answered a later one.
    PassedOver(Asked),
    /// A Produce request with `acks=0`.
    WantsNoAnswer(RequestHead),
}

impl Unanswered {
    fn head(&self) -> RequestHead {
        match self {
            Unanswered::PassedOver(Asked { head, .. }) | Unanswered::WantsNoAnswer(head) => *head,
        }
    }
}

/// Carries one connection until either side ends it.
pub(super) async fn carry(
    client: TcpStream,
    node: Box<dyn Stream>,
    state: Arc<LinkState>,
    number: u64,
) -> io::Result<()> {
    // Small frames must not wait to fill a segment.
    client.set_nodelay(true)?;
    let (from_client, to_client) = client.into_split();
    let (from_node, to_node) = tokio::io::split(node);
    let (up, upward) = mpsc::channel(QUEUE);
    let (down, downward) = mpsc::channel(QUEUE);
    let pending = Pending::default();
    let (unanswered, abandoned) = Default::default();
    let connection = Connection { state: &state, pending: &pending, unanswered, number, abandoned };
    // The downstream direction ends with the node, not with a task that may forge a response.
    let forger = down.downgrade();
    let upwards = async {
        let (read, written) = tokio::join!(
            connection.requests(from_client, up, forger),
            connection.write(Direction::Up, upward, to_node),
        );
        read.and(written)
    };
    let downwards = async {
        let both = futures::future::join(
            connection.responses(from_node, down),
            connection.write(Direction::Down, downward, to_client),
        );
        tokio::select! {
            (read, written) = both => return read.and(written),
            () = connection.abandoned.notified() => {}
        }
        std::future::pending().await
    };
    // The end of one side ends the other: half a Kafka connection is of no use.
    tokio::select! {
        outcome = upwards => outcome,
        outcome = downwards => outcome,
    }
}

struct Connection<'a> {
    state: &'a LinkState,
    pending: &'a Pending,
    unanswered: Mutex<VecDeque<Unanswered>>,
    number: u64,
    /// Closes the client's side, while a late request still waits on the node's.
    abandoned: Notify,
}

/// The reader's side is closed: the connection ends.
fn ended<T>(_: T) -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

impl Connection<'_> {
    fn outgoing(&self, frame: Frame) -> Outgoing {
        Outgoing {
            frame,
            due: self.state.due(self.number),
            held_by: None,
            held: None,
            answers: None,
        }
    }

    /// Reads requests until the client ends the connection or one is dropped.
    async fn requests(
        &self,
        stream: impl AsyncRead + Unpin,
        up: mpsc::Sender<Outgoing>,
        down: mpsc::WeakSender<Outgoing>,
    ) -> io::Result<()> {
        let mut reader = FrameReader::new(stream, self.state.opaque);
        while let Some(frame) = reader.next().await? {
            self.state.count_in(Direction::Up);
            let mut outgoing = self.outgoing(frame);
            let head = (!self.state.opaque).then(|| outgoing.frame.request_head()).flatten();
            let Some(head) = head else {
                up.send(outgoing).await.map_err(ended)?;
                continue;
            };
            let mut asked = self.read_request(head, &outgoing.frame);
            if let Some(older) = rewrite::older_greeting(head) {
                self.forge(older.map(Some), &asked, &down).await?;
                continue;
            }
            let passage = self.tapped(&asked).await;
            asked.passage = passage;
            if matches!(passage.fate, Fate::Refuse | Fate::Fail) {
                let refusal = forge::for_tap(head, &outgoing.frame, passage.fate);
                if self.forge(refusal, &asked, &down).await? {
                    continue;
                }
            }
            let hit = self.state.hit(head, Direction::Up);
            match hit {
                Some((_, action)) if ends_connection(action, &asked) => {
                    self.state.count(|counts| counts.dropped += 1);
                    return Ok(());
                }
                Some((_, action @ (FrameAction::Forge | FrameAction::Refuse(_)))) => {
                    let code = if let FrameAction::Refuse(code) = action { code } else { 0 };
                    if self.forge(forge::refusal(head, &asked.frame, code), &asked, &down).await? {
                        continue;
                    }
                }
                Some((rule, action @ (FrameAction::Late | FrameAction::Hold))) => {
                    outgoing.held_by = Some(rule);
                    outgoing.held = asked.exchange.as_ref().map(Exchange::held);
                    if action == FrameAction::Late {
                        self.abandoned.notify_one();
                        return up.send(outgoing).await.map_err(ended);
                    }
                }
                Some((_, FrameAction::Delay(delay))) => delay_by(&mut outgoing, delay),
                _ => {}
            }
            let has_response = asked.has_response();
            if has_response {
                self.pending.lock().push_back(Awaited::Answer(asked));
            } else {
                self.remember(Unanswered::WantsNoAnswer(head));
                self.tell(passage, || 0);
            }
            let second = matches!(hit, Some((_, FrameAction::Duplicate)));
            let copy = second.then(|| outgoing.frame.clone());
            up.send(outgoing).await.map_err(ended)?;
            if let Some(frame) = copy {
                if has_response {
                    self.pending.lock().push_back(Awaited::Second(head));
                }
                self.state.count(|counts| counts.added += 1);
                up.send(self.outgoing(frame)).await.map_err(ended)?;
            }
        }
        Ok(())
    }

    /// Decodes a request, and tells its listener.
    fn read_request(&self, head: RequestHead, frame: &Frame) -> Asked {
        let all = self.state.observers.as_ref();
        let request =
            all.and_then(|all| Request::read(frame.message(), &all.wire.topic_ids)).map(Arc::new);
        let exchange = all.and_then(|all| {
            let route = Route { broker: all.node.0, connection: self.number };
            all.wire.request(route, head, (frame, request.as_ref()))
        });
        Asked { head, frame: frame.clone(), request, passage: UNSEEN, exchange }
    }

    /// Decodes a response, unless its API or its version is unknown.
    fn read_response(&self, asked: &Asked, frame: &Frame) -> Option<Result<Response, Undecodable>> {
        let ids = &self.state.observers.as_ref()?.wire.topic_ids;
        Response::read(asked.request.as_ref()?, frame.message(), ids)
    }

    /// Waits for the tap's decision about a request.
    async fn tapped(&self, Asked { head, request, .. }: &Asked) -> Passage {
        let Some(((tap, node), request)) = self.state.tap().zip(request.as_ref()) else {
            return UNSEEN;
        };
        match decode::request(request, tap.oldest(head.api)) {
            Some(request) => tap.request_of(head.client, node, request).await,
            None => UNSEEN,
        }
    }

    /// Tells the tap how a request was answered, if it wants to know.
    fn tell(&self, passage: Passage, error: impl FnOnce() -> i16) {
        if let (Some((tap, _)), Some(number)) = (self.state.tap(), passage.number) {
            tap.answered(number, error());
        }
    }

    /// Answers a request in the node's place; returns whether that was possible.
    async fn forge(
        &self,
        answer: Result<Option<Frame>, rewrite::RewriteError>,
        asked: &Asked,
        down: &mpsc::WeakSender<Outgoing>,
    ) -> io::Result<bool> {
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => {
                tracing::warn!(%error, "cannot answer a request on the node's behalf");
                return Ok(false);
            }
        };
        self.state.count(|counts| counts.dropped += 1);
        let Some(answer) = answer else { return Ok(true) };
        let read = self.read_response(asked, &answer).and_then(Result::ok);
        self.tell(asked.passage, || decode::error(asked.head.api, read.as_ref()));
        asked.exchange.iter().for_each(|one| one.answered(&answer, read.as_ref(), Way::Forgery));
        let at_once = {
            let mut pending = self.pending.lock();
            if pending.is_empty() {
                Some(answer)
            } else {
                // Answers come in the order of their requests.
                pending.push_back(Awaited::Forged(answer));
                None
            }
        };
        if let (Some(answer), Some(down)) = (at_once, down.upgrade()) {
            down.send(self.outgoing(answer)).await.map_err(ended)?;
        }
        Ok(true)
    }

    /// Reads responses until the node ends the connection or one is dropped.
    async fn responses(
        &self,
        stream: impl AsyncRead + Unpin,
        down: mpsc::Sender<Outgoing>,
    ) -> io::Result<()> {
        let mut reader = FrameReader::new(stream, self.state.opaque);
        while let Some(frame) = reader.next().await? {
            self.state.count_in(Direction::Down);
            if self.state.opaque {
                down.send(self.outgoing(frame)).await.map_err(ended)?;
                continue;
            }
            match frame.correlation().and_then(|correlation| self.asked(correlation)) {
                None => down.send(self.outgoing(frame)).await.map_err(ended)?,
                Some(Awaited::Answer(asked)) => {
                    let read = self.read_response(&asked, &frame);
                    let delivery = read.as_ref().and_then(|read| self.inspect(&asked, read));
                    let read = read.and_then(Result::ok);
                    self.tell(asked.passage, || decode::error(asked.head.api, read.as_ref()));
                    let ends =
                        delivery == Some(Delivery::Withhold) || asked.passage.fate == Fate::Cut;
                    if ends || !self.answer(asked, (frame, read), &down).await? {
                        return Ok(());
                    }
                }
                Some(_) => {
                    self.state.count(|counts| counts.dropped += 1);
                }
            }
            while let Some(forged) = self.forged_in_front() {
                down.send(self.outgoing(forged)).await.map_err(ended)?;
            }
        }
        Ok(())
    }

    /// Forwards a response, applying the rules and rewriting addresses. Returns whether the connection continues.
    async fn answer(
        &self,
        asked: Asked,
        (frame, mut read): (Frame, Option<Response>),
        down: &mpsc::Sender<Outgoing>,
    ) -> io::Result<bool> {
        // Responses about partitions are most of the traffic, and rarely have an address.
        let is_plain = read.as_ref().is_some_and(|read| {
            !read.names_leaders
                && (!read.partitions.is_empty() || asked.head.api == ApiKey::Fetch as i16)
        });
        let mut outgoing =
            self.outgoing(if is_plain { frame } else { self.readdressed(&asked, frame) });
        let hit = self.state.hit(asked.head, Direction::Down);
        let mut way = Way::Response;
        match self.changed(&asked, &outgoing.frame, hit.map(|(_, action)| action)) {
            Ok(Some(changed)) if changed != outgoing.frame => {
                self.state.count(|counts| counts.changed += 1);
                read = self.read_response(&asked, &changed).and_then(Result::ok);
                (outgoing.frame, way) = (changed, Way::Forgery);
            }
            Err(error) if hit.is_some() => tracing::warn!(%error, "cannot change a response"),
            _ => {}
        }
        match hit {
            Some((_, FrameAction::Drop)) => {
                self.state.count(|counts| counts.dropped += 1);
                return Ok(false);
            }
            Some((rule, FrameAction::Hold)) => outgoing.held_by = Some(rule),
            Some((_, FrameAction::Delay(delay))) => delay_by(&mut outgoing, delay),
            _ => {}
        }
        outgoing.answers = asked.exchange.map(|exchange| (exchange, read, way));
        down.send(outgoing).await.map_err(ended)?;
        Ok(true)
    }

    /// The response as this action leaves it, if that changes its contents.
    fn changed(
        &self,
        asked: &Asked,
        response: &Frame,
        action: Option<FrameAction>,
    ) -> Result<Option<Frame>, rewrite::RewriteError> {
        let head = asked.head;
        match (action, &self.state.observers) {
            (Some(FrameAction::Cut), _) => rewrite::cut_fetch(head, response).map(Some),
            (Some(FrameAction::Fail(code, scope)), _) => {
                forge::Failure { head, request: &asked.frame, code, scope }.in_place_of(response)
            }
            (Some(FrameAction::Throttle(ms)), _) => {
                forge::throttled(head, &asked.frame, response, ms)
            }
            (_, Some(all)) if head.api == ApiKey::Metadata as i16 => {
                all.leaders.lock().pass(head, response, action == Some(FrameAction::Stale))
            }
            _ => Ok(None),
        }
    }

    fn readdressed(&self, asked: &Asked, frame: Frame) -> Frame {
        let detours = self.state.detours();
        let readable = if self.state.tap().is_some() || asked.exchange.is_some() {
            &decode::READABLE[..]
        } else {
            &[]
        };
        match rewrite::response(asked.head, &frame, &detours, readable) {
            Ok(Some(changed)) => changed,
            Ok(None) => frame,
            Err(error) => {
                tracing::debug!(%error, "forwarding a response unchanged");
                frame
            }
        }
    }

    /// The inspector of this request's client, and the broker that it goes to.
    fn inspector(&self, head: RequestHead) -> Option<(Arc<dyn Inspector>, i32)> {
        let all = self.state.observers.as_ref()?;
        Some((all.wire.inspector_of(head.client)?, all.node.0))
    }

    fn inspect(&self, asked: &Asked, response: &Result<Response, Undecodable>) -> Option<Delivery> {
        let (inspector, broker) = self.inspector(asked.head)?;
        Some(inspector.inspect(broker, asked.request.as_ref()?, response.as_ref()))
    }

    fn remember(&self, request: Unanswered) {
        let mut all = self.unanswered.lock();
        all.push_front(request);
        all.truncate(UNANSWERED_MAX);
    }

    /// The request that has this number. A broker answers in the order of the requests, so it has passed over those before it.
    fn asked(&self, correlation: i32) -> Option<Awaited> {
        let mut pending = self.pending.lock();
        let at = pending.iter().position(|awaited| match awaited {
            Awaited::Answer(Asked { head, .. }) | Awaited::Second(head) => {
                head.correlation == correlation
            }
            Awaited::Forged(_) => false,
        });
        let Some(at) = at else { return self.answered_out_of_turn(correlation) };
        for awaited in pending.drain(..at) {
            if let Awaited::Answer(asked) = awaited {
                self.remember(Unanswered::PassedOver(asked));
            }
        }
        pending.pop_front()
    }

    fn answered_out_of_turn(&self, correlation: i32) -> Option<Awaited> {
        let mut all = self.unanswered.lock();
        let at = all.iter().position(|one| one.head().correlation == correlation)?;
        let request = all.remove(at)?;
        let head = request.head();
        let (detail, awaited) = match request {
            Unanswered::PassedOver(asked) => (
                "comes after the response to a later request on its connection",
                Some(Awaited::Answer(asked)),
            ),
            Unanswered::WantsNoAnswer(_) => ("answers a request with acks=0", None),
        };
        if let Some((inspector, broker)) = self.inspector(head) {
            inspector.out_of_turn(broker, head.api, head.version, detail);
        }
        awaited
    }

    fn forged_in_front(&self) -> Option<Frame> {
        let mut pending = self.pending.lock();
        match pending.pop_front() {
            Some(Awaited::Forged(frame)) => Some(frame),
            Some(other) => {
                pending.push_front(other);
                None
            }
            None => None,
        }
    }

    /// Writes what comes, each frame at its time.
    async fn write(
        &self,
        direction: Direction,
        mut queue: mpsc::Receiver<Outgoing>,
        mut stream: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        while let Some(Outgoing { frame, due, held_by, held, answers }) = queue.recv().await {
            if let Some(due) = due {
                tokio::time::sleep_until(due).await;
            }
            self.state.wait_for_passage(direction, held_by).await;
            if let Some(held) = held {
                held.exchange.capture(&frame, Way::Arrival);
            }
            if let Some((exchange, read, way)) = answers {
                exchange.answered(&frame, read.as_ref(), way);
            }
            stream.write_all(&frame.0).await?;
            self.state.count_out(direction, &frame);
            if let Some(pause) = self.state.pause_after(frame.0.len()) {
                tokio::time::sleep(pause).await;
            }
        }
        stream.shutdown().await
    }
}

/// A Produce with `acks=0` has no response that could carry an error, so Kafka refuses it by closing the connection.
fn ends_connection(action: FrameAction, asked: &Asked) -> bool {
    let is_refusal = matches!(action, FrameAction::Refuse(_));
    action == FrameAction::Drop || (is_refusal && !asked.has_response())
}

fn delay_by(outgoing: &mut Outgoing, delay: Duration) {
    outgoing.due = Some(outgoing.due.unwrap_or_else(Instant::now) + delay);
}
