//! The proxy between one process and a database or an HTTP service.
//!
//! It reads no protocol: a call is whatever the client sends until the service answers.

use crate::tap::ProcessTap;
use axum::http::StatusCode;
use parking_lot::Mutex;
use perjury_app_checker::Failure;
use perjury_history::wire::Request;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

const CHUNK: usize = 16 << 10;
/// How much of a held call is read ahead, to see whether its client still waits.
const HELD_MAX: usize = 1 << 20;

/// Dropping it ends its connections.
pub(crate) struct Downstream {
    _accepting: AbortOnDropHandle<()>,
}

impl Downstream {
    pub(crate) fn open(
        port: u16,
        service: &str,
        upstream: &str,
        tap: &Arc<ProcessTap>,
    ) -> io::Result<Downstream> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        listener.set_nonblocking(true)?;
        let listener = TcpListener::from_std(listener)?;
        let (service, upstream, tap) = (service.to_owned(), upstream.to_owned(), Arc::clone(tap));
        let accepting = async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                let connection = Connection {
                    service: service.clone(),
                    tap: Arc::clone(&tap),
                    call: Mutex::default(),
                };
                connections.spawn(connection.carry(client, upstream.clone()));
            }
        };
        Ok(Downstream { _accepting: AbortOnDropHandle::new(tokio::spawn(accepting)) })
    }
}

struct Connection {
    service: String,
    tap: Arc<ProcessTap>,
    /// The call that waits for its answer.
    call: Mutex<Option<crate::tap::Decision>>,
}

impl Connection {
    async fn carry(self, mut client: TcpStream, upstream: String) -> io::Result<()> {
        let mut server = TcpStream::connect(upstream).await.inspect_err(|error| {
            self.tap.seen.lock().unreachable = Some((self.service.clone(), error.to_string()));
        })?;
        client.set_nodelay(true).and(server.set_nodelay(true))?;
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        let last_words = tokio::select! {
            refused = self.calls(from_client, to_server) => refused?,
            ended = self.answers(from_server, to_client) => return ended,
        };
        drop(server);
        client.write_all(last_words.as_bytes()).await?;
        client.shutdown().await?;
        // Closing with the rest of the request unread would reset the connection, and lose the answer.
        tokio::io::copy(&mut client, &mut tokio::io::sink()).await.map(drop)
    }

    /// Forwards calls until one is refused, and returns the answer to that.
    async fn calls(
        &self,
        mut client: ReadHalf<'_>,
        mut server: WriteHalf<'_>,
    ) -> io::Result<String> {
        let mut chunk = Vec::with_capacity(CHUNK);
        while client.read_buf(&mut chunk).await? > 0 {
            if self.call.lock().is_none() {
                let http = is_http(&chunk);
                let call = Request::Call { service: self.service.clone(), http };
                let decision = self.tap.decide(call, hung_up(&mut client, &mut chunk)).await;
                if let Some(failure) = decision.failure.filter(|one| *one != Failure::Cut) {
                    let status = failure
                        .status()
                        .filter(|_| http)
                        .and_then(|one| StatusCode::from_u16(one).ok());
                    let error = status.map_or("ConnectionClosed".into(), |one| {
                        one.canonical_reason().unwrap_or(one.as_str()).replace(' ', "")
                    });
                    self.tap.answer(decision.exchange, Some(&error));
                    return Ok(status.map(response).unwrap_or_default());
                }
                *self.call.lock() = Some(decision);
            }
            server.write_all(&chunk).await?;
            chunk.clear();
        }
        // A client that has sent everything may still read.
        server.shutdown().await?;
        std::future::pending().await
    }

    async fn answers(&self, mut server: ReadHalf<'_>, mut client: WriteHalf<'_>) -> io::Result<()> {
        let mut chunk = vec![0; CHUNK];
        while let length @ 1.. = server.read(&mut chunk).await? {
            let call = self.call.lock().take().unwrap_or_default();
            self.tap.answer(call.exchange, None);
            match call.failure {
                Some(Failure::Cut) => break,
                _ if call.is_last => {
                    self.tap.stop();
                    std::future::pending().await
                }
                _ => client.write_all(&chunk[..length]).await?,
            }
        }
        Ok(())
    }
}

/// A response with this status, and the header that a real service would add.
fn response(status: StatusCode) -> String {
    let header = match status {
        StatusCode::TOO_MANY_REQUESTS => "Retry-After: 1\r\n",
        StatusCode::UNAUTHORIZED => "WWW-Authenticate: Bearer error=\"invalid_token\"\r\n",
        _ => "",
    };
    format!("HTTP/1.1 {status}\r\n{header}Content-Length: 0\r\nConnection: close\r\n\r\n")
}

/// Ends when the client closes its connection, and keeps what it sends until then.
async fn hung_up(client: &mut ReadHalf<'_>, call: &mut Vec<u8>) {
    while call.len() < HELD_MAX {
        if !matches!(client.read_buf(call).await, Ok(1..)) {
            return;
        }
    }
    std::future::pending().await
}

fn is_http(call: &[u8]) -> bool {
    let line = call.split(|byte| *byte == b'\r').next().unwrap_or_default();
    line.ends_with(b" HTTP/1.1") || line.ends_with(b" HTTP/1.0")
}
