//! Lets a program report a crash in a C library, from which its process cannot go on.
//!
//! The handler of the signal writes one line to files that were opened in advance. Then it replaces the program with a new one, or lets the signal
//! end the process. It allocates nothing and takes no lock, since the crashed thread may hold any.

use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, raise, sigaction};
use std::ffi::{CString, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

const SIGNALS: [Signal; 5] =
    [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGILL, Signal::SIGFPE, Signal::SIGABRT];
/// Linux keeps 15 bytes of a thread's name, and macOS 63.
const THREAD_NAME_BYTES: usize = 64;

static LAST_EVENT: AtomicU64 = AtomicU64::new(0);
static HAS_CRASHED: AtomicBool = AtomicBool::new(false);
static NOTES: Mutex<Vec<File>> = Mutex::new(Vec::new());
static SUCCESSOR: OnceLock<Successor> = OnceLock::new();

/// The arguments of `execve`. The lists hold the addresses of strings that are never freed, and end with zero.
struct Successor {
    program: CString,
    arguments: Vec<usize>,
    environment: Vec<usize>,
}

/// What the handler has written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Crash {
    /// The signal, such as `SIGSEGV`.
    pub signal: String,
    /// The name of the thread that got it.
    pub thread: String,
    /// The last argument of [`remember`], or zero.
    pub last_event: u64,
}

impl Crash {
    /// The crash that this file tells of, if there was one.
    #[must_use]
    pub fn read(note: &Path) -> Option<Crash> {
        let line = String::from_utf8_lossy(&std::fs::read(note).ok()?).into_owned();
        let mut words = line.strip_suffix('\n')?.splitn(3, ' ');
        let (signal, last_event) = (words.next()?.to_owned(), words.next()?.parse().ok()?);
        Some(Crash { signal, last_event, thread: words.next()?.to_owned() })
    }
}

/// Keeps a number for the note of a crash. It costs one store.
pub fn remember(event: u64) {
    LAST_EVENT.store(event, Ordering::Relaxed);
}

/// While it lives, a crash is noted in its files. Dropping it removes them. A process has one at a time.
#[derive(Debug)]
pub struct CrashNotes {
    paths: Vec<PathBuf>,
    earlier_actions: Vec<SigAction>,
}

impl CrashNotes {
    /// Creates the files, and installs the handler.
    ///
    /// # Errors
    /// When a file cannot be created.
    #[expect(unsafe_code, reason = "a handler of signals")]
    pub fn arm(paths: Vec<PathBuf>) -> io::Result<CrashNotes> {
        let files = paths.iter().map(File::create).collect::<io::Result<_>>()?;
        *NOTES.lock().unwrap_or_else(PoisonError::into_inner) = files;
        // Without SA_NODEFER the new program would inherit the signal as blocked.
        let flags = SaFlags::SA_ONSTACK | SaFlags::SA_NODEFER;
        let action = SigAction::new(SigHandler::Handler(on_crash), flags, SigSet::empty());
        // SAFETY: the handler calls only functions that are safe in one.
        let installed = SIGNALS.map(|signal| unsafe { sigaction(signal, &action) });
        Ok(CrashNotes { paths, earlier_actions: installed.into_iter().collect::<Result<_, _>>()? })
    }
}

impl Drop for CrashNotes {
    #[expect(unsafe_code, reason = "a handler of signals")]
    fn drop(&mut self) {
        for (signal, action) in SIGNALS.iter().zip(&self.earlier_actions) {
            // SAFETY: the action was in force before.
            let _ = unsafe { sigaction(*signal, action) };
        }
        NOTES.lock().unwrap_or_else(PoisonError::into_inner).clear();
        // An empty note that stays behind tells of no crash.
        self.paths.iter().for_each(|path| drop(std::fs::remove_file(path)));
    }
}

/// After a noted crash, this program starts again in the same process, with the same arguments and with this variable.
///
/// # Errors
/// When the program's path is not known.
pub fn restart_after_crash(variable: &str, value: &str) -> io::Result<()> {
    fn leaked(strings: impl Iterator<Item = OsString>) -> Vec<usize> {
        let strings = strings.filter_map(|text| CString::new(text.into_vec()).ok());
        strings.map(|text| text.into_raw().expose_provenance()).chain([0]).collect()
    }
    let program = CString::new(std::env::current_exe()?.into_os_string().into_vec())?;
    let variables = std::env::vars_os().chain([(variable.into(), value.into())]);
    let assignments = variables.map(|(name, value)| [name, value].join("=".as_ref()));
    SUCCESSOR.get_or_init(|| Successor {
        program,
        arguments: leaked(std::env::args_os()),
        environment: leaked(assignments),
    });
    Ok(())
}

/// Replaces the C library's `sigfillset` with one that leaves out the signals of a crash.
///
/// librdkafka blocks the full set in each of its threads, and has no setting against that. Linux ends a process at once, without its handler,
/// if a thread crashes with the signal blocked. POSIX leaves that case undefined, so no correct program depends on it.
///
/// # Safety
/// `set` must point to a `sigset_t`.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "a function that C calls")]
#[unsafe(no_mangle)]
unsafe extern "C" fn sigfillset(set: *mut libc::sigset_t) -> libc::c_int {
    // SAFETY: the caller has promised that. A number that is no signal is only refused.
    unsafe {
        libc::sigemptyset(set);
        for number in (1..=libc::SIGRTMAX())
            .filter(|number| SIGNALS.iter().all(|one| *one as libc::c_int != *number))
        {
            libc::sigaddset(set, number);
        }
    }
    0
}

#[expect(unsafe_code, reason = "the safe wrappers of these calls allocate")]
extern "C" fn on_crash(number: libc::c_int) {
    let Ok(signal) = Signal::try_from(number) else { return };
    if HAS_CRASHED.swap(true, Ordering::SeqCst) {
        // Another thread has crashed first, and ends this one.
        nix::unistd::sleep(2);
    } else if let Ok(notes) = NOTES.try_lock() {
        let mut name = [0u8; THREAD_NAME_BYTES];
        // SAFETY: the buffer has the given length.
        unsafe {
            libc::pthread_getname_np(libc::pthread_self(), name.as_mut_ptr().cast(), name.len())
        };
        let name = name.split(|byte| *byte == 0).next().and_then(|name| str::from_utf8(name).ok());
        let last_event = LAST_EVENT.load(Ordering::Relaxed);
        for mut note in notes.iter() {
            let _ = writeln!(note, "{} {last_event} {}", signal.as_str(), name.unwrap_or_default());
        }
        if let Some(Successor { program, arguments, environment }) = SUCCESSOR.get() {
            // SAFETY: both lists hold addresses of strings that end with a zero byte, and end with a null pointer.
            unsafe {
                libc::execve(
                    program.as_ptr(),
                    arguments.as_ptr().cast(),
                    environment.as_ptr().cast(),
                )
            };
        }
    }
    let default = SigAction::new(SigHandler::SigDfl, SaFlags::empty(), SigSet::empty());
    // SAFETY: the default action runs no code of this process.
    let _ = unsafe { sigaction(signal, &default) };
    let _ = raise(signal);
}
