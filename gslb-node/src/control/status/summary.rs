//! Builds the first line of `status`, which reports either that all is well or how clients are affected.

use super::affected_names::{
    Problem, busiest_first, describe_busiest, format_leading, format_names,
};
use super::clients::CurrentAnswers;
use crate::config::WhenStale;
use crate::context::reports::reachable_reports;
use crate::context::text::format_span;
use crate::control::warnings::fences;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::geoip::warnings::lacks_needed_data;
use crate::zones::warnings::held_summary;
use gslb_api::released_text::ALL_WELL;
use gslb_api::{
    ClientsState, DownEndpoint, HealthState, NodeStatus, RegionStatus, RollbackLine, WarningCode,
};
use gslb_consensus::raft::RaftStatus;
use gslb_data_path::outlook::shortage::{all_down_names, fenced_clients};
use gslb_model::percent::format_per_mille;
use gslb_model::{DnsName, Pool, PoolId, RegionId};
use gslb_state::{OverrideKind, StateSource};
use std::collections::BTreeSet;

/// Maximum number of regions that the summary lists by name.
pub(super) const LISTED_REGIONS_MAX: usize = 3;
/// Warnings that affect clients even if no region is out of service.
const CLIENT_AFFECTING: [WarningCode; 12] = [
    WarningCode::RequestsFail,
    WarningCode::SecondaryAnswers,
    WarningCode::DegradedServed,
    WarningCode::BalancerErrors,
    WarningCode::RegionUnreachable,
    WarningCode::FamilyOut,
    WarningCode::Capacity,
    WarningCode::ForcedUp,
    WarningCode::ParentDs,
    WarningCode::RateLimited,
    WarningCode::TransferLoss,
    WarningCode::SteeredHidden,
];

pub(crate) struct SummaryInputs<'a> {
    pub(crate) answers: &'a CurrentAnswers,
    pub(crate) now_ms: u64,
    pub(crate) regions: &'a [RegionStatus],
    pub(crate) down: &'a [DownEndpoint],
    pub(crate) nodes: &'a [NodeStatus],
    pub(crate) warnings: &'a [String],
    pub(crate) codes: &'a [WarningCode],
    pub(crate) suspects: &'a Suspects,
    pub(crate) servfail: &'a ClusterServfail,
    /// The reason why this node's state is too stale to show which answers clients get. `None` if the state is recent
    /// enough.
    pub(crate) stale_reason: Option<String>,
    /// This node's Raft status and its behaviour when stale. `None` while it has a quorum.
    pub(crate) lost_quorum: Option<(&'a RaftStatus, WhenStale)>,
}

/// Returns " by OWNER (REASON)". Returns an empty string on an observer, which receives neither owners nor reasons.
pub(super) fn set_by(set: &gslb_state::Override) -> String {
    if set.owner.is_empty() { String::new() } else { format!(" by {} ({})", set.owner, set.reason) }
}

impl SummaryInputs<'_> {
    /// Returns the summary line: the impact on clients if there is any, and otherwise the number of warnings.
    /// The deadline of a pending rollback follows.
    pub(crate) fn summary(&self) -> String {
        match RollbackLine::from_state(&self.answers.state, None) {
            Some(rollback) => format!("{} {}", self.condition(), rollback.describe()),
            None => self.condition(),
        }
    }

    fn condition(&self) -> String {
        if let Some(reason) = &self.stale_reason {
            return reason.clone();
        }
        if self.codes.contains(&WarningCode::ClusterSplit) {
            let split = "The cluster is split: its sides may give different answers until an admin chooses one.";
            let impact = self.client_impact().map(|impact| format!(" On this side: {impact}"));
            return format!("{split}{}", impact.unwrap_or_default());
        }
        let urgent =
            [WarningCode::InvalidSignatures, WarningCode::UnconfirmedLoss, WarningCode::UplinkDown];
        if let Some(loss) = urgent
            .iter()
            .find_map(|code| self.sentence(code))
            .filter(|_| self.lost_quorum.is_none())
        {
            return loss;
        }
        let impact = self.client_impact();
        let Some((raft, when_stale)) = self.lost_quorum else {
            return impact
                .map(|impact| {
                    impact
                        + &self.other_incidents()
                        + &self.suspects.headline(&self.answers.incidents)
                })
                .unwrap_or_else(|| self.summary_without_outage());
        };
        let since = raft.quorum_age_ms.map(|ms| format!(" for {}", format_span(ms / 1_000)));
        let since = since.unwrap_or_default();
        let refusal = format!("No quorum{since}: changes are refused without --emergency");
        match impact {
            Some(impact) => format!("{refusal}. {impact}"),
            None => format!("{refusal}; {}.", when_stale.describe()),
        }
    }

    /// Names the incidents that follow the worst one, whose effect the summary describes.
    fn other_incidents(&self) -> String {
        let incidents = &self.answers.incidents;
        match incidents.first().filter(|worst| worst.line().harms_clients()).and(incidents.get(1)) {
            Some(second) if incidents.len() == 2 => format!(" Also, {}.", second.title()),
            Some(second) => {
                format!(" Also, {}; {} incidents in all.", second.title(), incidents.len())
            }
            None => String::new(),
        }
    }

    /// Returns the first warning with a code, as a sentence.
    fn sentence(&self, wanted: &WarningCode) -> Option<String> {
        let index = self.codes.iter().position(|code| code == wanted)?;
        let mut sentence = self.warnings.get(index)?.clone();
        sentence.get_mut(..1)?.make_ascii_uppercase();
        Some(sentence)
    }

    fn harmful_detour(&self) -> Option<String> {
        self.answers.incidents.first().filter(|it| it.line().harms_clients())?;
        self.detour()
    }

    fn detour(&self) -> Option<String> {
        self.sentence(&WarningCode::RegionUnreachable)
            .filter(|_| !self.answers.state.continents_with_detours().is_empty())
    }

    fn client_impact(&self) -> Option<String> {
        let causes = [
            Self::without_key,
            Self::zone_servfail,
            Self::failing_names,
            Self::unclear_leader,
            Self::harmful_detour,
            Self::bypassed,
            Self::moved,
            Self::detour,
        ];
        causes.iter().find_map(|cause| cause(self)).or_else(|| held_summary(&self.answers.state))
    }

    /// Returns the summary line for the case that no outage or failover affects clients.
    fn summary_without_outage(&self) -> String {
        let config = &self.answers.state.config;
        let affects_clients = self.codes.iter().any(|code| CLIENT_AFFECTING.contains(code))
            || lacks_needed_data(&self.answers.state, self.nodes);
        let (nodes, weights) = (self.nodes.len(), self.weights());
        let silent = self.nodes.iter().filter(|node| !node.heard && !node.node.too_old).count();
        let impact = match silent {
            _ if affects_clients => "Some clients are affected".to_owned(),
            0 if self.codes.contains(&WarningCode::NameServer) => {
                "NS records name a removed node or a witness, which can delay queries".to_owned()
            }
            0 => "No known effect on clients".to_owned(),
            _ => format!("{silent} of {nodes} nodes do not answer: resolvers ask others"),
        };
        let regions_in_state = |state| {
            let regions = self.regions.iter().filter(move |region| region.state == state);
            regions.map(|region| region.id.as_str()).collect::<Vec<_>>()
        };
        let (up, unknown) =
            (regions_in_state(HealthState::Up), regions_in_state(HealthState::Unknown));
        match self.warnings.len() {
            _ if self.regions.is_empty() && config.zones.is_empty() => String::from(
                "Nothing is declared yet: gslbctl apply -f traffic.toml. After a loss of data, restore a backup instead, \
                 which has the DNSSEC keys.",
            ),
            0 if self.regions.is_empty() => {
                format!("{ALL_WELL}{} served.", pluralize(config.zones.len(), "zone"))
            }
            0 if !unknown.is_empty() => format!(
                "No health check result yet for {}: clients get it all the same.",
                unknown.join(", ")
            ),
            0 if self.is_moved() && !weights.is_empty() => {
                format!("Some clients are away from their usual region.{weights}")
            }
            0 => {
                let agree = if nodes == 1 { "1 node" } else { &format!("{nodes} nodes agree") };
                format!("{ALL_WELL}{} up, {agree}.{weights}", pluralize(up.len(), "region"))
            }
            1 => format!("{impact}; 1 warning.{weights}"),
            more => format!("{impact}; {more} warnings.{weights}"),
        }
    }

    fn is_moved(&self) -> bool {
        self.answers.clients.as_ref().is_some_and(|clients| clients.state == ClientsState::Moved)
    }

    /// Describes the regions whose runtime weight differs from the weight in the traffic file, and the shifts.
    fn weights(&self) -> String {
        let is_set = |region: &&RegionStatus| region.weight != region.declared;
        let set = self.regions.iter().filter(is_set).take(LISTED_REGIONS_MAX);
        let sentences = set.map(|region| {
            format!(" {} has weight {} (file: {}).", region.id, region.weight, region.declared)
        });
        let state = &self.answers.state;
        let shifts = state.shifts.iter().filter_map(|(name, all)| Some((name, all.last()?)));
        let shifts = shifts.take(LISTED_REGIONS_MAX).map(|(name, shift)| {
            format!(" {name} has {} shifted to {}.", shift.pool, format_per_mille(shift.per_mille))
        });
        sentences.chain(shifts).collect()
    }

    fn without_key(&self) -> Option<String> {
        let reports: Vec<_> = reachable_reports(self.nodes).collect();
        let lacking: Vec<_> = reports
            .iter()
            .filter_map(|report| Some((report.zones_without_key?, &report.name)))
            .collect();
        let (zones, first) = lacking.iter().max_by_key(|(zones, _)| zones)?;
        let is_served = |zone: &&DnsName| self.answers.state.config.zones.contains_key(*zone);
        let signed: Vec<&DnsName> = self.answers.state.dnssec.keys().filter(is_served).collect();
        let (zones, verb) = match signed.as_slice() {
            [zone] => (format_names(&[zone]), "gets"),
            _ if *zones == 1 => ("1 signed zone".to_owned(), "gets"),
            _ => (format!("{zones} signed zones"), "get"),
        };
        let affected_nodes = match lacking.len() {
            all if all == reports.len() => "every node".to_owned(),
            1 => format!("node {first}"),
            some => format!("{some} nodes"),
        };
        Some(format!(
            "{zones} {verb} SERVFAIL from {affected_nodes}: the DNSSEC key cannot be decrypted."
        ))
    }

    fn zone_servfail(&self) -> Option<String> {
        self.servfail.summary().filter(|_| self.servfail.has_zones())
    }

    /// Describes the names whose clients get SERVFAIL, no address or failing endpoints.
    fn failing_names(&self) -> Option<String> {
        let all_down = self.all_down();
        self.servfail.summary().filter(|_| all_down.is_none()).or_else(|| {
            let mut problems: Vec<Problem<'_>> =
                [all_down, self.fenced(), self.frozen(), self.failing()]
                    .into_iter()
                    .flatten()
                    .collect();
            problems.extend(self.other_harm(&problems));
            describe_busiest(&problems, &self.answers.rates)
        })
    }

    /// Describes the harmed names that none of the `described` problems has, such as those whose requests fail.
    fn other_harm(&self, described: &[Problem<'_>]) -> Option<Problem<'_>> {
        let CurrentAnswers { outcomes, incidents, rates, .. } = self.answers;
        let described: BTreeSet<&DnsName> =
            described.iter().flat_map(|problem| problem.names.iter().copied()).collect();
        let harmed = outcomes.harmed().map(|(name, _)| name);
        let mut names = busiest_first(harmed.filter(|name| !described.contains(name)), rates);

        let first = *names.first()?;
        let outcome = outcomes.of(first);
        names.retain(|name| outcomes.of(name).cause == outcome.cause);
        let incident = incidents.iter().find(|incident| incident.harms(first));
        let cause = incident.map(|incident| format!(": {}", incident.title())).unwrap_or_default();
        let sentence = format!("For {}, {}{cause}.", format_leading(&names), outcome.describe()?);
        Some(Problem { names, sentence })
    }

    /// Describes a pool with several leaders. Its clients keep one of them, but the others may accept writes too.
    fn unclear_leader(&self) -> Option<String> {
        let mut incidents = self.answers.incidents.iter();
        let incident = incidents.find(|incident| incident.has_failed_election())?;
        Some(format!("Clients may get the wrong server: {}.", incident.title()))
    }

    fn all_down(&self) -> Option<Problem<'_>> {
        let down = all_down_names(&self.answers.state);
        let gets: BTreeSet<&str> = down.iter().map(|group| group.effect).collect();
        let gets = gets.into_iter().collect::<Vec<_>>().join("; ");
        let names = down.iter().flat_map(|group| group.names.iter().copied());
        let mut seen = BTreeSet::new();
        let names = busiest_first(
            names.map(|it| &it.name).filter(|it| seen.insert(*it)),
            &self.answers.rates,
        );
        let pools: BTreeSet<&PoolId> = down.iter().map(|it| it.pool).collect();
        let pools = pools.into_iter().filter_map(|id| self.answers.state.config.pools.get(id));
        let affected: BTreeSet<&str> =
            pools.flat_map(|pool| pool.regions()).map(RegionId::as_str).collect();
        let regions = self.regions.iter().filter(|region| affected.contains(region.id.as_str()));
        // Name only the regions that an operator or a drill took out of service. The other affected regions need no
        // mention, because failed health checks are the obvious cause.
        let taken_out = regions.filter(|region| {
            matches!(
                region.state,
                HealthState::Drained | HealthState::ForcedDown | HealthState::Drill
            )
        });
        let taken_out: Vec<String> = taken_out
            .take(LISTED_REGIONS_MAX)
            .map(|region| match &region.state {
                HealthState::Drill => format!("{} is in a drill", region.id),
                state => format!("{} is {state}", region.id),
            })
            .collect();
        let taken_out = if taken_out.is_empty() {
            String::new()
        } else {
            format!(" ({})", taken_out.join(", "))
        };
        let sentence =
            format!("No region is up for {}{taken_out}: {gets}.", format_leading(&names));
        (!names.is_empty()).then_some(Problem { names, sentence })
    }

    /// Describes the clients that a fence restricts to regions that are not up.
    fn fenced(&self) -> Option<Problem<'_>> {
        let fenced = fenced_clients(&self.answers.state);
        let names = fenced.iter().flat_map(|clients| clients.names.iter().copied());
        let names: BTreeSet<&DnsName> = names.map(|name| &name.name).collect();
        let names = busiest_first(names, &self.answers.rates);
        let sentence = format!("Fenced {}.", fences::describe(&fenced, &format_leading(&names)));
        (!names.is_empty()).then_some(Problem { names, sentence })
    }

    /// Returns the steered names whose pool matches `predicate`, busiest first.
    fn names_with_pool(&self, predicate: impl Fn(&Pool) -> bool) -> Vec<&DnsName> {
        let config = &self.answers.state.config;
        let pools = config.pools.values().filter(|pool| predicate(pool));
        let pools: BTreeSet<&PoolId> = pools.map(|pool| &pool.id).collect();
        let names =
            config.names.values().filter(|name| name.pool_ids().any(|id| pools.contains(id)));
        busiest_first(names.map(|name| &name.name), &self.answers.rates)
    }

    /// Describes the names whose clients may get failed endpoints because the mass-failure brake has frozen the health
    /// results.
    fn frozen(&self) -> Option<Problem<'_>> {
        let CurrentAnswers { state, failing, .. } = self.answers;
        let names = self.names_with_pool(|pool| {
            state.held_by_brake(&pool.id).iter().any(|id| failing.contains(*id))
        });
        (!names.is_empty()).then(|| {
            let listed = format_leading(&names);
            let mut frozen = self.answers.state.brakes.pools.keys();
            let cause = match frozen.any(|pool| self.suspects.of_pool(pool).is_some()) {
                true => "",
                false => ": so many failed at once that the health checks may be wrong",
            };
            let sentence = format!("Clients of {listed} may be sent to failed endpoints{cause}.");
            Problem { names, sentence }
        })
    }

    /// Describes the names whose clients get failing endpoints for a reason other than the mass-failure brake.
    fn failing(&self) -> Option<Problem<'_>> {
        let (state, failing) = (&*self.answers.state, &self.answers.failing);
        let names = self.names_with_pool(|pool| {
            pool.endpoints.iter().any(|endpoint| failing.contains(&endpoint.id))
        });
        if names.is_empty() {
            return None;
        }
        let forced = failing.iter().find_map(|id| {
            let (pool, endpoint) = state.config.endpoint(id)?;
            let (set, source) = state.override_for(pool, endpoint)?;
            let target = match source {
                _ if set.kind != OverrideKind::ForceUp => return None,
                StateSource::OwnOverride => id.as_str(),
                StateSource::SiteOverride | StateSource::SitePoolOverride => {
                    endpoint.physical_region().as_str()
                }
                _ => endpoint.region.as_str(),
            };
            Some(format!("{target} was forced up {}{}", self.ago(set.since_ms), set_by(set)))
        });
        let reason = forced.as_deref().unwrap_or("they stay in the answers");
        let listed = format_leading(&names);
        let sentence = format!(
            "Some clients of {listed} get endpoints that fail their health checks: {reason}."
        );
        Some(Problem { names, sentence })
    }

    /// Describes a pool that has failed while its regions work for other pools. If clients also change their regions, the
    /// reason for that move matters more.
    fn bypassed(&self) -> Option<String> {
        let sentence = self.sentence(&WarningCode::PoolOut)?;
        let is_whole_region = |region: &RegionStatus| {
            !matches!(region.state, HealthState::Up | HealthState::Partial | HealthState::Unused)
        };
        (!self.regions.iter().any(is_whole_region) || self.moved().is_none())
            .then(|| sentence + ".")
    }

    pub(super) fn ago(&self, ms: u64) -> String {
        match self.now_ms.saturating_sub(ms) {
            0..1_000 => "just now".to_owned(),
            ago => format!("{} ago", format_span(ago / 1_000)),
        }
    }
}

fn pluralize(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::balancers::RegionLoads;
    use crate::control::status::regions::regions;
    use crate::control::tests::test_node::{declared, set_weight, traffic_file};
    use gslb_state::command::SetOverride;
    use gslb_state::{Command, Health, ServedState, State};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    const MINUTE: u64 = 60_000;

    /// Builds a state with two names, one of which prefers region `fra`. The endpoints in `down` have been down since
    /// minute 1.
    fn state_with_down(down: &[&str]) -> State {
        let probed = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n");
        let mut file = TrafficFile::extending(probed);
        file.monitor("m", "icmp");
        file.name("api.g.example", "web");
        let mut state = declared(&file.finish());
        for id in ["web-fra-1", "web-iad-1"] {
            let agreed = &mut Arc::make_mut(&mut state.health).agreed;
            let health = Health::new(!down.contains(&id), MINUTE);
            agreed.insert(id.parse().unwrap(), health);
        }
        state
    }

    fn summary_of(state: &State, warnings: &[&str]) -> String {
        let warnings: Vec<String> = warnings.iter().map(|warning| (*warning).to_owned()).collect();
        let answers = CurrentAnswers::from_state(&ServedState::without_additions(state.clone()));
        let (regions, nodes) = (regions(&answers, &[], &RegionLoads::new()), &[]);
        let inputs = SummaryInputs {
            answers: &answers,
            now_ms: 6 * MINUTE,
            regions: &regions,
            down: &[],
            nodes,
            warnings: &warnings,
            codes: &[],
            suspects: &Suspects::default(),
            servfail: &ClusterServfail::default(),
            stale_reason: None,
            lost_quorum: None,
        };
        inputs.summary()
    }

    #[test]
    fn summary_describes_client_impact() {
        assert_eq!(
            summary_of(&state_with_down(&[]), &[]),
            "All well: 2 regions up, 0 nodes agree."
        );
        let one = "No known effect on clients; 1 warning.";
        assert_eq!(summary_of(&state_with_down(&[]), &["a disk is full"]), one);
        assert_eq!(
            summary_of(&state_with_down(&["web-fra-1"]), &["x"]),
            "Clients of api.g.example and 1 more name get iad instead of fra: fra has been down for 5 minutes."
        );
        let all = summary_of(&state_with_down(&["web-fra-1", "web-iad-1"]), &["x"]);
        let expected = "No region is up for api.g.example and www.g.example: clients still get endpoints that are \
                        down.";
        assert_eq!(all, expected);
        assert!(summary_of(&State::default(), &[]).starts_with("Nothing is declared yet"));
    }

    #[test]
    fn summary_names_drain_author_and_ignores_spare_region() {
        let drained = |region: &str| {
            let state = state_with_down(&[]);
            let drain = SetOverride {
                target: state.override_target(region).unwrap(),
                kind: OverrideKind::Drain,
                reason: "CHG-1".into(),
                for_ms: Some(600 * MINUTE),
            };
            let state = state.dry_run_as("ann", Command::SetOverride(drain)).unwrap();
            summary_of(&state, &["x"])
        };
        let fra = drained("fra");
        assert!(fra.starts_with("Clients of api.g.example and 1 more name get iad"), "{fra}");
        assert!(fra.contains("fra was drained 6 minutes ago by ann (CHG-1)"), "{fra}");
        // Draining region `iad` affects only the name `api`. The name `www` sends no clients to `iad` while region
        // `fra` is up.
        assert!(drained("iad").starts_with("Clients of api.g.example get fra instead of iad"));
    }

    #[test]
    fn summary_starts_with_the_regions_of_its_first_name() {
        let mut file = TrafficFile::extending(traffic_file());
        for region in ["syd", "sin"] {
            file.region(region);
        }
        file.pool("far");
        file.endpoint("far-syd", "syd").address("192.0.2.8");
        file.endpoint("far-sin", "sin").address("192.0.2.9");
        file.name("api.g.example", "far");
        let state = declared(&file.finish()).dry_run_as("ann", set_weight("fra", 0)).unwrap();
        let summary = summary_of(&state.dry_run_as("ann", set_weight("syd", 0)).unwrap(), &[]);
        let expected =
            "Clients of api.g.example and 1 more name get sin or iad instead of syd and fra";
        assert!(summary.starts_with(expected), "{summary}");
    }

    #[test]
    fn summary_explains_zero_weight_and_load_shedding() {
        let state = state_with_down(&[]).dry_run_as("ann", set_weight("fra", 0)).unwrap();
        let summary = summary_of(&state, &[]);
        let expected = "Clients of api.g.example and 1 more name get iad instead of fra: \
                        the weight of fra was set to 0 6 minutes ago by ann";
        assert!(summary.starts_with(expected), "{summary}");
        let mut state = state_with_down(&[]);
        Arc::make_mut(&mut state.load_shedding).insert("fra".parse().unwrap(), 700);
        let summary = summary_of(&state, &["x"]);
        assert!(
            summary.starts_with("Some clients of api.g.example")
                && summary.contains("at its capacity"),
            "{summary}"
        );
    }
}
