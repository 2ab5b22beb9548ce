//! The proxy between one process and a database or an HTTP service.
//!
//! It reads no protocol: a call is whatever the client sends until the service answers.

use crate::watch::Watch;
use parking_lot::Mutex;
use perjury_effects::Action;
use perjury_history::wire::Request;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

const CHUNK: usize = 16 << 10;
/// How much of a held call is read ahead, to see whether its client still waits.
const HELD_MAX: usize = 1 << 20;
const UNAVAILABLE: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

/// Dropping it ends its connections.
pub(crate) struct Downstream {
    pub(crate) address: SocketAddr,
    _accepting: AbortOnDropHandle<()>,
}

impl Downstream {
    pub(crate) async fn open(
        service: &str,
        upstream: &str,
        watch: &Arc<Watch>,
    ) -> io::Result<Downstream> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, service, upstream, watch) =
            (listener.local_addr()?, service.to_owned(), upstream.to_owned(), Arc::clone(watch));
        let accepting = async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                let connection = Connection {
                    service: service.clone(),
                    watch: Arc::clone(&watch),
                    call: Mutex::default(),
                };
                connections.spawn(connection.carry(client, upstream.clone()));
            }
        };
        Ok(Downstream { address, _accepting: AbortOnDropHandle::new(tokio::spawn(accepting)) })
    }
}

struct Connection {
    service: String,
    watch: Arc<Watch>,
    /// The call that waits for its answer.
    call: Mutex<Option<crate::watch::Decision>>,
}

impl Connection {
    async fn carry(self, mut client: TcpStream, upstream: String) -> io::Result<()> {
        let mut server = TcpStream::connect(upstream).await.inspect_err(|error| {
            self.watch.seen.lock().unreachable = Some((self.service.clone(), error.to_string()));
        })?;
        client.set_nodelay(true).and(server.set_nodelay(true))?;
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        let last_words = tokio::select! {
            refused = self.calls(from_client, to_server) => refused?,
            ended = self.answers(from_server, to_client) => return ended,
        };
        drop(server);
        client.write_all(last_words).await?;
        client.shutdown().await?;
        // Closing with the rest of the request unread would reset the connection, and lose the answer.
        tokio::io::copy(&mut client, &mut tokio::io::sink()).await.map(drop)
    }

    /// Forwards calls until one is refused, and returns the answer to that.
    async fn calls(
        &self,
        mut client: ReadHalf<'_>,
        mut server: WriteHalf<'_>,
    ) -> io::Result<&'static [u8]> {
        let mut chunk = Vec::with_capacity(CHUNK);
        while client.read_buf(&mut chunk).await? > 0 {
            if self.call.lock().is_none() {
                let http = is_http(&chunk);
                let call = Request::Call { service: self.service.clone(), http };
                let decision = self.watch.decide(call, hung_up(&mut client, &mut chunk)).await;
                if let Some(action @ (Action::Refuse | Action::Outage | Action::Down)) =
                    decision.action
                {
                    let is_answered = http && action != Action::Down;
                    self.watch.answer(
                        decision.exchange,
                        Some(if is_answered { "ServiceUnavailable" } else { "ConnectionClosed" }),
                    );
                    return Ok(if is_answered { UNAVAILABLE } else { &[] });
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
            self.watch.answer(call.exchange, None);
            match call.action {
                Some(Action::Cut) => break,
                Some(Action::KillAfter) => {
                    self.watch.stop();
                    std::future::pending().await
                }
                _ => client.write_all(&chunk[..length]).await?,
            }
        }
        Ok(())
    }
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
