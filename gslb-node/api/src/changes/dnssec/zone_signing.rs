//! Adds a separate ZSK to a zone, or returns to a single key.

use crate::changes::{RequestContext, Result, duration, zone_name};
use gslb_state::Command;
use gslb_state::dnssec::SetZoneSigning;
use serde::{Deserialize, Serialize};

/// A request to sign a zone's records with a separate ZSK, or with the KSK again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ZoneSigningRequest {
    /// The name of the zone.
    pub zone: String,
    /// If true, a new ZSK signs the records from now on. If false, the KSK signs them again.
    pub on: bool,
    /// The interval between automatic ZSK rollovers, such as `90d`. If omitted, the current schedule, if any, is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ZoneSigningRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        let every = self.every.as_deref().filter(|_| self.on);
        let every_ms = every.map(|text| duration("every", text)).transpose()?;
        // A request without `every` keeps the existing rollover schedule.
        let every_ms =
            every_ms.or_else(|| context.state.dnssec.get(&zone)?.zone_signing.as_ref()?.every_ms);
        let key = self.on.then(|| context.keys.next_key(&zone, None)).transpose()?;
        Ok(Command::SetZoneSigning(SetZoneSigning { zone, key, every_ms, reason }))
    }
}
