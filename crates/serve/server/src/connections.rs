//! Connection limits: slow clients make room for others.
//!
//! A client may open connections and send nothing, send a request a byte at a time, or never read its response. Each of these
//! times out. When there are too many connections, the server closes the longest-waiting one of the address that has the most. So
//! a new connection always gets in, and none is closed while the server is working on its request.

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::ConnectInfo;
use axum::http::{HeaderValue, header};
use futures::TryFutureExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use nix::sys::resource::{Resource, getrlimit};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::ServiceExt;

/// Headers with the request line are never longer, in bytes.
const HEAD_BYTES_MAX: usize = 128 << 10;
/// How long the server waits for a free descriptor before it looks again.
const NO_DESCRIPTOR: Duration = Duration::from_millis(50);
/// How long answers in progress may take once the server ends.
const FAREWELL: Duration = Duration::from_secs(30);

/// Timeouts for slow clients, and the connection limit.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The time from the end of one request until the head of the next has arrived.
    pub head: Duration,
    /// The time until the body has arrived; a large one gets longer.
    pub body: Duration,
    /// The time until the client reads more of a response.
    pub answer: Duration,
    /// Connections at the same time.
    pub connections: usize,
}

impl Default for Limits {
    /// Half of the descriptors that this process may have are for connections: answering takes some, too.
    fn default() -> Limits {
        let descriptors = getrlimit(Resource::RLIMIT_NOFILE).map_or(256, |(soft, _)| soft);
        let connections = usize::try_from(descriptors / 2).unwrap_or(usize::MAX).clamp(16, 1024);
        Limits {
            head: Duration::from_secs(30),
            body: Duration::from_secs(10),
            answer: Duration::from_secs(30),
            connections,
        }
    }
}

/// One connection.
#[derive(Debug)]
struct ClientConnection {
    address: IpAddr,
    /// Since when the server has been waiting for it; `None` while the server works on its request.
    waiting: Mutex<Option<Instant>>,
    leave: CancellationToken,
}

/// The handle that requests have to their connection.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionHandle(Arc<ClientConnection>);

/// The server works for a connection until this is dropped.
#[derive(Debug)]
pub(crate) struct BusyGuard(Arc<ClientConnection>);

impl ConnectionHandle {
    /// Marks the connection as busy with a request.
    pub(crate) fn busy(&self) -> BusyGuard {
        *self.0.waiting.lock() = None;
        BusyGuard(Arc::clone(&self.0))
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        *self.0.waiting.lock() = Some(Instant::now());
    }
}

/// All connections.
#[derive(Debug, Default)]
struct ClientConnections(Mutex<BTreeMap<u64, Arc<ClientConnection>>>);

impl ClientConnections {
    /// Admits one more connection, evicting another if there are already `most`. `None` if all of them are busy.
    fn admit(&self, number: u64, address: IpAddr, most: usize) -> Option<ConnectionHandle> {
        if self.0.lock().len() >= most && !self.make_room() {
            return None;
        }
        let waiting = Mutex::new(Some(Instant::now()));
        let client =
            Arc::new(ClientConnection { address, waiting, leave: CancellationToken::new() });
        self.0.lock().insert(number, Arc::clone(&client));
        Some(ConnectionHandle(client))
    }

    /// Ends the connection that waits longest among those of the address that has most; false when none waits.
    fn make_room(&self) -> bool {
        let mut clients = self.0.lock();
        let mut of_address = BTreeMap::<IpAddr, usize>::new();
        for client in clients.values() {
            *of_address.entry(client.address).or_default() += 1;
        }
        let waiting = clients.iter().filter_map(|(number, client)| {
            let since = (*client.waiting.lock())?;
            Some(((of_address.get(&client.address).copied(), Reverse(since)), *number))
        });
        let Some((_, number)) = waiting.max() else { return false };
        if let Some(client) = clients.remove(&number) {
            client.leave.cancel();
        }
        true
    }
}

/// Answers until `stop` is cancelled; then ends what waits, and finishes the answers in progress.
pub(crate) async fn serve(
    listener: TcpListener,
    app: Router,
    limits: Limits,
    stop: CancellationToken,
) {
    let (clients, tasks) = (Arc::new(ClientConnections::default()), TaskTracker::new());
    for number in 0.. {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => break,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // Usually no descriptor is left, which ends when a client disconnects.
                tracing::warn!(%error, "cannot accept a connection");
                clients.make_room();
                tokio::time::sleep(NO_DESCRIPTOR).await;
                continue;
            }
        };
        let Some(handle) = clients.admit(number, peer.ip(), limits.connections) else { continue };
        let (app, clients, stop) = (app.clone(), Arc::clone(&clients), stop.clone());
        tasks.spawn(async move {
            attend(stream, peer, app, limits, handle, stop).await;
            clients.0.lock().remove(&number);
        });
    }
    tasks.close();
    // A client that has not read its response by now is dropped.
    let _ = tokio::time::timeout(FAREWELL, tasks.wait()).await;
}

/// Answers the requests of one connection until it ends, or has to leave.
async fn attend(
    stream: TcpStream,
    peer: SocketAddr,
    app: Router,
    limits: Limits,
    handle: ConnectionHandle,
    stop: CancellationToken,
) {
    let taken = perjury_platform::sockets::end_if_unread(stream.as_fd(), limits.answer);
    if let Err(error) = taken {
        tracing::debug!(%error, "cannot set a timeout for unread responses");
    }
    let leave = handle.0.leave.clone();
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(ConnectInfo(peer));
        request.extensions_mut().insert(handle.clone());
        let has_body = !request.body().is_end_stream();
        app.clone().oneshot(request).map_ok(move |mut response| {
            // A refusal may leave the body unread, which ends the connection. Unless told, a client sends its next request there.
            if has_body && !response.status().is_success() {
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(header::CONNECTION, close);
            }
            response
        })
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(limits.head).max_header_size(HEAD_BYTES_MAX);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        // Any error is the client's: it disconnected, or did not send HTTP.
        _ = connection.as_mut() => return,
        () = leave.cancelled() => return,
        () = stop.cancelled() => connection.as_mut().graceful_shutdown(),
    }
    let _ = connection.await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[test]
    fn who_waits_longest_of_the_largest_crowd_makes_room_and_nobody_who_is_served() {
        let clients = ClientConnections::default();
        let of = |n: u8| IpAddr::V4(Ipv4Addr::new(10, 0, 0, n));
        let alone = clients.admit(0, of(1), 4).unwrap();
        let crowd: Vec<ConnectionHandle> =
            (1..4).map(|n| clients.admit(n, of(2), 4).unwrap()).collect();
        let work = crowd[0].busy();
        let late = clients.admit(4, of(3), 4).unwrap();
        let has_left = |handle: &ConnectionHandle| handle.0.leave.is_cancelled();
        assert_eq!(crowd.iter().map(has_left).collect::<Vec<_>>(), [false, true, false]);
        assert!(!has_left(&alone) && !has_left(&late));
        drop(work);
        let works: Vec<BusyGuard> =
            [&alone, &late, &crowd[0], &crowd[2]].map(ConnectionHandle::busy).into_iter().collect();
        assert!(clients.admit(5, of(4), 4).is_none(), "the server works for everybody");
        drop(works);
        assert!(clients.admit(5, of(4), 4).is_some());
    }
}
