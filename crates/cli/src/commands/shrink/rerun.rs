//! `perjury shrink --rerun`: submits the search for a smaller experiment as a campaign, and waits for it.

use super::{Args, Form};
use crate::commands::campaign;
use crate::exit::{self, usage};
use crate::{consent, output, stores};
use anyhow::{Context, Result};
use perjury_campaign::shrink::{ShrinkPlan, ShrinkResult};
use perjury_campaign::{CampaignStore, resolve_plan};
use perjury_checker::Verdict;
use perjury_run::{Author, Clusters, quoted};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

pub(super) fn run(args: &Args, run: &Path, quiet: bool) -> Result<ExitCode> {
    let (store, dir) = stores::run_at(run).ok_or_else(|| {
        usage(format!("{} is not a run of a store: `perjury runs` lists the runs, and `perjury replay` creates a run from a bundle", run.display()))
    })?;
    let file =
        ShrinkPlan { finding: args.anomaly.clone(), time_limit: args.time_limit }.file(dir.id());
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let (plan, runs) = resolve_plan(&file, None, clusters.for_author(Author::User), &store)
        .map_err(|errors| {
            usage(Vec::from_iter(errors.into_iter().map(|one| one.message)).join("\n"))
        })?;
    // No later plan uses anything that the first does not.
    let agreed =
        consent::agreed(runs.iter().map(|run| &run.plan), &clusters, &BTreeSet::new(), args.yes)?;
    let campaigns = CampaignStore::open(Arc::new(store))?;
    if campaigns.has_executor() && !agreed.is_empty() {
        return Err(usage(
            "another process executes the campaigns of this store, and does not have your consent to use what the plan names: stop that process, or describe the cluster in clusters.toml",
        ));
    }
    let id = campaigns
        .create(&plan.name, &file, true, &runs, chrono::Utc::now())
        .map_err(|e| usage(e.to_string()))?
        .id;
    campaign::wait(&campaigns, &id, (clusters, agreed), None, quiet)?;
    let (ended, root) = (campaigns.load(&id)?, campaigns.store().root());
    if !ended.state.is_over() {
        output::to_stderr(&format!(
            "To continue: perjury campaign resume {id} --store {}",
            stores::typed(root)
        ));
    } else if !quiet && ended.search.shrink.as_ref().is_some_and(|one| one.has_more()) {
        output::to_stderr("note    with a longer --time-limit, more reductions would be tried");
    }
    let result = ShrinkResult::of(&ended).context("the campaign shrinks no run")?;
    output::write(&match args.output {
        Form::Text => text(&result, root),
        Form::Json => serde_json::to_string_pretty(&result)?,
    })?;
    Ok(result.best.map_or(exit::of(Verdict::Unknown), |_| ExitCode::SUCCESS))
}

/// What was tried, and at the end the command.
pub(crate) fn text(result: &ShrinkResult, store: &Path) -> String {
    let mut lines = Vec::from_iter(result.trials.iter().map(|one| {
        let showed =
            one.showed.map_or("no result", |showed| if showed { "seen" } else { "not seen" });
        format!("{showed:<9} {}", one.change)
    }));
    lines.push(format!("\nFinding   {}\nResult    {}", result.finding, result.conclusion));
    lines.extend(result.best.iter().map(|run| {
        format!(
            "Evidence  perjury evidence {} --anomaly {}",
            stores::typed(&store.join(run)),
            quoted(&result.finding)
        )
    }));
    lines.extend(result.command.iter().map(
        |command| match command.strip_prefix("perjury replay ") {
            Some(run) => format!("\nperjury replay {}", stores::typed(&store.join(run))),
            None => format!("\n{command}"),
        },
    ));
    perjury_render::inert(&lines.join("\n"))
}
