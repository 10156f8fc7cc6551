//! Feeds a node's own facts to the ordinary rules, on a copy of the state.

use super::{Connectivity, Facts, Failure, LocalChanges, OwnResult};
use crate::addresses::AddressReport;
use crate::command::change::Scope;
use crate::is_nonempty_and_all;
use crate::{Health, ProbingNode, State, Subject, Vote};
use gslb_model::EndpointId;
use std::collections::BTreeSet;
use std::sync::Arc;

impl LocalChanges {
    /// Returns the changes after the new `facts`, and the time of the next step that the clock causes.
    pub(super) fn advanced(&self, base: &State, mut facts: Facts) -> (Self, Option<u64>) {
        if facts.only_removes {
            facts.keep_only_removals(base);
        }
        let (served, mut kept) = (self.applied_to(base), self.clone());
        for (subject, result) in facts.results.iter().filter(|(it, _)| it.address.is_none()) {
            let Some(since_ms) = served.guarded_since_ms(&subject.endpoint) else { continue };
            kept.forget(&subject.endpoint);
            // The rules must see the true age of the failure, or the brake would count it with each later one.
            let failed = result
                .failure
                .map(|_| (subject.endpoint.clone(), Some(Health::new(false, since_ms))));
            kept.health.extend(failed);
        }
        let mut guarded = facts.guarded_pools(base, &served);
        let mut copy = kept.copy_with(base, &facts);
        let mut switching = copy.switching_endpoints(base, &guarded);
        switching.append(&mut facts.silent_last_endpoints(base, &copy));
        if !switching.is_empty() {
            let silent = facts.has_failed_with(Failure::Timeout).into_iter().cloned().collect();
            switching.iter().for_each(|id| kept.forget(id));
            facts.results.retain(|it, _| !switching.contains(&it.endpoint));
            let unguarded = std::mem::replace(&mut copy, kept.copy_with(base, &facts));
            copy.mark_guarded(&switching, &unguarded, &silent);
        }
        guarded.extend(self.pools_with_old_failures(base, &facts.results));
        copy.keep_sites_of(base, guarded.iter().copied());
        let mut changes = Self::between(base, &copy);
        copy.skipped_standbys(base).iter().for_each(|it| changes.add_failover(it));
        changes.awaiting_failback.retain(|(pool, _), _| !guarded.contains(pool));
        // An emergency change must not start a ramp because of committed health that this node has replaced.
        let replaced = changes.health.keys().filter_map(|id| base.config.endpoint(id));
        for (pool, it) in replaced.filter(|(pool, _)| pool.slow_start_ms > 0) {
            let key = (pool.id.clone(), it.region.clone());
            changes
                .slow_starts
                .entry(key)
                .or_insert_with_key(|key| copy.slow_starts.get(key).cloned());
        }
        let expiries = copy.overrides.values().map(|it| it.expires_ms);
        let steps =
            [copy.next_health_step_ms(), copy.drills.next_ms(), copy.next_probe_pause_expiry()];
        let next_ms = expiries.chain(steps).flatten().filter(|at_ms| *at_ms > copy.time_ms).min();
        (changes, next_ms)
    }

    fn copy_with(&self, base: &State, facts: &Facts) -> State {
        let (time_ms, lone_voter) = (base.time_ms.max(facts.now_ms), Some(facts.node));
        let mut copy = State { time_ms, lone_voter, ..self.applied_to(base) };
        let voters = &mut Arc::make_mut(&mut copy.health).probing_nodes;
        let new = ProbingNode { incarnation: 0, seq: 0, live: true, is_silent: false };
        voters.entry(facts.node).or_insert(new).live = true;
        if !facts.only_removes {
            copy.expire_probe_pauses();
            copy.advance_drills();
            if !facts.hosts.is_empty() {
                let hosts = copy.with_passing_addresses(facts.hosts.clone());
                Arc::make_mut(&mut copy.hosts).extend(hosts);
            }
        }
        copy.reconcile_addresses();
        copy.advance_health();
        if facts.connectivity == Connectivity::ReachesReference
            && copy.uplinks.get(&facts.node) == Some(&false)
        {
            Arc::make_mut(&mut copy.uplinks).insert(facts.node, true);
            copy.update_offline_regions();
        }
        copy.vote_alone(facts);
        copy.update_unprobed(
            (facts.contact.is_lost && !facts.contact.hears_leader).then_some(facts.node),
        );
        if copy.release_kept_addresses() {
            copy.reconcile_addresses();
        }
        if !facts.only_removes {
            copy.record_undone_moves(&facts.moves);
            copy.evaluate_drills();
            copy.end_drains_as_last_resort();
        }
        // The emergency changes were merged with the committed health.
        copy.settle_settings(&Scope::Cluster);
        copy.reconcile_outer_pools();
        copy
    }
}

impl State {
    /// Replaces the votes of all nodes with this node's, and recomputes the health.
    fn vote_alone(&mut self, facts: &Facts) {
        let (mut touched, mut addresses) = (BTreeSet::new(), Vec::new());
        for (Subject { endpoint, address }, OwnResult { failure, degraded, reason }) in
            &facts.results
        {
            let (up, reason, since_ms) = (failure.is_none(), reason.clone(), self.time_ms);
            if let Some(address) = *address {
                let known = self.health_of_address(endpoint, address);
                if known.is_none_or(|it| !it.is_unanimous(up, *degraded))
                    || self.excluded_addresses.contains_key(endpoint)
                {
                    addresses.push(AddressReport {
                        endpoint: endpoint.clone(),
                        address,
                        up,
                        reason,
                        degraded: *degraded,
                    });
                }
                continue;
            }
            let is_confirmed = match failure {
                Some(Failure::Timeout) => facts.connectivity == Connectivity::ReachesReference,
                other => matches!(other, Some(Failure::Refusal | Failure::ServerError)),
            };
            let vote =
                Vote { up, since_ms, reason, is_confirmed, is_old: false, degraded: *degraded };
            touched
                .extend(self.put_lone_vote(endpoint, facts.node, vote).then(|| endpoint.clone()));
        }
        self.recompute_health(&touched);
        for AddressReport { endpoint, address, .. } in &addresses {
            let host = Arc::make_mut(&mut self.address_health).get_mut(endpoint);
            if let Some(health) = host.and_then(|it| it.addresses.get_mut(address)) {
                health.votes.retain(|node, _| *node == facts.node);
            }
        }
        self.report_addresses(facts.node, &Vec::from_iter(&addresses));
        addresses.iter().for_each(|it| self.update_exclusions(&it.endpoint));
    }

    /// Makes `vote` the only vote on an endpoint, unless the votes already give the same result. Returns whether the
    /// health must be recomputed.
    fn put_lone_vote(&mut self, id: &EndpointId, node: u64, vote: Vote) -> bool {
        let verdict = |it: &Vote| (it.up, it.degraded, it.is_confirmed);
        let has_health = self.health.agreed.get(id).is_some_and(|it| it.up == vote.up);
        let is_same = |(voter, known): (u64, &Vote)| {
            verdict(known) == verdict(&vote)
                && ((voter == node && !known.is_old) || (has_health && vote.is_healthy()))
        };
        if is_nonempty_and_all(self.votes_and_abstentions(id).map(is_same)) {
            return !has_health && !self.held.contains_key(id);
        }
        Arc::make_mut(&mut self.health)
            .votes
            .insert(id.clone(), [(node, vote)].into_iter().collect());
        true
    }
}
