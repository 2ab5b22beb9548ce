//! `perjury keygen`: a key that signs evidence.

use crate::commands::evidence::mended;
use crate::exit;
use crate::out_file::OutFile;
use crate::output;
use anyhow::Result;
use perjury_evidence::SecretKey;
use std::path::PathBuf;
use std::process::ExitCode;

/// Arguments of `perjury keygen`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// File for the secret key. An existing file is never overwritten.
    #[arg(default_value = "perjury.key")]
    file: PathBuf,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    let key = SecretKey::generate().map_err(mended)?;
    let path = args.file.display();
    OutFile::secret(&args.file)?.write(format!("{}\n", key.secret_text()).as_bytes())?;
    output::write(&key.public().to_string())?;
    eprintln!(
        "the secret key is in {path}; the line above is the public key for `perjury verify --key`"
    );
    Ok(ExitCode::from(exit::VALID))
}
