//! Starts a compose file by the user's own Compose, which knows the format best.

use crate::engine::Engine;
use crate::events::EventBus;
use crate::helper::Helper;
use crate::local::RunContext;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::undo::UndoJournal;
use std::io;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;

/// How long Compose may take. It may have images to pull.
const LIMIT: Duration = Duration::from_secs(15 * 60);
/// How many of its last lines are shown when it fails.
const LINES: usize = 6;

/// Starts the containers of a file as this project. What Compose prints is kept in the run's folder `compose`.
pub(super) async fn up(
    engine: &Engine,
    (file, project): (&Path, &str),
    context: &RunContext,
    journal: &Arc<UndoJournal>,
) -> Result<(), String> {
    // Nobody listens to this bus: Compose is no node.
    let unheard = EventBus::new(context.events.clock());
    let capture = LogCapture::new(NodeId(0), context.run_dir.join("compose"), unheard);
    let run = async |words: &[&str], more: &[&str]| -> io::Result<ExitStatus> {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).args(more).env("DOCKER_HOST", &engine.host);
        // It would take precedence over DOCKER_HOST.
        command.env_remove("DOCKER_CONTEXT");
        let mut helper = Helper::start(&mut command, journal)?;
        capture.pump_both(&mut helper.child).await?;
        helper.child.wait().await
    };
    let components =
        engine.api.version().await.ok().and_then(|all| all.components).unwrap_or_default();
    let is_podman = components.iter().any(|one| one.name.starts_with("Podman"));
    let programs: [&[&str]; 3] = [&["podman-compose"], &["docker", "compose"], &["docker-compose"]];
    for words in programs.into_iter().skip(usize::from(!is_podman)) {
        if !run(words, &["version"]).await.is_ok_and(|status| status.success()) {
            continue;
        }
        capture.ring().clear();
        let more = ["--project-name", project, "--file", &file.to_string_lossy(), "up", "--detach"];
        let why = match tokio::time::timeout(LIMIT, run(words, &more)).await {
            // podman-compose reports success even if it could start nothing.
            Ok(Ok(status)) if status.success() && !is_empty(engine, project).await => return Ok(()),
            Ok(Ok(_)) => format!("\n    {}", capture.ring().tail(LINES).join("\n    ")),
            Ok(Err(error)) => format!(" {error}"),
            Err(_) => format!(" it did not end within {} minutes", LIMIT.as_secs() / 60),
        };
        return Err(format!("{} could not start {}:{why}", words.join(" "), file.display()));
    }
    Err("--compose needs Docker Compose, or podman-compose with Podman: neither is installed"
        .into())
}

async fn is_empty(engine: &Engine, project: &str) -> bool {
    engine
        .labelled(&format!("{}={project}", crate::engine::PROJECT))
        .await
        .is_ok_and(|all| all.is_empty())
}
