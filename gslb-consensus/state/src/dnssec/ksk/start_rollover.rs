//! Starts a KSK rollover of a signed zone.

use crate::dnssec::key_command::KeyCommand;
use crate::dnssec::sign_zone::check_key;
use crate::dnssec::{Rollover, Stage};
use crate::{OldFeature, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartRollover {
    pub zone: DnsName,
    /// The new public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    /// The new private key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub reason: String,
}

impl KeyCommand for StartRollover {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec roll {}", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        self.begin(state, Stage::Next, state.keys_ttl_ms(&self.zone))
    }
}

impl StartRollover {
    /// Starts the rollover in `stage`, which lasts for `duration_ms`.
    pub(in crate::dnssec) fn begin(
        &self,
        state: &mut State,
        stage: Stage,
        duration_ms: u64,
    ) -> Result<Option<u64>, Reply> {
        let (zone, now_ms, generation) = (&self.zone, state.time_ms, state.generation);
        let Some(signed) = state.signed_zone_mut(zone) else {
            refuse!(NotFound, "{zone} is not signed");
        };
        if signed.rollover.is_some() {
            refuse!(Conflict, "the key of {zone} is being replaced already");
        }
        if signed.disabling.is_some() {
            refuse!(Conflict, "{zone} is being disabled: see gslbctl dnssec status");
        }
        if !signed.ds_allowed && !generation.has(OldFeature::RolloverWording) {
            refuse!(Conflict, "{zone} was signed only lately: see gslbctl dnssec status");
        } else if !signed.ds_allowed {
            refuse!(
                Conflict,
                "the key of {zone} cannot be replaced yet, because caches may still hold the zone's unsigned \
                 answers: gslbctl dnssec status shows until when"
            );
        }
        check_key(&self.public, &self.sealed)?;
        let mut rollover = Rollover {
            public: self.public.clone(),
            sealed: self.sealed.clone(),
            stage,
            since_ms: 0,
            until_ms: 0,
        };
        rollover.begin(stage, now_ms, duration_ms);
        signed.rollover = Some(rollover);
        if let Some(plan) = &mut signed.key_plan {
            plan.from_ms = now_ms;
        }
        Ok(None)
    }
}
