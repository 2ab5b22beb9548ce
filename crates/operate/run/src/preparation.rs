//! What comes before a run's history begins: the cluster forms, the first contact is made, and the plan is fitted to the cluster. So the
//! header of the history states the settings that the run really has.

use crate::console::{Console, Phase};
use crate::execute::{Interruption, Means};
use crate::living::Living;
use crate::plan::{RunPlan, Scenario};
use crate::{first_contact, forming, topics};
use perjury_cluster::contact::Contact;
use perjury_cluster::{Cluster, FormationError};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Forms a new cluster for these plans, and makes the first contact with it.
pub(crate) async fn start(
    living: &mut Living,
    plans: &[&RunPlan],
    means: Means<'_>,
) -> Result<(), Interruption> {
    let (Some(plan), cluster, began) = (plans.first(), &living.cluster, Instant::now()) else {
        return Ok(());
    };
    let steps = async {
        form(plan, cluster, means.console)
            .await
            .map_err(|error| Interruption::Formation(Arc::from(error)))?;
        // A watch has to begin even if a broker is away, and writes to no other topic than its own.
        if plan.watch.is_some() {
            return Ok(None);
        }
        if plan.cluster.is_known() {
            return Ok(Some(cluster.list_apis().await?));
        }
        means.console.progress(&Phase::named("making the first contact"));
        let joins_group = |plan: &&RunPlan| {
            plan.survey || first_contact::joins_group(plan.worker.workload, &plan.worker.client)
        };
        let contact = first_contact::first_contact(
            plan,
            cluster,
            began.elapsed(),
            plans.iter().any(joins_group),
        );
        Ok::<_, Interruption>(Some(contact.await?))
    };
    living.contact =
        means.stop.early.run_until_cancelled(steps).await.ok_or(Interruption::Interrupted)??;
    Ok(())
}

async fn form(
    plan: &RunPlan,
    cluster: &Cluster,
    console: &dyn Console,
) -> Result<(), Box<FormationError>> {
    if plan.lasting_topic().is_some() {
        return cluster.join().await;
    }
    let driver = cluster.driver();
    console.progress(&Phase::named(&match &plan.cluster.bootstrap {
        Some(addresses) => format!("attaching to {addresses}"),
        None if plan.cluster.is_found() => format!("attaching to {}", driver.bootstrap_servers()),
        None => format!("starting {}", driver.name()),
    }));
    let limit = Duration::from_millis(plan.cluster.formation_limit_ms);
    let formation = forming::form(cluster, limit, console).await?;
    console.print(&format!(
        "formed  in {} ms: {}",
        formation.formation_ms,
        cluster.driver().bootstrap_servers()
    ));
    Ok(())
}

/// Fits a plan to its cluster, and creates its topics. Returns sentences about what it has to do without.
pub(crate) async fn fit(
    plan: &mut RunPlan,
    cluster: &Cluster,
    contact: Option<&Contact>,
) -> Result<Vec<String>, Interruption> {
    let mut notes = Vec::new();
    if plan.scenario == Some(Scenario::FirstContact) {
        return Ok(notes);
    }
    if let Some(contact) = contact {
        notes.extend(first_contact::fit(plan, contact).map_err(Interruption::Unsupported)?);
    }
    if plan.lasting_topic().is_none() {
        notes.extend(topics::create(plan, cluster).await?);
    }
    Ok(notes)
}
