//! The report of a node, and the list of nodes.

use super::{
    AnycastReport, CertificateReport, DiskPace, FeedLine, PendingChange, ReadLabel, Space, revision,
};
use gslb_model::DnsName;
use gslb_state::{Generation, Revision};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The answer to `GET /v1/node`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// Its number.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Its software.
    pub version: String,
    /// `leader`, `candidate`, `follower`, `learner`, `observer` or `stopped`.
    pub role: NodeRole,
    /// Whom it takes for the leader.
    pub leader: Option<u64>,
    /// Raft's term.
    pub term: u64,
    /// How long ago it last heard of a quorum; none: never.
    pub quorum_age_ms: Option<u64>,
    /// Why it stopped applying, if it did.
    pub halted: Option<String>,
    /// Whether its data folder is not the one that joined the cluster under its number.
    #[serde(default)]
    pub is_stranger: bool,
    /// A node that is no member any more and spoke to this one lately.
    pub stray: Option<u64>,
    /// The nodes that lacked log entries which they had confirmed to this one, within the last day.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost_entries: BTreeSet<u64>,
    /// The room of its data folder.
    #[serde(default)]
    pub space: Space,
    /// How long it takes until its log is on disk.
    #[serde(default)]
    pub disk: DiskPace,
    /// Its ways to the other nodes, by their numbers.
    #[serde(default)]
    pub ways: BTreeMap<u64, Way>,
    /// The endpoints that it leaves out by its own probes alone, while it is cut off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subtracted: Vec<String>,
    /// Why the last backup that was due failed, if it did.
    pub backup_failed: Option<String>,
    /// Which records of the audit trail it lacks, and why it has not got them yet.
    pub audit_missing: Option<String>,
    /// Why it cannot open the secrets that are sealed in the agreed state, if it cannot.
    pub sealed: Option<String>,
    /// Its certificate.
    #[serde(default)]
    pub certificate: CertificateReport,
    /// On the leader: the nodes whose clocks are more than 2 s from the voters' median, and by how
    /// many seconds they are ahead.
    #[serde(default)]
    pub clocks_apart_s: BTreeMap<u64, i64>,
    /// The newest generation of stored formats that its version reads.
    #[serde(default)]
    pub reads_generation: Generation,
    /// The agreed state that it has.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// The revision that it answers DNS by.
    #[serde(with = "revision")]
    pub served: Revision,
    /// Present while it builds a large change, or has given up building one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<PendingChange>,
    /// Which place data it uses.
    pub places: PlaceEdition,
    /// The builds that it has not finished. Absent in the reports of older releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub building: Option<PendingBuilds>,
    /// How long it has run.
    pub uptime_ms: u64,
    /// Steered answers by region.
    pub answers: BTreeMap<String, Answers>,
    /// The networks whose answers its rate limit has cut in the last minute, the most first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut_networks: Vec<CutNetworkLine>,
    /// Where it answers DNS.
    pub dns: Vec<SocketAddr>,
    /// An observer: how often it says all this, ms; none: its version does so every 5 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_ms: Option<u64>,
    /// An observer: the feed that it follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feed: Option<FeedLine>,
    /// The anycast routes that it announces, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anycast: Option<AnycastReport>,
    /// The signatures that it answers with, if zones are signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing: Option<SigningReport>,
    /// How many signed zones it answers with SERVFAIL, because it cannot decrypt their keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zones_without_key: Option<usize>,
    /// Its budget for large changes. Older versions report none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    /// On the leader: the reasons why latency tables and scheduled key rollovers were refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_changes: Vec<String>,
}

/// The resources that a node allows for building a large change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// The memory of the whole node at the peak of the build.
    pub memory_bytes: u64,
    /// The CPU time of the build.
    pub cpu_ms: u64,
}

/// The unfinished builds that the activation of a latency table or of GeoIP data waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingBuilds {
    /// How long the node has been building a latency table, ms. Absent if it has none to build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<u64>,
    /// How long the node has been fetching, loading and building GeoIP data, ms. Absent if it has none to build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub geoip_ms: Option<u64>,
}

/// A node's way to another one, as it sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Way {
    /// Whether the other one answered within the last 5 s.
    pub heard: bool,
    /// How the last question failed, if it did.
    pub missed: Option<Miss>,
    /// What the error said, if that tells more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The shortest round trip of the last few, ms; none: no answer yet.
    pub rtt_ms: Option<u64>,
}

/// How a question to another node failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Miss {
    /// Its machine is there, and nothing listens.
    Refused,
    /// Nothing came back.
    Silence,
    /// It says that the one that asks was removed from the cluster.
    Removed,
    /// One of the two did not take the other for what it should be: certificates, clocks.
    Distrust,
}

/// A network that gets less than all of its answers, because it asks for more than the rate limit lets pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutNetworkLine {
    /// The network, as `192.0.2.0/24`.
    pub network: String,
    /// How many of its answers say to use TCP or are dropped, percent.
    pub percent: u8,
}

/// Steered answers of one region.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers {
    /// Since the node's start.
    pub total: u64,
    /// Within the last minute.
    pub last_minute: u64,
    /// Within the last 5 s.
    pub last_5_s: Option<u64>,
}

impl Answers {
    /// A second, lately; a node of an older version tells only those of a minute.
    pub fn per_second(&self) -> f64 {
        self.last_5_s.map_or(self.last_minute as f64 / 60.0, |of| of as f64 / 5.0)
    }
}

/// Which place data is in use; equal on all nodes, or `status` says so.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceEdition {
    /// What it is, for people.
    pub label: String,
    /// Equal ids mean equal data.
    pub id: String,
    /// When the oldest of the data was built, in seconds since 1970; 0: not known.
    pub built_s: u64,
    /// Whether it knows little more than countries.
    pub coarse: bool,
    /// Why what the files hold now was refused, while older data, or none, is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The rollout that it has loaded and that is to come next, by its `id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
    /// Whether the node steers by other data than the GeoIP files of the active rollout.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_rollout: bool,
}

/// What an operator wants of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatLine {
    /// It stands by as a learner.
    pub standby: bool,
    /// It does not lead, and says that queries should go elsewhere.
    pub drained: bool,
    /// The number of the node that takes its place.
    pub replaced_by: Option<u64>,
}

/// The answer to `POST /v1/nodes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAdded {
    /// Its number; never given to another node.
    pub id: u64,
    /// Where it was agreed on.
    #[serde(with = "revision")]
    pub revision: Revision,
}

/// The answer to `GET /v1/nodes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodesReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Every node.
    pub nodes: Vec<NodeLine>,
}

/// One node as the cluster knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLine {
    /// Its number.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Where the other nodes reach it.
    pub raft: String,
    /// Where operators reach its API.
    pub api: String,
    /// `voter`, `learner`, `added` while it has not joined, or `observer`; an observer that is asked
    /// takes all others for `member`.
    pub member: MemberKind,
    /// Whether the node that was asked takes it for the leader.
    pub leads: bool,
    /// What an operator wants of it.
    #[serde(default)]
    pub seat: SeatLine,
    /// When its certificate ends, as it last told the node that was asked, s since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_ends_s: Option<i64>,
}

/// What a node says of the signatures that it answers with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningReport {
    /// Stands for the signed zones and their keys: nodes that say the same have the same ones.
    pub keys: String,
    /// In how many seconds the first of them end.
    pub ends_in_s: u64,
    /// For how long it has answered with these keys, s, unless `changed` has the zone.
    #[serde(default)]
    pub for_s: u64,
    /// The zones whose keys were changed last, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<ServedZone>,
}

/// For how long a node has answered with the keys that a zone has now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedZone {
    /// The zone.
    pub zone: String,
    /// For how long, s.
    pub for_s: u64,
}

impl SigningReport {
    /// For how long the node has answered with the keys that a zone has now, s.
    pub fn served_for_s(&self, zone: &DnsName) -> u64 {
        let zone = zone.to_string();
        let changed = self.changed.iter().find(|of| of.zone == zone);
        changed.map_or(self.for_s, |of| of.for_s)
    }
}

string_enum! {
    /// The part that a node has in the cluster. See [`NodeLine::member`].
    pub enum MemberKind {
        Voter = "voter",
        Learner = "learner",
        Added = "added",
        Observer = "observer",
        Member = "member",
    }
}

string_enum! {
    /// The Raft role that a node reports for itself.
    pub enum NodeRole {
        Leader = "leader",
        Candidate = "candidate",
        Follower = "follower",
        Learner = "learner",
        Observer = "observer",
        Stopped = "stopped",
    }
}
