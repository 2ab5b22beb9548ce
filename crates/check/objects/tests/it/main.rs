//! Histories of transactions, small workloads and single objects.

mod cycles;
mod elle;
mod levels;
mod linear;
