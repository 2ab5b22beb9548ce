//! One process of the application, behind proxies of its own at the addresses of its instance.

use crate::downstream::Downstream;
use crate::plan::{AppPlan, pairs};
use crate::shell::Places;
use crate::tap::{Gate, ProcessTap};
use crate::trouble::{Trouble, harness};
use perjury_cluster::proxy::{Link, Proxy};
use perjury_cluster::{NodeId, Program};
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::time::Instant;

/// How long a port may stay in use after its last proxy has ended: one that the user has named, and one that is reserved.
const RELEASE: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(30)];
/// A producer may not connect until it has something to send, and a reader may not fetch until there is something to read. After this
/// long, either is fed all the same.
const LAZY: Duration = Duration::from_secs(2);
/// A process that uses this much of the processor between two looks is still starting, for a minute at most.
const STARTING: (Duration, Duration, Duration) =
    (Duration::from_millis(40), Duration::from_secs(1), Duration::from_secs(60));

/// A port on loopback that outlasts its listeners.
struct Port {
    number: u16,
    /// A socket that is bound and never listens. Listeners can share its port, but the kernel hands that to nobody.
    reservation: Option<TcpSocket>,
}

impl Port {
    fn reserve() -> io::Result<Port> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        // macOS lets a listener share the port only if their addresses differ.
        socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
        Ok(Port { number: socket.local_addr()?.port(), reservation: Some(socket) })
    }

    fn address(&self) -> String {
        format!("{}:{}", Ipv4Addr::LOCALHOST, self.number)
    }

    /// Opens a listener as soon as the last one has gone.
    async fn listen<T>(&self, open: impl Fn() -> io::Result<T>) -> Result<T, Trouble> {
        let deadline = Instant::now() + RELEASE[usize::from(self.reservation.is_some())];
        loop {
            match open() {
                Err(_) if Instant::now() < deadline => {
                    tokio::time::sleep(Duration::from_millis(5)).await
                }
                Err(error) if self.reservation.is_none() => {
                    return Err(harness(format!("--port {} is not free: {error}", self.number)));
                }
                opened => return opened.map_err(harness),
            }
        }
    }
}

/// Where one instance finds Kafka and its services throughout a trial.
pub(crate) struct Addresses {
    kafka: Port,
    services: BTreeMap<String, Port>,
}

impl Addresses {
    pub(crate) fn reserve(plan: &AppPlan) -> io::Result<Addresses> {
        let kafka = match plan.port {
            Some(number) => Port { number, reservation: None },
            None => Port::reserve()?,
        };
        let services =
            pairs(&plan.downstream).into_keys().map(|name| Ok((name.to_owned(), Port::reserve()?)));
        Ok(Addresses { kafka, services: services.collect::<io::Result<_>>()? })
    }

    /// The places of a trial as this instance is told them.
    pub(crate) fn places(&self, direct: &Places, instance: u32) -> Places {
        let mut places = Places { bootstrap: self.kafka.address(), instance, ..direct.clone() };
        places
            .services
            .extend(self.services.iter().map(|(name, port)| (name.clone(), port.address())));
        places
    }

    /// Opens proxies that show the requests of one process to its tap, and lead to the trial's own places.
    pub(crate) async fn open(
        &self,
        tap: &Arc<ProcessTap>,
        node: NodeId,
        direct: &Places,
    ) -> Result<Proxies, Trouble> {
        let proxy = Proxy::tapped(Arc::clone(tap) as _).on_port(self.kafka.number);
        self.kafka.listen(|| proxy.remote_link(node, &direct.bootstrap, None)).await?;
        let mut services = Vec::new();
        for (name, port) in &self.services {
            let open = || Downstream::open(port.number, name, &direct.services[name], tap);
            services.push(port.listen(open).await?);
        }
        let kafka = proxy.of_clients(node).ok_or_else(|| harness("the proxy has no link"))?;
        Ok(Proxies { kafka, _services: services })
    }
}

/// Dropping them ends their connections, and the requests that were held back.
pub(crate) struct Proxies {
    kafka: Arc<Link>,
    _services: Vec<Downstream>,
}

impl Proxies {
    pub(crate) fn set_kafka_down(&self, is_down: bool) {
        self.kafka.change_conditions(|conditions| conditions.is_closed = is_down);
    }

    pub(crate) fn has_found_kafka_down(&self) -> bool {
        self.kafka.counts().closed > 0
    }
}

/// What follows when a process has ended by itself.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Restart {
    pub(crate) due: Instant,
    /// Whether it had finished its work, and not failed.
    pub(crate) is_clean: bool,
}

pub(crate) struct Process {
    pub(crate) instance: u32,
    pub(crate) tap: Arc<ProcessTap>,
    pub(crate) proxies: Proxies,
    pub(crate) started: Instant,
    /// When its processor time was looked at, and what it was.
    looked: (Instant, Duration),
    /// Whether the trial is ending it, so that it is not started again by itself.
    pub(crate) is_ending: bool,
    pub(crate) restart: Option<Restart>,
}

impl Process {
    pub(crate) fn new(instance: u32, tap: Arc<ProcessTap>, proxies: Proxies) -> Process {
        let started = Instant::now();
        Process {
            instance,
            tap,
            proxies,
            started,
            looked: (started, Duration::ZERO),
            is_ending: false,
            restart: None,
        }
    }

    /// Its number in the trial.
    pub(crate) fn number(&self) -> u32 {
        self.tap.process
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.tap.program.get().is_none_or(|program| program.exit().is_some())
    }

    /// Whether it has turned to its input, or if it `reads` none, to Kafka.
    pub(crate) fn is_working(&self, reads: bool) -> bool {
        let seen = self.tap.seen.lock();
        if reads { !seen.fetched.is_empty() || !seen.listed.is_empty() } else { seen.is_connected }
    }

    pub(crate) fn has_begun(&self, reads: bool) -> bool {
        self.is_working(reads)
            || self.tap.seen.lock().syncs > 0
            || !reads && self.started.elapsed() >= LAZY
    }

    /// Whether it would notice a record in this topic-partition.
    pub(crate) fn reads(&self, key: &str) -> bool {
        let seen = self.tap.seen.lock();
        seen.fetched.contains(key)
            || seen.listed.get(key).is_some_and(|asked| asked.elapsed() >= LAZY)
    }

    /// Whether it has been busy since the last look, and is young enough to be still starting.
    pub(crate) fn is_busy(&mut self) -> bool {
        let (least, every, at_most) = STARTING;
        if self.started.elapsed() >= at_most || self.looked.0.elapsed() < every {
            return false;
        }
        let now = (Instant::now(), self.processor_time());
        now.1 >= std::mem::replace(&mut self.looked, now).1 + least
    }

    /// Of one that has ended, what it was at the last look.
    pub(crate) fn processor_time(&self) -> Duration {
        self.tap.program.get().map(Program::processor_time).unwrap_or_default().max(self.looked.1)
    }

    /// Kills what is left of it.
    pub(crate) async fn end(self) {
        self.tap.gate.send_replace(Gate::Closed);
        if let Some(program) = self.tap.program.get() {
            program.kill().await;
        }
    }
}
