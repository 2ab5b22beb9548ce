//! Reads histories from object storage: Amazon S3 and its compatibles, Google Cloud Storage and Azure Blob Storage.
//!
//! A URL names one object, or a prefix that holds a run directory or the logs of clients. Objects are downloaded into anonymous
//! temporary files. Of a run in segments only a few are on disk at a time. Credentials come from the environment.

mod transport;

use futures::{StreamExt, TryStreamExt};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::path::Path as Location;
use object_store::{
    ClientConfigKey, Error, ObjectStore, ObjectStoreExt, ObjectStoreScheme, RetryConfig,
};
use perjury_formats::{InputFile, IntakeError, MEMBERS_MAX};
use perjury_history::History;
use perjury_history::formats::Reading;
use std::io::{self, Seek, Write};
use std::path::Path;
use tokio::runtime::{Builder, Runtime};
use url::Url;

/// A download may take any time as long as bytes arrive.
const TIMEOUTS: [(ClientConfigKey, &str); 2] =
    [(ClientConfigKey::Timeout, "24h"), (ClientConfigKey::ReadTimeout, "60s")];
/// Enough for a passing failure, and few enough that a wrong endpoint is reported in seconds.
const RETRIES: usize = 4;

/// The variables that name a server, and those that go into the headers of requests.
const ENDPOINTS: [&str; 4] =
    ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AZURE_STORAGE_ENDPOINT"];
const IN_HEADERS: [&str; 4] =
    ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION"];

const S3: &str = "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL give access; \
                  AWS_SKIP_SIGNATURE=true reads a public bucket";
const GOOGLE: &str =
    "GOOGLE_APPLICATION_CREDENTIALS gives access; GOOGLE_SKIP_SIGNATURE=true reads a public bucket";
const AZURE: &str = "AZURE_STORAGE_ACCOUNT_NAME, with AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_KEY, gives access";

/// Why a history cannot be read from object storage. No message holds credentials.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BucketError {
    /// The URL is malformed, or of another kind.
    #[error(
        "this URL names no bucket: give s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH, or download the history first"
    )]
    NoBucket,
    /// The URL has a password or a query, which reports would repeat.
    #[error("a URL must hold no credentials and no query: they come from the environment")]
    Credentials,
    /// A variable of the environment is malformed.
    #[error("{0} must be {1}")]
    Variable(&'static str, &'static str),
    /// The endpoint in this variable has no TLS, and the credentials are a token.
    #[error("{0}: {why}. Without TLS, only keys that sign requests can be used", why = perjury_secrets::ClearText)]
    ClearText(&'static str),
    /// The storage is not configured, cannot be reached, or refuses.
    #[error("cannot read {url}: {why}. {advice}")]
    Refused {
        /// The URL.
        url: String,
        /// What the storage or the network said.
        why: String,
        /// Which variables give access.
        advice: &'static str,
    },
    /// There is no such object, and none below it.
    #[error("there is nothing at {0}; give the URL of a history file or of a run directory")]
    Nothing(String),
    /// An object cannot be downloaded, or is not a history.
    #[error(transparent)]
    Intake(#[from] IntakeError),
}

/// The path as a URL, if it begins with a scheme such as `s3://`.
pub(crate) fn as_url(path: &Path) -> Option<&str> {
    let text = path.to_str()?;
    let (scheme, _) = text.split_once("://")?;
    (!scheme.is_empty() && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(text)
}

/// Reads the history at this URL. Temporary files go into the folder `scratch`. It blocks, so it must not be called from a task.
///
/// # Errors
/// Says what is wrong with the URL, the access or the history, and what to do.
pub(crate) fn read(
    url: &str,
    reading: impl Into<Reading>,
    scratch: &Path,
) -> Result<History, BucketError> {
    let bucket = Bucket::open(url, scratch)?;
    let found = bucket.runtime.block_on(bucket.find());
    let objects = found.map_err(|error| refused(url, &error, bucket.advice))?;
    if objects.is_empty() {
        return Err(BucketError::Nothing(url.into()));
    }
    let names: Vec<String> = objects.iter().map(|object| bucket.name_of(object)).collect();
    let open = |at: usize| {
        let name = match objects[at] == bucket.root {
            true => url.to_owned(),
            false => format!("{}/{}", url.trim_end_matches('/'), names[at]),
        };
        match bucket.runtime.block_on(bucket.download(&objects[at])) {
            Ok(file) => Ok(InputFile { name, file }),
            Err(source) => Err(IntakeError::Io { name, source }),
        }
    };
    Ok(perjury_formats::read_members(url, &names, open, reading, scratch)?)
}

struct Bucket<'a> {
    store: Box<dyn ObjectStore>,
    /// The object or prefix that the URL names.
    root: Location,
    advice: &'static str,
    runtime: Runtime,
    scratch: &'a Path,
}

/// The builders of the three stores have the same methods, and no trait in common.
macro_rules! store {
    ($builder:ty, $key:ty, $url:expr, $client:expr) => {{
        let retry = RetryConfig { max_retries: RETRIES, ..RetryConfig::default() };
        let mut builder = <$builder>::from_env().with_url($url).with_retry(retry);
        for (key, value) in
            TIMEOUTS.map(|(key, value)| (key, value.to_owned())).into_iter().chain($client)
        {
            builder = builder.with_config(<$key>::Client(key), value);
        }
        builder.build().map(|store| Box::new(store) as Box<dyn ObjectStore>)
    }};
}

impl<'a> Bucket<'a> {
    fn open(url: &str, scratch: &'a Path) -> Result<Self, BucketError> {
        let parsed = Url::parse(url).map_err(|_| BucketError::NoBucket)?;
        if parsed.password().is_some() || parsed.query().is_some() {
            return Err(BucketError::Credentials);
        }
        let (scheme, root) =
            ObjectStoreScheme::parse(&parsed).map_err(|_| BucketError::NoBucket)?;
        check_variables()?;
        let client = transport::settings(&scheme, &|name| std::env::var(name).ok())?;
        // It fails only if a provider is installed already.
        #[expect(
            deprecated,
            reason = "the other provider, aws-lc, is a large C library to compile"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let (store, advice) = match scheme {
            ObjectStoreScheme::AmazonS3 => {
                (store!(AmazonS3Builder, AmazonS3ConfigKey, url, client), S3)
            }
            ObjectStoreScheme::GoogleCloudStorage => {
                (store!(GoogleCloudStorageBuilder, GoogleConfigKey, url, client), GOOGLE)
            }
            ObjectStoreScheme::MicrosoftAzure => {
                (store!(MicrosoftAzureBuilder, AzureConfigKey, url, client), AZURE)
            }
            _ => return Err(BucketError::NoBucket),
        };
        let store = store.map_err(|error| refused(url, &error, advice))?;
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|source| IntakeError::Io { name: url.into(), source })?;
        Ok(Bucket { store, root, advice, runtime, scratch })
    }

    /// The object that the URL names, or else those below it, in order of their names.
    async fn find(&self) -> Result<Vec<Location>, Error> {
        if !self.root.is_root() {
            match self.store.head(&self.root).await {
                Ok(object) if object.size > 0 => return Ok(vec![object.location]),
                // Some tools mark a directory with an empty object, and access may be granted only below a prefix.
                Ok(_) | Err(Error::NotFound { .. } | Error::PermissionDenied { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let below = self.store.list(Some(&self.root));
        let files = below.try_filter(|object| std::future::ready(object.size > 0));
        let files = files.take(MEMBERS_MAX + 1).map_ok(|object| object.location);
        let mut all: Vec<Location> = files.try_collect().await?;
        all.sort_unstable();
        Ok(all)
    }

    /// The name of an object below the root; empty for the root itself.
    fn name_of(&self, object: &Location) -> String {
        let parts = object.prefix_match(&self.root).into_iter().flatten();
        parts.collect::<Location>().to_string()
    }

    async fn download(&self, object: &Location) -> io::Result<std::fs::File> {
        let failed = |error| io::Error::other(brief(&error));
        let mut file = tempfile::tempfile_in(self.scratch)?;
        let mut chunks = self.store.get(object).await.map_err(failed)?.into_stream();
        while let Some(chunk) = chunks.try_next().await.map_err(failed)? {
            file.write_all(&chunk)?;
        }
        file.rewind()?;
        Ok(file)
    }
}

/// `object_store` panics on values from which it cannot build a request.
fn check_variables() -> Result<(), BucketError> {
    let is_word = |value: &str| value.bytes().all(|byte| byte.is_ascii_graphic());
    let is_server = |value: &str| {
        let is_plain =
            |url: Url| matches!(url.scheme(), "http" | "https") && url.password().is_none();
        is_word(value) && value.contains("://") && Url::parse(value).is_ok_and(is_plain)
    };
    let check = |names: [&'static str; 4], is_right: &dyn Fn(&str) -> bool, form| {
        let wrong = names.into_iter().find(|name| std::env::var(name).is_ok_and(|v| !is_right(&v)));
        wrong.map_or(Ok(()), |name| Err(BucketError::Variable(name, form)))
    };
    check(ENDPOINTS, &is_server, "a URL without a password, such as http://HOST:9000")?;
    check(IN_HEADERS, &is_word, "one word, without spaces or line breaks")
}

fn refused(url: &str, error: &Error, advice: &'static str) -> BucketError {
    BucketError::Refused { url: url.into(), why: brief(error), advice }
}

/// The request that failed and the reason. Of a response in XML only the code is kept: the rest may repeat the request with its
/// session token.
fn brief(error: &Error) -> String {
    let whole = error.to_string();
    let mut root: &dyn std::error::Error = error;
    while let Some(source) = root.source() {
        root = source;
    }
    let root = root.to_string();
    let code = root.split_once("<Code>").and_then(|(_, rest)| rest.split('<').next());
    let reason = root.split(['<', '\u{feff}']).next().unwrap_or_default();
    let reason = format!("{reason}{}", code.unwrap_or_default());
    let reason = reason.trim_end_matches([':', '.', ' ', '\n']);
    let mut words = whole.split([' ', '?']).take_while(|word| !word.contains('<'));
    match words.find(|word| word.starts_with("http")) {
        Some(address) => format!("{reason} (from {address})"),
        None => reason.into(),
    }
}
