//! A cluster of three voters for scripted simulations.

use crate::clock::{paused_runtime, sleep};
use crate::disk::SimDisk;
use crate::journal::Journal;
use crate::lab::temporary_directory;
use crate::network::{Network, NetworkConditions};
use crate::node::{Node, NodeKind, NodeSetup};
use crate::options::Options;
use crate::panics;
use crate::two_sites::admin;
use gslb_consensus::raft::{Cluster, Origin, Timers};
use gslb_identity::Authority;
use gslb_model::digest::sha256;
use gslb_state::command::{PassTime, PutNode, PutToken};
use gslb_state::{Command, Grant, Reply, Role};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const POLLS_MAX: usize = 240;

pub(crate) struct ThreeNodes {
    pub(crate) nodes: [Node; 3],
    pub(crate) network: Arc<Network>,
    pub(crate) journal: Arc<Journal>,
}

/// Runs `script` on nodes that have not started yet, and take a snapshot every `log_entries`. A panic fails the run.
pub(crate) fn run(
    seed: u64,
    options: &Options,
    conditions: NetworkConditions,
    log_entries: u64,
    script: impl AsyncFnOnce(&ThreeNodes) -> String,
) -> Result<String, String> {
    let runtime = paused_runtime();
    let _runtime_guard = runtime.enter();
    let journal = Arc::new(Journal::new(options.trace, None));
    let (dir, ca) = (temporary_directory(), Authority::create("sim").unwrap());
    let network = Network::new(seed, conditions, &Arc::default(), None);
    let nodes = [1, 2, 3].map(|id| {
        let setup = NodeSetup {
            id,
            kind: NodeKind::Member,
            site: "",
            disk: SimDisk::new(seed << 8 | id, (0, 5)),
            timers: Timers::Continent,
            log_entries,
            fault_injector: None,
        };
        Node::new(setup, (dir.path(), &ca), (&network, &journal))
    });
    let lab = ThreeNodes { nodes, network, journal };
    let outcome = catch_unwind(AssertUnwindSafe(|| runtime.block_on(script(&lab))));
    let panics = panics::take().join("\n");
    let outcome = outcome.ok().filter(|_| panics.is_empty());
    outcome.ok_or_else(|| format!("{}\n{panics}", lab.journal.all_lines()))
}

pub(crate) fn token(name: &str) -> Command {
    let (sha256, grant) = (sha256(name.as_bytes()), Grant::new(Role::Viewer));
    let (name, reason) = (name.to_owned(), String::new());
    Command::PutToken(PutToken { name, sha256, grant, for_ms: None, reason })
}

impl ThreeNodes {
    pub(crate) async fn form(&self) {
        self.start(&self.nodes).await;
        for node in &self.nodes[1..] {
            self.commit(1, Command::PutNode(PutNode { id: node.id, record: node.record() })).await;
        }
        self.until_united().await;
    }

    pub(crate) fn cluster(&self, id: usize) -> Cluster {
        self.nodes[id - 1].running().unwrap().1
    }

    pub(crate) fn tokens(&self, id: usize) -> Vec<String> {
        self.cluster(id).state().access.tokens.keys().cloned().collect()
    }

    pub(crate) async fn start(&self, nodes: &[Node]) {
        for node in nodes {
            node.start().await;
        }
    }

    pub(crate) async fn crash(&self, nodes: &[Node]) {
        for node in nodes {
            node.crash().await;
        }
    }

    pub(crate) async fn commit(&self, via: usize, command: Command) {
        let origin = if command.is_audited() { admin("lab") } else { Origin::new("lab") };
        for _ in 0..POLLS_MAX {
            match self.cluster(via).propose(command.clone(), origin.clone()).await {
                Ok(Reply::Done { .. }) => return,
                Ok(refused) => panic!("{refused:?}"),
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
        panic!("{} was not committed", command.summary());
    }

    pub(crate) async fn fill_log(&self, via: usize, entries: usize) {
        for _ in 0..entries {
            self.commit(via, Command::PassTime(PassTime {})).await;
        }
    }

    pub(crate) async fn until_united(&self) {
        self.until("all nodes vote and have one state", |cluster| {
            let status = cluster.status();
            let voters = status.members.iter().filter(|member| member.voter).count();
            let is_settled =
                status.joint_voters.is_empty() && cluster.takeover_status().conflicts.is_empty();
            voters == 3 && is_settled && cluster.state() == self.cluster(1).state()
        })
        .await;
    }

    pub(crate) async fn until(&self, label: &str, holds: impl Fn(&Cluster) -> bool) {
        let clusters = || (1..=3).map(|id| self.cluster(id));
        for _ in 0..POLLS_MAX {
            if clusters().all(|cluster| holds(&cluster)) {
                return self.journal.log(label);
            }
            sleep(POLL_INTERVAL).await;
        }
        let statuses = clusters().map(|cluster| (cluster.status(), cluster.takeover_status()));
        panic!("not in time: {label}: {:?}", Vec::from_iter(statuses));
    }
}
