//! A node's own identity, loaded from its identity directory.

use parking_lot::RwLock;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::{CertificateDer, UnixTime};

use super::known_nodes::{FOUNDERS, MEMBERS, load};
use crate::ca::issued::NodeMetadata;
use crate::ca::validity::Validity;
use crate::files::{PUBLIC, read, read_toml, write};
use crate::permissions::is_open_to_others;
use crate::tls::node_tls::{CERTIFICATE, NodeTls};
use crate::tls::peer::{host_name, member_host, peer_of};
use crate::{ClusterKey, IdentityError, Peer};
use gslb_state::KnownNode;

const FOUNDED_FILE: &str = "founded";
const COPIED_FILE: &str = "copied";

pub struct Identity {
    pub cluster: String,
    pub cluster_uuid: String,
    pub node_id: u64,
    pub name: String,
    pub founder: bool,
    /// The initial nodes of the cluster, including this node. Empty unless this node is the founder.
    pub founders: Vec<KnownNode>,
    /// The members at the time this node was added, including itself. Empty if there is no `members.toml`.
    pub members: Vec<KnownNode>,
    pub observer: bool,
    /// Whether this node is a witness, a member that only votes.
    pub witness: bool,
    dir: PathBuf,
    /// The current TLS configuration. It is replaced as a whole when the certificate files are reloaded.
    tls: RwLock<Arc<NodeTls>>,
}

impl Identity {
    /// Loads the directory written by [`crate::NodeFiles::save`] and checks that its files match each other.
    pub fn load(dir: &Path) -> Result<Self, IdentityError> {
        let metadata: NodeMetadata = read_toml(dir, "identity.toml")?;
        let identity = Self {
            cluster: metadata.cluster,
            cluster_uuid: metadata.cluster_uuid,
            node_id: metadata.node_id,
            name: metadata.name,
            founder: metadata.founder,
            founders: if metadata.founder { load(dir, FOUNDERS)? } else { Vec::new() },
            members: load(dir, MEMBERS)?,
            observer: metadata.observer,
            witness: metadata.witness,
            dir: dir.to_path_buf(),
            tls: RwLock::new(Arc::new(NodeTls::load(dir)?)),
        };
        identity.check_own_certificate(&identity.tls())?;
        Ok(identity)
    }

    fn check_own_certificate(&self, tls: &NodeTls) -> Result<(), IdentityError> {
        let path = self.dir.join(CERTIFICATE);
        match tls.peer(&self.cluster_uuid) {
            Ok(peer) if peer == self.as_peer() => Ok(()),
            Ok(peer) => {
                let reason =
                    format!("it belongs to {peer}, but identity.toml declares {}", self.as_peer());
                Err(IdentityError::broken(&path, reason))
            }
            Err(error) => Err(IdentityError::broken(&path, error)),
        }
    }

    /// Reloads `ca.pem`, `node.pem` and `node.key`, and uses them for new connections.
    ///
    /// Open connections are not affected. The files must match each other, belong to this node and be valid at `now`.
    /// Otherwise the previous files stay in use.
    pub fn reload(&self, now: SystemTime) -> Result<(), IdentityError> {
        let tls = NodeTls::load(&self.dir)?;
        self.check_own_certificate(&tls)?;
        let since = now.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        let host = member_host(&self.as_peer(), self.node_id, &self.cluster);
        tls.check_usable(&host, UnixTime::since_unix_epoch(since))
            .map_err(|error| IdentityError::broken(&self.dir.join(CERTIFICATE), error))?;
        *self.tls.write() = Arc::new(tls);
        Ok(())
    }

    pub fn tls(&self) -> Arc<NodeTls> {
        Arc::clone(&self.tls.read())
    }

    pub fn validity(&self) -> Validity {
        self.tls().validity
    }

    /// Returns whether the issuing key signed the current certificate. Such a certificate is renewed automatically,
    /// whereas a certificate issued by an operator is not.
    pub fn is_signed_by_nodes(&self) -> bool {
        self.tls().credentials.chain.len() > 1
    }

    pub fn cluster_key(&self) -> Result<Option<ClusterKey>, IdentityError> {
        ClusterKey::load(&self.dir)
    }

    /// Returns an error for each key file that users other than its owner can access.
    pub fn check_private(&self) -> Vec<IdentityError> {
        let key = self.dir.join(crate::tls::node_tls::KEY);
        let open = is_open_to_others(&key).unwrap_or(false);
        let reason = "other users can read it: chmod 600";
        open.then(|| IdentityError::broken(&key, reason)).into_iter().collect()
    }

    pub fn authorities_pem(&self) -> Result<String, IdentityError> {
        read(&self.dir, "ca.pem")
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the paths of the files that [`Self::reload`] reads.
    pub fn files(&self) -> Vec<PathBuf> {
        crate::tls::node_tls::FILES.map(|name| self.dir.join(name)).to_vec()
    }

    /// Returns whether this node has already bootstrapped the cluster.
    ///
    /// The marker file for the bootstrap is stored outside the data directory. A founder that lost its data therefore
    /// does not bootstrap a second cluster.
    pub fn has_founded(&self) -> bool {
        self.dir.join(FOUNDED_FILE).exists()
    }

    pub fn set_founded(&self) -> Result<(), IdentityError> {
        write(&self.dir, FOUNDED_FILE, "the cluster was begun with this identity\n", PUBLIC)
    }

    /// Returns whether `gslb-node copy` fills this directory. Such a directory is lost together with the data, so
    /// [`Self::has_founded`] may be `false` although the cluster exists.
    pub fn is_copy(&self) -> bool {
        self.dir.join(COPIED_FILE).exists()
    }

    pub fn mark_as_copy(dir: &Path) -> Result<(), IdentityError> {
        write(dir, COPIED_FILE, "gslb-node copy has filled this directory\n", PUBLIC)
    }

    /// Returns the TLS configuration for a listener that only cluster peers may use (HTTP/2 and HTTP/1.1).
    ///
    /// Call this for each connection, because the configuration changes when the certificate files do.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.tls().for_nodes)
    }

    /// Returns the TLS configuration for the operator API, where a client may send a token instead of a certificate.
    ///
    /// A client certificate, if present, must belong to the cluster. A client without credentials is anonymous, and the
    /// API decides what it may request. Call this for each connection.
    pub fn api_server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.tls().for_callers)
    }

    pub fn client_config(&self) -> Result<ClientConfig, IdentityError> {
        self.tls().client_config()
    }

    /// Returns a configuration for anonymous requests to this node itself, which also works once its certificate has
    /// expired.
    pub fn self_check_config(&self) -> Result<ClientConfig, IdentityError> {
        let last_s = u64::try_from(self.validity().ends_s).unwrap_or(0).saturating_sub(1);
        let last = UnixTime::since_unix_epoch(std::time::Duration::from_secs(last_s));
        self.tls().credentials.anonymous_config(UnixTime::now().min(last))
    }

    fn as_peer(&self) -> Peer {
        if self.observer { Peer::Observer(self.node_id) } else { Peer::Node(self.node_id) }
    }

    pub fn host_of(&self, node_id: u64) -> String {
        host_name(node_id, &self.cluster)
    }

    /// Identifies the peer that presented a certificate chain. TLS must already have verified signatures and validity.
    ///
    /// The chain may include a CA certificate, because many clients send the whole chain.
    pub fn peer_of(&self, chain: &[CertificateDer<'_>]) -> Result<Peer, IdentityError> {
        let authorities = &self.tls().credentials.authorities;
        let is_not_ca = |certificate: &&CertificateDer<'_>| !authorities.contains(certificate);
        let chain: Vec<_> = chain.iter().filter(is_not_ca).cloned().collect();
        peer_of(&self.cluster_uuid, &chain)
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("cluster", &self.cluster)
            .field("node_id", &self.node_id)
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
