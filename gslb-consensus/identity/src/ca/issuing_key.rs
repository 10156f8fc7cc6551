//! The issuing key: the intermediate CA with which nodes sign node certificates.

use std::fmt;
use std::time::{Duration, SystemTime};

use rcgen::{Issuer, KeyPair};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, UnixTime};
use serde::{Deserialize, Serialize};

use super::authority::{CA_LIFETIME, member_params, set_validity, signer_params};
use super::validity::{copy_validity, validity_period};
use crate::error::{crypto, refused};
use crate::node::node_key::read_request;
use crate::{Authority, ClusterKey, Identity, IdentityError, NodeKey, Peer};

/// The purpose label (associated data) with which an issuing key is encrypted, so that no other secret can be mistaken
/// for it.
const PURPOSE: &str = "gslb issuing key 1";

/// The intermediate CA with which nodes sign node certificates. Its certificate is signed by the cluster's CA.
///
/// The CA key stays with the operator, whereas the issuing key is stored encrypted in the replicated state. The issuing
/// key cannot issue operator certificates: see [`crate::Identity::peer_of`].
#[derive(Serialize, Deserialize)]
pub struct IssuingKey {
    cluster: String,
    cluster_uuid: String,
    cert_pem: String,
    key_pem: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeName {
    pub id: u64,
    pub name: String,
    /// The IP addresses and host names of the node's API.
    pub hosts: Vec<String>,
}

impl Authority {
    pub fn make_issuing_key(&self) -> Result<IssuingKey, IdentityError> {
        let key = crate::crypto::generate_key().map_err(crypto)?;
        let name = format!("{} gslb nodes", self.cluster());
        let mut params = signer_params(&name, self.cluster_uuid(), 0);
        params.use_authority_key_identifier_extension = true;
        let (cert_pem, key_pem) = self.issue(params, key, CA_LIFETIME)?;
        Ok(IssuingKey {
            cluster: self.cluster().to_owned(),
            cluster_uuid: self.cluster_uuid().to_owned(),
            cert_pem,
            key_pem,
        })
    }
}

impl IssuingKey {
    pub fn seal(&self, key: &ClusterKey) -> Result<Vec<u8>, IdentityError> {
        key.seal(PURPOSE, &serde_json::to_vec(self).map_err(crypto)?)
    }

    pub fn open(key: &ClusterKey, sealed: &[u8]) -> Result<Self, IdentityError> {
        serde_json::from_slice(&key.open(PURPOSE, sealed)?).map_err(crypto)
    }

    pub fn expires_at_s(&self) -> Result<i64, IdentityError> {
        let own = CertificateDer::from_pem_slice(self.cert_pem.as_bytes()).map_err(crypto)?;
        Ok(validity_period(&own)?.1)
    }

    /// Signs a node's certificate signing request (CSR). Returns the node's certificate and the issuing certificate as
    /// PEM.
    ///
    /// Only the public key is taken from the CSR, which proves possession of the private key. The cluster determines
    /// all other fields. The certificate expires no later than the issuing key. Without a `lifetime`, it has the
    /// whole validity period of that key.
    pub fn sign(
        &self,
        node: &NodeName,
        request_pem: &str,
        now: SystemTime,
        lifetime: Option<Duration>,
    ) -> Result<String, IdentityError> {
        let public_key = read_request(request_pem)?;
        let peer = Peer::Node(node.id);
        let mut params = member_params(&self.cluster, &self.cluster_uuid, &peer, node)?;
        let since_epoch = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let ends_s = u64::try_from(self.expires_at_s()?).unwrap_or(0);
        let remaining = Duration::from_secs(ends_s).saturating_sub(since_epoch);
        if remaining.is_zero() {
            let reason =
                "the nodes' signing key has expired: create a new one with gslbctl cluster issuer";
            return Err(refused(reason));
        }
        match lifetime {
            Some(lifetime) => set_validity(&mut params, now, lifetime.min(remaining)),
            None => copy_validity(&mut params, &self.cert_pem)?,
        }
        let key = KeyPair::from_pem(&self.key_pem).map_err(crypto)?;
        let issuer = Issuer::from_ca_cert_pem(&self.cert_pem, key).map_err(crypto)?;
        let cert = params.signed_by(&public_key, &issuer).map_err(crypto)?;
        Ok(cert.pem() + &self.cert_pem)
    }
}

impl Identity {
    /// Checks that the nodes would accept a certificate signed now with the given issuing key.
    pub fn check_issuing(&self, key: &IssuingKey, now: SystemTime) -> Result<(), IdentityError> {
        let node = NodeName { id: self.node_id, name: self.name.clone(), hosts: Vec::new() };
        let signed = key.sign(&node, &NodeKey::create()?.request()?, now, None)?;
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(signed.as_bytes()).collect();
        let chain = chain.map_err(crypto)?;
        // Verify the chain at the issuing key's expiry time instead of now, because the machine that created the key
        // may have a clock that is ahead. If the chain is ever valid, it is also valid at its expiry time.
        let ends_s = u64::try_from(key.expires_at_s()?).unwrap_or(0);
        let at = UnixTime::since_unix_epoch(Duration::from_secs(ends_s));
        self.tls().credentials.check_chain(&chain, at)?;
        self.peer_of(&chain).map(drop)
    }
}

impl fmt::Debug for IssuingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IssuingKey").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}
