//! One node of Apache Kafka with a listener of each kind, an authorizer, and zstd for all topics.

use crate::support::{ended, stderr, stdout};
use perjury_cluster::drivers::kafka;
use std::fmt::Write as _;
use std::fs::File;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Secrets that must not appear anywhere: the passwords of the key stores, of a SCRAM user and of a PLAIN user.
pub(super) const STORES: &str = "word-of-the-stores-70";
pub(super) const ALICES: &str = "word-of-alice-93";
pub(super) const BOBS: &str = "word-of-bob-51";
/// The listeners' names and protocols, in the order of their ports.
const LISTENERS: [(&str, &str); 6] = [
    ("CONTROLLER", "PLAINTEXT"),
    ("INNER", "PLAINTEXT"),
    ("TLS", "SSL"),
    ("MUTUAL", "SSL"),
    ("LOGIN", "SASL_SSL"),
    ("OPEN", "SASL_PLAINTEXT"),
];

fn done(command: &mut Command) -> String {
    let output = ended(command);
    assert!(output.status.success(), "{command:?}: {}{}", stdout(&output), stderr(&output));
    stdout(&output)
}

/// Runs keytool on a store, whose name says its type.
pub(super) fn keytool(dir: &Path, store: &str, args: &str) {
    let kind = if store.ends_with(".jks") { "JKS" } else { "PKCS12" };
    let mut command = Command::new("keytool");
    command.current_dir(dir).args([
        "-J-XX:TieredStopAtLevel=1",
        "-storetype",
        kind,
        "-storepass",
        STORES,
    ]);
    done(command.args(["-keystore", store]).args(args.split(' ')));
}

/// Makes `NAME.p12` with a key that the authority has signed.
pub(super) fn key_store(dir: &Path, name: &str) {
    let store = format!("{name}.p12");
    std::fs::copy(dir.join("authority.p12"), dir.join(&store)).unwrap();
    keytool(
        dir,
        &store,
        &format!(
            "-genkeypair -alias {name} -dname CN={name} -signer ca -ext san=ip:127.0.0.1 {KEY}"
        ),
    );
    keytool(dir, &store, "-delete -alias ca");
}

const KEY: &str = "-keyalg EC -groupname secp256r1 -validity 30";

/// A certificate authority, a trust store with it, and the broker's key.
fn certificates(dir: &Path) {
    keytool(
        dir,
        "authority.p12",
        &format!("-genkeypair -alias ca -dname CN=authority -ext bc:c {KEY}"),
    );
    keytool(dir, "authority.p12", "-exportcert -alias ca -rfc -file authority.pem");
    keytool(dir, "trust.jks", "-importcert -noprompt -alias ca -file authority.pem");
    key_store(dir, "broker");
}

fn java(args: &[&str]) -> Command {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (cache, say) = (kafka::cache_dir(), |text: &str| eprintln!("{text}"));
    let libs = runtime.block_on(kafka::install(kafka::DEFAULT_VERSION, &cache, &say)).unwrap();
    let tools = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("kafka-tools-{}.jar", kafka::DEFAULT_VERSION));
    if !tools.exists() {
        let artifact =
            format!("-Dartifact=org.apache.kafka:kafka-tools:{}", kafka::DEFAULT_VERSION);
        let into = format!("-DoutputDirectory={}", env!("CARGO_TARGET_TMPDIR"));
        done(Command::new("mvn").args([
            "--quiet",
            "--batch-mode",
            "dependency:copy",
            &artifact,
            &into,
        ]));
    }
    let mut command = Command::new(kafka::java().unwrap());
    command.args(["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]);
    command.arg("-cp").arg(format!("{}/*:{}", libs.display(), tools.display())).args(args);
    command
}

/// Runs one of Kafka's tools, such as `TopicCommand`, and returns what it prints.
pub(super) fn tool(name: &str, args: &str) -> String {
    done(java(&[&format!("org.apache.kafka.tools.{name}")]).args(args.split_whitespace()))
}

fn server_properties(dir: &Path, ports: &[u16]) -> String {
    let listeners: Vec<String> = LISTENERS
        .iter()
        .zip(ports)
        .map(|((name, _), port)| format!("{name}://127.0.0.1:{port}"))
        .collect();
    let protocols = LISTENERS.map(|(name, protocol)| format!("{name}:{protocol}")).join(",");
    let login = "org.apache.kafka.common.security";
    let mut text = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{}\n\
         controller.listener.names=CONTROLLER\ninter.broker.listener.name=INNER\n\
         listeners={}\nadvertised.listeners={}\nlistener.security.protocol.map={protocols}\n\
         listener.name.mutual.ssl.client.auth=required\n\
         listener.name.login.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n\
         listener.name.login.scram-sha-512.sasl.jaas.config={login}.scram.ScramLoginModule required;\n\
         listener.name.login.scram-sha-256.sasl.jaas.config={login}.scram.ScramLoginModule required;\n\
         listener.name.open.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\n\
         listener.name.open.oauthbearer.sasl.jaas.config={login}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"broker\";\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ANONYMOUS;User:CN=client;User:bob\ncompression.type=zstd\nunclean.leader.election.enable=true\n\
         transaction.state.log.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n\
         listener.name.open.plain.sasl.jaas.config={login}.plain.PlainLoginModule required user_bob=\"{BOBS}\";\n\
         log.dirs={}\nauto.create.topics.enable=false\noffsets.topic.num.partitions=1\n",
        ports[0],
        listeners.join(","),
        listeners[1..].join(","),
        dir.join("data").display(),
    );
    for (what, store, kind) in
        [("keystore", "broker.p12", "PKCS12"), ("truststore", "trust.jks", "JKS")]
    {
        let path = dir.join(store);
        let _ = write!(
            text,
            "ssl.{what}.type={kind}\nssl.{what}.location={}\nssl.{what}.password={STORES}\n",
            path.display()
        );
    }
    let _ = writeln!(text, "ssl.key.password={STORES}");
    for topic in ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"] {
        let _ = writeln!(text, "{topic}.replication.factor=1");
    }
    for topic in ["transaction.state.log", "share.coordinator.state.topic"] {
        let _ = writeln!(text, "{topic}.min.isr=1");
    }
    text
}

/// A node of Apache Kafka that the runs under test did not start.
pub(crate) struct Broker {
    child: Child,
    pub(super) dir: tempfile::TempDir,
    ports: Vec<u16>,
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Broker {
    pub(super) fn start() -> Self {
        Self::with("")
    }

    /// One with further lines in its `server.properties`.
    pub(crate) fn with(more: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        certificates(dir.path());
        let free: Vec<TcpListener> =
            LISTENERS.iter().map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let ports: Vec<u16> = free.iter().map(|l| l.local_addr().unwrap().port()).collect();
        drop(free);
        let settings = dir.path().join("server.properties");
        std::fs::write(&settings, server_properties(dir.path(), &ports) + more).unwrap();
        let users = [256, 512]
            .map(|bits| format!("--add-scram=SCRAM-SHA-{bits}=[name=alice,password={ALICES}]"));
        let format =
            ["kafka.tools.StorageTool", "format", "--cluster-id", "cGVyanVyeS1zZWN1cmVkMQ"];
        let settings = settings.to_str().unwrap();
        done(java(&format).args(["--config", settings]).args(users));
        let log = File::create(dir.path().join("broker.log")).unwrap();
        let mut server = java(&["kafka.Kafka", settings]);
        server.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let broker = Self { child: server.spawn().unwrap(), dir, ports };
        broker.wait();
        broker
    }

    fn wait(&self) {
        for _ in 0..1_800 {
            let listens = |port: &u16| TcpStream::connect(("127.0.0.1", *port)).is_ok();
            if self.ports.iter().all(listens) {
                return;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        let log = std::fs::read_to_string(self.dir.path().join("broker.log")).unwrap();
        panic!("not all of its listeners are there after three minutes: {log}");
    }

    pub(crate) fn address(&self, listener: &str) -> String {
        let at = LISTENERS.iter().position(|(name, _)| *name == listener).unwrap();
        format!("127.0.0.1:{}", self.ports[at])
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }
}
