//! Opens the stores given on the command line, with advice when one cannot be used.

use crate::exit::usage;
use anyhow::Result;
use perjury_store::Store;
use std::path::Path;

/// The store for something that writes into it; its folder is made if need be.
///
/// # Errors
/// When the folder can neither be used nor made.
pub(crate) fn made(path: &Path) -> Result<Store> {
    Store::open(path)
        .map_err(|e| usage(format!("{e}; choose a directory that you can write to with --store")))
}

/// Opens an existing store for reading. A missing folder is an error, and none is created.
///
/// # Errors
/// When there is no such folder, or it cannot be used.
pub(crate) fn there(path: &Path) -> Result<Store> {
    if path.is_dir() {
        return made(path);
    }
    let shown = path.display();
    Err(usage(format!(
        "there is no store {shown}: name the directory that holds the runs with --store, or create it with `perjury run --store {shown}`"
    )))
}
