//! Stops signing a zone, in steps that caches can follow.
//!
//! ```text
//!            parent has the DS record                  parent has none
//!  Begin --> CDS: delete it (RFC 8078 4) --DsRemoved--> caches have it, and the keys --End--> unsigned
//!              ^       '--------------------DsBack-------------'  |
//!              '--> signed as before <--------------Cancel--------'
//! ```

use super::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How far a zone is on its way to answers without signatures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disabling {
    /// Since when the parent is asked to remove its DS record, ms of agreed time.
    pub since_ms: u64,
    /// When caches have forgotten that record and the keys; none: the parent may still give it out.
    pub until_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisableStep {
    /// Ask the parent to remove its DS record.
    Begin,
    /// No server of the parent gives it out any more.
    DsRemoved {
        /// How long caches keep it, ms.
        ttl_ms: u64,
    },
    /// The parent has one again.
    DsBack,
    /// Sign no more: caches have forgotten it.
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
        let Some(signed) = state.signed_zone(zone) else {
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
            (DisableStep::DsRemoved { ttl_ms }, Some(of)) if of.until_ms.is_none() => {
                // Who has the DS record until its last moment fetches the keys then.
                let kept_ms = ttl_ms.min(CACHED_MS_MAX) + keys_ms;
                Disabling { until_ms: Some(now_ms.saturating_add(kept_ms)), ..of }
            }
            (DisableStep::DsBack, Some(of)) => Disabling { until_ms: None, ..of },
            (DisableStep::End, Some(of)) if of.until_ms.is_some_and(|until| until <= now_ms) => {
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
