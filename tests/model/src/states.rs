//! A small replicated state as a test fixture.

use gslb_model::{Config, document};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Envelope, NodeRecord, Proposal, Reply, State};
use gslb_test_traffic::TrafficFile;
use std::assert_matches;
use std::sync::Arc;

/// The number of region sets that get a class table (docs/limits.md).
const TABLES: usize = 64;

pub const RECORDS: &str = "@ 60 SOA ns host 1 7200 900 86400 60\n@ 60 NS ns\nns 60 A 192.0.2.53\n";

/// Returns names that take all class tables, because region sets with the filter `all` get their tables first.
pub fn fillers() -> String {
    let mut file = TrafficFile::default();
    file.zone("filler.example").records(RECORDS);
    file.pool("filler");
    file.endpoint("filler", "r0").address("192.0.2.1");
    for number in 1..=TABLES {
        let id = format!("filler{number}");
        file.policy(&id);
        file.filter("asn").value("rules", format!("[{{ asn = [{number}], regions = [\"r0\"] }}]"));
        file.filter("all");
        file.name(format!("{id}.filler.example"), "filler").policy(&id);
    }
    file.finish()
}

/// Returns a traffic file with two regions of one endpoint each, one monitored pool and one steered name.
pub fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("example.org.").records(
        "@ 300 SOA ns1 host 10 7200 900 86400 60\n\
         @ 300 NS ns1\n\
         ns1 300 A 192.0.2.53\n",
    );
    file.region("east").weight(100);
    file.region("west").weight(50);
    file.monitor("http", "http");
    file.pool("web").monitor("http");
    file.endpoint("east-1", "east").address("192.0.2.1");
    file.endpoint("west-1", "west").address("192.0.2.2");
    file.name("www.example.org.", "web");
    file.finish()
}

/// Parses a traffic file that refers to no other file.
pub fn config(text: &str) -> Config {
    document::read(text, None, &|path| Err(path.to_owned())).unwrap_or_else(|f| panic!("{f}"))
}

#[derive(Clone)]
pub struct Fixture {
    pub state: State,
    pub now_ms: u64,
    /// All entries so far.
    pub log: Vec<Arc<Envelope>>,
}

impl Fixture {
    /// Creates a state with `traffic_file` applied and `nodes` nodes added.
    pub fn new(nodes: u64) -> Self {
        let mut fixture = Self { state: State::default(), now_ms: 1_000_000, log: Vec::new() };
        fixture.put_config(&traffic_file());
        for node in 1..=nodes {
            let record = NodeRecord {
                name: format!("n{node}"),
                raft: format!("192.0.2.{node}:7946"),
                api: format!("192.0.2.{node}:8053"),
            };
            fixture.apply_ok(Command::AddNode(record));
        }
        fixture
    }

    /// Applies a command with a new client ID, so that it is never treated as a retry.
    pub fn apply(&mut self, command: impl Into<Proposal>) -> Reply {
        let client = self.log.len() as u128 + 1;
        let (seq, actor, stamp_ms) = (1, "ann".to_owned(), self.now_ms);
        self.send(&Envelope {
            client,
            seq,
            actor,
            caller: None,
            stamp_ms,
            proposal: command.into(),
        })
    }

    pub fn send(&mut self, envelope: &Envelope) -> Reply {
        self.log.push(Arc::new(envelope.clone()));
        self.state.apply(self.log.len() as u64, envelope)
    }

    pub fn apply_ok(&mut self, command: impl Into<Proposal>) {
        let reply = self.apply(command);
        assert_matches!(reply, Reply::Done { .. });
    }

    pub fn put_config(&mut self, text: &str) {
        let config = Arc::new(config(text));
        self.apply_ok(Command::PutConfig(PutConfig::new(config)));
    }
}
