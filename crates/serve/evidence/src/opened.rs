//! Reads untrusted bundles within limits.

use crate::bundle::{HISTORY, MANIFEST, Manifest};
use crate::container::{self, BUNDLE_BYTES_MAX, Member, members};
use crate::error::EvidenceError;

/// A bundle from elsewhere. Opening checks only that it is a zip file as `perjury` writes it: see [`crate::verify`].
#[derive(Debug)]
pub struct OpenedBundle {
    name: String,
    file: Vec<u8>,
    members: Vec<Member>,
}

impl OpenedBundle {
    /// Opens the bytes of a bundle; `name` is for messages. Archives with paths that lead out of a folder, with members that
    /// unpack to more than a gigabyte, with hidden or doubled members are refused.
    ///
    /// # Errors
    /// [`EvidenceError::NotEvidence`] or [`EvidenceError::TooLarge`].
    pub fn open(file: Vec<u8>, name: &str) -> Result<OpenedBundle, EvidenceError> {
        let bytes = file.len() as u64;
        if bytes > BUNDLE_BYTES_MAX {
            let max = BUNDLE_BYTES_MAX;
            return Err(EvidenceError::TooLarge { what: name.to_owned(), bytes, max });
        }
        let members = members(&file).map_err(|flaw| flaw.of(name))?;
        Ok(OpenedBundle { name: name.to_owned(), file, members })
    }

    /// The names of its members.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.members.iter().map(|m| m.name.as_str())
    }

    /// The content of a member.
    ///
    /// # Errors
    /// [`EvidenceError::NotEvidence`] when it is not there or damaged.
    pub fn content(&self, member: &str) -> Result<Vec<u8>, EvidenceError> {
        let found = self.members.iter().find(|m| m.name == member);
        let found =
            found.ok_or_else(|| EvidenceError::not(&self.name, format!("it has no {member}")))?;
        let content = container::open(&self.file).and_then(|(mut zip, _)| found.content(&mut zip));
        content.map_err(|flaw| flaw.of(&self.name))
    }

    /// The recorded history, in its native form.
    ///
    /// # Errors
    /// As [`OpenedBundle::content`].
    pub fn history(&self) -> Result<Vec<u8>, EvidenceError> {
        self.content(HISTORY)
    }

    /// The resolved plan, as JSON; null when the history came without one.
    ///
    /// # Errors
    /// As [`OpenedBundle::content`].
    pub fn plan(&self) -> Result<serde_json::Value, EvidenceError> {
        let plan = self.content("plan.json")?;
        let bad = |e| EvidenceError::not(&self.name, format!("plan.json is not JSON: {e}"));
        serde_json::from_slice(&plan).map_err(bad)
    }

    /// The bundle's manifest.
    ///
    /// # Errors
    /// As [`OpenedBundle::content`].
    pub fn manifest(&self) -> Result<Manifest, EvidenceError> {
        let manifest = self.content(MANIFEST)?;
        let bad = |e| EvidenceError::not(&self.name, format!("{MANIFEST}: {e}"));
        serde_json::from_slice(&manifest).map_err(bad)
    }
}
