//! Test harness that applies commands to a state as the log would, with builders for common commands.

use crate::audit::AuditEntry;
use crate::command::{ClearOverride, PassTime, PutConfig, PutUser, SetOverride, SetWeight};
use crate::drill::StartDrill;
use crate::history::{Revert, RevertTarget};
use crate::safety::SetRule;
use crate::{
    Caller, Command, EndpointState, Envelope, Generation, Grant, NodeRecord, OverrideKind,
    OverrideTarget, Proof, Proposal, RefusalCode, Reply, Report, State, StateSource,
};
use gslb_model::{Config, Feature, document};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

pub(crate) struct Bench {
    pub(crate) state: State,
    pub(crate) now_ms: u64,
    /// Time that passes before each command, in ms.
    pub(crate) tick_ms: u64,
    /// The default sender of commands.
    pub(crate) actor: &'static str,
}

impl Bench {
    pub(crate) fn empty(generation: Generation) -> Self {
        let state = State { generation, ..State::default() };
        Self { state, now_ms: 1_000, tick_ms: 0, actor: "ann" }
    }

    /// Builds a cluster of `nodes` nodes and applies the traffic file `text`.
    pub(crate) fn new(generation: Generation, nodes: u64, text: &str) -> Self {
        let mut bench = Self::empty(generation);
        for node in 1..=nodes {
            bench.done(Command::AddNode(record(&format!("n{node}"))));
        }
        bench.put(text);
        bench
    }

    pub(crate) fn send(&mut self, proposal: impl Into<Proposal>) -> Reply {
        self.send_as(Proof::AdminCertificate, self.actor, proposal)
    }

    pub(crate) fn send_as(
        &mut self,
        proof: Proof,
        actor: &str,
        proposal: impl Into<Proposal>,
    ) -> Reply {
        self.now_ms += self.tick_ms;
        let index = self.state.index + 1;
        let by_certificate = matches!(proof, Proof::AdminCertificate | Proof::UserCertificate);
        let certificate = if by_certificate { "3f" } else { "" }.to_owned();
        let envelope = Envelope {
            client: 7,
            seq: index,
            actor: actor.to_owned(),
            caller: Some(Caller { proof, certificate, from: "192.0.2.9".to_owned() }),
            stamp_ms: self.now_ms,
            proposal: proposal.into(),
        };
        // Every command must survive a round trip through the log.
        assert_eq!(Envelope::decode(&envelope.encode()).as_ref(), Ok(&envelope));
        self.state.apply_next(&envelope)
    }

    /// Sends a command that must succeed. Returns the ID of the node or drill that it created, if any.
    pub(crate) fn done(&mut self, proposal: impl Into<Proposal>) -> Option<u64> {
        self.done_as(Proof::AdminCertificate, self.actor, proposal)
    }

    pub(crate) fn done_as(
        &mut self,
        proof: Proof,
        actor: &str,
        proposal: impl Into<Proposal>,
    ) -> Option<u64> {
        match self.send_as(proof, actor, proposal) {
            Reply::Done { id, .. } => id,
            refused => panic!("{refused:?}"),
        }
    }

    pub(crate) fn refused(&mut self, proposal: impl Into<Proposal>) -> (RefusalCode, String) {
        self.refused_as(Proof::AdminCertificate, self.actor, proposal)
    }

    /// Sends a command that must be refused without changing the state. Returns the refusal code and message.
    pub(crate) fn refused_as(
        &mut self,
        proof: Proof,
        actor: &str,
        proposal: impl Into<Proposal>,
    ) -> (RefusalCode, String) {
        let mut before = self.state.clone();
        let Reply::Refused { code, message, .. } = self.send_as(proof, actor, proposal) else {
            panic!("expected a refusal, but the command succeeded")
        };
        let State { index, time_ms, sessions, drills, .. } = self.state.clone();
        before = State { index, time_ms, sessions, drills, ..before };
        assert!(self.state == before, "{message}: the refused command changed the state");
        (code, message)
    }

    /// Asserts that the command is refused with `code` and a message that contains `expected`.
    pub(crate) fn refused_because(
        &mut self,
        proposal: impl Into<Proposal>,
        code: RefusalCode,
        expected: &str,
    ) {
        let (got, message) = self.refused(proposal);
        assert!(got == code && message.contains(expected), "{got}: {message}");
    }

    pub(crate) fn put(&mut self, text: &str) {
        let has_new_defaults = self.state.has(Feature::SafeDefaults);
        let config = if has_new_defaults { read(text) } else { read_with_previous_defaults(text) };
        self.done(Command::PutConfig(PutConfig::new(config)));
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        self.done(Command::PassTime(PassTime {}));
    }

    /// Returns the newest audit record.
    pub(crate) fn undo_last(&mut self) {
        let to = RevertTarget::Undo(self.state.revision());
        let revert = Revert { to, expect: None, reason: String::new(), overrules: false };
        self.done(Command::Revert(revert));
    }

    pub(crate) fn last_audit_entry(&self) -> &AuditEntry {
        self.state.audit.entries.back().unwrap()
    }

    /// Reports a node's verdict on several endpoints in one command.
    pub(crate) fn vote(&mut self, node: u64, up: bool, endpoints: &[&str]) {
        let reason = if up { "connected" } else { "refused" };
        let change = |id: &&str| (id.parse().unwrap(), up, reason.to_owned());
        let (changes, seq) = (endpoints.iter().map(change).collect(), self.state.index + 1);
        self.done(Command::ReportHealth(Report { node, incarnation: 1, seq, changes }));
    }

    pub(crate) fn state_of(&self, endpoint: &str) -> (EndpointState, StateSource) {
        let (pool, endpoint) = self.state.config.endpoint(&endpoint.parse().unwrap()).unwrap();
        self.state.endpoint_state(pool, endpoint)
    }

    /// Returns the share of its normal traffic that `region` still receives in pool `web`, per mille.
    pub(crate) fn kept_share(&self, region: &str) -> u16 {
        self.state.kept_share(&"web".parse().unwrap(), &region.parse().unwrap())
    }
}

pub(crate) fn record(name: &str) -> NodeRecord {
    NodeRecord { name: name.into(), raft: "a:1".into(), api: "a:2".into() }
}

pub(crate) fn read(text: &str) -> Arc<Config> {
    let config = document::read(text, None, &|_| Err(String::new()));
    Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")))
}

/// Parses a traffic file as a node does until the upgrade is finished.
pub(crate) fn read_with_previous_defaults(text: &str) -> Arc<Config> {
    let mut config = read(text);
    Arc::make_mut(&mut config).use_previous_defaults();
    config
}

pub(crate) fn put(text: &str) -> Command {
    Command::PutConfig(PutConfig::new(read(text)))
}

pub(crate) fn weigh(region: &str, weight: impl Into<Option<u16>>) -> Command {
    let (region, weight, reason) = (region.parse().unwrap(), weight.into(), String::new());
    Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight,
        reason,
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

pub(crate) fn region(id: &str) -> OverrideTarget {
    OverrideTarget::Region(id.parse().unwrap())
}

pub(crate) fn in_pool(pool: &str, region: &str) -> OverrideTarget {
    OverrideTarget::Pool(pool.parse().unwrap(), region.parse().unwrap())
}

pub(crate) fn endpoint(id: &str) -> OverrideTarget {
    OverrideTarget::Endpoint(id.parse().unwrap())
}

pub(crate) fn set_override(
    target: OverrideTarget,
    kind: OverrideKind,
    for_ms: impl Into<Option<u64>>,
) -> Command {
    let (for_ms, reason) = (for_ms.into(), "test".to_owned());
    Command::SetOverride(SetOverride { target, kind, reason, for_ms })
}

/// Builds a command that drains `target` for one minute.
pub(crate) fn drain(target: OverrideTarget) -> Command {
    set_override(target, OverrideKind::Drain, 60_000)
}

pub(crate) fn clear(target: OverrideTarget) -> Command {
    Command::ClearOverride(ClearOverride { target, reason: String::new() })
}

/// Builds a drill of ten seconds, including a ramp of three seconds in each direction.
pub(crate) fn drill(region: &str) -> StartDrill {
    StartDrill {
        region: region.parse().unwrap(),
        pool: None,
        for_ms: 10_000,
        ramp_ms: 3_000,
        abort_if: None,
        reason: "quarterly".to_owned(),
        due: None,
        app: None,
    }
}

/// Builds a command that sets a safety rule, or removes it if `rule` is `None`.
pub(crate) fn rule(name: &str, rule: Option<&str>) -> Command {
    let (name, reason) = (name.to_owned(), "CHG-1".to_owned());
    Command::SetRule(SetRule { name, rule: rule.map(|rule| rule.parse().unwrap()), reason })
}

pub(crate) fn user(name: &str, grant: Grant) -> Command {
    let (name, reason) = (name.to_owned(), String::new());
    Command::PutUser(PutUser { name, grant, expect: None, reason })
}

pub(crate) fn overriding(reason: &str, command: Command) -> Proposal {
    Proposal { override_safety: Some(reason.to_owned()), ..command.into() }
}

/// Asserts that a log entry of format 1 with the given kind and body holds a command.
pub(crate) fn golden(proposal: impl Into<Proposal>, kind: u8, body: &[u8]) {
    let (actor, proposal) = ("ann".to_owned(), proposal.into());
    let envelope = Envelope { client: 1, seq: 2, actor, caller: None, stamp_ms: 300, proposal };
    let head = [1, kind, 0, 1, 0, 8, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2];
    let bytes = [&head[..], body].concat();
    assert_eq!(Envelope::decode(&bytes), Ok(envelope), "{kind}");
}

impl State {
    /// Applies the next log entry. `cargo verify --record` also collects the entry, in one file for each test.
    pub(crate) fn apply_next(&mut self, envelope: &Envelope) -> Reply {
        if let Some(directory) = std::env::var_os("GSLB_COLLECT_COMMANDS") {
            let path = Path::new(&directory).join(std::thread::current().name().unwrap());
            let mut file = std::fs::File::options().create(true).append(true).open(path).unwrap();
            // No command leads to these states.
            let start = (self.index == 0 || self.history > 0).then(|| self.encode());
            let entry = (start, self.index + 1, envelope.encode());
            file.write_all(&postcard::to_vec(&entry).unwrap()).unwrap();
        }
        self.apply(self.index + 1, envelope)
    }
}

impl Command {
    /// Appends the body in its released layout.
    pub(crate) fn append_to(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        self.write(&mut bytes).unwrap();
        bytes
    }
}
