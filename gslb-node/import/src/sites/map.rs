//! The site map that an import reports: each site with its servers, and the evidence for it.

use geo::Point;
use gslb_model::text::abbreviated_list;
use serde::Serialize;
use std::fmt;

/// The sites of an import, sorted by name. Sites that are not physical locations come last.
pub type SiteMap = Vec<MappedSite>;

#[derive(Clone, Debug, Serialize)]
pub struct MappedSite {
    pub name: String,
    /// The regions with servers of the site. There are several only if the answers require that.
    pub regions: Vec<String>,
    /// Whether the servers are not in one physical location, like the host names of a CDN.
    #[serde(rename = "shared")]
    pub is_shared: bool,
    pub location: Option<Location>,
    /// Number of steered names that use the site.
    pub names: usize,
    pub servers: Vec<MappedServer>,
    pub evidence: Vec<Evidence>,
    /// The command that removes the site from all answers. Empty if the region limit leaves no region for the site.
    pub drain: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct MappedServer {
    /// The address or host name.
    pub target: String,
    /// Number of steered names that use the server.
    pub names: usize,
    /// The first of those names.
    pub example: String,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub struct Location {
    pub lat: f64,
    pub lon: f64,
}

impl From<Point> for Location {
    fn from(point: Point) -> Self {
        Self { lat: point.lat(), lon: point.lon() }
    }
}

/// A reason why servers are in one site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Evidence {
    pub kind: EvidenceKind,
    /// The label, city or network. Empty for the other kinds.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EvidenceKind {
    File,
    Label,
    HostName,
    City,
    Network,
    /// A group or a static name has both the IPv4 and the IPv6 addresses.
    Twins,
    /// The source has the addresses of a host name.
    HostAddress,
    /// The servers always occur together.
    SameGroup,
    Cdn,
    SeveralSites,
    /// The host names are the targets of plain aliases.
    Alias,
}

impl Evidence {
    pub(super) fn new(kind: EvidenceKind, value: impl fmt::Display) -> Self {
        Self { kind, value: value.to_string() }
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = &self.value;
        match self.kind {
            EvidenceKind::File => f.write_str("site file"),
            EvidenceKind::Label => write!(f, "label {value}"),
            EvidenceKind::HostName => write!(f, "{value} in a host name"),
            EvidenceKind::City => write!(f, "city {value}"),
            EvidenceKind::Network => write!(f, "network {value}"),
            EvidenceKind::Twins => f.write_str("A and AAAA twins"),
            EvidenceKind::HostAddress => f.write_str("addresses of a host name"),
            EvidenceKind::SameGroup => f.write_str("always used together"),
            EvidenceKind::Cdn => f.write_str("CDN"),
            EvidenceKind::SeveralSites => f.write_str("serves several sites"),
            EvidenceKind::Alias => f.write_str("targets of aliases"),
        }
    }
}

impl MappedSite {
    /// Formats the strongest `count` pieces of evidence.
    pub fn evidence_text(&self, count: usize) -> String {
        if self.evidence.is_empty() {
            return "no link to other servers".to_owned();
        }
        abbreviated_list(&self.evidence, count)
    }
}
