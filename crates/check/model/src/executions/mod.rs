//! Executions of the specification that give all the answers on a topic-partition.

pub mod consumers;
pub mod lenient;
pub mod producers;
pub mod search;
pub mod traces;
pub mod translate;
