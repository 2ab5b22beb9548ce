//! `--memory`: histories that are larger than memory.

use crate::exit::usage;
use anyhow::Result;
use bytesize::ByteSize;
use perjury_spill::SpillError;
use std::path::Path;

/// The program itself takes about as much.
const LEAST: ByteSize = ByteSize::mib(8);

/// The memory limit.
#[derive(clap::Args)]
pub(crate) struct MemoryArgs {
    /// Memory to use, such as 2GiB. The rest is kept on disk, below TMPDIR or /var/tmp [default: all in memory].
    #[arg(long, value_name = "SIZE")]
    memory: Option<ByteSize>,
}

impl MemoryArgs {
    /// Limits what this process holds in memory from now on.
    pub(crate) fn apply(&self) -> Result<()> {
        self.with(perjury_spill::start)
    }

    /// The same for work that was divided to fit.
    pub(crate) fn guard(&self) -> Result<()> {
        self.with(perjury_spill::stand_by)
    }

    pub(crate) fn bytes(&self) -> Option<u64> {
        self.memory.map(|size| size.as_u64())
    }

    fn with(&self, limit: fn(usize, &Path) -> Result<(), SpillError>) -> Result<()> {
        let Some(size) = self.memory else { return Ok(()) };
        if size < LEAST {
            return Err(usage(format!("--memory {size} is too little: give a size such as 2GiB")));
        }
        let bytes = usize::try_from(size.as_u64()).unwrap_or(usize::MAX);
        limit(bytes, &perjury_spill::folder())
            .map_err(|error| usage(format!("--memory {size}: {error}")))
    }
}
