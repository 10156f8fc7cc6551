//! Builds the first line of `status`, which reports either that all is well or how clients are affected.

use super::clients::AnswersNow;
use crate::config::WhenStale;
use crate::context::reports::heard_reports;
use crate::context::words::span_words;
use gslb_api::released_text::ALL_WELL;
use gslb_api::{ClientsState, DownEndpoint, HealthState, NodeStatus, RegionStatus, WarningCode};
use gslb_consensus::raft::RaftStatus;
use gslb_data_path::compile::shortage::all_down_names;
use gslb_data_path::demand::{Moved, moved};
use gslb_model::{DnsName, Pool, PoolId, RegionId};
use gslb_state::{OverrideKind, OverrideTarget, Why};
use std::collections::BTreeSet;

/// Maximum number of regions that the summary lists by name.
const REGIONS: usize = 3;
/// Warnings that affect clients even if no region is out of service.
const FELT: [WarningCode; 5] = [
    WarningCode::FamilyOut,
    WarningCode::Capacity,
    WarningCode::ForcedUp,
    WarningCode::ParentDs,
    WarningCode::RateLimited,
];

pub(crate) struct Known<'a> {
    pub(crate) now: &'a AnswersNow,
    pub(crate) now_ms: u64,
    pub(crate) regions: &'a [RegionStatus],
    pub(crate) down: &'a [DownEndpoint],
    pub(crate) nodes: &'a [NodeStatus],
    pub(crate) warnings: &'a [String],
    pub(crate) codes: &'a [WarningCode],
    /// Reason why this node's state is too stale to show which answers clients get, if it is.
    pub(crate) blind: Option<String>,
    /// This node's Raft status and its behaviour when stale. `None` while it has a quorum.
    pub(crate) lost: Option<(&'a RaftStatus, WhenStale)>,
}

/// Returns " by OWNER (REASON)". Returns an empty string on an observer, which receives neither owners nor reasons.
fn set_by(set: &gslb_state::Override) -> String {
    if set.owner.is_empty() { String::new() } else { format!(" by {} ({})", set.owner, set.reason) }
}

impl Known<'_> {
    /// Returns the summary line: the impact on clients if there is any, and otherwise the number of warnings.
    pub(crate) fn summary(&self) -> String {
        if let Some(why) = &self.blind {
            return why.clone();
        }
        let felt = self.felt();
        let Some((raft, when_stale)) = self.lost else {
            return felt.unwrap_or_else(|| self.unfelt());
        };
        let since = raft.quorum_age_ms.map(|ms| format!(" for {}", span_words(ms / 1_000)));
        let since = since.unwrap_or_default();
        match felt {
            Some(felt) => format!("No quorum{since}: changes are refused. {felt}"),
            None => format!("No quorum{since}: changes are refused; {}.", when_stale.in_words()),
        }
    }

    fn felt(&self) -> Option<String> {
        let causes = [Self::without_key, Self::all_down, Self::frozen, Self::failing, Self::moved];
        causes.iter().find_map(|cause| cause(self))
    }

    /// Returns the summary line for the case that no outage or failover affects clients.
    fn unfelt(&self) -> String {
        let config = &self.now.state.config;
        let is_felt = self.codes.iter().any(|code| FELT.contains(code));
        let (nodes, weights) = (self.nodes.len(), self.weights());
        let silent = self.nodes.iter().filter(|node| !node.heard).count();
        let served = match silent {
            _ if is_felt => "Some clients are affected".to_owned(),
            0 => "No known effect on clients".to_owned(),
            _ => format!("{silent} of {nodes} nodes do not answer: resolvers ask others"),
        };
        let of_state = |state| {
            let regions = self.regions.iter().filter(move |region| region.state == state);
            regions.map(|region| region.id.as_str()).collect::<Vec<_>>()
        };
        let (up, unknown) = (of_state(HealthState::Up), of_state(HealthState::Unknown));
        match self.warnings.len() {
            _ if self.regions.is_empty() && config.zones.is_empty() => {
                "Nothing is declared yet: gslbctl apply -f traffic.toml.".to_owned()
            }
            0 if self.regions.is_empty() => {
                format!("{ALL_WELL}{} served.", many(config.zones.len(), "zone"))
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
                format!("{ALL_WELL}{} up, {agree}.{weights}", many(up.len(), "region"))
            }
            1 => format!("{served}; 1 warning.{weights}"),
            more => format!("{served}; {more} warnings.{weights}"),
        }
    }

    fn is_moved(&self) -> bool {
        self.now.clients.as_ref().is_some_and(|of| of.state == ClientsState::Moved)
    }

    /// Describes the regions whose runtime weight differs from the weight in the traffic file.
    fn weights(&self) -> String {
        let is_set = |region: &&RegionStatus| region.weight != region.declared;
        let set = self.regions.iter().filter(is_set).take(REGIONS);
        let told =
            set.map(|of| format!(" {} has weight {} (file: {}).", of.id, of.weight, of.declared));
        told.collect()
    }

    fn without_key(&self) -> Option<String> {
        let reports: Vec<_> = heard_reports(self.nodes).collect();
        let lacking: Vec<_> =
            reports.iter().filter_map(|of| Some((of.zones_without_key?, &of.name))).collect();
        let (zones, first) = lacking.iter().max_by_key(|(zones, _)| zones)?;
        let is_served = |zone: &&DnsName| self.now.state.config.zones.contains_key(*zone);
        let signed: Vec<&DnsName> = self.now.state.dnssec.keys().filter(is_served).collect();
        let (zones, get) = match signed.as_slice() {
            [zone] => (name_words(&[zone]), "gets"),
            _ if *zones == 1 => ("1 signed zone".to_owned(), "gets"),
            _ => (format!("{zones} signed zones"), "get"),
        };
        let who = match lacking.len() {
            all if all == reports.len() => "every node".to_owned(),
            1 => format!("node {first}"),
            some => format!("{some} nodes"),
        };
        Some(format!("{zones} {get} SERVFAIL from {who}: the DNSSEC key cannot be decrypted."))
    }

    fn all_down(&self) -> Option<String> {
        let down = all_down_names(&self.now.state);
        let gets: BTreeSet<&str> = down.iter().map(|of| of.all_down_answer.told()).collect();
        let gets = gets.into_iter().collect::<Vec<_>>().join("; ");
        let names: Vec<&DnsName> =
            down.iter().flat_map(|of| &of.names).map(|name| &name.name).collect();
        let config = &self.now.state.config;
        let pools: BTreeSet<_> =
            names.iter().filter_map(|name| Some(&config.names.get(*name)?.pool)).collect();
        let pools = pools.into_iter().filter_map(|id| config.pools.get(id));
        let affected: BTreeSet<&str> = pools
            .flat_map(|pool| &pool.endpoints)
            .map(|endpoint| endpoint.region.as_str())
            .collect();
        let regions = self.regions.iter().filter(|of| affected.contains(of.id.as_str()));
        // Name only the regions that an operator or a drill took out. Failed health checks are the obvious cause for
        // the rest.
        let taken = regions.filter(|of| {
            matches!(of.state, HealthState::Drained | HealthState::ForcedDown | HealthState::Drill)
        });
        let taken: Vec<String> =
            taken.take(REGIONS).map(|of| format!("{} is {}", of.id, of.state)).collect();
        let taken =
            if taken.is_empty() { taken.concat() } else { format!(" ({})", taken.join(", ")) };
        (!names.is_empty())
            .then(|| format!("No region is up for {}{taken}: {gets}.", name_words(&names)))
    }

    /// Returns the steered names whose pool matches `predicate`.
    fn names_of(&self, is_meant: impl Fn(&Pool) -> bool) -> Vec<&DnsName> {
        let config = &self.now.state.config;
        let pools = config.pools.values().filter(|pool| is_meant(pool));
        let pools: BTreeSet<&PoolId> = pools.map(|pool| &pool.id).collect();
        let names = config.names.values().filter(|name| pools.contains(&name.pool));
        names.map(|name| &name.name).collect()
    }

    /// Describes the names whose clients may get failed endpoints because the mass-failure brake has frozen the health
    /// results.
    fn frozen(&self) -> Option<String> {
        let names = self.names_of(|pool| !self.now.state.held_by_brake(&pool.id).is_empty());
        (!names.is_empty()).then(|| {
            let names = name_words(&names);
            format!(
                "Clients of {names} may be sent to failed endpoints: so many failed at once that the \
                 health checks may be wrong."
            )
        })
    }

    /// Describes the names whose clients get failing endpoints for a reason other than the mass-failure brake.
    fn failing(&self) -> Option<String> {
        let (state, failing) = (&*self.now.state, &self.now.failing);
        let names = self.names_of(|pool| pool.endpoints.iter().any(|of| failing.contains(&of.id)));
        let first = failing.first().filter(|_| !names.is_empty())?;
        let forced =
            state.config.endpoint(first).and_then(|(pool, of)| state.override_for(pool, of));
        let why = match forced.filter(|(of, _)| of.kind == OverrideKind::ForceUp) {
            Some((of, why)) => {
                let (ago, by) = (self.ago(of.since_ms), set_by(of));
                let region = state.config.endpoint(first).map(|(_, of)| of.region.to_string());
                let what = match why {
                    Why::OwnOverride => first.to_string(),
                    _ => region.unwrap_or_default(),
                };
                format!("{what} was forced up {ago}{by}")
            }
            None => "they stay in the answers".to_owned(),
        };
        let names = name_words(&names);
        Some(format!("Some clients of {names} get endpoints that fail their health checks: {why}."))
    }

    fn moved(&self) -> Option<String> {
        let moved = moved(&self.now.state);
        let names: BTreeSet<&DnsName> = moved.iter().flat_map(|of| &of.names).copied().collect();
        let names = name_words(&names.into_iter().collect::<Vec<_>>());
        let away: Vec<&RegionId> = moved.iter().map(|of| of.region).collect();
        let mut instead: Vec<&RegionId> = Vec::new();
        for region in moved.iter().flat_map(|of| &of.instead) {
            // A region can take over clients for one name and lose clients for another. Do not list such a region as a
            // replacement.
            if !instead.contains(&region) && !away.contains(&region) {
                instead.push(region);
            }
        }
        let gets = match instead.as_slice() {
            [] => "fewer regions".to_owned(),
            some => listed(some, "or"),
        };
        let why: Vec<String> = moved.iter().take(REGIONS).map(|of| self.why(of)).collect();
        let keeps_some = |id: &&RegionId| {
            let region = self.regions.iter().find(|region| region.id == id.as_str());
            region.and_then(|region| region.kept_per_mille).is_some_and(|kept| kept > 0)
        };
        let clients = if away.iter().all(keeps_some) { "Some clients" } else { "Clients" };
        (!moved.is_empty()).then(|| {
            format!(
                "{clients} of {names} get {gets} instead of {}: {}.",
                listed(&away, "and"),
                why.join(", ")
            )
        })
    }

    /// Describes why a region does not get its usual clients.
    fn why(&self, Moved { region, .. }: &Moved<'_>) -> String {
        let state = &*self.now.state;
        let since = |ms: u64| span_words(self.now_ms.saturating_sub(ms) / 1_000);
        let status = self.regions.iter().find(|status| status.id == region.as_str());
        let word = status.map(|status| status.state).unwrap_or_default();
        let said = state.overrides.get(&OverrideTarget::Region((*region).clone()));
        match (word, said) {
            (_, Some(of)) if of.kind != OverrideKind::ForceUp => {
                let drained = of.kind == OverrideKind::Drain;
                let kind = if drained { "drained" } else { "forced down" };
                let (ago, by) = (self.ago(of.since_ms), set_by(of));
                format!("{region} was {kind} {ago}{by}")
            }
            (HealthState::Drained | HealthState::ForcedDown, _) => {
                format!("{region} is {word} by an operator")
            }
            (HealthState::Drill, _) => format!("{region} is out of service for a drill"),
            (HealthState::Down | HealthState::Partial, _) => {
                let here = state.config.endpoints().filter(|(_, of)| of.region == **region);
                let agreed = here.filter_map(|(_, of)| state.health.agreed.get(&of.id));
                // The region has been down since the most recent failure of one of its endpoints.
                let fell = agreed.filter(|health| !health.up).map(|health| health.since_ms).max();
                let pools = if word == HealthState::Partial { " in some pools" } else { "" };
                let mut down =
                    self.down.iter().filter(|of| of.region == region.as_str()).peekable();
                let recovers = down.peek().is_some() && down.all(|of| of.recovering);
                match fell {
                    _ if recovers => {
                        format!("{region} has recovered and returns after its cooldown")
                    }
                    Some(at) => format!("{region} has been down{pools} for {}", since(at)),
                    None => format!("{region} is down{pools}"),
                }
            }
            _ if state.awaiting_failback.keys().any(|(_, of)| of == *region) => {
                format!("{region} has recovered and awaits failback (gslbctl failback)")
            }
            _ if state.load_shedding.contains_key(*region) => {
                format!("{region} is at its capacity or limits")
            }
            _ => match state.weights.regions.get(*region).filter(|of| of.weight == 0) {
                Some(of) if of.actor.is_empty() => {
                    format!("the weight of {region} was set to 0 {}", self.ago(of.at_ms))
                }
                Some(of) => {
                    let (ago, by) = (self.ago(of.at_ms), &of.actor);
                    format!("the weight of {region} was set to 0 {ago} by {by}")
                }
                None => format!("{region} is ramping up or down"),
            },
        }
    }

    fn ago(&self, ms: u64) -> String {
        match self.now_ms.saturating_sub(ms) {
            0..1_000 => "just now".to_owned(),
            ago => format!("{} ago", span_words(ago / 1_000)),
        }
    }
}

pub(crate) fn name_words(names: &[&DnsName]) -> String {
    // Omit the trailing dot, as users do when they type a name.
    let first = names.first().map_or_else(String::new, ToString::to_string);
    let first = first.strip_suffix('.').filter(|name| !name.is_empty()).unwrap_or(&first);
    match names.len() {
        0 | 1 => first.to_owned(),
        2 => format!("{first} and 1 more name"),
        all => format!("{first} and {} more names", all - 1),
    }
}

fn listed(regions: &[&RegionId], word: &str) -> String {
    match regions {
        [] => String::new(),
        [one] => one.to_string(),
        [first @ .., last] if first.len() < REGIONS => {
            let first: Vec<&str> = first.iter().map(|id| id.as_str()).collect();
            format!("{} {word} {last}", first.join(", "))
        }
        [first, rest @ ..] => format!("{first} {word} {} more regions", rest.len()),
    }
}

fn many(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::balancers::RegionLoads;
    use crate::control::status::regions::regions;
    use crate::control::tests::test_node::{TRAFFIC, declared, set_weight};
    use gslb_state::command::SetOverride;
    use gslb_state::{Command, Health, State};
    use std::sync::Arc;

    const MINUTE: u64 = 60_000;

    /// Builds a state with two names, one of which prefers fra. The endpoints in `down` have been down since minute 1.
    fn world(down: &[&str]) -> State {
        let probed = TRAFFIC.replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n");
        let more = "[[monitors]]\nid = \"m\"\nkind = \"icmp\"\n[[names]]\nname = \"api.g.example\"\npool = \"web\"\n";
        let mut state = declared(&format!("{probed}{more}"));
        for id in ["web-fra-1", "web-iad-1"] {
            let agreed = &mut Arc::make_mut(&mut state.health).agreed;
            let health = Health { up: !down.contains(&id), since_ms: MINUTE };
            agreed.insert(id.parse().unwrap(), health);
        }
        state
    }

    fn told(state: &State, warnings: &[&str]) -> String {
        let warnings: Vec<String> = warnings.iter().map(|of| (*of).to_owned()).collect();
        let now = AnswersNow::of(state);
        let (regions, nodes) = (regions(&now, &[], &RegionLoads::new()), &[]);
        let known = Known {
            now: &now,
            now_ms: 6 * MINUTE,
            regions: &regions,
            down: &[],
            nodes,
            warnings: &warnings,
            codes: &[],
            blind: None,
            lost: None,
        };
        known.summary()
    }

    #[test]
    fn one_sentence_says_what_clients_feel() {
        assert_eq!(told(&world(&[]), &[]), "All well: 2 regions up, 0 nodes agree.");
        let one = "No known effect on clients; 1 warning.";
        assert_eq!(told(&world(&[]), &["a disk is full"]), one);
        assert_eq!(
            told(&world(&["web-fra-1"]), &["x"]),
            "Clients of api.g.example and 1 more name get iad instead of fra: fra has been down for 5 minutes."
        );
        let all = told(&world(&["web-fra-1", "web-iad-1"]), &["x"]);
        let expected = "No region is up for api.g.example and 1 more name: clients still get endpoints that are \
                        down.";
        assert_eq!(all, expected);
        assert!(told(&State::default(), &[]).starts_with("Nothing is declared yet"));
    }

    #[test]
    fn who_took_a_region_out_is_named_and_a_spare_region_is_missed_by_nobody() {
        let drained = |region: &str| {
            let state = world(&[]);
            let drain = SetOverride {
                target: state.override_target(region).unwrap(),
                kind: OverrideKind::Drain,
                reason: "CHG-1".into(),
                for_ms: Some(600 * MINUTE),
            };
            let state = state.tried(Command::SetOverride(drain)).unwrap();
            told(&state, &["x"])
        };
        let fra = drained("fra");
        assert!(fra.starts_with("Clients of api.g.example and 1 more name get iad"), "{fra}");
        assert!(
            fra.contains("fra was drained 6 minutes ago by ") && fra.contains("(CHG-1)"),
            "{fra}"
        );
        // www is not affected, because it sends no clients to iad while fra is up.
        assert!(drained("iad").starts_with("Clients of api.g.example get fra instead of iad"));
    }

    #[test]
    fn a_region_of_weight_0_and_one_that_sheds_load_are_named_for_what_they_are() {
        let state = world(&[]).tried(set_weight("fra", 0)).unwrap();
        let told_now = told(&state, &[]);
        let expected = "Clients of api.g.example and 1 more name get iad instead of fra: \
                        the weight of fra was set to 0 6 minutes ago by ";
        assert!(told_now.starts_with(expected), "{told_now}");
        let mut state = world(&[]);
        Arc::make_mut(&mut state.load_shedding).insert("fra".parse().unwrap(), 700);
        let told = told(&state, &["x"]);
        assert!(
            told.starts_with("Some clients of api.g.example") && told.contains("at its capacity"),
            "{told}"
        );
    }
}
