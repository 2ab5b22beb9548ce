//! The records that clients sent and polled: which value was at which offset, who wrote it and who read it.

mod build;
mod doubts;
mod identity;
mod index;
mod key;
mod layer;
mod misnamed;
mod numbers;
mod older;
mod overall;
mod premises;
mod producers;
mod read;
mod repeats;
mod senders;
mod slot;
mod tombstones;
mod unplaced;
mod writers;

pub(crate) use build::kept;
pub use doubts::Doubts;
pub use index::Index;
pub use key::{KeyIndex, Sign, Totals};
pub use layer::Records;
pub use misnamed::Misnamed;
pub(crate) use numbers::NONE;
pub use overall::Overall;
pub use premises::{OF_COPIES, OF_LOSS, Premise};
pub use repeats::{first_repeated, first_retyped};
pub use slot::Slot;
pub use writers::{Producers, Sender};
