//! Switches a signed zone between NSEC and NSEC3.

use crate::changes::{RequestContext, Result, zone_name};
use gslb_state::Command;
use gslb_state::dnssec::HideNames;
use serde::{Deserialize, Serialize};

/// A request to switch a signed zone between NSEC and NSEC3.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HideNamesRequest {
    /// The name of the zone.
    pub zone: String,
    /// If true, the zone uses NSEC3, which hides its names from zone walking. If false, it uses NSEC.
    pub hide: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl HideNamesRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let (zone, hide, reason) = (zone_name(&self.zone)?, self.hide, self.reason);
        Ok(Command::HideNames(HideNames { zone, hide, reason }))
    }
}
