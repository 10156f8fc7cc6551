//! The status of anycast sites and their routes.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use gslb_state::anycast::Route;
use serde::{Deserialize, Serialize};

/// The path that a node requests to check whether a peer will keep announcing its routes. `ipv4` or `ipv6` is appended.
pub const STAYS_PATH: &str = "/v1/anycast/stays/";

/// The response to `GET /v1/anycast`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AnycastReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970.
    pub now_ms: u64,
    /// The configured minimum number of announced sites; null for the default, which is half of the sites, rounded up.
    pub min_sites: Option<u16>,
    /// The minimum number of announced sites that is currently in effect.
    pub least: u64,
    /// All sites that have a node configured for anycast.
    pub sites: Vec<SiteLine>,
}

/// An anycast site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SiteLine {
    /// The name of the site.
    pub site: String,
    /// The site's last committed route state: `announced`, `kept`, `draining`, `drained`, `withdrawn` or `gone`. `kept`
    /// means still announced, because too few sites would remain otherwise. `gone` means that no node of the site both
    /// answers queries and reaches a router. `nodes` shows the current announcements.
    pub route: RouteState,
    /// The time at which the site entered this state, in ms since 1970.
    pub since_ms: u64,
    /// The reason for the state. Empty if the site is announced.
    pub why: String,
    /// The time at which an operator's drain or withdrawal expires, in ms since 1970; null if there is no expiry.
    pub ends_ms: Option<u64>,
    /// The nodes of the site.
    pub nodes: Vec<SiteNode>,
}

/// A node of an anycast site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SiteNode {
    /// The name of the node.
    pub node: String,
    /// The node's report on its routes; null if the node is unreachable.
    pub report: Option<AnycastReport>,
    /// The time since which the node has been unreachable and its routes unknown, in ms since 1970. Absent if the node
    /// is reachable or has never been reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_since_ms: Option<u64>,
}

/// A node's report on the anycast routes that it announces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AnycastReport {
    /// The name of the node's site.
    pub site: String,
    /// Whether the node can serve clients.
    pub condition: SiteCondition,
    /// The route state: `announced`, `draining` or `withdrawn`. If IPv4 and IPv6 differ, this is the state that comes
    /// first in this list.
    pub route: RouteState,
    /// The route state of each address family that has prefixes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub families: Vec<FamilyLine>,
    /// The time at which the node entered this route state, in ms since 1970.
    pub since_ms: u64,
    /// The reason why the node fails to answer at the anycast addresses; null if it answers.
    pub failing: Option<String>,
    /// The prefixes that the node announces.
    pub prefixes: Vec<String>,
    /// The routers to which the node announces its prefixes.
    pub routers: Vec<RouterLine>,
}

/// The state of a node's IPv4 or IPv6 routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FamilyLine {
    /// The address family: `ipv4` or `ipv6`.
    pub family: AddressFamily,
    /// The route state: `announced`, `draining` or `withdrawn`, or `gone` if no BGP session for this family is up.
    pub route: RouteState,
    /// Whether the node fails to answer queries over this address family.
    pub fails: bool,
}

/// Whether an anycast node can serve clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum SiteCondition {
    #[default]
    Well,
    Failing,
    /// The node is stopping, has not answered a query yet, or has no BGP session.
    Gone,
}

/// A BGP router to which a node announces its routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RouterLine {
    /// The address of the router.
    pub address: String,
    /// The AS number of the router.
    #[serde(rename = "as")]
    pub asn: u32,
    /// Whether the BGP session is established.
    pub is_up: bool,
    /// The time at which the session last went up or down, in ms since 1970.
    pub since_ms: u64,
    /// The problem with the session; null if there is none.
    pub problem: Option<String>,
}

string_enum! {
    /// The state of the anycast routes of a site or node. See [`SiteLine::route`].
    pub enum RouteState {
        Announced = "announced",
        Kept = "kept",
        Draining = "draining",
        Drained = "drained",
        Withdrawn = "withdrawn",
        Gone = "gone",
    }
}

string_enum! {
    /// An IP version.
    pub enum AddressFamily {
        Ipv4 = "ipv4",
        Ipv6 = "ipv6",
    }
}

impl From<Route> for RouteState {
    fn from(route: Route) -> Self {
        match route {
            Route::Announced => Self::Announced,
            Route::Kept => Self::Kept,
            Route::Drained => Self::Drained,
            Route::Withdrawn => Self::Withdrawn,
            Route::Gone => Self::Gone,
        }
    }
}

impl AddressFamily {
    /// Returns the spelling for messages, such as `IPv4`.
    pub fn label(&self) -> &str {
        match self {
            Self::Ipv4 => "IPv4",
            Self::Ipv6 => "IPv6",
            Self::Other(text) => text,
        }
    }
}
