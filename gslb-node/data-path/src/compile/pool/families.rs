//! The health of a pool's regions for each address family.

use super::degraded::group_avoidance;
use super::pool_view::{Kind, PoolView};
use crate::steer::{
    Avoidance, Avoided, Ipv4Lead, RegionSet, RegionStatus, Serving, Standing, Standings,
    family_tiers,
};
use gslb_model::Policy;
use gslb_state::EndpointState;

impl PoolView {
    /// Returns the regions that serve A queries, and those that serve AAAA queries. An entry is `None` if the choice of
    /// regions need not be restricted for the family.
    pub fn servings(&self, policy: Option<&Policy>) -> [Option<Serving>; 2] {
        let [(v4, restricts_v4), (mut v6, mut restricts_v6)] =
            [Kind::V4, Kind::V6].map(|kind| self.family(kind));
        if self.denies_failed_ipv6 && !v4.healthy.is_empty() && !v6.present.is_empty() {
            let together = policy.filter(|policy| policy.keeps_families_together());
            restricts_v6 |= restricts_v4 && together.is_some();
            v6.lead = restricts_v6.then(|| {
                Box::new(Ipv4Lead {
                    healthy: v4.healthy,
                    present: v4.present,
                    avoided: v4.avoided,
                    full: RegionSet::filter(&self.status, |it| it.takes_all() && it.weight > 0),
                    tiers: together.map(|policy| family_tiers(policy, &self.regions)),
                })
            });
        }
        [restricts_v4.then_some(v4), restricts_v6.then_some(v6)]
    }

    /// Like `servings`, but for one family and regardless of the other.
    pub fn serving(&self, kind: Kind) -> Option<Serving> {
        let (serving, is_restricted) = self.family(kind);
        is_restricted.then_some(serving)
    }

    /// Returns the regions that serve one address family, and whether that set differs from the regions that are up.
    fn family(&self, kind: Kind) -> (Serving, bool) {
        let best = (0..self.regions.len()).map(|region| self.best_state(region, kind));
        let regions: Vec<(&RegionStatus, Option<EndpointState>)> =
            self.status.iter().zip(best).collect();
        let is_servable =
            |best: Option<EndpointState>| best.is_some_and(|best| best <= EndpointState::Sick);
        let agrees = |(region, best): &(&RegionStatus, Option<EndpointState>)| match region.up {
            true => *best == Some(EndpointState::Up),
            false => best.is_some() && region.servable == is_servable(*best),
        };
        let avoided = Avoided::new(self.status.iter().enumerate().map(|(at, region)| {
            let of_kind = self.endpoints_in(at).filter(|(e, _)| kind.matches(&e.target));
            let in_family = group_avoidance(&self.avoided, of_kind, 1);
            if region.up { region.avoidance.max(in_family) } else { Avoidance::None }
        }));
        let is_same = regions.iter().all(agrees) && avoided == Avoided::from_status(&self.status);
        let down_status = regions.iter().map(|(region, best)| RegionStatus {
            up: false,
            servable: is_servable(*best),
            ..**region
        });
        let serving = Serving {
            healthy: RegionSet::filter(&regions, |(region, best)| {
                region.up && *best == Some(EndpointState::Up)
            }),
            up: RegionSet::filter(&regions, |(region, best)| region.up && best.is_some()),
            present: RegionSet::filter(&regions, |(_, best)| best.is_some()),
            down_status: down_status.collect(),
            avoided,
            lead: None,
        };
        let is_restricted = !is_same && !serving.present.is_empty();
        (serving, is_restricted)
    }

    fn best_state(&self, region: usize, kind: Kind) -> Option<EndpointState> {
        let of_kind = self.endpoints_in(region).filter(|(e, _)| kind.matches(&e.target));
        of_kind.map(|(_, state)| state).min()
    }

    pub(in crate::compile) fn has_healthy(&self, region: usize, kind: Kind) -> bool {
        self.best_state(region, kind) == Some(EndpointState::Up)
    }

    /// Returns the standing of each region, by which the pool competes with the other pools of a name.
    pub fn standings(&self) -> Standings {
        let has_cnames = !self.is_resolved && self.pool.families(None).alias;
        Standings::new([Kind::V4, Kind::V6].map(|kind| {
            let kind = if has_cnames { Kind::Alias } else { kind };
            let standing = |(at, region): (usize, &RegionStatus)| match self.best_state(at, kind) {
                Some(EndpointState::Up) if region.up => match region.avoidance {
                    _ if region.dial.millionths() == 0 => Standing::TurnedOff,
                    Avoidance::Full => Standing::Degraded,
                    // A region on trial needs requests to show its recovery.
                    Avoidance::None | Avoidance::Trial => Standing::Healthy,
                },
                Some(EndpointState::Up | EndpointState::Sick) => Standing::Failing,
                Some(EndpointState::Drained | EndpointState::ForcedDown) => Standing::Out,
                None => Standing::Absent,
            };
            self.status.iter().enumerate().map(standing).collect()
        }))
    }
}
