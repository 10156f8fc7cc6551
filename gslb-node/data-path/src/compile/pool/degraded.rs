//! The effect of degraded endpoints on the answers of a pool.
//!
//! A region with `min_healthy` healthy endpoints serves only those. Any other region serves all endpoints that are up,
//! and the steering code avoids the whole region.

use super::pool_view::{Kind, PoolView};
use super::rulings::Rulings;
use crate::steer::blend::WHOLE;
use crate::steer::{Avoidance, Basis, TRIAL_PER_MILLE};
use gslb_model::Endpoint;
use gslb_state::EndpointState;

/// Returns the avoidance of a group of endpoints that needs `needs` of them to serve clients, and whether the group is a
/// refuge.
pub(super) fn group_avoidance<'p>(
    rulings: &Rulings,
    endpoints: impl Iterator<Item = (&'p Endpoint, EndpointState)>,
    needs: usize,
) -> (Avoidance, bool) {
    if rulings.0.is_empty() {
        return (Avoidance::None, true);
    }
    let up =
        endpoints.filter(|(_, state)| *state == EndpointState::Up).map(|(it, _)| rulings.grade(it));
    let counted = up.filter(|it| it.is_refuge || it.avoidance != Avoidance::None);
    let mut levels = Vec::from_iter(counted.map(|it| it.avoidance));
    levels.sort_unstable();
    // An avoided group serves all its endpoints, so it gets a trial only if all degraded ones need one.
    let level =
        levels.get(needs.saturating_sub(1)).filter(|it| **it == Avoidance::None).or(levels.last());
    (level.copied().unwrap_or_default(), level.is_some())
}

impl PoolView {
    /// Removes the degraded endpoints from `served`, if the region can do without them.
    pub(super) fn drop_degraded(&self, region: usize, served: &mut Vec<&Endpoint>) {
        let is_refuge = |endpoint: &&Endpoint| self.rulings.grade(endpoint).is_refuge;
        if self.is_healthy(region) && served.iter().any(is_refuge) {
            served.retain(|it| !self.avoids(it));
        }
    }

    /// Returns whether the name avoids a degraded endpoint where it can.
    pub fn avoids(&self, endpoint: &Endpoint) -> bool {
        self.rulings.grade(endpoint).avoidance != Avoidance::None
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
        let applies = !self.rulings.0.is_empty() && self.is_healthy(region);
        let here = applies.then(|| self.endpoints_in(region)).into_iter().flatten();
        let up = here.filter(|(_, state)| *state == EndpointState::Up).map(|(it, _)| it);
        up.filter(|it| it.weight > 0 && self.rulings.grade(it).avoidance == Avoidance::Trial)
    }
}
