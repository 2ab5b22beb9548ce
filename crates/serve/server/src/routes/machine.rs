//! What a plan can use on this machine: the clusters that it offers, and whether a run on them is possible.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::Body;
use crate::routes::plans::{PlanText, refused, resolve};
use axum::Json;
use axum::extract::State;
use perjury_run::{KAFKA_VERSION, RunPlan, Workload};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// Looking takes seconds; trying out what can be done to nodes takes longest.
const LOOKING_TIME_MAX: Duration = Duration::from_secs(60);

/// A cluster that is configured on this machine.
#[derive(Debug, Serialize, JsonSchema)]
struct OfferedCluster {
    /// Its name in plans.
    name: String,
    /// Its kind, such as attach for a cluster that is already running.
    kind: String,
    /// Its bootstrap address, if it is already running.
    address: Option<String>,
    /// Its version, if its description states one.
    version: Option<String>,
}

/// A workload.
#[derive(Debug, Serialize, JsonSchema)]
struct OfferedWorkload {
    name: &'static str,
    /// What its clients do, as a part of a sentence.
    what: &'static str,
}

/// The choices that this machine offers to plans.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "PlanChoices")]
pub(crate) struct Choices {
    clusters: Vec<OfferedCluster>,
    /// The client libraries.
    clients: Vec<String>,
    /// The names of the applications in `applications.toml`.
    applications: Vec<String>,
    /// The file in which this machine's administrator describes clusters.
    clusters_file: String,
    /// Why that file cannot be read now. Its previous content still applies.
    problem: Option<String>,
    /// The default version of Apache Kafka.
    kafka_version: &'static str,
    workloads: Vec<OfferedWorkload>,
}

/// The severity of a problem.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DoctorSeverity")]
enum Severity {
    /// No run is possible.
    Error,
    /// It may affect a run.
    Warning,
}

/// A problem with the machine or the cluster.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DoctorFinding")]
struct Finding {
    severity: Severity,
    what: String,
    /// What to change.
    fix: String,
}

/// Whether a fault can be injected there.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DoctorFault")]
struct Fault {
    /// Its name in plans.
    fault: String,
    /// What it needs: process, files, network, frames, disk or clock.
    needs: String,
    possible: bool,
    /// Why it is not possible.
    why: Option<String>,
}

/// The result of `perjury doctor` for the cluster of a plan.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Doctor {
    healthy: bool,
    findings: Vec<Finding>,
    faults: Vec<Fault>,
}

/// The clusters, versions and workloads that a plan can use on this machine.
#[utoipa::path(get, path = "/plans/choices", tag = "campaigns",
    responses((status = 200, description = "clusters, versions and workloads", body = Choices)))]
pub(crate) async fn choices(State(state): State<AppState>) -> Result<Json<Choices>, ApiError> {
    let offered = std::sync::Arc::clone(&state.clusters);
    let (clusters, problem) = tokio::task::spawn_blocking(move || offered.look()).await?;
    let offer = |(name, kind): (&str, &str)| {
        let described = clusters.described(name);
        OfferedCluster {
            name: name.into(),
            kind: kind.into(),
            address: described.and_then(|settings| settings.bootstrap_server.clone()),
            version: described.and_then(|settings| settings.cluster_version.clone()),
        }
    };
    let workload =
        |w: Workload| OfferedWorkload { name: w.describe().name, what: w.describe().what };
    Ok(Json(Choices {
        clusters: clusters.kinds().map(offer).collect(),
        clients: clusters.client_names(),
        applications: clusters.application_names(),
        clusters_file: clusters.path().display().to_string(),
        problem,
        kafka_version: KAFKA_VERSION,
        workloads: Workload::ALL.map(workload).into(),
    }))
}

/// Examines the cluster of a plan's first run: what would prevent the run, and which faults can be injected. Starts nothing.
#[utoipa::path(post, path = "/plans/doctor", tag = "campaigns", request_body = PlanText,
    responses((status = 200, description = "what is wrong, and what is possible", body = Doctor), (status = 422, description = "the plan is not valid")))]
pub(crate) async fn doctor(
    State(state): State<AppState>,
    Body(text): Body<PlanText>,
) -> Result<Json<Doctor>, ApiError> {
    let asking = state.clone();
    // Resolved as any plan from the network is: it can name nothing of this machine that clusters.toml does not.
    let resolved = tokio::task::spawn_blocking(move || resolve(&asking, &text)).await?;
    let (_, runs) = resolved.map_err(refused)?;
    let Some(first) = runs.into_iter().next() else {
        return Err(ApiError::unprocessable("the plan has no run", "Give it a seed."));
    };
    let turn = Arc::clone(&state.looking).lock_owned().await;
    // What is tried on this machine is undone at the end, also when nobody waits for the answer any more.
    let looking = tokio::spawn(async move {
        let _turn = turn;
        looked(&state.judge.program, state.store.root().to_owned(), &first.plan).await
    });
    looking.await?.map(Json)
}

/// Runs `perjury doctor` for this plan.
async fn looked(program: &Path, store: PathBuf, plan: &RunPlan) -> Result<Doctor, ApiError> {
    let failed = |why: String| ApiError::internal(format!("cannot examine the cluster: {why}"));
    let plan = serde_json::to_vec(plan).map_err(|e| failed(e.to_string()))?;
    let mut child = crate::judge::child(program)
        .args([
            "--quiet",
            "doctor",
            "--output=json",
            "--no-start",
            "--plan",
            "/dev/stdin",
            "--store",
        ])
        .arg(store)
        .spawn()
        .map_err(|e| failed(e.to_string()))?;
    let stdin = child.stdin.take();
    let looking = async {
        if let Some(mut stdin) = stdin {
            // A child that does not read to the end says why on its standard error.
            let _ = stdin.write_all(&plan).await;
        }
        child.wait_with_output().await
    };
    let seconds = LOOKING_TIME_MAX.as_secs();
    let Output { stdout, stderr, .. } = tokio::time::timeout(LOOKING_TIME_MAX, looking)
        .await
        .map_err(|_| failed(format!("it took more than {seconds} s")))?
        .map_err(|e| failed(e.to_string()))?;
    Ok(serde_json::from_slice(&stdout).unwrap_or_else(|_| Doctor::without(&stderr)))
}

impl Doctor {
    /// Where something that a cluster needs is missing, that is all that is said.
    fn without(stderr: &[u8]) -> Doctor {
        let said = String::from_utf8_lossy(stderr);
        let said = said.rsplit_once("perjury: ").map_or(&*said, |(_, message)| message).trim();
        let fix = "fix that, then try again".to_owned();
        let finding = Finding { severity: Severity::Error, what: said.to_owned(), fix };
        Doctor { healthy: false, findings: vec![finding], faults: Vec::new() }
    }
}
