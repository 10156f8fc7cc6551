//! Stops signing a zone.

use super::{Asked, RequestError, Result, zone_name};
use crate::{DS_TTL_S, ParentLine};
use gslb_model::DnsName;
use gslb_state::dnssec::{DisableStep, DisableZone, Disabling, UnsignZone};
use gslb_state::{Command, Generation, RefusalCode, State};
use serde::{Deserialize, Serialize};

/// The zone that is to be answered without signatures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DisableZoneRequest {
    /// The zone.
    pub zone: String,
    /// Sign no more at once: resolvers that validate reject the zone until they have forgotten its DS record and keys.
    #[serde(default)]
    pub force: bool,
    /// No server of the parent has a DS record for the zone any more. Nodes that watch the parent find that out themselves.
    #[serde(default)]
    pub ds_removed: bool,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl DisableZoneRequest {
    pub(super) fn command(self, on: &Asked<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        if self.force {
            return Ok(Command::UnsignZone(UnsignZone { zone, reason }));
        }
        if on.state.generation < Generation::FOURTEENTH {
            let what = "not every node knows yet how to end signatures without harm: finish the upgrade first \
                        (gslbctl status). --force ends them at once, and validating resolvers reject the zone for a while";
            return Err(RequestError::new(409, RefusalCode::UpgradeUnfinished.into(), what));
        }
        let step = if self.ds_removed {
            DisableStep::DsRemoved { ttl_ms: ds_ttl_ms(on.state, &zone, on.parents.get(&zone)) }
        } else {
            DisableStep::Begin
        };
        Ok(Command::DisableZone(DisableZone { zone, step, reason }))
    }
}

/// Returns whether this node has seen the parent without a DS record since the zone began to be disabled.
///
/// An earlier lookup does not count: the record may have been added after it.
pub fn ds_seen_absent(disabling: Disabling, seen: Option<&ParentLine>) -> bool {
    seen.is_some_and(|line| {
        line.failed.is_none() && line.seen_ms >= disabling.since_ms.max(1) && line.keys.is_empty()
    })
}

/// How long caches keep the DS record that the parent had, ms.
pub fn ds_ttl_ms(state: &State, zone: &DnsName, seen: Option<&ParentLine>) -> u64 {
    let seen_s = seen.map_or(0, |of| of.ttl_s);
    // One that was never due there, and never seen, was not there.
    let is_due = state.dnssec.get(zone).is_some_and(|signed| signed.ds_allowed);
    let ttl_s = if seen_s == 0 && is_due { DS_TTL_S } else { seen_s };
    u64::from(ttl_s) * 1_000
}

/// The zone whose signatures are to end at once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnsignZoneRequest {
    /// The zone.
    pub zone: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl UnsignZoneRequest {
    pub(super) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        Ok(Command::UnsignZone(UnsignZone { zone, reason }))
    }
}
