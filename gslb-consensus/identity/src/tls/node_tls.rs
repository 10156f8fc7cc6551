//! A node's current TLS certificate and trusted authorities.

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

/// What a node shows and trusts in TLS at one time; taken whole, so that its parts fit.
pub struct NodeTls {
    pub(crate) credentials: Credentials,
    pub(crate) for_nodes: Arc<ServerConfig>,
    pub(crate) for_callers: Arc<ServerConfig>,
    pub(crate) validity: Validity,
}

impl NodeTls {
    /// Reads a node's folder; the key fits the certificate, and an authority signed that.
    ///
    /// That its time may be over is not looked at: such a node cannot speak with others, but goes
    /// on answering queries.
    pub(crate) fn load(dir: &Path) -> Result<Self, IdentityError> {
        let path = dir.join(CERTIFICATE);
        let broken = |error: IdentityError| IdentityError::broken(&path, error);
        finish_pair(dir, CERTIFICATE, KEY)?;
        let credentials = Credentials::load(dir, CERTIFICATE, KEY)?;
        let validity =
            Validity::of(&credentials.chain, &credentials.authorities).map_err(broken)?;
        // All of it is valid then, if it ever is.
        let within = u64::try_from(validity.ends_s.max(0)).unwrap_or(0);
        let within = UnixTime::since_unix_epoch(Duration::from_secs(within));
        credentials.check_chain(&credentials.chain, within).map_err(broken)?;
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

    /// Checks that the certificate can be used now, by the name that the others dial.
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
