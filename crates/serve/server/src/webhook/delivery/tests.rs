use super::*;
use crate::webhook::Topic;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc;

/// A store with messages for a receiver on loopback, which answers with given statuses and then with 200.
struct Case {
    store: tempfile::TempDir,
    url: String,
    /// The method and the body of each request.
    requests: mpsc::Receiver<String>,
    began: DateTime<Utc>,
}

impl Case {
    fn new(messages: u32, statuses: &[&str]) -> Case {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/secret", listener.local_addr().unwrap());
        let mut statuses = Vec::from_iter(statuses.iter().map(|one| (*one).to_owned())).into_iter();
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || {
            for stream in listener.incoming().take(20) {
                let mut reader = BufReader::new(stream.unwrap());
                let (mut length, mut head) = (0, String::new());
                while reader.read_line(&mut head).unwrap() > 2 {
                    let line = head.lines().last().unwrap().to_lowercase();
                    length = line
                        .strip_prefix("content-length: ")
                        .map_or(length, |n| n.parse().unwrap());
                }
                let mut body = vec![0; length];
                reader.read_exact(&mut body).unwrap();
                let method = head.split(' ').next().unwrap();
                sender.send(format!("{method} {}", String::from_utf8(body).unwrap())).unwrap();
                let status = statuses.next().unwrap_or("200 OK".to_owned());
                let close = "content-length: 0\r\nconnection: close";
                write!(reader.get_mut(), "HTTP/1.1 {status}\r\n{close}\r\n\r\n").unwrap();
            }
        });
        let case = Case { store: tempfile::tempdir().unwrap(), url, requests, began: Utc::now() };
        (1..=messages).for_each(|n| case.outbox().put(&format!("{n:03}"), &n).unwrap());
        case
    }

    fn outbox(&self) -> Outbox {
        Outbox::of(self.store.path(), Topic::Runs)
    }

    fn receiver(&self) -> Receiver {
        Receiver::new(self.outbox(), &self.url).unwrap()
    }

    /// The requests that are made so many seconds after the beginning.
    fn sent_at(&self, receiver: &mut Receiver, seconds: i64) -> Vec<String> {
        let now = self.began + TimeDelta::seconds(seconds);
        while receiver.attempt(&|| now) {}
        self.requests.try_iter().collect()
    }
}

#[test]
fn only_a_post_that_is_accepted_delivers_a_message() {
    for status in ["301 Moved", "302 Found", "307 Moved", "401 No", "403 No", "404 No", "503 Busy"]
    {
        let case = Case::new(2, &[&format!("{status}\r\nlocation: /elsewhere")]);
        let mut receiver = case.receiver();
        assert_eq!(case.sent_at(&mut receiver, 0), ["POST 1"], "{status}");
        let left = case.outbox().undelivered();
        assert!(left.waiting == 2 && left.problem.unwrap().contains(&status[..3]), "{status}");
        assert_eq!(case.sent_at(&mut receiver, 1), ["POST 1", "POST 2"], "{status}");
        let left = case.outbox().undelivered();
        assert_eq!((left.waiting, left.failed, left.problem), (0, 0, None));
    }
}

#[test]
fn retry_after_is_honoured_also_by_a_server_that_starts_meanwhile() {
    let case = Case::new(2, &["429 Slow\r\nretry-after: 30"]);
    let mut receiver = case.receiver();
    assert_eq!(case.sent_at(&mut receiver, 0), ["POST 1"]);
    assert!(case.sent_at(&mut receiver, 29).is_empty());
    assert!(case.sent_at(&mut case.receiver(), 29).is_empty());
    assert_eq!(case.sent_at(&mut receiver, 30), ["POST 1", "POST 2"]);

    let now = "2015-10-21T07:00:00Z".parse().unwrap();
    let wait = |header| retry_after(header, now).map(|until| (until - now).num_minutes());
    let headers = ["Wed, 21 Oct 2015 07:28:00 GMT", "99999999999", "-1", "soon"];
    assert_eq!(headers.map(wait), [Some(28), Some(72 * 60), None, None]);
}

#[test]
fn a_refused_message_holds_up_no_other_and_is_kept_when_it_is_given_up() {
    let case = Case::new(2, &["400 Bad", "200 OK", "400 Bad", "400 Bad"]);
    let mut receiver = case.receiver();
    assert_eq!(case.sent_at(&mut receiver, 0), ["POST 1", "POST 2"]);
    for (hours, waiting, failed) in [(71, 1, 0), (73, 0, 1)] {
        assert_eq!(case.sent_at(&mut receiver, hours * 3600), ["POST 1"]);
        let left = case.outbox().undelivered();
        assert_eq!((left.waiting, left.failed), (waiting, failed));
    }
    let kept = case.store.path().join(case.outbox().undelivered().failed_in).join("001.json");
    assert_eq!(fs::read_to_string(kept).unwrap(), "1");
}

#[test]
fn the_oldest_of_too_many_messages_count_as_failed() {
    let left = Case::new(258, &[]).outbox().undelivered();
    assert_eq!((left.waiting, left.failed), (256, 2));
}

#[tokio::test]
async fn of_two_servers_on_one_store_one_sends_until_it_ends() {
    let case = Case::new(0, &[]);
    let (sender, mut watching) = tokio::sync::mpsc::unbounded_channel();
    let start = |number: u32| {
        let sender = sender.clone();
        tokio::spawn(case.receiver().serve(move |_| async move { sender.send(number).unwrap() }))
    };
    let first = start(1);
    assert_eq!(watching.recv().await, Some(1));
    let _second = start(2);
    // The test has one thread, so the second server now tries to take the lock.
    tokio::task::yield_now().await;
    assert!(watching.try_recv().is_err());
    first.abort();
    assert_eq!(watching.recv().await, Some(2));
}

#[test]
fn an_address_on_another_machine_needs_tls() {
    let outbox = Outbox::of("store".as_ref(), Topic::Runs);
    let why = Receiver::new(outbox, "http://chat.invalid/hush").unwrap_err();
    assert!(why.contains("clear text") && !why.contains("hush"), "{why}");
}
