//! The tokens: `<store>/.access/tokens.json`, readable only by its owner, with hashes only.
//!
//! A share link for one run is also a token, carried in its address. It is listed, revoked and expires like any other, and
//! ends with the token that created it. Tokens that last only as long as the server are never written to disk.
//!
//! A token is 256 random bits, so there is nothing that a dictionary or a guess could find: one SHA-256 is as safe as a slow
//! password hash, and does not make each request cost a tenth of a second.

use crate::access::Role;
use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use perjury_store::{SharedRuns, StoreError, write_whole};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use subtle::ConstantTimeEq;

/// The prefix of every token, so that scanners for leaked secrets can recognise it.
const PREFIX: &str = "perjury_";
/// No more tokens are kept.
const TOKENS_MAX: usize = 1000;
/// How many digits of a token's hash stand for it in sessions and links: no two tokens share them.
const ID_DIGITS: usize = 32;

/// Why tokens cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// A file system error.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The file does not hold tokens.
    #[error("{} is not readable: {source}; delete it to revoke all tokens", path.display())]
    Json {
        /// The file.
        path: PathBuf,
        /// Why.
        source: serde_json::Error,
    },
    /// There is no token with this name.
    #[error("there is no token {0:?}; `perjury token list` names them")]
    NoSuchToken(String),
    /// The name is taken or invalid.
    #[error("{0}")]
    BadName(String),
}

/// What is known of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenInfo {
    /// Its name.
    pub name: String,
    /// What its bearer may do.
    pub role: Role,
    /// When it was made.
    pub created: DateTime<Utc>,
    /// The one run that it shows, `<name>/<time>`, where it is a link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Whether a link also shows private text.
    #[serde(rename = "include_application", default, skip_serializing_if = "std::ops::Not::not")]
    pub include_private: bool,
    /// When it expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<DateTime<Utc>>,
    /// The token with which it ends, by [`TokenInfo::id`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    maker: Option<String>,
    /// SHA-256 of the token, in hexadecimal digits.
    sha256: String,
}

impl TokenInfo {
    /// What tells it from every other token, one of the same name among them.
    pub(crate) fn id(&self) -> &str {
        self.sha256.get(..ID_DIGITS).unwrap_or(&self.sha256)
    }

    fn has_expired(&self) -> bool {
        self.expires.is_some_and(|at| at <= Utc::now())
    }
}

/// A newly created token: the only time that its secret is visible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewToken {
    /// The token itself.
    pub secret: String,
    /// What is kept of it.
    pub info: TokenInfo,
}

/// Identifies one version of the file: each is written to a new file, which is then renamed.
type Stamp = (SystemTime, u64);
type Cached = (Option<Stamp>, Vec<TokenInfo>);

/// The tokens of a store. The file is read again when it changed, so that `perjury token` works on a running server.
#[derive(Debug)]
pub struct Tokens {
    path: PathBuf,
    cache: Mutex<Option<Cached>>,
    /// Those that end with this process.
    passing: Mutex<Vec<TokenInfo>>,
    /// Tells whoever prunes the store which runs the passing links show.
    shared: SharedRuns,
}

impl Tokens {
    /// The tokens of the store with this root.
    ///
    /// # Errors
    /// [`TokenError`] if the file exists but cannot be read; then it grants no access.
    pub fn open(store_root: &Path) -> Result<Tokens, TokenError> {
        let path = folder(store_root)?.join("tokens.json");
        let shared = SharedRuns::of(store_root);
        let tokens = Tokens { path, cache: Mutex::default(), passing: Mutex::default(), shared };
        tokens.list()?;
        Ok(tokens)
    }

    /// All valid tokens, including links, the oldest first.
    ///
    /// # Errors
    /// [`TokenError`] when the file is there and cannot be read.
    pub fn list(&self) -> Result<Vec<TokenInfo>, TokenError> {
        let mut tokens = self.kept()?;
        tokens.extend(self.passing.lock().iter().cloned());
        drop_dead(&mut tokens);
        Ok(tokens)
    }

    /// What the file holds.
    fn kept(&self) -> Result<Vec<TokenInfo>, TokenError> {
        let changed = fs::metadata(&self.path).and_then(|m| Ok((m.modified()?, m.ino()))).ok();
        let mut cache = self.cache.lock();
        if let Some((at, tokens)) = cache.as_ref()
            && *at == changed
        {
            return Ok(tokens.clone());
        }
        let tokens = read(&self.path)?;
        *cache = Some((changed, tokens.clone()));
        Ok(tokens)
    }

    /// Creates a token.
    ///
    /// # Errors
    /// [`TokenError::BadName`] when the name is taken or empty, [`TokenError::Store`] when it cannot be written.
    pub fn create(&self, name: &str, role: Role) -> Result<NewToken, TokenError> {
        let plain = |c: char| c.is_ascii_alphanumeric() || "._-@".contains(c);
        if name.is_empty() || name.len() > 100 || !name.chars().all(plain) {
            return Err(TokenError::BadName(format!(
                "{name:?} is not a valid token name: give 1 to 100 letters, digits, '.', '_', '-' and '@'"
            )));
        }
        self.keep(new(name, role))
    }

    /// Creates a token of the highest role that is valid as long as this process lives, and is not stored.
    pub(crate) fn passing(&self) -> NewToken {
        let made = new("serve", Role::Admin);
        self.passing.lock().push(made.info.clone());
        made
    }

    /// Creates a link that shows one run until then, or until its creator's token ends. Without a token, or with one that
    /// ends with this process, the link ends with this process too.
    ///
    /// # Errors
    /// [`TokenError::BadName`] when there are too many, [`TokenError::Store`] when it cannot be written.
    pub(crate) fn share(
        &self,
        run: &str,
        maker: Option<&str>,
        expires: DateTime<Utc>,
        include_private: bool,
    ) -> Result<NewToken, TokenError> {
        let mut made = new("", Role::Read);
        made.info.name = format!("link-{}", &made.info.id()[..12]);
        made.info.run = Some(run.to_owned());
        made.info.include_private = include_private;
        made.info.expires = Some(expires);
        made.info.maker = maker.map(str::to_owned);
        let mut passing = self.passing.lock();
        if maker.is_none_or(|maker| passing.iter().any(|t| t.id() == maker)) {
            drop_dead(&mut passing);
            if passing.len() >= TOKENS_MAX {
                return Err(too_many());
            }
            self.shared.add(&made.info.name, run, expires)?;
            passing.push(made.info.clone());
            return Ok(made);
        }
        drop(passing);
        self.keep(made)
    }

    fn keep(&self, made: NewToken) -> Result<NewToken, TokenError> {
        self.change(|tokens| {
            let name = &made.info.name;
            if tokens.iter().any(|t| t.name == *name) {
                return Err(TokenError::BadName(format!(
                    "a token {name:?} already exists; revoke it or choose another name"
                )));
            }
            if tokens.len() >= TOKENS_MAX {
                return Err(too_many());
            }
            tokens.push(made.info.clone());
            Ok(())
        })?;
        Ok(made)
    }

    /// Revokes a token or a link; sessions that it was exchanged for, and links that its bearer made, end with it.
    ///
    /// # Errors
    /// [`TokenError::NoSuchToken`].
    pub fn revoke(&self, name: &str) -> Result<(), TokenError> {
        let take = |tokens: &mut Vec<TokenInfo>| {
            let before = tokens.len();
            tokens.retain(|t| t.name != name);
            tokens.len() < before
        };
        if take(&mut self.passing.lock()) {
            return Ok(self.shared.remove(name)?);
        }
        self.change(|tokens| {
            if take(tokens) { Ok(()) } else { Err(TokenError::NoSuchToken(name.to_owned())) }
        })
    }

    /// The token that this is; none when it is not one. A file that cannot be read lets nobody in.
    pub(crate) fn find(&self, secret: &str) -> Option<TokenInfo> {
        let given = hash(secret);
        // Every one is compared in full, so that the time tells nothing.
        let mut found = None;
        for token in self.list().unwrap_or_default() {
            if bool::from(token.sha256.as_bytes().ct_eq(given.as_bytes())) {
                found = Some(token);
            }
        }
        found
    }

    /// The token with this [`TokenInfo::id`], as long as it is valid.
    pub(crate) fn with_id(&self, id: &str) -> Option<TokenInfo> {
        self.list().ok()?.into_iter().find(|token| token.id() == id)
    }

    /// Whether a persistent token exists; links do not count. An unreadable file counts as one.
    pub(crate) fn any(&self) -> bool {
        self.kept().map_or(true, |tokens| tokens.iter().any(|t| t.run.is_none()))
    }

    /// Changes the file. Nobody else does meanwhile, so that no token that was revoked comes back.
    fn change<T>(
        &self,
        change: impl FnOnce(&mut Vec<TokenInfo>) -> Result<T, TokenError>,
    ) -> Result<T, TokenError> {
        let path = self.path.with_extension("lock");
        let io = |source| StoreError::Io { action: "lock", path: path.clone(), source };
        let lock = File::options().create(true).truncate(false).write(true).open(&path);
        let lock = lock.map_err(io)?;
        lock.lock().map_err(io)?;
        let mut tokens = read(&self.path)?;
        drop_dead(&mut tokens);
        let done = change(&mut tokens)?;
        let json = |source| TokenError::Json { path: self.path.clone(), source };
        write_whole(&self.path, &serde_json::to_vec_pretty(&tokens).map_err(json)?)?;
        *self.cache.lock() = None;
        Ok(done)
    }
}

fn new(name: &str, role: Role) -> NewToken {
    let secret = format!("{PREFIX}{}", hex::encode(rand::random::<[u8; 32]>()));
    let info = TokenInfo {
        name: name.into(),
        role,
        created: Utc::now(),
        run: None,
        include_private: false,
        expires: None,
        maker: None,
        sha256: hash(&secret),
    };
    NewToken { secret, info }
}

fn too_many() -> TokenError {
    TokenError::BadName(format!("there are {TOKENS_MAX} tokens and links; revoke some"))
}

/// Takes out what has ended, and what was made with a token that is no longer there.
fn drop_dead(tokens: &mut Vec<TokenInfo>) {
    tokens.retain(|t| !t.has_expired());
    let there: BTreeSet<String> = tokens.iter().map(|t| t.id().to_owned()).collect();
    tokens.retain(|t| t.maker.as_ref().is_none_or(|maker| there.contains(maker)));
}

/// The folder of everything secret, made if need be; nobody but its owner may look into it.
pub(super) fn folder(store_root: &Path) -> Result<PathBuf, StoreError> {
    let path = store_root.join(".access");
    let made = fs::create_dir_all(&path)
        .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o700)));
    match made {
        Ok(()) => Ok(path),
        Err(source) => Err(StoreError::Io { action: "create", path, source }),
    }
}

fn read(path: &Path) -> Result<Vec<TokenInfo>, TokenError> {
    match fs::read(path) {
        Ok(text) => serde_json::from_slice(&text)
            .map_err(|source| TokenError::Json { path: path.into(), source }),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(source) => Err(StoreError::Io { action: "read", path: path.into(), source }.into()),
    }
}

fn hash(secret: &str) -> String {
    hex::encode(Sha256::digest(secret.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_kept_as_a_hash_and_can_be_revoked() {
        let dir = tempfile::tempdir().unwrap();
        let tokens = Tokens::open(dir.path()).unwrap();
        assert!(!tokens.any());
        let made = tokens.create("ci", Role::Run).unwrap();
        let on_disk = fs::read_to_string(dir.path().join(".access/tokens.json")).unwrap();
        assert!(!on_disk.contains(made.secret.trim_start_matches(PREFIX)));
        assert_eq!(tokens.find(&made.secret).map(|t| t.role), Some(Role::Run));
        assert!(tokens.find("perjury_0").is_none() && tokens.find("").is_none());
        assert!(
            tokens.create("ci", Role::Read).is_err() && tokens.create("a b", Role::Read).is_err()
        );
        tokens.revoke("ci").unwrap();
        assert!(tokens.find(&made.secret).is_none());
        assert!(matches!(tokens.revoke("ci"), Err(TokenError::NoSuchToken(_))));
        let mode = fs::metadata(dir.path().join(".access")).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{mode:o}");
    }

    #[test]
    fn a_link_ends_with_the_token_that_made_it_and_a_name_that_is_given_again_revives_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let tokens = Tokens::open(dir.path()).unwrap();
        let later = Utc::now() + chrono::TimeDelta::hours(1);
        let maker = tokens.create("ci", Role::Run).unwrap();
        let link = tokens.share("a/t", Some(maker.info.id()), later, false).unwrap();
        let found = tokens.find(&link.secret).unwrap();
        assert_eq!((found.run.as_deref(), found.role), (Some("a/t"), Role::Read));
        tokens.revoke("ci").unwrap();
        tokens.create("ci", Role::Run).unwrap();
        assert!(tokens.find(&link.secret).is_none() && tokens.with_id(maker.info.id()).is_none());
        let over = tokens.share("a/t", None, Utc::now(), false).unwrap();
        assert!(tokens.find(&over.secret).is_none());
    }

    #[test]
    fn what_ends_with_the_process_is_written_nowhere() {
        let dir = tempfile::tempdir().unwrap();
        let tokens = Tokens::open(dir.path()).unwrap();
        let own = tokens.passing();
        let later = Utc::now() + chrono::TimeDelta::hours(1);
        let link = tokens.share("a/t", Some(own.info.id()), later, false).unwrap();
        assert!(tokens.find(&own.secret).is_some() && tokens.find(&link.secret).is_some());
        assert!(!tokens.any());
        let next = Tokens::open(dir.path()).unwrap();
        assert!(next.find(&own.secret).is_none() && next.find(&link.secret).is_none());
    }

    #[test]
    fn a_broken_file_opens_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let tokens = Tokens::open(dir.path()).unwrap();
        fs::write(dir.path().join(".access/tokens.json"), "[").unwrap();
        assert!(tokens.any() && tokens.find("x").is_none());
        assert!(Tokens::open(dir.path()).is_err());
    }
}
