//! The answers of the parent's servers, the zone's name servers and the nodes, from which a delegation is evaluated.

use super::signatures::Signature;
use gslb_api::ZoneKeyLine;
use gslb_dns_client::QueryError;
use gslb_dns_client::keys::Dnskey;
use gslb_dns_client::parent::ParentView;
use hickory_proto::rr::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The answers of one server of the child zone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChildView {
    /// The SOA serial. `None` if the answer was not authoritative.
    pub(super) serial: Option<u32>,
    pub(super) ns: BTreeSet<Name>,
    pub(super) signature: Option<Signature>,
    /// The error, if the query failed.
    pub(super) error: Option<QueryError>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// The answer of each server of the parent zone, by address. If the servers could not be found, the map holds the
    /// error under a placeholder key.
    pub(super) parents: BTreeMap<String, Result<ParentView, QueryError>>,
    /// The apex name servers in the committed configuration, with their in-zone addresses.
    pub(super) declared: BTreeMap<Name, BTreeSet<IpAddr>>,
    /// The name servers that were not queried because their addresses are unknown.
    pub(super) unqueried: BTreeSet<Name>,
    /// The answers from each address that a resolver would query.
    pub(super) servers: BTreeMap<SocketAddr, ChildView>,
    /// The servers that answer address queries, but have no SOA record. Empty if the cluster serves the zone.
    pub(super) address_servers: BTreeSet<SocketAddr>,
    /// The addresses of the name servers that the parent names.
    pub(super) delegated: BTreeSet<IpAddr>,
    /// The name of the node behind each of `servers` that is a node. `None` if the cluster does not serve the zone, or
    /// if its nodes are unknown.
    pub(super) identified: Option<BTreeMap<SocketAddr, String>>,
    /// Whether the cluster transfers the zone to a secondary server.
    pub(super) has_secondary: bool,
    pub(super) key: Option<ZoneKeyLine>,
    /// The cluster's keys for the zone: the active KSK, and the keys that a node has returned.
    pub(super) dnskeys: Vec<Dnskey>,
    /// The time of the queries, in seconds since the Unix epoch.
    pub(super) now_s: u64,
    /// The answers from each DNS address of each node, by node name.
    pub(super) nodes: BTreeMap<String, BTreeMap<SocketAddr, ChildView>>,
}
