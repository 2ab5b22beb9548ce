//! The faults, workloads and promises, and what is done to applications.

use super::{prose, table};
use perjury_app_checker::{Action, Failure};
use perjury_cluster::faults::describe;
use perjury_history::FaultType;
use perjury_run::{Promise, Workload};

/// What a fault needs of the machine and the cluster. Maintenance has no type of fault.
fn needs(fault: Option<FaultType>) -> &'static str {
    fault.map_or("a cluster other than the embedded one", |fault| describe(fault).needs.in_words())
}

pub(super) fn page() -> String {
    let code = |name: &str| format!("`{name}`");
    let faults = FaultType::described()
        .map(|(name, text)| [code(name), prose(text), needs(name.parse().ok()).to_owned()]);
    let workloads = Workload::ALL.map(Workload::describe);
    let workloads = workloads.map(|one| [code(one.name), prose(one.what), prose(one.needs)]);
    let promises = Promise::ALL
        .map(|one| [one.name().to_owned(), prose(one.meaning()), prose(one.occasion().1)]);
    let row = |(name, text): (String, &str)| [code(&name), prose(text)];
    format!(
        "## Faults\n\nThe column *needs* says what a fault requires. *Namespaces* means `--network namespaces`, which needs Linux, root, iproute2 and nftables. *The proxy* means `--network proxy`. [Clusters and faults](clusters-and-faults.md#faults) says how to aim and \
         schedule faults.\n\n{}## Workloads\n\n{}## Promises\n\nEach has [a result](verdicts.md#the-result-of-each-promise) in every report, and a row in [an audit's scorecard](audit.md).\n\n{}\
         ## Faults of applications\n\nA [crash point](applications.md#crash-points) has an action, a failure or both.\n\n{}{}",
        table(["fault", "what happens", "needs"], faults),
        table(["workload", "what clients do", "needs"], workloads),
        table(["promise", "meaning", "occasions"], promises),
        table(["action", "what happens"], Action::described().map(row)),
        table(["failure", "what happens"], Failure::described().map(row)),
    )
}
