//! Stops signing a zone.

use crate::changes::{RequestContext, Result, zone_name};
use crate::{DS_TTL_S, ParentLine};
use gslb_model::DnsName;
use gslb_state::dnssec::{DisableStep, DisableZone, Disabling, UnsignZone};
use gslb_state::{Command, State};
use serde::{Deserialize, Serialize};

/// A request to stop signing a zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DisableZoneRequest {
    /// The name of the zone.
    pub zone: String,
    /// Stop signing immediately. Validating resolvers reject the zone until its DS record and keys have expired from
    /// their caches.
    #[serde(default)]
    pub force: bool,
    /// Confirms that no server of the parent zone still has a DS record for the zone. Nodes that monitor the parent
    /// detect this themselves.
    #[serde(default)]
    pub ds_removed: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl DisableZoneRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        if self.force {
            return Ok(Command::UnsignZone(UnsignZone { zone, reason }));
        }
        let step = if self.ds_removed {
            DisableStep::DsRemoved {
                ttl_ms: ds_ttl_ms(context.state, &zone, context.parents.get(&zone)),
            }
        } else {
            DisableStep::Begin
        };
        Ok(Command::DisableZone(DisableZone { zone, step, reason }))
    }
}

/// Returns whether this node has found no DS record in the parent zone, in a lookup made after disabling DNSSEC began.
///
/// An earlier lookup does not count: the record may have been added after it.
pub fn ds_seen_absent(disabling: Disabling, seen: Option<&ParentLine>) -> bool {
    seen.is_some_and(|line| {
        line.failed.is_none() && line.seen_ms >= disabling.since_ms.max(1) && line.keys.is_empty()
    })
}

/// Returns how long resolvers may cache the zone's former DS record, in ms.
pub fn ds_ttl_ms(state: &State, zone: &DnsName, seen: Option<&ParentLine>) -> u64 {
    let observed_ttl_s = seen.map_or(0, |parent| parent.ttl_s);
    // If no DS record was observed, and the parent was never allowed to publish one, assume that none ever existed and
    // return 0.
    let ds_allowed = state.dnssec.get(zone).is_some_and(|signed| signed.ds_allowed);
    let ttl_s = if observed_ttl_s == 0 && ds_allowed { DS_TTL_S } else { observed_ttl_s };
    u64::from(ttl_s) * 1_000
}

/// A request to stop signing a zone immediately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UnsignZoneRequest {
    /// The name of the zone.
    pub zone: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl UnsignZoneRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        Ok(Command::UnsignZone(UnsignZone { zone, reason }))
    }
}
