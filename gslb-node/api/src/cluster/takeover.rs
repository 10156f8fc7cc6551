//! Takeovers after a lost quorum, and the choice between the sides of a split cluster.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The body of `POST /v1/takeovers`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TakeOverRequest {
    /// The cluster's name. Required unless `plan` is set.
    #[serde(default)]
    pub confirm: String,
    /// The reason, for the audit trail. Required unless `plan` is set.
    #[serde(default)]
    pub reason: String,
    /// Returns the effect without changing anything.
    #[serde(default)]
    pub plan: bool,
}

/// The response to `POST /v1/takeovers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TakeOverReply {
    /// The cluster's name.
    pub cluster: String,
    /// Whether the takeover was carried out. False for a plan.
    pub done: bool,
    /// The first revision of the new history.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The reachable members, which form the cluster after the takeover.
    pub survivors: Vec<SurvivorLine>,
    /// The names of the other members.
    pub lost: Vec<String>,
    /// Descriptions of the changes that no survivor has seen committed, and that take effect with the takeover.
    pub unconfirmed: Vec<String>,
    /// The names of the lost members that still run, but whose disks hang. Stop them before the takeover.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stalled: Vec<String>,
    /// The names of the survivors whose state may be older than what they have served before a restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<String>,
    /// The active sites of the names with manual failback afterwards, such as `iad: db.example`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub active_sites: Vec<String>,
}

/// A member that takes part in a takeover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SurvivorLine {
    /// The name of the node.
    pub name: String,
    /// The index of the last entry in the node's Raft log before the takeover.
    pub last_log_index: u64,
    /// Whether the cluster continues from the state of this node.
    pub is_source: bool,
    /// Whether the node had not joined the new history when the response was sent. The node keeps trying.
    pub is_pending: bool,
}

/// The body of `POST /v1/takeovers/choice`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ChooseSideRequest {
    /// The name or ID of a member of the side that stays.
    pub node: String,
    /// The cluster's name. Required unless `plan` is set.
    #[serde(default)]
    pub confirm: String,
    /// The reason, for the audit trail. Required unless `plan` is set.
    #[serde(default)]
    pub reason: String,
    /// Returns the effect without changing anything.
    #[serde(default)]
    pub plan: bool,
}

/// The response to `POST /v1/takeovers/choice`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ChooseSideReply {
    /// The cluster's name.
    pub cluster: String,
    /// Whether the choice was carried out. False for a plan.
    pub done: bool,
    /// The first revision of the new history.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The names of the reachable members of the chosen side.
    pub stays: Vec<String>,
    /// The names of the members that discard their state and rejoin.
    pub gives_way: Vec<String>,
    /// The names of the chosen side's members that are removed, because another side has removed them.
    pub removed: Vec<String>,
    /// The changes that each other side loses.
    pub discarded: Vec<DiscardedLine>,
    /// The active sites of the names with manual failback afterwards, such as `iad: db.example`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub active_sites: Vec<String>,
}

/// The changes that a node holds and the chosen side lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DiscardedLine {
    /// The name of the node.
    pub node: String,
    /// The backup file with the node's discarded state, on that node's machine. Absent until the node has saved it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The time at which the list was made, in ms since 1970.
    pub at_ms: u64,
    /// The changes, oldest first.
    pub changes: Vec<DiscardedChangeLine>,
    /// The number of further changes that are not listed.
    pub omitted: u64,
}

/// A change that is discarded together with its side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DiscardedChangeLine {
    /// The revision of the change on its own side.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time of the change, in ms since 1970.
    pub at_ms: u64,
    /// The user who made the change.
    pub actor: String,
    /// A description of the change, as in the audit trail.
    pub change: String,
    /// The reason that the user gave.
    pub reason: String,
}

/// The response to `GET /v1/takeovers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TakeoversReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The takeovers that led to the queried node's history, oldest first.
    pub takeovers: Vec<TakeoverLine>,
    /// The names of the members that have neither rejoined nor been removed since a takeover.
    pub lost: Vec<String>,
    /// Whether DNSSEC key rollovers are paused.
    pub rollovers_paused: bool,
    /// The other sides of a split cluster. Empty unless an admin has to choose a side.
    pub conflicts: Vec<ConflictLine>,
    /// The changes that nodes saved before they rejoined the chosen side, oldest first.
    pub discarded: Vec<DiscardedLine>,
}

/// A past takeover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TakeoverLine {
    /// The history number that the takeover started, such as the 1 in revision `1.42`.
    pub history: u32,
    /// The last revision before the takeover.
    #[serde(with = "RevisionText")]
    pub from: Revision,
    /// The time of the takeover, in ms since 1970.
    pub at_ms: u64,
    /// The admin who ordered the takeover.
    pub actor: String,
    /// The reason that the admin gave.
    pub reason: String,
    /// The names of the members that took over. A node that has been removed since is listed by its ID.
    pub survivors: Vec<String>,
}

/// Another side of the cluster, which cannot rejoin the queried node's side by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConflictLine {
    /// The names of the other side's members.
    pub nodes: Vec<String>,
    /// A stable, machine-readable code for `reason`.
    pub code: String,
    /// The reason why the sides cannot be merged.
    pub reason: String,
}
