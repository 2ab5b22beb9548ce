//! `perjury keygen`: a key that signs evidence.

use crate::commands::evidence::mended;
use crate::exit::{self, usage};
use crate::output;
use anyhow::Result;
use perjury_evidence::SecretKey;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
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
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&args.file)
        .map_err(|e| usage(format!("cannot create {path}: {e}")))?;
    writeln!(file, "{}", key.secret_text())?;
    file.sync_all()?;
    output::write(&key.public().to_string())?;
    eprintln!(
        "the secret key is in {path}; the line above is the public key for `perjury verify --key`"
    );
    Ok(ExitCode::from(exit::VALID))
}
