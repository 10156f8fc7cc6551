//! All runtime settings in one list.

use crate::{Consistency, ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of a list of runtime settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SettingsParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Returns only the entries that affect this app, including those for its whole regions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response to `GET /v1/settings`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SettingsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970.
    pub now_ms: u64,
    /// The overrides, weights, splits, shifts, drills and probe pauses, in this order.
    pub settings: Vec<SettingLine>,
    /// The error rates that `relearn` has accepted.
    #[serde(default)]
    pub accepted_errors: Vec<AcceptedErrorsLine>,
}

/// An error rate that `relearn` has accepted for a pool in a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AcceptedErrorsLine {
    /// The ID of the pool.
    pub pool: String,
    /// The ID of the region.
    pub region: String,
    /// The share of the requests that failed when the rate was accepted, per mille.
    pub errors_permille: u16,
    /// The share of failed requests up to which the region sheds no traffic, per mille.
    pub limit_permille: u16,
    /// The time at which the rate was last accepted, in ms since 1970.
    pub since_ms: u64,
    /// The time at which the rate is no longer accepted, in ms since 1970.
    pub expires_ms: u64,
}

string_enum! {
    /// The kind of a runtime setting.
    pub enum SettingKind {
        Drain = "drain",
        ForceUp = "force_up",
        ForceDown = "force_down",
        Weight = "weight",
        Split = "split",
        Shift = "shift",
        Drill = "drill",
        ProbePause = "probe_pause",
    }
}

/// One runtime setting. An override or weight of an app has one entry for each pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SettingLine {
    /// The kind of the setting.
    pub kind: SettingKind,
    /// The weight, the share of a shift per mille, or the ID of a drill; null for other kinds.
    pub value: Option<u64>,
    /// The kind and the value as text.
    pub description: String,
    /// The region, endpoint or steered name.
    pub target: String,
    /// The region of the target; null for a split or a shift.
    pub region: Option<String>,
    /// The pool that the setting is limited to; null if it has none.
    pub pool: Option<String>,
    /// The app, if the setting was made for all its pools; otherwise null.
    pub app: Option<AppId>,
    /// The user who made the setting.
    pub owner: String,
    /// The reason given for the setting.
    pub reason: String,
    /// The time at which the setting ends, in ms since 1970; null if it lasts until it is cleared.
    pub expires_ms: Option<u64>,
    /// The revision at which the setting was made.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
    /// Whether the caller has the rights to end the setting.
    pub may_end: bool,
}

impl SettingLine {
    pub fn describe_target(&self) -> String {
        let target = &self.target;
        match (&self.pool, &self.app) {
            (Some(pool), Some(app)) => format!("app {app} in {target} (pool {pool})"),
            (Some(pool), None) => format!("pool {pool} in {}", target.trim_end_matches('.')),
            (None, Some(app)) => format!("app {app} in {target}"),
            (None, None) if self.region.as_ref() == Some(target) => format!("region {target}"),
            (None, None) => format!("endpoint {target}"),
        }
    }
}
