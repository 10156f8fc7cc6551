//! Tests for emergency changes. A [`Bench`] is the side with the quorum, and a [`CutOff`] is a node without one.

mod accepting;
mod committing;
mod expiring;
mod ordering;
mod stacking;

use super::*;
use crate::bench::{Bench, region, set_override};
use crate::command::{
    AddressAction, AfterExpiry, ClearOverride, OverrideAddresses, SetWeight, TimeLimit,
};
use crate::health::verdict_tests::{ALL, traffic};
use crate::{
    Caller, Command, Envelope, Generation, OverrideKind, OverrideTarget, Proof, Proposal,
    RefusalCode, Reply, State, Subject,
};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;

const HOUR_MS: u64 = 3_600_000;

/// Returns a traffic file with a steered name for the pool `web`, which has the regions `fra`, `iad` and `sin`.
fn traffic_file(pool_settings: &str) -> String {
    let mut file =
        TrafficFile::extending(traffic("", &format!("brake = \"off\"\n{pool_settings}")));
    file.zone("a.example")
        .records("@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
    file.name("www.a.example", "web");
    file.finish()
}

fn majority_with(pool_settings: &str) -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file(pool_settings));
    bench.vote(1, true, &ALL);
    bench
}

fn majority() -> Bench {
    majority_with("")
}

fn drain_for(id: &str, for_ms: u64) -> Command {
    set_override(region(id), OverrideKind::Drain, for_ms)
}

fn drain(id: &str) -> Command {
    drain_for(id, HOUR_MS)
}

fn clear(target: OverrideTarget) -> Command {
    Command::ClearOverride(ClearOverride { target, reason: "test".to_owned() })
}

/// Builds a command that sets a weight for an hour, or clears it.
fn weigh(id: &str, weight: Option<u16>) -> Command {
    let limit = weight.map(|_| TimeLimit { for_ms: HOUR_MS, then: AfterExpiry::Previous });
    let (region, reason) = (id.parse().unwrap(), "test".to_owned());
    let dial = weight.is_some();
    Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight,
        reason,
        dial,
        limit,
        app: None,
        earlier: Vec::new(),
    })
}

fn by_address(range: &str, action: AddressAction) -> Command {
    let (range, reason) = (range.parse().unwrap(), "test".to_owned());
    Command::OverrideAddresses(OverrideAddresses { range, pool: None, action, reason, app: None })
}

fn drain_addresses(range: &str) -> Command {
    by_address(range, AddressAction::Set { kind: OverrideKind::Drain, for_ms: Some(HOUR_MS) })
}

/// Lists the overrides of a state, such as `drain region fra`.
fn overrides(state: &State) -> Vec<String> {
    state.overrides.iter().map(|(target, set)| format!("{} {target}", set.kind)).collect()
}

fn weight(state: &State, id: &str) -> u16 {
    state.region_weight(&id.parse().unwrap())
}

/// Commits a change as the leader does, and returns its outcome.
fn commit(majority: &mut Bench, change: &EmergencyChange) -> Outcome {
    let commit = CommitEmergency { change: Box::new(change.clone()) };
    majority.done_as(Proof::Node, "leader", Command::CommitEmergency(commit));
    majority.state.emergencies.outcome(change.id).unwrap()
}

struct CutOff {
    node: u64,
    committed: Arc<State>,
    changes: Vec<Arc<EmergencyChange>>,
    now_ms: u64,
    author: (&'static str, Proof),
    own_verdicts: BTreeMap<Subject, bool>,
    recent_requests: Vec<RequestTag>,
}

impl CutOff {
    fn new(majority: &Bench, node: u64) -> Self {
        Self {
            node,
            committed: Arc::new(majority.state.clone()),
            changes: Vec::new(),
            now_ms: majority.now_ms,
            author: ("eve", Proof::AdminCertificate),
            own_verdicts: BTreeMap::new(),
            recent_requests: Vec::new(),
        }
    }

    fn view(&self) -> EmergencyView {
        EmergencyView::new(&self.committed, &self.changes, self.now_ms)
    }

    fn outcomes(&self) -> Vec<Outcome> {
        self.view().changes.iter().map(|pending| pending.outcome).collect()
    }

    fn try_submit(&mut self, proposal: impl Into<Proposal>) -> Result<Arc<EmergencyChange>, Reply> {
        let (actor, proof) = self.author;
        let envelope = Envelope {
            client: u128::from(100 + self.node),
            seq: self.changes.len() as u64,
            actor: actor.to_owned(),
            caller: Some(Caller { proof, from: "192.0.2.7".to_owned(), ..Caller::default() }),
            stamp_ms: self.now_ms,
            proposal: proposal.into(),
        };
        let change = Arc::new(self.view().accept(Submission {
            envelope: &envelope,
            node: self.node,
            node_name: "cut",
            own_verdicts: &self.own_verdicts,
            recent_requests: &self.recent_requests,
        })?);
        self.changes.push(Arc::clone(&change));
        Ok(change)
    }

    fn submit(&mut self, proposal: impl Into<Proposal>) -> Arc<EmergencyChange> {
        self.try_submit(proposal).unwrap()
    }

    #[track_caller]
    fn refuses(&mut self, proposal: impl Into<Proposal>, expected: RefusalCode, text: &str) {
        let Err(Reply::Refused { code, message, .. }) = self.try_submit(proposal) else {
            panic!("the change was accepted")
        };
        assert!(code == expected && message.contains(text), "{code}: {message}");
    }
}
