//! Which sites announce the anycast addresses.

use super::{ReadLabel, revision};
use gslb_state::Revision;
use gslb_state::anycast::Route;
use serde::{Deserialize, Serialize};

/// Where a node asks another one whether it stays announced; `ipv4` or `ipv6` follows.
pub const STAYS_PATH: &str = "/v1/anycast/stays/";

/// The answer to `GET /v1/anycast`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnycastReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// By the clock of the asked node.
    pub now_ms: u64,
    /// How many sites are to stay announced, as it was set; none: half of them, rounded up.
    pub min_sites: Option<u16>,
    /// How many that is now.
    pub least: u64,
    /// Every site with a node that announces.
    pub sites: Vec<SiteLine>,
}

/// A site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteLine {
    /// Its name.
    pub site: String,
    /// What the cluster agreed on last; `nodes` says what is announced now. `announced`; `kept`: it would be withdrawn, but too few sites would be left; `draining`, then `drained`;
    /// `withdrawn`; `gone`: none of its nodes answers and reaches a router.
    pub route: RouteState,
    /// Since when.
    pub since_ms: u64,
    /// Why, unless it is announced.
    pub why: String,
    /// When an operator's drain or withdrawal ends by itself.
    pub ends_ms: Option<u64>,
    /// Its nodes.
    pub nodes: Vec<SiteNode>,
}

/// A node of a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteNode {
    /// Its name.
    pub node: String,
    /// What it says of its routes; none: it does not answer.
    pub report: Option<AnycastReport>,
    /// Since when it does not answer, so that nobody knows what it announces; none also if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_since_ms: Option<u64>,
}

/// What a node says of the routes that it announces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnycastReport {
    /// Its site.
    pub site: String,
    /// Whether clients can be sent to it; none: it runs a version that does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<SiteCondition>,
    /// `announced`, `draining` or `withdrawn`; if IPv4 and IPv6 differ, what is announced more.
    pub route: RouteState,
    /// The same of each family that it has prefixes of; none: it runs a version that does not tell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub families: Vec<FamilyLine>,
    /// Since when.
    pub since_ms: u64,
    /// Why it does not answer at the addresses, if it does not.
    pub failing: Option<String>,
    /// What it announces.
    pub prefixes: Vec<String>,
    /// To whom.
    pub routers: Vec<RouterLine>,
}

/// The routes of IPv4 or IPv6.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FamilyLine {
    /// `ipv4` or `ipv6`.
    pub family: AddressFamily,
    /// `announced`, `draining` or `withdrawn`.
    pub route: RouteState,
    /// Whether answers fail there.
    pub fails: bool,
}

/// Whether clients can be sent to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SiteCondition {
    Well,
    Failing,
    /// It stops, has not answered yet or has no session with a router.
    Gone,
}

/// A router that a node tells of its routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouterLine {
    /// Its address.
    pub address: String,
    /// Its AS number.
    #[serde(rename = "as")]
    pub asn: u32,
    /// Whether there is a session.
    pub is_up: bool,
    /// Since when there is one, or none.
    pub since_ms: u64,
    /// What stands in the way.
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
