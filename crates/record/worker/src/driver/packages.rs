//! The libraries for which Perjury has drivers besides Java's. Each is installed into the cache by its own package manager, once for each
//! version.

use super::process;
use perjury_cluster::drivers::kafka::cache_dir;
use perjury_cluster::{ProcessSpec, Program};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

const INSTALL_LIMIT: Duration = Duration::from_secs(900);

/// A file of a driver, by its path below `drivers`.
pub(super) struct Source {
    pub(super) path: &'static str,
    pub(super) text: &'static str,
}

macro_rules! sources {
    ($($path:literal),*) => {
        &[$(Source { path: $path, text: include_str!(concat!("../../drivers/", $path)) }),*]
    };
}

enum Manager {
    /// With the module's path.
    Go(&'static str),
    Npm,
    Pip,
}

struct Known {
    name: &'static str,
    /// The newest release that its driver was tried with. It is fixed, so that a seed repeats a run.
    version: &'static str,
    manager: Manager,
    /// The main file first.
    sources: &'static [Source],
}

const OF_GO: &[Source] =
    sources!["go/protocol/protocol.go", "go/protocol/inbox.go", "go/protocol/stack.go"];
const SARAMA: &str = "github.com/IBM/sarama";

static KNOWN: [Known; 6] = [
    Known {
        name: "franz-go",
        version: "1.22.6",
        manager: Manager::Go("github.com/twmb/franz-go"),
        sources: sources!["go/main.go"],
    },
    Known {
        name: "sarama",
        version: "1.63.0",
        manager: Manager::Go(SARAMA),
        sources: sources!["go/sarama/main.go", "go/sarama/coordinated.go", "go/sarama/old.go"],
    },
    Known {
        name: "kafka-go",
        version: "0.4.51",
        manager: Manager::Go("github.com/segmentio/kafka-go"),
        sources: sources!["go/kafka-go/main.go"],
    },
    Known {
        name: "kafkajs",
        version: "2.2.4",
        manager: Manager::Npm,
        sources: sources!["node/kafkajs.mjs", "node/watchdog.mjs"],
    },
    Known {
        name: "kafka-python",
        version: "3.0.13",
        manager: Manager::Pip,
        sources: sources!["python/with_kafka_python.py", "python/driver_protocol.py"],
    },
    Known {
        name: "aiokafka",
        version: "0.15.0",
        manager: Manager::Pip,
        sources: sources!["python/with_aiokafka.py", "python/driver_protocol.py"],
    },
];

/// A release of one of these libraries. A plan has it as `NAME@VERSION`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Package {
    known: usize,
    version: [u32; 3],
}

impl From<Package> for String {
    fn from(package: Package) -> String {
        format!("{}@{}", package.name(), package.version())
    }
}

impl TryFrom<String> for Package {
    type Error = String;

    fn try_from(both: String) -> Result<Package, String> {
        let named =
            both.split_once('@').and_then(|(name, version)| Package::named(name, Some(version)));
        named.unwrap_or_else(|| Err(format!("Perjury has no driver for {both:?}")))
    }
}

impl Package {
    /// The names of all libraries.
    pub fn names<'a>() -> impl Iterator<Item = &'a str> {
        KNOWN.iter().map(|one| one.name)
    }

    /// The library of this name, if there is one. Only numbers are a version, since package managers take addresses and paths there too.
    #[must_use]
    pub fn named(name: &str, version: Option<&str>) -> Option<Result<Package, String>> {
        let known = KNOWN.iter().position(|one| one.name.eq_ignore_ascii_case(name))?;
        let usual = KNOWN[known].version;
        let text = version.unwrap_or(usual);
        let numbers: Option<Vec<u32>> = text
            .strip_prefix('v')
            .unwrap_or(text)
            .split('.')
            .map(|part| part.parse().ok())
            .collect();
        let package =
            numbers.and_then(|all| Some(Package { known, version: all.try_into().ok()? }));
        Some(package.ok_or_else(|| {
            format!("{text:?} is not a version of {name}: give one such as {usual}")
        }))
    }

    /// Its name in `--client`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        KNOWN[self.known].name
    }

    /// Its version.
    #[must_use]
    pub fn version(&self) -> String {
        self.version.map(|number| number.to_string()).join(".")
    }

    pub(super) fn sources(&self) -> impl Iterator<Item = &'static Source> {
        let Known { manager, sources, .. } = &KNOWN[self.known];
        sources.iter().chain(if matches!(manager, Manager::Go(_)) { OF_GO } else { &[] })
    }

    /// Installs the library and its driver unless they are there, and returns the driver's command.
    ///
    /// # Errors
    /// If the package manager is missing, or with what it said.
    pub async fn install(&self, say: &(dyn Fn(&str) + Sync)) -> io::Result<ProcessSpec> {
        let Known { name, manager, sources, .. } = &KNOWN[self.known];
        let digest =
            crc32fast::hash(String::from_iter(self.sources().map(|one| one.text)).as_bytes());
        let folder = std::path::absolute(cache_dir())?
            .join("clients")
            .join(format!("{name}-{}-{digest:08x}", self.version()));
        if !folder.is_dir() {
            say(&format!("installing {name} {}, once", self.version()));
            let draft = folder.with_added_extension(std::process::id().to_string());
            let moved = self.build(&draft).await.and_then(|()| fs::rename(&draft, &folder));
            // Another run may have been faster.
            let _ = fs::remove_dir_all(&draft);
            moved.or_else(|error| if folder.is_dir() { Ok(()) } else { Err(error) })?;
        }
        let main = vec![folder.join(sources[0].path).display().to_string()];
        Ok(match manager {
            Manager::Go(_) => process(folder.join("driver"), Vec::new()),
            Manager::Npm => process("node".into(), main),
            Manager::Pip => process(folder.join("venv/bin/python"), main),
        })
    }

    async fn build(&self, draft: &Path) -> io::Result<()> {
        let (Known { name, manager, sources, .. }, version) = (&KNOWN[self.known], self.version());
        let is_old = *name == "sarama" && self.version < [1, 40, 0];
        let moved = |text: &str| {
            if is_old { text.replace(SARAMA, "github.com/Shopify/sarama") } else { text.to_owned() }
        };
        for Source { path, text } in self.sources() {
            let path = draft.join(path);
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::write(path, moved(text))?;
        }
        match manager {
            Manager::Go(module) => {
                fs::write(
                    draft.join("go/go.mod"),
                    format!("module driver\n\ngo 1.27\n\nrequire {} v{version}\n", moved(module)),
                )?;
                let (tags, program) = (
                    if is_old { "-tags=old" } else { "-tags=" },
                    draft.join("driver").display().to_string(),
                );
                let args =
                    ["build", "-mod=mod", "-trimpath", "-buildvcs=false", tags, "-o", &program];
                run("go".into(), &args, &draft.join(sources[0].path).with_file_name("")).await
            }
            Manager::Npm => {
                let args = [
                    "install",
                    "--prefix",
                    ".",
                    "--ignore-scripts",
                    "--no-audit",
                    "--no-fund",
                    &format!("{name}@{version}"),
                ];
                run("npm".into(), &args, draft).await
            }
            Manager::Pip => {
                run("python3".into(), &["-m", "venv", "venv"], draft).await?;
                let wanted = format!("{name}[lz4,snappy,zstd]=={version}");
                let args = [
                    "-m",
                    "pip",
                    "install",
                    "--quiet",
                    "--disable-pip-version-check",
                    // Old releases, and some codecs, have no wheel for the newest Python.
                    "--prefer-binary",
                    &wanted,
                ];
                run(draft.join("venv/bin/python"), &args, draft).await
            }
        }
    }
}

async fn run(program: PathBuf, args: &[&str], folder: &Path) -> io::Result<()> {
    let name = program.file_name().unwrap_or_default().display().to_string();
    let mut spec = process(program, args.iter().map(|&arg| arg.to_owned()).collect());
    spec.env.extend([("CGO_ENABLED".into(), "0".into()), ("GOWORK".into(), "off".into())]);
    spec.current_dir = Some(folder.to_owned());
    let output = Program::output(&spec, INSTALL_LIMIT)
        .await
        .map_err(|error| io::Error::other(format!("it needs {name}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    let lines = said.lines().filter(|line| !line.starts_with("go: downloading")).take(3);
    let said =
        Vec::from_iter(lines.map(|line| String::from_iter(line.chars().take(200)))).join(" ");
    // The address of a registry may hold a login.
    Err(io::Error::other(format!(
        "{name} said: {}",
        perjury_secrets::Private::from(perjury_secrets::Secrets::new().text(&said).to_string())
            .quoted()
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_never_an_address_or_a_path() {
        let package = Package::named("KafkaJS", Some("v1.15.0")).unwrap().unwrap();
        assert_eq!(serde_json::to_value(package).unwrap(), "kafkajs@1.15.0");
        for version in
            ["latest", "1.2", "../1.2.3", "1.2.3.tgz", "npm:other@1.2.3", "1.2.3 --registry=x", ""]
        {
            assert!(
                Package::try_from(format!("kafkajs@{version}"))
                    .unwrap_err()
                    .contains("not a version"),
                "{version}"
            );
        }
    }
}
