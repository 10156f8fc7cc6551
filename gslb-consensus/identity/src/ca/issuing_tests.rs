//! Tests of which certificates signed by the issuing key are accepted.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::{ClientConfig, ClientConnection, ServerConnection};
use rustls_pki_types::ServerName;

use super::authority::tests::{authority, node as issued, successor, temp_authority};
use crate::{
    AdminIdentity, Admission, Authority, ClusterKey, Identity, IssuingKey, NodeKey, NodeName, Peer,
    key_of_request,
};

const DAY: Duration = Duration::from_secs(86_400);
const LIFETIME: Duration = Duration::from_secs(90 * 86_400);

fn node(id: u64) -> NodeName {
    NodeName { id, name: format!("n{id}"), hosts: vec!["192.0.2.1".to_owned()] }
}

/// Creates and loads a node identity whose certificate is signed by the issuing key.
fn joined(
    dir: &Path,
    authority: &Authority,
    issuing_key: &IssuingKey,
    id: u64,
    now: SystemTime,
) -> Identity {
    let key = NodeKey::load_or_create(dir).unwrap();
    let cert_pem =
        issuing_key.sign(&node(id), &key.request().unwrap(), now, Some(LIFETIME)).unwrap();
    let admission = Admission {
        cluster: authority.cluster().to_owned(),
        cluster_uuid: authority.cluster_uuid().to_owned(),
        node_id: id,
        name: format!("n{id}"),
        witness: false,
        ca_pem: authority.certificate_pem().to_owned(),
        cert_pem,
    };
    admission.save(dir).unwrap();
    Identity::load(dir).unwrap()
}

/// Performs a real TLS handshake. Returns the client's identity as seen by the server, or the error.
fn handshake(client: &Identity, server: &Identity, name: &str) -> Result<Peer, String> {
    handshake_with_config(client.client_config().unwrap(), server, name)
}

fn handshake_with_config(
    client: ClientConfig,
    server: &Identity,
    name: &str,
) -> Result<Peer, String> {
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let mut client = ClientConnection::new(Arc::new(client), name).unwrap();
    let mut accepted = ServerConnection::new(server.server_config()).unwrap();
    for _ in 0..10 {
        let mut bytes = Vec::new();
        client.write_tls(&mut bytes).unwrap();
        accepted.read_tls(&mut &bytes[..]).unwrap();
        accepted.process_new_packets().map_err(|e| format!("server: {e}"))?;
        let mut bytes = Vec::new();
        accepted.write_tls(&mut bytes).unwrap();
        client.read_tls(&mut &bytes[..]).unwrap();
        client.process_new_packets().map_err(|e| format!("client: {e}"))?;
    }
    assert!(!client.is_handshaking() && !accepted.is_handshaking());
    let chain = accepted.peer_certificates().unwrap_or_default();
    server.peer_of(chain).map_err(|error| error.to_string())
}

#[test]
fn nodes_accept_only_certificates_of_their_cluster() {
    let (dir, ours) = temp_authority();
    let issuing_key = ours.make_issuing_key().unwrap();
    let now = SystemTime::now();
    let one = issued(&ours, &dir.path().join("n1"), 1);
    let two = joined(&dir.path().join("n2"), &ours, &issuing_key, 2, now);
    assert!(two.is_signed_by_nodes() && !one.is_signed_by_nodes());
    assert_eq!(handshake(&two, &one, &one.host_of(1)), Ok(Peer::Node(2)));
    assert_eq!(handshake(&one, &two, &two.host_of(2)), Ok(Peer::Node(1)));
    // The handshake fails if the client expects a different node.
    handshake(&one, &two, &two.host_of(3)).unwrap_err();
    // Certificates that have expired or are not yet valid are rejected.
    for (at, id) in [(now - LIFETIME - DAY, 3), (now + DAY * 3, 4)] {
        let late = joined(&dir.path().join(format!("n{id}")), &ours, &issuing_key, id, at);
        handshake(&late, &one, &one.host_of(1)).unwrap_err();
        handshake(&one, &late, &late.host_of(id)).unwrap_err();
    }
    // Certificates from another CA with the same cluster name and UUID are rejected.
    let theirs = successor(&ours);
    let foreign_key = theirs.make_issuing_key().unwrap();
    let five = joined(&dir.path().join("n5"), &theirs, &foreign_key, 5, now);
    handshake(&five, &one, &one.host_of(1)).unwrap_err();
    handshake(&one, &five, &five.host_of(5)).unwrap_err();
    // Loading fails if the certificate chain does not lead to the CA in `ca.pem`.
    std::fs::copy(dir.path().join("ca/ca.pem"), dir.path().join("n5/ca.pem")).unwrap();
    let error = Identity::load(&dir.path().join("n5")).unwrap_err().to_string();
    assert!(error.contains("it is not signed by an authority in ca.pem"), "{error}");
}

#[test]
fn operator_chain_may_include_the_ca() {
    let (dir, ours) = temp_authority();
    let (one, ann) = (issued(&ours, &dir.path().join("n1"), 1), dir.path().join("ann"));
    ours.issue_admin("ann").unwrap().save(&ann).unwrap();
    let cert_path = ann.join("admin.pem");
    let chain = std::fs::read_to_string(&cert_path).unwrap() + ours.certificate_pem();
    std::fs::write(&cert_path, chain).unwrap();
    let client = AdminIdentity::load(&ann).unwrap().client_config().unwrap();
    assert_eq!(
        handshake_with_config(client, &one, &one.host_of(1)),
        Ok(Peer::Admin("ann".to_owned()))
    );
}

#[test]
fn issuing_key_cannot_issue_operator_certificates() {
    let (dir, ours) = temp_authority();
    let ann = dir.path().join("ann");
    ours.issue_admin("ann").unwrap().save(&ann).unwrap();
    let load_chain = |files: &[&str]| {
        let pem = files.iter().map(|file| std::fs::read_to_string(dir.path().join(file)).unwrap());
        let pem: String = pem.collect();
        use rustls_pki_types::pem::PemObject;
        let all = rustls_pki_types::CertificateDer::pem_slice_iter(pem.as_bytes());
        all.map(Result::unwrap).collect::<Vec<_>>()
    };
    let uuid = ours.cluster_uuid();
    let alone = crate::tls::peer::peer_of(uuid, &load_chain(&["ann/admin.pem"]));
    assert_eq!(alone.unwrap(), Peer::Admin("ann".to_owned()));
    // An operator certificate that comes with an intermediate certificate is rejected. Nodes hold the intermediate's
    // key, so a node could have signed such a certificate.
    let error =
        crate::tls::peer::peer_of(uuid, &load_chain(&["ann/admin.pem", "ca/ca.pem"])).unwrap_err();
    assert!(error.to_string().contains("which is only for nodes"), "{error}");
    assert!(crate::tls::peer::peer_of(uuid, &[]).is_err());
}

#[test]
fn certificates_never_outlive_the_issuing_key() {
    let (dir, ours) = temp_authority();
    let issuing_key = ours.make_issuing_key().unwrap();
    let now = SystemTime::now();
    let request = NodeKey::create().unwrap().request().unwrap();
    let hash = key_of_request(&request).unwrap();
    assert_ne!(hash, key_of_request(&NodeKey::create().unwrap().request().unwrap()).unwrap());
    // A certificate signed shortly before the issuing key expires ends at the same time as the key. Once the key has
    // expired, signing fails.
    let end =
        SystemTime::UNIX_EPOCH + Duration::from_secs(issuing_key.expires_at_s().unwrap() as u64);
    let node_dir = dir.path().join("n2");
    let cut = joined(&node_dir, &ours, &issuing_key, 2, end - DAY);
    let own = super::validity::validity_period(&cut.tls().credentials.chain[0]).unwrap();
    assert_eq!(own.1, issuing_key.expires_at_s().unwrap());
    let error = issuing_key.sign(&node(2), &request, end, Some(LIFETIME)).unwrap_err().to_string();
    assert!(error.contains("gslbctl cluster issuer"), "{error}");
    // A request that was modified in transit is rejected.
    let at = request.len() / 2;
    let swap = if &request[at..=at] == "A" { "B" } else { "A" };
    let mut bad = request.clone();
    bad.replace_range(at..=at, swap);
    assert!(issuing_key.sign(&node(2), &bad, now, Some(LIFETIME)).is_err());
    assert!(issuing_key.sign(&node(2), "", now, Some(LIFETIME)).is_err());
}

#[test]
fn issuing_key_is_encrypted_and_debug_is_redacted() {
    let (_dir, ours) = temp_authority();
    let issuing_key = ours.make_issuing_key().unwrap();
    let key = ClusterKey::create().unwrap();
    let sealed = issuing_key.seal(&key).unwrap();
    assert!(!sealed.windows(7).any(|part| part == b"PRIVATE"));
    let opened = IssuingKey::open(&key, &sealed).unwrap();
    assert_eq!(opened.expires_at_s().unwrap(), issuing_key.expires_at_s().unwrap());
    assert!(IssuingKey::open(&ClusterKey::create().unwrap(), &sealed).is_err());
    assert!(!format!("{issuing_key:?}").contains("PRIVATE"));
    assert_eq!(format!("{:?}", NodeKey::create().unwrap()), "NodeKey(..)");
}

#[test]
fn repeated_request_uses_the_same_key() {
    let dir = tempfile::tempdir().unwrap();
    let node_dir = dir.path().join("n2");
    let request_key_hash =
        || key_of_request(&NodeKey::load_or_create(&node_dir).unwrap().request().unwrap());
    assert_eq!(request_key_hash().unwrap(), request_key_hash().unwrap());
    use std::os::unix::fs::PermissionsExt;
    let mode = std::fs::metadata(node_dir.join("node.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let made = authority(&dir.path().join("ca"));
    assert_eq!(made.cluster(), "prod");
}

#[test]
fn check_issuing_rejects_unusable_keys() {
    let (dir, ours) = temp_authority();
    let one = issued(&ours, &dir.path().join("n1"), 1);
    let (now, issuing_key) = (SystemTime::now(), ours.make_issuing_key().unwrap());
    // The machine that created the key may have a clock that is ahead.
    for now in [now, now - DAY] {
        one.check_issuing(&issuing_key, now).unwrap();
    }
    let error = one.check_issuing(&issuing_key, now + 7_301 * DAY).unwrap_err().to_string();
    assert!(error.contains("expired"), "{error}");
    let other = authority(&dir.path().join("other")).make_issuing_key().unwrap();
    let error = one.check_issuing(&other, now).unwrap_err().to_string();
    assert!(error.contains("not signed by an authority"), "{error}");
}
