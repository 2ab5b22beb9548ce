//! Run directories and their index.

mod archive;
mod builds;
mod index;
mod store;
