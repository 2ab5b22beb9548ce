//! Executions of the specification that give all the answers on a topic-partition.

mod consumers;
mod final_read;
mod groups;
mod lenient;
mod producers;
pub mod search;
pub mod traces;
pub mod translate;
mod visits;
