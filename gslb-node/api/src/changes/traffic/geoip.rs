//! Rolls out GeoIP data to all nodes.

use crate::PlaceFileLine;
use crate::changes::{RequestContext, RequestError, Result, sha256};
use gslb_state::Command;
use gslb_state::feed::GeoIpFileInfo;
use gslb_state::geoip::RollOutPlaces;
use serde::{Deserialize, Serialize};

/// Maximum number of GeoIP files in a rollout.
const FILES_MAX: usize = 16;

/// A request to roll out GeoIP files to all nodes. The files must first be uploaded to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PlaceDataRequest {
    /// The GeoIP files, highest priority first. If empty, each node uses the files from its own configuration again.
    pub files: Vec<PlaceFileLine>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// Check the files even if they are those of the previous rollout. Otherwise such a request is a rollback, which is
    /// never refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
}

impl PlaceDataRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        if self.files.len() > FILES_MAX {
            return Err(RequestError::bad_request(format!(
                "`files`: at most {FILES_MAX} files are allowed"
            )));
        }
        let file = |PlaceFileLine { name, sha256: hash, bytes }| {
            Ok(GeoIpFileInfo { sha256: sha256(&hash)?, bytes, name })
        };
        let files = self.files.into_iter().map(file).collect::<Result<_>>()?;
        Ok(Command::RollOutPlaces(RollOutPlaces { files, reason: self.reason }))
    }
}
