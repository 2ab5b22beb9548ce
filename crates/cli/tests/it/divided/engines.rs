//! The manual's files for Slurm and Kubernetes, on the real programs. They listen on loopback only.

use super::{Engine, Team, survives_kills};
use crate::support::{alone, ended, left_out, stderr, stdout};
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The file of this name in the manual.
pub(super) fn example(name: &str) -> String {
    let page = fs::read_to_string("../../web/manual/several-machines.md").unwrap();
    let (_, rest) = page.split_once(&format!("`{name}`:\n\n```")).unwrap();
    rest.split_once('\n').unwrap().1.split_once("```").unwrap().0.to_owned()
}

fn has_all(programs: &[&str]) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let lacking = programs
        .iter()
        .find(|name| std::env::split_paths(&path).all(|folder| !folder.join(name).is_file()));
    lacking.inspect(|name| left_out(&format!("{name} is not installed"))).is_none()
}

fn free_ports<const N: usize>() -> [u16; N] {
    [(); N]
        .map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
        .map(|one| one.local_addr().unwrap().port())
}

/// A daemon that ends with its test.
struct Daemon(Child);

impl Daemon {
    fn start(command: &mut Command) -> Daemon {
        Daemon(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Repeats a command until it succeeds, and returns its output.
fn once_ready(command: &mut Command) -> String {
    let mut tries = std::iter::repeat_with(|| {
        std::thread::sleep(Duration::from_millis(500));
        ended(command)
    });
    let output = tries
        .by_ref()
        .take(120)
        .find(|output| output.status.success())
        .or_else(|| tries.next())
        .unwrap();
    assert!(output.status.success(), "{}", stderr(&output));
    stdout(&output)
}

/// A Slurm cluster of one node with four processors.
struct Slurm {
    dir: PathBuf,
    array: String,
    daemons: Vec<Daemon>,
}

impl Slurm {
    fn new(dir: &Path) -> Slurm {
        let ([control, node], at) = (free_ports(), dir.display());
        let host = stdout(&ended(Command::new("hostname").arg("-s")));
        let settings = format!(
            "ClusterName=test SlurmctldHost={}(127.0.0.1) SlurmctldPort={control} SlurmdPort={node} SlurmUser=root AuthType=auth/none \
             CredType=cred/none AuthInfo=cred_expire=5 CommunicationParameters=NoCtldInAddrAny,NoInAddrAny ProctrackType=proctrack/linuxproc \
             StateSaveLocation={at}/state SlurmdSpoolDir={at}/spool SlurmctldPidFile={at}/control.pid SlurmdPidFile={at}/node.pid \
             SlurmctldLogFile={at}/control.log SlurmdLogFile={at}/node.log SelectType=select/cons_tres SelectTypeParameters=CR_CPU \
             SlurmdParameters=config_overrides MpiDefault=none ReturnToService=2",
            host.trim()
        );
        let nodes = "NodeName=one NodeAddr=127.0.0.1 NodeHostname=localhost CPUs=8\nPartitionName=all Nodes=one Default=YES State=UP";
        fs::write(dir.join("slurm.conf"), format!("{}\n{nodes}\n", settings.replace(' ', "\n")))
            .unwrap();
        let mut slurm = Slurm { dir: dir.to_owned(), array: String::new(), daemons: Vec::new() };
        slurm.daemons = ["slurmctld -D", "slurmd -D -N one"]
            .map(|words| Daemon::start(&mut slurm.command(words)))
            .into();
        slurm
    }

    fn command(&self, line: &str) -> Command {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.dir).env("SLURM_CONF", self.dir.join("slurm.conf"));
        command
    }
}

impl Engine for Slurm {
    fn start(&mut self, team: &Team) {
        fs::write(self.dir.join("shards.sbatch"), example("shards.sbatch")).unwrap();
        let programs = Path::new(env!("CARGO_BIN_EXE_perjury")).parent().unwrap().display();
        let mut submit = self.command("sbatch --parsable shards.sbatch");
        submit
            .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()))
            .env("TMPDIR", &self.dir);
        submit.envs([
            ("PERJURY_TOKEN", team.token.as_str()),
            ("PERJURY_BUILD", "7"),
            ("SERVER", &team.url()),
        ]);
        self.array = once_ready(&mut submit).trim().to_owned();
    }

    fn kill(&mut self) {
        assert!(
            ended(&mut self.command(&format!("scancel --signal=KILL {}_2", self.array)))
                .status
                .success()
        );
    }

    fn restart(&mut self, _: &Team) {
        once_ready(&mut self.command(&format!("scontrol requeue {}_2", self.array)));
    }
}

impl Drop for Slurm {
    fn drop(&mut self) {
        let _ = self.command("scancel --partition=all").status();
        let _ = self.command("scontrol shutdown").status();
        std::thread::sleep(Duration::from_secs(2));
    }
}

#[test]
#[ignore = "it needs Slurm and root: cargo xtask slow"]
fn an_array_of_slurm_loses_and_repeats_no_run() {
    if has_all(&["slurmctld", "slurmd", "sbatch"]) {
        let (_turn, mut team) = (alone(), Team::new());
        let mut slurm = Slurm::new(team.dir.path());
        survives_kills(&mut team, &mut slurm);
    }
}

#[test]
#[ignore = "it needs the programs of Kubernetes: cargo xtask slow"]
fn an_api_server_of_kubernetes_accepts_the_job() {
    if !has_all(&["etcd", "kube-apiserver", "kubectl", "openssl"]) {
        return;
    }
    let (dir, [etcd, peers, api]) = (tempfile::tempdir().unwrap(), free_ports());
    let command = |line: &str| {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command
            .args(words)
            .current_dir(dir.path())
            .env("HOME", dir.path())
            .env_remove("KUBECONFIG");
        command
    };
    once_ready(&mut command("openssl genrsa -out key.pem 2048"));
    let token = rand::random::<u128>();
    fs::write(dir.path().join("tokens.csv"), format!("{token},test,1,system:masters\n")).unwrap();
    let (clients, peers) =
        (format!("http://127.0.0.1:{etcd}"), format!("http://127.0.0.1:{peers}"));
    let _etcd = Daemon::start(&mut command(&format!(
        "etcd --listen-client-urls {clients} --advertise-client-urls {clients} --listen-peer-urls {peers}"
    )));
    let _api = Daemon::start(&mut command(&format!(
        "kube-apiserver --etcd-servers {clients} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none
         --secure-port {api} --cert-dir certs --token-auth-file tokens.csv --service-cluster-ip-range 10.0.0.0/24
         --service-account-key-file key.pem --service-account-signing-key-file key.pem --service-account-issuer https://127.0.0.1"
    )));
    let kubectl = |words: &str| {
        command(&format!(
            "kubectl --server https://127.0.0.1:{api} --certificate-authority certs/apiserver.crt --token {token} {words}"
        ))
    };
    let job = example("job.yaml");
    fs::write(dir.path().join("job.yaml"), &job).unwrap();
    let created = once_ready(&mut kubectl(
        "create --validate=strict -f job.yaml -o jsonpath={.spec.completionMode}",
    ));
    assert_eq!(created, "Indexed");
    fs::write(
        dir.path().join("wrong.yaml"),
        job.replace("backoffLimitPerIndex", "backoffLimitPerShard"),
    )
    .unwrap();
    assert!(!ended(&mut kubectl("create --validate=strict -f wrong.yaml")).status.success());
}
