//! Finds the servers of the parent zone and queries them for the delegation.

use crate::QueryError;
use crate::exchange::{QueryMode, error_rcode, lookup};
use crate::keys::{Dnskey, Ds, Validation, rdata_of, validate};
use crate::stub::ResolvConf;
use futures::future::join_all;
use gslb_model::DnsName;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// Maximum number of parent servers that are queried.
const SERVERS_MAX: usize = 8;

/// The delegation as one server of the parent zone reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParentView {
    pub ns: BTreeSet<Name>,
    /// The glue addresses that the server returned for each name server.
    pub glue: BTreeMap<Name, BTreeSet<IpAddr>>,
    /// The DS records, sorted.
    pub ds: Vec<Ds>,
    /// The TTL of the DS records, in seconds.
    pub ds_ttl: u32,
    /// Whether the server also hosts the child zone. It then answers from the child zone and does not show the
    /// delegation.
    pub has_child: bool,
}

impl ParentView {
    pub fn ds_tags(&self) -> BTreeSet<u16> {
        self.ds.iter().map(Ds::tag).collect()
    }
}

/// The DS records of a zone at all servers of its parent. The servers may differ while a change spreads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParentDs {
    /// The distinct RRsets. A resolver gets one of them.
    pub rrsets: BTreeSet<Vec<Ds>>,
    /// The longest TTL.
    pub ttl_s: u32,
}

impl ParentDs {
    pub fn new<'v>(views: impl IntoIterator<Item = &'v ParentView>) -> Self {
        let mut merged = Self::default();
        for view in views {
            merged.rrsets.insert(view.ds.clone());
            merged.ttl_s = merged.ttl_s.max(view.ds_ttl);
        }
        merged
    }

    /// Returns the key tags of all records, including those that resolvers ignore.
    pub fn tags(&self) -> BTreeSet<u16> {
        self.rrsets.iter().flatten().map(Ds::tag).collect()
    }

    /// Validates the keys of the zone with each RRset. The zone is bogus if any RRset makes it so.
    pub fn validate(&self, zone: &DnsName, keys: &[Dnskey]) -> Validation {
        let mut valid = BTreeSet::new();
        for rrset in &self.rrsets {
            match validate(zone, rrset, keys) {
                Validation::Insecure => {}
                Validation::Secure(tags) => valid.extend(tags),
                Validation::Bogus => return Validation::Bogus,
            }
        }
        if valid.is_empty() { Validation::Insecure } else { Validation::Secure(valid) }
    }
}

/// Looks up the zone's DS records at the parent. If `parents` is empty, finds the parent's servers through the system
/// resolver.
///
/// # Errors
/// Fails if the parent's servers cannot be found, or if any of them gives no usable answer.
pub async fn ds_at_parent(zone: &str, parents: &[SocketAddr]) -> Result<ParentDs, String> {
    let apex: DnsName = zone.parse().map_err(|error| format!("{zone}: {error}"))?;
    let zone = Name::from_ascii(apex.to_string()).map_err(|error| error.to_string())?;
    let servers = if parents.is_empty() {
        find(&zone).await.map_err(|error| error.message)?.1
    } else {
        parents.to_vec()
    };

    let results = join_all(servers.iter().map(|server| view(*server, &zone))).await;
    let views: Result<Vec<ParentView>, QueryError> = results.into_iter().collect();
    Ok(ParentDs::new(&views.map_err(|error| error.message)?))
}

/// Finds the parent zone of `zone` and the addresses of its servers, using the system resolver.
pub async fn find(zone: &Name) -> Result<(Name, Vec<SocketAddr>), QueryError> {
    let resolver = resolver()?;
    let mut parent = zone.base_name();
    loop {
        let answer = lookup(resolver, &parent, RecordType::NS, QueryMode::Recursive)
            .await
            .map_err(|error| QueryError {
                message: format!("resolver {resolver}: {error}; use --parent ADDRESS"),
                kind: error.kind,
            })?;
        // NXDOMAIN is not an error: a private name may have no public parent, so continue upwards.
        let exists = answer.metadata.response_code != ResponseCode::NXDomain;
        if let Some(refusal) = error_rcode(&answer).filter(|_| exists) {
            return Err(format!(
                "resolver {resolver} answers {refusal} for {parent}; use --parent ADDRESS"
            )
            .into());
        }
        let hosts: BTreeSet<Name> = answer.answers.iter().filter_map(ns_host).collect();
        if !hosts.is_empty() {
            let mut servers = Vec::new();
            for host in hosts.iter().take(SERVERS_MAX) {
                let first = addresses(resolver, host).await.into_iter().next();
                servers.extend(first.map(|ip| SocketAddr::new(ip, 53)));
            }
            if servers.is_empty() {
                return Err(format!(
                    "the servers of {parent} have no addresses; use --parent ADDRESS"
                )
                .into());
            }
            return Ok((parent, servers));
        }
        if parent.is_root() {
            return Err(
                format!("cannot find the parent zone of {zone}; use --parent ADDRESS").into()
            );
        }
        parent = parent.base_name();
    }
}

fn resolver() -> Result<SocketAddr, String> {
    let first = ResolvConf::system().servers.first().copied();
    first.ok_or_else(|| "the system has no resolver; use --parent ADDRESS".to_owned())
}

/// Looks up the addresses of a host with the system resolver. Returns an empty list on failure.
pub async fn addresses_of(host: &Name) -> Vec<IpAddr> {
    let Ok(resolver) = resolver() else { return Vec::new() };
    addresses(resolver, host).await
}

async fn addresses(resolver: SocketAddr, host: &Name) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for rtype in [RecordType::A, RecordType::AAAA] {
        if let Ok(answer) = lookup(resolver, host, rtype, QueryMode::Recursive).await {
            found.extend(answer.answers.iter().filter_map(|record| record.data.ip_addr()));
        }
    }
    found
}

/// Queries one server of the parent zone for the NS, glue and DS records of `zone`.
pub async fn view(server: SocketAddr, zone: &Name) -> Result<ParentView, QueryError> {
    let answer = lookup(server, zone, RecordType::NS, QueryMode::Authoritative).await?;
    if answer.metadata.authoritative && answer.metadata.response_code == ResponseCode::NXDomain {
        return Ok(ParentView::default());
    } else if let Some(refusal) = error_rcode(&answer) {
        return Err(format!("it answers {refusal} for {zone}").into());
    }
    // The NS records are in the authority section of a referral, or in the answer section if the server also hosts the
    // child.
    let both = || answer.authorities.iter().chain(&answer.answers);
    let ns = both().filter(|r| r.name == *zone).filter_map(ns_host).collect();
    let mut glue: BTreeMap<Name, BTreeSet<IpAddr>> = BTreeMap::new();
    for record in &answer.additionals {
        if let Some(ip) = record.data.ip_addr() {
            glue.entry(record.name.to_lowercase()).or_default().insert(ip);
        }
    }
    let ds = lookup(server, zone, RecordType::DS, QueryMode::Authoritative).await?;
    if ds.authorities.iter().any(|r| r.record_type() == RecordType::SOA && r.name == *zone) {
        return Err(format!("it answers for {zone} alone, not for its parent zone").into());
    }
    // Reject an empty, non-authoritative response such as a referral, because it does not prove that there are no DS
    // records.
    if ds.answers.is_empty() && !ds.metadata.authoritative {
        return Err(format!("it is not a server of the parent zone of {zone}").into());
    }
    let mut records: Vec<Ds> =
        rdata_of(&ds.answers, RecordType::DS).map(|rdata| Ds(rdata.to_vec())).collect();
    records.sort();
    let ds_ttl = ds.answers.iter().map(|record| record.ttl).max().unwrap_or(0);
    let has_child = answer.metadata.authoritative;
    Ok(ParentView { ns, glue, ds: records, ds_ttl, has_child })
}

pub fn ns_host(record: &Record) -> Option<Name> {
    match &record.data {
        RData::NS(ns) => Some(ns.0.to_lowercase()),
        _ => None,
    }
}
