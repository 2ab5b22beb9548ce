//! The tests of the pages in Chromium.

use crate::process::{Ended, debian, exists, run as step};
use crate::web::npm;
use anyhow::{Context, Result, bail};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Finds Chromium, or installs Debian's package.
pub(crate) fn chromium() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("CHROMIUM") {
        return Ok(path.into());
    }
    if !exists("chromium") {
        let installed = debian("chromium");
        if installed.is_err() {
            bail!(
                "Chromium could not be installed: install it by hand, or name one with CHROMIUM=/path, or give --skip-browser"
            );
        }
    }
    Ok("/usr/bin/chromium".into())
}

/// Starts a command that serves the pages, and runs these files of tests against it, or all if none is named.
pub(crate) fn walk(serve: &mut Command, chromium: &Path, files: &[&str]) -> Result<()> {
    let mut server = Ended(serve.stdout(Stdio::piped()).spawn().context("cannot start perjury")?);
    let stdout = server.0.stdout.take().context("the server has no stdout")?;
    let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
    let url = lines.find_map(|line| {
        let mut words = line.strip_prefix("serving ")?.split(' ');
        words.find(|word| word.starts_with("http://")).map(ToOwned::to_owned)
    });
    let url = url.context("perjury ended without printing its address")?;
    step(npm(&["run", "e2e", "--"]).args(files).env("PERJURY_URL", url).env("CHROMIUM", chromium))
}
