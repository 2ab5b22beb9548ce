//! `--memory`: histories that are larger than memory.

use crate::exit::usage;
use crate::output;
use anyhow::Result;
use bytesize::ByteSize;
use perjury_platform::memory::{available, resident};
use perjury_platform::{is_portable, spill};
use std::thread;
use std::time::Duration;

/// The program itself takes about as much.
const LEAST: ByteSize = ByteSize::mib(8);
const LOOK_EVERY: Duration = Duration::from_millis(250);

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
        spill::start(bytes, &spill::folder())
            .map_err(|error| usage(format!("--memory {size}: {error}")))
    }

    pub(crate) fn is_given(&self) -> bool {
        self.memory.is_some()
    }
}

/// Says once what to do if this process comes near the memory that was free. The system may then kill it without a message.
pub(crate) fn advise_when_short() {
    let watch = || {
        // Most checks are over before the first look.
        thread::sleep(LOOK_EVERY);
        let Some(free) = available() else { return };
        while let Some(taken) = resident() {
            if let Some(note) = advice(taken, free, !is_portable()) {
                return output::to_stderr(&note);
            }
            thread::sleep(LOOK_EVERY);
        }
    };
    // The check goes on without advice if there is no thread for it.
    let _ = thread::Builder::new().name("perjury-memory".into()).spawn(watch);
}

/// The note for a check that has taken this many of the free bytes, if that is most of them.
fn advice(taken: u64, free: u64, can_page: bool) -> Option<String> {
    let remedy = if can_page {
        let mib = (free / 2).max(LEAST.as_u64()) >> 20;
        format!("run it again with --memory {mib}MiB, which keeps the rest on disk")
    } else {
        "run it on a larger machine, or on Linux with --memory".to_owned()
    };
    let taken = (taken > free / 4 * 3).then_some(ByteSize::b(taken))?;
    Some(format!(
        "note    the check has taken {taken}, most of the free memory; if the system kills it, {remedy}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_takes_most_of_the_free_memory_names_what_helps() {
        assert_eq!(advice(5 << 30, 8 << 30, true), None);
        assert!(advice(7 << 30, 8 << 30, true).unwrap().contains("--memory 4096MiB"));
        assert!(advice(7 << 30, 8 << 30, false).unwrap().contains("on Linux with --memory"));
    }
}
