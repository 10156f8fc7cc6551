//! Serializes a revision as a single string, such as `1.42`.

use gslb_state::Revision;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serializer};

/// The form of a revision in the API, for `#[serde(with)]`.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(with = "String", inline))]
pub(crate) struct RevisionText;

impl RevisionText {
    pub(crate) fn serialize<S: Serializer>(
        revision: &Revision,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(revision)
    }

    pub(crate) fn deserialize<'d, D: Deserializer<'d>>(
        deserializer: D,
    ) -> Result<Revision, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}
