//! General transactional histories: a small model-labelled history for every anomaly, and simulated stores.

mod exact;
mod lists;
mod registers;
mod simple;
mod simulated;
mod store;
mod support;
