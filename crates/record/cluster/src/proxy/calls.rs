//! Pairs the frames of a capture, and decodes them as the proxy did when they passed.

use super::capture::{Packet, Way};
use super::frame::Frame;
use super::wire::{Listener, Message, Route, Wire};
use kafka_protocol::messages::ApiKey;
use parking_lot::Mutex;
use perjury_wire::{Request, Response};
use std::collections::HashMap;
use std::sync::Arc;

/// A request and what became of it. Packets are named by their positions.
#[derive(Debug)]
pub struct Call {
    /// Such as `EndTxn`.
    pub api: String,
    /// That of its header.
    pub correlation_id: i32,
    /// As the client sent it.
    pub request: usize,
    /// As the broker got it, if that was later.
    pub arrival: Option<usize>,
    /// As the client got it.
    pub response: Option<usize>,
    /// What request and response say.
    pub messages: Vec<Message>,
}

#[derive(Default)]
struct Heard(Mutex<Vec<Message>>);

impl Listener for Heard {
    fn hear(&self, message: Message) {
        self.0.lock().push(message);
    }

    fn capture(&self, _: Packet) {}
}

/// The calls in these packets, in the order of their requests.
#[must_use]
pub fn calls(packets: &[Packet]) -> Vec<Call> {
    let (wire, heard) = (Wire::default(), Arc::new(Heard::default()));
    let (mut all, mut open) = (Vec::<Call>::new(), HashMap::new());
    for (at, packet) in packets.iter().enumerate() {
        let frame = Frame(packet.frame.clone());
        let id =
            |correlation: Option<i32>| (packet.client, packet.broker, packet.port, correlation);
        match (packet.way, frame.request_head()) {
            (Way::Request, Some(head)) => {
                wire.follow_again(head.number.unwrap_or_default(), Arc::<Heard>::downgrade(&heard));
                packet.topics.iter().for_each(|(id, name)| wire.topic_ids.insert(*id, name));
                let request = Request::read(frame.message(), &wire.topic_ids).map(Arc::new);
                let route = Route { broker: packet.broker, connection: 0 };
                let Some(exchange) = wire.request(route, head, (&frame, request.as_ref())) else {
                    continue;
                };
                open.insert(id(Some(head.correlation)), (all.len(), exchange));
                let api =
                    ApiKey::try_from(head.api).map(|api| format!("{api:?}")).unwrap_or_default();
                all.push(Call {
                    api,
                    correlation_id: head.correlation,
                    request: at,
                    arrival: None,
                    response: None,
                    messages: std::mem::take(&mut heard.0.lock()),
                });
            }
            (Way::Request | Way::Arrival, head) => {
                if let Some((call, _)) = open.get(&id(head.map(|head| head.correlation))) {
                    all[*call].arrival = Some(at);
                }
            }
            (way, _) => {
                if let Some((call, exchange)) = open.remove(&id(frame.correlation())) {
                    let read = |request: &Arc<Request>| {
                        Response::read(request, frame.message(), &wire.topic_ids)?.ok()
                    };
                    exchange.answered(
                        &frame,
                        exchange.request.as_ref().and_then(read).as_ref(),
                        way,
                    );
                    all[call].response = Some(at);
                    all[call].messages.append(&mut heard.0.lock());
                }
            }
        }
    }
    all
}
