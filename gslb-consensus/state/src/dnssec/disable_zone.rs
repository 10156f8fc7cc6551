//! Stops signing a zone in steps, so that validation never fails for cached records. The zone first publishes a CDS
//! record that requests removal of the DS record from the parent. Signing ends once the DS record is gone and has
//! expired from caches.
//!
//! ```text
//!            parent has the DS record                  parent has none
//!  Begin --> CDS: delete it (RFC 8078 4) --DsRemoved--> wait for caches to expire -----End--> unsigned
//!              ^       '--------------------DsBack-------------'  |
//!              '--> signed as before <--------------Cancel--------'
//! ```

use super::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Progress of disabling DNSSEC for a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disabling {
    /// Time since which CDS records have requested removal of the DS record, in ms of cluster time.
    pub since_ms: u64,
    /// Time at which the DS and DNSKEY records will have expired from caches. `None` while the parent may still serve
    /// the DS record.
    pub until_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisableStep {
    /// Requests removal of the DS record from the parent.
    Begin,
    /// No server of the parent zone serves the DS record any more.
    DsRemoved {
        /// TTL of the removed DS record, in ms.
        ttl_ms: u64,
    },
    /// The parent serves a DS record again.
    DsBack,
    /// Stops signing, because the DS record has expired from caches.
    End,
    Cancel,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisableZone {
    pub zone: DnsName,
    pub step: DisableStep,
    pub reason: String,
}

impl KeyCommand for DisableZone {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        let zone = &self.zone;
        match self.step {
            DisableStep::Begin => format!("dnssec disable {zone}"),
            DisableStep::DsRemoved { .. } => {
                format!("dnssec disable {zone}: the parent has no DS record any more")
            }
            DisableStep::DsBack => {
                format!("dnssec disable {zone}: the parent has a DS record again")
            }
            DisableStep::End => format!("dnssec disable {zone}: it is not signed any more"),
            DisableStep::Cancel => format!("dnssec enable {zone}: it stays signed"),
        }
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        let (zone, now_ms) = (&self.zone, state.time_ms);
        let keys_ms = state.keys_ttl_ms(zone);
        let Some(signed) = state.signed_zone_mut(zone) else {
            refuse!(NotFound, "{zone} is not signed");
        };
        let next = match (self.step, signed.disabling) {
            (DisableStep::Begin, None) => Disabling { since_ms: now_ms, until_ms: None },
            (DisableStep::Begin, Some(_)) => {
                refuse!(Conflict, "{zone} is being disabled already: see gslbctl dnssec status");
            }
            (_, None) => {
                refuse!(Conflict, "{zone} is not being disabled");
            }
            (DisableStep::DsRemoved { ttl_ms }, Some(disabling))
                if disabling.until_ms.is_none() =>
            {
                // A resolver may fetch the DNSKEY RRset just before its cached DS record expires, so add both TTLs.
                let cached_ms = ttl_ms.min(CACHED_MS_MAX) + keys_ms;
                Disabling { until_ms: Some(now_ms.saturating_add(cached_ms)), ..disabling }
            }
            (DisableStep::DsBack, Some(disabling)) => Disabling { until_ms: None, ..disabling },
            (DisableStep::End, Some(disabling))
                if disabling.until_ms.is_some_and(|until| until <= now_ms) =>
            {
                Arc::make_mut(&mut state.dnssec).remove(zone);
                return Ok(None);
            }
            (DisableStep::Cancel, Some(_)) => {
                signed.disabling = None;
                return Ok(None);
            }
            (DisableStep::DsRemoved { .. } | DisableStep::End, Some(_)) => {
                refuse!(Conflict, "caches may need the signatures of {zone} for longer");
            }
        };
        signed.disabling = Some(next);
        Ok(None)
    }
}
