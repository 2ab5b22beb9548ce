//! Progress of long work on stderr: one bar on a terminal, and a few plain lines elsewhere.

use crate::output;
use crate::style::{counted, span};
use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use parking_lot::Mutex;
use perjury_run::{Console, Phase};
use perjury_worker::progress::Progress;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

/// Work that is done sooner shows no progress.
const FIRST_AFTER: Duration = Duration::from_secs(2);
/// The least and the most time between two plain lines of one phase. In between, a phase gets ten.
const LINES_APART: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(300));
/// How often the bar is drawn when nothing else happens.
const TICK: Duration = Duration::from_millis(200);

/// The bar that is on the screen. There is one stderr, so there is one bar.
static BAR: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Stderr, for whole lines: the bar makes room for them.
pub(crate) struct AboveBar;

impl Write for AboveBar {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let (bar, write) = (BAR.lock().clone(), || io::stderr().write_all(lines));
        bar.map_or_else(write, |bar| bar.suspend(write)).map(|()| lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Shows progress until it is dropped.
pub(crate) struct Meter {
    quiet: bool,
    has_bar: bool,
    shown: Mutex<Option<Shown>>,
}

/// The phase that was shown last.
struct Shown {
    name: String,
    began: Instant,
    at: Instant,
}

impl Meter {
    pub(crate) fn new(quiet: bool) -> Meter {
        let has_bar = !quiet && !ProgressDrawTarget::stderr().is_hidden();
        Meter { quiet, has_bar, shown: Mutex::default() }
    }

    /// Shows what is being done, how much of its time has passed if that is known, and its figures.
    pub(crate) fn show(&self, name: &str, clock: Option<(Duration, Duration)>, figures: &str) {
        let (now, mut shown) = (Instant::now(), self.shown.lock());
        let same = shown.take_if(|shown| shown.name == name);
        let is_new = same.is_none();
        let shown =
            shown.insert(same.unwrap_or(Shown { name: name.to_owned(), began: now, at: now }));
        let length = clock.map_or(now - shown.began, |(_, length)| length);
        let is_due = now - shown.at >= (length / 10).clamp(LINES_APART.0, LINES_APART.1);
        let time = match clock {
            Some((passed, length)) => {
                format!("{} left", span(rounded_up(length.saturating_sub(passed))))
            }
            None if is_new => String::new(),
            None => format!("{} so far", span(now - shown.began)),
        };
        let parts: Vec<&str> =
            [&time, figures].into_iter().filter(|part| !part.is_empty()).collect();
        let details = parts.join(", ");
        if self.has_bar {
            draw(name, clock, details, is_new);
        } else if is_new || is_due {
            shown.at = now;
            self.print(&if details.is_empty() {
                name.to_owned()
            } else {
                format!("{name}: {details}")
            });
        }
    }
}

fn rounded_up(time: Duration) -> Duration {
    Duration::from_secs(time.as_secs() + u64::from(time.subsec_nanos() > 0))
}

fn draw(name: &str, clock: Option<(Duration, Duration)>, details: String, is_new: bool) {
    let mut slot = BAR.lock();
    let bar = slot.get_or_insert_with(|| ProgressBar::new(1).with_finish(ProgressFinish::AndClear));
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    if is_new {
        let template = match clock {
            Some(_) => "{prefix} {bar:16.cyan/dim} {wide_msg}",
            None => "{prefix} {spinner:.cyan} {wide_msg}",
        };
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style.progress_chars("━╸─"));
        }
        bar.set_prefix(name.to_owned());
        bar.enable_steady_tick(TICK);
    }
    if let Some((passed, length)) = clock {
        bar.set_length(millis(length));
        bar.set_position(millis(passed));
    }
    bar.set_message(details);
}

impl Drop for Meter {
    fn drop(&mut self) {
        if let Some(bar) = BAR.lock().take() {
            bar.finish_and_clear();
        }
    }
}

impl Console for Meter {
    fn print(&self, text: &str) {
        if !self.quiet {
            output::to_stderr(text);
        }
    }

    fn progress(&self, phase: &Phase<'_>) {
        self.show(phase.name, phase.clock, &phase.counters.map(figures).unwrap_or_default());
    }
}

/// What the clients have done, the most important first: a narrow terminal cuts off the end.
fn figures(counters: &Progress) -> String {
    let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let acknowledged = counted(get(&counters.sends_ok), "record");
    let mut parts =
        vec![counted(get(&counters.faults), "fault"), format!("{acknowledged} acknowledged")];
    for (counter, what) in
        [(&counters.sends_failed, "failed"), (&counters.sends_unknown, "in doubt")]
    {
        parts.extend((get(counter) > 0).then(|| format!("{} {what}", HumanCount(get(counter)))));
    }
    parts.join(", ")
}

/// Does the work, and if that takes a while, shows what it is `doing`.
pub(crate) fn during<T>(doing: &str, quiet: bool, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_working, ended): (Sender<()>, _) = channel();
        scope.spawn(move || {
            let (meter, mut wait) = (Meter::new(quiet), FIRST_AFTER);
            while !quiet && ended.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
                meter.show(doing, None, "");
                wait = TICK;
            }
        });
        work()
    })
}
