//! Failures that outlast a frozen pool's recovery. A dead site must not stay in the answers because another site keeps
//! failing and passing by turns.

use super::HealthChange;
use crate::{EndpointState, OldFeature, State};
use gslb_model::{EndpointId, Pool};
use std::sync::Arc;

impl State {
    /// Records the time of the new failures in `due`, which the brake is about to hold back.
    pub(super) fn note_start_of_held_failures(&mut self, due: &[HealthChange]) {
        if !self.has(OldFeature::LastingFailures) {
            return;
        }
        for change @ (id, _) in due {
            if self.is_new_failure(change) {
                self.note_recent_failure(id);
            }
        }
    }

    /// Returns whether a change takes down an endpoint that is neither down nor held so far.
    pub(super) fn is_new_failure(&self, (id, up): &HealthChange) -> bool {
        !up && self.has_health(id, true) && !self.held.contains_key(id)
    }

    /// Commits the held failures of a frozen pool that began at least one recovery time ago.
    ///
    /// They keep their true time. The brake therefore cannot count them as simultaneous with a later failure, and a name
    /// that fails open prefers the regions that failed later.
    pub(super) fn commit_lasting_failures(&mut self, pool: &Pool) {
        if !self.has(OldFeature::LastingFailures) {
            return;
        }
        for (id, since_ms) in self.lasting_failures(pool) {
            self.commit_health(vec![(id.clone(), false)]);
            self.forget_recent_failure(&id);

            // A failure during a drain or a drill is recognized as planned only at the time of its commit.
            let is_taken_out = self.config.endpoint(&id).is_some_and(|(pool, endpoint)| {
                self.endpoint_state(pool, endpoint).0 > EndpointState::Sick
            });
            if !is_taken_out
                && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(&id)
            {
                health.since_ms = since_ms;
            }
        }
    }

    /// Returns the held failures of a frozen pool that began at least one recovery time ago, each with its start.
    fn lasting_failures(&self, pool: &Pool) -> Vec<(EndpointId, u64)> {
        let Some(frozen_ms) = self.brakes.since(&pool.id) else { return Vec::new() };
        let latest_start_ms = self.time_ms.saturating_sub(self.recovery_ms(pool));

        let mut lasting = Vec::new();
        for id in self.failing_by_vote(pool) {
            // The time of an old failure may have been pruned.
            let since_ms = self.brakes.recent_failures.get(id).copied().unwrap_or(frozen_ms);
            if since_ms <= latest_start_ms {
                lasting.push((id.clone(), since_ms));
            }
        }
        lasting
    }
}
