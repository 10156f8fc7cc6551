//! The conclusions that a node draws from its status: the state of `status --check`, the quorum, and the level of each
//! region. Clients only read them.

use crate::{
    ClientsState, FindingSeverity, HealthState, MemberKind, NodeReport, NodeStatus, RegionPool,
    RegionStatus, SIGNATURES_LOW_S, StatusReply,
};
use serde::{Deserialize, Serialize};

/// The quorum counts as lost after this long without contact, in ms. With any setting of the Raft timers, a leader
/// hears from its quorum several times within this period.
const QUORUM_AGE_MS_MAX: u64 = 8_000;

/// The utilization from which a region needs attention, in percent.
pub const NEARLY_FULL_PERCENT: f64 = 80.0;

/// The queried node's verdict on the cluster, or on the app to which the status is limited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StatusVerdict {
    /// The state that `status --check` reports: `ok`, `warning`, `critical` or `unknown`.
    pub state: CheckState,
    /// Whether the queried node has had contact with a quorum within the last 8 s.
    pub has_quorum: bool,
}

string_enum! {
    /// The state that `status --check` reports. Any other value counts as `unknown`.
    pub enum CheckState {
        Ok = "ok",
        Warning = "warning",
        Critical = "critical",
        Unknown = "unknown",
    }
}

string_enum! {
    /// The condition of a region, with the worst effect on clients first. A `manual` region is healthy, but an operator
    /// has changed its traffic. A `degraded` region is up in every pool, but some of its endpoints have failed, are
    /// degraded or fail requests.
    pub enum RegionLevel {
        Failing = "failing",
        Unknown = "unknown",
        Down = "down",
        Partial = "partial",
        Overloaded = "overloaded",
        NearlyFull = "nearly_full",
        Manual = "manual",
        Degraded = "degraded",
        Up = "up",
        Unused = "unused",
    }
}

impl RegionLevel {
    /// Returns a key that sorts the worst level first. Any other value counts as `unknown`.
    pub fn rank(&self) -> u8 {
        match self {
            Self::Failing => 0,
            Self::Unknown | Self::Other(_) => 1,
            Self::Down => 2,
            Self::Partial => 3,
            Self::Overloaded => 4,
            Self::NearlyFull => 5,
            Self::Manual => 6,
            Self::Degraded => 7,
            Self::Up => 8,
            Self::Unused => 9,
        }
    }
}

impl StatusReply {
    /// Sets `verdict` and the `level` of each region from the other fields, which must be final.
    pub fn judge(&mut self) {
        for region in &mut self.regions {
            region.level = Some(region_level(region));
        }
        self.verdict =
            Some(StatusVerdict { state: check_state(self), has_quorum: has_recent_quorum(self) });
    }

    /// Returns whether the verdict reports a quorum.
    pub fn has_quorum(&self) -> bool {
        self.verdict.as_ref().is_some_and(|verdict| verdict.has_quorum)
    }
}

impl RegionStatus {
    /// Iterates over the pools in which the region is not up although enough of its endpoints pass their health checks.
    pub fn pools_taken_out(&self) -> impl Iterator<Item = &RegionPool> {
        self.pools.iter().filter(|pool| !pool.is_up && pool.sound >= usize::from(pool.min_healthy))
    }
}

/// Returns the report of the queried node.
fn own_report(reply: &StatusReply) -> Option<&NodeReport> {
    reply.nodes.iter().find(|status| status.node.id == reply.asked)?.report.as_ref()
}

fn has_recent_quorum(reply: &StatusReply) -> bool {
    let is_observer = own_report(reply).is_some_and(|report| report.feed.is_some());
    // A restarted node names its stored leader, even if it has not reached any other node since.
    let is_recent = reply.read.age_ms.is_some_and(|age_ms| age_ms <= QUORUM_AGE_MS_MAX);
    (is_observer || reply.leader.is_some()) && is_recent
}

fn check_state(reply: &StatusReply) -> CheckState {
    let feed = own_report(reply).and_then(|report| report.feed.as_ref());
    let is_cut_off = feed.is_some_and(|feed| feed.upstream.is_none());
    if is_cut_off || are_clients(reply, ClientsState::Unknown) {
        CheckState::Unknown
    } else if reply.app.is_some() {
        app_state(reply)
    } else {
        cluster_state(reply)
    }
}

/// Determines the state of the whole cluster. The critical conditions match the critical Prometheus alerts.
fn cluster_state(reply: &StatusReply) -> CheckState {
    let is_critical = !has_recent_quorum(reply)
        || are_clients(reply, ClientsState::Failing)
        || has_critical_finding(reply)
        || reply.nodes.iter().any(is_in_trouble);

    // An observer does not warn about unreachable members, so check reachability here.
    let are_all_heard = reply.nodes.iter().all(|status| status.heard);
    if is_critical {
        CheckState::Critical
    } else if is_calm(reply) && are_all_heard {
        CheckState::Ok
    } else {
        CheckState::Warning
    }
}

/// Determines the state of one app. Without a quorum, the node's view of the app may be outdated.
fn app_state(reply: &StatusReply) -> CheckState {
    if reply.has_failing_clients() || has_critical_finding(reply) {
        CheckState::Critical
    } else if !has_recent_quorum(reply) {
        CheckState::Unknown
    } else if is_calm(reply) {
        CheckState::Ok
    } else {
        CheckState::Warning
    }
}

fn are_clients(reply: &StatusReply, state: ClientsState) -> bool {
    reply.clients.as_ref().is_some_and(|clients| clients.state == state)
}

fn has_critical_finding(reply: &StatusReply) -> bool {
    reply.findings.iter().any(|finding| finding.severity == FindingSeverity::Critical)
}

fn is_calm(reply: &StatusReply) -> bool {
    reply.warnings.is_empty()
        && reply.down.is_empty()
        && reply.regions.iter().all(|region| region.state != HealthState::Unknown)
}

/// Returns whether the state of a node is critical. A drained node may stop; a finding reports an earlier failure.
fn is_in_trouble(status: &NodeStatus) -> bool {
    let is_drained = status.node.seat.drained;
    if !status.heard && is_drained {
        return false;
    }
    if !status.heard && status.node.member == MemberKind::Voter {
        return true;
    }

    let Some(report) = &status.report else { return false };
    (report.halted.is_some() && !is_drained)
        || report.zones_without_key.is_some_and(|zones| zones > 0)
        || report.signing.as_ref().is_some_and(|signing| signing.ends_in_s < SIGNATURES_LOW_S)
}

fn region_level(region: &RegionStatus) -> RegionLevel {
    match region.own_state() {
        HealthState::Failing => RegionLevel::Failing,
        HealthState::Unknown => RegionLevel::Unknown,
        HealthState::Down => RegionLevel::Down,
        HealthState::Partial => RegionLevel::Partial,
        HealthState::Degraded => RegionLevel::Degraded,
        HealthState::Unused => RegionLevel::Unused,
        HealthState::Drained | HealthState::ForcedDown | HealthState::Drill => {
            level_out_of_service(region)
        }
        HealthState::Up => level_in_service(region),
    }
}

/// Judges a region that an operator has taken out. Its state hides the health check results, which decide whether the
/// region can return to service.
fn level_out_of_service(region: &RegionStatus) -> RegionLevel {
    let failed_pools =
        region.pools.iter().filter(|pool| pool.sound < usize::from(pool.min_healthy).min(pool.of));
    match failed_pools.count() {
        0 => RegionLevel::Manual,
        failed if failed == region.pools.len() => RegionLevel::Down,
        _ => RegionLevel::Partial,
    }
}

fn level_in_service(region: &RegionStatus) -> RegionLevel {
    let used_percent = region.used_percent.unwrap_or_default();
    let has_bad_endpoints = region.site_state.is_none()
        && region.pools.iter().any(|pool| pool.sound < pool.of || pool.degraded > 0);

    if used_percent > 100.0 || region.kept_per_mille.is_some() {
        RegionLevel::Overloaded
    } else if used_percent >= NEARLY_FULL_PERCENT {
        RegionLevel::NearlyFull
    } else if region.failing_requests.is_some() || has_bad_endpoints {
        RegionLevel::Degraded
    } else if is_under_manual_control(region) {
        RegionLevel::Manual
    } else {
        RegionLevel::Up
    }
}

fn is_under_manual_control(region: &RegionStatus) -> bool {
    matches!(region.state, HealthState::Drill | HealthState::Drained | HealthState::ForcedDown)
        || region.overridden.is_some()
        || region.weight != region.declared
        || (region.site_state.is_some() && region.pools_taken_out().next().is_some())
}
