//! What parent, zone and nodes answered about a delegation.

use super::signatures::Signature;
use gslb_api::ZoneKeyLine;
use hickory_proto::rr::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};

/// The reason why a server provided no usable answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueryError {
    pub(super) kind: QueryErrorKind,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum QueryErrorKind {
    /// This machine has no route to the server's network.
    NoRoute,
    /// The server responded with an error code.
    Rcode,
    Other,
}

impl From<String> for QueryError {
    fn from(message: String) -> Self {
        Self { kind: QueryErrorKind::Other, message }
    }
}

impl fmt::Display for QueryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// What one server of the parent says of the child.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ParentView {
    pub(super) ns: BTreeSet<Name>,
    /// Their addresses, as far as it gives them.
    pub(super) glue: BTreeMap<Name, BTreeSet<IpAddr>>,
    /// The key tags of its DS records.
    pub(super) ds: BTreeSet<u16>,
    /// The TTL of its DS records, s.
    pub(super) ds_ttl: u32,
    /// Whether it has the child itself, so that it answers from there and shows no delegation.
    pub(super) has_child: bool,
}

/// What one server of the child answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChildView {
    /// The SOA serial, if it answered with authority.
    pub(super) serial: Option<u32>,
    pub(super) ns: BTreeSet<Name>,
    pub(super) signature: Option<Signature>,
    /// Why there is none of this.
    pub(super) error: Option<QueryError>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// By server of the parent, or by what stands for servers that were not found.
    pub(super) parents: BTreeMap<String, Result<ParentView, QueryError>>,
    /// What the agreed configuration declares at the apex: hosts, and their addresses in the zone.
    pub(super) declared: BTreeMap<Name, BTreeSet<IpAddr>>,
    /// Name servers whose addresses are not known here: they were not asked.
    pub(super) unasked: BTreeSet<Name>,
    /// By address that a resolver would ask.
    pub(super) servers: BTreeMap<SocketAddr, ChildView>,
    pub(super) key: Option<ZoneKeyLine>,
    /// When all this was asked, s since 1970.
    pub(super) now_s: u64,
    /// By node: its name, and what each of its own addresses answers.
    pub(super) nodes: BTreeMap<String, BTreeMap<SocketAddr, ChildView>>,
}
