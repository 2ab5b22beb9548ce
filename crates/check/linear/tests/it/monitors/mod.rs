//! Each monitor and the search against an exhaustive checker of a few lines, and against each other.

mod larger;
mod logs;
mod objects;
mod support;
