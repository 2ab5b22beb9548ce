//! Names the cluster of a run.

use perjury_history::Header;
use perjury_model::rows::Recorder;
use perjury_report::recorded_driver::{RecordedDriver, Title};

/// The cluster that Perjury tested, with its version, in words.
pub(crate) fn tested_cluster(header: &Header, recorder: Recorder) -> Option<String> {
    let Header { cluster, plan, versions, .. } = header;
    let driver = cluster["driver"].as_str().filter(|_| recorder == Recorder::Perjury)?;
    let version = versions.get(driver).unwrap_or(&cluster["version"]).as_str();
    let version = version.filter(|version| *version != "unknown");
    let with_version = |name: &str| match version {
        Some(version) => format!("{name} {version}"),
        None => format!("{name}, version unknown"),
    };
    let named = plan["cluster"]["described_as"].as_str();
    Some(match RecordedDriver::named(driver).title {
        Title::Product(product) => match plan["cluster"]["upgrade_to"].as_str() {
            Some(newer) => format!("{}, upgraded to {newer}", with_version(product)),
            None => with_version(product),
        },
        Title::Running => with_version(named.unwrap_or("a running cluster")),
        Title::Layout => version
            .map_or_else(|| with_version(named.unwrap_or("a layout's brokers")), str::to_owned),
        Title::Image => {
            let image = cluster["containers"][0]["image"].as_str().unwrap_or("containers");
            let repository =
                image.rsplit('/').next().and_then(|name| name.split([':', '@']).next());
            with_version(repository.unwrap_or(image))
        }
        Title::Driver => with_version(driver),
    })
}
