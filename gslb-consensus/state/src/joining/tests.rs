//! Tests for invites and their encoding.

use crate::bench::{Bench, golden};
use crate::command::{
    GrantCertificate, PutInvite, RemoveInvite, RemoveNode, SealIssuer, SpendInvite,
};
use crate::{Command, Generation, NodeRecord, RefusalCode, RestoreDetails};
use gslb_model::limits::{CERTIFICATE_MS, INVITE_MS_MAX, INVITES_MAX, SEALED_LEN_MAX};

const HOUR: u64 = 3_600_000;

fn record(name: &str) -> NodeRecord {
    NodeRecord { name: name.into(), raft: "r:1".into(), api: "a:1".into() }
}

fn invite(name: &str, hash: u8, for_ms: u64) -> Command {
    let reason = "CHG-1".to_owned();
    Command::PutInvite(PutInvite { record: record(name), sha256: [hash; 32], for_ms, reason })
}

fn spend(name: &str, hash: u8, key: u8) -> Command {
    let name = name.to_owned();
    Command::SpendInvite(SpendInvite { name, sha256: [hash; 32], key: [key; 32] })
}

fn seal(len: usize) -> Command {
    Command::SealIssuer(SealIssuer { sealed: vec![5; len], ends_s: 9, reason: String::new() })
}

fn remove(name: &str) -> Command {
    Command::RemoveInvite(RemoveInvite { name: name.to_owned(), reason: "x".to_owned() })
}

fn cluster() -> Bench {
    let mut bench = Bench::empty(Generation::FIRST);
    bench.done(Command::AddNode(record("n1")));
    bench.done(seal(3));
    bench
}

impl Bench {
    fn newest_record(&self) -> (&str, &str, &str) {
        let entry = self.last_audit_entry();
        (&entry.change, &entry.before, &entry.after)
    }
}

#[test]
fn invite_admits_one_node_and_allows_retry() {
    let mut bench = cluster();
    bench.done(invite("n2", 1, HOUR));
    let expected = ("node invite n2", "none", "waits until 3601000 ms, raft r:1, api a:1");
    assert_eq!(bench.newest_record(), expected);
    assert_eq!(bench.done(spend("n2", 1, 8)), Some(2));
    assert_eq!(bench.state.nodes[&2], record("n2"));
    let expected = ("node n2 joins by its invite", "none", "node 2 n2, raft r:1, api a:1");
    assert_eq!(bench.newest_record(), expected);
    assert_eq!(bench.state.joining.granted[&2].ends_ms, 1_000 + CERTIFICATE_MS);
    // The reply was lost, so the node retries later.
    bench.now_ms += HOUR / 2;
    assert_eq!(bench.done(spend("n2", 1, 8)), Some(2));
    let (code, reason) = bench.refused(spend("n2", 1, 9));
    assert!(code == RefusalCode::Conflict && reason.contains("spent by node 2"), "{reason}");
    // A removed node cannot rejoin with its old invite, and its ID is not reused.
    bench.done(Command::RemoveNode(RemoveNode { id: 2 }));
    assert!(!bench.state.joining.granted.contains_key(&2));
    assert_eq!(bench.refused(spend("n2", 1, 8)).0, RefusalCode::Conflict);
    bench.done(invite("n2", 3, HOUR));
    assert_eq!(bench.done(spend("n2", 3, 8)), Some(3));
}

#[test]
fn wrong_or_unknown_token_is_refused() {
    let mut bench = cluster();
    bench.done(invite("n2", 1, HOUR));
    bench.done(invite("n3", 2, HOUR));
    for command in [spend("n2", 2, 8), spend("n3", 1, 8), spend("n4", 1, 8), spend("n2", 9, 8)] {
        assert_eq!(bench.refused(command).0, RefusalCode::NotFound);
    }
    // A new invite for the same node replaces the old one.
    bench.done(invite("n2", 5, HOUR));
    assert_eq!(bench.refused(spend("n2", 1, 8)).0, RefusalCode::NotFound);
    bench.done(remove("n2"));
    assert_eq!(bench.refused(spend("n2", 5, 8)).0, RefusalCode::NotFound);
    assert_eq!(bench.refused(remove("n2")).0, RefusalCode::NotFound);
    assert_eq!(bench.done(spend("n3", 2, 8)), Some(2));
}

#[test]
fn invite_expires_and_is_audited_if_unused() {
    let mut bench = cluster();
    bench.done(invite("n2", 1, HOUR));
    bench.done(invite("n3", 2, HOUR));
    bench.done(spend("n3", 2, 8));
    assert_eq!(bench.state.next_expiry(), Some(1_000 + HOUR));
    bench.pass(HOUR);
    assert!(bench.state.joining.invites.is_empty());
    assert_eq!(bench.newest_record().0, "invite of node n2 has ended by time");
    assert_eq!(bench.refused(spend("n2", 1, 8)).0, RefusalCode::NotFound);
    assert_eq!(bench.refused(spend("n3", 2, 8)).0, RefusalCode::NotFound);
}

#[test]
fn invalid_invites_are_refused() {
    let mut bench = cluster();
    assert_eq!(bench.refused(invite("n1", 1, HOUR)).0, RefusalCode::Conflict);
    assert_eq!(bench.refused(invite("n2", 1, 0)).0, RefusalCode::Invalid);
    assert_eq!(bench.refused(invite("n2", 1, INVITE_MS_MAX + 1)).0, RefusalCode::Invalid);
    assert_eq!(bench.refused(seal(0)).0, RefusalCode::Invalid);
    assert_eq!(bench.refused(seal(SEALED_LEN_MAX + 1)).0, RefusalCode::Invalid);
    bench.done(seal(SEALED_LEN_MAX));
    for n in 0..INVITES_MAX {
        bench.done(invite(&format!("x{n}"), 1, INVITE_MS_MAX));
    }
    bench.done(invite("x0", 2, HOUR));
    assert_eq!(bench.refused(invite("n2", 1, HOUR)).0, RefusalCode::Limit);
    let mut new = Bench::empty(Generation::FIRST);
    let (_, reason) = new.refused(invite("n2", 1, HOUR));
    assert!(reason.contains("gslbctl cluster issuer"), "{reason}");
}

#[test]
fn certificates_are_granted_to_nodes_of_the_cluster_only() {
    let mut bench = cluster();
    let grant = |node| Command::GrantCertificate(GrantCertificate { node, key: [4; 32] });
    bench.done(grant(1));
    assert_eq!(bench.state.joining.granted[&1].from_ms, 1_000);
    assert_eq!(bench.newest_record().0, "new certificate for node 1");
    assert_eq!(bench.refused(grant(2)).0, RefusalCode::NotFound);
}

#[test]
fn restore_drops_invites_but_keeps_issuer() {
    let mut bench = cluster();
    bench.done(invite("n2", 1, HOUR));
    let restored = bench.state.clone().restored(2, 1, record("n1"), RestoreDetails::default());
    assert!(restored.joining.invites.is_empty());
    assert_eq!(restored.joining.issuer, bench.state.joining.issuer);
}

#[test]
fn the_bytes_of_the_commands_are_golden() {
    let invited = [&b"\x02n2\x03r:1\x03a:1"[..], &[9; 32], b"\xac\x02\x05CHG-1"].concat();
    golden(invite("n2", 9, 300), 30, &invited);
    golden(remove("n2"), 31, b"\x02n2\x01x");
    golden(spend("n2", 9, 8), 32, &[&b"\x02n2"[..], &[9; 32], &[8; 32]].concat());
    golden(seal(2), 33, b"\x02\x05\x05\x09\x00");
    let grant = GrantCertificate { node: 300, key: [4; 32] };
    golden(Command::GrantCertificate(grant), 34, &[&b"\xac\x02"[..], &[4; 32]].concat());
}
