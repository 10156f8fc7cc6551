//! Matches NS records with nodes, and warns about records that name a dead or removed node.
//!
//! The check sends no queries. It compares the name servers of each zone with the hosts that the cluster has recorded
//! for its nodes. A name server that matches no node is never reported, because its address may belong to a NAT
//! gateway, a proxy or another provider.

use crate::context::Context;
use crate::context::finding::Finding;
use crate::context::peers::Heartbeats;
use crate::context::reports::reachable_reports;
use crate::context::text::{first_and_more, format_span};
use geo::Prefix;
use gslb_api::{NodeReport, NodeStatus, WarningCode};
use gslb_data_path::compare::Host;
use gslb_model::record::rtype;
use gslb_model::{DnsName, RecordRef};
use gslb_state::State;
use gslb_state::records::ServedZone;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::net::SocketAddr;

/// The hosts and anycast prefixes under which the members and observers are known.
pub(crate) struct NodeHosts {
    hosts: BTreeSet<Host>,
    anycast: Vec<Prefix>,
}

impl NodeHosts {
    /// Collects the hosts from the state and the last heartbeats. `listeners` are the DNS addresses of this node.
    pub(crate) fn new(context: &Context, state: &State, listeners: &[SocketAddr]) -> Self {
        let own = listeners.iter().map(SocketAddr::ip).filter(|ip| !ip.is_unspecified());
        let mut all = Self { hosts: own.map(Host::Address).collect(), anycast: Vec::new() };
        // Lost nodes count too, because they remain name servers until they are removed.
        let members = state.nodes.iter().filter(|(id, _)| !state.is_witness(**id));
        let members = members.map(|(id, node)| (*id, [&node.raft, &node.api]));
        let observers = state.observers.iter().map(|(id, node)| (*id, [&node.feed, &node.api]));
        for (id, advertised) in members.chain(observers) {
            let report = context.heartbeats.last(id).map(|last| last.report);
            all.hosts.extend(hosts_of_node(state, advertised, report.as_ref()));
            let anycast = report.iter().filter_map(|report| report.anycast.as_ref());
            let prefixes = anycast.flat_map(|anycast| &anycast.prefixes);
            all.anycast.extend(prefixes.filter_map(|prefix| prefix.parse::<Prefix>().ok()));
        }
        all
    }

    pub(crate) fn contains(&self, host: &Host) -> bool {
        self.hosts.contains(host)
            || matches!(host, Host::Address(ip) if self.anycast.iter().any(|prefix| prefix.contains(*ip)))
    }
}

/// A node that gives no current answers.
struct LostNode<'a> {
    name: &'a str,
    cause: Cause,
    hosts: BTreeSet<Host>,
}

#[derive(Clone, Copy)]
enum Cause {
    Unreachable,
    Maintenance,
    Witness,
    Removed { id: u64, ms_ago: u64 },
}

/// Returns one warning for each witness, dead or removed node that an NS record names. `nodes` holds members and observers.
pub(super) fn warnings(
    state: &State,
    nodes: &[NodeStatus],
    in_maintenance: &BTreeSet<u64>,
    heartbeats: &Heartbeats,
    now_ms: u64,
) -> Vec<Finding> {
    let lost = lost_nodes(state, nodes, in_maintenance, heartbeats, now_ms);
    if lost.is_empty() {
        return Vec::new();
    }
    let running = running_hosts(state, nodes);
    let zones_by_server = name_servers(state);
    let mut servers: BTreeMap<Host, &DnsName> = BTreeMap::new();
    for server in zones_by_server.keys() {
        let hosts = hosts_of_name(state, server).into_iter().filter(|host| !running.contains(host));
        servers.extend(hosts.map(|host| (host, server)));
    }
    let warning = |node: &LostNode<'_>| {
        // Remove each match, so that an address that several former nodes had is reported once.
        let named: BTreeSet<&DnsName> =
            node.hosts.iter().filter_map(|host| servers.remove(host)).collect();
        let zones = named.iter().filter_map(|server| zones_by_server.get(*server)).flatten();
        let zones: BTreeSet<&DnsName> = zones.copied().collect();
        (!named.is_empty()).then(|| describe(node, &Vec::from_iter(named), &Vec::from_iter(zones)))
    };
    lost.iter().filter_map(warning).collect()
}

fn describe(node: &LostNode<'_>, servers: &[&DnsName], zones: &[&DnsName]) -> Finding {
    let (servers, zones, name) = (first_and_more(servers), first_and_more(zones), node.name);
    let warning = |topic: &'static str, condition: &str| {
        let problem =
            format!("name server {servers} of zone {zones} is node {name}, which {condition}");
        Finding::warning(WarningCode::NameServer, topic, problem).node(name)
    };
    let records = "its NS record and addresses from the zone and from the parent zone";

    match node.cause {
        Cause::Removed { id, ms_ago } => {
            let condition = format!(
                "was removed {} ago: resolvers that try that server get outdated answers or none",
                format_span(ms_ago / 1_000)
            );
            let advice = format!(
                "If another node replaces it, give the name server that node's addresses. Otherwise remove {records}"
            );
            // Several former nodes can have the same name.
            warning("removed", &condition).object(id).advice(advice)
        }
        Cause::Witness => {
            let condition = "is a witness and answers no queries";
            warning("witness", condition).advice(format!("Remove {records}"))
        }
        Cause::Maintenance => {
            let condition =
                "is out for planned work: resolvers that try that server wait for a timeout";
            warning("maintenance", condition)
        }
        Cause::Unreachable => {
            let condition = "is unreachable: resolvers that try that server wait for a timeout";
            warning("unreachable", condition).advice(format!("Start the node, or remove {records}"))
        }
    }
}

/// Returns whether a node answers queries, and this node or any peer reaches it.
fn is_answering(status: &NodeStatus, nodes: &[NodeStatus]) -> bool {
    let reaches =
        |report: &NodeReport| report.ways.get(&status.node.id).is_some_and(|way| way.heard);
    status.node.serves()
        && (status.heard || status.node.too_old || reachable_reports(nodes).any(reaches))
}

fn lost_nodes<'a>(
    state: &'a State,
    nodes: &'a [NodeStatus],
    in_maintenance: &BTreeSet<u64>,
    heartbeats: &Heartbeats,
    now_ms: u64,
) -> Vec<LostNode<'a>> {
    let dead = nodes.iter().filter(|status| !is_answering(status, nodes)).map(|status| LostNode {
        name: &status.node.name,
        cause: if !status.node.serves() {
            Cause::Witness
        } else if in_maintenance.contains(&status.node.id) {
            Cause::Maintenance
        } else {
            Cause::Unreachable
        },
        hosts: hosts_of_node(state, [&status.node.raft, &status.node.api], status.report.as_ref()),
    });
    let removed = state.former_nodes.recent(now_ms).map(|former| {
        let report = heartbeats.last(former.id).map(|last| last.report);
        LostNode {
            name: &former.record.name,
            cause: Cause::Removed {
                id: former.id,
                ms_ago: now_ms.saturating_sub(former.removed_ms),
            },
            hosts: hosts_of_node(state, [&former.record.raft, &former.record.api], report.as_ref()),
        }
    });
    dead.chain(removed).collect()
}

/// Returns the hosts at which a running node or a secondary server answers, and the anycast prefixes of running nodes.
fn running_hosts(state: &State, nodes: &[NodeStatus]) -> NodeHosts {
    let running = nodes.iter().filter(|status| is_answering(status, nodes)).flat_map(|status| {
        hosts_of_node(state, [&status.node.raft, &status.node.api], status.report.as_ref())
    });
    let secondaries = state.secondaries.values().flat_map(|secondary| &secondary.notify);
    let secondaries = secondaries.map(|address| Host::Address(address.ip()));
    let anycast = reachable_reports(nodes).filter_map(|report| report.anycast.as_ref());
    let prefixes: BTreeSet<&String> = anycast.flat_map(|anycast| &anycast.prefixes).collect();
    let prefixes = prefixes.into_iter().filter_map(|prefix| prefix.parse().ok()).collect();
    NodeHosts { hosts: running.chain(secondaries).collect(), anycast: prefixes }
}

/// Returns the hosts in a node's advertised `host:port` addresses, and the addresses of its DNS listeners.
fn hosts_of_node(
    state: &State,
    advertised: [&String; 2],
    report: Option<&NodeReport>,
) -> BTreeSet<Host> {
    let listeners = report.into_iter().flat_map(|report| &report.dns).map(|at| at.ip());
    let mut hosts: BTreeSet<Host> =
        listeners.filter(|ip| !ip.is_unspecified()).map(Host::Address).collect();
    for host in advertised.map(|address| gslb_identity::host_of(address)) {
        if let Ok(address) = host.parse() {
            hosts.insert(Host::Address(address));
        } else if let Ok(name) = host.parse() {
            hosts.extend(hosts_of_name(state, &name));
        }
    }
    hosts
}

/// Returns the addresses that the cluster's own zones have for a name, or the name itself if the zones have none.
fn hosts_of_name(state: &State, name: &DnsName) -> Vec<Host> {
    let apex = successors(Some(name.clone()), DnsName::parent).find(|apex| state.has_zone(apex));
    let records = apex.map_or_else(Vec::new, |apex| records_of(state, &apex, name));
    let addresses: Vec<Host> =
        records.iter().filter_map(RecordRef::address).map(Host::Address).collect();
    if addresses.is_empty() { vec![Host::Name(name.clone())] } else { addresses }
}

/// Returns the targets of all apex NS records, each with the zones that list the target.
fn name_servers(state: &State) -> BTreeMap<DnsName, Vec<&DnsName>> {
    let mut servers: BTreeMap<DnsName, Vec<&DnsName>> = BTreeMap::new();
    for apex in state.apexes() {
        let records = records_of(state, apex, apex).into_iter().filter(|r| r.rtype == rtype::NS);
        for server in records.filter_map(|record| DnsName::from_wire(record.rdata).ok()) {
            servers.entry(server).or_default().push(apex);
        }
    }
    servers
}

/// Returns the records of a name in the zone `apex`, including dynamic and transferred records.
fn records_of<'s>(state: &'s State, apex: &DnsName, name: &'s DnsName) -> Vec<RecordRef<'s>> {
    state.zone(apex).map_or_else(Vec::new, |zone| {
        ServedZone::new(&state.config, zone, &state.dynamic_records).records_of(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::declared;
    use crate::members::alarms::tests::node;
    use gslb_api::{AnycastReport, Way};
    use gslb_test_traffic::TrafficFile;

    /// Returns the warnings for a zone whose only name server has `address`, after `change` has modified two nodes.
    /// Node 1 (192.0.2.1) runs, and node 2 (192.0.2.2) is dead.
    fn warnings_for(address: &str, change: impl FnOnce(&mut [NodeStatus])) -> Vec<String> {
        let records = format!(
            "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\n@ 60 NS ns.other.test.\nns 60 A {address}"
        );
        let mut file = TrafficFile::default();
        file.zone("a.example").records(records);
        let state = declared(&file.finish());
        let mut nodes = [1, 2].map(|id| node(id, BTreeMap::new()));
        nodes[1].heard = false;
        change(&mut nodes);

        let drained = nodes.iter().filter(|status| status.node.seat.drained);
        let in_maintenance = drained.map(|status| status.node.id).collect();
        texts(&warnings(&state, &nodes, &in_maintenance, &Heartbeats::default(), 0))
    }

    fn report(status: &mut NodeStatus) -> &mut NodeReport {
        status.report.as_mut().unwrap()
    }

    fn listen(status: &mut NodeStatus, address: &str) {
        report(status).dns.push(address.parse().unwrap());
    }

    #[test]
    fn dead_node_is_found_by_address_listener_or_host_name() {
        let found = warnings_for("192.0.2.2", |_| {});
        let expected =
            "name server ns.a.example. of zone a.example. is node n2, which is unreachable";
        assert!(found.len() == 1 && found[0].starts_with(expected), "{found:?}");
        let by_listener =
            warnings_for("203.0.113.2", |nodes| listen(&mut nodes[1], "203.0.113.2:53"));
        assert_eq!(by_listener, found);
        for host in ["ns.a.example", "ns.other.test"] {
            let found =
                warnings_for("203.0.113.2", |nodes| nodes[1].node.api = format!("{host}:8053"));
            assert!(found.len() == 1 && found[0].contains(host), "{found:?}");
        }
    }

    #[test]
    fn running_witness_is_no_name_server() {
        let found = warnings_for("192.0.2.1", |nodes| nodes[0].node.witness = true);
        assert!(found.len() == 1 && found[0].contains("n1, which is a witness"), "{found:?}");
    }

    #[test]
    fn unknown_and_shared_addresses_cause_no_warning() {
        assert!(warnings_for("192.0.2.1", |_| {}).is_empty());
        assert!(
            warnings_for("203.0.113.2", |nodes| listen(&mut nodes[1], "0.0.0.0:53")).is_empty()
        );
        assert!(
            warnings_for("192.0.2.2", |nodes| listen(&mut nodes[0], "192.0.2.2:53")).is_empty()
        );
        let anycast = warnings_for("203.0.113.53", |nodes| {
            listen(&mut nodes[1], "203.0.113.53:53");
            let prefixes = vec!["203.0.113.0/24".to_owned()];
            report(&mut nodes[0]).anycast =
                Some(AnycastReport { prefixes, ..AnycastReport::default() });
        });
        assert!(anycast.is_empty(), "{anycast:?}");
    }

    #[test]
    fn node_that_a_peer_reaches_is_not_dead() {
        let found = warnings_for("192.0.2.2", |nodes| {
            report(&mut nodes[0]).ways.insert(2, Way { heard: true, ..Way::default() });
        });
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn name_server_in_maintenance_has_no_advice() {
        let found = warnings_for("192.0.2.2", |nodes| nodes[1].node.seat.drained = true);
        let expected =
            "n2, which is out for planned work: resolvers that try that server wait for a timeout";
        assert!(found.len() == 1 && found[0].ends_with(expected), "{found:?}");
    }
}
