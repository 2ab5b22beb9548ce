//! What the checker finds: the golden corpus, each rule and each change to a history that brings its anomaly, and what must hold
//! of any history.

mod causes;
mod contract;
mod corpus;
mod exact;
mod explain;
mod fuzz;
mod general;
mod groups;
mod mutants;
mod properties;
mod quirks;
mod rules;
mod shards;
mod shrink;
mod stream;
mod support;
