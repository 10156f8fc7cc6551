//! Tests of replacing certificates while the node runs.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::ca::authority::tests::{successor, temp_authority};
use crate::files::write;
use crate::{Authority, Identity};

const DAY: Duration = Duration::from_secs(86_400);

/// Test fixture: a node's identity directory and the CA that issued it.
struct Fixture {
    dir: tempfile::TempDir,
    authority: Authority,
    node: PathBuf,
}

impl Fixture {
    fn new() -> Self {
        let (dir, authority) = temp_authority();
        let node = dir.path().join("n1");
        authority.issue_node(1, "a", true, &[]).unwrap().save(&node).unwrap();
        Self { dir, authority, node }
    }

    /// Issues a node identity from `authority` and returns its directory.
    fn files(&self, authority: &Authority, id: u64) -> PathBuf {
        let node_dir = self.dir.path().join(format!("files-{id}"));
        authority.issue_node(id, "a", false, &[]).unwrap().save(&node_dir).unwrap();
        node_dir
    }

    fn copy_files(&self, from: &Path, names: &[&str]) {
        for name in names {
            fs::copy(from.join(name), self.node.join(name)).unwrap();
        }
    }
}

/// Asserts that a reload fails and keeps the previous TLS configuration. Returns the error message.
fn refused(identity: &Identity, now: SystemTime) -> String {
    let before = identity.server_config();
    let reason = identity.reload(now).unwrap_err().to_string();
    assert!(Arc::ptr_eq(&before, &identity.server_config()), "{reason}");
    reason
}

#[test]
fn reload_requires_matching_certificate_and_key() {
    let fixture = Fixture::new();
    let identity = Identity::load(&fixture.node).unwrap();
    let before = identity.server_config();
    let new = fixture.files(&fixture.authority, 1);
    fixture.copy_files(&new, &["node.pem"]);
    refused(&identity, SystemTime::now());
    fixture.copy_files(&new, &["node.key"]);
    identity.reload(SystemTime::now()).unwrap();
    assert!(!Arc::ptr_eq(&before, &identity.server_config()));
}

#[test]
fn reload_rejects_other_node_or_unknown_ca() {
    let fixture = Fixture::new();
    let identity = Identity::load(&fixture.node).unwrap();
    fixture.copy_files(&fixture.files(&fixture.authority, 2), &["node.pem", "node.key"]);
    let reason = refused(&identity, SystemTime::now());
    assert!(reason.contains("it belongs to node 2"), "{reason}");
    // A certificate from a CA with the same cluster name and UUID, but a different key, is rejected.
    let theirs = successor(&fixture.authority);
    fixture.copy_files(&fixture.files(&theirs, 1), &["node.pem", "node.key"]);
    let reason = refused(&identity, SystemTime::now());
    assert!(reason.contains("it is not signed by an authority in ca.pem"), "{reason}");
    fs::write(fixture.node.join("node.pem"), "").unwrap();
    let reason = refused(&identity, SystemTime::now());
    assert!(reason.contains("contains no certificate"), "{reason}");
}

#[test]
fn reload_rejects_certificate_outside_validity_period() {
    let fixture = Fixture::new();
    let identity = Identity::load(&fixture.node).unwrap();
    let now = SystemTime::now();
    let reason = refused(&identity, now + DAY * 21 * 365);
    assert!(reason.contains("it has expired"), "{reason}");
    let reason = refused(&identity, now - DAY * 2);
    assert!(reason.contains("it is not valid yet"), "{reason}");
    identity.reload(now).unwrap();
    let lifetime_s = identity.validity().ends_s - identity.validity().begins_s;
    assert_eq!(lifetime_s, 86_400 * (20 * 365 + 1));
}

#[test]
fn both_cas_are_trusted_during_rotation() {
    let fixture = Fixture::new();
    let new = successor(&fixture.authority);
    let node_of_new_ca = Identity::load(&fixture.files(&new, 2)).unwrap();
    let both = fixture.authority.certificate_pem().to_owned() + new.certificate_pem();
    write(&fixture.node, "ca.pem", &both, 0o644).unwrap();
    let identity = Identity::load(&fixture.node).unwrap();
    let trusted = &identity.tls().credentials;
    assert_eq!(trusted.authorities.len(), 2);
    // Replace the node's certificate, which is from the old CA, with one from the new CA. The reload must accept it.
    fixture.copy_files(&fixture.files(&new, 1), &["node.pem", "node.key"]);
    identity.reload(SystemTime::now()).unwrap();
    assert!(identity.validity().authority_ends_s >= node_of_new_ca.validity().authority_ends_s);
}

#[test]
fn interrupted_pair_replacement_is_atomic() {
    // Each case lists the staged files that a crash left, and whether the new certificate and key must be in use after
    // loading.
    for (staged, is_new) in [
        (&["node.key.next"][..], false),
        (&["node.key.next", "node.pem.next"], true),
        (&["node.pem.next"], true),
    ] {
        let fixture = Fixture::new();
        let before = fs::read(fixture.node.join("node.pem")).unwrap();
        let new = fixture.files(&fixture.authority, 1);
        if staged == ["node.pem.next"] {
            fixture.copy_files(&new, &["node.key"]);
        }
        for name in staged {
            let from = new.join(name.trim_end_matches(".next"));
            fs::copy(from, fixture.node.join(name)).unwrap();
        }
        Identity::load(&fixture.node).unwrap();
        let now = fs::read(fixture.node.join("node.pem")).unwrap();
        assert_eq!(now != before, is_new, "{staged:?}");
    }
    let fixture = Fixture::new();
    let identity = Identity::load(&fixture.node).unwrap();
    fixture.authority.issue_node(1, "a", true, &[]).unwrap().replace(&fixture.node).unwrap();
    identity.reload(SystemTime::now()).unwrap();
    let files: Vec<_> =
        fs::read_dir(&fixture.node).unwrap().map(|e| e.unwrap().file_name()).collect();
    assert_eq!(files.len(), 4, "{files:?}");
}
