//! One request to a node's admin endpoint, `GET /admin/health`.

use serde::Deserialize;
use std::net::SocketAddr;
use std::time::Duration;

/// How long the exchange may take.
const LIMIT: Duration = Duration::from_millis(500);
/// An answer is not longer than this.
const MOST_BYTES: u64 = 64 * 1024;

/// A node's health report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Health {
    /// Its number.
    pub(super) node_id: u64,
    /// Whether it leads the Raft group.
    pub(super) is_leader: bool,
}

/// Asks the node whose admin endpoint is here.
pub(super) async fn ask(endpoint: SocketAddr) -> Option<Health> {
    let exchange = move || {
        let request = ureq::get(format!("http://{endpoint}/admin/health")).config();
        let request = request.proxy(None).max_redirects(0).timeout_global(Some(LIMIT)).build();
        let mut answer = request.call().ok().filter(|answer| answer.status() == 200)?;
        let body = answer.body_mut().with_config().limit(MOST_BYTES).read_to_vec().ok()?;
        serde_json::from_slice::<Health>(&body).ok()
    };
    tokio::task::spawn_blocking(exchange).await.ok().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn the_leader_is_read_from_the_answer() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = listener.local_addr().unwrap();
        let serving = tokio::spawn(async move {
            for status in ["200 OK", "503 Unavailable"] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                assert!(request.starts_with(b"GET /admin/health "));
                let body =
                    r#"{"status":"ok","node_id":2,"is_leader":true,"cluster_nodes":[1,2,3]}"#;
                let answer =
                    format!("HTTP/1.0 {status}\r\nContent-Type: application/json\r\n\r\n{body}");
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        assert_eq!(ask(endpoint).await, Some(Health { node_id: 2, is_leader: true }));
        assert_eq!(ask(endpoint).await, None, "it is unavailable");
        serving.await.unwrap();
        assert_eq!(ask(endpoint).await, None, "nobody listens any more");
    }
}
