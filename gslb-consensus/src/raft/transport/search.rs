//! Finds nodes whose address has changed. A node without a quorum tries alternative addresses for each other node, and
//! recognises that node by its certificate. A new node also announces its own address.
//!
//! ```text
//!  n2 is recorded at 192.0.2.2:8054; this node has the new port 9054
//!  no quorum --> 192.0.2.2:8054; if n2 is not there, 192.0.2.2:9054 and each of `peers` in node.toml
//!            <-- the certificate of n2: n2 is now called at that address
//!  a quorum  --> each node records its new address (`leader::tasks`)
//! ```
//!
//! A replaced pod keeps its host name, but caches return its old address for a while. A node that cannot reach such a
//! peer also tries the address from which that peer last connected, with or without a quorum.
//!
//! A node that has never joined has no replicated state. It uses the addresses that were stored in its identity
//! directory when that directory was created. It must send its own address to the other nodes before a leader can
//! replicate to it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::raft::changes::propose::{Attempt, Origin};
use crate::raft::core::Core;
use gslb_state::command::PutNode;
use gslb_state::{Command, Reply};

const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay between two search rounds of a node without a quorum.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

/// Number of consecutive failed rounds after which a warning with a likely remedy is logged.
const WARN_AFTER_ROUNDS: u32 = 10;

/// Searches for the other nodes whenever there is no quorum, until this node shuts down.
pub(crate) async fn run(core: Arc<Core>) {
    let mut failed = 0;
    while !*core.closing.borrow() {
        let mut is_alone = false;
        if core.lacks_contact_for(core.timers.election()) {
            is_alone = tokio::select! {
                found = core.search_for_others() => !found,
                () = core.closed() => return,
            };
        } else {
            tokio::select! {
                () = core.search_for_callers() => {}
                () = core.closed() => return,
            }
        }
        failed = if is_alone { failed + 1 } else { 0 };
        if failed == WARN_AFTER_ROUNDS {
            tracing::warn!(
                here = core.advertise,
                "no other node answers. If their addresses have changed, list the new ones as `peers` in [raft] \
                 of node.toml, and restart this node"
            );
        }
        core.sleep_unless_closed(SEARCH_INTERVAL).await;
    }
}

impl Core {
    /// Searches for all other nodes concurrently. Returns `true` if any node was found, or if there are no other nodes.
    async fn search_for_others(&self) -> bool {
        let others = self.others();
        let search = async |id: u64, recorded: &str| self.find(id, recorded).await.then_some(id);
        let found = join_all(others.iter().map(|(id, recorded)| search(*id, recorded))).await;
        let found: Vec<u64> = found.into_iter().flatten().collect();
        if self.is_expected_elsewhere() {
            self.announce_address(&found).await;
        }
        // No leader contacts a node whose directory was retired.
        if self.view.state().index > 0 {
            self.is_refused_by_peers().await;
        }
        others.is_empty() || !found.is_empty()
    }

    /// Searches for the unreachable nodes that have recently connected to this node.
    async fn search_for_callers(&self) {
        let mut callers = self.others();
        callers.retain(|(id, _)| {
            self.messenger.links.has_failed(*id) && self.addresses.source(*id).is_some()
        });
        join_all(callers.iter().map(|(id, recorded)| self.find(*id, recorded))).await;
    }

    /// Returns the other nodes with their expected addresses, taken from the state or, if the state has none, from this
    /// node's identity.
    pub(in crate::raft) fn others(&self) -> Vec<(u64, String)> {
        let (state, own) = (self.view.state(), self.identity.node_id);
        let recorded = state.nodes.iter().map(|(id, record)| (*id, record.raft.clone()));
        let mut others: Vec<(u64, String)> = recorded.collect();
        if others.is_empty() {
            let known = self.identity.members.iter().chain(&self.identity.founders);
            others.extend(known.map(|member| (member.id, member.raft.clone())));
        }
        others.retain(|(id, _)| *id != own);
        others
    }

    /// Searches for a node at its recorded address, then at the alternative addresses. Returns whether the node was
    /// found.
    async fn find(&self, id: u64, recorded: &str) -> bool {
        let within = self.timers.election();
        if self.messenger.answers_at(id, recorded, within).await {
            self.addresses.set_found(id, recorded, recorded);
            return true;
        }
        let mut candidates = alternative_addresses(recorded, &self.advertise, &self.peers);
        candidates.extend(self.addresses.source(id));
        let answers = candidates.iter().map(|at| self.messenger.answers_at(id, at, within));
        let answers = join_all(answers).await;
        let Some((at, _)) = candidates.iter().zip(answers).find(|(_, answers)| *answers) else {
            return false;
        };
        if self.addresses.set_found(id, recorded, at) {
            tracing::info!(node = id, recorded, at, "found a node at another address");
        }
        true
    }

    /// Returns whether this node is not in the Raft membership yet, and the other nodes expect it at a different
    /// address. Such a node is new, or has just rejoined after a takeover.
    fn is_expected_elsewhere(&self) -> bool {
        let (state, id) = (self.view.state(), self.identity.node_id);
        if let Some(record) = state.nodes.get(&id) {
            let is_member = self.status.borrow().members.iter().any(|member| member.id == id);
            return !is_member && record.raft != self.advertise;
        }
        let own = self.identity.members.iter().find(|known| known.id == id);
        state.nodes.is_empty() && own.is_some_and(|own| own.raft != self.advertise)
    }

    /// Announces this node's address to the nodes in `found`. Sends the command to each of them in turn, until the
    /// command succeeds.
    async fn announce_address(&self, found: &[u64]) {
        let put = PutNode { id: self.identity.node_id, record: self.own_record() };
        let envelope = Origin::new(self.actor()).envelope(Command::PutNode(put));
        for node in found {
            let attempt = self.forward(*node, &envelope, Instant::now() + ANNOUNCE_TIMEOUT).await;
            if let Attempt::Done(reply) = attempt {
                tracing::info!(node, ?reply, "sent this node's address to the other nodes");
                if matches!(reply, Reply::Done { .. }) {
                    return;
                }
            }
        }
    }
}

/// Returns alternative addresses for a node that is not at its recorded address, most likely first. The first address
/// combines the recorded host with this node's current port, because ports are usually changed on all nodes alike. The
/// other addresses come from `peers`.
fn alternative_addresses(recorded: &str, own: &str, peers: &[String]) -> Vec<String> {
    let host = recorded.rsplit_once(':').map_or("", |(host, _)| host);
    let port = own.rsplit_once(':').map_or("", |(_, port)| port);
    let mut candidates: Vec<String> = Vec::new();
    for candidate in [format!("{host}:{port}")].iter().chain(peers) {
        if candidate != own && candidate != recorded && !candidates.contains(candidate) {
            candidates.push(candidate.clone());
        }
    }
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alternatives_exclude_duplicates_and_own_address() {
        let peers = ["10.0.0.1:9", "10.0.0.2:9", "10.0.0.3:8"].map(str::to_owned);
        let alternatives =
            |recorded: &str, own: &str| alternative_addresses(recorded, own, &peers).join(" ");
        assert_eq!(alternatives("10.0.0.2:8", "10.0.0.1:9"), "10.0.0.2:9 10.0.0.3:8");
        assert_eq!(alternatives("10.0.0.1:8", "10.0.0.1:9"), "10.0.0.2:9 10.0.0.3:8");
        assert_eq!(alternative_addresses("[2001:db8::1]:8", "h:9", &[]), ["[2001:db8::1]:9"]);
        assert_eq!(alternative_addresses("[2001:db8::1]:8", "h:8", &[]), [""; 0]);
    }
}
