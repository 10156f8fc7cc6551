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
use gslb_api::{NodeStatus, RegionStatus, StayingNames};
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
    pub(crate) fn warnings(&self, api: &Api, raft: &RaftStatus) -> (bool, Vec<(String, String)>) {
        let &Self { state, at, now_ms, regions, nodes, .. } = self;
        let (alarms, is_lost) = self.member_alarms(api, raft);
        // Of a state that is old all else is only what was. Else what clients feel comes first.
        let (first, later) = if is_lost { (alarms, Vec::new()) } else { (Vec::new(), alarms) };
        let told = [
            ("node", first),
            ("all_down", all_down::all_down_warnings(state)),
            ("build_failed", failed_builds::failed_build_warnings(nodes)),
            ("secondary_zone", transfers::zone_warnings(state, now_ms)),
            ("host_names", host_names::lookup_warnings(api, state)),
            ("parent_ds", parent_records::parent_warnings(state, &api.parts.local.parents())),
            ("verdicts_frozen", probes::frozen_alarms(state)),
            ("region_out", regions::region_warnings(regions)),
            ("names_stay", StayingNames::in_words(self.stays)),
            ("family_out", address_family::family_warnings(state)),
            ("region_left", manual_failback::left_warnings(state, now_ms)),
            ("tier_short", failover_tiers::tier_warnings(state)),
            ("capacity", regions::capacity_warnings(regions)),
            ("rate_limited", rate_limit::rate_limit_warnings(nodes)),
            ("forced_up", overrides::forced_warnings(state)),
            ("node", later),
            ("anycast", anycast::anycast_warnings(state, nodes)),
            ("freeze", safety_rule::freeze_warnings(state, now_ms)),
            ("drill", drill::drill_warnings(state, now_ms)),
            ("probes_paused", probe_pauses::pause_warnings(state, now_ms)),
            ("drill_skipped", drill_schedule::skipped_warnings(state)),
            ("override", overrides::override_warnings(state, now_ms)),
            ("old_weight", old_weights::old_weight_warnings(state)),
            ("secret_headers", secret_headers::withheld_warnings(state)),
            ("vantage_out", probe_disagreement::probing_node_warnings(state, nodes)),
            ("probes_differ", probe_disagreement::dispute_warnings(state, now_ms)),
            ("places_missing", places::missing_warnings(state, nodes)),
            ("places_refused", places::refused_warnings(nodes)),
            ("places_differ", places::differing_warnings(nodes)),
            ("late_build", late_builds::late_warnings(state, self.members, now_ms)),
            ("over_budget", super::trials::refusal_warnings(nodes)),
            ("observer", observers::warnings(self.observers, at)),
            ("secondary", transfers::secondary_warnings(api, state)),
            ("zone_keys", dnssec_waits::key_warnings(api, state, nodes)),
            ("certificate", certificates::certificate_warnings(nodes, state, now_ms)),
        ];
        let each = told
            .into_iter()
            .flat_map(|(code, texts)| texts.into_iter().map(move |text| (code.to_owned(), text)));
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
