//! Slow clients: none of them blocks other clients.

use crate::support::idle;
use perjury_server::{Limits, Role, Server, Tokens};
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// No response takes this long on any machine.
const SOON: Duration = Duration::from_secs(5);

/// A server on a free port that ends with its test, and a token for it.
struct Crowded {
    address: SocketAddr,
    token: String,
    dir: tempfile::TempDir,
}

impl Crowded {
    async fn with_limits(limits: Limits) -> Crowded {
        let dir = tempfile::tempdir().unwrap();
        let bind = "127.0.0.1:0".parse().unwrap();
        // The checker here never finishes.
        let judge = dir.path().join(".judge");
        fs::write(&judge, "#!/bin/sh\nexec sleep 600\n").unwrap();
        fs::set_permissions(&judge, fs::Permissions::from_mode(0o700)).unwrap();
        let server = Server::bind(dir.path(), bind, idle()).await.unwrap();
        let server = server.with_limits(limits).with_checker(judge, 64);
        let address = server.local_addr();
        let token = Tokens::open(dir.path()).unwrap().create("test", Role::Read).unwrap().secret;
        tokio::spawn(server.run(Box::pin(std::future::pending())));
        Crowded { address, token, dir }
    }

    /// A connection over which this much of a request was sent.
    async fn sent(&self, text: &str) -> TcpStream {
        let mut socket = TcpStream::connect(self.address).await.unwrap();
        // The server may have closed it already.
        let _ = socket.write_all(text.as_bytes()).await;
        socket
    }

    /// The beginning of the response, over a separate connection.
    async fn get(&self, path: &str) -> String {
        let (host, token) = (self.address, &self.token);
        let request = format!(
            "GET {path} HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {token}\r\nconnection: close\r\n\r\n"
        );
        let mut socket = self.sent(&request).await;
        let mut answer = Vec::new();
        let read = timeout(SOON, socket.read_to_end(&mut answer)).await;
        assert!(read.is_ok(), "{path} was not answered in time");
        String::from_utf8_lossy(&answer).chars().take(15).collect()
    }
}

#[tokio::test]
async fn who_wants_more_than_can_be_done_keeps_nobody_else_from_the_server() {
    let mut crowded = Crowded::with_limits(Limits::default()).await;
    let run = "much/20261123T120431.207Z";
    fs::create_dir_all(crowded.dir.path().join(run)).unwrap();
    let (host, token) = (crowded.address, &crowded.token);
    let mut waiting = Vec::new();
    for _ in 0..100 {
        let request = format!(
            "GET /api/v1/runs/{run}/evidence HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {token}\r\n\r\n"
        );
        waiting.push(crowded.sent(&request).await);
    }
    let tokens = Tokens::open(crowded.dir.path()).unwrap();
    crowded.token = tokens.create("other", Role::Read).unwrap().secret;
    // Some requests are still on their way.
    for _ in 0..20 {
        assert_eq!(crowded.get("/api/v1/runs").await, "HTTP/1.1 200 OK");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until the server has closed a connection, and reads what it still sends.
async fn is_ended(socket: &mut TcpStream) -> bool {
    let mut rest = Vec::new();
    timeout(SOON * 4, socket.read_to_end(&mut rest)).await.is_ok()
}

fn login(address: SocketAddr, bytes: usize) -> String {
    format!(
        "POST /api/v1/session HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/json\r\ncontent-length: {bytes}\r\n\r\n"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_clients_idle_ones_and_a_flood_of_logins_keep_nobody_from_the_server() {
    // Fewer slots than clients, so that some are evicted.
    let crowded = Crowded::with_limits(Limits { connections: 300, ..Limits::default() }).await;
    let address = crowded.address;
    let mut kept = Vec::new();
    for _ in 0..200 {
        kept.push(crowded.sent(&login(address, 500)).await);
        kept.push(crowded.sent("").await);
    }
    let flood = tokio::spawn(async move {
        let request = format!("{}{{\"token\":\"x\"}}", login(address, 13));
        loop {
            if let Ok(mut socket) = TcpStream::connect(address).await {
                let _ = socket.write_all(request.as_bytes()).await;
                let _ = socket.read(&mut [0; 64]).await;
            }
        }
    });
    let mut took = Vec::new();
    for _ in 0..50 {
        for path in ["/healthz", "/api/v1/runs"] {
            let began = Instant::now();
            assert_eq!(crowded.get(path).await, "HTTP/1.1 200 OK", "{path}");
            took.push(began.elapsed());
        }
    }
    flood.abort();
    took.sort();
    assert!(took[took.len() / 2] < Duration::from_secs(1), "{took:?}");
}

#[tokio::test]
async fn who_keeps_the_server_waiting_is_sent_away() {
    let short = Duration::from_millis(300);
    let limits = Limits { head: short, body: short, answer: short, ..Limits::default() };
    let crowded = Crowded::with_limits(limits).await;
    let whole = format!("GET /healthz HTTP/1.1\r\nhost: {}\r\n\r\n", crowded.address);
    for (kind, text) in [
        ("idle from the start", String::new()),
        ("idle after an answer", whole.clone()),
        ("half a head", whole[..20].to_owned()),
        ("no body", login(crowded.address, 500)),
    ] {
        let mut socket = crowded.sent(&text).await;
        assert!(is_ended(&mut socket).await, "{kind}");
    }
}

#[tokio::test]
async fn who_never_reads_its_answers_is_sent_away() {
    let limits = Limits { answer: Duration::from_millis(300), ..Limits::default() };
    let crowded = Crowded::with_limits(limits).await;
    let request = format!("GET /openapi.json HTTP/1.1\r\nhost: {}\r\n\r\n", crowded.address);
    let mut socket = TcpStream::connect(crowded.address).await.unwrap();
    // More than the buffers of both ends hold; then the server reads no further requests either.
    let sending = async { while socket.write_all(request.as_bytes()).await.is_ok() {} };
    assert!(timeout(SOON * 12, sending).await.is_ok(), "the server waits for ever");
}

#[tokio::test]
async fn requests_that_wait_for_their_turn_do_not_take_all_connections() {
    let run = "much/20261123T120431.207Z";
    let evidence = format!("GET /api/v1/runs/{run}/evidence");
    for (line, bytes) in [(evidence.as_str(), 0), ("POST /api/v1/histories", 500)] {
        let crowded = Crowded::with_limits(Limits { connections: 48, ..Limits::default() }).await;
        fs::create_dir_all(crowded.dir.path().join(run)).unwrap();
        let tokens = Tokens::open(crowded.dir.path()).unwrap();
        let (host, token) = (crowded.address, tokens.create("other", Role::Run).unwrap().secret);
        let request = format!(
            "{line} HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {token}\r\ncontent-length: {bytes}\r\n\r\n"
        );
        let mut waiting = Vec::new();
        for _ in 0..60 {
            waiting.push(crowded.sent(&request).await);
            // The server reads each before the next one comes.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        for path in ["/healthz", "/api/v1/runs"] {
            assert_eq!(crowded.get(path).await, "HTTP/1.1 200 OK", "{path} beside {line}");
        }
    }
}

#[tokio::test]
async fn headers_beyond_the_stated_size_are_refused() {
    let crowded = Crowded::with_limits(Limits::default()).await;
    for (bytes, status) in [(127 << 10, "200"), (129 << 10, "431"), (200_000, "431")] {
        let filler = "x".repeat(bytes);
        let request =
            format!("GET /healthz HTTP/1.1\r\nhost: localhost\r\nx-filler: {filler}\r\n\r\n");
        let mut begin = [0; 12];
        crowded.sent(&request).await.read_exact(&mut begin).await.unwrap();
        assert_eq!(String::from_utf8_lossy(&begin), format!("HTTP/1.1 {status}"), "{bytes}");
    }
}
