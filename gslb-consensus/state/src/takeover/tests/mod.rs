//! Tests of takeovers. Each test starts with three nodes, of which node 3 usually takes over.

mod keys;
mod merge;
mod start;
mod verdict;

use super::{Author, ChooseSide, Rejoin, TakeoverId, TakeoverRequest};
use crate::bench::Bench;
use crate::command::{PutToken, RemoveNode, RemoveUser, SealIssuer};
use crate::records::update_records::tests::{add, update};
use crate::{Caller, Command, Generation, Grant, Proof, Role, State};
use gslb_model::DnsName;
use gslb_test_traffic::TrafficFile;

/// The longest TTL in the zone, in ms.
const TTL_MS: u64 = 300_000;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example")
        .records("@ 300 SOA ns1 host 1 2 3 4 5\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
    file.region("fra");
    file.region("iad");
    file.monitor("tcp", "tcp").port(80);
    file.policy("keep");
    file.filter("sticky");
    file.pool("web").monitor("tcp");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.name("www.a.example", "web").policy("keep");
    file.finish()
}

fn zone() -> DnsName {
    "a.example".parse().unwrap()
}

fn cluster() -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 3, &traffic_file());
    (1..=3).for_each(|node| bench.vote(node, true, &["f1", "i1"]));
    Bench { tick_ms: 1, ..bench }
}

fn copy(bench: &Bench) -> Bench {
    Bench { state: bench.state.clone(), ..*bench }
}

/// Builds a request by the admin `ann`, for a log that is committed to its end.
fn request(state: &State, id: u64, survivors: &[u64]) -> TakeoverRequest {
    let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
    let by = Author { actor: "ann".to_owned(), caller, at_ms: 0, reason: "INC-1".to_owned() };
    let survivors = survivors.iter().copied().collect();
    TakeoverRequest { id: TakeoverId(id), by, survivors, committed_index: state.index }
}

fn taken_over_by(bench: &Bench, request: TakeoverRequest) -> Bench {
    Bench { state: bench.state.clone().taken_over(request).unwrap(), ..*bench }
}

fn taken_over(bench: &Bench, id: u64, survivors: &[u64]) -> Bench {
    taken_over_by(bench, request(&bench.state, id, survivors))
}

fn choose(other: &Bench) -> Command {
    Command::ChooseSide(ChooseSide { other: other.state.handover(), reason: "INC-1".to_owned() })
}

/// Returns the state with which the nodes `members` of `side` continue after they were chosen over `other`.
fn chosen(side: &Bench, members: &[u64], other: &Bench) -> Bench {
    let mut chosen = taken_over(side, 99, members);
    chosen.done(choose(other));
    chosen
}

fn rejoin(node: u64, from: &Bench) -> Command {
    Command::Rejoin(Rejoin { node, other: from.state.handover(), discarded: None })
}

fn give_way(node: u64, from: &Bench, to: &Bench) -> Command {
    let list = from.state.discarded_changes(node, &to.state.side(), "saved.gslb".to_owned());
    Command::Rejoin(Rejoin { node, other: from.state.handover(), discarded: Some(list) })
}

impl Bench {
    fn done_by_node(&mut self, command: Command) {
        self.done_as(Proof::Node, "leader", command);
    }

    /// Adds a TXT record as a DNS update does, which a node proposes for a TSIG key.
    fn update_dns(&mut self, label: &str) {
        let edit = add(&format!("{label}.a.example."), "TXT", "\"x\"");
        self.done_as(Proof::Node, "key acme.", update(vec![edit]));
    }
}

/// Builds the command that installs a certificate issuing key, as a rotation of the cluster key does.
fn new_issuer() -> Command {
    Command::SealIssuer(SealIssuer { sealed: vec![1], ends_s: 900_000_000, reason: String::new() })
}

fn remove_node(id: u64) -> Command {
    Command::RemoveNode(RemoveNode { id })
}

fn remove_user(name: &str) -> Command {
    Command::RemoveUser(RemoveUser {
        with_tokens: false,
        name: name.to_owned(),
        expect: None,
        reason: String::new(),
    })
}

fn token(name: &str, secret: &str, for_ms: Option<u64>) -> Command {
    let (name, sha256) = (name.to_owned(), gslb_model::digest::sha256(secret.as_bytes()));
    let (grant, reason) = (Grant::new(Role::Admin), String::new());
    Command::PutToken(PutToken { name, sha256, grant, for_ms, reason })
}
