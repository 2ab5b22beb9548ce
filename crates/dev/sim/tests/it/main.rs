//! Simulated histories against an oracle that shares no code with the simulation.

mod general;
mod kafka;
mod oracle;
