//! Campaigns: plans, the queue under kills, and retention. Calibration: the stored histories, and what reports say about them.

mod findings;
mod keeping;
mod kill;
mod miscounts;
mod plan;
mod recorded;
mod sentences;
mod timetables;
mod verification;
