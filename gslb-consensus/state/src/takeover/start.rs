//! Builds the state with which the survivors of a takeover continue.

use super::{Author, Takeover, TakeoverId};
use crate::{AuditEntry, OldFeature, Proof, Reply, Role, State};
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverRequest {
    pub id: TakeoverId,
    pub by: Author,
    pub survivors: BTreeSet<u64>,
    /// The highest log index that is known to be committed. A value that is too low is safe.
    pub committed_index: u64,
}

impl State {
    /// Returns the state with which the survivors continue, under the next history number. This state must include the
    /// uncommitted tail of the log.
    ///
    /// The log index continues, so that the indexes stored in the state keep their order. Unlike a restore, a takeover
    /// keeps everything except the votes of the lost nodes. It raises the SOA serials.
    ///
    /// # Errors
    /// Returns the refusal if the cluster does not support takeovers yet, the author is not an admin, or the survivors
    /// cannot form a cluster.
    pub fn taken_over(mut self, request: TakeoverRequest) -> Result<Self, Reply> {
        self.check_takeover(&request)?;
        let TakeoverRequest { id, mut by, survivors, committed_index } = request;
        // Cluster time is not advanced here, because only the leader's clock is compared with those of the other nodes.
        by.at_ms = by.at_ms.max(self.time_ms);
        let (from, before) = (self.revision(), self.describe_side());
        let lost: BTreeSet<u64> =
            self.nodes.keys().copied().filter(|id| !survivors.contains(id)).collect();
        let token_expires_ms = self.token_expiry(&by);

        self.raise_history_above(from.history);
        self.skip_recent_serials();
        self.start_node_id_block(&survivors);
        survivors.iter().for_each(|id| self.forget_lost_node(*id));
        Arc::make_mut(&mut self.takeovers).lost.clone_from(&lost);
        self.forget_probing_nodes(lost.iter().copied());
        Arc::make_mut(&mut self.desired_roles).make_voters(&survivors);

        let entry = AuditEntry {
            history: self.history,
            index: self.index,
            at_ms: self.record_ms(by.at_ms),
            actor: by.actor.clone(),
            role: Role::Admin.to_string(),
            caller: by.caller.clone(),
            change: format!("cluster take-over by {} from {from}", self.member_names(&survivors)),
            reason: by.reason.clone(),
            before,
            after: self.describe_side(),
            ..AuditEntry::default()
        };
        Arc::make_mut(&mut self.audit).add(entry);
        let (history, fork) = (self.history, self.changes.fork_at(committed_index.min(from.index)));
        let takeover = Takeover { id, by, from, history, survivors, lost, token_expires_ms, fork };
        Arc::make_mut(&mut self.takeovers).records.push(takeover);
        Ok(self)
    }

    /// Returns whether the cluster records its changes, without which a takeover could lose some unnoticed.
    pub fn supports_takeover(&self) -> bool {
        self.stored().has(OldFeature::Takeover)
    }

    /// Returns the time at which the author's token expires, or `None` without a token that expires.
    fn token_expiry(&self, by: &Author) -> Option<u64> {
        let token = self.access.tokens.get(&by.actor).filter(|_| by.caller.proof == Proof::Token);
        token?.expires_ms
    }

    fn check_takeover(&self, request: &TakeoverRequest) -> Result<(), Reply> {
        let TakeoverRequest { by, survivors, .. } = request;
        if !self.supports_takeover() {
            refuse!(
                UpgradeUnfinished,
                "a takeover needs format generation 15, but the cluster is at generation {}: restore a backup \
                 instead (gslbctl snapshot restore)",
                self.generation
            );
        }
        if !self.is_admin(&by.actor, by.caller.proof) {
            refuse!(Forbidden, "a takeover needs the role admin, which {} does not have", by.actor);
        }
        // Without a quorum, no leader removes expired tokens from the state.
        if self.token_expiry(by).is_some_and(|expires_ms| expires_ms <= by.at_ms) {
            refuse!(Forbidden, "the token {} has expired", by.actor);
        }
        check_reason(&by.reason)?;
        if let Some(id) = survivors.iter().find(|id| !self.nodes.contains_key(*id)) {
            refuse!(
                NotFound,
                "node {id} cannot take over, because it is not a member of the cluster"
            );
        }
        if survivors.iter().all(|id| self.is_witness(*id)) {
            refuse!(Invalid, "a takeover needs a surviving member that is not a witness");
        }
        Ok(())
    }
}

pub(super) fn check_reason(reason: &str) -> Result<(), Reply> {
    if reason.len() > REASON_LEN_MAX {
        refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
    }
    Ok(())
}
