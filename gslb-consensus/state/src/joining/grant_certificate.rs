//! Grants a node a new certificate.

use super::Granted;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, OldFeature, Reply, State};
use gslb_model::limits::CERTIFICATE_MS;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantCertificate {
    pub node: u64,
    /// SHA-256 hash of the node's new public key.
    pub key: [u8; 32],
}

impl Change for GrantCertificate {
    fn summary(&self, _: Generation) -> String {
        format!("new certificate for node {}", self.node)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            let granted = state.joining.granted.get(&self.node);
            or_none(granted.map(|granted| format!("ends at {} ms", granted.ends_ms)))
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if !state.nodes.contains_key(&self.node) {
            refuse!(NotFound, "node {} is no node of this cluster any more", self.node);
        }
        state.grant(self.node, self.key);
        Ok(None)
    }
}

impl State {
    pub(super) fn grant(&mut self, node: u64, key: [u8; 32]) {
        let from_ms = self.time_ms;
        let ends_ms =
            match self.joining.issuer.as_ref().filter(|_| self.has(OldFeature::LongCertificates)) {
                Some(issuer) => issuer.ends_s.saturating_mul(1_000),
                None => from_ms.saturating_add(CERTIFICATE_MS),
            };
        let granted = Granted { key, from_ms, ends_ms };
        Arc::make_mut(&mut self.joining).granted.insert(node, granted);
    }
}
