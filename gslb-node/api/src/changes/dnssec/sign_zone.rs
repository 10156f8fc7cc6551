//! Starts signing a zone.

use crate::changes::{RequestContext, Result, ds_seen_absent, parse_optional, zone_name};
use gslb_model::DnsName;
use gslb_state::Command;
use gslb_state::dnssec::{DisableStep, DisableZone, SignZone, UnsignZone, Zsk};
use serde::{Deserialize, Serialize};

/// A request to start signing a zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SignZoneRequest {
    /// The name of the zone.
    pub zone: String,
    /// The signing algorithm: `ecdsap256sha256` (the default) or `ed25519`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub algorithm: Option<String>,
    /// A key to import from another signer. If omitted, the cluster generates a key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<ImportedKey>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// A DNSSEC key imported from another signer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ImportedKey {
    /// The private key (the P-256 scalar or the Ed25519 seed), in hexadecimal.
    pub private: String,
    /// The public key field of the DNSKEY record, in hexadecimal.
    pub public: String,
}

impl std::fmt::Debug for ImportedKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ImportedKey").field("public", &self.public).finish_non_exhaustive()
    }
}

impl SignZoneRequest {
    /// Builds the command that signs the zone. If DNSSEC is being disabled and the parent may still have a DS record,
    /// the command cancels the disabling and keeps the old key, unless the request imports a key or selects another
    /// algorithm.
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        let wanted = parse_optional("algorithm", self.algorithm.as_ref())?;
        let signed = context.state.dnssec.get(&zone).filter(|signed| signed.disabling.is_some());
        if let Some(signed) = signed
            && !context.can_discard_key(&zone)
            && self.key.is_none()
            && wanted.is_none_or(|wanted| wanted == signed.algorithm)
        {
            let step = DisableStep::Cancel;
            return Ok(Command::DisableZone(DisableZone { zone, step, reason }));
        }
        let algorithm = wanted.unwrap_or_default();
        let Zsk { public, sealed } = context.keys.first_key(algorithm, self.key.as_ref())?;
        Ok(Command::SignZone(SignZone { zone, algorithm, public, sealed, reason }))
    }
}

impl RequestContext<'_> {
    /// Returns the command that must be committed before `command`, if any. The only such command removes the old key
    /// of a zone that is signed again while its DNSSEC is being disabled.
    ///
    /// The key is replaced with separate unsign and sign commands, because all released versions apply these commands
    /// identically.
    pub fn prerequisite(&self, command: &Command) -> Option<Command> {
        let Command::SignZone(SignZone { zone, reason, .. }) = command else { return None };
        let unsign = UnsignZone { zone: zone.clone(), reason: reason.clone() };
        self.can_discard_key(zone).then_some(Command::UnsignZone(unsign))
    }

    /// Returns whether signing is being disabled for a zone and its parent was seen without a DS record.
    fn can_discard_key(&self, zone: &DnsName) -> bool {
        let disabling = self.state.dnssec.get(zone).and_then(|signed| signed.disabling);
        disabling.is_some_and(|disabling| {
            disabling.until_ms.is_some() || ds_seen_absent(disabling, self.parents.get(zone))
        })
    }
}
