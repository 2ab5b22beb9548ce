//! Caches stored next to a long history, so that its page opens without reading it.

pub(crate) mod first_screen;
mod index;
mod make;
pub(crate) mod paged;
pub(crate) mod windows;
