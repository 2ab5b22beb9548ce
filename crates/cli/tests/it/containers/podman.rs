//! A Podman of the test's own, with a stand-in for the image apache/kafka.
//!
//! The stand-in is empty. Java and Kafka's jars are mounted into it, and Kafka's own `KafkaDockerWrapper` makes its configuration from the
//! environment, as in the real image.

use crate::support::{ended_within, stderr, stdout};
use perjury_cluster::drivers::kafka;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

pub(super) const PATIENCE: Duration = Duration::from_secs(600);

pub(super) fn libs() -> PathBuf {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let say = |text: &str| eprintln!("{text}");
    runtime.block_on(kafka::install(kafka::DEFAULT_VERSION, &kafka::cache_dir(), &say)).unwrap()
}

pub(super) struct Podman {
    pub(super) dir: tempfile::TempDir,
    service: Option<Child>,
}

impl Drop for Podman {
    fn drop(&mut self) {
        let _ = self
            .serving(Command::new("podman").args(["rm", "--all", "--force", "--time", "0"]))
            .output();
        if let Some(mut service) = self.service.take() {
            let _ = service.kill();
            let _ = service.wait();
        }
    }
}

impl Podman {
    /// One whose containers all have these mounts, and that serves the Docker API.
    pub(super) fn start(mounts: &[String]) -> Podman {
        let mut podman = Podman { dir: tempfile::tempdir().unwrap(), service: None };
        let dir = podman.dir.path().display().to_string();
        let settings = format!(
            "[containers]\ndefault_ulimits = ['nofile=20000:20000', 'nproc=4096:4096']\nlog_driver = 'k8s-file'\nvolumes = {mounts:?}\n\
             [network]\nnetwork_backend = 'netavark'\nnetwork_config_dir = '{dir}/networks'\n\
             [engine]\ncgroup_manager = 'cgroupfs'\nevents_logger = 'file'\nlock_type = 'file'\nruntime = 'runc'\ntmp_dir = '{dir}/tmp'\n"
        );
        fs::write(podman.path("containers.conf"), settings).unwrap();
        let storage = format!(
            "[storage]\ndriver = 'vfs'\nrunroot = '{dir}/run'\ngraphroot = '{dir}/graph'\n"
        );
        fs::write(podman.path("storage.conf"), storage).unwrap();
        // With no registry to search, nothing can be pulled.
        fs::write(podman.path("registries.conf"), "").unwrap();
        let mut service = Command::new("podman");
        service.args(["system", "service", "--time", "0", &format!("unix://{dir}/socket")]);
        podman.service = Some(podman.serving(&mut service).spawn().unwrap());
        until("Podman's socket", || podman.path("socket").exists());
        podman
    }

    pub(super) fn with_kafka() -> Podman {
        let java = kafka::java().unwrap();
        let java = Command::new("sh")
            .args(["-c", "readlink -f \"$(command -v \"$0\")\""])
            .arg(java)
            .output()
            .unwrap();
        let java = stdout(&java).trim().to_owned();
        let settings =
            fs::read_dir("/etc").unwrap().flatten().map(|entry| entry.path().display().to_string());
        let mut mounts: Vec<String> = settings
            .filter(|path| path.starts_with("/etc/java"))
            .map(|path| format!("{path}:{path}:ro"))
            .collect();
        mounts.extend(["/usr:/usr:ro".into(), format!("{}:/libs:ro", libs().display())]);
        let podman = Podman::start(&mounts);
        let root = podman.path("root");
        for folder in ["tmp", "defaults", "config"] {
            fs::create_dir_all(root.join(folder)).unwrap();
        }
        for link in ["bin", "lib", "lib64"] {
            symlink(format!("usr/{link}"), root.join(link)).unwrap();
        }
        for file in ["server.properties", "log4j2.yaml", "tools-log4j2.yaml"] {
            fs::write(root.join("defaults").join(file), "").unwrap();
        }
        let java = format!(
            "{java} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC $KAFKA_HEAP_OPTS -cp '/libs/*'"
        );
        let script = format!(
            "#!/bin/sh\n[ -s /config/server.properties ] || {java} kafka.docker.KafkaDockerWrapper setup --default-configs-dir /defaults \
             --mounted-configs-dir /defaults --final-configs-dir /config || exit\nexec {java} $KAFKA_LOG4J_OPTS kafka.Kafka /config/server.properties\n"
        );
        fs::write(root.join("launch"), script).unwrap();
        fs::set_permissions(root.join("launch"), fs::Permissions::from_mode(0o755)).unwrap();
        podman.done(Command::new("tar").args(["-cf", "root.tar", "-C", "root", "."]));
        podman.said(&format!(
            "import --change CMD=/launch root.tar apache/kafka:{}",
            kafka::DEFAULT_VERSION
        ));
        podman
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Lets a command use this Podman.
    pub(super) fn serving<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        let files = [
            ("CONTAINERS_CONF", "containers.conf"),
            ("CONTAINERS_STORAGE_CONF", "storage.conf"),
            ("CONTAINERS_REGISTRIES_CONF", "registries.conf"),
        ];
        command
            .envs(files.map(|(name, file)| (name, self.path(file))))
            .current_dir(self.dir.path());
        command.env("DOCKER_HOST", format!("unix://{}", self.path("socket").display()))
    }

    pub(super) fn done(&self, command: &mut Command) -> String {
        let output = ended_within(self.serving(command), PATIENCE);
        assert!(output.status.success(), "{command:?}: {}{}", stdout(&output), stderr(&output));
        stdout(&output)
    }

    pub(super) fn said(&self, args: &str) -> String {
        self.done(Command::new("podman").args(args.split(' ')))
    }

    /// Every container, those that run with their networks, and every network and volume but Podman's own.
    pub(super) fn all(&self) -> Vec<String> {
        let lists = [
            "ps --all --format {{.Names}}",
            "ps --filter status=running --format running:{{.Names}}:{{.Networks}}",
            "network ls --format {{.Name}}",
            "volume ls --quiet",
        ];
        let all = lists.map(|list| self.said(list)).concat();
        let mut all: Vec<String> =
            all.lines().filter(|line| *line != "podman").map(str::to_owned).collect();
        all.sort();
        all
    }
}

pub(super) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = std::time::Instant::now() + Duration::from_secs(120);
    while std::time::Instant::now() < deadline {
        if holds() {
            return;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    panic!("waited in vain for {what}");
}

pub(super) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}
