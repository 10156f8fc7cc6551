//! Gives a zone a zone-signing key, or goes back to a single key.

use crate::changes::{Asked, Result, duration, zone_name};
use gslb_state::Command;
use gslb_state::dnssec::SetZoneSigning;
use serde::{Deserialize, Serialize};

/// Which key signs the records of a zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ZoneSigningRequest {
    /// The zone.
    pub zone: String,
    /// Whether a new key signs the records from now on, or the key of the zone again.
    pub on: bool,
    /// How often the cluster makes another key by itself, as `90d`; none: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ZoneSigningRequest {
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        let every = self.every.as_deref().filter(|_| self.on);
        let every_ms = every.map(|text| duration("every", text)).transpose()?;
        // Who only wants a new key keeps the plan.
        let every_ms =
            every_ms.or_else(|| on.state.dnssec.get(&zone)?.zone_signing.as_ref()?.every_ms);
        let key = self.on.then(|| on.keys.next(&zone, None)).transpose()?;
        Ok(Command::SetZoneSigning(SetZoneSigning { zone, key, every_ms, reason }))
    }
}
