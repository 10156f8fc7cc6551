//! Prepares the state of a cluster that is restored from a backup.

use crate::{AuditEntry, Caller, Generation, NodeRecord, Proof, State};
use gslb_model::DnsName;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The details of a restore from a backup, which become the first audit record after it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreDetails {
    pub by: String,
    /// The machine on which the restore was run.
    pub from: String,
    pub reason: String,
    /// Description of the backup.
    pub backup: String,
    /// Description of the data directory's content before the restore.
    pub previous_data: String,
    /// Time of the restore by the local clock, in ms since 1970.
    pub at_ms: u64,
}

/// Size of the block of node IDs reserved for each history number. A restore raises the history number.
const NODE_IDS_PER_HISTORY: u64 = 1_000;

impl State {
    /// Returns the state with which a single node continues after a restore, under the higher history number `history`.
    ///
    /// The log index continues, so that indexes stored in the state keep their order. Desired roles and invites are
    /// dropped. Votes are dropped because their nodes are gone, and the committed health stays unchanged until this
    /// node has probed. Elected leaders are forgotten. The audit trail continues with a record of the restore.
    pub fn restored(
        mut self,
        history: u32,
        id: u64,
        record: NodeRecord,
        details: RestoreDetails,
    ) -> Self {
        // The node is the only member, so the generation needs no log entry.
        if self.generation < Generation::FLOOR {
            self.raise_generation(Generation::FLOOR);
        }
        self.keep_sticky_clients();
        self.history = history;
        for (member, _) in Arc::clone(&self.nodes).iter().filter(|(_, old)| **old != record) {
            self.record_former_node(*member, details.at_ms.max(self.time_ms));
        }
        self.nodes = Arc::new(BTreeMap::from([(id, record)]));
        let lead_ms = self.clock_lead_ms.min(self.time_ms.saturating_sub(details.at_ms));
        self.reset_for_restore();
        // Without the rest of the lead, records would get a future date until the leader has measured it again.
        self.clock_lead_ms = lead_ms;
        // Drop all invites, because one may have been used since the backup and must not be usable again.
        let joining = Arc::make_mut(&mut self.joining);
        joining.invites.clear();
        joining.granted.clear();
        self.change_anycast(|anycast| anycast.announcers.clear());
        self.last_node_id = self.last_node_id.max(id);
        Arc::make_mut(&mut self.health).forget_votes();
        self.forget_address_votes();
        self.forget_leaders(details.at_ms.max(self.time_ms));
        // The change may have been confirmed after the backup, so the restored configuration stays as it was saved.
        for owner in Vec::from_iter(self.pending_rollbacks().map(|(owner, _)| owner.cloned())) {
            self.cancel_rollback(owner.as_ref(), "the cluster was restored from a backup");
        }
        self.audit_restore(details);
        self
    }

    /// Keeps the active sites of a `newer` state of the same cluster, and its removals of tokens, users and keys.
    ///
    /// # Errors
    /// Returns the names with `single_site` that would switch, because the backup lacks their active site.
    pub fn with_decisions_of(mut self, newer: &Self) -> Result<Self, Vec<DnsName>> {
        self.keep_active_sites_of(newer)?;
        self.keep_revocations_of(newer);
        Ok(self)
    }

    /// Adapts a restored state to a new CA. Observers certified by the old CA no longer belong to the cluster, and no
    /// node can decrypt the old issuing key.
    pub fn with_new_ca(mut self) -> Self {
        self.observers = Arc::default();
        Arc::make_mut(&mut self.joining).issuer = None;
        self
    }

    /// Resets the node ID counter, for a restore into a new cluster that no other node has joined yet. The nodes added
    /// next must get the IDs in the certificates that were created with that cluster.
    pub fn with_new_cluster_node_ids(mut self) -> Self {
        self.last_node_id = self.nodes.keys().copied().max().unwrap_or(0);
        self
    }

    /// Moves future node IDs to a new block, for a cluster that is restored in place.
    ///
    /// The IDs assigned since the backup are unknown. An old machine that starts by mistake must not be taken for a new
    /// node.
    pub fn with_fresh_node_ids(mut self) -> Self {
        let thousand = (self.last_node_id / NODE_IDS_PER_HISTORY + 1).max(self.history.into());
        self.last_node_id = thousand * NODE_IDS_PER_HISTORY;
        self
    }

    /// Adds the audit record of the restore. It has no log entry, because the new log starts with this state.
    fn audit_restore(&mut self, details: RestoreDetails) {
        let after = format!("history {}, revision {}", self.history, self.revision());
        Arc::make_mut(&mut self.audit).add(AuditEntry {
            history: self.history,
            index: self.index,
            at_ms: details.at_ms,
            actor: details.by,
            caller: Caller { proof: Proof::Node, from: details.from, ..Caller::default() },
            change: format!("snapshot restore of {}", details.backup),
            reason: details.reason,
            before: details.previous_data,
            after,
            ..AuditEntry::default()
        });
    }
}
