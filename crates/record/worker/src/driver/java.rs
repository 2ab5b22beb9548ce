//! Builds the driver for Apache Kafka's Java client, once for each version.

use super::process;
use perjury_cluster::drivers::kafka;
use perjury_cluster::{ProcessSpec, Program};
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

/// The last one needs Kafka 4.1.
pub(super) const SOURCES: [(&str, &str); 4] = [
    ("Driver.java", include_str!("../../drivers/java/Driver.java")),
    ("Producing.java", include_str!("../../drivers/java/Producing.java")),
    ("Consuming.java", include_str!("../../drivers/java/Consuming.java")),
    ("Sharing.java", include_str!("../../drivers/java/Sharing.java")),
];
/// Those of a broker's jars that a client needs, and the driver for its JSON.
const JARS: [&str; 7] =
    ["kafka-clients", "slf4j-api", "lz4", "snappy", "zstd", "jose4j", "jackson"];
/// A run is too short for the optimising compiler to earn back its time.
const FLAGS: [&str; 3] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"];

pub(super) async fn spec(version: &str, say: &(dyn Fn(&str) + Sync)) -> io::Result<ProcessSpec> {
    let (java, libs) = (kafka::java()?, kafka::install(version, &kafka::cache_dir(), say).await?);
    let is_needed = |jar: &fs::DirEntry| {
        JARS.iter().any(|name| jar.file_name().to_string_lossy().starts_with(name))
    };
    let classes = libs.join(format!(
        "driver-{:08x}",
        crc32fast::hash(SOURCES.map(|(_, text)| text).concat().as_bytes())
    ));
    let path = fs::read_dir(&libs)?
        .flatten()
        .filter(is_needed)
        .map(|jar| jar.path())
        .chain([classes.clone()]);
    let path = Vec::from_iter(path.map(|one| one.display().to_string())).join(":");
    let with = |args: &[&str]| {
        process(java.clone(), FLAGS.iter().chain(args).map(|&arg| arg.to_owned()).collect())
    };
    if !classes.is_dir() {
        say(&format!("compiling the driver for the Java client {version}, once"));
        let draft = classes.with_extension(std::process::id().to_string());
        let compiled = compile(
            with(&["-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none", "-cp", &path]),
            version,
            &draft,
        )
        .await;
        let moved = compiled.and_then(|()| fs::rename(&draft, &classes));
        // Another run may have been faster.
        let _ = fs::remove_dir_all(&draft);
        moved.or_else(|error| if classes.is_dir() { Ok(()) } else { Err(error) })?;
    }
    // Interceptors and login handlers come from the user's own jars, as with Kafka's tools.
    let own = std::env::var("CLASSPATH").ok().filter(|jars| !jars.is_empty());
    Ok(with(&["-cp", &own.map_or(path.clone(), |jars| format!("{path}:{jars}")), "Driver"]))
}

async fn compile(mut compiler: ProcessSpec, version: &str, into: &Path) -> io::Result<()> {
    let numbers: Vec<u32> = version.split('.').map_while(|part| part.parse().ok()).collect();
    fs::create_dir_all(into)?;
    for (name, text) in &SOURCES[..SOURCES.len() - usize::from(numbers < vec![4, 1])] {
        fs::write(into.join(name), text)?;
        compiler.args.push(into.join(name).display().to_string());
    }
    let output = Program::output(&compiler, Duration::from_secs(300)).await?;
    let said = String::from_utf8_lossy(&[output.stderr, output.stdout].concat())
        .lines()
        .take(3)
        .collect::<Vec<_>>()
        .join(" ");
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(format!("it needs a JDK of version 25 or newer: {said}")))
    }
}
