//! The timeline of past events, and the availability report.

use crate::{AnswerState, OutcomeCause};
use gslb_model::{AppId, DnsName, PoolId, RegionId};
use serde::{Deserialize, Serialize};

/// The maximum number of events in one response.
pub const EVENTS_MAX: usize = 10_000;

/// The parameters of `GET /v1/events` and `GET /v1/report`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PeriodParams {
    /// The start of the period: a duration before now such as `2h`, or a time such as `2026-12-30T04:15Z`. The default
    /// is 30 days before the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The end of the period, in the same form. The default is now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Returns only what concerns this steered name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<DnsName>,
    /// Returns only what concerns this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The maximum number of events, at most 10000. The newest events are returned. A report is always complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// Returns only the new leaders of pools, from the queried node's own records. It cannot be combined with `name` or
    /// `app`, and a report ignores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leaders: bool,
}

/// The response to `GET /v1/events`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EventsReply {
    /// The events, oldest first.
    pub events: Vec<PastEvent>,
    /// The number of older events in the period that the limit omits.
    pub omitted: usize,
    /// With `name`, where its clients went during the listed events, oldest first. Each entry lasts until the next one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<PastAnswers>,
}

/// The answers of a name during one period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PastAnswers {
    /// The start of the period, in ms since 1970.
    pub from_ms: u64,
    /// The worst answer; null if no member has data, or if the name was not steered.
    pub state: Option<AnswerState>,
    /// The worst harm to clients, which includes `failing_requests` and `no_leader`. Absent if all clients were served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<OutcomeCause>,
    /// The regions that some client got.
    pub regions: Vec<RegionId>,
    /// The pools that some client got.
    pub pools: Vec<PoolId>,
}

/// One entry of the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PastEvent {
    /// The time of the event, in ms since 1970.
    pub at_ms: u64,
    /// The kind of event: `down` or `up` for an endpoint, `answers` for a name, `incident`, `resolved`, `change`,
    /// `drill`, or `unknown` for the start of a period without data.
    pub kind: PastEventKind,
    /// What happened, for people.
    pub what: String,
    /// The reason, for people. It may be empty.
    pub detail: String,
}

string_enum! {
    /// The kind of a [`PastEvent`].
    pub enum PastEventKind {
        Down = "down",
        Up = "up",
        Answers = "answers",
        Incident = "incident",
        Resolved = "resolved",
        Change = "change",
        Drill = "drill",
        Unknown = "unknown",
    }
}

/// The response to `GET /v1/report`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AvailabilityReply {
    /// The start of the period, in ms since 1970.
    pub from_ms: u64,
    /// The end of the period, in ms since 1970.
    pub to_ms: u64,
    /// The part of the period without data, in ms. It counts as neither healthy nor unhealthy.
    pub unknown_ms: u64,
    /// A description of the unknown time for which another member may have data. Absent if every member has confirmed
    /// that it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The apps. An app has the times of its worst name.
    pub apps: Vec<Availability>,
    /// The steered names that existed in the period, worst first.
    pub names: Vec<Availability>,
}

/// The availability of an app or a steered name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Availability {
    /// The app; null for a name of the main file.
    pub app: Option<AppId>,
    /// The steered name; null for an app as a whole.
    pub name: Option<DnsName>,
    /// The time in which all clients got working endpoints, in ms.
    pub healthy_ms: u64,
    /// The time in which some clients got failing endpoints, the fallback or no address, in ms.
    pub unhealthy_ms: u64,
    /// The healthy part of these two times, in percent, rounded down to three decimals; null if both are 0.
    pub healthy_percent: Option<f64>,
    /// The time in which clients were harmed, in ms: `unhealthy_ms`, and the time in which requests failed or a pool
    /// had no leader.
    #[serde(default)]
    pub harmed_ms: u64,
    /// The part of the known time without any harm, in percent, rounded down to three decimals; null if no time is known.
    #[serde(default)]
    pub served_percent: Option<f64>,
    /// The number of incidents.
    pub incidents: u64,
    /// The number of failures after which clients got other regions or pools.
    pub failovers: u64,
    /// The median time from the first failed probe until the answers changed, in ms; null without a measurement.
    pub failover_median_ms: Option<u64>,
    /// The longest such time, in ms; null without a measurement.
    pub failover_max_ms: Option<u64>,
    /// The sum of these times, in ms. It is part of `healthy_ms`, although clients got a failed endpoint.
    pub failover_total_ms: u64,
    /// The number of drills.
    pub drills: u64,
}
