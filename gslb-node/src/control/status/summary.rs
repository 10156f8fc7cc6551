//! Builds the first line of `status`, which reports either that all is well, or the worst effect on clients and its
//! cause.

use super::affected_names::format_names;
use super::clients::CurrentAnswers;
use crate::config::WhenStale;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::format_span;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::geoip::warnings::lacks_needed_data;
use crate::zones::warnings::held_summary;
use gslb_api::{
    ClientsState, DownEndpoint, FindingSeverity, HealthState, NodeStatus, RegionStatus,
    RollbackLine, WarningCode,
};
use gslb_consensus::raft::RaftStatus;
use gslb_model::DnsName;
use gslb_model::percent::format_per_mille;
use gslb_state::format_weights;

/// Maximum number of regions that the summary lists by name.
pub(super) const LISTED_REGIONS_MAX: usize = 3;
/// The warnings that take the summary even from an incident, most urgent first. They report damage that the outcomes of
/// the names do not show, or do not explain.
const ALARMS: [WarningCode; 3] =
    [WarningCode::InvalidSignatures, WarningCode::UnconfirmedLoss, WarningCode::UplinkDown];
/// Warnings that affect clients even if no name is harmed or moved.
const CLIENT_AFFECTING: [WarningCode; 15] = [
    WarningCode::AllDown,
    WarningCode::FenceDown,
    WarningCode::SuspectChange,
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
    /// The warnings and notes, most urgent first.
    pub(crate) findings: &'a [Finding],
    pub(crate) suspects: &'a Suspects,
    pub(crate) servfail: &'a ClusterServfail,
    /// The reason why this node's state is too stale to show which answers clients get. `None` if the state is recent
    /// enough.
    pub(crate) stale_reason: Option<String>,
    /// This node's Raft status and its behaviour when stale. `None` while it has a quorum.
    pub(crate) lost_quorum: Option<(&'a RaftStatus, WhenStale)>,
}

/// The first line of `status`.
pub(crate) struct Summary<'a> {
    pub(crate) text: String,
    /// The warning whose advice follows the text. `None` if there is none, or if an incident comes first.
    pub(crate) finding: Option<&'a Finding>,
}

/// Returns " by OWNER (REASON)". Returns an empty string on an observer, which receives neither owners nor reasons.
pub(super) fn set_by(set: &gslb_state::Override) -> String {
    if set.owner.is_empty() { String::new() } else { format!(" by {} ({})", set.owner, set.reason) }
}

impl SummaryInputs<'_> {
    /// Returns the summary line. The deadline of a pending rollback ends it.
    pub(crate) fn summary(&self) -> Summary<'_> {
        let mut summary = self.condition();
        if let Some(rollback) = RollbackLine::from_state(&self.answers.state, None) {
            summary.text = format!("{} {}", summary.text, rollback.describe());
        }
        summary
    }

    /// Describes the most urgent condition. Problems of the whole cluster come first, because they make the rest
    /// unreliable. Then follow the effects on clients, and last the warnings and incidents that move no client.
    fn condition(&self) -> Summary<'_> {
        if let Some(reason) = &self.stale_reason {
            return self.general(reason.clone());
        }
        if let Some(finding) = self.warning(&WarningCode::ClusterSplit) {
            let split = "The cluster is split: its sides may give different answers until an admin chooses one.";
            let impact = self.client_impact().map(|impact| format!(" On this side: {impact}"));
            let text = format!("{split}{}", impact.unwrap_or_default());
            return Summary { text, finding: Some(finding) };
        }
        if let Some((raft, when_stale)) = self.lost_quorum {
            return self.general(self.without_quorum(raft, when_stale));
        }
        if let Some(alarm) = self.alarm() {
            return alarm;
        }
        if let Some(impact) = self.client_impact() {
            let suspect = self.suspects.headline(&self.answers.incidents);
            return self.general(format!("{impact}{}{suspect}", self.other_incidents()));
        }

        if self.regions.is_empty() && self.answers.state.config.zones.is_empty() {
            let empty = "Nothing is declared yet: gslbctl apply -f traffic.toml. After a loss of data, restore a backup \
                         instead, which has the DNSSEC keys.";
            return self.general(empty.to_owned());
        }
        match self.lesser_problem() {
            Some(problem) => {
                Summary { text: format!("{}.{}", problem.text, self.weights()), ..problem }
            }
            None => self.general(self.without_problems()),
        }
    }

    /// Returns a summary that describes no single warning. Without an incident, the worst warning has the next step.
    fn general(&self, text: String) -> Summary<'_> {
        if !self.answers.incidents.is_empty() {
            return Summary { text, finding: None };
        }
        let worst =
            self.warnings().min_by_key(|finding| finding.severity != FindingSeverity::Critical);
        Summary { text, finding: worst }
    }

    fn without_quorum(&self, raft: &RaftStatus, when_stale: WhenStale) -> String {
        let since = raft.quorum_age_ms.map(|ms| format!(" for {}", format_span(ms / 1_000)));
        let since = since.unwrap_or_default();
        let refusal = format!("No quorum{since}: changes are refused without --emergency");
        match self.client_impact() {
            Some(impact) => format!("{refusal}. {impact}"),
            None => format!("{refusal}; {}.", when_stale.describe()),
        }
    }

    /// Describes the most urgent of the [`ALARMS`].
    fn alarm(&self) -> Option<Summary<'_>> {
        let finding = ALARMS.iter().find_map(|code| self.warning(code))?;
        // The advice for lost answers is the command that restores them, which is too urgent to leave out.
        let text = if finding.code == WarningCode::UnconfirmedLoss {
            capitalize(finding.text())
        } else {
            self.sentence(&finding.code)?
        };
        Some(Summary { text, finding: Some(finding) })
    }

    /// Names the incidents that follow the worst one, whose effect the summary describes.
    fn other_incidents(&self) -> String {
        let incidents = self.answers.incidents.as_slice();
        match incidents {
            [worst, second] if worst.effect().is_harm() => format!(" Also, {}.", second.title()),
            [worst, second, ..] if worst.effect().is_harm() => {
                format!(" Also, {}; {} incidents in all.", second.title(), incidents.len())
            }
            _ => String::new(),
        }
    }

    fn warnings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| !finding.is_note())
    }

    /// Returns the first warning with a code.
    fn warning(&self, code: &WarningCode) -> Option<&Finding> {
        self.warnings().find(|finding| finding.code == *code)
    }

    /// Returns the problem of the first warning with a code, as a sentence.
    fn sentence(&self, code: &WarningCode) -> Option<String> {
        let finding = self.warning(code)?;
        Some(capitalize(format!("{}.", finding.problem)))
    }

    fn harmful_detour(&self) -> Option<String> {
        let worst = self.answers.incidents.first()?;
        if worst.effect().is_harm() { self.detour() } else { None }
    }

    fn detour(&self) -> Option<String> {
        if self.answers.state.continents_with_detours().is_empty() {
            return None;
        }
        self.sentence(&WarningCode::RegionUnreachable)
    }

    /// Describes the worst outage or move of clients, if there is any.
    pub(super) fn client_impact(&self) -> Option<String> {
        self.without_key()
            .or_else(|| self.zone_servfail())
            .or_else(|| self.harm())
            .or_else(|| self.unclear_leader())
            .or_else(|| self.harmful_detour())
            .or_else(|| self.bypassed())
            .or_else(|| self.moved())
            .or_else(|| self.detour())
            .or_else(|| held_summary(&self.answers.state))
    }

    /// Describes the worst warning or incident while no name is harmed or moved. The text has no final full stop.
    fn lesser_problem(&self) -> Option<Summary<'_>> {
        let lacks_data = lacks_needed_data(&self.answers.state, self.nodes);
        let affects_clients = |finding: &Finding| {
            CLIENT_AFFECTING.contains(&finding.code)
                || (lacks_data && finding.code == WarningCode::PlacesRefused)
        };
        let is_critical = |finding: &Finding| finding.severity == FindingSeverity::Critical;
        let worst = self
            .warnings()
            .min_by_key(|finding| (!is_critical(finding), !affects_clients(finding)));

        let is_urgent = worst.is_some_and(|worst| is_critical(worst) || affects_clients(worst));
        if !is_urgent && let Some(incident) = self.answers.incidents.first() {
            let cause = incident.title_with_error();
            let text = if incident.has_failing_requests() {
                format!("Some clients are affected: {cause}")
            } else {
                format!("Clients are served, but {cause}")
            };
            return Some(Summary { text, finding: None });
        }

        let worst = worst?;
        let problem = &worst.problem;
        let silent = self.nodes.iter().filter(|node| !node.heard && !node.node.too_old).count();
        let text = if affects_clients(worst) {
            format!("Some clients are affected: {problem}")
        } else if lacks_data || self.warnings().any(affects_clients) {
            format!("Some clients are affected, and {problem}")
        } else if silent > 0 {
            let all = self.nodes.len();
            format!("Clients are served by {} of {all} nodes; {problem}", all - silent)
        } else if self.warning(&WarningCode::NameServer).is_some() {
            format!("Some queries may be delayed; {problem}")
        } else {
            format!("No known effect on clients, but {problem}")
        };

        // The next step of an incident considers all of its symptoms, which the advice of one symptom does not.
        let is_symptom = affects_clients(worst) && !self.answers.incidents.is_empty();
        Some(Summary { text, finding: (!is_symptom).then_some(worst) })
    }

    /// Returns the summary line of a cluster that has no warning and no incident.
    fn without_problems(&self) -> String {
        let all_well = if self.down.is_empty() { "All well: " } else { "" };
        if self.regions.is_empty() {
            let zones = pluralize(self.answers.state.config.zones.len(), "zone");
            return format!("{all_well}{zones} served.");
        }
        let unknown = self.regions_in(HealthState::Unknown);
        if !unknown.is_empty() {
            let unknown = unknown.join(", ");
            return format!(
                "No health check result yet for {unknown}: clients get it all the same."
            );
        }
        let weights = self.weights();
        if self.is_moved() && !weights.is_empty() {
            return format!("Some clients are away from their usual region.{weights}");
        }

        let regions = pluralize(self.regions_in(HealthState::Up).len(), "region");
        match self.nodes.len() {
            1 => format!("{all_well}{regions} up, 1 node.{weights}"),
            nodes => format!("{all_well}{regions} up, {nodes} nodes agree.{weights}"),
        }
    }

    fn regions_in(&self, state: HealthState) -> Vec<&str> {
        let regions = self.regions.iter().filter(|region| region.state == state);
        regions.map(|region| region.id.as_str()).collect()
    }

    fn is_moved(&self) -> bool {
        self.answers.clients.as_ref().is_some_and(|clients| clients.state == ClientsState::Moved)
    }

    /// Describes the regions whose runtime weight differs from the weight in the traffic file, the splits and the
    /// shifts.
    fn weights(&self) -> String {
        let set = self.regions.iter().filter(|region| region.weight != region.declared);
        let weights = set.map(|region| {
            format!(" {} has weight {} (file: {}).", region.id, region.weight, region.declared)
        });
        let state = &self.answers.state;
        let own_pools = state.splits.keys().filter(|pool| state.config.pools.contains_key(*pool));
        let splits = own_pools.filter_map(|pool| {
            let weights = format_weights(&state.split_of(pool)?.weights);
            Some(format!(" Pool {pool} has the split {weights}."))
        });
        let shifts = state.shifts.iter().filter_map(|(name, all)| Some((name, all.last()?)));
        let shifts = shifts.map(|(name, shift)| {
            format!(" {name} has {} shifted to {}.", shift.pool, format_per_mille(shift.per_mille))
        });

        let mut text = String::new();
        let mut omitted = 0;
        for sentences in [Vec::from_iter(weights), splits.collect(), shifts.collect()] {
            omitted += sentences.len().saturating_sub(LISTED_REGIONS_MAX);
            text.extend(sentences.into_iter().take(LISTED_REGIONS_MAX));
        }
        if omitted > 0 {
            text += &format!(" `gslbctl weights` lists {omitted} more.");
        }
        text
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

    /// Describes a pool with several leaders. Its clients keep one of them, but the others may accept writes too.
    fn unclear_leader(&self) -> Option<String> {
        let mut incidents = self.answers.incidents.iter();
        let incident = incidents.find(|incident| incident.has_failed_election())?;
        Some(format!("Clients may get the wrong server: {}.", incident.title()))
    }

    /// Describes a pool that has failed while its regions work for other pools. If clients also change their regions, the
    /// reason for that move matters more.
    fn bypassed(&self) -> Option<String> {
        let sentence = self.sentence(&WarningCode::PoolOut)?;
        let is_whole_region = |region: &RegionStatus| {
            !matches!(region.state, HealthState::Up | HealthState::Partial | HealthState::Unused)
        };
        let has_regional_move = self.regions.iter().any(is_whole_region) && self.moved().is_some();
        (!has_regional_move).then_some(sentence)
    }

    pub(super) fn ago(&self, ms: u64) -> String {
        match self.now_ms.saturating_sub(ms) {
            0..1_000 => "just now".to_owned(),
            ago => format!("{} ago", format_span(ago / 1_000)),
        }
    }
}

fn capitalize(mut text: String) -> String {
    if let Some(initial) = text.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    text
}

fn pluralize(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::balancers::RegionLoads;
    use crate::control::live::test_node::{declared, set_weight, traffic_file};
    use crate::control::status::regions::regions;
    use crate::incidents::scene::Scene;
    use gslb_state::command::SetOverride;
    use gslb_state::{Command, Health, OverrideKind, ServedState, State};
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
        let warning = |problem: &&str| Finding::warning(WarningCode::Node, "test", problem);
        let findings: Vec<Finding> = warnings.iter().map(warning).collect();
        summary_with(state, &findings)
    }

    fn summary_with(state: &State, findings: &[Finding]) -> String {
        summarize(state, findings, |summary| summary.text)
    }

    fn leading_topic(state: &State, findings: &[Finding]) -> Option<&'static str> {
        summarize(state, findings, |summary| summary.finding.map(|finding| finding.topic))
    }

    fn summarize<T>(state: &State, findings: &[Finding], read: impl FnOnce(Summary<'_>) -> T) -> T {
        let answers = CurrentAnswers::from_state(&ServedState::without_additions(state.clone()));
        let (regions, nodes) = (regions(&answers, &[], &RegionLoads::new()), &[]);
        let inputs = SummaryInputs {
            answers: &answers,
            now_ms: 6 * MINUTE,
            regions: &regions,
            down: &[],
            nodes,
            findings,
            suspects: &Suspects::default(),
            servfail: &ClusterServfail::default(),
            stale_reason: None,
            lost_quorum: None,
        };
        read(inputs.summary())
    }

    #[test]
    fn summary_describes_client_impact() {
        assert_eq!(
            summary_of(&state_with_down(&[]), &[]),
            "All well: 2 regions up, 0 nodes agree."
        );
        let one = "No known effect on clients, but a disk is full.";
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
    fn summary_names_the_worst_warning_and_no_note() {
        let state = state_with_down(&[]);
        let findings = [
            Finding::note(WarningCode::Capacity, "test", "fra is nearly full"),
            Finding::warning(WarningCode::Node, "test", "a disk is full"),
            Finding::warning(WarningCode::RateLimited, "test", "a network is rate-limited"),
        ];
        assert!(summary_with(&state, &findings[..1]).starts_with("All well"));
        let expected = "Some clients are affected: a network is rate-limited.";
        assert_eq!(summary_with(&state, &findings), expected);
    }

    #[test]
    fn leading_finding_is_the_one_that_the_summary_describes() {
        let findings = [
            Finding::warning(WarningCode::Node, "disk", "a disk is full"),
            Finding::warning(WarningCode::RateLimited, "limited", "a network is rate-limited"),
            Finding::warning(WarningCode::UplinkDown, "uplink", "a site has lost its uplink"),
        ];
        let calm = state_with_down(&[]);
        assert_eq!(leading_topic(&calm, &[]), None);
        assert_eq!(leading_topic(&calm, &findings[..2]), Some("limited"));

        let with_incident = state_with_down(&["web-fra-1"]);
        assert_eq!(leading_topic(&with_incident, &findings[..2]), None);
        assert_eq!(leading_topic(&with_incident, &findings), Some("uplink"));
    }

    #[test]
    fn incident_that_moves_no_client_is_not_all_well() {
        let mut scene = Scene::new(1);
        scene.fail([0], "sin");
        assert_eq!(summary_of(&scene.0, &[]), "Clients are served, but sin is down (HTTP 503).");
    }

    #[test]
    fn summary_has_the_share_and_the_cause_of_harm() {
        let mut scene = Scene::new(1);
        scene.fail([0], "fra");
        scene.set_override("fra", OverrideKind::ForceUp);
        let summary = summary_of(&scene.0, &[]);
        let expected = "100 % of the clients of a0.g.example get endpoints that fail their health checks: \
                        fra was forced up";
        assert!(summary.starts_with(expected), "{summary}");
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
    fn summary_names_no_replacement_if_two_regions_swap_clients() {
        let mut file = TrafficFile::extending(traffic_file());
        file.pool("api");
        file.endpoint("api-fra", "fra").address("192.0.2.8");
        file.endpoint("api-iad", "iad").address("192.0.2.9");
        file.name("api.g.example", "api");

        let mut state = declared(&file.finish());
        for endpoint in ["web-fra-1", "api-iad"] {
            let drain = SetOverride {
                target: state.override_target(endpoint).unwrap(),
                kind: OverrideKind::Drain,
                reason: "CHG-1".into(),
                for_ms: Some(600 * MINUTE),
            };
            state = state.dry_run_as("ann", Command::SetOverride(drain)).unwrap();
        }

        let summary = summary_of(&state, &[]);
        let expected = "Clients of api.g.example and 1 more name have left a region: ";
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
