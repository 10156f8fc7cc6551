//! The first line of `status` while clients are away from their usual regions: where they go, and why.

use super::affected_names::{busiest_first, format_names};
use super::summary::{LISTED_REGIONS_MAX, SummaryInputs, set_by};
use crate::context::text::{first_and_more, format_list, format_span, linked_remark};
use crate::outcomes::conditions::outer_names;
use gslb_api::{HealthState, RegionStatus};
use gslb_data_path::compile::{Cause, Reason};
use gslb_data_path::outlook::{Moved, moved};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::webhooks::Cause as IncidentCause;
use gslb_state::{OverrideKind, StateSource};
use std::collections::BTreeSet;

impl SummaryInputs<'_> {
    pub(super) fn moved(&self) -> Option<String> {
        let mut moved = moved(&self.answers.state);
        if moved.is_empty() {
            return None;
        }
        let mut names: BTreeSet<&DnsName> =
            moved.iter().flat_map(|entry| &entry.names).copied().collect();
        let outer = outer_names(&self.answers.state, &self.answers.checks, &names);
        names.extend(&outer);
        let names = busiest_first(names, &self.answers.rates);

        // The sentence shows only the first name and the first regions, which must belong together.
        moved.sort_by_key(|entry| names.first().is_some_and(|name| !entry.names.contains(name)));
        let away: Vec<&RegionId> = moved.iter().map(|entry| entry.region).collect();
        let mut instead: Vec<&RegionId> = Vec::new();
        for region in moved.iter().flat_map(|entry| &entry.instead) {
            // List a region as a replacement only if it does not lose clients itself. A region can take over clients
            // for one name and lose clients for another.
            if !instead.contains(&region) && !away.contains(&region) {
                instead.push(region);
            }
        }

        let is_partial = moved.iter().all(|entry| self.keeps_some_clients(entry));
        let clients = if is_partial { "Some clients" } else { "Clients" };
        let names = format_names(&names);
        let reasons = self.reasons(&moved);
        if instead.is_empty() {
            return Some(format!("{clients} of {names} have left a region: {reasons}."));
        }

        let instead = format_list(&instead, "or", "regions");
        let away = format_list(&away, "and", "regions");
        Some(format!("{clients} of {names} get {instead} instead of {away}: {reasons}."))
    }

    /// Returns whether a region only sheds a part of its clients, because of its load or of failing requests.
    fn keeps_some_clients(&self, entry: &Moved<'_>) -> bool {
        let status = self.regions.iter().find(|status| status.id == entry.region.as_str());
        let sheds_load =
            status.and_then(|status| status.kept_per_mille).is_some_and(|kept| kept > 0);
        let sheds_errors = !entry.causes.is_empty()
            && entry.causes.iter().all(|cause| cause.reason == Reason::FailedRequests);
        sheds_load || sheds_errors
    }

    /// Lists the first reasons for the moves.
    fn reasons(&self, moved: &[Moved<'_>]) -> String {
        let mut causes: Vec<Cause<'_>> =
            moved.iter().flat_map(|entry| &entry.causes).copied().collect();
        // Failures are more urgent than planned work.
        causes.sort_unstable_by_key(|cause| (cause.reason == Reason::TakenOut, *cause));
        causes.dedup();

        let groups = causes.chunk_by(|a, b| (a.reason, a.region) == (b.reason, b.region));
        let mut reasons: Vec<String> =
            groups.filter_map(|group| self.describe(group)).take(LISTED_REGIONS_MAX).collect();
        reasons.dedup();
        reasons.join(", ")
    }

    /// Describes causes that have the same reason and region.
    fn describe(&self, causes: &[Cause<'_>]) -> Option<String> {
        let state = &*self.answers.state;
        let &Cause { reason, region, endpoint, .. } = causes.first()?;
        let (pool, _) = state.config.endpoint(endpoint)?;
        let pools: BTreeSet<&PoolId> = causes.iter().map(|cause| cause.pool).collect();
        // A failback switches all linked pools, so each of them must have recovered.
        let can_fail_back = || {
            state.linked_pools(&pool.id).pools.iter().all(|linked| {
                !state.awaits_failback(&linked.id, region)
                    || state.site(linked, region).is_eligible()
            })
        };

        Some(match reason {
            Reason::TakenOut => self.describe_override(causes)?,
            Reason::Failed => self.describe_failure(region, causes, &pools),
            Reason::AwaitsFailback if can_fail_back() => {
                // The finding has the command.
                let scope = match Vec::from_iter(pools).as_slice() {
                    [pool] => linked_remark(state, pool),
                    pools => format!(" in pools {}", format_list(pools, "and", "pools")),
                };
                format!("{region} has recovered and awaits failback{scope}")
            }
            Reason::AwaitsFailback if state.site(pool, region).has_lost_ipv4() => {
                format!("{region} has no IPv4 endpoint that is up")
            }
            Reason::AwaitsFailback => {
                format!("{region} has failed over and has not fully recovered")
            }
            Reason::ZeroWeight if let Some(set) = state.runtime_weight(&pool.id, region) => {
                let by = if set.actor.is_empty() { "" } else { &format!(" by {}", set.actor) };
                format!("the weight of {region} was set to 0 {}{by}", self.ago(set.at_ms))
            }
            _ => format!("{region} {}", causes.first()?.detailed(state)),
        })
    }

    /// Describes the override of the first cause, with the other pools or endpoints of the same change.
    fn describe_override(&self, causes: &[Cause<'_>]) -> Option<String> {
        let state = &*self.answers.state;
        let override_of = |cause: &Cause<'_>| {
            let (pool, endpoint) = state.config.endpoint(cause.endpoint)?;
            state.override_for(pool, endpoint)
        };
        let first = causes.first()?;
        let region = first.region;
        let (set, source) = override_of(first)?;

        let same = causes.iter().filter(|cause| {
            override_of(cause).is_some_and(|(other, _)| other.changed == set.changed)
        });
        let subject = match source {
            StateSource::RegionOverride | StateSource::SiteOverride => String::new(),
            StateSource::OwnOverride => {
                format!(" for endpoint {}", first_and_more(same.map(|cause| cause.endpoint)))
            }
            _ => {
                let pools: BTreeSet<&PoolId> = same.map(|cause| cause.pool).collect();
                format!(" for pool {}", first_and_more(pools))
            }
        };
        let kind = if set.kind == OverrideKind::Drain { "drained" } else { "forced down" };
        Some(format!("{region} was {kind}{subject} {}{}", self.ago(set.since_ms), set_by(set)))
    }

    fn describe_failure(
        &self,
        region: &RegionId,
        causes: &[Cause<'_>],
        pools: &BTreeSet<&PoolId>,
    ) -> String {
        let status = self.regions.iter().find(|status| status.id == region.as_str());
        let is_whole = status.map(RegionStatus::own_state) == Some(HealthState::Down);
        // The status of an app has only that app's pools, so it does not show whether the whole region is down.
        let is_exception = self.answers.app.is_some() || !is_whole;
        let site = IncidentCause::Site(region.clone());
        let incident = self.answers.incidents.iter().find(|incident| {
            incident.covers(&site)
                && incident.failures.iter().any(|failure| pools.contains(&failure.pool))
        });
        if is_exception && let Some(incident) = incident {
            return incident.title();
        }

        let committed =
            causes.iter().filter_map(|cause| self.answers.state.health.agreed.get(cause.endpoint));
        // The region has been down since the most recent failure of one of its endpoints.
        let failed_at = committed.filter(|health| !health.up).map(|health| health.since_ms).max();
        let extent = if is_whole { "" } else { " in some pools" };
        let mut down =
            self.down.iter().filter(|endpoint| endpoint.region == region.as_str()).peekable();
        let recovers = down.peek().is_some() && down.all(|endpoint| endpoint.recovering);
        match failed_at.map(|ms| format_span(self.now_ms.saturating_sub(ms) / 1_000)) {
            _ if recovers => format!("{region} has recovered and returns after its cooldown"),
            Some(span) => format!("{region} has been down{extent} for {span}"),
            None => format!("{region} is down{extent}"),
        }
    }
}
