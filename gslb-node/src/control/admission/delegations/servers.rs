//! Queries the name servers of a delegation.

use super::records::ChangedDelegation;
use crate::hosts::HostNames;
use futures::future::join_all;
use gslb_dns_client::exchange::{QueryMode, answers_addresses, error_rcode, lookup};
use gslb_dns_client::keys::{self, Dnskey};
use gslb_model::DnsName;
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RecordType};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of servers of one delegation, and of addresses of one server, that are queried.
const SERVERS_MAX: usize = 16;

const DNS_PORT: u16 = 53;

pub(super) enum Response {
    /// The server has the zone, or answers its address queries. Holds its keys, if they were requested and received.
    Serves(Option<Vec<Dnskey>>),
    Lacks(String),
    Unknown(String),
}

/// Returns the response from each address of each name server.
pub(super) async fn query_all(
    host_names: &HostNames,
    delegation: &ChangedDelegation,
) -> Vec<(DnsName, Response)> {
    let hosts = &delegation.records.servers;
    let mut queries = Vec::new();
    for (host, addresses) in hosts.iter().take(SERVERS_MAX) {
        queries.push(query_host(host_names, delegation, host, addresses));
    }
    let results = join_all(queries).await;

    let mut responses = Vec::new();
    for (host, of_host) in hosts.keys().zip(results) {
        responses.extend(of_host.into_iter().map(|response| (host.clone(), response)));
    }
    for host in hosts.keys().skip(SERVERS_MAX) {
        responses.push((host.clone(), Response::Unknown("was not queried".to_owned())));
    }
    responses
}

async fn query_host(
    host_names: &HostNames,
    delegation: &ChangedDelegation,
    host: &DnsName,
    known_addresses: &BTreeSet<IpAddr>,
) -> Vec<Response> {
    let mut addresses: Vec<IpAddr> = known_addresses.iter().copied().collect();
    if addresses.is_empty() {
        addresses = host_names.addresses_now(host).await;
    }
    if addresses.is_empty() {
        return vec![Response::Unknown("has no known address".to_owned())];
    }

    let wants_keys = !delegation.records.ds.is_empty();
    let excess = addresses.split_off(addresses.len().min(SERVERS_MAX));
    let queries =
        addresses.into_iter().map(|address| query(address, &delegation.child, wants_keys));
    let mut responses = join_all(queries).await;
    for address in excess {
        responses.push(Response::Unknown(format!("was not queried at {address}")));
    }
    responses
}

async fn query(address: IpAddr, child: &DnsName, wants_keys: bool) -> Response {
    let Ok(name) = Name::from_ascii(child.to_string()) else {
        return Response::Unknown("cannot be queried".to_owned());
    };
    let server = (address, DNS_PORT).into();
    // Both queries run at once, so that a silent server costs only one timeout.
    let (soa, addresses) = tokio::join!(
        lookup(server, &name, RecordType::SOA, QueryMode::Authoritative),
        answers_addresses(server, &name)
    );
    match (soa, addresses) {
        (Ok(answer), _) if has_own_soa(&answer) => {}
        (_, Ok(true)) => {}
        (Ok(answer), Ok(false)) => {
            let code = error_rcode(&answer).unwrap_or_else(|| "without the zone".to_owned());
            return Response::Lacks(format!("answers {code} at {address}"));
        }
        (Err(error), _) | (_, Err(error)) => {
            return Response::Unknown(format!("does not answer at {address} ({error})"));
        }
    }
    Response::Serves(if wants_keys { keys::fetch(server, &name).await.ok() } else { None })
}

fn has_own_soa(answer: &Message) -> bool {
    answer.metadata.authoritative
        && answer.answers.iter().any(|record| record.record_type() == RecordType::SOA)
}
