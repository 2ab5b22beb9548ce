//! Finds the brokers among containers, and the listener by which this machine reaches them.
//!
//! No image and no variable is recognised: a broker is what answers Kafka's protocol. A listener is usable if every address that it
//! advertises answers and belongs to one of the containers, by a published port or by the container's own address. Failing that,
//! a listener will do that advertises the containers' names, which are then routed to such addresses.

use super::logs;
use crate::engine::{Engine, PROJECT, said};
use crate::node::NodeId;
use crate::probe::{Broker, ClusterMetadata, MetadataProbe, ProbeError, explain};
use bollard::models::{ContainerInspectResponse, PortBinding};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a further broker is waited for while a container looks like one and is none so far.
const STRAGGLERS: Duration = Duration::from_secs(30);

/// What matters of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) image: String,
    /// The digest of that image, such as `sha256:…`.
    pub(super) digest: Option<String>,
    pub(super) runs: bool,
    pub(super) removes_itself: bool,
    /// A folder or a volume that it can write to, and that is not its project's own.
    pub(super) users_data: Option<String>,
    /// Its `stop_grace_period`.
    pub(super) stop_seconds: i32,
    exit_code: i64,
    /// What other containers call it.
    names: BTreeSet<String>,
    /// Its ports that are published at one that the user chose, with their addresses. Others change when it is restarted.
    fixed: BTreeMap<u16, String>,
    /// Its published ports, each with the address at which this machine reaches it.
    published: BTreeMap<u16, String>,
    /// Its own addresses, and the ports that it declares.
    hosts: BTreeSet<String>,
    exposed: BTreeSet<u16>,
}

impl From<ContainerInspectResponse> for Container {
    fn from(all: ContainerInspectResponse) -> Self {
        let users_data = users_data(&all);
        let (state, network) =
            (all.state.unwrap_or_default(), all.network_settings.unwrap_or_default());
        let ports = network.ports.unwrap_or_default();
        let number = |port: &String| port.strip_suffix("/tcp")?.parse::<u16>().ok();
        let bound = ports
            .iter()
            .filter(|(port, _)| number(port).is_some())
            .flat_map(|(_, all)| all.iter().flatten());
        let published = bound.filter_map(outside);
        let (config, host_config) =
            (all.config.unwrap_or_default(), all.host_config.unwrap_or_default());
        let fixed = host_config.port_bindings.iter().flatten().filter_map(|(port, all)| {
            let (outer, host) = all.iter().flatten().find_map(outside)?;
            Some((number(port)?, format!("{host}:{outer}")))
        });
        let networks = network.networks.unwrap_or_default();
        let hosts = networks.values().filter_map(|at| at.ip_address.clone());
        let name = all.name.unwrap_or_default().trim_start_matches('/').to_owned();
        let aliases = networks.values().flat_map(|at| at.aliases.iter().flatten().cloned());
        Container {
            id: all.id.unwrap_or_default(),
            names: aliases.chain(config.hostname).chain([name.clone()]).collect(),
            name,
            image: without_registry(&config.image.unwrap_or_default()),
            digest: all.image,
            stop_seconds: config
                .stop_timeout
                .and_then(|seconds| seconds.try_into().ok())
                .unwrap_or(0),
            fixed: fixed.collect(),
            runs: state.running == Some(true),
            removes_itself: host_config.auto_remove == Some(true),
            users_data,
            exit_code: state.exit_code.unwrap_or(0),
            published: published.collect(),
            hosts: hosts.filter(|host| !host.is_empty()).collect(),
            exposed: ports.keys().filter_map(number).collect(),
        }
    }
}

/// The port and the host at which this machine reaches a published port.
fn outside(binding: &PortBinding) -> Option<(u16, String)> {
    let host = match binding.host_ip.as_deref().unwrap_or_default() {
        "" | "0.0.0.0" | "::" => "127.0.0.1".to_owned(),
        host if host.contains(':') => format!("[{host}]"),
        host => host.to_owned(),
    };
    Some((binding.host_port.as_deref()?.parse().ok().filter(|port| *port != 0)?, host))
}

fn users_data(all: &ContainerInspectResponse) -> Option<String> {
    let project = all.config.as_ref().and_then(|config| config.labels.as_ref()?.get(PROJECT));
    let is_anonymous =
        |name: &str| name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    let mut writable = all.mounts.iter().flatten().filter(|mount| mount.rw != Some(false));
    writable.find_map(|mount| match mount.name.as_deref().filter(|name| !name.is_empty()) {
        Some(name) if is_anonymous(name) || project.is_some_and(|own| name.starts_with(own)) => {
            None
        }
        Some(name) => Some(format!("the volume {name}")),
        None => mount
            .source
            .clone()
            .filter(|path| !path.is_empty() && !std::path::Path::new(path).is_file()),
    })
}

/// An image's name goes into the history, where no redaction would take its registry for a host.
fn without_registry(image: &str) -> String {
    let is_host = |first: &str| first.contains(['.', ':']) || first == "localhost";
    image.split_once('/').filter(|(first, _)| is_host(first)).map_or(image, |(_, rest)| rest).into()
}

impl Container {
    /// Where a listener may be.
    fn doors(&self) -> Vec<String> {
        if !self.published.is_empty() {
            return self.published.iter().map(|(port, host)| format!("{host}:{port}")).collect();
        }
        self.hosts
            .iter()
            .flat_map(|host| self.exposed.iter().map(move |port| format!("{host}:{port}")))
            .collect()
    }
}

/// The containers that these words select, by their names.
pub(super) async fn selected(engine: &Engine, words: &[String]) -> Result<Vec<Container>, String> {
    let mut all = BTreeMap::new();
    for word in words {
        let failed = |error| format!("container {word}: {}", said(&error));
        let ids = if word.contains('=') {
            engine.labelled(word).await.map_err(failed)?
        } else {
            vec![word.clone()]
        };
        if ids.is_empty() {
            return Err(format!("no container has the label {word}"));
        }
        for id in ids {
            let one =
                Container::from(engine.api.inspect_container(&id, None).await.map_err(failed)?);
            // The engine also takes the first letters of any id.
            if id != one.name && !(id.len() >= 12 && one.id.starts_with(&id)) {
                return Err(format!("there is no container with the name {word}"));
            }
            all.insert(one.name.clone(), one);
        }
    }
    Ok(all.into_values().collect())
}

/// Each broker with its address and its container.
type Found = BTreeMap<NodeId, (String, Container)>;

/// Gives each broker its container, and none two. A wrong match would break the wrong one, so a doubt is an error.
fn matched(brokers: &[Broker], all: &[Container]) -> Result<Found, String> {
    let mut found = Found::new();
    for Broker { id, host, port } in brokers {
        let address = format!("{host}:{port}");
        let by_host: Vec<&Container> = all.iter().filter(|it| it.hosts.contains(host)).collect();
        let mut by_port: Vec<&Container> = all
            .iter()
            .filter(|it| it.published.keys().any(|one| i64::from(*one) == i64::from(*port)))
            .collect();
        if by_port.len() > 1 {
            by_port.retain(|it| it.doors().contains(&address));
        }
        match if by_host.is_empty() { &by_port[..] } else { &by_host[..] } {
            [it] if found.values().all(|(_, other)| other != *it) => {
                found.insert(*id, (address, (*it).clone()))
            }
            _ => {
                return Err(format!(
                    "broker {id} advertises {address}, which is neither a port that one of the containers publishes for it nor a container's address: add a listener that advertises localhost and a published port"
                ));
            }
        };
    }
    Ok(found)
}

/// Gives each broker the one container that has its advertised name, and the address at which this machine reaches that port.
fn named(brokers: &[Broker], all: &[Container]) -> Option<Found> {
    let mut found = Found::new();
    for Broker { id, host, port } in brokers {
        let [it] = Vec::from_iter(all.iter().filter(|it| it.names.contains(host)))[..] else {
            return None;
        };
        let own = || Some(format!("{}:{port}", it.hosts.first()?));
        let address = it.fixed.get(&u16::try_from(*port).ok()?).cloned().or_else(own)?;
        found.values().all(|(_, other)| other != it).then_some(())?;
        found.insert(*id, (address, it.clone()));
    }
    Some(found)
}

/// A search for brokers.
pub(super) struct Search<'a> {
    pub(super) engine: &'a Engine,
    pub(super) words: &'a [String],
    /// The only addresses to try, if there are any.
    pub(super) bootstrap: Option<&'a str>,
    pub(super) probe: &'a dyn MetadataProbe,
    /// Whether the containers have just been started.
    pub(super) is_starting: bool,
}

impl Search<'_> {
    /// Waits up to `limit` for the brokers.
    pub(super) async fn run(&self, limit: Duration) -> Result<Found, String> {
        let deadline = Instant::now() + limit;
        let mut newest = (0, Instant::now());
        loop {
            let all = self.running(None).await?;
            match self.look(&all).await? {
                Ok(found) => {
                    newest = if found.len() == newest.0 {
                        newest
                    } else {
                        (found.len(), Instant::now())
                    };
                    let is_patient = self.is_starting && newest.1.elapsed() < STRAGGLERS;
                    if !(is_patient && may_grow(&found, &all)) {
                        return self.running(Some(&found)).await.map(|_| found);
                    }
                }
                Err(why) if Instant::now() >= deadline => {
                    self.running(Some(&Found::new())).await?;
                    let names: Vec<&str> = all.iter().map(|it| it.name.as_str()).collect();
                    return Err(format!(
                        "no usable Kafka listener was found in the containers {}: {why}",
                        names.join(", ")
                    ));
                }
                Err(_) => {}
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// The containers that run. One that has failed to start is an error, unless it is another service beside brokers that answer.
    async fn running(&self, brokers: Option<&Found>) -> Result<Vec<Container>, String> {
        let mut all = selected(self.engine, self.words).await?;
        let may_be_broker = |it: &Container| match brokers {
            Some(found) => {
                found.is_empty() || found.values().any(|(_, broker)| broker.image == it.image)
            }
            // Until the search has ended, only the lack of any other image tells.
            None => all.iter().all(|other| !other.runs || other.image == it.image),
        };
        if let Some(it) = all
            .iter()
            .find(|it| self.is_starting && !it.runs && it.exit_code != 0 && may_be_broker(it))
        {
            let tail = logs::tail(self.engine, &it.id).await;
            return Err(format!(
                "the container {} ended with exit code {}:{tail}",
                it.name, it.exit_code
            ));
        }
        all.retain(|it| it.runs);
        if all.is_empty() { Err("none of the containers is running".into()) } else { Ok(all) }
    }

    /// The brokers at the first usable listener, or why there is none yet. The outer error ends the search.
    async fn look(&self, all: &[Container]) -> Result<Result<Found, String>, String> {
        let doors: Vec<String> = match self.bootstrap {
            Some(given) => given.split(',').map(|one| one.trim().to_owned()).collect(),
            None => all.iter().flat_map(Container::doors).collect(),
        };
        let (mut silent, mut unusable, security) = (Vec::new(), None, self.probe.security());
        let mut by_name = None;
        security.routes.lock().clear();
        for door in doors {
            match self.probe.metadata(&door).await {
                Ok(ClusterMetadata { brokers, .. }) => {
                    match self.usable(matched(&brokers, all)).await {
                        Ok(found) => return Ok(Ok(found)),
                        Err(why) => unusable = Some(format!("at {door}, {why}")),
                    }
                    by_name = by_name.or(named(&brokers, all).map(|found| (found, brokers)));
                }
                // Repeated attempts may lock the account.
                Err(error @ ProbeError::Authentication { .. }) => {
                    return Err(explain(&error, &security));
                }
                Err(error) => silent.push(explain(&error, &security)),
            }
        }
        if let Some((found, brokers)) = by_name {
            let route = |one: &Broker| {
                Some((format!("{}:{}", one.host, one.port), found.get(&one.id)?.0.clone()))
            };
            security.routes.lock().extend(brokers.iter().filter_map(route));
            return Ok(self.usable(Ok(found)).await);
        }
        let silent = (!silent.is_empty()).then(|| silent.join("; "));
        Ok(Err(unusable.or(silent).unwrap_or_else(|| "they publish no port".into())))
    }

    async fn usable(&self, found: Result<Found, String>) -> Result<Found, String> {
        let found = found?;
        for (id, (address, _)) in &found {
            let answer = self.probe.metadata(address).await;
            answer.map_err(|error| {
                format!("broker {id} advertises an address that this machine cannot use: {error}")
            })?;
        }
        if found.is_empty() { Err("no broker is listed".into()) } else { Ok(found) }
    }
}

/// Whether a container is no broker yet, but has a broker's image and, like it, ports or none.
fn may_grow(found: &Found, all: &[Container]) -> bool {
    let brokers = || found.values().map(|(_, it)| it);
    let is_alike = |a: &Container, b: &Container| {
        a.image == b.image && a.published.is_empty() == b.published.is_empty()
    };
    all.iter().any(|it| {
        brokers().all(|broker| broker.id != it.id) && brokers().any(|broker| is_alike(broker, it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_folders_and_volumes_that_outlive_a_project_are_the_users() {
        use serde_json::json;
        for (mount, found) in [
            (json!({"Source": "/srv/data", "RW": true}), Some("/srv/data")),
            (json!({"Name": "shop_data", "RW": true}), Some("the volume shop_data")),
            (json!({"Source": "/srv/data", "RW": false}), None),
            (json!({"Source": std::env::current_exe().unwrap(), "RW": true}), None),
            (json!({"Name": "perjury-1_data", "Source": "/v", "RW": true}), None),
            (json!({"Name": "ab".repeat(32), "Source": "/v", "RW": true}), None),
        ] {
            let all = json!({"Mounts": [mount], "Config": {"Labels": {PROJECT: "perjury-1"}}});
            assert_eq!(users_data(&serde_json::from_value(all).unwrap()).as_deref(), found);
        }
    }
    use serde_json::json;

    fn container(name: &str, image: &str, host: &str, published: Option<u16>) -> Container {
        let bound =
            published.map(|port| json!([{"HostIp": "0.0.0.0", "HostPort": port.to_string()}]));
        let network = json!({"Ports": {"9092/tcp": bound}, "Networks": {"n": {"IPAddress": host}}});
        let all = json!({"Id": name, "Name": format!("/{name}"), "Config": {"Image": image}, "NetworkSettings": network});
        serde_json::from_value::<ContainerInspectResponse>(all).unwrap().into()
    }

    fn broker(id: i32, host: &str, port: u16) -> Broker {
        Broker { id: NodeId(id), host: host.into(), port: port.into() }
    }

    #[test]
    fn the_registry_of_an_image_is_not_kept() {
        for image in ["apache/kafka:4.4.0", "images.corp.example:5000/apache/kafka:4.4.0"] {
            assert_eq!(container("a", image, "10.0.0.1", None).image, "apache/kafka:4.4.0");
        }
    }

    #[test]
    fn a_broker_belongs_to_the_container_with_its_port_or_address_and_never_to_a_guess() {
        let all = [
            container("a", "kafka", "10.0.0.1", Some(9092)),
            container("b", "kafka", "10.0.0.2", Some(19092)),
            container("controller", "kafka", "10.0.0.3", None),
            container("console", "ui", "10.0.0.4", Some(8080)),
        ];
        assert_eq!([all[1].doors(), all[2].doors()], [["127.0.0.1:19092"], ["10.0.0.3:9092"]]);
        let names = |brokers: &[Broker]| {
            matched(brokers, &all)
                .map(|found| Vec::from_iter(found.into_values().map(|(_, it)| it.name)))
        };
        assert_eq!(
            names(&[broker(1, "localhost", 19092), broker(2, "localhost", 9092)]).unwrap(),
            ["b", "a"]
        );
        assert_eq!(
            names(&[broker(1, "10.0.0.2", 9092), broker(2, "10.0.0.1", 9092)]).unwrap(),
            ["b", "a"]
        );
        assert!(
            names(&[broker(1, "a", 9092), broker(2, "b", 9092)]).unwrap_err().contains("b:9092")
        );
        assert!(names(&[broker(1, "localhost", 29092)]).is_err());
        let first = matched(&[broker(1, "localhost", 9092)], &all).unwrap();
        let both =
            matched(&[broker(1, "localhost", 9092), broker(2, "localhost", 19092)], &all).unwrap();
        assert!(may_grow(&first, &all) && !may_grow(&both, &all));
    }
}
