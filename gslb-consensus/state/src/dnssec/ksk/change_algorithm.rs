//! Starts an algorithm rollover of a signed zone.

use crate::dnssec::key_command::KeyCommand;
use crate::dnssec::{Stage, StartRollover};
use crate::{Reply, State};
use gslb_model::{DnsName, SigningAlgorithm};
use serde::{Deserialize, Serialize};

/// Starts a rollover to a key of another algorithm. The new key signs all records before its DNSKEY record is
/// published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeAlgorithm(pub StartRollover);

impl ChangeAlgorithm {
    pub(crate) fn reason(&self) -> &str {
        &self.0.reason
    }
}

impl KeyCommand for ChangeAlgorithm {
    fn zone(&self) -> &DnsName {
        &self.0.zone
    }

    fn summary(&self) -> String {
        format!(
            "{} --algorithm {}",
            KeyCommand::summary(&self.0),
            SigningAlgorithm::from_public_key(&self.0.public)
        )
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        let zone = &self.0.zone;
        if let Some(signing) =
            state.dnssec.get(zone).and_then(|signed| signed.zone_signing.as_ref())
        {
            let message = if signing.current.is_none() && signing.next.is_none() {
                format!(
                    "the zone-signing key of {zone} is still published: try again once it is gone"
                )
            } else {
                format!(
                    "{zone} has a zone-signing key: run gslbctl dnssec zone-key {zone} --off first"
                )
            };
            refuse!(Conflict, message);
        }
        self.0.begin(state, Stage::Signing, state.longest_ttl_ms(zone))
    }
}
