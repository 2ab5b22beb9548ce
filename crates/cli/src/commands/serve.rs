//! `perjury serve`: the runs of a store as pages.
#![expect(
    rustdoc::broken_intra_doc_links,
    reason = "the comments are help texts, which have brackets"
)]

use super::leftovers;
use super::run::Stderr;
use crate::exit::usage;
use crate::signals::Signals;
use crate::stores;
use anyhow::Result;
use bytesize::ByteSize;
use perjury_evidence::ticket::{Field, Target, Tracker};
use perjury_run::{Clusters, MachineClusters, Span};
use perjury_server::{SHARD_TIMEOUT, Server, UPLOAD_MIB};
use perjury_store::Retention;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

/// Arguments of `perjury serve`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    pub(super) store: PathBuf,
    /// Address to listen on; port 0 picks a free port. Other machines can connect unless this is a loopback address.
    #[arg(long, default_value = "127.0.0.1:8080", value_parser = address)]
    pub(super) bind: SocketAddr,
    /// Delete runs without violations after this many days. [keep] in a campaign's plan takes precedence.
    #[arg(long, env = "PERJURY_KEEP_DAYS")]
    pub(super) keep_days: Option<u32>,
    /// Keep only this many runs of each name. Runs with violations are always kept.
    #[arg(long, env = "PERJURY_KEEP_NEWEST")]
    pub(super) keep_newest: Option<usize>,
    /// Memory limit for checking an uploaded history, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = UPLOAD_MIB)]
    pub(super) upload_memory: u64,
    /// POST a JSON message to this address as soon as a run breaks a promise, and a second message with the run's verdict.
    #[arg(long, value_name = "URL", env = "PERJURY_WEBHOOK", hide_env_values = true, value_parser = webhook)]
    pub(super) webhook: Option<String>,
    /// Require no token, so that every user of this machine has full access. Allowed only on a loopback address.
    #[arg(long)]
    pub(super) no_token: bool,
    /// Check health instead of starting a server: exit with 0 if a server on this machine is ready at the port of --bind, otherwise with 1.
    #[arg(long)]
    pub(super) health: bool,
    #[command(flatten)]
    pub(super) service: Service,
    #[command(flatten)]
    pub(super) tickets: Tickets,
}

/// The options of a server that a team leaves running.
#[derive(clap::Args, Default)]
pub(super) struct Service {
    /// POST a JSON message to this address when a campaign ends. It lists new, returned and fixed findings, and what could not run.
    #[arg(long, value_name = "URL", env = "PERJURY_NOTIFY", hide_env_values = true, value_parser = webhook)]
    notify: Option<String>,
    /// Address at which users reach this server, for the links in the posted messages [default: the address of --bind].
    #[arg(long, value_name = "URL", env = "PERJURY_PUBLIC_URL", value_parser = webhook)]
    public_url: Option<String>,
    /// Delete the oldest runs when the store exceeds this size, such as 20GiB. The best examples of each finding are kept.
    #[arg(long, value_name = "SIZE", env = "PERJURY_MAX_SIZE", value_parser = super::store::size)]
    max_size: Option<ByteSize>,
    /// Mark an uploaded campaign as incomplete when none of its shards has reported for this long [default: 30m].
    #[arg(long, value_name = "DURATION")]
    shard_timeout: Option<Span>,
}

/// Where the pages file tickets.
#[derive(clap::Args, Default)]
pub(super) struct Tickets {
    /// Let the web pages file tickets in this kind of tracker: github, gitea, jira. The tracker's token is read from the environment, as for
    /// `perjury ticket`.
    #[arg(long, env = "PERJURY_TRACKER", requires_all = ["tracker_url", "tracker_project"])]
    tracker: Option<Tracker>,
    /// Address of the tracker. For GitHub, give the address of its API.
    #[arg(long, env = "PERJURY_TRACKER_URL", value_name = "URL", requires = "tracker")]
    tracker_url: Option<String>,
    /// Project for the tickets: owner/repository, or a Jira project key.
    #[arg(long, env = "PERJURY_TRACKER_PROJECT", value_name = "PROJECT", requires = "tracker")]
    tracker_project: Option<String>,
    /// Type of the issues in Jira, by name or id [default: Bug].
    #[arg(long, env = "PERJURY_TRACKER_ISSUE_TYPE", value_name = "TYPE", requires = "tracker")]
    tracker_issue_type: Option<String>,
    /// Additional field for the issues in Jira, such as components=core,clients. Repeatable; the value is text or JSON.
    #[arg(long, env = "PERJURY_TRACKER_FIELD", value_name = "NAME=VALUE", requires = "tracker")]
    tracker_field: Vec<Field>,
}

impl Tickets {
    fn target(&self) -> Result<Option<Target>> {
        let Tickets {
            tracker: Some(tracker),
            tracker_url: Some(url),
            tracker_project: Some(project),
            tracker_issue_type: issue_type,
            tracker_field: fields,
        } = self
        else {
            return Ok(None);
        };
        super::ticket::token(*tracker)?;
        Target::new(*tracker, url, project)
            .and_then(|target| target.with_fields(issue_type.as_deref(), fields))
            .map(Some)
            .map_err(|e| usage(e.to_string()))
    }
}

/// Asks the server at this address whether it is ready, as a container's health check does.
fn health(mut at: SocketAddr) -> ExitCode {
    if at.ip().is_unspecified() {
        at.set_ip(if at.is_ipv4() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            Ipv6Addr::LOCALHOST.into()
        });
    }
    let request = ureq::get(format!("http://{at}/readyz")).config().proxy(None);
    match request.timeout_global(Some(Duration::from_secs(5))).build().call() {
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => {
            crate::output::to_stderr(&format!("no server is ready at {at}: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// An address to listen on.
pub(super) fn address(text: &str) -> Result<SocketAddr, String> {
    text.replacen("localhost:", "127.0.0.1:", 1).parse().map_err(|_| {
        "give ADDRESS:PORT with a numeric IP address: 127.0.0.1:8080 for this machine only, 0.0.0.0:8080 for all".to_owned()
    })
}

/// Parses a webhook address.
pub(super) fn webhook(text: &str) -> Result<String, String> {
    let is_web = ["https://", "http://"].iter().any(|scheme| text.starts_with(scheme));
    if is_web { Ok(text.to_owned()) } else { Err("give a URL, such as https://…".to_owned()) }
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    if args.health {
        return Ok(health(args.bind));
    }
    let tracker = args.tickets.target()?;
    stores::made(&args.store)?;
    leftovers::undo(&args.store, &Stderr { quiet: false });
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let clusters = Arc::new(MachineClusters::new(clusters));
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let executor =
            super::campaign::executor(&args.store, Arc::clone(&clusters), BTreeSet::new())?;
        let server = Server::bind(&args.store, args.bind, Arc::new(executor))
            .await
            .map_err(|e| usage(e.to_string()))?
            .with_clusters(clusters)
            .with_tracker(tracker)
            .with_checker(std::env::current_exe()?, args.upload_memory)
            .with_retention(
                Retention { days: args.keep_days, newest: args.keep_newest },
                args.service.max_size.map(|size| size.as_u64()),
            )
            .with_shard_timeout(args.service.shard_timeout.map_or(SHARD_TIMEOUT, |span| span.0))
            .with_webhook(args.webhook.as_deref())
            .and_then(|server| {
                server
                    .with_notify(args.service.notify.as_deref(), args.service.public_url.as_deref())
            })
            .map_err(|e| usage(e.to_string()))?;
        let server = if args.no_token {
            server.without_token().map_err(|e| usage(e.to_string()))?
        } else {
            server
        };
        // The only place where a token that the server created is printed: never in a log.
        println!("serving {} on {} (Ctrl-C ends it)", args.store.display(), server.login_url());
        let mut signals = Signals::listen()?;
        server.run(Box::pin(async move { signals.next().await })).await?;
        Ok(ExitCode::SUCCESS)
    })
}
