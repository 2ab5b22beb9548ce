//! Tests of the binary as users run it. All tests are in one binary, so that they wait concurrently and not in turn.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]
#![expect(clippy::print_stderr, reason = "a test that is left out says so")]

mod applications;
mod audit;
mod bucket;
mod calibrate;
mod campaign;
mod chronik;
mod clients;
mod consent;
mod containers;
mod convert;
mod deprecated;
mod drivers;
mod evidence;
mod fault_domains;
mod files;
mod first_mistakes;
mod gitea;
mod input;
mod kafka;
mod leftovers;
mod limits;
mod login;
mod manual;
mod memory;
mod pins;
mod private;
mod real;
mod releases;
mod schedule;
mod secured;
mod segments;
mod serve;
mod settings;
mod shards;
mod share;
mod shrink;
mod support;
mod tansu;
mod terminal;
mod transactions;
mod trust;
mod values;
mod watch;
mod workloads;
