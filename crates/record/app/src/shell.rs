//! The user's commands and paths, with the places of one trial filled in.

use crate::plan::AppPlan;
use perjury_cluster::{ProcessSpec, Program, inherited};
use perjury_secrets::Private;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What differs between trials. None of it needs quoting, so it is one word wherever a command has its placeholder.
#[derive(Debug, Clone)]
pub(crate) struct Places {
    pub(crate) bootstrap: String,
    pub(crate) dir: PathBuf,
    pub(crate) instance: u32,
    /// The addresses of the services and of the registry, by their names.
    pub(crate) services: BTreeMap<String, String>,
}

impl Places {
    fn all(&self) -> [(&'static str, &'static str, String); 3] {
        [
            ("{bootstrap}", "KAFKA_BOOTSTRAP_SERVERS", self.bootstrap.clone()),
            ("{dir}", "PERJURY_DIR", self.dir.display().to_string()),
            ("{instance}", "PERJURY_INSTANCE", self.instance.to_string()),
        ]
    }

    pub(crate) fn fill(&self, text: &str) -> String {
        let text = self.services.iter().fold(text.to_owned(), |text, (name, address)| {
            let port = address.rsplit(':').next().unwrap_or_default();
            text.replace(&format!("{{{name}}}"), address).replace(&format!("{{{name}.port}}"), port)
        });
        self.all().iter().fold(text, |text, (word, _, value)| text.replace(word, value))
    }

    pub(crate) fn spec(&self, plan: &AppPlan, command: &Private) -> ProcessSpec {
        // The shell must outlive a SIGTERM: its end would end an application that is still shutting down.
        let script = format!("trap : TERM; {}", self.fill(command.expose()));
        ProcessSpec {
            program: "sh".into(),
            args: vec!["-c".into(), script],
            env: BTreeMap::from(self.all().map(|(_, name, value)| (name.to_owned(), value))),
            current_dir: plan.working_directory().map(Path::to_owned),
        }
    }

    /// What a short command prints, or why it failed.
    pub(crate) async fn output(
        &self,
        plan: &AppPlan,
        command: &Private,
        limit: Duration,
    ) -> Result<Vec<u8>, String> {
        let output = Program::output(&self.spec(plan, command), limit).await;
        let output = output.map_err(|error| error.to_string())?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        let said = inherited().mask(&String::from_utf8_lossy(&output.stderr));
        let lines: Vec<&str> = said.lines().collect();
        let last = Private::from(lines[lines.len().saturating_sub(3)..].join(" "));
        Err(format!("{}: {}", output.status, last.quoted()))
    }
}
