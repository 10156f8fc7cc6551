//! Expires timed objects in cluster time. A table lists each kind of timed object.

use super::State;
use super::audit::{AuditEntry, cluster_action};
use super::command::change::NONE;
use crate::OldFeature;
use crate::sites::Unprobed;
use std::sync::Arc;

/// The descriptions of an expired object for the audit trail.
pub(crate) struct Expired {
    pub(crate) object: String,
    pub(crate) before: String,
    pub(crate) after: String,
}

impl Expired {
    /// Describes an object that leaves nothing behind.
    pub(crate) fn removed(object: String, before: String) -> Self {
        Self { object, before, after: NONE.to_owned() }
    }
}

struct ExpiryKind {
    /// Returns the earliest expiry of this kind, in cluster time (ms since 1970).
    next_ms: fn(&State) -> Option<u64>,
    /// Removes and returns the expired objects of this kind.
    expire: fn(&mut State) -> Vec<Expired>,
}

const KINDS: [ExpiryKind; 8] = [
    ExpiryKind { next_ms: State::next_override_expiry, expire: State::expire_overrides },
    ExpiryKind { next_ms: State::next_weight_expiry, expire: State::expire_weights },
    ExpiryKind { next_ms: State::next_shift_expiry, expire: State::expire_shifts },
    ExpiryKind { next_ms: State::next_split_expiry, expire: State::expire_splits },
    ExpiryKind { next_ms: State::next_token_expiry, expire: State::expire_tokens },
    ExpiryKind { next_ms: State::next_invite_expiry, expire: State::expire_invites },
    ExpiryKind { next_ms: State::next_site_override_expiry, expire: State::expire_site_overrides },
    ExpiryKind { next_ms: State::next_probe_pause_expiry, expire: State::expire_probe_pauses },
];

impl State {
    /// Returns the time of the next expiry or ramp step, in cluster time (ms since 1970).
    pub fn next_expiry(&self) -> Option<u64> {
        KINDS
            .iter()
            .filter_map(|kind| (kind.next_ms)(self))
            .chain(self.staged.next_expiry())
            .chain(self.drills.next_ms())
            .chain(self.next_health_step_ms())
            .chain(self.path_confirmations.first().copied())
            .chain(self.next_rollback_ms())
            .min()
    }

    pub(crate) fn next_health_step_ms(&self) -> Option<u64> {
        self.next_slow_start_step_ms()
            .into_iter()
            .chain(self.next_release_ms())
            .chain(self.next_move_retry_ms())
            .chain(self.unprobed.values().filter_map(Unprobed::deadline_ms))
            .chain(self.active_sites.values().filter_map(|site| site.recovery_ends_ms()))
            .chain(self.settling.values().copied().min())
            .chain(self.next_kept_address_expiry())
            .min()
    }

    /// Takes the due steps that follow from earlier health changes.
    pub(crate) fn advance_health(&mut self) {
        self.advance_slow_starts();
        self.release_brakes();
        self.retry_moves();
        self.finish_recoveries();
        self.finish_settling();
        if self.release_kept_addresses() {
            self.reconcile_addresses();
        }
    }

    /// Removes the overrides and drills that a leader would have ended by `now_ms`.
    pub(crate) fn drop_expired(&mut self, now_ms: u64) {
        Arc::make_mut(&mut self.overrides).retain(|_, set| !set.has_expired(now_ms));
        Arc::make_mut(&mut self.drills)
            .running
            .retain(|_, drill| drill.ahead.iter().any(|step| step.at_ms > now_ms));
    }

    /// Removes expired objects and executes the due steps of drills, slow starts and mass-failure brakes. If
    /// `is_audited` is set, adds each expiry to the audit trail, except for staged chunks.
    pub(crate) fn process_expiries(&mut self, is_audited: bool) {
        if self.next_expiry().is_none_or(|at| at > self.time_ms) {
            return;
        }
        self.expire_chunks();
        let ended: Vec<Expired> = KINDS.iter().flat_map(|kind| (kind.expire)(self)).collect();
        for Expired { object, before, after } in ended.into_iter().filter(|_| is_audited) {
            let change =
                worded!(self.generation, "{object} has expired", "{object} has ended by time");
            self.audit_action(AuditEntry { after, ..cluster_action(change, before) });
        }
        self.advance_drills();
        self.advance_health();
        self.confirm_paths();

        // These steps also follow each command, but not one that is refused early or is a retry.
        if self.has(OldFeature::CompleteSchedule) {
            self.reconcile_outer_pools();
        }
        self.evaluate_drills();
    }
}
