//! The `gslbctl zone check-delegation` command, which queries the servers involved and prints the findings.

use super::ds::IGNORED_DS;
use super::evidence::{ChildView, Evidence};
use super::findings::{Finding, Findings, Level, table};
use super::identity::identify_nodes;
use super::judge::{evaluate, list};
use super::served::Served;
use super::signatures::Signature;
use super::steering::STEERING_CHECK;
use crate::print::{Output, Tone, now_ms};
use crate::{CtlError, Result, Session};
use clap::Args;
use data_encoding::BASE64;
use futures::future::join_all;
use futures::{StreamExt as _, stream};
use gslb_api::{NodeStatus, StatusReply};
use gslb_dns_client::exchange::{QueryMode, answers_addresses, error_rcode, lookup};
use gslb_dns_client::keys::{self, Dnskey, Validation};
use gslb_dns_client::parent::{self, ParentDs, ns_host};
use gslb_dns_client::{QueryError, QueryErrorKind};
use gslb_model::DnsName;
use gslb_model::document::input::Address;
use hickory_proto::rr::{Name, RData, RecordType};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// Number of nodes that are queried concurrently. A firewalled node takes seconds to time out, and each query uses a
/// socket.
const CONCURRENT_NODES: usize = 16;

#[derive(Serialize)]
struct Report {
    zone: String,
    verdict: Level,
    findings: Vec<Finding>,
}

/// Check that the parent's NS, glue and DS records match the zone and the nodes' answers.
#[derive(Debug, Args)]
#[command(after_help = "\
The command queries the name servers of the parent zone. It finds them through the system's resolver, unless you \
give --parent. Each finding is `ok`, a warning or a fault, and each problem comes with a suggested fix. The exit \
code is 1 if there is a fault.

Examples:
  gslbctl zone check-delegation gslb.example.com
  gslbctl zone check-delegation gslb.example.com --parent 192.0.2.53")]
pub struct CheckDelegation {
    /// A zone of the cluster, or a zone that one of them delegates to other servers.
    zone: String,
    /// A name server of the parent zone, as ADDRESS or ADDRESS:PORT; repeatable.
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    pub(crate) parent: Vec<SocketAddr>,
    /// The DNS port of the zone's name servers.
    #[arg(long, default_value_t = 53)]
    port: u16,
}

/// Parses the address of a DNS server. The port defaults to 53.
pub(crate) fn server_address(text: &str) -> Result<SocketAddr, String> {
    let without_port = |_| text.parse().map(|Address(ip)| SocketAddr::new(ip, 53));
    text.trim().parse().or_else(without_port).map_err(|_| {
        "expected ADDRESS or ADDRESS:PORT, such as 192.0.2.53 or [2001:db8::53]:53".to_owned()
    })
}

impl CheckDelegation {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        let usage = |error| CtlError::Usage(format!("{}: {error}", self.zone));
        let zone: DnsName = self.zone.parse().map_err(usage)?;
        let served = Served::read(&client).await?;
        let nodes = served.status.serving_nodes().filter(|it| it.heard).flat_map(dns_addresses);
        let own =
            if self.parent.is_empty() { nodes.take(1).collect() } else { self.parent.clone() };
        let findings = match served.delegates(&client, &zone).await {
            true => examine_with(&zone, None, &own, true, self.port).await?,
            false => examine(&zone, Some(&served), &self.parent, self.port).await?,
        };
        let verdict = findings.iter().map(|finding| finding.level).max().unwrap_or(Level::Ok);
        let report = Report { zone: zone.to_string(), verdict, findings };
        session.output.show(&report, |o| print_report(&report, o))?;
        if verdict == Level::Fault { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

/// Checks a zone's delegation by querying the parent's servers, the zone's name servers on `port`, and the nodes. If
/// `parents` is empty, finds the parent's servers through the system resolver.
///
/// If `served` is `None` because the cluster's API is unavailable, the name servers are compared with the parent only.
pub(crate) async fn examine(
    apex: &DnsName,
    served: Option<&Served>,
    parents: &[SocketAddr],
    port: u16,
) -> Result<Vec<Finding>> {
    // With `--parent`, the system resolver is presumably missing or unsuitable, so do not use it.
    examine_with(apex, served, parents, parents.is_empty(), port).await
}

async fn examine_with(
    apex: &DnsName,
    served: Option<&Served>,
    parents: &[SocketAddr],
    has_resolver: bool,
    port: u16,
) -> Result<Vec<Finding>> {
    let zone = Name::from_ascii(apex.to_string());
    let zone = zone.map_err(|error| CtlError::Usage(format!("{apex}: {error}")))?;
    let declared = served.map(|served| served.name_servers(apex)).transpose()?.unwrap_or_default();
    let key = served.and_then(|served| served.key(apex));
    let mut evidence = Evidence { key, now_s: now_ms() / 1_000, declared, ..Evidence::default() };
    gather(&zone, parents, has_resolver, port, &mut evidence).await;
    let Some(served) = served else {
        let hosts = evidence.servers.values().map(|view| &view.ns).find(|ns| !ns.is_empty());
        let hosts = hosts.or(evidence.parents.values().flatten().next().map(|view| &view.ns));
        let without_addresses = |host: &Name| (host.clone(), BTreeSet::new());
        evidence.declared = hosts.into_iter().flatten().map(without_addresses).collect();
        evidence.address_servers = find_address_servers(&zone, &evidence).await;
        let mut findings = Findings(evaluate(&zone, &evidence));
        findings.0.retain(|finding| finding.what != "ds");
        if evidence.servers.values().all(|view| view.ns.is_empty()) {
            // Without NS records from any server, there is nothing to compare with the parent.
            findings.0.retain(|finding| finding.what != "ns" || finding.level != Level::Ok);
        }
        compare_ds_with_keys(apex, &zone, &evidence, &mut findings).await;
        return Ok(findings.0);
    };
    query_nodes(&zone, &served.status, &mut evidence).await;
    evidence.identified = Some(identify_nodes(&zone, &served.status, &evidence).await);
    evidence.has_secondary = served.has_secondary(apex);
    evidence.dnskeys = own_keys(&zone, &evidence).await;
    Ok(evaluate(&zone, &evidence))
}

/// Returns the cluster's keys for a zone. The API has only the active KSK, so the other keys come from a node.
async fn own_keys(zone: &Name, evidence: &Evidence) -> Vec<Dnskey> {
    let Some(key) = &evidence.key else { return Vec::new() };
    let mut found = Vec::from_iter(parse_dnskey(&key.dnskey));

    let direct = evidence.nodes.values().flatten().filter(|(_, view)| view.serial.is_some());
    let public = evidence.identified.iter().flat_map(BTreeMap::keys);
    let node = direct.map(|(address, _)| address).chain(public).next();
    if let Some(node) = node {
        found.extend(keys::fetch(*node, zone).await.unwrap_or_default());
    }
    found
}

/// Parses the active KSK as the API has it: `OWNER TTL IN DNSKEY FLAGS PROTOCOL ALGORITHM KEY`.
pub(crate) fn parse_dnskey(record: &str) -> Option<Dnskey> {
    let fields: Vec<&str> = record.split_whitespace().collect();
    let [_, _, _, _, flags, protocol, algorithm, public @ ..] = fields.as_slice() else {
        return None;
    };
    let mut rdata = flags.parse::<u16>().ok()?.to_be_bytes().to_vec();
    rdata.push(protocol.parse().ok()?);
    rdata.push(algorithm.parse().ok()?);
    rdata.extend(BASE64.decode(public.concat().as_bytes()).ok()?);
    Some(Dnskey { rdata, is_signing: true })
}

/// Returns the servers that answer address queries for the apex, although they have returned no SOA record.
async fn find_address_servers(zone: &Name, evidence: &Evidence) -> BTreeSet<SocketAddr> {
    let without_soa = evidence.servers.iter().filter(|(_, view)| view.serial.is_none());
    let queries = without_soa.map(async |(server, _)| {
        let has_addresses = answers_addresses(*server, zone).await.unwrap_or(false);
        has_addresses.then_some(*server)
    });
    join_all(queries).await.into_iter().flatten().collect()
}

/// Checks the DS records of a zone whose keys only its servers know.
async fn compare_ds_with_keys(
    apex: &DnsName,
    zone: &Name,
    evidence: &Evidence,
    findings: &mut Findings,
) {
    let ds = ParentDs::new(evidence.parents.values().flatten());
    if ds.tags().is_empty() {
        return;
    }

    for (server, _) in evidence.servers.iter().filter(|(_, view)| view.serial.is_some()) {
        let Ok(keys) = keys::fetch(*server, zone).await else { continue };
        let mut check = findings.check("ds");
        match ds.validate(apex, &keys) {
            Validation::Secure(tags) => {
                check.ok(format!("the parent has a DS record for key {} of {server}", list(tags)));
            }
            Validation::Insecure => return check.warn(IGNORED_DS, "replace or remove them"),
            Validation::Bogus => check.fault(
                format!("no DS record of the parent matches a signing key of {server}"),
                "validating resolvers reject the zone: replace or remove the DS record",
            ),
        }
    }
}

async fn gather(
    zone: &Name,
    given_parents: &[SocketAddr],
    has_resolver: bool,
    port: u16,
    evidence: &mut Evidence,
) {
    let mut parents = given_parents.to_vec();
    if parents.is_empty() {
        match parent::find(zone).await {
            Ok((_, found)) => parents = found,
            Err(error) => {
                evidence.parents.insert("its servers".to_owned(), Err(error));
            }
        }
    }
    let views = join_all(
        parents.iter().map(async |server| (server.to_string(), parent::view(*server, zone).await)),
    );
    evidence.parents.extend(views.await);
    // Collect the addresses that a resolver would query: the parent's glue and the zone's own address records.
    let mut servers: BTreeSet<IpAddr> = evidence
        .parents
        .values()
        .flatten()
        .flat_map(|view| view.glue.values().flatten().copied())
        .collect();
    servers.extend(evidence.declared.values().flatten().copied());
    let mut addresses = evidence.declared.clone();
    for host in hosts_without_address(evidence) {
        let found = if has_resolver { parent::addresses_of(&host).await } else { Vec::new() };
        if found.is_empty() {
            evidence.unqueried.insert(host.clone());
        }
        servers.extend(&found);
        addresses.entry(host).or_default().extend(found);
    }
    for view in evidence.parents.values().flatten() {
        let of_hosts =
            view.ns.iter().filter_map(|host| view.glue.get(host).or(addresses.get(host)));
        evidence.delegated.extend(of_hosts.flatten());
    }
    let servers = servers.into_iter().map(|ip| SocketAddr::new(ip, port));
    let views = join_all(servers.map(async |server| (server, query_child(server, zone).await)));
    evidence.servers = views.await.into_iter().collect();
}

async fn query_nodes(zone: &Name, status: &StatusReply, evidence: &mut Evidence) {
    let each = stream::iter(status.serving_nodes().filter(|node| node.heard)).map(async |node| {
        // The loopback address of a remote node would reach this machine instead.
        let is_usable = |at: &SocketAddr| !at.ip().is_loopback() || is_local(&node.node.api);
        let views = dns_addresses(node)
            .into_iter()
            .filter(is_usable)
            .map(async |a| (a, query_child(a, zone).await));
        (node.node.name.clone(), BTreeMap::from_iter(join_all(views).await))
    });
    evidence.nodes = each.buffered(CONCURRENT_NODES).collect().await;
}

/// Returns the name servers for which neither the parent nor the zone provides an address.
fn hosts_without_address(evidence: &Evidence) -> BTreeSet<Name> {
    let views = || evidence.parents.values().flatten();
    let named = views().flat_map(|view| &view.ns).chain(evidence.declared.keys());
    let is_known = |host: &Name| {
        let has = |addresses: Option<&BTreeSet<IpAddr>>| {
            addresses.is_some_and(|addresses| !addresses.is_empty())
        };
        has(evidence.declared.get(host)) || views().any(|view| has(view.glue.get(host)))
    };
    named.filter(|host| !is_known(host)).cloned().collect()
}

/// Returns whether `HOST:PORT` names the loopback interface. Other host names may resolve to it for a port-forward.
pub(crate) fn is_local(address: &str) -> bool {
    address.starts_with("localhost:")
        || address.parse().is_ok_and(|at: SocketAddr| at.ip().is_loopback())
}

/// Returns the addresses at which a node answers DNS queries.
pub(crate) fn dns_addresses(node: &NodeStatus) -> BTreeSet<SocketAddr> {
    let addresses = node.report.iter().flat_map(|report| report.dns.iter().copied());
    let host = node.node.api.rsplit_once(':').and_then(|(host, _)| {
        host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>().ok()
    });
    addresses.filter_map(|a| reachable(a, host)).collect()
}

/// Returns the address at which to query a DNS listener. A wildcard address is replaced with the node's API address, if
/// that has the same family.
fn reachable(listens: SocketAddr, api: Option<IpAddr>) -> Option<SocketAddr> {
    if !listens.ip().is_unspecified() {
        return Some(listens);
    }
    let same_family = api.filter(|ip| ip.is_ipv4() == listens.is_ipv4())?;
    Some(SocketAddr::new(same_family, listens.port()))
}

async fn query_child(server: SocketAddr, zone: &Name) -> ChildView {
    let mut view = ChildView { serial: None, ns: BTreeSet::new(), signature: None, error: None };
    match lookup(server, zone, RecordType::SOA, QueryMode::Signed).await {
        Ok(answer) => match error_rcode(&answer) {
            Some(refusal) => {
                let message = format!("answers {refusal}");
                view.error = Some(QueryError { kind: QueryErrorKind::Rcode, message });
            }
            None if answer.metadata.authoritative => {
                view.serial = answer.answers.iter().find_map(|record| match &record.data {
                    RData::SOA(soa) => Some(soa.serial),
                    _ => None,
                });
                view.signature = answer.answers.iter().find_map(Signature::read);
            }
            None => {}
        },
        Err(error) => view.error = Some(error),
    }
    if view.serial.is_some()
        && let Ok(answer) = lookup(server, zone, RecordType::NS, QueryMode::Authoritative).await
    {
        view.ns = answer.answers.iter().filter_map(ns_host).collect();
    }
    view
}

fn print_report(report: &Report, output: Output) {
    output.table(&table(&report.findings));
    let unsteered = report
        .findings
        .iter()
        .find(|finding| finding.what == STEERING_CHECK && finding.level == Level::Warn);
    let (tone, verdict) = match (report.verdict, unsteered) {
        (Level::Ok, _) => (Tone::Good, "the delegation is correct".to_owned()),
        (Level::Fault, _) => (Tone::Bad, "the delegation is broken; see the faults".to_owned()),
        (_, Some(finding)) => (Tone::Warn, finding.found.clone()),
        (_, None) => (Tone::Warn, "the delegation works; see the warnings".to_owned()),
    };
    output.styled_line(tone, &format!("{}: {verdict}", report.zone));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn active_key_is_parsed_from_its_record() {
        // The first example from RFC 8080 6.1.
        let record =
            "example.com. 3600 IN DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=";
        assert_eq!(parse_dnskey(record).map(|key| key.tag()), Some(3_613));
    }
}
