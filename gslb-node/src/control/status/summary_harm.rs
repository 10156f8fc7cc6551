//! The first line of `status` while clients are harmed. `outcomes` decides which names are harmed, and this module only
//! explains why.

use super::affected_names::{busiest_first, format_leading};
use super::clients::CurrentAnswers;
use super::summary::{LISTED_REGIONS_MAX, SummaryInputs, set_by};
use crate::control::warnings::fences;
use crate::outcomes::conditions::with_only;
use gslb_api::{HealthState, OutcomeCause, percent};
use gslb_data_path::outlook::shortage::{
    AllDownNames, FencedClients, all_down_names, fenced_clients,
};
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId};
use gslb_state::{OverrideKind, StateSource};
use std::collections::{BTreeMap, BTreeSet};

/// Why steering does not avoid the harm to a name. The first one that applies counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Explanation {
    AllDown,
    /// A fence restricts some clients to regions that are not up.
    Fenced,
    /// The mass-failure brake keeps failing endpoints in the answers.
    Frozen,
    /// Failing endpoints stay in the answers for another reason, such as an override.
    Kept,
    /// Only the incident has a cause, as for failing requests.
    Incident,
}

impl SummaryInputs<'_> {
    /// Describes the harm of the busiest harmed name, and counts the names that are harmed in other ways.
    pub(super) fn harm(&self) -> Option<String> {
        let CurrentAnswers { state, outcomes, rates, .. } = self.answers;
        if outcomes.harmed().next().is_none() {
            return self.servfail.summary();
        }
        let all_down = all_down_names(state);
        let fenced = fenced_clients(state);
        let explanations = self.explain_harm(&all_down, &fenced);

        // Without an outage to explain them, the counted SERVFAIL responses matter most.
        if let Some(servfail) = self.servfail.summary()
            && !explanations.values().any(|explanation| *explanation == Explanation::AllDown)
        {
            return Some(servfail);
        }

        let mut harmed: Vec<&DnsName> = explanations.keys().copied().collect();
        harmed.sort_by_key(|name| explanations.get(*name));
        let mut names = busiest_first(harmed, rates);
        let first = *names.first()?;
        let explanation = *explanations.get(first)?;
        let cause = outcomes.of(first).cause;
        names.retain(|name| {
            explanations.get(*name) == Some(&explanation)
                && (explanation != Explanation::Incident || outcomes.of(name).cause == cause)
        });

        let listed = format_leading(&names);
        let sentence = match explanation {
            Explanation::AllDown => self.describe_all_down(&all_down, &listed),
            Explanation::Fenced => format!("Fenced {}.", fences::describe(&fenced, &listed)),
            Explanation::Frozen => self.describe_frozen(&listed),
            Explanation::Kept => self.describe_kept(first, &names),
            Explanation::Incident if self.errors_have_stopped(&names) => {
                let share = percent(outcomes.of(first).percent);
                format!(
                    "For {listed}, the errors have stopped. Until just now, {share} of the requests failed."
                )
            }
            Explanation::Incident => {
                let cause = self.cause_of(first).map(|cause| format!(": {cause}"));
                let effect = outcomes.of(first).describe()?;
                format!("For {listed}, {effect}{}.", cause.unwrap_or_default())
            }
        };
        Some(match explanations.len().saturating_sub(names.len()) {
            0 => sentence,
            1 => format!("{sentence} 1 other name is affected too (gslbctl names)."),
            count => format!("{sentence} {count} other names are affected too (gslbctl names)."),
        })
    }

    /// Returns whether `names` are harmed only because their last errors are less than 30 s old.
    fn errors_have_stopped(&self, names: &[&DnsName]) -> bool {
        let mut outcomes = names.iter().map(|name| self.answers.outcomes.of(name));
        outcomes.all(|outcome| {
            outcome.cause == Some(OutcomeCause::FailingRequests) && !outcome.requests_fail
        })
    }

    /// Returns the explanation for each harmed name.
    fn explain_harm(
        &self,
        all_down: &[AllDownNames<'_>],
        fenced: &[FencedClients<'_>],
    ) -> BTreeMap<&DnsName, Explanation> {
        let CurrentAnswers { state, outcomes, failing, .. } = self.answers;
        let all_down: BTreeSet<&DnsName> =
            all_down.iter().flat_map(|group| &group.names).map(|name| &name.name).collect();
        let fenced: BTreeSet<&DnsName> =
            fenced.iter().flat_map(|clients| &clients.names).map(|name| &name.name).collect();

        let mut by_pool: BTreeMap<&PoolId, Explanation> = BTreeMap::new();
        for pool in state.config.pools.values() {
            if state.held_by_brake(&pool.id).iter().any(|id| failing.contains(*id)) {
                by_pool.insert(&pool.id, Explanation::Frozen);
            } else if pool.endpoints.iter().any(|endpoint| failing.contains(&endpoint.id)) {
                by_pool.insert(&pool.id, Explanation::Kept);
            }
        }

        let mut explanations = BTreeMap::new();
        for (name, outcome) in outcomes.harmed() {
            let Some(steered) = state.config.names.get(name) else { continue };
            let explanation = if all_down.contains(name) {
                Explanation::AllDown
            } else if fenced.contains(name) {
                Explanation::Fenced
            } else if outcome.cause == Some(OutcomeCause::FailingEndpoints) {
                let of_pools = steered.pool_ids().filter_map(|id| by_pool.get(id).copied());
                of_pools.min().unwrap_or(Explanation::Incident)
            } else {
                Explanation::Incident
            };
            explanations.insert(name, explanation);
        }
        explanations
    }

    /// Returns the title of the incident that harms a name, or else the address family that the name has lost.
    fn cause_of(&self, name: &DnsName) -> Option<String> {
        if let Some(incident) = self.answers.incidents.iter().find(|incident| incident.harms(name))
        {
            return Some(incident.title());
        }
        let family = self.answers.outcomes.of(name).lost_family?;
        Some(format!("the answers have no working {} address", family.label()))
    }

    fn describe_all_down(&self, groups: &[AllDownNames<'_>], listed: &str) -> String {
        let CurrentAnswers { state, outcomes, .. } = self.answers;
        let mut effects: BTreeSet<&str> = BTreeSet::new();
        let mut affected: BTreeSet<&str> = BTreeSet::new();
        for group in groups {
            if group.names.iter().any(|name| outcomes.of(&name.name).is_harmed())
                && let Some(pool) = state.config.pools.get(group.pool)
            {
                effects.insert(group.effect);
                affected.extend(pool.regions().into_iter().map(RegionId::as_str));
            }
        }
        let effects: Vec<&str> = effects.into_iter().collect();
        let effects = effects.join("; ");

        // Name only the regions that an operator or a drill took out of service. The other affected regions need no
        // mention, because failed health checks are the obvious cause.
        let mut taken_out = Vec::new();
        for region in self.regions.iter().filter(|region| affected.contains(region.id.as_str())) {
            match region.state {
                HealthState::Drill => taken_out.push(format!("{} is in a drill", region.id)),
                HealthState::Drained | HealthState::ForcedDown => {
                    taken_out.push(format!("{} is {}", region.id, region.state));
                }
                _ => {}
            }
        }
        taken_out.truncate(LISTED_REGIONS_MAX);

        if taken_out.is_empty() {
            format!("No region is up for {listed}: {effects}.")
        } else {
            format!("No region is up for {listed} ({}): {effects}.", taken_out.join(", "))
        }
    }

    fn describe_frozen(&self, listed: &str) -> String {
        let effect = format!("Clients of {listed} may be sent to failed endpoints");
        let mut frozen = self.answers.state.brakes.pools.keys();
        if frozen.any(|pool| self.suspects.of_pool(pool).is_some()) {
            // The next sentence names the change that is the likely cause.
            return format!("{effect}.");
        }
        format!("{effect}: so many failed at once that the health checks may be wrong.")
    }

    /// Describes the failing endpoints in the answers of `names`, with the cause for the `first` of them.
    fn describe_kept(&self, first: &DnsName, names: &[&DnsName]) -> String {
        let outcomes = &self.answers.outcomes;
        let share = percent(outcomes.of(first).percent);
        let is_common = names.iter().all(|name| percent(outcomes.of(name).percent) == share);
        let clients = if is_common && outcomes.of(first).percent > 0.0 {
            format!("{share} of the clients")
        } else {
            "Some clients".to_owned()
        };

        let listed = format_leading(names);
        let cause = self.forced_endpoint(first).or_else(|| self.cause_of(first));
        let cause = cause.as_deref().unwrap_or("they stay in the answers");
        format!("{clients} of {listed} get endpoints that fail their health checks: {cause}.")
    }

    /// Describes an override that keeps a failing endpoint in the answers of a name, or of its nested names.
    fn forced_endpoint(&self, name: &DnsName) -> Option<String> {
        let used = with_only(&self.answers.state, [name]);
        for pool in used.config.pools.values() {
            for endpoint in &pool.endpoints {
                if self.answers.failing.contains(&endpoint.id)
                    && let Some(description) = self.describe_force(pool, endpoint)
                {
                    return Some(description);
                }
            }
        }
        None
    }

    fn describe_force(&self, pool: &Pool, endpoint: &Endpoint) -> Option<String> {
        let (set, source) = self.answers.state.override_for(pool, endpoint)?;
        if set.kind != OverrideKind::ForceUp {
            return None;
        }

        let target = match source {
            StateSource::OwnOverride => endpoint.id.as_str(),
            StateSource::SiteOverride | StateSource::SitePoolOverride => {
                endpoint.physical_region().as_str()
            }
            _ => endpoint.region.as_str(),
        };
        Some(format!("{target} was forced up {}{}", self.ago(set.since_ms), set_by(set)))
    }
}
