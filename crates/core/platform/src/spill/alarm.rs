//! Interrupts every thread at short intervals, to run a function on it.
//!
//! Each thread has a timer of its own, in real time. A timer of CPU time fires only at the kernel's ticks, which can be 10 ms apart, and
//! the signal of a shared timer may go to a thread that waits for a core while the others go on.

#![expect(unsafe_code, reason = "installs a signal handler, and timers that it restarts")]

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::sys::time::TimeSpec;
use nix::unistd::gettid;
use std::cell::Cell;
use std::ptr;
use std::sync::OnceLock;
use std::time::Duration;

/// How long a thread runs between two calls of the function.
static ALARM: OnceLock<(Duration, fn())> = OnceLock::new();

thread_local! {
    // It has no destructor, so the signal handler may read it.
    static TIMER: Cell<Option<libc::timer_t>> = const { Cell::new(None) };
    static HAS_JOINED: Cell<bool> = const { Cell::new(false) };
    static CLEANUP: Cleanup = const { Cleanup };
}

/// Deletes the timer of a thread that ends.
struct Cleanup;

impl Drop for Cleanup {
    fn drop(&mut self) {
        if let Some(timer) = TIMER.take() {
            // SAFETY: the timer is this thread's, and the handler no longer finds it.
            unsafe { libc::timer_delete(timer) };
        }
    }
}

/// Calls `ring` from a signal handler on this thread, and on each other one that [joins](join). Children do not inherit the timers.
pub(super) fn start(period: Duration, ring: fn()) -> nix::Result<()> {
    extern "C" fn handle(_: libc::c_int) {
        let errno = Errno::last_raw();
        if let Some((period, ring)) = ALARM.get() {
            ring();
            // A periodic timer would leave the thread no time if the function took longer than the period.
            wind(*period);
        }
        Errno::set_raw(errno);
    }
    let action = SigAction::new(SigHandler::Handler(handle), SaFlags::SA_RESTART, SigSet::empty());
    // SAFETY: the handler neither allocates nor locks.
    unsafe { sigaction(Signal::SIGPROF, &action)? };
    HAS_JOINED.set(true);
    create(ALARM.get_or_init(|| (period, ring)).0)
}

/// Gives this thread its timer, if the alarm has been started. The allocator calls this, because nothing else sees every new thread.
#[inline]
pub(super) fn join() {
    if let Some((period, _)) = ALARM.get()
        && !HAS_JOINED.replace(true)
    {
        // An allocator cannot report the error, and the timers of the other threads still run.
        let _ = create(*period);
    }
}

#[cold]
fn create(period: Duration) -> nix::Result<()> {
    // A thread that is ending could not delete the timer.
    if CLEANUP.try_with(|_| ()).is_err() {
        return Ok(());
    }
    // SAFETY: the fields are numbers and pointers that may be null.
    let mut event: libc::sigevent = unsafe { std::mem::zeroed() };
    event.sigev_notify = libc::SIGEV_THREAD_ID;
    event.sigev_signo = libc::SIGPROF;
    event.sigev_notify_thread_id = gettid().as_raw();
    let mut timer = ptr::null_mut();
    // SAFETY: both pointers are valid.
    Errno::result(unsafe {
        libc::timer_create(libc::CLOCK_MONOTONIC, &raw mut event, &raw mut timer)
    })?;
    TIMER.set(Some(timer));
    wind(period);
    Ok(())
}

/// Lets the timer of this thread fire once.
fn wind(period: Duration) {
    let [it_interval, it_value] = [Duration::ZERO, period].map(|one| *TimeSpec::from(one).as_ref());
    let once = libc::itimerspec { it_interval, it_value };
    if let Some(timer) = TIMER.get() {
        // SAFETY: the timer exists, and a signal handler may make this call.
        unsafe { libc::timer_settime(timer, 0, &raw const once, ptr::null_mut()) };
    }
}
