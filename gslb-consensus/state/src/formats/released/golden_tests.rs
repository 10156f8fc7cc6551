//! Tests that data written by any release stays readable. The golden files and command encodings of a release must
//! never change.
//!
//! These files are from 0.1. The tests in `tests/e2e/released` check the stored clusters of all releases.

use crate::command::{
    ClearOverride, ExpireProbingNode, PassTime, PutConfig, PutNode, PutToken, PutUser, RemoveNode,
    RemoveToken, RemoveUser, SetAutopilot, SetDesiredRole, SetOverride, SetWeight,
};
use crate::formats::released::codec::is_known_kind;
use crate::{
    Caller, Command, Envelope, Generation, Grant, NodeRecord, OverrideKind, OverrideTarget, Proof,
    Report, Revision, Role,
};
use crate::{LastChange, Proposal};
use gslb_model::digest::{hex, sha256, unhex};
use std::collections::{BTreeMap, BTreeSet};

/// The golden files of every released version, and the SHA-256 of each.
const RELEASED: [(&[u8], &str); 4] = [
    (
        include_bytes!("golden/state-3.bin"),
        "8af0d046d5584eb9c9a5ce92fbc6e1581d3e2b7cdc00e16f8db5e9bb0feba3d0",
    ),
    (
        include_bytes!("golden/commands-1.txt"),
        "cbee038d975fbba432a8b5481aad73458f268c3e8419e9913c0f119c6b27006d",
    ),
    (
        include_bytes!("golden/state-4.bin"),
        "86a1103001bdadfea22f54e4cbf08f67dc202cc90bdfa72324dfc430ed78e4b8",
    ),
    (
        include_bytes!("golden/commands-2.txt"),
        "4024cf6dded047386580f31d8fa0e7d4c2b4b1a4fe99a5675cc3406be080861c",
    ),
];

/// The newest format generation of the golden files.
const GENERATION: u16 = 2;

/// A traffic file that uses every table available in format generation 1.
const DOCUMENT: &str = r#"
[[zones]]
name = "gslb.example"
records = """
@ 3600 SOA ns1 hostmaster 1 3600 600 86400 60
@ 3600 NS ns1
ns1 3600 A 192.0.2.53
t 60 TXT "a b" "c"
"""
[[regions]]
id = "fra"
location = { lat = 50.11, lon = 8.68 }
[[regions]]
id = "iad"
location = { lat = 39.04, lon = -77.49 }
weight = 50
bias = -10
[[monitors]]
id = "web"
kind = "https"
path = "/health"
host = "www.gslb.example"
status = ["200-299", "304"]
interval = "5s"
[[pools]]
id = "web"
monitor = "web"
endpoints = [
  { id = "web-iad-1", region = "iad", address = "198.51.100.1" },
  { id = "web-fra-1", region = "fra", address = "192.0.2.1", probe = "127.0.0.1:8080" },
]
[[pools]]
id = "six"
endpoints = [{ id = "six-fra-1", region = "fra", address = "2001:db8::1" }]
[[policies]]
id = "near"
[[policies.filters]]
kind = "geo"
rules = [
  { country = "DE", regions = ["fra"] },
  { continent = "NA", regions = ["iad"] },
  { country = "US", city = "New York", regions = ["iad"] },
  { anywhere = true, regions = ["iad", "fra"] },
]
[[policies.filters]]
kind = "proximity"
[[policies.filters]]
kind = "failover"
order = ["iad"]
[[policies.filters]]
kind = "weighted"
[[names]]
name = "www.gslb.example"
pool = "web"
policy = "near"
[[places]]
prefix = "203.0.113.0/24"
country = "DE"
"#;

/// Returns sample commands of format generation 1, keyed by kind.
fn commands() -> BTreeMap<u16, Proposal> {
    let config = crate::bench::read_with_previous_defaults(DOCUMENT);
    let record = NodeRecord { name: "n1".into(), raft: "r:1".into(), api: "a:1".into() };
    let region = OverrideTarget::Region("fra".parse().unwrap());
    let endpoint = OverrideTarget::Endpoint("web-fra-1".parse().unwrap());
    let reason = "CHG-1".to_owned();
    let weight = SetWeight {
        region: "fra".parse().unwrap(),
        pool: Some("web".parse().unwrap()),
        weight: Some(300),
        reason: reason.clone(),
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    };
    let force = SetOverride {
        target: region,
        kind: OverrideKind::Drain,
        reason: reason.clone(),
        for_ms: Some(300),
    };
    let report = Report {
        node: 300,
        incarnation: 1,
        seq: 2,
        changes: vec![("web-fra-1".parse().unwrap(), false, "refused".to_owned())],
    };
    let seen = LastChange::At(Revision { history: 1, index: 300 });
    let guarded = Command::SetWeight(SetWeight { pool: None, ..weight.clone() });
    let guarded = Proposal { expect: Some(seen), ..guarded.into() };
    let role = SetDesiredRole {
        id: 300,
        learner: Some(true),
        drained: Some(false),
        replaced_by: Some(4),
        reason: reason.clone(),
    };
    let autopilot = SetAutopilot { on: false, dead_ms: Some(300), reason: reason.clone() };
    let clear = ClearOverride { target: endpoint, reason };
    BTreeMap::from([
        (1, Command::PutConfig(PutConfig { expect: Some(300), ..PutConfig::new(config) }).into()),
        (2, Command::SetWeight(weight).into()),
        (3, Command::SetOverride(force).into()),
        (4, Command::ClearOverride(clear).into()),
        (5, Command::ReportHealth(report).into()),
        (
            6,
            Command::ExpireProbingNode(ExpireProbingNode { node: 300, incarnation: 1, seq: 2 })
                .into(),
        ),
        (7, Command::PassTime(PassTime {}).into()),
        (8, Command::AddNode(record.clone()).into()),
        (9, Command::PutNode(PutNode { id: 300, record }).into()),
        (10, Command::RemoveNode(RemoveNode { id: 300 }).into()),
        (11, guarded),
        (20, Command::SetDesiredRole(role).into()),
        (25, Command::SetAutopilot(autopilot).into()),
    ])
}

fn commands_on_rights() -> BTreeMap<u16, Proposal> {
    let (name, reason) = ("bo".to_owned(), "CHG-1".to_owned());
    let grant = Grant {
        apps: Default::default(),
        names: Default::default(),
        role: Role::Operator,
        zones: BTreeSet::from(["gslb.example".parse().unwrap()]),
        regions: BTreeSet::from(["fra".parse().unwrap()]),
    };
    let put_user = PutUser {
        name: name.clone(),
        grant: grant.clone(),
        expect: Some(300),
        reason: reason.clone(),
    };
    let remove_user = RemoveUser {
        with_tokens: false,
        name: name.clone(),
        expect: Some(300),
        reason: reason.clone(),
    };
    let put_token = PutToken {
        name: name.clone(),
        sha256: [9; 32],
        grant,
        for_ms: Some(300),
        reason: reason.clone(),
    };
    BTreeMap::from([
        (21, Command::PutUser(put_user).into()),
        (22, Command::RemoveUser(remove_user).into()),
        (23, Command::PutToken(put_token).into()),
        (24, Command::RemoveToken(RemoveToken { name, reason }).into()),
    ])
}

fn envelope(proposal: Proposal) -> Envelope {
    let caller = Caller {
        proof: Proof::UserCertificate,
        certificate: "3f".to_owned(),
        from: "::1".to_owned(),
    };
    let (caller, actor) = (Some(caller), "ann".to_owned());
    Envelope { client: 1, seq: 2, actor, caller, stamp_ms: 300, proposal }
}

#[test]
fn released_golden_files_are_unchanged() {
    for (number, (bytes, hash)) in (1..).zip(RELEASED) {
        let hint = "a released format must not change: add a new format instead";
        assert_eq!(hex(&sha256(bytes)), hash, "line {number}: {hint}");
    }
}

/// Returns the command kinds that a format generation introduced.
fn kinds_of(generation: u16) -> Vec<u16> {
    let is_in_generation = |kind: &u16| Generation::of_kind(*kind).number() == generation;
    (0..1_000).filter(is_in_generation).filter(|kind| is_known_kind(*kind)).collect()
}

/// Command kinds of format generation 2 that have no sample in this file, because no released node logged one of
/// reasonable size. The golden tests in each command's own module cover them instead.
const NOT_LOGGED: [u16; 6] = [34, 40, 81, 85, 88, 100];

/// The golden commands of format generation 2 are taken from the log of a released node.
#[test]
fn released_log_entries_round_trip() {
    let golden = include_str!("golden/commands-2.txt").lines();
    let golden: Vec<(u16, Vec<u8>)> = golden
        .map(|line| line.split_once(' ').unwrap())
        .map(|(kind, bytes)| (kind.parse().unwrap(), unhex(bytes).unwrap()))
        .collect();
    let mut kinds = kinds_of(GENERATION);
    kinds.retain(|kind| !NOT_LOGGED.contains(kind));
    assert!(kinds.iter().eq(golden.iter().map(|(kind, _)| kind)), "each has a line: {kinds:?}");
    for (kind, bytes) in golden {
        let envelope = Envelope::decode(&bytes).unwrap();
        // Undo records still hold commands in this layout.
        let body = envelope.proposal.command.append_to(Vec::new());
        assert!(bytes.ends_with(&body), "kind {kind}: {envelope:?}");
    }
}

#[test]
fn generation_1_commands_match_golden_bytes() {
    let kinds = kinds_of(1);
    let mut commands = commands();
    commands.extend(commands_on_rights());
    assert!(kinds.iter().eq(commands.keys()), "each kind has its sample: {kinds:?}");
    let golden: Vec<&str> = include_str!("golden/commands-1.txt").lines().collect();
    assert_eq!(golden.len(), commands.len());
    for (line, (kind, command)) in golden.iter().zip(commands) {
        let (_, bytes) = line.split_once(' ').unwrap();
        assert_eq!(Envelope::decode(&unhex(bytes).unwrap()), Ok(envelope(command)), "kind {kind}");
    }
}
