//! A simulated client. It reads, writes and compare-and-swaps registers on random nodes, and retries writes whose
//! outcome is unknown.

use crate::clock::sleep_ms;
use crate::lab::{Lab, REGIONS, register_value};
use crate::ledger::Outcome;
use crate::node::Node;
use crate::plant::Plant;
use gslb_consensus::raft::{Cluster, Origin, ProposeError};
use gslb_state::command::{SetOverride, SetWeight};
use gslb_state::{Command, OverrideKind, OverrideTarget, Proposal, RefusalCode, Reply, Revision};
use gslb_tests::history::{Operation, RegisterOp, RegisterValue};
use gslb_tests::load::random::Random;
use std::sync::Arc;
use std::time::Duration;

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of attempts for a write whose outcome is unknown.
const ATTEMPTS_MAX: usize = 6;

pub(crate) struct Client {
    number: usize,
    lab: Arc<Lab>,
    random: Random,
    seq: u64,
    seen: [(RegisterValue, Option<Revision>); REGIONS.len()],
}

/// The result of one attempt on a node, or `None` if the node stopped during the attempt.
type Attempt = Option<Result<Reply, ProposeError>>;

impl Client {
    pub(crate) fn new(lab: &Arc<Lab>, number: usize) -> Self {
        let random = Random::new(lab.plan.seed << 8 | (100 + number as u64));
        Self { number, lab: Arc::clone(lab), random, seq: 0, seen: Default::default() }
    }

    pub(crate) async fn run(mut self) {
        while !*self.lab.clients_stop.borrow() {
            sleep_ms(100 + self.random.below(900) as u64).await;
            match self.random.below(10) {
                0..=3 => self.read().await,
                4..=6 => self.write().await,
                7 | 8 => self.swap().await,
                _ => self.override_region().await,
            }
        }
    }

    fn node(&mut self) -> Arc<Node> {
        let at = self.random.below(self.lab.nodes.len());
        Arc::clone(self.lab.nodes.values().nth(at).unwrap())
    }

    async fn read(&mut self) {
        let register = self.random.below(REGIONS.len());
        let node = self.node();
        let Some((start, cluster)) = node.running() else { return };
        let from = self.lab.ledger.timestamp();
        let network = Arc::clone(&self.lab.network);
        let (id, stale) = (node.id, self.lab.plan.plant == Some(Plant::StaleReads));
        let read = async move {
            network.thawed(id).await;
            let read = if stale { Ok(cluster.state()) } else { cluster.linearizable().await };
            network.thawed(id).await;
            read
        };
        let Some(Ok(state)) = while_it_runs(&node, start, read).await else {
            return;
        };
        let found = register_value(&state, REGIONS[register]);
        self.seen[register] = (found.map(|(value, _)| value), found.map(|(_, at)| at));
        self.record(register, from, true, RegisterOp::Read(self.seen[register].0));
    }

    async fn write(&mut self) {
        let register = self.random.below(REGIONS.len());
        let value = self.lab.ledger.next_value(register);
        let from = self.lab.ledger.timestamp();
        let (outcome, _) = self.propose(set(register, value)).await;
        match outcome {
            Outcome::NotApplied => {}
            _ => self.record(
                register,
                from,
                outcome != Outcome::Unknown,
                RegisterOp::Write(Some(value)),
            ),
        }
    }

    /// Writes a register only if it is unchanged since this client last read it (compare-and-swap).
    async fn swap(&mut self) {
        let register = self.random.below(REGIONS.len());
        let value = self.lab.ledger.next_value(register);
        let (held, seen) = self.seen[register];
        let from = self.lab.ledger.timestamp();
        let swap = Proposal { expect: Some(seen.into()), ..set(register, value).into() };
        let (outcome, refused) = self.propose(swap).await;
        let action = |succeeded| RegisterOp::Swap { seen: held, new: Some(value), succeeded };
        match (outcome, refused) {
            (Outcome::Done(_), _) => self.record(register, from, true, action(Some(true))),
            (Outcome::Unknown, _) => self.record(register, from, false, action(None)),
            (_, Some(RefusalCode::Conflict)) => {
                self.record(register, from, true, action(Some(false)));
            }
            _ => {}
        }
    }

    async fn override_region(&mut self) {
        let region = REGIONS[self.random.below(REGIONS.len())];
        let set = SetOverride {
            target: OverrideTarget::Region(region.parse().unwrap()),
            kind: OverrideKind::Drain,
            reason: "plan".to_owned(),
            for_ms: Some(500 + self.random.below(8_000) as u64),
        };
        self.propose(Command::SetOverride(set)).await;
    }

    fn record(&self, register: usize, from: u64, ended: bool, action: RegisterOp) {
        let to = ended.then(|| self.lab.ledger.timestamp());
        let operation = Operation { client: self.number, from, to, action };
        self.lab.ledger.record(register, operation);
    }

    /// Proposes a command on random nodes until its outcome is known or the attempts are used up.
    async fn propose(&mut self, proposal: impl Into<Proposal>) -> (Outcome, Option<RefusalCode>) {
        let proposal = proposal.into();
        self.seq += 1;
        let name = format!("client-{} write-{}", self.number, self.seq);
        let mut origin = Origin::new(name.clone());
        (origin.client, origin.seq) = (1_000 + self.number as u128, self.seq);
        let (mut unknown, mut refused) = (false, None);
        let mut outcome = Outcome::NotApplied;
        let renumbers = self.lab.plan.plant == Some(Plant::NewNumbers);
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            let Some((start, cluster)) = node.running() else { continue };
            if unknown && renumbers {
                self.seq += 1;
                origin.seq = self.seq;
            }
            let pending = propose((&self.lab, node.id), cluster, proposal.clone(), origin.clone());
            let mut attempt: Attempt = while_it_runs(&node, start, pending).await;
            if renumbers && !unknown {
                // Drop the first reply deliberately, so that the client retries. The planted (deliberate) fault of this
                // run occurs only in a retry, and random packet loss might never cause one.
                attempt = None;
            }
            match attempt {
                Some(Ok(Reply::Done { revision, .. })) => outcome = Outcome::Done(revision.index),
                Some(Ok(Reply::Refused { code, .. })) => refused = Some(code),
                None | Some(Err(ProposeError::Unknown { .. })) => {
                    self.lab.tally.note("reply lost");
                    unknown = true;
                }
                // Any other error means that this attempt changed nothing. An earlier attempt may still have been
                // applied.
                Some(Err(_)) => {}
            }
            if outcome != Outcome::NotApplied
                || refused.is_some()
                || (!unknown && is_definite_failure(&attempt))
            {
                break;
            }
            sleep_ms(50 + self.random.below(500) as u64).await;
        }
        if outcome == Outcome::NotApplied && refused.is_none() && unknown {
            outcome = Outcome::Unknown;
        }
        self.lab.ledger.write(name, outcome);
        (outcome, refused)
    }
}

fn is_definite_failure(attempt: &Attempt) -> bool {
    matches!(attempt, Some(Err(error)) if !matches!(error, ProposeError::Unknown { .. }))
}

/// Proposes a command on a node. If the node is frozen, waits for it to resume, both before the call and before
/// returning the reply.
async fn propose(
    (lab, node): (&Lab, u64),
    cluster: Cluster,
    proposal: Proposal,
    origin: Origin,
) -> Result<Reply, ProposeError> {
    lab.network.thawed(node).await;
    let reply = cluster.propose_within(proposal, origin, PROPOSE_TIMEOUT).await;
    lab.network.thawed(node).await;
    reply
}

/// Runs `work` and returns its result. Returns `None` if the node stops or restarts first.
pub(crate) async fn while_it_runs<T>(
    node: &Node,
    start: u64,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut watch = node.watch();
    tokio::select! {
        biased;
        _ = watch.wait_for(|running| running.as_ref().is_none_or(|(now, _)| *now != start)) => None,
        result = work => Some(result),
    }
}

fn set(register: usize, value: u64) -> Command {
    Command::SetWeight(SetWeight {
        region: REGIONS[register].parse().unwrap(),
        pool: None,
        weight: Some(value as u16),
        reason: String::new(),
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}
