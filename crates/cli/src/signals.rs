//! Termination signals: a command finishes what it began, and leaves the machine as it was.

use perjury_run::Stop;
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// Ctrl-C, what service managers and containers send, a terminal that is lost, and Ctrl-\\.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
    quit: Signal,
}

impl Signals {
    /// Listens from now on. Needs a runtime.
    ///
    /// # Errors
    /// When the system refuses.
    pub(crate) fn listen() -> io::Result<Signals> {
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            // A process started with `nohup` must outlive the terminal.
            hangup: if perjury_platform::processes::ignores(SignalKind::hangup().as_raw_value()) {
                None
            } else {
                Some(signal(SignalKind::hangup())?)
            },
            quit: signal(SignalKind::quit())?,
        })
    }

    /// Waits for the next one.
    pub(crate) async fn next(&mut self) {
        let hangup = async {
            match &mut self.hangup {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            _ = self.quit.recv() => {}
            _ = hangup => {}
        }
    }
}

/// The first signal ends a run gracefully, and the second at once. Needs a runtime.
pub(crate) fn stop_of_run() -> io::Result<Stop> {
    let stop = Stop::default();
    let (mut signals, on_signal) = (Signals::listen()?, stop.clone());
    tokio::spawn(async move {
        loop {
            signals.next().await;
            on_signal.ask();
        }
    });
    Ok(stop)
}

/// Cancels `stop` with the first signal. Needs a runtime.
pub(crate) fn stop_on_signal(stop: CancellationToken) {
    match Signals::listen() {
        Ok(mut signals) => {
            tokio::spawn(async move {
                signals.next().await;
                stop.cancel();
            });
        }
        // Without a listener a signal ends the process anyway, only less gently.
        Err(error) => tracing::warn!(%error, "signals end this command immediately"),
    }
}
