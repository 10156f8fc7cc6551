//! Apps: the traffic files of single teams.

use crate::{AppliedLine, Consistency, ReadLabel, RevisionText, RollbackLine};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ExportParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Returns the file of this app instead of the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// Returns the main file together with the objects of all apps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all: bool,
}

/// The response to `GET /v1/apps`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// All apps, ordered by name.
    pub apps: Vec<AppLine>,
}

/// An app and its objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppLine {
    /// The name of the app.
    pub app: String,
    /// The app's steered names.
    pub names: Vec<String>,
    /// The app's pools.
    pub pools: Vec<String>,
    /// The app's own monitors.
    pub monitors: Vec<String>,
    /// The app's own policies.
    pub policies: Vec<String>,
    /// The app's newest apply. Absent if the history has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied: Option<AppliedLine>,
    /// The change that is rolled back unless it is confirmed. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackLine>,
}
