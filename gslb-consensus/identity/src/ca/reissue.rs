//! Renews a node's certificate from its previous one, for a cluster that cannot be reached.

use crate::error::refused;
use crate::tls::peer::{member_host, peer_of};
use crate::{Authority, IdentityError, NodeFiles, NodeName, Peer};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::net::IpAddr;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

impl Authority {
    /// Issues a new key and certificate for the member or observer that the certificate `pem` names. Returns that node
    /// too, for the operator to check. The old certificate may have expired, or be from an earlier CA of the cluster.
    pub fn reissue(&self, pem: &[u8]) -> Result<(NodeName, NodeFiles), IdentityError> {
        let old = CertificateDer::from_pem_slice(pem)
            .map_err(|_| refused("the file has no valid PEM certificate; expected node.pem"))?;
        let peer = peer_of(&self.cluster_uuid, std::slice::from_ref(&old))?;
        let (Peer::Node(id) | Peer::Observer(id)) = peer else {
            return Err(refused(format_args!("it belongs to {peer}, not to a node")));
        };
        let (_, parsed) = X509Certificate::from_der(&old).map_err(refused)?;
        let subject = parsed.subject().iter_common_name().find_map(|it| it.as_str().ok());
        let name = subject.and_then(|it| it.strip_prefix("gslb node ")).unwrap_or_default();
        let names = parsed.subject_alternative_name().map_err(refused)?;
        let hosts = names.iter().flat_map(|it| &it.value.general_names).filter_map(host);
        let hosts = hosts.filter(|host| *host != member_host(&peer, id, &self.cluster)).collect();
        let node = NodeName { id, name: name.to_owned(), hosts };
        Ok((node.clone(), self.issue_member(&peer, node, false)?))
    }
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(host) => Some(host.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reissue_keeps_the_node_and_refuses_other_certificates() {
        let ca = Authority::create("lab").unwrap();
        let hosts = ["192.0.2.1", "2001:db8::1", "edge.example"].map(str::to_owned).to_vec();
        let old = ca.issue_observer(7, "edge", &hosts).unwrap();
        let (node, new) = ca.reissue(old.cert_pem.replace('\n', "\r\n").as_bytes()).unwrap();
        assert_eq!(node, NodeName { id: 7, name: "edge".to_owned(), hosts });
        assert!(new.metadata == old.metadata && new.key_pem != old.key_pem);
        let foreign = Authority::create("lab").unwrap().issue_node(1, "a", true, &[]).unwrap();
        for (pem, reason) in [
            (foreign.cert_pem, "another cluster"),
            (ca.issue_admin("ann").unwrap().cert_pem, "not to a node"),
            (ca.cert_pem.clone(), "such as ca.pem"),
            (old.key_pem, "no valid PEM"),
        ] {
            let error = ca.reissue(pem.as_bytes()).err().unwrap().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
