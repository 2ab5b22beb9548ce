//! The user's command. It operates their cluster, so it is never killed, and only stopped on their request.

use crate::{Console, Stop};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_secrets::Private;
use std::ffi::OsString;
use std::io;
use tokio::process::Child;
use tokio::sync::Mutex;

pub(super) struct Command {
    words: Private<Vec<OsString>>,
    started: Mutex<Option<io::Result<Child>>>,
}

impl Command {
    pub(super) fn new(words: &[OsString]) -> Command {
        Command { words: words.to_vec().into(), started: Mutex::default() }
    }

    pub(super) fn is_given(&self) -> bool {
        !self.words.is_empty()
    }

    /// Starts it and waits for its end; for ever if there is none. Its output goes to stderr, since stdout has the report.
    pub(super) async fn run(&self, bootstrap: &str) {
        let Some((program, arguments)) = self.words.expose().split_first() else {
            return std::future::pending().await;
        };
        let mut command = tokio::process::Command::new(program);
        command.args(arguments).env("KAFKA_BOOTSTRAP_SERVERS", bootstrap).stdout(io::stderr());
        if let Ok(child) = self.started.lock().await.insert(command.spawn()) {
            // `end` asks for the result.
            let _ = child.wait().await;
        }
    }

    /// Waits for it once the watch is over, and says why it did not succeed while it was watched.
    pub(super) async fn end(&self, stop: &Stop, console: &dyn Console) -> Option<String> {
        let mut child = match self.started.lock().await.take() {
            None => {
                return self.is_given().then(|| {
                    "The command was not started, since not every partition had accepted a write."
                        .into()
                });
            }
            Some(Err(error)) => return Some(format!("The command could not be started: {error}.")),
            Some(Ok(child)) => child,
        };
        // Only a child whose end `run` has not seen still has its id.
        let Some(pid) = child.id().and_then(|pid| i32::try_from(pid).ok()) else {
            let status = child.wait().await.ok()?;
            return (!status.success()).then(|| format!("The command failed ({status})."));
        };
        console.print("the watch is over; waiting for the command");
        if stop.early.run_until_cancelled(child.wait()).await.is_none() {
            // It may have ended meanwhile.
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
            stop.now.run_until_cancelled(child.wait()).await;
        }
        Some("The watch ended before the command did.".into())
    }
}
