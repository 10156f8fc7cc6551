//! Finds the zones whose NS records stop naming the cluster's nodes.
//!
//! Resolvers prefer a zone's own NS records to those of the parent zone (RFC 2181 5.4.1). If none of these records
//! names a node, the zone loses all its answers, although the nodes still serve it.

use super::Comparison;
use super::answers::{ADDRESSES, Answers};
use super::data::address;
use super::judge::Finding;
use super::view::{View, records_of};
use gslb_api::AnswerEffect;
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::State;
use gslb_state::safety::LossCause;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

/// An address or host name under which a node or name server is known.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    Address(IpAddr),
    Name(DnsName),
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => write!(f, "{address}"),
            Self::Name(name) => write!(f, "{name}"),
        }
    }
}

impl Comparison {
    /// Adds a loss for each zone whose NS records name nodes in `old` and none in `new`, and records the zones that
    /// name fewer nodes. `old` and `new` are the compared states.
    pub fn check_name_servers(
        &mut self,
        old: &State,
        new: &State,
        is_node: impl Fn(&Host) -> bool,
    ) {
        if self.findings.is_empty() {
            return;
        }
        let views = [View::new(old), View::new(new)];
        let [before, after] = &views;
        let has_wildcard = self.findings.keys().any(DnsName::is_wildcard);
        let is_changed = |name: &DnsName| has_wildcard || self.findings.contains_key(name);
        let is_affected =
            |apex: &&DnsName| is_changed(apex) || servers(before, apex).iter().any(is_changed);
        let affected: Vec<&DnsName> = old.apexes().filter(is_affected).collect();
        for apex in affected {
            // Other findings cover a zone that is removed or has no records.
            if servers(after, apex).is_empty() {
                continue;
            }
            let [named, kept] = views.each_ref().map(|view| {
                let mut hosts = server_hosts(view, apex);
                hosts.retain(&is_node);
                hosts
            });
            if kept.len() >= named.len() {
                continue;
            }
            self.unnamed_nodes.insert(apex.clone(), named.difference(&kept).cloned().collect());
            if kept.is_empty() {
                let findings = self.findings.entry(apex.clone()).or_default();
                findings.retain(|finding| finding.types != [rtype::NS]);
                findings.push(unreachable_zone(before, apex, &named));
            }
        }
    }

    /// Returns the zones whose NS records name fewer nodes than before, each with the hosts that are no longer named.
    pub fn unnamed_nodes(&self) -> &BTreeMap<DnsName, Vec<Host>> {
        &self.unnamed_nodes
    }
}

/// Returns the finding for a zone that no longer names any of the nodes at `named`.
fn unreachable_zone(old: &View<'_>, apex: &DnsName, named: &BTreeSet<Host>) -> Finding {
    let mut names: BTreeSet<DnsName> = old.names_at_and_below(apex).into_iter().collect();
    names.remove(apex);
    Finding {
        effect: AnswerEffect::TargetMissing,
        detail: Some("no name server is a node of this cluster any more".to_owned()),
        types: vec![rtype::NS],
        affects_all_queries: true,
        dependents: names.into_iter().collect(),
        cause: Some(LossCause::NameServers(named.iter().map(ToString::to_string).collect())),
        ..Finding::default()
    }
}

/// Returns the targets of a zone's apex NS records.
fn servers(view: &View<'_>, apex: &DnsName) -> Vec<DnsName> {
    let Some(zone) = view.zone_of(apex).filter(|zone| zone.zone.name == *apex) else {
        return Vec::new();
    };
    let records = records_of(zone, apex).into_iter().filter(|record| record.rtype == rtype::NS);
    records.filter_map(|record| DnsName::from_wire(record.rdata).ok()).collect()
}

/// Returns the addresses of a zone's name servers. A server without addresses in the cluster's zones is listed by name.
pub(super) fn server_hosts(view: &View<'_>, apex: &DnsName) -> BTreeSet<Host> {
    let mut hosts = BTreeSet::new();
    for server in servers(view, apex) {
        let answers = Answers::of(view, &server);
        let rrsets = ADDRESSES.iter().filter_map(|family| answers.rrsets.get(family));
        let values = rrsets.flat_map(|rrset| &rrset.data.all);
        let mut addresses: Vec<IpAddr> = values.filter_map(|rdata| address(rdata)).collect();
        // Below a delegation, the zone has only glue records.
        if let Some(zone) = view.zone_of(&server).filter(|_| addresses.is_empty()) {
            addresses = zone.zone.addresses_of(&server);
        }
        if addresses.is_empty() {
            hosts.insert(Host::Name(server));
        }
        hosts.extend(addresses.into_iter().map(Host::Address));
    }
    hosts
}
