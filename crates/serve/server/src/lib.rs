//! The HTTP server: an API under `/api/v1` and the pages that use it.
//!
//! Run directories are the source of truth; the index speeds up lists of them, and campaigns go through the single queue of
//! `perjury_campaign`. Histories are parsed once, on a thread that may block, and kept for the next request; what is sent is always
//! a window of bounded size. Everything that came from a broker or a client is passed on as JSON text, and the pages never put it
//! into markup.
//!
//! Every route is registered with its description, so that `/openapi.json` lists them all; `/docs` shows it.

mod access;
mod assets;
mod connections;
mod error;
mod etag;
mod fair_semaphore;
mod histories;
mod judge;
mod lanes;
mod live;
mod long;
mod private_text;
mod requests;
mod routes;
mod schema;
mod security;
mod shared_copies;
mod webhook;

use access::rate::Rates;
use access::{Caller, Sessions};
use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::routing::get;
use fair_semaphore::{FairSemaphore, Permit};
use futures::future::BoxFuture;
use histories::Histories;
use judge::{Judge, Scratch};
use perjury_campaign::{CampaignStore, CampaignStoreError, Executor, Queue, Until};
use perjury_evidence::ticket::Target;
use perjury_reader::LONG_HISTORY_BYTES;
use perjury_run::{CheckConfig, MachineClusters};
use perjury_store::{Index, IndexError, Retention, Store, StoreError};
use routes::metrics::Metrics;
use routes::retention::RetentionState;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::compression::CompressionLayer;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use webhook::{Outbox, Receiver, Topic};

pub use access::{NewToken, Role, TokenError, TokenInfo, Tokens};
pub use connections::Limits;
pub use error::ApiError;
pub use schema::openapi;

/// Requests beyond this many wait: each may hold a window of a history in memory.
const CONCURRENCY_MAX: usize = 64;
/// Uploads beyond this many wait: each holds descriptors and room on the disk.
const UPLOADS_MAX: usize = 16;
/// How many may watch events at the same time.
const STREAMS_MAX: usize = 64;
/// The default memory limit for checking an uploaded history. The largest uploads take half of it.
pub const UPLOAD_MIB: u64 = 2048;
/// For how long an uploaded campaign waits by default. Shards report once a minute, but an engine may keep them waiting for a machine.
pub const SHARD_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// How long a request waits for the index of a long history before it responds with the progress.
const INDEX_PATIENCE: Duration = Duration::from_secs(2);
/// How often every run directory is looked at for files that were changed in place.
const LOOK_AT_ALL_EVERY: Duration = Duration::from_secs(15);

/// What every handler shares.
#[derive(Debug, Clone)]
pub struct AppState {
    store: Arc<Store>,
    index: Arc<Index>,
    queue: Arc<Queue>,
    clusters: Arc<MachineClusters>,
    histories: Arc<Histories>,
    tokens: Arc<Tokens>,
    sessions: Arc<Sessions>,
    rates: Arc<Rates>,
    metrics: Arc<Metrics>,
    keeping: Arc<RetentionState>,
    judge: Arc<Judge>,
    shared_copies: Arc<shared_copies::SharedCopies>,
    /// Held while a cluster is looked at: one at a time.
    looking: Arc<tokio::sync::Mutex<()>>,
    /// For how long an uploaded campaign waits for the next word from any of its shards.
    shard_timeout: Duration,
    /// Where tickets are filed.
    tracker: Option<Arc<Target>>,
    /// For pages that watch.
    streams: Arc<FairSemaphore>,
    /// For requests that are answered at the same time.
    places: Arc<FairSemaphore>,
    /// For uploads that are taken at the same time.
    uploads: Arc<FairSemaphore>,
    limits: Limits,
    stop: CancellationToken,
    /// Whether every user of this machine may do everything.
    is_open: bool,
    allowed_hosts: Option<Arc<[String]>>,
}

impl AppState {
    /// Creates the state for this store, whose campaigns this executor runs. Requests with any `Host` are served, and all need a
    /// token.
    ///
    /// # Errors
    /// [`ServeError`] when the index, the campaigns or the tokens of the store cannot be opened.
    pub fn open(store: Store, executor: Arc<dyn Executor>) -> Result<AppState, ServeError> {
        let store = Arc::new(store);
        Scratch::remove_abandoned(store.root());
        let campaigns = CampaignStore::open(Arc::clone(&store))?;
        Ok(AppState {
            index: Arc::new(Index::open(Arc::clone(&store))?),
            queue: Arc::new(Queue::new(campaigns, executor, CheckConfig::default())),
            histories: Arc::new(Histories::new(LONG_HISTORY_BYTES, INDEX_PATIENCE)),
            clusters: Arc::default(),
            tokens: Arc::new(Tokens::open(store.root())?),
            sessions: Arc::new(Sessions::open(store.root())?),
            rates: Arc::default(),
            metrics: Arc::default(),
            keeping: Arc::default(),
            judge: Arc::new(Judge::new(
                std::env::current_exe().unwrap_or_else(|_| "perjury".into()),
                UPLOAD_MIB,
            )),
            shared_copies: Arc::default(),
            looking: Arc::default(),
            shard_timeout: SHARD_TIMEOUT,
            tracker: None,
            streams: Arc::new(FairSemaphore::new(STREAMS_MAX)),
            stop: CancellationToken::new(),
            places: Arc::new(FairSemaphore::new(CONCURRENCY_MAX)),
            uploads: Arc::new(FairSemaphore::new(UPLOADS_MAX)),
            limits: Limits::default(),
            is_open: false,
            allowed_hosts: None,
            store,
        })
    }

    /// Serves only requests whose `Host` is this machine, so that a remote web page cannot resolve its own name to loopback and
    /// read the responses (DNS rebinding).
    #[must_use]
    pub fn only_loopback_hosts(mut self) -> AppState {
        let hosts = ["localhost", "127.0.0.1", "[::1]"].map(str::to_owned);
        self.allowed_hosts = Some(Arc::from(hosts));
        self
    }

    /// A request without a token may do everything, unless it comes through a proxy.
    #[must_use]
    pub fn without_token(mut self) -> AppState {
        self.is_open = true;
        self
    }

    /// Plans may use these clusters. Programs, files, variables and addresses come only from them, never from a request.
    #[must_use]
    pub fn with_clusters(mut self, clusters: Arc<MachineClusters>) -> AppState {
        self.clusters = clusters;
        self
    }

    /// Periodically deletes the runs that these rules do not keep. Runs with violations are deleted only beyond `max_bytes`, and
    /// [kept](Index::kept) runs never.
    #[must_use]
    pub fn with_retention(mut self, rules: Retention, max_bytes: Option<u64>) -> AppState {
        self.keeping = Arc::new(RetentionState::new(rules, max_bytes));
        self
    }

    /// Histories of at least this size are read one block at a time, instead of being loaded into memory. A request that would wait
    /// longer than `patience` for the index of one gets the progress instead (202).
    #[must_use]
    pub fn with_paging(mut self, bytes: u64, patience: Duration) -> AppState {
        self.histories = Arc::new(Histories::new(bytes, patience));
        self
    }

    /// Uploaded histories are checked by this program's `check` command (by default the running program), within this memory limit.
    #[must_use]
    pub fn with_checker(mut self, program: PathBuf, memory_mib: u64) -> AppState {
        self.judge = Arc::new(Judge::new(program, memory_mib));
        self
    }

    /// The queue of campaigns. [`Server::run`] executes it.
    pub fn queue(&self) -> &Arc<Queue> {
        &self.queue
    }

    fn stream(&self, caller: &Caller) -> Result<Permit, ApiError> {
        let place = self.streams.free(&caller.client_key());
        place.ok_or_else(|| ApiError::busy("too many event streams are open"))
    }
}

/// Why the server cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The store cannot be opened.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The index cannot be opened.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// The campaigns cannot be opened or went wrong.
    #[error(transparent)]
    Campaigns(#[from] CampaignStoreError),
    /// The tokens cannot be read.
    #[error(transparent)]
    Tokens(#[from] TokenError),
    /// The address cannot be bound.
    #[error("cannot listen on {bind}: {source}; {}", advice(source))]
    Bind {
        /// The address.
        bind: SocketAddr,
        /// The system's answer.
        source: std::io::Error,
    },
    /// The address of a receiver of messages cannot be used.
    #[error("--{option}: {why}")]
    Receiver {
        /// The option that names it.
        option: &'static str,
        /// What is wrong.
        why: String,
    },
    /// Everybody who reaches this address would be an admin.
    #[error(
        "without a token the server listens only on loopback, and {0} is not a loopback address: leave out --no-token, or bind it to 127.0.0.1"
    )]
    OpenBeyondLoopback(SocketAddr),
}

/// What to change when an address cannot be listened on.
fn advice(error: &std::io::Error) -> &'static str {
    use std::io::ErrorKind::{AddrInUse, AddrNotAvailable, PermissionDenied};
    match error.kind() {
        AddrInUse => "choose another port or end the process that holds it",
        AddrNotAvailable => {
            "this machine has no such address: choose 127.0.0.1, or 0.0.0.0 for all its addresses"
        }
        PermissionDenied => "ports below 1024 need root: choose another port",
        _ => "choose another address or port",
    }
}

/// A server that is bound but not serving yet.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    local: SocketAddr,
    state: AppState,
    /// The messages about runs that break a promise.
    of_runs: Option<Receiver>,
    /// The messages about campaigns.
    of_campaigns: Option<Receiver>,
    /// How links to this server begin.
    public_url: Arc<str>,
}

impl Server {
    /// Opens the store and listens on the address; port 0 takes a free one. The executor runs the campaigns. On a loopback address,
    /// only requests whose `Host` is this machine are served. A token is needed everywhere.
    ///
    /// # Errors
    /// [`ServeError`] when the store cannot be opened or the address not be listened on.
    pub async fn bind(
        store_root: impl Into<PathBuf>,
        bind: SocketAddr,
        executor: Arc<dyn Executor>,
    ) -> Result<Server, ServeError> {
        let state = AppState::open(Store::open(store_root)?, executor)?;
        let state = if bind.ip().is_loopback() { state.only_loopback_hosts() } else { state };
        let refused = |source| ServeError::Bind { bind, source };
        let listener = TcpListener::bind(bind).await.map_err(refused)?;
        let local = listener.local_addr().map_err(refused)?;
        let public_url = format!("http://{local}").into();
        Ok(Server { listener, local, state, of_runs: None, of_campaigns: None, public_url })
    }

    /// As [`AppState::with_clusters`].
    #[must_use]
    pub fn with_clusters(mut self, clusters: Arc<MachineClusters>) -> Server {
        self.state = self.state.with_clusters(clusters);
        self
    }

    /// As [`AppState::with_retention`].
    #[must_use]
    pub fn with_retention(mut self, rules: Retention, max_bytes: Option<u64>) -> Server {
        self.state = self.state.with_retention(rules, max_bytes);
        self
    }

    /// This address receives a JSON POST when a run breaks a promise.
    ///
    /// # Errors
    /// [`ServeError::Receiver`] for an address on another machine without TLS.
    pub fn with_webhook(mut self, url: Option<&str>) -> Result<Server, ServeError> {
        self.of_runs = url.map(|url| self.receiver(Topic::Runs, url)).transpose()?;
        Ok(self)
    }

    fn receiver(&self, topic: Topic, url: &str) -> Result<Receiver, ServeError> {
        Receiver::new(Outbox::of(self.state.store.root(), topic), url)
            .map_err(|why| ServeError::Receiver { option: topic.option(), why })
    }

    /// This address receives a JSON POST when a campaign has ended. Its links begin with `public_url`, or else with the address that the
    /// server listens on.
    ///
    /// # Errors
    /// As [`Server::with_webhook`], and [`ServeError::Campaigns`] when the campaigns that have ended before cannot be marked.
    pub fn with_notify(
        mut self,
        url: Option<&str>,
        public_url: Option<&str>,
    ) -> Result<Server, ServeError> {
        let Some(url) = url else { return Ok(self) };
        self.of_campaigns = Some(self.receiver(Topic::Campaigns, url)?);
        webhook::digests::skip_the_past(self.state.queue.campaigns())?;
        self.public_url =
            public_url.map_or(self.public_url, |url| url.trim_end_matches('/').into());
        Ok(self)
    }

    /// An uploaded campaign is incomplete once none of its shards has reported for so long.
    #[must_use]
    pub fn with_shard_timeout(mut self, timeout: Duration) -> Server {
        self.state.shard_timeout = timeout;
        self
    }

    /// Tickets are filed there, with the token in this process's environment.
    #[must_use]
    pub fn with_tracker(mut self, tracker: Option<Target>) -> Server {
        self.state.tracker = tracker.map(Arc::new);
        self
    }

    /// The address that it listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Sets the connection limits.
    #[must_use]
    pub fn with_limits(mut self, limits: Limits) -> Server {
        self.state.limits = limits;
        self
    }

    /// As [`AppState::with_checker`].
    #[must_use]
    pub fn with_checker(mut self, program: PathBuf, memory_mib: u64) -> Server {
        self.state = self.state.with_checker(program, memory_mib);
        self
    }

    /// As [`AppState::without_token`].
    ///
    /// # Errors
    /// [`ServeError::OpenBeyondLoopback`] if other machines can reach the server.
    pub fn without_token(mut self) -> Result<Server, ServeError> {
        if !self.local.ip().is_loopback() {
            return Err(ServeError::OpenBeyondLoopback(self.local));
        }
        self.state = self.state.without_token();
        Ok(self)
    }

    /// The address to open in a browser. If no token exists yet, it carries one, which signs in an admin and is valid until this
    /// server stops.
    pub fn login_url(&self) -> String {
        let root = format!("http://{}/", self.local);
        if self.state.is_open || self.state.tokens.any() {
            return root;
        }
        format!("{root}login?token={}", self.state.tokens.passing().secret)
    }

    /// Serves requests and executes campaigns until `shutdown` completes. Then stops and checks the run in progress, and finishes
    /// the requests in progress.
    ///
    /// # Errors
    /// [`ServeError::Campaigns`] when campaigns cannot be written.
    pub fn run(
        self,
        shutdown: BoxFuture<'static, ()>,
    ) -> BoxFuture<'static, Result<(), ServeError>> {
        // Boxed, so that the server is compiled here, and not in the program that starts it.
        Box::pin(self.serve(shutdown))
    }

    async fn serve(self, shutdown: BoxFuture<'static, ()>) -> Result<(), ServeError> {
        tracing::info!(address = %self.local, "serving");
        let state = self.state;
        let stop = state.stop.clone();
        let working = tokio::spawn(work(Arc::clone(&state.queue), stop.clone()));
        let mut chores = JoinSet::new();
        chores.spawn(look_at_all(Arc::clone(&state.index)));
        chores.spawn(routes::retention::keep(state.clone(), stop.clone()));
        chores.spawn(routes::timetables::follow(state.clone()));
        if let Some(receiver) = self.of_runs {
            let state = state.clone();
            chores.spawn(receiver.serve(move |outbox| webhook::watch(state, outbox)));
        }
        if let Some(receiver) = self.of_campaigns {
            let (state, base) = (state.clone(), self.public_url);
            let page = Arc::clone(&base);
            chores.spawn(webhook::full_disk::watch(state.clone(), receiver.clone(), page));
            chores
                .spawn(receiver.serve(move |outbox| webhook::digests::watch(state, outbox, base)));
        }
        let limits = state.limits;
        let mut serving =
            pin!(connections::serve(self.listener, router(state), limits, stop.clone()));
        tokio::select! {
            () = &mut serving => {}
            () = shutdown => {
                stop.cancel();
                serving.await;
            }
        }
        drop(chores);
        if let Ok(worked) = working.await {
            worked?;
        }
        Ok(())
    }
}

/// Executes campaigns until it is stopped. A full disk holds them up only until there is room again.
async fn work(queue: Arc<Queue>, stop: CancellationToken) -> Result<(), CampaignStoreError> {
    let store = queue.campaigns().store();
    loop {
        let Err(error) = queue.work(&stop, &Until::Stopped).await else { return Ok(()) };
        let Err(full) = store.room() else {
            tracing::error!(%error, "the campaign queue has stopped");
            return Err(error);
        };
        tracing::error!(error = %full, "campaigns wait until there is room");
        while store.room().is_err() {
            tokio::select! {
                () = stop.cancelled() => return Err(full.into()),
                () = tokio::time::sleep(Duration::from_secs(1)) => {}
            }
        }
    }
}

/// Looks at every run directory now and then, for ever.
async fn look_at_all(index: Arc<Index>) {
    loop {
        let index = Arc::clone(&index);
        let looked = tokio::task::spawn_blocking(move || index.refresh_all()).await;
        if let Ok(Err(error)) = looked {
            tracing::warn!(%error, "cannot scan the run directories");
        }
        tokio::time::sleep(LOOK_AT_ALL_EVERY).await;
    }
}

/// The routes under `/api/v1`, each with its description.
fn api() -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(routes!(routes::runs::list))
        .routes(routes!(routes::runs::trend))
        .routes(routes!(routes::runs::compare))
        .routes(routes!(routes::run::detail, routes::runs::remove))
        .routes(routes!(routes::retention::outlook, routes::retention::round))
        .routes(routes!(routes::retention::pin, routes::retention::unpin))
        .routes(routes!(routes::run::timeline))
        .routes(routes!(routes::operations::operations))
        .routes(routes!(routes::operations::log))
        .routes(routes!(routes::logs::logs))
        .routes(routes!(routes::files::file))
        .routes(routes!(routes::events::of_run))
        .routes(routes!(routes::events::of_all))
        .routes(routes!(routes::run::judge))
        .routes(routes!(routes::findings::of_run))
        .routes(routes!(routes::evidence::evidence))
        .routes(routes!(routes::evidence::report))
        .routes(routes!(routes::evidence::ticket, routes::evidence::file_ticket))
        .routes(routes!(routes::findings::list, routes::findings::decide))
        .routes(routes!(routes::campaigns::replay))
        .routes(routes!(routes::campaigns::shrink))
        .routes(routes!(routes::campaigns::list, routes::campaigns::create))
        .routes(routes!(routes::campaigns::show))
        .routes(routes!(routes::campaigns::scorecard))
        .routes(routes!(routes::campaigns::markdown_of))
        .routes(routes!(routes::campaigns::stop))
        .routes(routes!(routes::evidence::records))
        .routes(routes!(routes::campaigns::pause))
        .routes(routes!(routes::campaigns::resume))
        .routes(routes!(routes::campaigns::cancel))
        .routes(routes!(routes::changes::list))
        .routes(routes!(routes::timetables::list))
        .routes(routes!(routes::timetables::set, routes::timetables::remove))
        .routes(routes!(routes::shards::report))
        .routes(routes!(routes::shards::upload))
        .routes(routes!(routes::calibrations::list))
        .routes(routes!(routes::calibrations::show))
        .routes(routes!(routes::plans::schema))
        .routes(routes!(routes::plans::named))
        .routes(routes!(routes::plans::validate))
        .routes(routes!(routes::machine::choices))
        .routes(routes!(routes::machine::doctor))
        .routes(routes!(routes::glossary::glossary))
        .routes(routes!(routes::session::session, routes::session::login, routes::session::logout))
        .routes(routes!(routes::session::links, routes::session::share))
        .routes(routes!(routes::session::unshare))
        .routes(routes!(routes::docs::openapi))
        .routes(routes!(routes::upload::upload))
}

/// The routes outside the API, each with its description.
fn others() -> OpenApiRouter<AppState> {
    OpenApiRouter::new()
        .routes(routes!(routes::health::healthz))
        .routes(routes!(routes::health::readyz))
        .routes(routes!(routes::metrics::metrics))
        .routes(routes!(routes::docs::openapi))
        .routes(routes!(routes::docs::page))
        .routes(routes!(routes::docs::part))
        .routes(routes!(routes::session::enter))
        .routes(routes!(routes::session::open_share))
}

/// All routes with their layers, for [`Server`] and for tests.
pub fn router(state: AppState) -> Router {
    let (api, _) = api().split_for_parts();
    let api = api
        .fallback(routes::unknown)
        .method_not_allowed_fallback(routes::method_not_allowed)
        .layer(from_fn(etag::tag));
    let (others, _) = others().split_for_parts();
    others
        .nest("/api/v1", api)
        .route("/api", get(routes::unknown))
        .route("/api/{*rest}", get(routes::unknown))
        .fallback(assets::page)
        .with_state(state.clone())
        .layer(CompressionLayer::new())
        .layer(from_fn_with_state(state.clone(), requests::complete))
        .layer(from_fn_with_state(state.clone(), access::gate))
        .layer(from_fn_with_state(state, security::guard))
        .layer(CatchPanicLayer::custom(error::on_panic))
}
