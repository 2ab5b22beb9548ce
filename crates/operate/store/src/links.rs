//! Which runs share links show. The server keeps the links themselves, in `<store>/.access/tokens.json` or only in its memory. One that
//! is only in memory leaves its run and its expiry in `<store>/.access/links/`, so that other processes do not delete that run.

use crate::atomic;
use crate::error::StoreError;
use crate::owner_only::create_private;
use crate::run_dir::entries;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};

/// The fields of a token that make it a link.
#[derive(Serialize, Deserialize)]
struct Link {
    run: Option<String>,
    expires: Option<DateTime<Utc>>,
}

impl Link {
    fn is_valid(&self, now: DateTime<Utc>) -> bool {
        self.expires.is_none_or(|at| at > now)
    }
}

/// The runs of a store that have share links.
#[derive(Debug)]
pub struct SharedRuns {
    tokens: PathBuf,
    folder: PathBuf,
}

impl SharedRuns {
    /// The share links of the store with this root.
    #[must_use]
    pub fn of(root: &Path) -> SharedRuns {
        let access = root.join(".access");
        SharedRuns { tokens: access.join("tokens.json"), folder: access.join("links") }
    }

    /// Records a link that is not among the stored tokens, and forgets those that have expired.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a file system error.
    pub fn add(&self, link: &str, run: &str, expires: DateTime<Utc>) -> Result<(), StoreError> {
        create_private(&self.folder).map_err(StoreError::io("create", &self.folder))?;
        for name in entries(&self.folder) {
            if !read(&self.folder.join(&name))?.iter().any(|link| link.is_valid(Utc::now())) {
                self.remove(&name)?;
            }
        }
        let record = [Link { run: Some(run.to_owned()), expires: Some(expires) }];
        atomic::write_json(&self.folder.join(link), &record)
    }

    /// Forgets a link that [`SharedRuns::add`] recorded.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a file system error.
    pub fn remove(&self, link: &str) -> Result<(), StoreError> {
        let path = self.folder.join(link);
        match fs::remove_file(&path) {
            Err(e) if e.kind() == NotFound => Ok(()),
            removed => removed.map_err(StoreError::io("delete", &path)),
        }
    }

    /// The ids of the runs whose links have not expired by then.
    pub(crate) fn at(&self, now: DateTime<Utc>) -> Result<BTreeSet<String>, StoreError> {
        let mut links = read(&self.tokens)?;
        for name in entries(&self.folder) {
            links.extend(read(&self.folder.join(name))?);
        }
        Ok(links
            .into_iter()
            .filter(|link| link.is_valid(now))
            .filter_map(|link| link.run)
            .collect())
    }
}

fn read(path: &Path) -> Result<Vec<Link>, StoreError> {
    match fs::read(path) {
        Ok(text) => serde_json::from_slice(&text)
            .map_err(|source| StoreError::Json { path: path.into(), source }),
        Err(e) if e.kind() == NotFound => Ok(Vec::new()),
        Err(e) => Err(StoreError::io("read", path)(e)),
    }
}
