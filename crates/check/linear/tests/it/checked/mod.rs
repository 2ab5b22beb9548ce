//! From recorded operations to a verdict, its text and its picture.

mod models;
mod threads;
