//! The warnings of `status`. Each feature formats its own warnings, and [`ClusterView::warnings`] puts them in order.
//!
//! ```text
//! state, node reports -> warnings of each feature, pools, overrides -> one list with codes, most severe first
//! ```

pub(crate) mod fences;
pub(super) mod overrides;
mod pool_weights;
pub(super) mod pools;
pub(crate) mod suspects;

use super::changes::safety_rule;
use super::status::own_report::feed_line;
use super::status::regions;
use crate::capacity::balancer_errors;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::{Finding, MayDrain};
use crate::control::admission::alarm;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::features::Features;
use crate::health::degraded::DegradedGroups;
use crate::health::{lost_paths, site_warnings};
use crate::incidents::grouping::{Incident, incidents_by_subject};
use crate::members::Members;
use crate::outcomes::advice::Advisor;
use crate::outcomes::names::Outcomes;
use crate::outcomes::requests::Requests;
use crate::outcomes::warnings::failing_requests;
use crate::takeover::overview::Overview;
use crate::{
    anycast, capacity, certificates, dns, dnssec, drills, emergency, geoip, health, hosts, members,
    rollback, serving, trial, webhooks, zones,
};
use gslb_api::{
    EmergencyLine, Expiry, FindingSeverity, MemberKind, NodeStatus, RegionStatus, StatusFinding,
    StayingNames, WarningCode,
};
use gslb_consensus::raft::RaftStatus;
use gslb_model::{AppId, EndpointId, PoolId, RegionId};
use gslb_state::{Revision, ServedState};
use std::collections::{BTreeMap, BTreeSet};
use suspects::Suspects;

/// The findings that the status of one app has. They follow from the names and pools in the state.
const ABOUT_AN_APP: [WarningCode; 18] = [
    WarningCode::RequestsFail,
    WarningCode::Diverted,
    WarningCode::Leader,
    WarningCode::SecondaryAnswers,
    WarningCode::SuspectChange,
    WarningCode::AllDown,
    WarningCode::FenceDown,
    WarningCode::Servfail,
    WarningCode::PoolOut,
    WarningCode::RegionOut,
    WarningCode::DegradedServed,
    WarningCode::Degraded,
    WarningCode::NamesStay,
    WarningCode::FamilyOut,
    WarningCode::RegionLeft,
    WarningCode::TierShort,
    WarningCode::ForcedUp,
    WarningCode::Webhook,
];

pub(crate) struct ClusterView<'a> {
    pub(crate) state: &'a ServedState,
    /// The app to which the state and the warnings are limited.
    pub(crate) app: Option<&'a AppId>,
    /// Revision of the replicated state when the nodes were polled.
    pub(crate) revision: Revision,
    pub(crate) now_ms: u64,
    pub(crate) voters_ms: u64,
    pub(crate) expiries: &'a [Expiry],
    pub(crate) regions: &'a [RegionStatus],
    pub(crate) members: &'a [NodeStatus],
    pub(crate) observers: &'a [NodeStatus],
    /// The members, followed by the observers.
    pub(crate) nodes: &'a [NodeStatus],
    /// The nodes that answer DNS queries.
    pub(crate) serving: &'a [NodeStatus],
    pub(crate) stays: &'a [StayingNames],
    /// The endpoints that clients get although they fail.
    pub(crate) failing: &'a BTreeSet<EndpointId>,
    pub(crate) outcomes: &'a Outcomes,
    pub(crate) requests: &'a Requests,
    pub(crate) emergency: &'a [EmergencyLine],
    pub(crate) suspects: &'a Suspects,
    pub(crate) failed_copies: &'a zones::primary::failed_copies::FailedCopies,
    pub(crate) servfail: &'a ClusterServfail,
    /// The members' results for the host names of endpoints.
    pub(crate) lookups: &'a hosts::Reports,
    pub(crate) balancer_probes: &'a [capacity::balancers::ProbeResult],
    pub(crate) advisor: &'a Advisor<'a>,
    pub(crate) remarks: &'a health::remarks::Remarks<'a>,
}

impl ClusterView<'_> {
    /// Returns a flag and all warnings with their codes, the most severe first. The flag is true if this node has lost
    /// the quorum or was removed.
    pub(crate) fn warnings(
        &self,
        features: &Features,
        raft: &RaftStatus,
    ) -> (bool, Vec<(WarningCode, Finding)>) {
        let &Self { state, now_ms, regions, nodes, .. } = self;
        let (alarms, is_stale) = self.member_alarms(features, raft);
        let alarms = self.with_severity(alarms, is_stale);
        // If the state is stale, node alarms come first, because all other warnings may be outdated. Otherwise warnings
        // that affect clients come first.
        let (first, later) = if is_stale { (alarms, Vec::new()) } else { (Vec::new(), alarms) };
        let frozen = health::warnings::frozen_alarms(state, |pool| self.suspects.of_pool(pool));
        let name_servers =
            members::name_servers::warnings(state, nodes, &features.context.heartbeats, now_ms);
        let hidden = features.zones.hidden(state);
        let takeovers = Overview::new(&features.context, state);
        let may_drain = |pool: &PoolId, region: &RegionId| self.advisor.may_drain(pool, region);
        let ailing = DegradedGroups::new(state);
        let degraded = |code: WarningCode| group(code.clone(), ailing.warnings(&code, &may_drain));
        let outvoted = lost_paths::warnings(state, self.remarks, now_ms, &may_drain);
        let parents = dnssec::warnings::parent_warnings(state, &features.dnssec.parents());
        let signatures = dnssec::warnings::signature_warnings(&features.context, nodes);
        let urgent = self.quorum_warnings(features, &takeovers, first);
        let groups = [
            group(WarningCode::InvalidSignatures, signatures),
            group(WarningCode::UnconfirmedLoss, alarm::warnings(state, now_ms)),
            group(WarningCode::SuspectChange, self.suspects.warnings(state)),
            group(WarningCode::UplinkDown, site_warnings::uplink_warnings(state, nodes)),
            group(WarningCode::AllDown, pools::all_down_warnings(state)),
            group(WarningCode::Leader, health::leaders::warnings(state, now_ms)),
            group(WarningCode::FenceDown, fences::warnings(state)),
            group(WarningCode::Servfail, self.servfail.warnings(state)),
            group(WarningCode::BuildFailed, serving::warnings::failed_build_warnings(nodes)),
            group(WarningCode::TransferHeld, zones::warnings::held_warnings(state)),
            group(WarningCode::TransferLoss, zones::warnings::loss_warnings(state, now_ms)),
            group(WarningCode::SecondaryZone, zones::warnings::zone_warnings(state, now_ms)),
            group(WarningCode::SteeredHidden, hidden.steered_warnings()),
            group(WarningCode::HostNames, hosts::lookup_warnings(self.lookups, state)),
            group(WarningCode::HostNames, features.host_names.deleted_alias_warnings(state)),
            group(WarningCode::ParentDs, parents),
            group(WarningCode::VerdictsFrozen, frozen),
            group(WarningCode::RequestsFail, failing_requests(state, self.requests)),
            group(WarningCode::BalancerErrors, self.balancer_warnings(&may_drain)),
            group(WarningCode::RegionUnreachable, health::detours::findings(state, false)),
            group(WarningCode::RegionUnreachable, outvoted),
            group(WarningCode::PoolOut, pools::bypassed_findings(state, false)),
            group(WarningCode::RegionOut, self.region_warnings()),
            degraded(WarningCode::DegradedServed),
            degraded(WarningCode::Degraded),
            group(WarningCode::Degraded, health::degraded::shedding_warnings(state)),
            group(WarningCode::Probe, site_warnings::unprobed_warnings(state)),
            group(WarningCode::NamesStay, self.staying(false)),
            group(WarningCode::FamilyOut, pools::family_warnings(state, self.outcomes)),
            group(WarningCode::AddressDown, health::addresses::warnings(state)),
            group(
                WarningCode::Probe,
                self.remarks.probe_findings(state, &FindingSeverity::Warning),
            ),
            group(WarningCode::RegionLeft, pools::failback_warnings(state, now_ms)),
            group(WarningCode::TierShort, pools::tier_warnings(state)),
            group(WarningCode::Capacity, capacity::warnings::capacity_warnings(regions)),
            group(WarningCode::RateLimited, dns::warnings::rate_limit_warnings(nodes)),
            group(WarningCode::ForcedUp, overrides::forced_warnings(state, self.app)),
            group(WarningCode::LostNodes, takeovers.lost_warnings(!state.dnssec.is_empty())),
            group(WarningCode::DiscardedChanges, takeovers.discarded_warnings(now_ms)),
            group(WarningCode::Node, later),
            group(WarningCode::NameServer, name_servers),
        ];
        let groups = urgent
            .into_iter()
            .chain(groups)
            .chain(self.minor_warnings(features, hidden.record_warnings()));
        let groups = groups.filter(|(code, _)| self.includes(code));
        (is_stale, flatten(groups, is_stale && !features.context.was_removed()))
    }

    /// Returns the warnings that come first, because they follow from a lost quorum.
    fn quorum_warnings(
        &self,
        features: &Features,
        takeovers: &Overview,
        alarms: Vec<Finding>,
    ) -> [Group; 6] {
        let (context, file_error) =
            (&features.context, features.context.cluster.emergency_file_error());
        [
            group(
                WarningCode::Emergency,
                emergency::warnings::uncommitted(self.emergency, file_error),
            ),
            group(WarningCode::EmergencyDropped, emergency::warnings::dropped(self.emergency)),
            group(WarningCode::ClusterSplit, takeovers.split_warnings()),
            group(WarningCode::Node, alarms),
            group(WarningCode::Emergency, emergency::caveats::warnings(context, self.emergency)),
            group(WarningCode::NamesStay, health::guarded::warnings(self.state, self.failing)),
        ]
    }

    fn balancer_warnings(&self, may_drain: MayDrain<'_>) -> Vec<Finding> {
        let harmed_in = self.requests.harmed().flat_map(|(_, requests)| &requests.harmed_in);
        let reported = harmed_in.cloned().collect();
        balancer_errors::warnings(self.state, self.balancer_probes, &reported, may_drain)
    }

    /// A region that is down is not critical if it has only servers that elect a leader.
    fn region_warnings(&self) -> Vec<Finding> {
        let judged = |it: Finding| {
            let pools = self.state.config.pools.values();
            let mut here =
                pools.filter(|pool| it.region.as_ref().is_none_or(|id| pool.reaches(id)));
            let is_critical = it.is_critical && here.any(|pool| !pool.expects_one());
            it.critical_if(is_critical)
        };
        regions::region_warnings(self.regions, self.app).into_iter().map(judged).collect()
    }

    /// Describes either the names that stay because their owner has set `single_site`, or all others that stay.
    fn staying(&self, by_choice: bool) -> Vec<Finding> {
        let stays = self.stays.iter().filter(|it| it.is_by_choice() == by_choice);
        let finding = |(text, command): (String, Option<String>)| match command
            .as_ref()
            .and_then(|it| it.strip_prefix("gslbctl "))
        {
            Some(arguments) => Finding::with_change(text, arguments),
            None => text.into(),
        };
        let kept = pool_weights::kept_by_pool_weights(self.state, !by_choice);
        StayingNames::with_commands(&Vec::from_iter(stays.cloned()))
            .map(finding)
            .chain(kept)
            .collect()
    }

    fn includes(&self, code: &WarningCode) -> bool {
        self.app.is_none() || ABOUT_AN_APP.contains(code)
    }

    /// Marks the first alarm about members as critical if it describes a lost voter or quorum.
    fn with_severity(&self, alarms: Vec<Finding>, is_stale: bool) -> Vec<Finding> {
        let is_lost = is_stale
            || self.members.iter().any(|it| !it.heard && it.node.member == MemberKind::Voter);
        let finding = |(at, it): (_, Finding)| it.critical_if(is_lost && at == 0);
        alarms.into_iter().enumerate().map(finding).collect()
    }

    /// Returns `warnings` with their severity and incident, followed by the notes. Notes are not warnings, because every
    /// released client exits with 1 for any warning.
    pub(crate) fn findings(
        &self,
        warnings: &[(WarningCode, Finding)],
        incidents: &[Incident],
        lacks_quorum: bool,
    ) -> Vec<StatusFinding> {
        let by_subject = incidents_by_subject(incidents);
        let warnings = warnings.iter().map(|(code, it)| StatusFinding {
            code: code.clone(),
            severity: if it.is_critical { FindingSeverity::Critical } else { code.severity() },
            text: it.text.clone(),
            nodes: it.nodes.clone(),
            command: it.command.clone(),
            incident: by_subject
                .get(&(it.pool.as_ref(), it.region.as_ref()))
                .or_else(|| {
                    by_subject.get(&(None, it.region.as_ref())).filter(|it| it.is_of_site())
                })
                .map(|it| it.id()),
        });
        let notes = [
            group(WarningCode::SecondaryAnswers, self.failed_copies.notes.clone()),
            group(
                WarningCode::UpgradeUnfinished,
                members::upgrade::notes(self.nodes, self.state.generation),
            ),
            group(WarningCode::Degraded, DegradedGroups::new(self.state).notes()),
            group(WarningCode::Degraded, balancer_errors::accepted_notes(self.state)),
            group(
                WarningCode::RequestsAbandoned,
                capacity::abandoned::notes(self.state, self.balancer_probes),
            ),
            group(WarningCode::PoolOut, pools::bypassed_findings(self.state, true)),
            group(WarningCode::RegionUnreachable, health::detours::findings(self.state, true)),
            group(WarningCode::NamesStay, self.staying(true)),
            group(WarningCode::Diverted, health::active_sites::diversions(self.state)),
            group(WarningCode::References, site_warnings::reference_notes(self.state, self.nodes)),
            group(
                WarningCode::SiteLoss,
                site_warnings::site_loss_notes(self.state, &self.state.config),
            ),
            group(
                WarningCode::WitnessMemory,
                trial::witnesses::memory_notes(self.state, &self.state.config),
            ),
            group(WarningCode::PartialWeight, self.remarks.share_notes(self.state)),
            group(
                WarningCode::Probe,
                self.remarks.probe_findings(self.state, &FindingSeverity::Note),
            ),
            group(WarningCode::Probe, self.remarks.no_verdict_notes(self.state, self.now_ms)),
            group(WarningCode::Degraded, health::addresses::degraded_notes(self.state)),
            group(WarningCode::Probe, self.remarks.lapse_notes(self.state)),
            group(WarningCode::Probe, health::warnings::shortage_notes(self.nodes)),
            group(WarningCode::Probe, health::warnings::late_probe_notes(self.nodes)),
            group(WarningCode::Expiry, certificates::warnings::expiry_notes(self.expiries)),
            group(
                WarningCode::ClusterTime,
                members::alarms::time_notes(self.state.time_ms, self.voters_ms),
            ),
            group(WarningCode::Webhook, webhooks::routes::notes(self.state, self.app)),
        ];
        let notes =
            flatten(notes, lacks_quorum).into_iter().filter(|(code, _)| self.includes(code));
        warnings
            .chain(notes.map(|(code, Finding { text, nodes, command, .. })| StatusFinding {
                nodes,
                command,
                incident: None,
                code,
                severity: FindingSeverity::Note,
                text,
            }))
            .collect()
    }

    /// Returns the groups of warnings that follow those about clients and nodes.
    fn minor_warnings(&self, features: &Features, hidden_records: Vec<Finding>) -> Vec<Group> {
        let &Self { state, revision: at, now_ms, nodes, .. } = self;
        vec![
            group(WarningCode::SecondaryAnswers, self.failed_copies.warnings.clone()),
            group(WarningCode::FailoverSplit, site_warnings::split_warnings(state, now_ms)),
            group(WarningCode::Anycast, anycast::warnings::anycast_warnings(state, nodes)),
            group(WarningCode::RollbackOverdue, rollback::overdue_warnings(state, now_ms)),
            group(WarningCode::Freeze, safety_rule::freeze_warnings(state, now_ms)),
            group(WarningCode::Drill, drills::reports::drill_warnings(state, now_ms)),
            group(WarningCode::ProbesPaused, health::warnings::pause_warnings(state, now_ms)),
            group(WarningCode::DrillSkipped, drills::schedules::skipped_warnings(state)),
            group(WarningCode::Override, overrides::override_warnings(state, now_ms)),
            group(WarningCode::OldWeight, overrides::old_weight_warnings(state)),
            group(WarningCode::SecretHeaders, health::secret_headers::withheld_warnings(state)),
            group(WarningCode::VantageOut, health::warnings::probing_node_warnings(state, nodes)),
            group(WarningCode::VantageOut, health::warnings::shortage_warning(state, nodes)),
            group(WarningCode::ProbesDiffer, health::warnings::dispute_warnings(state, now_ms)),
            group(
                WarningCode::PlacesMissing,
                geoip::warnings::missing_warnings(state, self.serving),
            ),
            group(WarningCode::PlacesRefused, geoip::warnings::refused_warnings(nodes)),
            group(WarningCode::PlacesDiffer, geoip::warnings::differing_warnings(self.serving)),
            group(
                WarningCode::LateBuild,
                serving::warnings::late_warnings(state, self.members, now_ms),
            ),
            group(WarningCode::OverBudget, trial::runner::refusal_warnings(nodes)),
            group(WarningCode::Observer, members::observers::warnings(self.observers, at)),
            group(
                WarningCode::Secondary,
                zones::warnings::secondary_warnings(&features.zones, state),
            ),
            group(WarningCode::Xdp, dns::xdp::warnings(nodes)),
            group(WarningCode::RecordsHidden, hidden_records),
            group(
                WarningCode::ZoneKeys,
                dnssec::steps::key_warnings(&features.dnssec, state, self.serving),
            ),
            group(
                WarningCode::Certificate,
                certificates::warnings::certificate_warnings(nodes, self.expiries),
            ),
        ]
    }

    /// Returns the alarms about members, and a flag that is true if this node's state is stale. The state is stale if
    /// the node has lost the quorum or was removed.
    fn member_alarms(&self, features: &Features, raft: &RaftStatus) -> (Vec<Finding>, bool) {
        if features.context.cluster.is_observer() {
            return (
                disconnected_warning(features).into_iter().map(Finding::from).collect(),
                false,
            );
        }
        if features.context.was_removed() {
            return (vec![members::quorum::REMOVED.to_owned().into()], true);
        }
        let (timers, when_stale) = (features.context.cluster.timers(), features.context.when_stale);
        let former = self.state.former_nodes.recent(self.state.time_ms);
        let former_names: BTreeMap<_, _> =
            former.map(|node| (node.id, node.record.name.clone())).collect();
        // Lost nodes have their own warning.
        let mut nodes = self.members.to_vec();
        nodes.retain(|status| status.node.member != MemberKind::Lost);
        let (former_names, generation) = (&former_names, self.state.generation);
        let conflicts = features.context.cluster.takeover_status().conflicts;
        let other_side = &conflicts.into_iter().flat_map(|side| side.nodes.into_keys()).collect();
        let members = Members {
            nodes: &nodes,
            former_names,
            raft,
            timers,
            when_stale,
            generation,
            other_side,
        };
        let mut alarms = members.alarms(self.revision);
        alarms.extend(members::upgrade::finishing_warnings(self.nodes, generation));
        (alarms, has_lost_quorum(raft))
    }
}

type Group = (WarningCode, Vec<Finding>);

fn group(code: WarningCode, findings: Vec<impl Into<Finding>>) -> Group {
    (code, findings.into_iter().map(Into::into).collect())
}

/// Pairs each warning with the code of its group.
fn flatten(
    groups: impl IntoIterator<Item = Group>,
    lacks_quorum: bool,
) -> Vec<(WarningCode, Finding)> {
    let coded = groups
        .into_iter()
        .flat_map(|(code, all)| all.into_iter().map(move |it| (code.clone(), it)));
    let coded = coded.map(|(code, it)| (code, if lacks_quorum { it.without_quorum() } else { it }));
    coded.collect()
}

/// Returns a warning if this node is an observer without an upstream node.
fn disconnected_warning(features: &Features) -> Option<String> {
    let feed = feed_line(features).filter(|feed| feed.upstream.is_none())?;
    let reason = feed.failed.map_or_else(String::new, |reason| format!(" Last attempt: {reason}."));
    Some(format!(
        "this observer is not connected to any node and answers from revision {}.{reason} Check that a \
         node in its [observe] from is running and reachable",
        features.context.served()
    ))
}
