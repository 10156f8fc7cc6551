//! Checks that every node's DNS port works as resolvers need it: over UDP and TCP, with EDNS, and with large answers.

use super::Doctor;
use super::api::address_of;
use super::ports::{connect, is_private, report_unreachable, resolve};
use crate::context::Context;
use crate::delegation::{Check, Finding, Findings, Level, Served, is_local};
use futures::{StreamExt, stream};
use gslb_dns_client::exchange::{QueryMode, UDP_PAYLOAD_SIZE, exchange_tcp, exchange_udp, query};
use gslb_model::{DnsName, RecordRef, Zone};
use hickory_proto::op::Message;
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use hickory_proto::rr::{Name, RecordType};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};

/// Number of nodes that are queried concurrently. A cluster may have a thousand observers.
const CONCURRENT_NODES: usize = 64;
/// The classic UDP size limit, in bytes, which old firewalls still enforce (RFC 1035 4.2.1).
const CLASSIC_UDP_SIZE: usize = 512;

/// Size of the padding that makes a query fill at least one Ethernet packet, in bytes.
const PADDING_BYTES: usize = 2_000;

const NAME_THE_ADDRESS: &str = "check the address that resolvers use: gslbctl doctor --dns ADDRESS";

struct Queries {
    small: Message,
    /// Whether the nodes serve the queried zone.
    is_served: bool,
    /// The queries that are likely to have the largest answers.
    large: Vec<Message>,
}

/// Checks the addresses of `--dns`. Without them, checks every node of the cluster, or the hosts in the context file if
/// the cluster's state is unavailable.
pub(super) async fn check(
    args: &Doctor,
    context: &Context,
    served: Option<&Served>,
) -> Vec<Finding> {
    let queries = Queries::new(served);
    if !args.dns.is_empty() {
        let mut findings = Findings::default();
        for at in &args.dns {
            check_address(*at, &at.ip().to_string(), &queries, findings.check("dns")).await;
        }
        return findings.0;
    }
    let nodes: Vec<(String, &str, &[SocketAddr])> = match served {
        Some(served) => (served.status.serving_nodes())
            .map(|node| {
                let listens = node.report.as_ref().map_or(&[][..], |report| &report.dns);
                (format!("node {}", node.node.name), node.node.api.as_str(), listens)
            })
            .collect(),
        None => (context.servers().iter())
            .map(|server| ("the node".to_owned(), address_of(server), &[][..]))
            .collect(),
    };
    let published = served.map(Served::published_addresses).unwrap_or_default();
    let each = stream::iter(nodes).map(async |(node, api, listens)| {
        let mut findings = Findings::default();
        let hosts = resolve(api).await.unwrap_or_default();
        let addresses = addresses(listens, &hosts, args.port);
        if addresses.is_empty() {
            let found =
                format!("{node} ({api}): its DNS address cannot be determined from this machine");
            findings.check("dns").unknown(found, NAME_THE_ADDRESS);
        }
        for at in addresses {
            let (subject, mut own) = (format!("{node} at {}", at.ip()), Findings::default());
            let has_answered = check_address(at, &subject, &queries, own.check("dns")).await;
            let has_failed = own.0.iter().any(|finding| finding.level > Level::Warn);
            let reason = if has_failed && at.ip().is_loopback() && !is_local(api) {
                format!("{api} resolves to this machine, as with a port-forward")
            } else if !has_answered && !must_answer(at, listens, &hosts, &published).await {
                describe_silence(at)
            } else {
                findings.0.extend(own.0);
                continue;
            };
            let found = format!("{node} cannot be checked from this machine: {reason}");
            findings.check("dns").unknown(found, NAME_THE_ADDRESS);
        }
        findings.0
    });
    each.buffered(CONCURRENT_NODES).concat().await
}

fn describe_silence(at: SocketAddr) -> String {
    format!(
        "it does not answer at {at}. Either resolvers use another address, or that port is blocked"
    )
}

/// Returns whether the lack of any answer from `at` is a fault. It is not if the address is only a guess, or may be in
/// a network that this machine cannot reach. `published` holds the addresses of the zones' name servers.
async fn must_answer(
    at: SocketAddr,
    listens: &[SocketAddr],
    hosts: &[SocketAddr],
    published: &BTreeSet<IpAddr>,
) -> bool {
    let on_all_addresses =
        listens.is_empty() || listens.iter().any(|own| own.ip().is_unspecified());
    let is_known = listens.contains(&at) || on_all_addresses && published.is_empty();
    let reaches_api = async || match hosts.iter().find(|host| host.ip() == at.ip()) {
        Some(api) => connect(*api).await.is_ok(),
        None => false,
    };
    published.contains(&at.ip()) || is_known && (!is_private(at.ip()) || reaches_api().await)
}

/// Returns the addresses at which to query a node from this machine. `listens` are the node's DNS listen addresses, and
/// `hosts` are the resolved addresses of its API.
fn addresses(listens: &[SocketAddr], hosts: &[SocketAddr], port: u16) -> BTreeSet<SocketAddr> {
    let at_hosts = |port: u16| hosts.iter().map(move |host| SocketAddr::new(host.ip(), port));
    if listens.is_empty() {
        return at_hosts(port).collect();
    }
    let is_public = |host: &SocketAddr| !is_private(host.ip()) && !host.ip().is_loopback();
    let has_public_api = !hosts.is_empty() && hosts.iter().all(is_public);
    let reached = |own: &SocketAddr| -> Vec<SocketAddr> {
        let ip = own.ip();
        let outside = at_hosts(own.port()).filter(|host| host.is_ipv4() == own.is_ipv4());
        if ip.is_loopback() && !hosts.iter().any(|host| host.ip().is_loopback()) {
            // If the node listens only on loopback, assume that a proxy on its machine serves the DNS port.
            at_hosts(port).filter(|_| listens.iter().all(|own| own.ip().is_loopback())).collect()
        } else if ip.is_unspecified() || is_private(ip) && has_public_api {
            outside.collect()
        } else {
            vec![*own]
        }
    };
    listens.iter().flat_map(reached).collect()
}

impl Queries {
    fn new(served: Option<&Served>) -> Self {
        let name = |name: &DnsName| Name::from_ascii(name.to_string()).ok();
        let zones = || served.iter().flat_map(|served| served.config.zones.values());
        let apex = zones().find(|zone| !zone.is_secondary()).and_then(|zone| name(&zone.name));
        let records =
            zones().filter_map(|zone| largest_rrset(zone)).max_by_key(|(bytes, _)| *bytes);
        let records = records.and_then(|(_, record)| {
            Some(query(&name(&record.owner_name())?, record.rtype.into(), QueryMode::Authoritative))
        });
        // A denial of existence is large, because it carries several signatures.
        let signed =
            served.iter().flat_map(|served| &served.signed.zones).find(|zone| zone.key.is_some());
        let missing =
            signed.and_then(|zone| Name::from_ascii(format!("{:x<63}.{}", "", zone.zone)).ok());
        let denial = missing.map(|name| query(&name, RecordType::A, QueryMode::Signed));
        Self {
            is_served: apex.is_some(),
            small: query(
                &apex.unwrap_or_else(Name::root),
                RecordType::SOA,
                QueryMode::Authoritative,
            ),
            large: records.into_iter().chain(denial).collect(),
        }
    }
}

/// Finds the largest RRset whose answer fits in one UDP datagram. Returns the approximate answer size and one record of
/// the RRset.
fn largest_rrset(zone: &Zone) -> Option<(usize, RecordRef<'_>)> {
    const HEAD_AND_OPT: usize = 27;
    const RECORD_HEAD: usize = 12;
    let sets = zone.records.by_owner().flat_map(|records| {
        let mut sets = BTreeMap::new();
        for record in records {
            let set =
                sets.entry(record.rtype).or_insert((HEAD_AND_OPT + record.owner.len(), record));
            set.0 += RECORD_HEAD + record.rdata.len();
        }
        sets.into_values()
    });
    sets.filter(|(bytes, _)| *bytes <= usize::from(UDP_PAYLOAD_SIZE))
        .max_by_key(|(bytes, _)| *bytes)
}

/// Checks one address, and returns whether a node gave any answer there.
async fn check_address(
    at: SocketAddr,
    node: &str,
    queries: &Queries,
    mut check: Check<'_>,
) -> bool {
    let (udp_port, tcp_port) = (format!("UDP {}", at.port()), format!("TCP {}", at.port()));
    let mut plain = queries.small.clone();
    plain.edns = None;
    let (udp, without_edns, connected, tcp) = tokio::join!(
        exchange_udp(at, &queries.small),
        exchange_udp(at, &plain),
        connect(at),
        exchange_tcp(at, &queries.small)
    );
    match (&udp, &without_edns) {
        (Ok(_), _) => {}
        (Err(_), Ok(_)) => check.fault(
            format!(
                "{node}: queries with EDNS get no answer on {udp_port}, but queries without EDNS do"
            ),
            "all resolvers use EDNS: turn off DNS inspection in the firewalls on the path",
        ),
        (Err(error), Err(_)) => report_unreachable(error, node, &udp_port, &mut check),
    }
    match (&tcp, connected) {
        (Ok(_), _) => {}
        (Err(error), Ok(())) if error.kind() == ErrorKind::TimedOut => check.fault(
            format!("{node}: {tcp_port} accepts connections, but no answer arrives"),
            "the node hangs, or a proxy in front of it does: check its log",
        ),
        (Err(error), Ok(())) => report_unreachable(error, node, &tcp_port, &mut check),
        (Err(_), Err(error)) => report_unreachable(&error, node, &tcp_port, &mut check),
    }
    let is_foreign = |answer: &Message| {
        answer.metadata.recursion_available || queries.is_served && !answer.metadata.authoritative
    };
    if let Some(answer) = udp.iter().chain(&tcp).find(|answer| is_foreign(answer)) {
        let found =
            format!("{node}: the answer is not authoritative ({})", answer.metadata.response_code);
        let advice = "the node has no data (gslbctl status), another program has the port (ss -lnup on its machine), or \
                      this network redirects DNS to a resolver";
        check.fault(found, advice);
        return false;
    }
    if udp.is_ok() && tcp.is_ok() {
        check_path_mtu(at, node, &queries.small, &mut check).await;
        check_large_answer(at, node, &queries.large, check).await;
    }
    udp.is_ok() || without_edns.is_ok() || tcp.is_ok()
}

/// Checks that full-sized packets reach a node, by repeating a successful query with padding.
async fn check_path_mtu(at: SocketAddr, node: &str, small: &Message, check: &mut Check<'_>) {
    let mut padded = small.clone();
    let padding = EdnsOption::Unknown(EdnsCode::Padding.into(), vec![0; PADDING_BYTES]);
    padded.edns.get_or_insert_default().options_mut().insert(padding);
    if exchange_tcp(at, &padded).await.is_err_and(|error| error.kind() == ErrorKind::TimedOut) {
        let found =
            format!("{node}: small packets arrive, but full-sized ones vanish (an MTU black hole)");
        let advice = "probes, zone transfers and DNS over TCP can hang: correct the MTU of the tunnels on the path, let \
                      firewalls pass ICMP, and set net.ipv4.tcp_mtu_probing = 1";
        check.warn(found, advice);
    }
}

/// Checks that a large answer arrives over UDP. The answer is first fetched over TCP, to confirm that it fits in a
/// datagram.
async fn check_large_answer(at: SocketAddr, node: &str, queries: &[Message], mut check: Check<'_>) {
    let mut sizes = Vec::new();
    for query in queries {
        match exchange_tcp(at, query).await {
            Ok(answer) => sizes.extend(answer.to_vec().ok().map(|bytes| (bytes.len(), query))),
            Err(error) => {
                return check.fault(
                    format!(
                        "{node}: a large answer fails over TCP, while small ones arrive: {error}"
                    ),
                    "check the path MTU, and let firewalls pass ICMP",
                );
            }
        }
    }
    sizes.retain(|(bytes, _)| {
        (CLASSIC_UDP_SIZE + 1..=usize::from(UDP_PAYLOAD_SIZE)).contains(bytes)
    });
    let works = format!("{node} answers on UDP and TCP {}", at.port());
    let Some((bytes, query)) = sizes.into_iter().max_by_key(|(bytes, _)| *bytes) else {
        let found = format!(
            "{works}; large UDP answers were not tested, because no known answer exceeds {CLASSIC_UDP_SIZE} bytes"
        );
        return check.ok(found);
    };
    match exchange_udp(at, query).await {
        Ok(answer) if answer.metadata.truncation => {
            let found = format!("{node}: an answer of {bytes} bytes is truncated over UDP");
            let advice = format!(
                "resolvers retry over TCP, which is slower: let firewalls and proxies pass {UDP_PAYLOAD_SIZE} bytes"
            );
            check.warn(found, advice);
        }
        Ok(_) => check.ok(format!("{works}, and a UDP answer of {bytes} bytes arrives")),
        Err(_) => {
            let found = format!(
                "{node}: an answer of {bytes} bytes gets lost over UDP, while small ones arrive"
            );
            let advice = format!(
                "let firewalls pass DNS answers of {UDP_PAYLOAD_SIZE} bytes, and check that the MTU is at least 1280"
            );
            check.fault(found, advice);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_is_queried_at_its_reachable_address() {
        let parsed = |all: &str| -> Vec<SocketAddr> {
            all.split_whitespace().map(|text| text.parse().unwrap()).collect()
        };
        for (listens, hosts, expected) in [
            ("", "192.0.2.1:8053", "192.0.2.1:53"),
            ("0.0.0.0:5353 [::]:5353", "192.0.2.1:8053", "192.0.2.1:5353"),
            ("192.0.2.9:53 [2001:db8::9]:53", "10.0.0.1:8053", "192.0.2.9:53 [2001:db8::9]:53"),
            ("10.0.0.5:53", "192.0.2.1:8053", "192.0.2.1:53"),
            ("10.0.0.5:53", "10.1.0.5:8053", "10.0.0.5:53"),
            ("127.0.0.1:5300", "192.0.2.1:8053", "192.0.2.1:53"),
            ("127.0.0.2:5300", "127.0.0.1:8053", "127.0.0.2:5300"),
            ("127.0.0.1:53 192.0.2.9:53", "192.0.2.1:8053", "192.0.2.9:53"),
            ("10.0.0.5:53", "127.0.0.1:8053", "10.0.0.5:53"),
            ("10.0.0.5:53", "", "10.0.0.5:53"),
            ("0.0.0.0:53", "", ""),
        ] {
            let found = addresses(&parsed(listens), &parsed(hosts), 53);
            assert_eq!(Vec::from_iter(found), parsed(expected), "{listens} of {hosts}");
        }
    }
}
