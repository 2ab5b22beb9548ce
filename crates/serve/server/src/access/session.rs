//! Sessions: texts that this server signed, each bound to the one token that it was exchanged for.

use crate::access::tokens::folder;
use axum::http::{HeaderMap, header};
use chrono::Utc;
use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use perjury_store::{StoreError, write_whole};
use sha2::Sha256;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use subtle::ConstantTimeEq;

/// When more sessions of one token were ended, all that it has end: signing in and out again and again fills no memory.
const ENDED_MAX: usize = 256;

/// Signs with a key that only this store has, and remembers who signed out.
pub(crate) struct Sessions {
    key: [u8; 32],
    /// The name of the cookie. Browsers send the cookies of one port to all others of a machine, so each store has its own.
    cookie: String,
    ended: Mutex<Ended>,
    path: PathBuf,
}

impl std::fmt::Debug for Sessions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sessions").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The sessions that were ended, at any server of the store.
#[derive(Default)]
struct Ended {
    /// Sessions that were ended before their time, `<token>~<nonce>`, with that time (seconds since 1970). A token alone stands
    /// for all its sessions up to that time.
    sessions: BTreeMap<String, i64>,
    /// Time, inode and length of the file as it was read last.
    stamp: Option<(SystemTime, u64, u64)>,
}

impl Ended {
    fn has(&self, session: &Opened<'_>) -> bool {
        self.sessions.contains_key(&session.key())
            || self.sessions.get(session.token).is_some_and(|until| session.expires <= *until)
    }

    /// Forgets what has expired, and what the entry of its token covers.
    fn prune(&mut self) {
        let now = Utc::now().timestamp();
        let tokens = self.sessions.iter().filter(|(key, _)| !key.contains('~'));
        let tokens: BTreeMap<String, i64> = tokens.map(|(key, at)| (key.clone(), *at)).collect();
        let covered = |key: &str| key.split_once('~').and_then(|(token, _)| tokens.get(token));
        self.sessions.retain(|key, at| *at > now && covered(key).is_none_or(|until| *at > *until));
    }

    /// Adds what the file holds, if it changed.
    fn refresh(&mut self, path: &Path) -> Result<(), StoreError> {
        let failed =
            |source: io::Error| StoreError::Io { action: "read", path: path.to_owned(), source };
        let stamp = match fs::metadata(path).and_then(|m| Ok((m.modified()?, m.ino(), m.len()))) {
            Ok(stamp) => Some(stamp),
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(e) => return Err(failed(e)),
        };
        if stamp != self.stamp {
            let text = fs::read(path).map_err(failed)?;
            let kept: BTreeMap<String, i64> =
                serde_json::from_slice(&text).map_err(|e| failed(io::Error::other(e)))?;
            self.sessions.extend(kept);
            self.prune();
            self.stamp = stamp;
        }
        Ok(())
    }
}

/// What a session says.
struct Opened<'a> {
    token: &'a str,
    expires: i64,
    nonce: &'a str,
}

impl Opened<'_> {
    fn key(&self) -> String {
        format!("{}~{}", self.token, self.nonce)
    }
}

impl Sessions {
    /// The sessions of the store with this root; its key is made when there is none.
    ///
    /// # Errors
    /// [`StoreError::Io`] when the key can be neither read nor made, or when it is not known who signed out.
    pub(crate) fn open(store_root: &Path) -> Result<Sessions, StoreError> {
        let folder = folder(store_root)?;
        let path = folder.join("key");
        let kept = fs::read(&path).ok().and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
        let key = match kept {
            Some(key) => key,
            None => {
                let key = rand::random::<[u8; 32]>();
                write_whole(&path, &key)?;
                key
            }
        };
        Sessions::with(key, folder.join("ended.json"))
    }

    fn with(key: [u8; 32], path: PathBuf) -> Result<Sessions, StoreError> {
        let mut ended = Ended::default();
        ended.refresh(&path)?;
        let mut sessions = Sessions { key, cookie: String::new(), ended: Mutex::new(ended), path };
        sessions.cookie = format!("perjury_{}", &sessions.sign("cookie", "")[..8]);
        Ok(sessions)
    }

    /// The signature of a text for one purpose: what is signed for one is invalid for another.
    fn sign(&self, purpose: &str, text: &str) -> String {
        // A key of any length is good for HMAC.
        let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(&self.key) else { return "0".repeat(64) };
        mac.update(purpose.as_bytes());
        mac.update(&[0]);
        mac.update(text.as_bytes());
        hex::encode(mac.finalize().into_bytes())
    }

    fn is_signed(&self, purpose: &str, text: &str, signature: &str) -> bool {
        bool::from(self.sign(purpose, text).as_bytes().ct_eq(signature.as_bytes()))
    }

    /// A session for the bearer of this token that ends at this time (seconds since 1970).
    pub(crate) fn begin(&self, token: &str, expires: i64) -> String {
        let text = format!("{token}~{expires}~{}", hex::encode(rand::random::<[u8; 16]>()));
        format!("{text}~{}", self.sign("session", &text))
    }

    fn opened<'a>(&self, session: &'a str) -> Option<Opened<'a>> {
        let (text, signature) = session.rsplit_once('~')?;
        if !self.is_signed("session", text, signature) {
            return None;
        }
        let parts: Vec<&str> = text.split('~').collect();
        let [token, expires, nonce] = parts.as_slice() else { return None };
        let expires = expires.parse::<i64>().ok().filter(|at| *at > Utc::now().timestamp())?;
        let mut ended = self.ended.lock();
        // While the ended sessions are unknown, nobody is let in.
        ended.refresh(&self.path).ok()?;
        Some(Opened { token, expires, nonce }).filter(|opened| !ended.has(opened))
    }

    /// The token that a session was exchanged for, if this server signed it and it has not ended.
    pub(crate) fn token_of<'a>(&self, session: &'a str) -> Option<&'a str> {
        self.opened(session).map(|opened| opened.token)
    }

    /// Ends a session before its time, for every server of this store.
    ///
    /// # Errors
    /// [`StoreError::Io`] when it cannot be saved; for this server it has ended anyway.
    pub(crate) fn end(&self, session: &str) -> Result<(), StoreError> {
        let Some(session) = self.opened(session) else { return Ok(()) };
        let mut ended = self.ended.lock();
        ended.sessions.insert(session.key(), session.expires);
        // No other server writes meanwhile, so that no session comes back that ended there.
        let path = self.path.with_extension("lock");
        let failed = |source| StoreError::Io { action: "lock", path: path.clone(), source };
        let lock = File::create(&path).map_err(failed)?;
        lock.lock().map_err(failed)?;
        ended.refresh(&self.path)?;
        let own = ended.sessions.iter().filter(|(key, _)| key.starts_with(session.token));
        let own: Vec<i64> = own.map(|(_, at)| *at).collect();
        if let Some(last) = own.iter().max().filter(|_| own.len() > ENDED_MAX) {
            ended.sessions.insert(session.token.to_owned(), *last);
        }
        ended.prune();
        write_whole(&self.path, &serde_json::to_vec(&ended.sessions).unwrap_or_default())
    }

    /// The CSRF token of a session.
    pub(crate) fn csrf(&self, session: &str) -> String {
        self.sign("csrf", session)
    }

    /// Whether this is the session's CSRF token.
    pub(crate) fn is_csrf(&self, session: &str, given: &str) -> bool {
        self.is_signed("csrf", session, given)
    }

    /// The name of the cookie that holds a session.
    pub(crate) fn cookie(&self) -> &str {
        &self.cookie
    }

    /// The session that a request's cookies hold.
    pub(crate) fn of(&self, headers: &HeaderMap) -> Option<String> {
        let cookies = headers.get_all(header::COOKIE).into_iter().filter_map(|v| v.to_str().ok());
        let mut pairs =
            cookies.flat_map(|line| line.split(';')).filter_map(|p| p.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.cookie).map(|(_, value)| value.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_worth_something_until_it_ends_and_as_it_was_signed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ended.json");
        let sessions = Sessions::with([7; 32], path.clone()).unwrap();
        let soon = Utc::now().timestamp() + 60;
        let session = sessions.begin("abc", soon);
        assert_eq!(sessions.token_of(&session), Some("abc"));
        assert_eq!(sessions.token_of(&session.replacen('a', "b", 1)), None);
        assert_eq!(sessions.token_of(&sessions.begin("abc", soon - 61)), None);
        let other = Sessions::with([8; 32], path.clone()).unwrap();
        assert_eq!(other.token_of(&session), None);
        assert_ne!(other.cookie(), sessions.cookie());
        for junk in ["", "~", "a~b", "~~~~~"] {
            assert_eq!(sessions.token_of(junk), None, "{junk}");
        }
        let csrf = |s: &str| sessions.csrf(s);
        assert!(sessions.is_csrf("s", &csrf("s")) && !sessions.is_csrf("t", &csrf("s")));
        // An ended session stays ended, and no other session ends with it.
        let another = sessions.begin("abc", soon);
        sessions.end(&session).unwrap();
        let next = Sessions::with([7; 32], path).unwrap();
        for sessions in [&sessions, &next] {
            assert_eq!(sessions.token_of(&session), None);
            assert_eq!(sessions.token_of(&another), Some("abc"));
        }
    }

    #[test]
    fn who_signs_in_and_out_again_and_again_fills_no_memory_and_revives_no_session() {
        let dir = tempfile::tempdir().unwrap();
        let sessions = Sessions::open(dir.path()).unwrap();
        let soon = Utc::now().timestamp() + 600;
        let other = sessions.begin("xyz", soon);
        let all: Vec<String> = (0..ENDED_MAX + 10).map(|_| sessions.begin("abc", soon)).collect();
        all.iter().for_each(|session| sessions.end(session).unwrap());
        for sessions in [sessions, Sessions::open(dir.path()).unwrap()] {
            assert!(sessions.ended.lock().sessions.len() <= ENDED_MAX);
            assert!(all.iter().all(|session| sessions.token_of(session).is_none()));
            assert_eq!(sessions.token_of(&other), Some("xyz"));
            assert_eq!(sessions.token_of(&sessions.begin("abc", soon + 1)), Some("abc"));
        }
    }

    #[test]
    fn who_signs_out_at_one_server_of_a_store_is_out_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Sessions::open(dir.path()).unwrap();
        let (one, two) = (open(), open());
        let soon = Utc::now().timestamp() + 60;
        let (first, second) = (one.begin("abc", soon), two.begin("abc", soon));
        one.end(&first).unwrap();
        two.end(&second).unwrap();
        for sessions in [one, two, open()] {
            assert_eq!((sessions.token_of(&first), sessions.token_of(&second)), (None, None));
        }
    }
}
