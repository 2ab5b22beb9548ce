//! One folder for each kind of cluster, and the shared code for local processes.

mod local;
mod ports;

pub mod attach;
pub mod chronik;
pub mod command;
pub mod containers;
pub mod foreground;
pub mod kafka;
pub mod tansu;
pub mod testbed;

pub use local::{LocalDriver, NodeSpec, Place, PreparedNode};
