//! Starts a compose file by the user's own Compose, which knows the format best.

use crate::engine::Engine;
use crate::events::EventBus;
use crate::helper::Helper;
use crate::local::RunContext;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::undo::UndoJournal;
use serde_json::{Map, Value, json};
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
        let mut helper = Helper::start(command(engine, words).args(more), journal)?;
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
        let (path, renaming) = (file.to_string_lossy(), context.run_dir.join("compose-names.json"));
        let renaming = renaming.to_string_lossy();
        let mut more = vec!["--project-name", project, "--file", &path];
        let services = renamed(engine, command(engine, words).args(&more), file, project).await?;
        if !services.is_empty() {
            let text = json!({ "services": services }).to_string();
            std::fs::write(&*renaming, text).map_err(|error| format!("{renaming}: {error}"))?;
            more.extend(["--file", &renaming]);
        }
        more.extend(["up", "--detach"]);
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

fn command(engine: &Engine, words: &[&str]) -> Command {
    let mut command = Command::new(words[0]);
    // A context would take precedence over DOCKER_HOST.
    command.args(&words[1..]).env("DOCKER_HOST", &engine.host).env_remove("DOCKER_CONTEXT");
    command
}

/// Settings for the services whose `container_name` another container has, such as one of the user's own stopped stack. They get the
/// project's name before it, and keep it within their networks.
async fn renamed(
    engine: &Engine,
    compose: &mut Command,
    file: &Path,
    project: &str,
) -> Result<Map<String, Value>, String> {
    // It may print secrets, so it is not captured.
    let printed =
        tokio::time::timeout(LIMIT, compose.arg("config").kill_on_drop(true).output()).await;
    let printed = printed.ok().and_then(Result::ok).filter(|output| output.status.success());
    // podman-compose 1.0.3 has neither that command nor aliases. If the file is wrong, `up` says why.
    let has_aliases = printed.is_some();
    let text =
        printed.map_or_else(|| std::fs::read(file).unwrap_or_default(), |output| output.stdout);
    let all: Value = serde_yaml_ng::from_slice(&text).unwrap_or_default();
    let mut services = Map::new();
    for (service, settings) in all["services"].as_object().into_iter().flatten() {
        let Some(name) = settings["container_name"].as_str() else { continue };
        if engine.api.inspect_container(name, None).await.is_err() {
            continue;
        }
        let mut own = json!({ "container_name": format!("{project}-{name}") });
        let networks: Vec<&str> = match &settings["networks"] {
            // A service is known by its own name anyway.
            _ if name == service => Vec::new(),
            _ if !has_aliases => {
                return Err(format!(
                    "there is a container {name} already, and this Compose cannot give the service {service} that name as an alias: \
                     remove the container, or upgrade Compose"
                ));
            }
            Value::Object(all) => all.keys().map(String::as_str).collect(),
            Value::Array(all) => all.iter().filter_map(Value::as_str).collect(),
            _ => vec!["default"],
        };
        for network in networks {
            own["networks"][network] = json!({ "aliases": [name] });
        }
        services.insert(service.clone(), own);
    }
    Ok(services)
}

async fn is_empty(engine: &Engine, project: &str) -> bool {
    engine
        .labelled(&format!("{}={project}", crate::engine::PROJECT))
        .await
        .is_ok_and(|all| all.is_empty())
}
