//! Starts signing a zone.

use super::hide_names::can_hide_names;
use super::key_command::KeyCommand;
use super::{SignedZone, Stage};
use crate::command::change::or_none;
use crate::{Feature, Reply, State};
use gslb_model::limits::SEALED_LEN_MAX;
use gslb_model::{DnsName, SigningAlgorithm};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const PUBLIC_KEY_LEN_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignZone {
    pub zone: DnsName,
    pub algorithm: SigningAlgorithm,
    /// The public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    /// The private key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub reason: String,
}

pub(super) fn describe_signing(state: &State, zone: &DnsName) -> String {
    or_none(state.dnssec.get(zone).map(|signed| {
        if let Some(disabling) = signed.disabling {
            let until = if disabling.until_ms.is_some() { "caches have" } else { "the parent has" };
            return format!("signed until {until} no DS record any more");
        }
        match signed.rollover.as_ref().map(|rollover| rollover.stage) {
            None => format!("signed with {}", signed.algorithm),
            Some(Stage::Next) => "signed; a new key is published".to_owned(),
            Some(Stage::Previous) => {
                "signed with a new key; waiting for its DS record in the parent zone".to_owned()
            }
            Some(Stage::Retired) => "signed; the old key is still published".to_owned(),
            Some(Stage::Signing) => "signed by a key of another algorithm, too".to_owned(),
            Some(Stage::Leaving) => "signed; the old key still signs, too".to_owned(),
        }
    }))
}

pub(super) fn check_key(public: &[u8], sealed: &[u8]) -> Result<(), Reply> {
    let fits = |bytes: &[u8], max_len: usize| (1..=max_len).contains(&bytes.len());
    if fits(public, PUBLIC_KEY_LEN_MAX) && fits(sealed, SEALED_LEN_MAX) {
        return Ok(());
    }
    refuse!(Invalid, "this is no key")
}

impl KeyCommand for SignZone {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec enable {}", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        if !state.config.zones.contains_key(&self.zone) {
            refuse!(NotFound, "there is no zone {}: apply a traffic file with it first", self.zone);
        }
        if state.dnssec.contains_key(&self.zone) {
            refuse!(Conflict, "{} is signed already", self.zone);
        }
        check_key(&self.public, &self.sealed)?;
        let since_ms = state.time_ms;
        let signed = SignedZone {
            algorithm: self.algorithm,
            public: self.public.clone(),
            sealed: self.sealed.clone(),
            since_ms,
            // Unsigned answers stay cached until their TTL expires. For negative answers, the SOA record sets that TTL.
            unsigned_cached_until_ms: since_ms.saturating_add(state.longest_ttl_ms(&self.zone)),
            hides_names: state.has(Feature::HiddenNames) && can_hide_names(&self.zone),
            ..SignedZone::default()
        };
        Arc::make_mut(&mut state.dnssec).insert(self.zone.clone(), signed);
        Ok(None)
    }
}
