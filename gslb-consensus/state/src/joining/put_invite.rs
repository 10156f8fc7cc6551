//! Invites a node.

use super::Invite;
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, NodeRecord, Reply, State};
use gslb_model::limits::{INVITE_MS_MAX, INVITES_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutInvite {
    pub record: NodeRecord,
    /// SHA-256 hash of the whole token string.
    pub sha256: [u8; 32],
    /// Lifetime of the invite, in ms of cluster time.
    pub for_ms: u64,
    pub reason: String,
}

impl Change for PutInvite {
    fn summary(&self, _: Generation) -> String {
        format!("node invite {}", self.record.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_invite(&self.record.name))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;
        // Replace any pending invite for the same node, since its token may have been lost.
        let invite = Invite {
            record: self.record.clone(),
            sha256: self.sha256,
            by: by.name.to_owned(),
            expires_ms: state.time_ms.saturating_add(self.for_ms),
            spent: None,
            is_witness: false,
        };
        Arc::make_mut(&mut state.joining).invites.insert(self.record.name.clone(), invite);
        Ok(None)
    }
}

impl PutInvite {
    fn check(&self, state: &State) -> Result<(), Reply> {
        let (name, invites) = (&self.record.name, &state.joining.invites);
        if self.for_ms == 0 || self.for_ms > INVITE_MS_MAX {
            refuse!(Invalid, "an invite lasts at most 7d: it is for one node that joins now");
        }
        if state.joining.issuer.is_none() {
            refuse!(
                Invalid,
                "the nodes have no key to sign certificates with: run gslbctl cluster issuer \
                 where the cluster's folder with ca.key is"
            );
        }
        if state.nodes.values().any(|record| record.name == *name) {
            refuse!(Conflict, "there is a node {name} already");
        }
        if invites.len() >= INVITES_MAX && !invites.contains_key(name) {
            refuse!(Limit, "there are {INVITES_MAX} invites already");
        }
        Ok(())
    }
}
