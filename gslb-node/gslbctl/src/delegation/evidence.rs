//! What parent, zone and nodes answered about a delegation.

use super::signatures::Signature;
use gslb_api::ZoneKeyLine;
use gslb_dns_client::QueryError;
use gslb_dns_client::parent::ParentView;
use hickory_proto::rr::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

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
