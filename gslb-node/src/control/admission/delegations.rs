//! Queries the name servers of a delegated zone in use, before its new NS or DS records are committed.
//!
//! Resolvers keep a broken delegation for its TTL, even after an undo. Only an answer proves it broken, because a
//! firewall may block the queries of this node.

use super::Case;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use crate::control::changes::Changes;
use futures::future::join_all;
use gslb_data_path::compile::signing::key_tag;
use gslb_dns_client::exchange::{QueryMode, answers_addresses, error_rcode, lookup};
use gslb_dns_client::parent;
use gslb_model::digest::sha256;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, Zone};
use gslb_state::Command;
use gslb_state::is_nonempty_and_all;
use gslb_state::records::Edit;
use gslb_state::safety::{Risk, Rule};
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RecordType};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The most delegations of one change, and the most addresses of one delegation, that are queried.
const CHILDREN_MAX: usize = 16;
const ADDRESSES_MAX: usize = 16;

const DIGEST_SHA256: u8 = 2;

enum Response {
    /// The server has the zone, or answers its address queries. Holds the RDATA of its DNSKEY records, if they were
    /// requested and received.
    Serves(Option<Vec<Vec<u8>>>),
    Lacks(String),
    Unknown(String),
}

enum Outcome {
    Broken(String),
    Doubtful(String),
}

pub(super) async fn check(changes: &Changes, case: &mut Case) {
    let sends_probes = !case.params.no_probe && (case.params.probe || !case.is_preview());
    let Some([old, new]) = configurations(case).filter(|_| sends_probes && !case.is_revert())
    else {
        return;
    };
    let config = Arc::clone(&new);
    let mut children = case.compute(move || changed(&old, &new)).await.unwrap_or_default();
    if children.is_empty() {
        return;
    }
    case.turn = None;
    let rates = case.demand(changes).await.tally.query_rates();
    children.retain(|child, _| rates.name_rate(child) > 0.0);
    let checks = children
        .iter()
        .take(CHILDREN_MAX)
        .map(|(child, zone)| examine(changes, &config, zone, child));
    for outcome in join_all(checks).await.into_iter().flatten() {
        match outcome {
            Outcome::Broken(text) => {
                case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, text, "")
            }
            Outcome::Doubtful(text) => case.add_note(Finding::reply(text)),
        }
    }
}

/// Returns the records before and after a change that may affect a delegation. DNS updates never wait for queries.
fn configurations(case: &Case) -> Option<[Arc<Config>; 2]> {
    let delegates = |edit: &Edit| matches!(edit, Edit::Add { rtype: rtype::NS | rtype::DS, .. });
    match &case.command {
        Command::PutConfig(put) => Some([&case.before.config, &put.config].map(Arc::clone)),
        Command::UpdateRecords(update)
            if !update.is_dns_update && update.edits.iter().any(delegates) =>
        {
            Some([case.before.served_config(), case.after.as_ref()?.served_config()])
        }
        _ => None,
    }
}

/// Returns the delegations to other servers that get new NS, DS or glue records, each with its new parent zone.
fn changed(old: &Config, new: &Config) -> BTreeMap<DnsName, Arc<Zone>> {
    let mut found = BTreeMap::new();
    for (apex, zone) in new.zones.iter() {
        let Some(before) = old.zones.get(apex).filter(|it| !Arc::ptr_eq(it, zone)) else {
            continue;
        };
        let (mut children, mut hosts) = (Vec::new(), BTreeSet::new());
        for record in zone.records.missing_in(&before.records) {
            let is_new = || {
                before.rrset(&record.owner_name(), record.rtype).all(|it| it.rdata != record.rdata)
            };
            match record.rtype {
                rtype::NS | rtype::DS if is_new() => children.push(record.owner_name()),
                rtype::A | rtype::AAAA => hosts.extend([record.owner]),
                _ => {}
            }
        }
        let with_new_glue =
            zone.records.iter().filter(|it| it.rtype == rtype::NS && hosts.contains(it.rdata));
        children.extend(with_new_glue.map(|it| it.owner_name()));
        children.retain(|it| !new.zones.contains_key(it));
        found.extend(children.into_iter().map(|it| (it, Arc::clone(zone))));
    }
    found
}

async fn examine(
    changes: &Changes,
    config: &Config,
    zone: &Zone,
    child: &DnsName,
) -> Option<Outcome> {
    let ds = Vec::from_iter(zone.rrset(child, rtype::DS).map(|it| it.rdata));
    let hosts = zone.rrset(child, rtype::NS).filter_map(|it| DnsName::from_wire(it.rdata).ok());
    let query_host = async |host: DnsName| {
        let mut addresses =
            Vec::from_iter(config.zones.values().flat_map(|it| it.addresses_of(&host)));
        if addresses.is_empty() {
            addresses = changes.features.host_names.addresses_now(&host).await;
        }
        let queries =
            addresses.into_iter().take(ADDRESSES_MAX).map(|at| query(at, child, !ds.is_empty()));
        let mut responses = join_all(queries).await;
        if responses.is_empty() {
            responses.push(Response::Unknown("has no known address".to_owned()));
        }
        Vec::from_iter(responses.into_iter().map(|it| (host.clone(), it)))
    };
    let hosts = Vec::from_iter(hosts.take(ADDRESSES_MAX));
    let responses = join_all(hosts.into_iter().map(query_host)).await;
    judge(child, &ds, &Vec::from_iter(responses.into_iter().flatten()))
}

async fn query(address: IpAddr, child: &DnsName, wants_keys: bool) -> Response {
    let Ok(name) = Name::from_ascii(child.to_string()) else {
        return Response::Unknown("cannot be queried".to_owned());
    };
    let server = (address, 53).into();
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
    Response::Serves(if wants_keys { parent::keys(server, &name).await.ok() } else { None })
}

fn has_own_soa(answer: &Message) -> bool {
    answer.metadata.authoritative
        && answer.answers.iter().any(|record| record.record_type() == RecordType::SOA)
}

fn judge(child: &DnsName, ds: &[&[u8]], responses: &[(DnsName, Response)]) -> Option<Outcome> {
    let plain = |name: &DnsName| name.to_string().trim_end_matches('.').to_owned();
    let (mut problems, mut key_sets) = (Vec::new(), Vec::new());
    for (host, response) in responses {
        match response {
            Response::Serves(keys) => key_sets.extend(keys.as_ref().map(|it| (host, it))),
            Response::Lacks(text) | Response::Unknown(text) => {
                problems.push(format!("{} {text}", plain(host)))
            }
        }
    }
    let is_lame =
        is_nonempty_and_all(responses.iter().map(|(_, it)| matches!(it, Response::Lacks(_))));
    let checked = key_sets.len();
    key_sets.retain(|(_, keys)| {
        !keys.iter().any(|key| ds.iter().any(|ds| matches_key(ds, child, key)))
    });
    problems.extend(
        key_sets.iter().map(|(host, _)| format!("no DS record matches a key of {}", plain(host))),
    );
    let is_broken = is_lame || (checked > 0 && key_sets.len() == checked);
    problems.dedup();
    let (child, details) = (plain(child), first_and_more(&problems));
    match () {
        () if problems.is_empty() => None,
        () if is_broken => Some(Outcome::Broken(format!(
            "this breaks the delegation of {child}, which is in use: {details}"
        ))),
        () => Some(Outcome::Doubtful(format!("check the new delegation of {child}: {details}"))),
    }
}

/// Returns whether a DS record refers to a DNSKEY record (RFC 4034 5.1). Only digests of SHA-256 are compared.
fn matches_key(ds: &[u8], owner: &DnsName, key: &[u8]) -> bool {
    let [high, low, algorithm, digest_type, digest @ ..] = ds else { return false };
    u16::from_be_bytes([*high, *low]) == key_tag(key)
        && key.get(3) == Some(algorithm)
        && (*digest_type != DIGEST_SHA256 || sha256(&[owner.wire(), key].concat()) == *digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answers_of_all_servers_prove_a_delegation_broken() {
        let (child, key): (DnsName, _) = ("lab.example.".parse().unwrap(), vec![1, 1, 3, 13, 7, 7]);
        let tag = key_tag(&key).to_be_bytes();
        let right =
            [&tag[..], &[13, 2][..], &sha256(&[child.wire(), &key[..]].concat())[..]].concat();
        let wrong = [&tag[..], &[13, 2], &[0; 32]].concat();
        let response = |letter| match letter {
            'k' => Response::Serves(Some(vec![key.clone()])),
            'u' => Response::Serves(Some(Vec::new())),
            's' => Response::Serves(None),
            'l' => Response::Lacks("answers REFUSED".to_owned()),
            _ => Response::Unknown("does not answer".to_owned()),
        };
        for (servers, ds, is_broken) in [
            ("ss", vec![], None),
            ("ll", vec![], Some(true)),
            ("ls", vec![], Some(false)),
            ("l?", vec![], Some(false)),
            ("??", vec![&wrong[..]], Some(false)),
            ("kk", vec![&wrong[..], &right], None),
            ("kk", vec![&wrong[..]], Some(true)),
            ("uu", vec![&right[..]], Some(true)),
            ("ku", vec![&right[..]], Some(false)),
        ] {
            let responses = Vec::from_iter(servers.chars().map(|it| (child.clone(), response(it))));
            let found = judge(&child, &ds, &responses).map(|it| matches!(it, Outcome::Broken(_)));
            assert_eq!(found, is_broken, "{servers} with {} DS records", ds.len());
        }
    }
}
