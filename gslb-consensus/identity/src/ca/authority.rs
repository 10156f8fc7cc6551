//! The cluster's certificate authority (CA), stored in the directory that `gslbctl cluster init` creates.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use aws_lc_rs::signature::Ed25519KeyPair;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use serde::{Deserialize, Serialize};

use super::issued::{AdminFiles, NodeFiles, NodeMetadata};
use super::issuing_key::NodeName;
use super::validity::copy_validity;
use crate::crypto::random;
use crate::error::{crypto, refused};
use crate::files::{PUBLIC, SECRET, finish_pair, make_dir, read, read_toml, write, write_toml};
use crate::tls::peer::{member_host, role_uri};
use crate::{IdentityError, Peer};

/// Time by which certificates are backdated, so that a node with a slow clock accepts them.
pub(super) const BACKDATE: Duration = Duration::from_secs(24 * 3600);

/// Lifetime of the certificate of an admin or user: five years.
pub const USER_LIFETIME: Duration = Duration::from_secs(5 * 365 * 24 * 3600);

pub(super) const CA_LIFETIME: Duration = Duration::from_secs(20 * 365 * 24 * 3600);

/// Contents of `cluster.toml`, which is stored next to the CA key.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ClusterMetadata {
    cluster: String,
    cluster_uuid: String,
}

pub struct Authority {
    pub(crate) cluster: String,
    pub(crate) cluster_uuid: String,
    /// The CA certificate. During a CA rotation, the certificate of the previous CA follows it.
    pub(crate) cert_pem: String,
    pub(crate) key_pem: String,
}

impl Authority {
    pub fn create(cluster: &str) -> Result<Self, IdentityError> {
        check_label(cluster)?;
        Self::create_for(cluster, random_uuid()?)
    }

    pub(super) fn create_for(cluster: &str, cluster_uuid: String) -> Result<Self, IdentityError> {
        let key = crate::crypto::generate_key().map_err(crypto)?;
        // Path length 1 allows one intermediate CA: the issuing key, which signs node certificates.
        let name = format!("{cluster} gslb authority");
        let mut params = signer_params(&name, &cluster_uuid, 1);
        set_validity(&mut params, SystemTime::now(), CA_LIFETIME);
        let cert = params.self_signed(&key).map_err(crypto)?;
        Ok(Self {
            cluster: cluster.to_owned(),
            cluster_uuid,
            cert_pem: cert.pem(),
            key_pem: key.serialize_pem(),
        })
    }

    /// Writes `cluster.toml`, `ca.pem` and `ca.key` (mode 0600). Fails if the directory already has a CA key.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        if dir.join("ca.key").exists() {
            let reason =
                "a certificate authority already exists here; a new one would lock out its nodes";
            return Err(IdentityError::broken(&dir.join("ca.key"), reason));
        }
        let metadata = ClusterMetadata {
            cluster: self.cluster.clone(),
            cluster_uuid: self.cluster_uuid.clone(),
        };
        make_dir(dir)?;
        write_toml(dir, "cluster.toml", "", &metadata)?;
        write(dir, "ca.pem", &self.cert_pem, PUBLIC)?;
        write(dir, "ca.key", &self.key_pem, SECRET)
    }

    pub fn load(dir: &Path) -> Result<Self, IdentityError> {
        let metadata: ClusterMetadata = read_toml(dir, "cluster.toml")?;
        check_label(&metadata.cluster)?;
        finish_pair(dir, "ca.pem", "ca.key")?;
        let authority = Self {
            cluster: metadata.cluster,
            cluster_uuid: metadata.cluster_uuid,
            cert_pem: read(dir, "ca.pem")?,
            key_pem: read(dir, "ca.key")?,
        };
        authority.issuer().map_err(|error| IdentityError::broken(&dir.join("ca.key"), error))?;
        Ok(authority)
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    pub fn cluster_uuid(&self) -> &str {
        &self.cluster_uuid
    }

    /// Issues a node's identity. `hosts` are the IP addresses and host names of the node's API.
    pub fn issue_node(
        &self,
        node_id: u64,
        name: &str,
        founder: bool,
        hosts: &[String],
    ) -> Result<NodeFiles, IdentityError> {
        let node = NodeName { id: node_id, name: name.to_owned(), hosts: hosts.to_vec() };
        self.issue_member(&Peer::Node(node_id), node, founder)
    }

    /// Issues an observer's identity. An observer follows the state feed and may not take part in Raft.
    pub fn issue_observer(
        &self,
        node_id: u64,
        name: &str,
        hosts: &[String],
    ) -> Result<NodeFiles, IdentityError> {
        let node = NodeName { id: node_id, name: name.to_owned(), hosts: hosts.to_vec() };
        self.issue_member(&Peer::Observer(node_id), node, false)
    }

    pub(super) fn issue_member(
        &self,
        peer: &Peer,
        node: NodeName,
        founder: bool,
    ) -> Result<NodeFiles, IdentityError> {
        let params = member_params(&self.cluster, &self.cluster_uuid, peer, &node)?;
        let (cert_pem, key_pem) =
            self.issue(params, crate::crypto::generate_key().map_err(crypto)?, CA_LIFETIME)?;
        let metadata = NodeMetadata {
            cluster: self.cluster.clone(),
            cluster_uuid: self.cluster_uuid.clone(),
            node_id: node.id,
            name: node.name,
            founder,
            observer: matches!(peer, Peer::Observer(_)),
            witness: false,
        };
        Ok(NodeFiles { metadata, ca_pem: self.cert_pem.clone(), cert_pem, key_pem })
    }

    /// Issues an admin's identity. An admin has all permissions unless the replicated state restricts them.
    pub fn issue_admin(&self, name: &str) -> Result<AdminFiles, IdentityError> {
        self.issue_operator(name, &Peer::Admin(name.to_owned()))
    }

    /// Issues a user's identity. A user has only the permissions that the replicated state grants.
    pub fn issue_user(&self, name: &str) -> Result<AdminFiles, IdentityError> {
        self.issue_operator(name, &Peer::User(name.to_owned()))
    }

    fn issue_operator(&self, name: &str, peer: &Peer) -> Result<AdminFiles, IdentityError> {
        check_label(name)?;
        let usage = [ExtendedKeyUsagePurpose::ClientAuth];
        let common_name = format!("gslb {peer}");
        let params = leaf_params(&common_name, &self.cluster_uuid, peer, Vec::new(), &usage)?;
        let (cert_pem, key_pem) = self.issue(params, operator_key()?, USER_LIFETIME)?;
        let is_admin = matches!(peer, Peer::Admin(_));
        Ok(AdminFiles { is_admin, ca_pem: self.cert_pem.clone(), cert_pem, key_pem })
    }

    pub fn certificate_pem(&self) -> &str {
        &self.cert_pem
    }

    /// Signs a certificate for `key`. Returns the certificate and the key as PEM.
    ///
    /// The certificate ends with the CA at the latest. It starts with the CA, so that it also works if this machine's
    /// clock is ahead.
    pub(super) fn issue(
        &self,
        mut params: CertificateParams,
        key: KeyPair,
        lifetime: Duration,
    ) -> Result<(String, String), IdentityError> {
        set_validity(&mut params, SystemTime::now(), lifetime);
        let wanted_end = params.not_after;
        copy_validity(&mut params, &self.cert_pem)?;
        if params.not_after <= wanted_end - lifetime {
            return Err(refused("the CA has expired: gslbctl cluster rotate-ca creates a new one"));
        }
        params.not_after = params.not_after.min(wanted_end);
        let cert = params.signed_by(&key, &self.issuer()?).map_err(crypto)?;
        Ok((cert.pem(), key.serialize_pem()))
    }

    pub(super) fn issuer(&self) -> Result<Issuer<'static, KeyPair>, IdentityError> {
        let key = KeyPair::from_pem(&self.key_pem).map_err(crypto)?;
        Issuer::from_ca_cert_pem(&self.cert_pem, key).map_err(crypto)
    }
}

/// Generates an operator key. Ed25519 needs no randomness to sign, which avoids a startup delay in every `gslbctl`
/// command (see [`crate::crypto`]).
fn operator_key() -> Result<KeyPair, IdentityError> {
    // PKCS#8 v1 omits the public key, which OpenSSL does not expect in a private key file.
    let key = Ed25519KeyPair::generate().and_then(|key| key.to_pkcs8v1()).map_err(crypto)?;
    KeyPair::try_from(key.as_ref()).map_err(crypto)
}

/// Builds the parameters of a CA certificate that allows `path_length` intermediate CAs below it.
pub(super) fn signer_params(name: &str, cluster_uuid: &str, path_length: u8) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.distinguished_name.push(DnType::OrganizationName, cluster_uuid);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(path_length));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Builds the parameters of a node or observer certificate, except for the validity period.
pub(super) fn member_params(
    cluster: &str,
    cluster_uuid: &str,
    peer: &Peer,
    node: &NodeName,
) -> Result<CertificateParams, IdentityError> {
    check_label(&node.name)?;
    if node.id == 0 {
        let rule = "is not a node number (1 or more)";
        return Err(IdentityError::Name { given: node.id.to_string(), rule });
    }
    let mut names = vec![dns_san(&member_host(peer, node.id, cluster))?];
    for host in &node.hosts {
        names.push(match host.parse() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) => dns_san(host)?,
        });
    }
    let usage = [ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let common_name = format!("gslb node {}", node.name);
    leaf_params(&common_name, cluster_uuid, peer, names, &usage)
}

/// Builds the parameters of an end-entity certificate.
fn leaf_params(
    common_name: &str,
    cluster_uuid: &str,
    peer: &Peer,
    mut names: Vec<SanType>,
    usage: &[ExtendedKeyUsagePurpose],
) -> Result<CertificateParams, IdentityError> {
    let uri = role_uri(cluster_uuid, peer);
    names.push(SanType::URI(uri.as_str().try_into().map_err(crypto)?));
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.subject_alt_names = names;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = usage.to_vec();
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

pub(super) fn set_validity(params: &mut CertificateParams, now: SystemTime, lifetime: Duration) {
    let since_epoch = now.duration_since(UNIX_EPOCH).unwrap_or(BACKDATE);
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_epoch;
    params.not_before = now - BACKDATE;
    params.not_after = now + lifetime;
}

fn dns_san(name: &str) -> Result<SanType, IdentityError> {
    let rule = "is neither a host name nor an IP address";
    let is_valid = !name.is_empty()
        && name.len() <= 253
        && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'.');
    if !is_valid {
        return Err(IdentityError::Name { given: name.to_owned(), rule });
    }
    Ok(SanType::DnsName(name.try_into().map_err(crypto)?))
}

/// Checks that a cluster, node or operator name is a DNS label, because these names become part of host names.
fn check_label(name: &str) -> Result<(), IdentityError> {
    let is_label_byte = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    let is_valid = (1..=63).contains(&name.len())
        && name.bytes().all(is_label_byte)
        && !name.starts_with('-')
        && !name.ends_with('-');
    if is_valid {
        return Ok(());
    }
    let rule = "must be 1 to 63 lower-case letters, digits and hyphens, no hyphen at either end";
    Err(IdentityError::Name { given: name.to_owned(), rule })
}

/// Returns 128 random bits as 32 hexadecimal digits.
pub fn random_uuid() -> Result<String, IdentityError> {
    let mut bytes = [0_u8; 16];
    random(&mut bytes).map_err(crypto)?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{AdminIdentity, Identity};
    use std::os::unix::fs::PermissionsExt;

    /// Creates a second CA for the same cluster, as in a CA rotation.
    pub(crate) fn successor(previous: &Authority) -> Authority {
        let other = Authority::create_for(&previous.cluster, previous.cluster_uuid.clone());
        other.unwrap()
    }

    pub(crate) fn authority(dir: &Path) -> Authority {
        let created = Authority::create("prod").unwrap();
        created.save(dir).unwrap();
        Authority::load(dir).unwrap()
    }

    /// Creates a temporary directory with a CA in it.
    pub(crate) fn temp_authority() -> (tempfile::TempDir, Authority) {
        let dir = tempfile::tempdir().unwrap();
        let authority = authority(&dir.path().join("ca"));
        (dir, authority)
    }

    /// Issues and loads a node identity. Node 1 is the founder of the cluster.
    pub(crate) fn node(authority: &Authority, dir: &Path, id: u64) -> Identity {
        let files = authority.issue_node(id, &format!("n{id}"), id == 1, &[]).unwrap();
        files.save(dir).unwrap();
        Identity::load(dir).unwrap()
    }

    #[test]
    fn issued_node_identity_matches_its_certificate() {
        let (dir, authority) = temp_authority();
        let node = dir.path().join("n3");
        let hosts = ["192.0.2.7".to_owned(), "api.example.net".to_owned()];
        authority.issue_node(3, "fra-1", true, &hosts).unwrap().save(&node).unwrap();
        let identity = Identity::load(&node).unwrap();
        assert_eq!((identity.node_id, identity.name.as_str()), (3, "fra-1"));
        assert!(identity.founder);
        assert_eq!(identity.cluster_uuid, authority.cluster_uuid());
        assert_eq!(identity.host_of(3), "n3.prod.gslb.internal");
        assert_eq!(identity.peer_of(&identity.tls().credentials.chain).unwrap(), Peer::Node(3));
        assert_eq!(identity.server_config().alpn_protocols.len(), 2);
        assert_eq!(identity.client_config().unwrap().alpn_protocols.len(), 1);
    }

    #[test]
    fn observer_certificate_has_observer_role() {
        let (dir, authority) = temp_authority();
        let node_dir = dir.path().join("edge");
        let hosts = ["192.0.2.7".to_owned()];
        authority.issue_observer(4, "edge", &hosts).unwrap().save(&node_dir).unwrap();
        let identity = Identity::load(&node_dir).unwrap();
        assert!(identity.observer && !identity.founder);
        assert_eq!(identity.peer_of(&identity.tls().credentials.chain).unwrap(), Peer::Observer(4));
        identity.reload(SystemTime::now()).unwrap();
        // `identity.toml` declares an observer, so loading it with a node certificate must fail.
        let other = dir.path().join("n4");
        node(&authority, &other, 4);
        for name in ["node.pem", "node.key"] {
            std::fs::copy(other.join(name), node_dir.join(name)).unwrap();
        }
        let error = Identity::load(&node_dir).unwrap_err().to_string();
        assert!(
            error.contains("it belongs to node 4, but identity.toml declares observer 4"),
            "{error}"
        );
    }

    #[test]
    fn keys_are_readable_by_their_owner_only() {
        let dir = tempfile::tempdir().unwrap();
        let authority = authority(dir.path());
        authority.issue_node(1, "a", false, &[]).unwrap().save(dir.path()).unwrap();
        authority.issue_admin("ann").unwrap().save(dir.path()).unwrap();
        for key in ["ca.key", "node.key", "admin.key"] {
            let mode = std::fs::metadata(dir.path().join(key)).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{key}");
        }
        assert_eq!(AdminIdentity::load(dir.path()).unwrap().name, "ann");
    }

    #[test]
    fn saving_never_overwrites_an_existing_ca() {
        let dir = tempfile::tempdir().unwrap();
        authority(dir.path());
        let error = Authority::create("prod").unwrap().save(dir.path()).unwrap_err();
        assert!(error.to_string().contains("a certificate authority already exists"), "{error}");
    }

    #[test]
    fn invalid_cluster_names_are_rejected() {
        for bad in ["", "-a", "a-", "A", "a.b", "a b", &"x".repeat(64)] {
            assert!(Authority::create(bad).is_err(), "{bad}");
        }
        Authority::create(&"x".repeat(63)).unwrap();
    }

    #[test]
    fn a_foreign_certificate_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let ours = authority(&dir.path().join("ours"));
        let theirs = authority(&dir.path().join("theirs"));
        let one = node(&ours, &dir.path().join("n1"), 1);
        let two = node(&theirs, &dir.path().join("n2"), 2);
        let error = one.peer_of(&two.tls().credentials.chain).unwrap_err();
        assert!(error.to_string().contains("another cluster"), "{error}");
    }
}
