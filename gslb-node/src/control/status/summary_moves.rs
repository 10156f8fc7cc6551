//! The first line of `status` while clients are away from their usual regions: where they go, and why.

use super::affected_names::{busiest_first, format_names};
use super::summary::{LISTED_REGIONS_MAX, SummaryInputs, set_by};
use crate::context::text::{awaits_failback, format_list, format_span};
use crate::incidents::conditions::with_only;
use gslb_api::{HealthState, RegionStatus};
use gslb_data_path::outlook::moved;
use gslb_model::{DnsName, Pool, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{Degradation, OverrideKind, OverrideTarget, State};
use std::collections::{BTreeMap, BTreeSet};

/// The reason why a pool passes over a region, the most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MoveCause<'s> {
    Out,
    Degraded(Degradation),
    NoIpv4,
    AwaitsFailback,
    Capacity,
    ZeroWeight { at_ms: u64, actor: &'s str },
}

impl<'s> MoveCause<'s> {
    fn of(state: &'s State, pool: &Pool, region: &RegionId) -> Option<Self> {
        let here = pool.endpoints.iter().filter(|it| it.region == *region);
        let degraded = here.filter_map(|it| Some(state.degraded(pool, it)?.cause)).max();
        let weights =
            [Some(pool.id.clone()), None].map(|pool| state.weights.get(&(pool, region.clone())));
        let summary = state.region_in(pool, region);
        Some(match () {
            () if !summary.is_up() => Self::Out,
            () if summary.awaits_failback && state.has_recovered(pool, region) => {
                Self::AwaitsFailback
            }
            () if summary.awaits_failback => Self::NoIpv4,
            () if let Some(set) = weights.into_iter().flatten().find(|it| it.weight == 0) => {
                Self::ZeroWeight { at_ms: set.at_ms, actor: &set.actor }
            }
            () if let Some(cause) = degraded => Self::Degraded(cause),
            () if state.load_shedding.contains_key(region) => Self::Capacity,
            () => return None,
        })
    }
}

impl SummaryInputs<'_> {
    pub(super) fn moved(&self) -> Option<String> {
        let moved = moved(&self.answers.state);
        let names: BTreeSet<&DnsName> =
            moved.iter().flat_map(|entry| &entry.names).copied().collect();
        let names = format_names(&busiest_first(names, &self.answers.rates));
        let away: Vec<&RegionId> = moved.iter().map(|entry| entry.region).collect();
        let mut instead: Vec<&RegionId> = Vec::new();
        for region in moved.iter().flat_map(|entry| &entry.instead) {
            // List a region as a replacement only if it does not lose clients itself. A region can take over clients
            // for one name and lose clients for another.
            if !instead.contains(&region) && !away.contains(&region) {
                instead.push(region);
            }
        }
        let gets = match instead.as_slice() {
            [] => "fewer regions".to_owned(),
            some => format_list(some, "or", "regions"),
        };
        let mut reasons: Vec<String> = moved
            .iter()
            .take(LISTED_REGIONS_MAX)
            .map(|it| self.move_reason(it.region, &it.names))
            .collect();
        reasons.dedup();
        let keeps_some = |id: &&RegionId| {
            let region = self.regions.iter().find(|region| region.id == id.as_str());
            region.and_then(|region| region.kept_per_mille).is_some_and(|kept| kept > 0)
        };
        let clients = if away.iter().all(keeps_some) { "Some clients" } else { "Clients" };
        (!moved.is_empty()).then(|| {
            format!(
                "{clients} of {names} get {gets} instead of {}: {}.",
                format_list(&away, "and", "regions"),
                reasons.join(", ")
            )
        })
    }

    /// Describes why a region does not get its usual clients of `names`. Only the pools of these names count.
    fn move_reason(&self, region: &RegionId, names: &[&DnsName]) -> String {
        let state = &*self.answers.state;
        let status = self.regions.iter().find(|status| status.id == region.as_str());
        let health_state = status.map(RegionStatus::own_state).unwrap_or_default();
        match (health_state, state.overrides.get(&OverrideTarget::Region(region.clone()))) {
            (_, Some(set)) if set.kind != OverrideKind::ForceUp => {
                let drained = set.kind == OverrideKind::Drain;
                let kind = if drained { "drained" } else { "forced down" };
                let (ago, by) = (self.ago(set.since_ms), set_by(set));
                format!("{region} was {kind} {ago}{by}")
            }
            (HealthState::Drained | HealthState::ForcedDown, _) => {
                format!("{region} is {health_state} by an operator")
            }
            (HealthState::Drill, _) => format!("{region} is out of service for a drill"),
            _ => {
                let config = with_only(state, names.iter().copied()).config;
                let mut causes = BTreeMap::<_, Vec<&Pool>>::new();
                for pool in config.pools.values().filter(|it| it.regions().contains(&region)) {
                    if let Some(cause) = MoveCause::of(state, pool, region) {
                        causes.entry(cause).or_default().push(pool);
                    }
                }
                let texts = causes
                    .iter()
                    .take(2)
                    .map(|(cause, pools)| self.describe_cause(*cause, region, status, pools));
                texts
                    .reduce(|first, second| format!("{first}; in other pools, {second}"))
                    .unwrap_or_else(|| format!("{region} is ramping up or down"))
            }
        }
    }

    fn describe_cause(
        &self,
        cause: MoveCause<'_>,
        region: &RegionId,
        status: Option<&RegionStatus>,
        pools: &[&Pool],
    ) -> String {
        match cause {
            MoveCause::Out => status
                .and_then(|status| self.exception_in(status, region, pools))
                .unwrap_or_else(|| self.describe_failure(region, status, pools)),
            MoveCause::Degraded(cause) => format!("{region} is degraded ({cause})"),
            MoveCause::NoIpv4 => format!("{region} has no IPv4 endpoint that is up"),
            MoveCause::AwaitsFailback => format!(
                "{region} has recovered and {}",
                awaits_failback(region, pools.iter().map(|it| it.id.as_str()))
            ),
            MoveCause::Capacity => format!("{region} is at its capacity or limits"),
            MoveCause::ZeroWeight { at_ms, actor } => {
                let by = if actor.is_empty() { "" } else { &format!(" by {actor}") };
                format!("the weight of {region} was set to 0 {}{by}", self.ago(at_ms))
            }
        }
    }

    fn describe_failure(
        &self,
        region: &RegionId,
        status: Option<&RegionStatus>,
        pools: &[&Pool],
    ) -> String {
        let endpoints = pools.iter().flat_map(|it| &it.endpoints).filter(|it| it.region == *region);
        let committed = endpoints.filter_map(|it| self.answers.state.health.agreed.get(&it.id));
        // The region has been down since the most recent failure of one of its endpoints.
        let failed_at = committed.filter(|health| !health.up).map(|health| health.since_ms).max();
        let is_whole = status.map(RegionStatus::own_state) == Some(HealthState::Down);
        let extent = if is_whole { "" } else { " in some pools" };
        let mut down =
            self.down.iter().filter(|endpoint| endpoint.region == region.as_str()).peekable();
        let recovers = down.peek().is_some() && down.all(|endpoint| endpoint.recovering);
        match failed_at.map(|ms| format_span(self.now_ms.saturating_sub(ms) / 1_000)) {
            _ if recovers => format!("{region} has recovered and returns after its cooldown"),
            Some(span) => format!("{region} has been down{extent} for {span}"),
            None => self
                .describe_drain(region, pools)
                .unwrap_or_else(|| format!("{region} is down{extent}")),
        }
    }

    /// Describes the application that fails or is drained in a region that is up for the others.
    fn exception_in(
        &self,
        status: &RegionStatus,
        region: &RegionId,
        pools: &[&Pool],
    ) -> Option<String> {
        let site = Cause::Site(region.clone());
        // The status of an app has only that app's pools, so it does not show whether the whole region is down.
        let is_app_down = self.answers.app.is_some() && status.state == HealthState::Down;
        if !is_app_down && status.site_state != Some(HealthState::Up) {
            return None;
        }
        if let Some(incident) = self
            .answers
            .incidents
            .iter()
            .find(|it| it.covers(&site) && pools.iter().any(|pool| it.has_pool(&pool.id)))
        {
            return Some(incident.title());
        }
        self.describe_drain(region, pools)
            .or(pools.first().map(|it| format!("pool {} is out of service in {region}", it.id)))
    }

    fn describe_drain(&self, region: &RegionId, pools: &[&Pool]) -> Option<String> {
        let pool = pools.first()?;
        let mut endpoints = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
        let (set, _) =
            endpoints.find_map(|endpoint| self.answers.state.override_for(pool, endpoint))?;
        Some(format!(
            "pool {} was taken out of {region} {}{}",
            pool.id,
            self.ago(set.since_ms),
            set_by(set)
        ))
    }
}
