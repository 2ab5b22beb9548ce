//! The output of a container.

use crate::engine::Engine;
use crate::logs::{LogCapture, LogStream, without_colour};
use bollard::query_parameters::LogsOptions;
use chrono::{DateTime, Utc};
use futures::StreamExt;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, DuplexStream};

/// The pause before a container that has ended is asked again.
const AGAIN: Duration = Duration::from_millis(500);
const BUFFER_BYTES: usize = 64 * 1024;

/// Captures what a container prints after this time, also across its restarts. Ends only with an error.
pub(super) async fn follow(
    engine: Engine,
    id: String,
    since: DateTime<Utc>,
    capture: LogCapture,
) -> io::Result<()> {
    let file = capture.open(LogStream::Stdout)?;
    let (sink, source) = tokio::io::duplex(BUFFER_BYTES);
    tokio::join!(copy(&engine, &id, since, sink), capture.pump(LogStream::Stdout, source, file)).0
}

async fn copy(
    engine: &Engine,
    id: &str,
    mut last: DateTime<Utc>,
    mut sink: DuplexStream,
) -> io::Result<()> {
    loop {
        // The API takes whole seconds, so it repeats some lines.
        let (copied, since) = (last, i32::try_from(last.timestamp()).unwrap_or(0));
        let options = LogsOptions { follow: true, timestamps: true, since, ..both_streams() };
        let mut lines = engine.api.logs(id, Some(options));
        while let Some(Ok(line)) = lines.next().await {
            let line = line.to_string();
            let Some((at, text)) = stamped(&line).filter(|(at, _)| *at > copied) else { continue };
            last = last.max(at);
            sink.write_all(format!("{}\n", text.trim_end_matches('\n')).as_bytes()).await?;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

fn both_streams() -> LogsOptions {
    LogsOptions { stdout: true, stderr: true, ..LogsOptions::default() }
}

fn stamped(line: &str) -> Option<(DateTime<Utc>, &str)> {
    let (at, text) = line.split_once(' ')?;
    Some((DateTime::parse_from_rfc3339(at).ok()?.to_utc(), text))
}

/// The last lines of a container, without secrets, each indented on a line of its own.
pub(super) async fn tail(engine: &Engine, id: &str) -> String {
    let options = LogsOptions { tail: "12".into(), ..both_streams() };
    let lines: Vec<_> = engine.api.logs(id, Some(options)).collect().await;
    let secrets = perjury_secrets::Secrets::new();
    let shown = |line: String| format!("\n    {}", secrets.text(without_colour(&line).trim_end()));
    lines.into_iter().flatten().map(|line| shown(line.to_string())).collect()
}
