//! Identifies the peer of a connection by its certificate.

use rustls_pki_types::CertificateDer;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::IdentityError;
use crate::error::refused;

/// The peer of a connection, authenticated by a certificate from this cluster's CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Peer {
    Node(u64),
    /// An observer and its ID. Observers follow the state feed and take no part in Raft.
    Observer(u64),
    Admin(String),
    /// A user, by name. The replicated state defines the user's permissions.
    User(String),
}

impl std::fmt::Display for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Node(id) => write!(f, "node {id}"),
            Self::Observer(id) => write!(f, "observer {id}"),
            Self::Admin(name) => write!(f, "admin {name}"),
            Self::User(name) => write!(f, "user {name}"),
        }
    }
}

/// Returns the TLS server name by which other nodes connect to a node. The name is never resolved in the DNS.
pub(crate) fn host_name(node_id: u64, cluster: &str) -> String {
    format!("n{node_id}.{cluster}.gslb.internal")
}

/// Returns the host name in an observer's certificate. It differs from a node's host name, so that a connection meant
/// for a node can never reach an observer.
fn observer_host(node_id: u64, cluster: &str) -> String {
    format!("o{node_id}.{cluster}.gslb.internal")
}

/// Returns the host name in the certificate of a node or an observer.
pub(crate) fn member_host(peer: &Peer, node_id: u64, cluster: &str) -> String {
    match peer {
        Peer::Observer(_) => observer_host(node_id, cluster),
        _ => host_name(node_id, cluster),
    }
}

pub fn node_of_host(host: &str) -> Option<u64> {
    host.strip_prefix('n')?.split('.').next()?.parse().ok()
}

pub(crate) fn role_uri(cluster_uuid: &str, peer: &Peer) -> String {
    match peer {
        Peer::Node(id) => format!("gslb://{cluster_uuid}/node/{id}"),
        Peer::Observer(id) => format!("gslb://{cluster_uuid}/observer/{id}"),
        Peer::Admin(name) => format!("gslb://{cluster_uuid}/admin/{name}"),
        Peer::User(name) => format!("gslb://{cluster_uuid}/user/{name}"),
    }
}

/// Reads the peer's role from a certificate chain whose signatures TLS has already verified.
///
/// The certificates after the first are intermediates. Any peer other than a node must be signed directly by the CA,
/// because the issuing key that the nodes hold may only issue node certificates.
pub(crate) fn peer_of(
    cluster_uuid: &str,
    chain: &[CertificateDer<'_>],
) -> Result<Peer, IdentityError> {
    let (certificate, intermediates) =
        chain.split_first().ok_or_else(|| refused("no certificate was sent"))?;
    match role_of(cluster_uuid, certificate)? {
        Peer::Node(id) => Ok(Peer::Node(id)),
        person if intermediates.is_empty() => Ok(person),
        person => Err(refused(format_args!(
            "the certificate of {person} is signed with the nodes' key, which is only for nodes"
        ))),
    }
}

fn role_of(cluster_uuid: &str, certificate: &CertificateDer<'_>) -> Result<Peer, IdentityError> {
    let (_, parsed) = X509Certificate::from_der(certificate).map_err(refused)?;
    let names = parsed.subject_alternative_name().map_err(refused)?;
    let names = names.ok_or_else(|| {
        refused("it names no node or user; it may be that of a CA, such as ca.pem")
    })?;
    for name in &names.value.general_names {
        let GeneralName::URI(uri) = name else { continue };
        let Some(rest) = uri.strip_prefix("gslb://") else { continue };
        let Some((uuid, role)) = rest.split_once('/') else { continue };
        if uuid != cluster_uuid {
            return Err(refused("it belongs to another cluster"));
        }
        return match role.split_once('/') {
            Some(("node", id)) => {
                id.parse().map(Peer::Node).map_err(|_| refused("its node number is not a number"))
            }
            Some(("observer", id)) => {
                id.parse().map(Peer::Observer).map_err(|_| refused("its number is not a number"))
            }
            Some(("admin", name)) => Ok(Peer::Admin(name.to_owned())),
            Some(("user", name)) => Ok(Peer::User(name.to_owned())),
            _ => Err(refused("its role is unknown to this version")),
        };
    }
    Err(refused("it has no role in a cluster"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_id_is_parsed_from_host_name() {
        assert_eq!(node_of_host(&host_name(17, "prod")), Some(17));
        assert_eq!(node_of_host("www.example.net"), None);
        assert_eq!(node_of_host(&observer_host(17, "prod")), None);
    }
}
