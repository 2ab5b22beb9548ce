//! The field `format` of a file that may be read far from its store.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The version of a file's format. It is written as `VERSION`, and a file with a higher one is refused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FormatVersion<const VERSION: u32>;

impl<const VERSION: u32> Serialize for FormatVersion<VERSION> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u32(VERSION)
    }
}

impl<'de, const VERSION: u32> Deserialize<'de> for FormatVersion<VERSION> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let found = u32::deserialize(from)?;
        if found > VERSION {
            return Err(D::Error::custom(format!(
                "it has format {found}, and this release reads formats up to {VERSION}; upgrade Perjury"
            )));
        }
        Ok(FormatVersion)
    }
}
