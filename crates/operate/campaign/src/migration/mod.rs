//! Brings the store of an earlier release up to date, once, so that nothing else has to know the old forms.
//!
//! Every step replaces files atomically, and leaves alone what is damaged or already up to date. The version is written last. So a
//! migration that is killed loses nothing, and the next one finishes it.

mod campaigns;

use crate::campaign_store::{CampaignStore, CampaignStoreError};
use perjury_store::{
    MIGRATION_LOCK, Store, StoreError, VERSION_FILE, may_rewrite, migrate_runs, write_whole,
};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::sync::Arc;

/// The version of the stores that this release writes. Those of releases up to 0.6.0 have none, which counts as 0.
const VERSION: u32 = 1;
/// What the steps rewrite at the top of a store.
const REWRITTEN: [&str; 4] = [".calibrations", ".campaigns", ".findings.json", ".timetables"];

/// Migrates the store unless it is up to date. Whatever reads more of a store than its run directories calls this first, as
/// [`CampaignStore::open`] does.
///
/// # Errors
/// [`StoreError::Newer`] for the store of a later release, [`StoreError::Unmigrated`] when this process cannot make a change that is
/// needed, [`StoreError::Io`] when the version cannot be read.
pub fn migrate(store: &Store) -> Result<(), StoreError> {
    if version(store)? == VERSION { Ok(()) } else { migrate_from(store, version) }
}

/// As [`migrate`], whatever the store's version says: files of an earlier release may have been copied in.
///
/// # Errors
/// As [`migrate`].
pub fn migrate_again(store: &Store) -> Result<(), StoreError> {
    migrate_from(store, |store| version(store).map(|_| 0))
}

/// `version` is asked under the lock, since another process may have been quicker.
fn migrate_from(
    store: &Store,
    version: fn(&Store) -> Result<u32, StoreError>,
) -> Result<(), StoreError> {
    let root = store.root();
    let refused = |why: String| StoreError::Unmigrated { root: root.to_owned(), why };
    let mut rewritten = REWRITTEN.into_iter().map(|name| root.join(name));
    if let Some(foreign) = rewritten.find(|path| !may_rewrite(path)) {
        return Err(refused(format!("{} belongs to another user", foreign.display())));
    }
    // A store that is read-only or full has no room for the lock and the version. It opens all the same if no step has to write.
    let lock = root.join(MIGRATION_LOCK);
    let file = File::options().create(true).append(true).open(&lock);
    let _held = file.and_then(|file| file.lock().map(|()| file));
    if version(store)? == 0 {
        to_version_1(store).map_err(|error| refused(error.to_string()))?;
        if let Err(error) = write_whole(&root.join(VERSION_FILE), format!("{VERSION}\n").as_bytes())
        {
            tracing::debug!(%error, "the store's version is not recorded");
        }
    }
    // A process that still waits for the lock finds nothing left to do.
    let _ = fs::remove_file(lock);
    Ok(())
}

fn to_version_1(store: &Store) -> Result<(), CampaignStoreError> {
    let campaigns = CampaignStore::at(Arc::new(Store::open(store.root())?));
    migrate_runs(store.root());
    store.migrate_triages()?;
    campaigns::migrate(&campaigns)?;
    crate::audit::migrate(&campaigns)?;
    crate::calibrate::migrate(store)
}

/// A damaged file counts as none, since a repeated migration is harmless.
fn version(store: &Store) -> Result<u32, StoreError> {
    let path = store.root().join(VERSION_FILE);
    let found = match fs::read(&path) {
        Ok(text) => String::from_utf8_lossy(&text).trim().parse().unwrap_or(0),
        Err(error) if error.kind() == ErrorKind::NotFound => 0,
        Err(error) => return Err(StoreError::io("read", path)(error)),
    };
    if found > VERSION {
        return Err(StoreError::Newer { root: store.root().to_owned(), found, newest: VERSION });
    }
    Ok(found)
}
