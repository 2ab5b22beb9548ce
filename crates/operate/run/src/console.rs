//! What a run tells while it lasts.

use perjury_worker::progress::Progress;
use perjury_worker::session::Shared;
use std::time::Duration;

/// How often the progress of a phase is told.
const EVERY: Duration = Duration::from_millis(250);

/// Receives the progress of a run. Lines are for display and have no fixed form.
pub trait Console: Sync {
    /// Prints one line.
    fn print(&self, text: &str);

    /// Receives what the run is doing, up to several times a second. The console decides how much of that it shows.
    fn progress(&self, _phase: &Phase<'_>) {}
}

/// What is being done, and how far it has come.
#[derive(Debug, Clone, Copy)]
pub struct Phase<'a> {
    /// What is being done, such as `reading back`.
    pub name: &'a str,
    /// How much of its time has passed, and how much it takes in all, if that is known.
    pub clock: Option<(Duration, Duration)>,
    /// What the clients have done so far, if they are at work.
    pub counters: Option<&'a Progress>,
}

impl<'a> Phase<'a> {
    /// A phase of which only the name is known.
    #[must_use]
    pub fn named(name: &'a str) -> Self {
        Phase { name, clock: None, counters: None }
    }

    pub(crate) fn of_clients(name: &'a str, shared: &'a Shared) -> Self {
        Phase { name, clock: None, counters: Some(&shared.progress) }
    }
}

/// Does the work, and meanwhile tells the console its phase.
pub(crate) async fn showing<'a, T>(
    work: impl Future<Output = T>,
    console: &dyn Console,
    phase: impl Fn() -> Phase<'a>,
) -> T {
    tokio::pin!(work);
    loop {
        console.progress(&phase());
        if let Ok(outcome) = tokio::time::timeout(EVERY, &mut work).await {
            return outcome;
        }
    }
}
