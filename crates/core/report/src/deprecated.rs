//! What the types of this crate had in earlier releases.
#![expect(deprecated, reason = "it fills the former fields")]

use crate::catalogue::{self, Entry, GlossaryEntry, Origin};
use crate::report::{Report, Verdict};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The fields that a [`GlossaryEntry`] had in 0.1.0. It dereferences to them: fields of its own would break the programs that
/// name all of today's.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct FormerGlossaryFields {
    /// What it is.
    #[deprecated(since = "0.2.0", note = "use `what`")]
    pub meaning: &'static str,
    /// What it does to an application.
    #[deprecated(since = "0.2.0", note = "use `why`")]
    pub impact: &'static str,
    /// What to do.
    #[deprecated(since = "0.2.0", note = "use `actions`")]
    pub advice: &'static str,
    /// Which configuration would have made it legal; empty if none does.
    #[deprecated(since = "0.2.0", note = "use `contract`")]
    pub legal_if: &'static str,
    /// Who defines it under this name: `jepsen`, `elle` or `perjury`.
    #[deprecated(since = "0.2.0", note = "use `group`")]
    pub origin: &'static str,
}

fn former(entry: &Entry) -> FormerGlossaryFields {
    let Entry { meaning, impact, advice, legal_if, .. } = *entry;
    let origin = match entry.origin {
        Origin::Jepsen => "jepsen",
        Origin::Elle => "elle",
        Origin::Perjury => "perjury",
    };
    FormerGlossaryFields { meaning, impact, advice, legal_if, origin }
}

impl std::ops::Deref for GlossaryEntry {
    type Target = FormerGlossaryFields;

    fn deref(&self) -> &FormerGlossaryFields {
        static KNOWN: LazyLock<BTreeMap<&str, FormerGlossaryFields>> =
            LazyLock::new(|| catalogue::all().map(|entry| (entry.name, former(entry))).collect());
        static EMPTY: LazyLock<FormerGlossaryFields> = LazyLock::new(Default::default);
        KNOWN.get(self.name).unwrap_or(&EMPTY)
    }
}

impl Report {
    /// Jepsen's exit codes: 0 valid, 1 invalid, 2 unknown.
    #[deprecated(since = "0.2.0", note = "match on `verdict`")]
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            Verdict::Valid => 0,
            Verdict::Invalid => 1,
            Verdict::Unknown => 2,
        }
    }
}
