//! The effect of degraded endpoints on the answers of a pool.
//!
//! A region with `min_healthy` healthy endpoints serves only those. Any other region serves all endpoints that are up,
//! and the steering code avoids the whole region.

use super::pool_view::{Kind, PoolView};
use crate::steer::blend::WHOLE;
use crate::steer::{Avoidance, Basis, TRIAL_PER_MILLE};
use gslb_model::Endpoint;
use gslb_state::{AvoidedEndpoints, Degradation, EndpointState};

fn avoidance(avoided: &AvoidedEndpoints, endpoint: &Endpoint) -> Avoidance {
    match avoided.get(&endpoint.id) {
        None => Avoidance::None,
        Some(Degradation::RequestErrors) => Avoidance::Trial,
        Some(_) => Avoidance::Full,
    }
}

/// Returns the avoidance of a group of endpoints that needs `needs` of them to serve clients.
pub(super) fn group_avoidance<'p>(
    avoided: &AvoidedEndpoints,
    endpoints: impl Iterator<Item = (&'p Endpoint, EndpointState)>,
    needs: usize,
) -> Avoidance {
    if avoided.is_empty() {
        return Avoidance::None;
    }
    let up = endpoints.filter(|(_, state)| *state == EndpointState::Up);
    let mut levels = Vec::from_iter(up.map(|(endpoint, _)| avoidance(avoided, endpoint)));
    levels.sort_unstable();
    levels.get(needs.saturating_sub(1)).copied().unwrap_or_default()
}

impl PoolView {
    /// Removes the degraded endpoints from `served`, if the region can do without them.
    pub(super) fn drop_degraded(&self, region: usize, served: &mut Vec<&Endpoint>) {
        let is_healthy = |endpoint: &&Endpoint| !self.avoided.contains_key(&endpoint.id);
        if !self.avoided.is_empty() && self.is_healthy(region) && served.iter().any(is_healthy) {
            served.retain(is_healthy);
        }
    }

    fn is_healthy(&self, region: usize) -> bool {
        self.status.get(region).is_some_and(|it| it.up && it.avoidance == Avoidance::None)
    }

    /// Returns the endpoints of one kind that get only the region's `trial_share`.
    pub fn trial_endpoints(&self, region: usize, basis: Basis, kind: Kind) -> Vec<&Endpoint> {
        let mut found = Vec::from_iter(self.on_trial(region).filter(|it| kind.matches(&it.target)));
        if !found.is_empty() {
            let served = self.served_endpoints(region, basis, kind);
            found.retain(|endpoint| !served.is_empty() && !served.contains(endpoint));
        }
        found
    }

    /// Returns the served endpoints of one kind, followed by those on trial.
    pub(crate) fn possible_endpoints(
        &self,
        region: usize,
        basis: Basis,
        kind: Kind,
    ) -> Vec<&Endpoint> {
        [self.served_endpoints(region, basis, kind), self.trial_endpoints(region, basis, kind)]
            .concat()
    }

    /// Returns the share of the answers from these regions that contain only the endpoints on trial.
    pub(crate) fn trial_share(&self, regions: &[usize]) -> f64 {
        let on_trial = regions.iter().flat_map(|region| self.on_trial(*region)).count();
        if on_trial == 0 {
            return 0.0;
        }
        let all = regions.iter().flat_map(|region| self.endpoints_in(*region));
        let up = all.filter(|(_, state)| *state == EndpointState::Up).count();
        f64::from(TRIAL_PER_MILLE) / f64::from(WHOLE) * on_trial as f64 / up as f64
    }

    fn on_trial(&self, region: usize) -> impl Iterator<Item = &Endpoint> {
        let applies = !self.avoided.is_empty() && self.is_healthy(region);
        let here = applies.then(|| self.endpoints_in(region)).into_iter().flatten();
        let up = here.filter(|(_, state)| *state == EndpointState::Up).map(|(it, _)| it);
        up.filter(|it| it.weight > 0 && avoidance(&self.avoided, it) == Avoidance::Trial)
    }
}
