//! `perjury completions` and `perjury man`: what clap generates from the command line's description.

use crate::exit::usage;
use crate::out_file::OutFile;
use crate::{help, output};
use anyhow::Result;
use clap::Arg;
use clap::builder::PossibleValuesParser;
use clap_complete::Shell;
use perjury_run::{DRIVERS, Workload};
use perjury_testbed::Bug;
use perjury_worker::plan::FaultType;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `perjury completions`.
#[derive(clap::Args)]
pub(crate) struct Completions {
    /// The shell that the script is for.
    shell: Shell,
}

/// Arguments of `perjury man`.
#[derive(clap::Args)]
pub(crate) struct Man {
    /// The command whose page is printed, such as run [default: the overview].
    command: Vec<String>,
    /// Write the pages of all commands to this directory instead.
    #[arg(long, conflicts_with = "command")]
    dir: Option<PathBuf>,
}

pub(crate) fn completions(args: &Completions) -> Result<ExitCode> {
    let mut command = help::command().mut_subcommands(|sub| sub.mut_args(with_values));
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command, "perjury", &mut script);
    output::write(&String::from_utf8(script)?)?;
    Ok(ExitCode::SUCCESS)
}

/// Offers the values of the options that are checked only when a plan is resolved, which clap therefore does not know.
fn with_values(arg: Arg) -> Arg {
    let composed = [FaultType::KillAll, FaultType::RollingRestart, FaultType::IsolateLeader];
    let faults = || {
        FaultType::injectable()
            .chain(composed)
            .map(FaultType::as_str)
            .chain(perjury_history::Maintenance::ALL.iter().map(|one| one.as_str()))
    };
    let values: Vec<&'static str> = match arg.get_id().as_str() {
        "cluster" => DRIVERS.to_vec(),
        "bugs" => Bug::ALL.map(Bug::name).to_vec(),
        "workload" => Workload::ALL.map(Workload::as_str).to_vec(),
        "nemesis" => faults().chain(["none"]).collect(),
        _ => return arg,
    };
    arg.value_parser(PossibleValuesParser::new(values))
}

/// Writes the page of a command, and those of its subcommands.
fn write_pages(command: &clap::Command, dir: &Path) -> Result<()> {
    let page = clap_mangen::Man::new(command.clone());
    OutFile::new(&dir.join(page.get_filename()), &[])?.write_with(|to| page.render(to))?;
    let mut shown = command.get_subcommands().filter(|sub| !sub.is_hide_set());
    shown.try_for_each(|sub| write_pages(sub, dir))
}

pub(crate) fn man(args: &Man) -> Result<ExitCode> {
    let mut all = help::manual().disable_help_subcommand(true);
    all.build();
    if let Some(dir) = &args.dir {
        std::fs::create_dir_all(dir)
            .map_err(|e| usage(format!("cannot write the pages to {}: {e}", dir.display())))?;
        return write_pages(&all, dir).map(|()| ExitCode::SUCCESS);
    }
    let wanted = args.command.iter().try_fold(&all, |command, name| command.find_subcommand(name));
    let wanted = wanted.ok_or_else(|| {
        usage(format!("there is no command {:?}; `perjury -h` lists them", args.command.join(" ")))
    })?;
    let mut page = Vec::new();
    clap_mangen::Man::new(wanted.clone()).render(&mut page)?;
    output::write(&String::from_utf8(page)?)?;
    Ok(ExitCode::SUCCESS)
}
