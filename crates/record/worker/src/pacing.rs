//! The clock of the main phase, which starts when the clients are up and running.
//!
//! Clients need a moment to find their brokers, and a group needs a moment to form; on a busy machine that is seconds. A
//! run that started its clock and faults earlier would spend them on idle clients, and prove little. So the main phase
//! starts once the threads have got a meaningful response, or after [`WARM_UP_LIMIT`] at the latest, since a run must
//! also show a cluster that does not respond. Earlier operations are recorded and checked like all others.

use crate::plan::Workload;
use crate::session::Shared;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Barrier, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long clients may take to get going before the main phase begins without them.
pub const WARM_UP_LIMIT: Duration = Duration::from_secs(15);
/// The interval at which readiness is polled.
const LOOK: Duration = Duration::from_millis(20);

/// How long a thread waits before each operation while the clients are throttled. Members of a group must still poll in time.
const THROTTLED_GAP: Duration = Duration::from_secs(1);

/// When the main phase began, and when it is over.
#[derive(Debug)]
pub struct PhaseClock {
    length: Duration,
    began: OnceLock<Instant>,
    begins: CancellationToken,
    start_line: Option<Arc<StartLine>>,
    /// The clients are throttled for as long as this has a receiver.
    throttle: watch::Sender<()>,
}

/// Where the workloads that run side by side wait for each other, so that they also end together.
#[derive(Debug)]
pub struct StartLine {
    all: Barrier,
    go: CancellationToken,
}

impl StartLine {
    /// How long the first workload waits for the others. A JVM's clients may take much longer, and get going under the first fault.
    const PATIENCE: Duration = Duration::from_secs(3);

    /// That of so many workloads.
    #[must_use]
    pub fn of(workloads: usize) -> Self {
        StartLine { all: Barrier::new(workloads), go: CancellationToken::new() }
    }

    async fn cross(&self) {
        self.go.run_until_cancelled(tokio::time::timeout(Self::PATIENCE, self.all.wait())).await;
        self.go.cancel();
    }
}

impl PhaseClock {
    /// A main phase of this length that has not begun.
    #[must_use]
    pub fn new(length: Duration) -> Self {
        PhaseClock {
            length,
            began: OnceLock::new(),
            begins: CancellationToken::new(),
            start_line: None,
            throttle: watch::Sender::default(),
        }
    }

    /// The same for one of the workloads that share this line.
    #[must_use]
    pub fn together(self, start_line: Arc<StartLine>) -> Self {
        PhaseClock { start_line: Some(start_line), ..self }
    }

    /// Starts the clock. Later calls change nothing.
    pub fn begin(&self) {
        self.began.get_or_init(Instant::now);
        self.begins.cancel();
    }

    /// Waits until the clock starts.
    pub async fn begun(&self) {
        self.begins.cancelled().await;
    }

    /// The time since the clock started; zero before that.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.began.get().map_or(Duration::ZERO, Instant::elapsed)
    }

    /// Slows the clients down until the result is dropped.
    pub(crate) fn throttle(&self) -> watch::Receiver<()> {
        self.throttle.subscribe()
    }

    /// Waits until nothing slows the clients down.
    pub(crate) async fn unthrottled(&self) {
        self.throttle.closed().await;
    }

    fn is_over_at(&self, moment: Instant) -> bool {
        self.began.get().is_some_and(|began| moment.duration_since(*began) >= self.length)
    }
}

/// Begins the main phase once the threads have got going, or at the latest after [`WARM_UP_LIMIT`].
pub(crate) async fn warm_up(shared: &Shared, stop: &CancellationToken) {
    let limit = Instant::now() + WARM_UP_LIMIT;
    let threads = match shared.plan.workload {
        // One producer of each pair may be fenced every time.
        Workload::Fencing => shared.plan.concurrency.div_ceil(2),
        _ => shared.plan.concurrency,
    };
    let line = shared.time.start_line.as_deref();
    let is_late = || Instant::now() >= limit || line.is_some_and(|line| line.go.is_cancelled());
    while shared.recorder.answered() < threads && !is_late() && !stop.is_cancelled() {
        tokio::time::sleep(LOOK).await;
    }
    if let Some(line) = line {
        line.cross().await;
    }
    shared.time.begin();
}

/// One thread of the main phase: its number, and when its next operation is due.
#[derive(Debug)]
pub(crate) struct Pacer {
    pub(crate) thread: u32,
    pub(crate) stop: CancellationToken,
    due: Instant,
}

impl Pacer {
    pub(crate) fn new(thread: u32, stop: CancellationToken) -> Self {
        Pacer { thread, stop, due: Instant::now() }
    }

    /// Waits for the next operation's time. Nothing is left to do once that is past the end of the main phase or the
    /// thread is to stop.
    pub(crate) async fn is_due(&mut self, shared: &Shared, gap: Duration) -> bool {
        if !shared.time.throttle.is_closed() {
            self.stop
                .run_until_cancelled(tokio::time::timeout(THROTTLED_GAP, shared.time.unthrottled()))
                .await;
        }
        // A thread that was held up does not make up for it in a burst.
        self.due = (self.due + gap).max(Instant::now());
        if shared.time.is_over_at(self.due) || self.stop.is_cancelled() {
            return false;
        }
        tokio::select! {
            () = tokio::time::sleep_until(self.due) => !shared.time.is_over_at(self.due),
            () = self.stop.cancelled() => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorder::{Draft, Recorder};
    use perjury_history::{F, Header, Kind, Mop, Payload, Process};

    fn shared(dir: &std::path::Path) -> Shared {
        let path = dir.join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), std::time::Instant::now());
        let plan = crate::plan::tests::plan(1);
        Shared::new(plan, "127.0.0.1:1".into(), Arc::new(recorder.unwrap()), Arc::default())
    }

    fn answer(shared: &Shared, process: u32) {
        let value = Payload::Mops(vec![Mop::Send {
            key: "t-0".into(),
            value: i64::from(process).into(),
            offset: Some(Some(0)),
        }]);
        let draft = Draft::new(Process::Client(process), Kind::Ok, F::Send, value);
        shared.recorder.record(draft).unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn time_counts_from_the_answer_to_the_last_thread() {
        let dir = tempfile::tempdir().unwrap();
        let shared = shared(dir.path());
        let stop = CancellationToken::new();
        let mut turn = Pacer::new(0, stop.clone());
        let clients = async {
            for process in 0..shared.plan.concurrency {
                tokio::time::sleep(Duration::from_secs(2)).await;
                assert_eq!(shared.time.elapsed(), Duration::ZERO);
                assert!(turn.is_due(&shared, Duration::ZERO).await);
                answer(&shared, process);
            }
        };
        tokio::join!(clients, warm_up(&shared, &stop));
        let left = Duration::from_millis(shared.plan.time_limit_ms) - shared.time.elapsed();
        assert!(left > Duration::from_secs(29));
        assert!(turn.is_due(&shared, left - Duration::from_millis(1)).await);
        assert!(!turn.is_due(&shared, Duration::from_millis(2)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn throttled_threads_go_on_slowly_and_speed_up_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let (shared, mut turn) = (shared(dir.path()), Pacer::new(0, CancellationToken::new()));
        let (throttle, began) = (shared.time.throttle(), Instant::now());
        assert!(turn.is_due(&shared, Duration::ZERO).await);
        assert_eq!(began.elapsed(), THROTTLED_GAP);
        tokio::join!(turn.is_due(&shared, Duration::ZERO), async {
            tokio::time::sleep(LOOK).await;
            drop(throttle);
        });
        assert_eq!(began.elapsed(), THROTTLED_GAP + LOOK);
    }

    #[tokio::test(start_paused = true)]
    async fn fenced_producers_are_not_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let mut shared = shared(dir.path());
        shared.plan.workload = Workload::Fencing;
        let began = Instant::now();
        (0..shared.plan.concurrency).step_by(2).for_each(|process| answer(&shared, process));
        warm_up(&shared, &CancellationToken::new()).await;
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cluster_that_does_not_answer_is_not_waited_for_without_end() {
        let dir = tempfile::tempdir().unwrap();
        let shared = shared(dir.path());
        let began = Instant::now();
        answer(&shared, 0);
        warm_up(&shared, &CancellationToken::new()).await;
        assert!(began.elapsed() >= WARM_UP_LIMIT && began.elapsed() < WARM_UP_LIMIT * 2);
    }
}
