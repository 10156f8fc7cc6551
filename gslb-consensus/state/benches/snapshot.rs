//! Encodes and decodes one snapshot, for a tool that counts instructions. See docs/contributing.md.
//!
//! The arguments are the format generation, and the number of endpoints. The state also has ten records and three votes
//! per endpoint, and 1,000 audited changes.

#![allow(clippy::unwrap_used, reason = "a benchmark ends on any error")]

use gslb_state::command::{PutConfig, SetWeight};
use gslb_state::{Caller, Command, Envelope, Generation, NodeRecord, Reply, Report, State};
use gslb_test_traffic::TrafficFile;
use std::assert_matches;
use std::net::Ipv4Addr;
use std::sync::Arc;

fn apply(state: &mut State, command: Command) {
    let (index, actor, caller) = (state.index + 1, "ann".to_owned(), Some(Caller::default()));
    let (client, stamp_ms) = (u128::MAX - u128::from(index), 1_800_000_000_000 + index);
    let reply = state.apply(
        index,
        &Envelope { client, seq: 1, actor, caller, stamp_ms, proposal: command.into() },
    );
    assert_matches!(reply, Reply::Done { .. });
}

fn build(generation: Generation, endpoints: u32) -> State {
    let mut file = TrafficFile::default();
    let records: String = (0..endpoints * 10).map(|n| format!("h{n} 60 A 192.0.2.1\n")).collect();
    file.zone("a.example").records(records + "@ 60 SOA h0 host 1 3600 600 86400 60\n@ 60 NS h0\n");
    file.region("fra");
    file.monitor("m", "tcp").port(80);
    for n in 0..endpoints {
        if n % 10 == 0 {
            file.pool(format!("p{n}")).monitor("m");
        }
        file.endpoint(format!("e{n}"), "fra").address(Ipv4Addr::from(0xc612_0001 + n));
    }
    let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
    let mut state = State { generation, ..State::default() };
    apply(&mut state, Command::PutConfig(PutConfig::new(Arc::new(config))));
    for node in 1..=3 {
        let (name, raft, api) = (format!("n{node}"), format!("n{node}:1"), format!("n{node}:2"));
        apply(&mut state, Command::AddNode(NodeRecord { name, raft, api }));
        let changes = state
            .config
            .endpoints()
            .map(|(_, it)| (it.id.clone(), true, "connected".to_owned()))
            .collect();
        apply(&mut state, Command::ReportHealth(Report { node, incarnation: 1, seq: 1, changes }));
    }
    for weight in (1..=1_000).map(Some) {
        let (region, pool, reason) =
            ("fra".parse().unwrap(), "p0".parse().ok(), "CHG-1".to_owned());
        apply(
            &mut state,
            Command::SetWeight(SetWeight {
                region,
                pool,
                weight,
                reason,
                dial: true,
                limit: None,
                app: None,
                earlier: Vec::new(),
            }),
        );
    }
    state
}

#[inline(never)]
fn measured_encode(state: &State) -> Vec<u8> {
    state.encode()
}

#[inline(never)]
fn measured_decode(bytes: &[u8]) -> State {
    State::decode(bytes).unwrap()
}

fn main() {
    let mut arguments = std::env::args().skip(1).filter(|argument| !argument.starts_with("--"));
    let generation = arguments.next().map_or(Generation::NEWEST, |text| text.parse().unwrap());
    let state = build(generation, arguments.next().map_or(1_000, |text| text.parse().unwrap()));
    let bytes = measured_encode(&state);
    assert!(measured_decode(&bytes) == state);
    println!("generation {generation}: {} bytes", bytes.len());
}
