//! Limits what a node may do with its own verdicts, and remembers the failovers that they cause.
//!
//! Observers derive their answers from the same verdicts, so a verdict that must have no effect is removed.

use super::outages::Outages;
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::OwnVerdicts;
use gslb_data_path::compile::subtract::{subtracted, without};
use gslb_model::{Pool, RegionId};
use gslb_state::{Feature, State, Subject};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::Instant;

/// Delay before an expiry counts, so that observers whose clocks are slightly behind agree.
const EXPIRY_MARGIN_MS: u64 = 1_000;

/// The facts about the cluster on which the effect of a node's own verdicts depends.
pub(crate) struct Isolation {
    /// The effective state, with emergency changes and remembered failovers.
    pub(super) state: Arc<State>,
    pub(super) now_ms: u64,
    /// Whether the quorum survives the loss of any site. A node without a quorum is then probably cut off from a
    /// majority that still serves the active region.
    pub(super) survives_site_loss: bool,
    /// Whether committed health still reaches the node, although its own reports may not reach the leader.
    pub(super) hears_leader: bool,
}

/// The cluster as [`super::own_probes::OwnProbes`] uses it.
pub(crate) trait Membership: Send + Sync {
    /// Returns the term of the current leader, or 0 during an election.
    fn term(&self) -> u64;
    fn isolation(&self) -> Isolation;
    /// Remembers `verdicts`, and the failovers that they cause.
    fn remember(&self, verdicts: &OwnVerdicts);
}

impl Membership for Cluster {
    fn term(&self) -> u64 {
        let status = self.status();
        status.leader.map_or(0, |_| status.term)
    }

    fn isolation(&self) -> Isolation {
        let state = self.effective_state();
        let voters =
            Vec::from_iter(self.status().members.iter().filter(|it| it.voter).map(|it| it.id));
        let now_ms = self.voters_ms().saturating_sub(EXPIRY_MARGIN_MS);
        Isolation {
            survives_site_loss: state.survives_site_loss(&voters),
            hears_leader: self.hears_leader(),
            state,
            now_ms,
        }
    }

    fn remember(&self, verdicts: &OwnVerdicts) {
        if !self.state().has(Feature::RememberedFailovers) {
            return;
        }
        self.remember_verdicts(verdicts);
        if !verdicts.is_empty() && !self.hears_leader() {
            let isolation = self.isolation();
            let after = isolation.served(verdicts).awaiting_with(verdicts);
            self.remember_failovers(&isolation.state.awaiting_failback, &after);
        }
    }
}

impl Isolation {
    fn served(&self, verdicts: &OwnVerdicts) -> Arc<State> {
        without(&self.state, &subtracted(&self.state, verdicts, self.now_ms))
    }

    /// Returns whether only committed health may switch a pool to another region.
    fn leaves_to_majority(&self, pool: &Pool) -> bool {
        let has_failed_over =
            || pool.endpoints.iter().any(|it| self.state.awaits_failback(&pool.id, &it.region));
        self.state.has_manual_failback(&pool.id)
            && (self.survives_site_loss || (self.hears_leader && !has_failed_over()))
    }

    /// Returns the endpoints that `verdicts` could return to the answers.
    pub(super) fn rescuable(&self, verdicts: &OwnVerdicts) -> impl Iterator<Item = Subject> {
        let pools = self.state.config.pools.values();
        pools
            .flat_map(|pool| self.state.rescuable(pool, verdicts, self.now_ms))
            .map(|it| Subject::from(&it.id))
    }

    /// Removes the verdicts that would return an endpoint too early, or switch a name with manual failback against a
    /// likely majority or while its active site has time to recover.
    pub(super) fn permitted(
        &self,
        mut verdicts: OwnVerdicts,
        may_rescue: bool,
        outages: &mut Outages,
    ) -> OwnVerdicts {
        let state = &*self.state;
        outages.update(state, &verdicts, Instant::now());
        if verdicts.is_empty() || !state.has(Feature::LocalRescue) {
            return verdicts;
        }
        let rescued = OwnVerdicts::from_iter(
            self.rescuable(&verdicts).filter(|_| may_rescue).map(|it| (it, true)),
        );
        for endpoint in state.config.pools.values().flat_map(|pool| state.split_by_service(pool).1)
        {
            let subject = Subject::from(&endpoint.id);
            if verdicts.get(&subject) == Some(&true) && !rescued.contains_key(&subject) {
                verdicts.remove(&subject);
            }
        }
        let served = self.served(&verdicts);
        let mut switching = BTreeSet::new();
        for pool in state.config.pools.values().filter(|pool| self.leaves_to_majority(pool)) {
            let mut regions = pool.regions();
            let serves = |state: &State, id| {
                state.can_be_active(pool, id) && !state.is_held_back(&pool.id, id)
            };
            regions.retain(|id| serves(state, *id) != serves(&served, *id));
            let here = pool.endpoints.iter().filter(|it| regions.contains(&it.region));
            switching.extend(here.map(|it| &it.id));
        }
        let awaiting = LazyCell::new(|| served.awaiting_with(&verdicts));
        for pool in outages.pools().filter_map(|id| state.config.pools.get(id)) {
            let fails_over = |id: &RegionId| {
                awaiting.contains_key(&(pool.id.clone(), id.clone()))
                    && !state.awaits_failback(&pool.id, id)
            };
            switching
                .extend(pool.endpoints.iter().filter(|it| fails_over(&it.region)).map(|it| &it.id));
        }
        drop(awaiting);
        verdicts.retain(|subject, _| !switching.contains(&subject.endpoint));
        verdicts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_state::Generation;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn own_ipv4_verdict_does_not_switch_a_site_against_the_majority() {
        let mut file = TrafficFile::default();
        file.zone("a.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53");
        file.region("fra");
        file.region("iad");
        file.monitor("m", "push");
        file.pool("web").monitor("m");
        file.endpoint("f4", "fra").address("192.0.2.1");
        file.endpoint("f6", "fra").address("2001:db8::1");
        file.endpoint("i4", "iad").address("192.0.2.2");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
        file.name("www.a.example", "web").policy("order");
        let config = parse_config(&file.finish());
        let state = Arc::new(State { config, generation: Generation::NEWEST, ..State::default() });
        for (failed, survives_site_loss, applies) in
            [("f4", true, false), ("f6", true, true), ("f4", false, true)]
        {
            let subject = |id: &str| Subject { endpoint: id.parse().unwrap(), address: None };
            let own = ["f4", "f6", "i4"].map(|id| (subject(id), id != failed)).into();
            let state = Arc::clone(&state);
            let node = Isolation { state, now_ms: 0, survives_site_loss, hears_leader: false };
            let permitted = node.permitted(own, false, &mut Outages::default());
            assert_eq!(permitted.contains_key(&subject(failed)), applies, "{failed}");
        }
    }
}
