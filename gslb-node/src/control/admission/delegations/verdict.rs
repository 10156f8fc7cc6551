//! Judges a delegation by the responses of its name servers. This module does no I/O.
//!
//! Only an answer proves a delegation broken, because a firewall may block the queries of this node.

use super::records::ChangedDelegation;
use super::servers::Response;
use crate::context::text::{first_and_more, without_dot};
use gslb_dns_client::keys::{Dnskey, Validation, validate};
use gslb_model::DnsName;
use gslb_state::is_nonempty_and_all;

pub(super) struct Problem {
    pub(super) severity: Severity,
    pub(super) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Severity {
    /// Some servers work, and others do not.
    Note,
    /// No server was found to work.
    Warning,
    /// The records are proven wrong. `protect-answers` refuses such a change.
    Refusable,
}

pub(super) fn judge(
    delegation: &ChangedDelegation,
    responses: &[(DnsName, Response)],
) -> Option<Problem> {
    let child = without_dot(&delegation.child);
    if delegation.records.servers.is_empty() {
        let text = format!("this removes the delegation of {child}, which is in use");
        return Some(Problem { severity: Severity::Warning, text });
    }

    let mut problems: Vec<String> = responses
        .iter()
        .filter_map(|(host, response)| describe_problem(delegation, host, response))
        .collect();
    if problems.is_empty() {
        return None;
    }
    let has_working_server = problems.len() < responses.len();
    problems.dedup();
    let details = first_and_more(&problems);

    if has_working_server {
        let text = format!("check the new delegation of {child}: {details}");
        return Some(Problem { severity: Severity::Note, text });
    }
    if !is_proven_broken(delegation, responses) {
        let text = format!("this may break the delegation of {child}, which is in use: {details}");
        return Some(Problem { severity: Severity::Warning, text });
    }
    let text = format!("this breaks the delegation of {child}, which is in use: {details}");
    Some(Problem { severity: Severity::Refusable, text })
}

/// Returns `None` if validating resolvers can use the server.
fn describe_problem(
    delegation: &ChangedDelegation,
    host: &DnsName,
    response: &Response,
) -> Option<String> {
    let host = without_dot(host);
    let ds = &delegation.records.ds;
    match response {
        Response::Lacks(text) | Response::Unknown(text) => Some(format!("{host} {text}")),
        Response::Serves(_) if ds.is_empty() => None,
        Response::Serves(None) => Some(format!("{host} does not return its DNSKEY records")),
        Response::Serves(Some(keys)) => match validate(&delegation.child, ds, keys) {
            Validation::Secure(_) | Validation::Insecure => None,
            Validation::Bogus => Some(format!("no DS record matches a signing key of {host}")),
        },
    }
}

/// Returns whether every server answers without the zone, or whether no DS record belongs to any key that the servers
/// have returned.
pub(super) fn is_proven_broken(
    delegation: &ChangedDelegation,
    responses: &[(DnsName, Response)],
) -> bool {
    let lacks_zone = responses.iter().map(|(_, response)| matches!(response, Response::Lacks(_)));
    let lacks_key = responses.iter().filter_map(|(_, response)| match response {
        Response::Serves(Some(keys)) => Some(stays_bogus(delegation, keys)),
        _ => None,
    });
    is_nonempty_and_all(lacks_zone) || is_nonempty_and_all(lacks_key)
}

/// Returns whether resolvers would reject the zone even if all of its published keys signed.
fn stays_bogus(delegation: &ChangedDelegation, published: &[Dnskey]) -> bool {
    let signing: Vec<Dnskey> =
        published.iter().map(|key| Dnskey { is_signing: true, ..key.clone() }).collect();
    validate(&delegation.child, &delegation.records.ds, &signing) == Validation::Bogus
}

#[cfg(test)]
mod tests {
    use super::super::records::Delegation;
    use super::*;
    use gslb_dns_client::keys::Ds;
    use gslb_model::digest::sha256;
    use std::collections::BTreeSet;

    #[derive(Clone, Copy, Debug)]
    enum Server {
        Signed,
        /// The server publishes the key, but does not sign with it.
        Prepublished,
        Unsigned,
        /// The keys were not requested, or did not arrive.
        WithoutKeys,
        Lame,
        Silent,
    }
    use Server::*;

    fn child() -> DnsName {
        "lab.example.".parse().unwrap()
    }

    fn key() -> Dnskey {
        Dnskey { rdata: vec![1, 1, 3, 13, 7, 7], is_signing: true }
    }

    fn ds(digest_type: u8, digest: &[u8]) -> Ds {
        Ds([&key().tag().to_be_bytes()[..], &[13, digest_type], digest].concat())
    }

    fn response(server: Server) -> Response {
        match server {
            Signed => Response::Serves(Some(vec![key()])),
            Prepublished => Response::Serves(Some(vec![Dnskey { is_signing: false, ..key() }])),
            Unsigned => Response::Serves(Some(Vec::new())),
            WithoutKeys => Response::Serves(None),
            Lame => Response::Lacks("answers REFUSED".to_owned()),
            Silent => Response::Unknown("does not answer".to_owned()),
        }
    }

    fn severity(servers: [Server; 2], ds: &[Ds]) -> Option<Severity> {
        let records = Delegation { servers: [(child(), BTreeSet::new())].into(), ds: ds.to_vec() };
        let delegation =
            ChangedDelegation { child: child(), previous: Delegation::default(), records };
        let responses = servers.map(|server| (child(), response(server)));
        judge(&delegation, &responses).map(|problem| problem.severity)
    }

    #[test]
    fn only_proven_errors_are_refusable() {
        let right = ds(2, &sha256(&[child().wire(), &key().rdata].concat()));
        let wrong = ds(2, &[0; 32]);
        let wrong_sha384 = ds(4, &[0; 48]);
        let unknown_type = ds(3, &[0; 32]);
        for (servers, records, expected) in [
            ([WithoutKeys, WithoutKeys], vec![], None),
            ([Lame, Lame], vec![], Some(Severity::Refusable)),
            ([Lame, WithoutKeys], vec![], Some(Severity::Note)),
            ([Lame, Silent], vec![], Some(Severity::Warning)),
            ([Silent, Silent], vec![wrong.clone()], Some(Severity::Warning)),
            ([Signed, Signed], vec![wrong.clone(), right.clone()], None),
            ([Signed, Signed], vec![wrong.clone()], Some(Severity::Refusable)),
            ([Signed, Signed], vec![wrong_sha384], Some(Severity::Refusable)),
            ([Signed, Signed], vec![wrong, unknown_type.clone()], Some(Severity::Refusable)),
            ([Unsigned, Unsigned], vec![unknown_type], None),
            ([Prepublished, Prepublished], vec![right.clone()], Some(Severity::Warning)),
            ([Unsigned, Unsigned], vec![right.clone()], Some(Severity::Refusable)),
            ([Signed, Unsigned], vec![right.clone()], Some(Severity::Note)),
            ([Signed, WithoutKeys], vec![right], Some(Severity::Note)),
        ] {
            assert_eq!(severity(servers, &records), expected, "{servers:?} {records:?}");
        }
    }
}
