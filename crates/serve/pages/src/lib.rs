//! The pages and the one-file report, as the build script has built them from `web/`.

pub use rust_embed::EmbeddedFile;

// Declares `Pages`. The derive takes its folder only as a literal, which the build script therefore writes.
include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// The one-file report, without data.
pub const REPORT: &str = include_str!(concat!(env!("OUT_DIR"), "/web/dist-report/report.html"));

/// A file of the pages, by its path without the first slash.
pub fn file(path: &str) -> Option<EmbeddedFile> {
    Pages::get(path)
}
