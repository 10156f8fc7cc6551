//! The first line of `status` while clients are away from their usual regions: where they go, and why.

use super::affected_names::{busiest_first, format_names};
use super::summary::{LISTED_REGIONS_MAX, SummaryInputs, set_by};
use crate::context::text::{format_list, format_span};
use crate::health::degraded;
use gslb_api::{HealthState, RegionStatus};
use gslb_data_path::outlook::moved;
use gslb_model::{DnsName, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{OverrideKind, OverrideTarget};
use std::collections::BTreeSet;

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
        let mut reasons: Vec<String> =
            away.iter().take(LISTED_REGIONS_MAX).map(|region| self.move_reason(region)).collect();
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

    /// Describes why a region does not get its usual clients.
    fn move_reason(&self, region: &RegionId) -> String {
        let state = &*self.answers.state;
        let since = |ms: u64| format_span(self.now_ms.saturating_sub(ms) / 1_000);
        let status = self.regions.iter().find(|status| status.id == region.as_str());
        let health_state = status.map(RegionStatus::own_state).unwrap_or_default();
        let region_override = state.overrides.get(&OverrideTarget::Region(region.clone()));
        match (health_state, region_override) {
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
            _ if let Some(reason) = status.and_then(|status| self.exception_in(status, region)) => {
                reason
            }
            (HealthState::Down | HealthState::Partial, _) => {
                let endpoints =
                    state.config.endpoints().filter(|(_, endpoint)| endpoint.region == *region);
                let committed =
                    endpoints.filter_map(|(_, endpoint)| state.health.agreed.get(&endpoint.id));
                // The region has been down since the most recent failure of one of its endpoints.
                let failed_at =
                    committed.filter(|health| !health.up).map(|health| health.since_ms).max();
                let pools =
                    if health_state == HealthState::Partial { " in some pools" } else { "" };
                let mut down = self
                    .down
                    .iter()
                    .filter(|endpoint| endpoint.region == region.as_str())
                    .peekable();
                let recovers = down.peek().is_some() && down.all(|endpoint| endpoint.recovering);
                match failed_at {
                    _ if recovers => {
                        format!("{region} has recovered and returns after its cooldown")
                    }
                    Some(at) => format!("{region} has been down{pools} for {}", since(at)),
                    None => format!("{region} is down{pools}"),
                }
            }
            _ if state.awaiting_failback.keys().any(|(_, awaiting)| awaiting == region) => {
                let awaiting = state.awaiting_failback.keys().filter(|(_, it)| it == region);
                let mut pools = awaiting.filter_map(|(pool, _)| state.config.pools.get(pool));
                match pools.all(|pool| state.has_recovered(pool, region)) {
                    true => {
                        format!("{region} has recovered and awaits failback (gslbctl failback)")
                    }
                    false => format!("{region} has no IPv4 endpoint that is up"),
                }
            }
            _ if let Some(cause) = degraded::cause_in(state, region) => {
                format!("{region} is degraded ({cause})")
            }
            _ if state.load_shedding.contains_key(region) => {
                format!("{region} is at its capacity or limits")
            }
            _ => match state.weights.regions.get(region).filter(|set| set.weight == 0) {
                Some(set) => {
                    let by = if set.actor.is_empty() { "" } else { &format!(" by {}", set.actor) };
                    format!("the weight of {region} was set to 0 {}{by}", self.ago(set.at_ms))
                }
                None => format!("{region} is ramping up or down"),
            },
        }
    }

    /// Describes the application that fails or is drained in a region that is up for the others.
    fn exception_in(&self, status: &RegionStatus, region: &RegionId) -> Option<String> {
        let site = Cause::Site(region.clone());
        // The status of an app has only that app's pools, so it does not show whether the whole region is down.
        let is_app_down = self.answers.app.is_some() && status.state == HealthState::Down;
        if !is_app_down && status.site_state != Some(HealthState::Up) {
            return None;
        }
        if let Some(incident) =
            self.answers.incidents.iter().find(|incident| incident.covers(&site))
        {
            return Some(incident.title());
        }
        let state = &*self.answers.state;
        let pool =
            state.config.pools.get(status.pools.iter().find(|pool| !pool.is_up)?.pool.as_str())?;
        let mut endpoints = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
        let how = match endpoints.find_map(|endpoint| state.override_for(pool, endpoint)) {
            Some((set, _)) => {
                format!("was taken out of {region} {}{}", self.ago(set.since_ms), set_by(set))
            }
            None => format!("is out of service in {region}"),
        };
        Some(format!("pool {} {how}", pool.id))
    }
}
