//! This crate is its build script, which stops a build that lacks a tool.

// Cargo runs no tests of a build script.
#[cfg(test)]
mod tools;
