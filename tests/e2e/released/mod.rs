//! Tests that the data stored by each released version opens completely, and that its settings keep their effect.

mod generation_14;
mod generation_15;
mod generation_16;
mod generation_17;
mod generation_18;
mod generation_19;
mod generation_20;
mod old_generations;
mod strict_files;

use generation_14::Reopened;
use gslb_backup::BackupFile;
use gslb_state::{Generation, State};
use gslb_tests::node::Node;
use gslb_tests::operator::Operator;
use gslb_tests::{tree, wait};
use lzma_rust2::XzReader;
use parking_lot::Mutex;
use serde_json::Value;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// The names and addresses of the stored cluster's nodes.
const NODES: [(&str, [u8; 4]); 4] = [
    ("n1", [127, 0, 0, 11]),
    ("n2", [127, 0, 0, 12]),
    ("n3", [127, 0, 0, 13]),
    ("o1", [127, 0, 0, 21]),
];
const DNS_PORT: u16 = 24053;

/// Names with different policies for one pool. The pool is never probed, and runtime weights apply to it.
const NAMES: [&str; 3] = ["both.shop.example", "usual.shop.example", "weight.shop.example"];

/// The expected content of the data that a released version stored.
struct Release {
    commit: &'static str,
    snapshot: &'static str,
    users: &'static [&'static str],
    /// Region, pool and value of each permanent runtime weight.
    weights: &'static [(&'static str, Option<&'static str>, u16)],
    rules: &'static [&'static str],
    /// The rules that the release added to a new cluster, apart from those in `rules`.
    default_rules: &'static [&'static str],
    schedules: &'static [&'static str],
    retention: &'static str,
    /// The targets of the permanent overrides. All other overrides have expired by now.
    overrides: &'static [&'static str],
    /// The warning that `status` must show after the upgrade has raised the format generation. It concerns a runtime
    /// weight of 30 that was set before the upgrade.
    old_weight: &'static str,
    /// Checks the kinds of content that earlier releases could not store.
    check_new_content: Option<fn(&Reopened<'_>)>,
    outage: Option<generation_15::Outage>,
}

const RELEASES: [Release; 9] = [
    Release {
        commit: "cefa029",
        snapshot: "00000000000000000271-00000000000000000001-1.snp",
        weights: &[("fra", None, 80), ("gru", None, 100), ("sin", Some("plain"), 30)],
        rules: &["century", "not-both", "slowly", "slowly-here", "two-left", "weekend"],
        overrides: &["api-iad-2", "gru", "sin", "syd", "web-fra-2"],
        old_weight: "the weight 30 of sin --pool plain was set before the upgrade",
        ..SECOND
    },
    SECOND,
    Release {
        commit: "b4a7068",
        snapshot: "00000000000000000260-00000000000000000001-1.snp",
        check_new_content: Some(generation_14::check),
        ..SECOND
    },
    FOURTH,
    FIFTH,
    SIXTH,
    SEVENTH,
    EIGHTH,
    Release {
        commit: "340e122",
        snapshot: "00000000000000000602-00000000000000000001-1.snp",
        check_new_content: Some(generation_20::check),
        outage: Some(generation_20::OUTAGE),
        ..EIGHTH
    },
];

const EIGHTH: Release = Release {
    commit: "611c6ee",
    snapshot: "00000000000000000480-00000000000000000001-1.snp",
    rules: &[
        "a-site",
        "century",
        "max-removal",
        "names",
        "not-both",
        "regions",
        "sites",
        "slowly",
        "slowly-here",
        "two-left",
        "weekend",
    ],
    check_new_content: Some(generation_19::check),
    outage: Some(generation_19::OUTAGE),
    ..SEVENTH
};

const SEVENTH: Release = Release {
    commit: "0f349b6",
    snapshot: "00000000000000000455-00000000000000000003-2.snp",
    check_new_content: Some(generation_18::check),
    outage: Some(generation_18::OUTAGE),
    ..SIXTH
};

const SIXTH: Release = Release {
    commit: "9eee5bf",
    snapshot: "00000000000000000416-00000000000000000046-1.snp",
    weights: &[
        ("gru", None, 100),
        ("rig", None, 80),
        ("fra", Some("dial"), 25),
        ("east", Some("later"), 0),
        ("sin", Some("plain"), 30),
        ("east", Some("wiki"), 0),
        ("east", Some("wiki-next"), 0),
    ],
    schedules: &["weekly", "weekly-tools", "weekly-web"],
    check_new_content: Some(generation_17::check),
    outage: Some(generation_17::OUTAGE),
    ..FIFTH
};

const FIFTH: Release = Release {
    commit: "0266496",
    snapshot: "00000000000000000360-00000000000000000001-1.snp",
    users: &["ann", "bo", "corp:gus", "cy", "di", "gone", "moved", "vi"],
    check_new_content: Some(generation_16::check),
    outage: Some(generation_16::OUTAGE),
    ..FOURTH
};

const FOURTH: Release = Release {
    commit: "3329b84",
    snapshot: "00000000000000000272-00000000000000000001-1.snp",
    default_rules: &["probe-first", "protect-answers"],
    overrides: &[
        "api-iad-2",
        "gru",
        "hall",
        "sin",
        "sited-iad-1",
        "sited-iad-2",
        "syd",
        "web-fra-2",
    ],
    retention: "keep at most 500000 records for 3650d",
    check_new_content: Some(generation_15::check),
    outage: Some(generation_15::OUTAGE),
    ..SECOND
};

const SECOND: Release = Release {
    commit: "f06c8e3",
    snapshot: "00000000000000000338-00000000000000000001-1.snp",
    weights: &[
        ("gru", None, 100),
        ("rig", None, 80),
        ("fra", Some("dial"), 25),
        ("sin", Some("plain"), 30),
    ],
    rules: &[
        "a-site",
        "century",
        "max-removal",
        "names",
        "not-both",
        "sites",
        "slowly",
        "slowly-here",
        "two-left",
        "weekend",
    ],
    overrides: &["api-iad-2", "gru", "sin", "syd", "web-fra-2"],
    default_rules: &[],
    schedules: &["weekly", "weekly-web"],
    users: &["ann", "bo", "cy", "gone", "moved", "vi"],
    retention: "keep all records",
    old_weight: "",
    check_new_content: None,
    outage: None,
};

/// Unpacks a release's stored cluster into a temporary directory.
fn unpack(release: &Release) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let archive = decompress(release, "data.tar", dir.path());
    let unpacked = Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(dir.path()).status();
    assert!(unpacked.unwrap().success());
    if UdpSocket::bind("127.0.0.11:53").is_err() {
        NODES.iter().for_each(|(name, _)| remove_anycast(&dir.path().join(name).join("node.toml")));
    }
    dir
}

/// Decompresses a file of a release into `dir`, and returns its path there.
fn decompress(release: &Release, name: &str, dir: &Path) -> PathBuf {
    let packed = File::open(tree::data(&format!("released/{}/{name}.xz", release.commit))).unwrap();
    let mut plain = XzReader::new(BufReader::new(packed), false);
    io::copy(&mut plain, &mut File::create(dir.join(name)).unwrap()).unwrap();
    dir.join(name)
}

/// Removes the anycast settings from a node's file, because they need port 53 and thus privileges.
fn remove_anycast(file: &Path) {
    let mut settings: toml::Table = fs::read_to_string(file).unwrap().parse().unwrap();
    if settings.remove("anycast").is_some() {
        let listen = settings["dns"]["listen"].as_array_mut().unwrap();
        listen.retain(|address| !address.as_str().unwrap().ends_with(":53"));
        fs::write(file, settings.to_string()).unwrap();
    }
}

/// Returns the regions' shares of the answers for a few names and clients.
fn shares(operator: &Operator) -> Vec<Value> {
    let clients = ["198.51.100.7", "203.0.113.7"];
    let explained = NAMES.iter().flat_map(|name| {
        clients.map(|client| operator.json(&format!("explain {name} --client {client}")))
    });
    let shares = |explanation: Value| {
        let regions = explanation["decision"]["regions"].as_array().unwrap().clone();
        regions.iter().map(|r| Value::from(vec![r["id"].clone(), r["share"].clone()])).collect()
    };
    explained.map(shares).collect()
}

/// Returns the sorted values of one field across the entries of a JSON list.
fn column(reply: &Value, list: &str, field: &str) -> Vec<String> {
    let lines = if list.is_empty() { reply } else { &reply[list] };
    let mut column: Vec<String> =
        lines.as_array().unwrap().iter().map(|l| l[field].as_str().unwrap().to_owned()).collect();
    column.sort();
    column
}

/// Asserts that the configuration equals the one that the released version exported.
fn assert_config_matches_export(operator: &Operator, dir: &Path, release: &Release) {
    let exported = decompress(release, "export.toml", dir);
    let planned = operator.run("apply --dry-run --json -f", &[&exported.display().to_string()]);
    assert_eq!(planned.json()["changes"], Value::Array(Vec::new()), "{planned:?}");
}

/// Decodes and returns the stored state. Asserts that encoding it again gives the same bytes, because old and new nodes
/// must have byte-identical states. The newest format must hold the same state in at most 20 % more bytes.
fn assert_state_round_trips(dir: &Path, snapshot: &str) -> State {
    let file = fs::read(dir.join("n1/data/snapshots").join(snapshot)).unwrap();
    // The file has "GSLBSNP1", the length-prefixed membership, the length-prefixed state and a checksum.
    let (head, rest) = file.split_at(12);
    let membership = u32::from_le_bytes(head[8..].try_into().unwrap()) as usize;
    let body = &rest[membership + 8..rest.len() - 4];
    let state = State::decode(body).unwrap();
    assert!(state.encode() == body, "{snapshot}");
    let finished = State { generation: Generation::NEWEST, ..state.clone() };
    let tagged = finished.encode();
    assert!(State::decode(&tagged).unwrap() == finished, "{snapshot}");
    assert!(
        tagged.len() * 100 <= body.len() * 120,
        "{} bytes, against {}",
        tagged.len(),
        body.len()
    );
    state
}

/// The stored clusters use the same addresses, so only one can run at a time.
static ADDRESSES: Mutex<()> = Mutex::new(());

#[test]
fn older_clusters_reopen_with_all_data() {
    let _addresses = ADDRESSES.lock();
    RELEASES[..RELEASES.len() - 1].iter().for_each(check_release);
}

/// Unpacks, starts, checks and stops the stored clusters of a release.
fn check_release(release: &Release) {
    let dir = unpack(release);
    let snapshot = assert_state_round_trips(dir.path(), release.snapshot);
    let (nodes, operator) = start(dir.path(), NODES);

    let weights = operator.json("weights");
    let weights = weights["weights"].as_array().unwrap();
    let weight_fields =
        |line: &Value| (line["region"].clone(), line["pool"].clone(), line["weight"].clone());
    let wanted = release.weights.iter();
    let wanted = wanted.map(|(region, pool, weight)| {
        (Value::from(*region), Value::from(*pool), Value::from(*weight))
    });
    let permanent = weights.iter().filter(|line| line["expires_ms"].is_null());
    assert!(permanent.map(weight_fields).eq(wanted), "{weights:?}");
    let mut rules = [release.rules, release.default_rules].concat();
    rules.sort_unstable();
    for (line, list, field, wanted) in [
        ("user list", "users", "name", release.users),
        ("rule list", "rules", "name", &rules),
        ("drill schedule list", "schedules", "name", release.schedules),
    ] {
        assert_eq!(column(&operator.json(line), list, field), wanted, "{line}");
    }
    let overrides = column(&operator.json("overrides"), "", "target");
    for lasting in release.overrides {
        assert!(overrides.iter().any(|target| target == lasting), "{lasting}: {overrides:?}");
    }
    assert_config_matches_export(&operator, dir.path(), release);

    assert_members_agree_at_the_floor(dir.path(), &nodes[..3]);
    // Weights that were set before the upgrade must give the same shares after it is finished.
    let before = shares(&operator);
    let retention = operator.run("audit retention", &[]).out;
    assert!(retention.contains(release.retention), "{retention}");
    let warnings = operator.json("status")["warnings"].to_string();
    assert!(warnings.contains(release.old_weight), "{warnings}");
    if let Some(check) = release.check_new_content {
        let directory = dir.path();
        check(&Reopened { directory, operator: &operator, nodes: &nodes, snapshot: &snapshot });
    }
    finish_upgrade(&operator);
    assert_eq!(shares(&operator), before);
    for mut node in nodes {
        assert_eq!(node.stop(), Some(0), "{}", node.log());
    }
    if let Some(outage) = &release.outage {
        generation_15::check_outage(&dir.path().join("outage"), outage);
    }
}

fn stored_node(dir: &Path, (name, address): (&str, [u8; 4])) -> Node {
    Node::new(name, dir.join(name), address.into(), DNS_PORT)
}

/// Returns an operator whose context lists only one member.
fn operator_of(dir: &Path, member: &Node) -> Operator {
    let context = fs::read_to_string(dir.join("cluster/ctl.toml")).unwrap();
    let mut context: toml::Table = context.parse().unwrap();
    let servers = context["servers"].as_array_mut().unwrap();
    servers.retain(|server| server.to_string().contains(&format!("//{}:", member.address())));

    let path = dir.join(format!("cluster/ctl-{}.toml", member.name));
    fs::write(&path, context.to_string()).unwrap();
    Operator::new(&path)
}

/// Returns the state that a member stores, without its secrets.
fn saved_state(dir: &Path, member: &Node) -> State {
    let file = dir.join(format!("{}.gslb", member.name));
    operator_of(dir, member).retry("snapshot save", &[&file.display().to_string()]);
    BackupFile::open(&file).unwrap().backup.state
}

/// Waits until all members are at the previous release's generation and at one revision. Asserts that their states are
/// equal, and that their audit trails are intact.
fn assert_members_agree_at_the_floor(dir: &Path, members: &[Node]) {
    let states = wait::until("one revision at the floor", || {
        let states: Vec<State> = members.iter().map(|member| saved_state(dir, member)).collect();
        let found: Vec<_> =
            states.iter().map(|state| (state.generation, state.revision())).collect();
        let wanted = (Generation::FLOOR, states[0].revision());
        if found.iter().all(|position| *position == wanted) { Ok(states) } else { Err(found) }
    });
    for (member, state) in members.iter().zip(&states) {
        assert_eq!(state.differing_sections(&states[0]), [""; 0], "{}", member.name);
    }
    operator_of(dir, &members[0]).retry("audit verify", &[]);
}

fn start(dir: &Path, nodes: [(&str, [u8; 4]); 4]) -> ([Node; 4], Operator) {
    let mut nodes = nodes.map(|node| stored_node(dir, node));
    nodes.iter_mut().for_each(Node::start);
    let operator = Operator::new(&dir.join("cluster/ctl.toml"));
    wait::until("the cluster to have a leader", || {
        let output = operator.attempt("status --json", &[]);
        if output.code == 0 && !output.json()["leader"].is_null() { Ok(()) } else { Err(output) }
    });
    (nodes, operator)
}

/// Finishes the upgrade, which must change no answer. Some stored clusters list nodes that never ran.
fn finish_upgrade(operator: &Operator) {
    let reply = operator.retry("cluster finish-upgrade --leave-behind --json", &[]).json();
    assert!(reply["done"] == true && reply["answers"].is_null(), "{reply}");
    let status = operator.json("status --consistency linearizable");
    assert_eq!(status["generation"], Generation::NEWEST.number());
    assert!(status["old_meaning"].is_null(), "{status}");
}

mod smoke {
    use super::*;

    #[test]
    fn last_released_cluster_reopens_with_all_data() {
        let _addresses = ADDRESSES.lock();
        check_release(RELEASES.last().unwrap());
    }
}
