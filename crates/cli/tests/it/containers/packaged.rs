//! The image and the GitHub Action.

use super::podman::{PATIENCE, Podman, repository, until};
use crate::support::{alone, ended_within, stderr, stdout};
use std::fs;
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_perjury");

fn tool(variable: &str) -> Command {
    Command::new(std::env::var_os(variable).expect("cargo xtask containers names this program"))
}

#[test]
#[ignore = "needs Podman: cargo xtask containers"]
fn the_image_runs_the_demo_without_root_and_serves_its_volume() {
    let (_turn, podman) = (alone(), Podman::start(&[]));
    podman.done(tool("XTASK").args(["image", "--program", PROGRAM]));
    let demo = podman.said("run --rm --network none --volume runs:/store perjury demo --no-serve");
    assert!(demo.contains("INVALID"), "{demo}");
    assert!(
        podman
            .said("run --rm --network none --volume runs:/store perjury runs")
            .contains("invalid")
    );
    podman.said("run --detach --name served --network none --volume runs:/store perjury");
    let check = |name: &str| {
        podman
            .serving(Command::new("podman").args(["healthcheck", "run", name]))
            .output()
            .unwrap()
            .status
            .success()
    };
    until("a healthy server", || check("served"));
    let pid = podman.said("inspect --format {{.State.Pid}} served");
    assert!(
        fs::read_to_string(format!("/proc/{}/status", pid.trim())).unwrap().contains("Uid:\t65532")
    );
    podman.said("run --detach --name elsewhere --network none perjury serve --bind 127.0.0.1:8081");
    assert!(!check("elsewhere"));
}

#[test]
#[ignore = "needs act: cargo xtask containers"]
fn the_action_fails_its_job_and_leaves_annotations_a_summary_and_evidence() {
    let (_turn, dir) = (alone(), tempfile::tempdir().unwrap());
    let workflow = format!(
        r#"on: push
jobs:
  test:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - id: perjury
        uses: ./
        with: {{ plan: my plan.toml }}
      - if: always()
        run: cp "${{{{ steps.perjury.outputs.evidence }}}}"/*.zip '{0}/code-${{{{ steps.perjury.outputs.exit-code }}}}.zip'
"#,
        dir.path().display()
    );
    let project = dir.path().join("project");
    fs::create_dir_all(project.join(".github/workflows")).unwrap();
    fs::write(project.join(".github/workflows/test.yml"), workflow).unwrap();
    for file in ["action.yml", ".github/download.sh"] {
        fs::copy(repository().join(file), project.join(file)).unwrap();
    }
    let plan = "name = 'lossy'\nseeds = [7]\n[run]\nbugs = ['ack-before-replication']\nschedule = ['pause followers at 2s for 2s', 'kill leader at 3s for 4s']\ntime_limit = '9s'\n";
    fs::write(project.join("my plan.toml"), plan).unwrap();
    // The project has no sources, so the job works only with the program from this stand-in for GitHub's cache.
    let cache = dir.path().join("cache");
    let hit = format!(
        r#"inputs: {{ key: {{ required: true }}, path: {{ required: true }} }}
outputs: {{ cache-hit: {{ value: "true" }} }}
runs:
  using: composite
  steps:
    - shell: bash
      run: install -D '{PROGRAM}' '${{{{ inputs.path }}}}/bin/perjury'
"#
    );
    for step in ["restore", "save"] {
        fs::create_dir_all(cache.join(step)).unwrap();
        fs::write(cache.join(step).join("action.yml"), &hit).unwrap();
    }
    let mut act = tool("ACT");
    act.arg(format!("--local-repository=actions/cache@v5={}", cache.display()));
    act.args([
        "-P",
        "ubuntu-latest=-self-hosted",
        "--action-offline-mode",
        "--no-cache-server",
        "--container-daemon-socket",
        "-",
    ]);
    act.args(["--artifact-server-addr", "127.0.0.1", "--cache-server-addr", "127.0.0.1"])
        .env("ACT_DISABLE_VERSION_CHECK", "1");
    let output = ended_within(act.current_dir(&project).env("HOME", dir.path()), PATIENCE);
    let said = stdout(&output) + &stderr(&output);
    assert!(
        !output.status.success() && said.contains("::error") && said.contains("Summary"),
        "{said}"
    );
    let verified =
        Command::new(PROGRAM).arg("verify").arg(dir.path().join("code-1.zip")).output().unwrap();
    assert!(
        stdout(&verified).to_lowercase().contains("invalid"),
        "{}{}",
        stdout(&verified),
        stderr(&verified)
    );
}
