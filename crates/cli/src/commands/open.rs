//! `perjury open`: the report of a run in a browser. It is the one-file report, so no server is needed.

use super::evidence::mended;
use super::verify;
use crate::audits::StoredAudit;
use crate::exit::usage;
use crate::out_file::OutFile;
use crate::{output, progress, stores};
use anyhow::{Context, Result, anyhow};
use perjury_campaign::audit::Scorecard;
use perjury_evidence::{Audience, EvidenceOptions, Source, page_with, report_page};
use perjury_store::{EvidenceState, RunDir, Store, write_whole};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use url::Url;

/// The page's file in the run directory. A browser in a sandbox may not see the directory for temporary files.
const PAGE: &str = "report.html";
/// A launcher that has not failed by then is showing the page.
const LAUNCH: Duration = Duration::from_secs(2);
/// Without one of these variables there is no screen for a browser, as in a remote shell.
const SCREENS: [&str; 4] = ["DISPLAY", "WAYLAND_DISPLAY", "BROWSER", "WSL_DISTRO_NAME"];

/// Arguments of `perjury open`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The run: a directory, NAME/TIME in the store, NAME for the latest run with that name, or an evidence bundle. If you name an audit, its
    /// scorecard is opened.
    #[arg(default_value = "latest")]
    run: PathBuf,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Only print the link.
    #[arg(long)]
    no_browser: bool,
}

fn page_of_run(args: &Args, quiet: bool) -> Result<PathBuf> {
    let (store, run) = find(&args.run, &args.store)?;
    let serve = format!("`perjury serve --store {}`", stores::typed(store.root()));
    if run.status().ok().flatten().is_some_and(|status| status.is_running()) {
        return Err(usage(format!("{} is still in progress; {serve} shows it live", run.id())));
    }
    store.make_private();
    let page = run.path().join(PAGE);
    let write = || -> Result<()> {
        let source = Source::run(&store, run.id())?;
        let wanted = EvidenceOptions { audience: Audience::Team, ..EvidenceOptions::default() };
        let (html, _) = report_page(source, &wanted, None)?;
        Ok(write_whole(&page, html.as_bytes())?)
    };
    progress::during("preparing the report", quiet, write)
        .map_err(|why| usage(format!("{why}; {serve} shows the run without making a file")))?;
    Ok(page)
}

/// The scorecard, in the folder of the audit's campaign.
fn page_of_audit(audit: &StoredAudit) -> Result<PathBuf> {
    let card = Scorecard::of(&audit.campaign).context("the campaign is not an audit")?;
    let html = page_with(&Scorecard::page_data(&[card]))
        .context("the one-file page has no place for data")?;
    let page = audit.campaigns.plan_file(&audit.campaign.id)?.with_file_name("scorecard.html");
    write_whole(&page, html.as_bytes())?;
    Ok(page)
}

/// The page is made anew from the bundle's history, since the one inside is a stranger's script.
fn page_of_bundle(path: &Path) -> Result<PathBuf> {
    let page = std::path::absolute(path)?.with_added_extension("html");
    let out = OutFile::new(&page, &[path.to_owned()])?;
    let source = Source::history(path).map_err(mended)?;
    // Its sender has decided what it shows.
    let wanted = EvidenceOptions { audience: Audience::Trusted, ..EvidenceOptions::default() };
    let (html, _) = report_page(source, &wanted, None).map_err(mended)?;
    out.write(html.as_bytes())?;
    Ok(page)
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let page = match verify::of_bundle(&args.run)? {
        Some(verification) => {
            output::to_stderr(verification.text.trim_end());
            if verification.state == EvidenceState::Changed {
                return Ok(ExitCode::FAILURE);
            }
            page_of_bundle(&args.run)?
        }
        None => match StoredAudit::named(&args.run, &args.store) {
            Some(audit) => page_of_audit(&audit)?,
            None => page_of_run(args, quiet)?,
        },
    };
    let link = Url::from_file_path(&page).map_err(|()| anyhow!("{} has no URL", page.display()))?;
    output::write(link.as_str())?;
    if !args.no_browser && !launch(&link) && !quiet {
        output::to_stderr(
            "no browser could be started: open the link yourself, or copy that one file",
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn find(run: &Path, store: &Path) -> Result<(Store, RunDir)> {
    let places = [run.to_owned(), store.join(run), store.join(run).join("latest")];
    if let Some(found) = places.iter().find_map(|place| stores::run_at(place)) {
        return Ok(found);
    }
    let hint = if run.is_file() {
        format!("`perjury check {} --keep NAME` makes a run of a history", stores::typed(run))
    } else {
        stores::there(store)?;
        format!("`perjury runs` lists those in {}, and `perjury run` makes one", store.display())
    };
    Err(usage(format!("there is no run {} with a history: {hint}", run.display())))
}

/// Whether a browser took the link.
fn launch(link: &Url) -> bool {
    let has_screen =
        SCREENS.iter().any(|name| std::env::var_os(name).is_some_and(|v| !v.is_empty()));
    has_screen && open::that_detached_with_timeout(link.as_str(), LAUNCH).is_ok()
}
