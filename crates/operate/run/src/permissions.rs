//! The ACLs that a run needs in a running cluster, and those that it lacks.

use crate::attached::{LIMIT, connect};
use crate::plan::RunPlan;
use perjury_cluster::doctor::{Finding, Severity};
use perjury_cluster::probe::AclOperation::{
    self, Alter, Create, Delete, DescribeConfigs, Read, Write,
};
use perjury_cluster::probe::{Connection, Login, ProbeError, Security};
use perjury_cluster::{Driver, LikelyCause};
use perjury_report::words::quoted;
use tokio::time::Instant;

const TOPIC_AUTHORIZATION_FAILED: i16 = 29;

/// The operations that the workloads need on a kind of resource, under its option of `kafka-acls.sh`.
const NEEDED: [(&str, &[AclOperation]); 3] = [
    ("topic", &[Create, Write, Read, Delete, Alter, DescribeConfigs]),
    ("group", &[Read]),
    ("transactional-id", &[Write]),
];

/// What the workload `share` needs besides, on its group and on the cluster.
const OF_SHARE: [&str; 2] = [
    "--operation DescribeConfigs --operation AlterConfigs",
    "--cluster --operation DescribeConfigs",
];

/// The commands that allow every workload, and `share` if the plan has that; none where the run has the cluster to itself.
#[must_use]
pub fn acl_commands(plan: &RunPlan, security: &Security) -> Vec<String> {
    let usual = NEEDED.iter().map(|(kind, operations)| command(plan, security, kind, operations));
    let starts = [command(plan, security, "group", &[]), grant(plan, security)];
    let of_share = starts
        .into_iter()
        .zip(OF_SHARE)
        .map(|(start, rest)| Some(format!("{} {rest}", start?.trim_end())));
    usual.chain(of_share.filter(|_| plan.worker.workload.needs_share_groups())).flatten().collect()
}

/// How such a command begins.
fn grant(plan: &RunPlan, security: &Security) -> Option<String> {
    let user = match &security.login {
        None if security.tls.is_none() => "ANONYMOUS",
        login => login.as_ref().and_then(Login::user).unwrap_or("PRINCIPAL"),
    };
    Some(format!(
        "kafka-acls.sh --bootstrap-server {} --add --allow-principal {}",
        quoted(plan.cluster.bootstrap.as_ref()?),
        quoted(&format!("User:{user}")),
    ))
}

fn command(
    plan: &RunPlan,
    security: &Security,
    kind: &str,
    operations: &[AclOperation],
) -> Option<String> {
    let operations: Vec<String> =
        operations.iter().map(|one| format!("--operation {one:?}")).collect();
    Some(format!(
        "{} --resource-pattern-type prefixed --{kind} {} {}",
        grant(plan, security)?,
        quoted(plan.lasting_topic().or(plan.cluster.topic_prefix.as_deref())?),
        operations.join(" "),
    ))
}

/// What an attached cluster denies to a run. It is an error if the workload cannot do without it. Nothing in the cluster changes.
pub async fn denials(plan: &RunPlan, driver: &dyn Driver) -> Vec<Finding> {
    let security = perjury_worker::properties::security(plan.worker.client.properties.expose());
    let Some(security) = security.ok().filter(|_| plan.cluster.is_found()) else {
        return Vec::new();
    };
    let Ok((_, mut connection)) = connect(driver, &security).await else { return Vec::new() };
    let workload = plan.worker.workload;
    let is_needed = |kind: &str, operation: &AclOperation| match (kind, operation) {
        ("topic", DescribeConfigs) => false,
        ("topic", Delete | Alter) => workload.manages_topics(),
        ("topic", Create) => plan.lasting_topic().is_none(),
        ("topic", _) => true,
        ("group", _) => workload.has_coordinator(),
        _ => plan.worker.has_transactions(),
    };
    let mut findings = Vec::new();
    for (kind, wanted) in
        NEEDED.into_iter().filter(|(kind, _)| plan.watch.is_none() || *kind == "topic")
    {
        // A broker that cannot be asked denies nothing yet.
        let denied = denied(&mut connection, plan, kind, wanted).await.unwrap_or_default();
        let Some(fix) = command(plan, &security, kind, &denied).filter(|_| !denied.is_empty())
        else {
            continue;
        };
        let names: Vec<String> = denied.iter().map(|one| format!("{one:?}")).collect();
        let what =
            format!("the ACLs deny {} on the {kind} {}", names.join(", "), plan.worker.topic.topic);
        let stops = denied.iter().any(|operation| is_needed(kind, operation));
        let severity = if stops { Severity::Error } else { Severity::Warning };
        let other = if plan.watch.is_some() {
            "name a topic that is set aside for Perjury with --topic"
        } else {
            "give another --topic-prefix"
        };
        let fix = format!("{other}, or have an administrator run: {fix}");
        findings.push(Finding::new(severity, LikelyCause::known("acl-denied", what, fix)));
    }
    findings
}

async fn denied(
    connection: &mut Connection,
    plan: &RunPlan,
    kind: &str,
    wanted: &[AclOperation],
) -> Result<Vec<AclOperation>, ProbeError> {
    let (topic, deadline) = (&plan.worker.topic, Instant::now() + LIMIT);
    let is_denied = match kind {
        "topic" => {
            let mut denied = connection.denied_on_topic(&topic.topic, wanted, deadline).await?;
            // An ACL for the whole cluster may allow it too.
            if denied.contains(&Create) {
                let tried = connection.validate_topic(&topic.request(), deadline).await;
                let is_refused = matches!(
                    tried,
                    Err(ProbeError::Refused { code: TOPIC_AUTHORIZATION_FAILED, .. })
                );
                denied.retain(|operation| *operation != Create || is_refused);
            }
            return Ok(denied);
        }
        "group" => {
            let group =
                plan.worker.client.properties.expose().get("group.id").unwrap_or(&topic.topic);
            connection.denies_group(group, deadline).await?
        }
        _ => connection.denies_transactions(&topic.topic, deadline).await?,
    };
    Ok(if is_denied { wanted.to_vec() } else { Vec::new() })
}
