//! Lets a node without references confirm its timeouts. If it reaches a member at another site, its own network works.
//!
//! Reaching no such member proves nothing, because the other sites may be gone. The node then keeps voting.

use futures::stream::{FuturesUnordered, StreamExt};
use gslb_model::EndpointId;
use gslb_state::State;
use std::future::ready;
use std::time::Duration;
use tokio::time::Instant;

use super::reporter::PeerCheck;

/// A node's contact with the members at other sites.
pub(super) struct OtherSites {
    node: u64,
    peer_check: PeerCheck,
    /// The last time at which the node may have been cut off.
    lost_at: Option<Instant>,
}

impl OtherSites {
    pub(super) fn new(node: u64, peer_check: PeerCheck) -> Self {
        Self { node, peer_check, lost_at: None }
    }

    /// Returns whether other sites stand in for references. They do not if the node has reached a reference before,
    /// because the members may be connected by a backbone that survives the loss of an uplink.
    pub(super) fn replace_references(&self, state: &State) -> bool {
        !state.uplinks.contains_key(&self.node)
            && !state.members_at_other_sites(self.node).is_empty()
    }

    /// Returns whether a member at another site responds now.
    pub(super) async fn reach(&mut self, state: &State) -> bool {
        let members = state.members_at_other_sites(self.node).into_iter();
        let checks: FuturesUnordered<_> = members.map(&*self.peer_check).collect();
        let is_reached = checks.any(ready).await;
        if !is_reached {
            self.note_lost_contact();
        }
        is_reached
    }

    pub(super) fn note_lost_contact(&mut self) {
        self.lost_at = Some(Instant::now());
    }

    /// Returns whether an endpoint has had time to recover since this node was last cut off. Until then, its timeouts
    /// may stem from that time.
    pub(super) fn has_outlasted_loss(&self, state: &State, id: &EndpointId) -> bool {
        let Some(lost_at) = self.lost_at else { return true };
        let Some((pool, _)) = state.config.endpoint(id) else { return false };
        lost_at.elapsed() >= Duration::from_millis(state.recovery_ms(pool))
    }
}
