//! What `status` warns of, a file each; [`Seen::warnings`] lists them all.

pub(crate) mod address_family;
pub(crate) mod all_down;
pub(crate) mod anycast;
pub(crate) mod certificates;
pub(crate) mod failed_builds;
pub(crate) mod failover_tiers;
pub(crate) mod host_names;
pub(crate) mod late_builds;
pub(crate) mod manual_failback;
pub(crate) mod members;
pub(crate) mod named_places;
pub(crate) mod node_self_checks;
pub(crate) mod old_weights;
pub(crate) mod overrides;
pub(crate) mod parent_records;
pub(crate) mod places;
pub(crate) mod probe_disagreement;
pub(crate) mod probe_pauses;
pub(crate) mod quorum;
pub(crate) mod rate_limit;
pub(crate) mod secret_headers;
pub(crate) mod transfers;
pub(crate) mod unreachable;
pub(crate) mod upgrade;

use super::changes::{drill, drill_schedule, safety_rule};
use super::cluster::{dnssec_waits, names::Members};
use super::peers::observers;
use super::reads::{probes, regions};
use crate::control::Api;
use gslb_api::{NodeStatus, RegionStatus, StayingNames, WarningCode};
use gslb_consensus::raft::RaftStatus;
use gslb_state::{Revision, State};

pub(crate) struct Seen<'a> {
    pub(crate) state: &'a State,
    /// The revision at which the nodes were asked.
    pub(crate) at: Revision,
    pub(crate) now_ms: u64,
    pub(crate) regions: &'a [RegionStatus],
    pub(crate) members: &'a [NodeStatus],
    pub(crate) observers: &'a [NodeStatus],
    /// Both.
    pub(crate) nodes: &'a [NodeStatus],
    pub(crate) stays: &'a [StayingNames],
}

impl Seen<'_> {
    /// Whether the cluster is lost, and all warnings with their codes: the gravest first.
    pub(crate) fn warnings(
        &self,
        api: &Api,
        raft: &RaftStatus,
    ) -> (bool, Vec<(WarningCode, String)>) {
        let &Self { state, at, now_ms, regions, nodes, .. } = self;
        let (alarms, is_lost) = self.member_alarms(api, raft);
        // Of a state that is old all else is only what was. Else what clients feel comes first.
        let (first, later) = if is_lost { (alarms, Vec::new()) } else { (Vec::new(), alarms) };
        let told = [
            (WarningCode::Node, first),
            (WarningCode::AllDown, all_down::all_down_warnings(state)),
            (WarningCode::BuildFailed, failed_builds::failed_build_warnings(nodes)),
            (WarningCode::SecondaryZone, transfers::zone_warnings(state, now_ms)),
            (WarningCode::HostNames, host_names::lookup_warnings(api, state)),
            (
                WarningCode::ParentDs,
                parent_records::parent_warnings(state, &api.parts.local.parents()),
            ),
            (WarningCode::VerdictsFrozen, probes::frozen_alarms(state)),
            (WarningCode::RegionOut, regions::region_warnings(regions)),
            (WarningCode::NamesStay, StayingNames::in_words(self.stays)),
            (WarningCode::FamilyOut, address_family::family_warnings(state)),
            (WarningCode::RegionLeft, manual_failback::left_warnings(state, now_ms)),
            (WarningCode::TierShort, failover_tiers::tier_warnings(state)),
            (WarningCode::Capacity, regions::capacity_warnings(regions)),
            (WarningCode::RateLimited, rate_limit::rate_limit_warnings(nodes)),
            (WarningCode::ForcedUp, overrides::forced_warnings(state)),
            (WarningCode::Node, later),
            (WarningCode::Anycast, anycast::anycast_warnings(state, nodes)),
            (WarningCode::Freeze, safety_rule::freeze_warnings(state, now_ms)),
            (WarningCode::Drill, drill::drill_warnings(state, now_ms)),
            (WarningCode::ProbesPaused, probe_pauses::pause_warnings(state, now_ms)),
            (WarningCode::DrillSkipped, drill_schedule::skipped_warnings(state)),
            (WarningCode::Override, overrides::override_warnings(state, now_ms)),
            (WarningCode::OldWeight, old_weights::old_weight_warnings(state)),
            (WarningCode::SecretHeaders, secret_headers::withheld_warnings(state)),
            (WarningCode::VantageOut, probe_disagreement::probing_node_warnings(state, nodes)),
            (WarningCode::ProbesDiffer, probe_disagreement::dispute_warnings(state, now_ms)),
            (WarningCode::PlacesMissing, places::missing_warnings(state, nodes)),
            (WarningCode::PlacesRefused, places::refused_warnings(nodes)),
            (WarningCode::PlacesDiffer, places::differing_warnings(nodes)),
            (WarningCode::LateBuild, late_builds::late_warnings(state, self.members, now_ms)),
            (WarningCode::OverBudget, super::trials::refusal_warnings(nodes)),
            (WarningCode::Observer, observers::warnings(self.observers, at)),
            (WarningCode::Secondary, transfers::secondary_warnings(api, state)),
            (WarningCode::ZoneKeys, dnssec_waits::key_warnings(api, state, nodes)),
            (WarningCode::Certificate, certificates::certificate_warnings(nodes, state, now_ms)),
        ];
        let each = told
            .into_iter()
            .flat_map(|(code, texts)| texts.into_iter().map(move |text| (code.clone(), text)));
        (is_lost, each.collect())
    }

    /// What is wrong with the members, and whether all else is only what was.
    fn member_alarms(&self, api: &Api, raft: &RaftStatus) -> (Vec<String>, bool) {
        if api.parts.cluster.is_observer() {
            return (cut_off(api).into_iter().collect(), false);
        }
        if api.was_removed() {
            return (vec![quorum::REMOVED.to_owned()], true);
        }
        let (timers, when_stale) = (api.parts.cluster.timers(), api.parts.when_stale);
        let members = Members { nodes: self.members, raft, timers, when_stale };
        (members.alarms(self.at, self.state.generation), quorum::is_lost(raft))
    }
}

/// That this node is an observer which nobody feeds.
fn cut_off(api: &Api) -> Option<String> {
    let feed = api.feed_line().filter(|feed| feed.upstream.is_none())?;
    let why = feed.failed.map_or_else(String::new, |why| format!(" Last attempt: {why}."));
    Some(format!(
        "this observer is not connected to any node and answers from revision {}.{why} Check that a \
         node in its [observe] from is running and reachable",
        api.served()
    ))
}
