//! One node of the embedded cluster as a process: `perjury-testbed-node --config FILE`.
//!
//! Exit status: 0 after SIGTERM, SIGINT or the end of standard input; 1 with one line on stderr if the node cannot
//! start or continue; 2 for a wrong command line.

use std::path::PathBuf;
use std::process::ExitCode;

use perjury_testbed::{DEFAULT_LOG_FILTER, NodeConfig, NodeError, run_node};
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

fn config_path() -> Option<PathBuf> {
    let mut args = std::env::args_os().skip(1);
    let (flag, path) = (args.next()?, args.next()?);
    (flag == "--config" && args.next().is_none()).then(|| path.into())
}

async fn run(path: PathBuf) -> Result<(), NodeError> {
    let config = NodeConfig::load(&path)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(NodeError::runtime)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(NodeError::runtime)?;
    let shutdown = async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    run_node(config, Box::pin(shutdown)).await
}

#[expect(clippy::print_stderr, reason = "the one place where the process speaks to its user")]
#[tokio::main]
async fn main() -> ExitCode {
    let given = std::env::var("RUST_LOG").ok().and_then(|text| text.parse().ok());
    let filter: Targets = given.or_else(|| DEFAULT_LOG_FILTER.parse().ok()).unwrap_or_default();
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(std::io::stderr);
    tracing_subscriber::registry().with(filter).with(lines).init();
    let Some(path) = config_path() else {
        eprintln!("usage: perjury-testbed-node --config FILE");
        return ExitCode::from(2);
    };
    match run(path).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
