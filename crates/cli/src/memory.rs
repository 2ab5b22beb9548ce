//! `--memory`: histories that are larger than memory.

use crate::exit::usage;
use anyhow::Result;
use bytesize::ByteSize;
use perjury_platform::memory::resident;
use perjury_platform::processes::own_program;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// The program itself takes about as much.
const LEAST: ByteSize = ByteSize::mib(8);
/// The variable by which a process knows that it has begun again.
const PAGED: &str = "PERJURY_PAGED";
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// The memory limit.
#[derive(clap::Args)]
pub(crate) struct MemoryArgs {
    /// Memory to use, such as 2GiB. Data that does not fit is kept on disk, under TMPDIR or /var/tmp [default: keep everything in memory].
    #[arg(long, value_name = "SIZE")]
    memory: Option<ByteSize>,
}

impl MemoryArgs {
    /// Limits what this process holds in memory from now on.
    pub(crate) fn apply(&self) -> Result<()> {
        let Some(size) = self.memory else { return Ok(()) };
        if size < LEAST {
            return Err(usage(format!("--memory {size} is too little: give a size such as 2GiB")));
        }
        let bytes = usize::try_from(size.as_u64()).unwrap_or(usize::MAX);
        perjury_platform::spill::start(bytes, &perjury_platform::spill::folder())
            .map_err(|error| usage(format!("--memory {size}: {error}")))
    }

    pub(crate) fn bytes(&self) -> Option<u64> {
        self.memory.map(|size| size.as_u64())
    }

    /// Does work that was divided to fit, which must not write to stdout: if it comes near the limit all the same, the command
    /// [begins again](Self::begin_again).
    pub(crate) fn within<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let Some(size) = self.memory.filter(|size| *size >= LEAST && !has_begun_again()) else {
            return self.apply().and_then(|()| work());
        };
        std::thread::scope(|scope| {
            let (working, ended) = channel::<()>();
            let watch = scope.spawn(move || {
                while resident().is_some_and(|bytes| bytes <= size.as_u64() / 8 * 7) {
                    if ended.recv_timeout(LOOK_EVERY) != Err(RecvTimeoutError::Timeout) {
                        return Ok(());
                    }
                }
                tracing::warn!("the shards take more memory than expected: the check begins again, paging to disk");
                self.begin_again()
            });
            let done = work();
            drop(working);
            watch.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).and(done)
        })
    }

    /// If there is a limit, replaces this process by one that [applies](Self::apply) it from the start. The allocator would go on using
    /// the memory that it has taken so far, which cannot be paged.
    pub(crate) fn begin_again(&self) -> Result<()> {
        if self.memory.is_none() {
            return Ok(());
        }
        Err(Command::new(own_program()?)
            .arg0("perjury")
            .args(std::env::args_os().skip(1))
            .env(PAGED, "1")
            .exec()
            .into())
    }
}

pub(crate) fn has_begun_again() -> bool {
    std::env::var_os(PAGED).is_some()
}
