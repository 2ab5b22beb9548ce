//! `perjury schema`: the JSON Schema of a format.

use crate::output;
use anyhow::Result;
use std::process::ExitCode;

/// Arguments of `perjury schema`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// What the schema describes.
    of: Subject,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Subject {
    /// One line of a history in Perjury's own format.
    History,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    let schema = match args.of {
        Subject::History => perjury_history::schema::json_schema(),
    };
    output::write(&format!("{schema:#}\n"))?;
    Ok(ExitCode::SUCCESS)
}
