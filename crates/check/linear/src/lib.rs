//! Tests whether concurrent objects are linearizable: whether every operation seems to take effect at one moment between its
//! invocation and its return.
//!
//! Describe what your object should do with a [`Model`]; [`models`] has the usual ones. Record the operations of your threads
//! with a [`Recorder`]. [`assert_linearizable!`] then passes, or panics with the reason and a picture.
//!
//! ```
//! use perjury_linear::models::{Map, MapInput::{Get, Insert}};
//! use perjury_linear::{Recorder, assert_linearizable};
//! use std::collections::HashMap;
//! use std::sync::RwLock;
//!
//! let store = RwLock::new(HashMap::new());
//! let recorder = Recorder::new();
//! std::thread::scope(|scope| {
//!     for thread in 0..4 {
//!         let (store, client) = (&store, recorder.client());
//!         scope.spawn(move || {
//!             for i in 0..100 {
//!                 let (key, value) = (i % 5, 1000 * thread + i);
//!                 client.call(Insert(key, value), || store.write().unwrap().insert(key, value));
//!                 client.call(Get(key), || store.read().unwrap().get(&key).copied());
//!             }
//!         });
//!     }
//! });
//! assert_linearizable!(Map::new(), recorder.operations());
//! ```
//!
//! For asynchronous code and operations that can time out, use [`Client::invoke`] and [`Pending::complete`]: an operation that
//! never completes has an unknown outcome. To check a history from elsewhere, such as a log with timestamps, pass a list of
//! [`Operation`]s to [`check`](check()).
//!
//! # How it is decided
//! Each part of an object is checked separately. Common objects need no search:
//!
//! | module | decides | cost |
//! |---|---|---|
//! | [`register`] | registers and keys of maps, compare-and-set chains included, where written values are unique | near-linear |
//! | [`queue`] | queues, stacks and priority queues with unique values | near-linear |
//! | [`models::Set`] | sets, value by value | near-linear |
//! | [`log`] | append logs whose answers carry offsets, also while they grow ([`log::LogStream`]) | near-linear |
//! | [`search`] | everything else | exponential in the operations open at once at worst, within a [`budget`] |
//!
//! These modules are the low-level API, which takes numbered values and events. Each answer has a certificate: a linearization, or
//! the operation that cannot be linearized and the longest prefix that can. Results are deterministic; nothing here reads a clock.
#![warn(clippy::disallowed_methods)]

/// The example in the README runs as a test.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

mod assert;
pub mod budget;
mod check;
mod counterexample;
pub mod log;
mod model;
pub mod models;
pub mod op;
pub mod outcome;
mod picture;
pub mod queue;
mod recorder;
pub mod register;
pub mod search;

#[doc(hidden)]
pub use assert::assert_linearizable;
pub use budget::{Budget, Exhausted, Limits, Unlimited};
pub use check::{Operation, OperationOf, Verdict, check, check_within};
pub use counterexample::Counterexample;
pub use model::{Call, CallOf, Model, part};
pub use outcome::Unknown;
pub use recorder::{Client, Pending, Recorder};
pub use search::Role;
