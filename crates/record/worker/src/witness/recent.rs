//! The last requests of each client, which show what a stuck client was doing.

use parking_lot::Mutex;
use perjury_cluster::proxy::error_name;
use perjury_cluster::proxy::reply;
use perjury_history::recovery::{Reply, Requests, Stall, Task};
use perjury_wire::api_name;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

const REQUESTS_MAX: usize = 1_000;
/// How many clients are remembered after their end, because a stall may outlast the client in which it began.
const ENDED_CLIENTS_MAX: usize = 16;
/// A request that is younger than this when a stall ends may still get its response.
const IN_FLIGHT_NS: i64 = 2_000_000_000;
/// A process has a producer and a consumer, and the requests of one say nothing about a stall of the other.
const OF_CONSUMERS: [&str; 4] = ["Fetch", "ListOffsets", "OffsetFetch", "OffsetForLeaderEpoch"];
const OF_PRODUCERS: [&str; 6] = [
    "Produce",
    "InitProducerId",
    "AddPartitionsToTxn",
    "AddOffsetsToTxn",
    "TxnOffsetCommit",
    "EndTxn",
];

#[derive(Debug)]
struct Request {
    number: u64,
    time: i64,
    broker: i32,
    api: i16,
    reply: Option<reply::Reply>,
}

/// The last requests of one client.
#[derive(Debug)]
pub(super) struct RequestLog {
    process: u32,
    requests: Mutex<VecDeque<Request>>,
}

impl RequestLog {
    pub(super) fn sent(&self, number: u64, time: i64, broker: i32, api: i16) {
        let mut requests = self.requests.lock();
        if requests.len() >= REQUESTS_MAX {
            requests.pop_front();
        }
        requests.push_back(Request { number, time, broker, api, reply: None });
    }

    /// Empties a log that will miss requests from now on, so that its client does not look silent.
    pub(super) fn forget(&self) {
        self.requests.lock().clear();
    }

    pub(super) fn got(&self, number: u64, reply: reply::Reply) {
        if let Some(request) = self.requests.lock().iter_mut().rfind(|one| one.number == number) {
            request.reply = Some(reply);
        }
    }
}

/// The logs of all clients of a run.
#[derive(Debug, Default)]
pub(super) struct RequestLogs(Mutex<Vec<Arc<RequestLog>>>);

impl RequestLogs {
    /// Starts the log of a new client.
    pub(super) fn open(&self, process: u32) -> Arc<RequestLog> {
        let mut all = self.0.lock();
        let has_ended = |log: &Arc<RequestLog>| Arc::strong_count(log) == 1;
        while all.iter().filter(|log| has_ended(log)).count() > ENDED_CLIENTS_MAX
            && let Some(oldest) = all.iter().position(has_ended)
        {
            all.remove(oldest);
        }
        let log = Arc::new(RequestLog { process, requests: Mutex::default() });
        all.push(log.clone());
        log
    }

    /// Counts the requests that some processes sent during a stall, the latest first. There is no list if the proxy has recognised no
    /// request of these processes at any time.
    pub(super) fn during(
        &self,
        stall: &Stall,
        is_stuck: impl Fn(u32) -> bool,
    ) -> Option<Vec<Requests>> {
        let unrelated: &[&str] = match stall.task {
            Task::Write => &OF_CONSUMERS,
            Task::Read => &OF_PRODUCERS,
            _ => &[],
        };
        let (mut counted, mut was_heard) = (BTreeMap::new(), false);
        for log in self.0.lock().iter().filter(|log| is_stuck(log.process)) {
            for request in log.requests.lock().iter() {
                was_heard = true;
                let (api, broker) = (api_name(request.api), request.broker);
                let is_in_flight =
                    request.reply.is_none() && stall.until - request.time < IN_FLIGHT_NS;
                let is_during = (stall.since..=stall.until).contains(&request.time);
                if !is_during || is_in_flight || unrelated.contains(&api.as_str()) {
                    continue;
                }
                let reply = reply_to(request, &api, stall);
                let same = counted.entry((api.clone(), broker, reply.clone()));
                let same = same.or_insert(Requests { api, broker, reply, count: 0, last: 0 });
                same.count += 1;
                same.last = same.last.max(request.time);
            }
        }
        let mut all = Vec::from_iter(counted.into_values());
        all.sort_by_key(|one| std::cmp::Reverse(one.last));
        was_heard.then_some(all)
    }
}

fn reply_to(request: &Request, api: &str, stall: &Stall) -> Reply {
    let Some(reply) = &request.reply else { return Reply::Unanswered };
    let stuck = || reply.fetched.iter().filter(|one| stall.keys.contains(&one.key));
    let mut codes = stuck().map(|one| one.error_code).chain([reply.error_code]);
    match codes.find(|code| *code != 0) {
        Some(code) => Reply::Error(error_name(code)),
        None if api != "Fetch" || stuck().any(|one| one.has_records) => Reply::Served,
        None if stuck().next().is_some() => Reply::NoRecords,
        None => Reply::OtherPartitions,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fetches_of_a_stuck_consumer_are_counted_by_what_they_got_for_its_partition() {
        const SECOND: i64 = 1_000_000_000;
        let logs = RequestLogs::default();
        let log = logs.open(3);
        let fetches = [
            ("t-0", 0, true),
            ("t-0", 0, false),
            ("t-0", 0, false),
            ("t-1", 0, true),
            ("t-0", 6, false),
        ];
        for (number, (key, error_code, has_records)) in (0..).zip(fetches) {
            log.sent(number, number.cast_signed() * SECOND, 2, 1);
            let fetched =
                vec![reply::FetchedPartition { key: key.into(), error_code, has_records }];
            log.got(number, reply::Reply { error_code: 0, fetched });
        }
        log.sent(5, 5 * SECOND, 2, 0);
        log.sent(6, 6 * SECOND, 2, 1);
        log.sent(7, 9 * SECOND, 2, 1);
        let mut stall = Stall::default();
        (stall.task, stall.keys) = (Task::Read, vec!["t-0".into()]);
        (stall.since, stall.until) = (SECOND, 10 * SECOND);
        let all = logs.during(&stall, |process| process == 3).unwrap();
        assert_eq!(
            Vec::from_iter(all.into_iter().map(|one| (one.reply, one.count))),
            [
                (Reply::Unanswered, 1),
                (Reply::Error("NOT_LEADER_OR_FOLLOWER".into()), 1),
                (Reply::OtherPartitions, 1),
                (Reply::NoRecords, 2),
            ]
        );
        assert_eq!(logs.during(&stall, |process| process == 4), None);
    }
}
