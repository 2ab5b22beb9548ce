//! What the checker finds: the golden corpus, each rule, each mutation that introduces an anomaly, and properties of all histories.

mod causes;
mod claims;
mod contract;
mod corpus;
mod cycles;
mod diagrams;
mod exact;
mod explain;
mod fuzz;
mod general;
mod generated;
mod groups;
mod laws;
mod ledger;
mod mutants;
mod properties;
mod quirks;
mod rules;
mod shards;
mod shrink;
mod stages;
mod stream;
mod support;
mod tickets;
mod values;
mod windows;
