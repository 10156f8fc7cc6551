//! A node's current TLS certificate and trusted CAs.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::{ServerName, UnixTime};

use super::config::Credentials;
use super::peer::peer_of;
use crate::ca::validity::Validity;
use crate::error::refused;
use crate::files::finish_pair;
use crate::{IdentityError, Peer};

pub(crate) const CERTIFICATE: &str = "node.pem";

pub(crate) const KEY: &str = "node.key";

pub(crate) const FILES: [&str; 3] = ["ca.pem", CERTIFICATE, KEY];

/// A consistent snapshot of a node's certificate, key and trusted CAs.
pub struct NodeTls {
    pub(crate) credentials: Credentials,
    pub(crate) for_nodes: Arc<ServerConfig>,
    pub(crate) for_callers: Arc<ServerConfig>,
    pub(crate) validity: Validity,
}

impl NodeTls {
    /// Loads a node's identity directory. Checks that the key matches the certificate and that a trusted CA signed the
    /// certificate.
    ///
    /// Expiry is not checked. A node with an expired certificate cannot reach other nodes, but keeps answering queries.
    pub(crate) fn load(dir: &Path) -> Result<Self, IdentityError> {
        let path = dir.join(CERTIFICATE);
        let broken = |error: IdentityError| IdentityError::broken(&path, error);
        finish_pair(dir, CERTIFICATE, KEY)?;
        let credentials = Credentials::load(dir, CERTIFICATE, KEY)?;
        let validity =
            Validity::from_chain(&credentials.chain, &credentials.authorities).map_err(broken)?;
        // Verify the chain at its expiry time, so that the result does not depend on the clock. If the chain is ever
        // valid, it is also valid at its expiry time.
        let verify_at = u64::try_from(validity.ends_s.max(0)).unwrap_or(0);
        let verify_at = UnixTime::since_unix_epoch(Duration::from_secs(verify_at));
        credentials.check_chain(&credentials.chain, verify_at).map_err(broken)?;
        Ok(Self {
            for_nodes: Arc::new(credentials.server_config(false).map_err(broken)?),
            for_callers: Arc::new(credentials.server_config(true).map_err(broken)?),
            validity,
            credentials,
        })
    }

    pub(crate) fn peer(&self, cluster_uuid: &str) -> Result<Peer, IdentityError> {
        peer_of(cluster_uuid, &self.credentials.chain)
    }

    /// Checks that the certificate is valid at `now`, and that it covers the host name by which other nodes connect to
    /// this node.
    pub(crate) fn check_usable(&self, host: &str, now: UnixTime) -> Result<(), IdentityError> {
        self.credentials.check_chain(&self.credentials.chain, now)?;
        let name = ServerName::try_from(host).map_err(refused)?;
        let parsed =
            ParsedCertificate::try_from(self.credentials.certificate()?).map_err(refused)?;
        rustls::client::verify_server_name(&parsed, &name).map_err(|_| {
            refused(format_args!("it is not valid for {host}, the address that other nodes use"))
        })
    }

    pub fn client_config(&self) -> Result<ClientConfig, IdentityError> {
        self.credentials.client_config()
    }
}
