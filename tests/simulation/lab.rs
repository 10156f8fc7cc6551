//! The simulated environment of one run: all nodes, the network, the journal and the clients' ledger.

use crate::clock::sleep;
use crate::disk::SimDisk;
use crate::endpoints::Phase;
use crate::journal::Journal;
use crate::ledger::Ledger;
use crate::network::Network;
use crate::node::{Node, NodeKind, NodeSetup};
use crate::plan::Plan;
use crate::plant::Plant;
use gslb_consensus::raft::{Cluster, Origin, ProposeError, Role};
use gslb_identity::Authority;
use gslb_model::{Config, document};
use gslb_state::command::{PutConfig, PutNode, SetDesiredRole};
use gslb_state::{Command, Reply, State};
use gslb_test_traffic::TrafficFile;
use gslb_tests::tally::Tally;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::timeout;

/// Interval at which a wait checks its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const FORMATION_TIMEOUT: Duration = Duration::from_secs(60);

/// The regions whose weights serve as the registers that clients write and read.
pub(crate) const REGIONS: [&str; 4] = ["r1", "r2", "r3", "r4"];

pub(crate) struct Lab {
    pub(crate) plan: Plan,
    /// The members, and the node that may be added later, by ID.
    pub(crate) nodes: BTreeMap<u64, Arc<Node>>,
    pub(crate) observer: Arc<Node>,
    pub(crate) tally: Arc<Tally>,
    pub(crate) network: Arc<Network>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) ledger: Ledger,
    pub(crate) clients_stop: watch::Sender<bool>,
    /// The current phase of the run, and its start time in simulated ms.
    phase: Mutex<(Phase, u64)>,
    _dir: TempDir,
}

impl Lab {
    pub(crate) fn new(plan: Plan, journal: &Arc<Journal>) -> Arc<Self> {
        let dir = temporary_directory();
        let ca = Authority::create("sim").unwrap();
        let tally = Arc::new(Tally::default());
        let corrupts_entries_for = (plan.plant == Some(Plant::AlteredEntry)).then_some(3);
        let network = Network::new(plan.seed, plan.conditions, &tally, corrupts_entries_for);
        let node = |id: u64| {
            let node = Node::new(node_setup(&plan, id), (dir.path(), &ca), (&network, journal));
            node.set_enabled(id != plan.newcomer());
            Arc::new(node)
        };
        let nodes = plan.first_members().chain([plan.newcomer()]).map(|id| (id, node(id)));
        let (nodes, observer) = (nodes.collect(), node(plan.observer()));
        Arc::new(Self {
            plan,
            nodes,
            observer,
            tally,
            network,
            journal: Arc::clone(journal),
            ledger: Ledger::default(),
            clients_stop: watch::Sender::new(false),
            phase: Mutex::new((Phase::Faults(0), 0)),
            _dir: dir,
        })
    }

    /// Starts all nodes and waits until the initial voters have joined. Also adds the observer, and applies the regions
    /// and endpoints.
    pub(crate) async fn form(&self) -> Result<(), String> {
        for node in self.nodes.values() {
            node.start().await;
        }
        for id in self.plan.first_members() {
            if id > 1 {
                let put = PutNode { id, record: self.nodes[&id].record() };
                self.apply_with_retries(Command::PutNode(put)).await?;
            }
            if id > self.plan.voters {
                self.apply_with_retries(set_role(id, Some(true), None, None)).await?;
            }
        }
        let record = self.observer.observer_record();
        match self.apply_with_retries(Command::AddObserver(record)).await? {
            Some(id) if id == self.plan.observer() => self.observer.start().await,
            other => return Err(format!("the observer was assigned the ID {other:?}")),
        }
        let config = Arc::new(config(&self.plan));
        self.apply_with_retries(Command::PutConfig(PutConfig::new(config))).await?;
        let members = self.plan.first_members().count();
        let voters: Vec<u64> = (1..=self.plan.voters).collect();
        self.until("the initial voters have joined", FORMATION_TIMEOUT, || {
            self.clusters().all(|(_, cluster)| {
                let status = cluster.status();
                let votes = status.members.iter().filter(|m| m.voter).map(|m| m.id);
                status.members.len() == members && votes.eq(voters.iter().copied())
            })
        })
        .await
    }

    pub(crate) fn enter(&self, phase: Phase) {
        *self.phase.lock() = (phase, self.journal.ms());
    }

    pub(crate) fn phase(&self) -> Phase {
        match *self.phase.lock() {
            (Phase::Faults(_), since) => Phase::Faults(self.journal.ms() - since),
            (phase, _) => phase,
        }
    }

    /// Returns all nodes, with the observer last.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values().chain([&self.observer])
    }

    pub(crate) fn node(&self, id: u64) -> &Arc<Node> {
        self.nodes.get(&id).unwrap_or(&self.observer)
    }

    pub(crate) fn clusters(&self) -> impl Iterator<Item = (u64, Cluster)> {
        self.nodes.iter().filter_map(|(id, node)| Some((*id, node.running()?.1)))
    }

    pub(crate) fn leader(&self) -> Option<(u64, Cluster)> {
        self.clusters().find(|(_, cluster)| cluster.status().role == Role::Leader)
    }

    /// Applies a command that must succeed for the simulation to continue, and retries until a node accepts it. If the
    /// command adds a node, returns that node's ID.
    pub(crate) async fn apply_with_retries(&self, command: Command) -> Result<Option<u64>, String> {
        let origin = Origin::new("lab");
        let mut last = "no node is running".to_owned();
        for _ in 0..60 {
            let target = self.leader().or_else(|| self.clusters().next());
            if let Some((_, cluster)) = target {
                let within = Duration::from_secs(2);
                match cluster.propose_within(command.clone(), origin.clone(), within).await {
                    Ok(Reply::Done { id, .. }) => return Ok(id),
                    Ok(Reply::Refused { message, .. }) => last = message,
                    Err(error) => last = error.to_string(),
                }
            }
            sleep(POLL_INTERVAL * 5).await;
        }
        Err(format!("{} was not applied: {last}", command.summary()))
    }

    /// Proposes a change once, as an operator would. Returns whether the change was acknowledged.
    pub(crate) async fn propose_once(&self, command: Command) -> bool {
        let Some((id, cluster)) = self.leader().or_else(|| self.clusters().next()) else {
            return false;
        };
        let summary = command.summary();
        let pending = cluster.propose_within(command, Origin::new("lab"), Duration::from_secs(2));
        let reply = pending.await;
        let done = matches!(reply, Ok(Reply::Done { .. }));
        let outcome = match reply {
            Ok(Reply::Done { revision, .. }) => format!("done at {revision}"),
            Ok(Reply::Refused { message, .. }) => format!("refused: {message}"),
            Err(ProposeError::Unknown { reason }) => format!("unknown: {reason}"),
            Err(error) => error.to_string(),
        };
        self.journal.log(format_args!("{summary}, sent to node {id}: {outcome}"));
        done
    }

    /// Stops a node permanently if it is no longer a member, as an operator would after removing it.
    pub(crate) async fn stop_if_removed(&self, id: u64) {
        let Some((_, leader)) = self.leader() else { return };
        if !leader.state().nodes.contains_key(&id) {
            self.nodes[&id].set_enabled(false);
            self.nodes[&id].stop().await;
        }
    }

    pub(crate) async fn until(
        &self,
        label: &str,
        limit: Duration,
        condition: impl Fn() -> bool,
    ) -> Result<(), String> {
        let waited = timeout(limit, async {
            while !condition() && self.journal.violation().is_none() {
                sleep(POLL_INTERVAL).await;
            }
        });
        waited.await.map_err(|_| format!("not within {limit:?}: {label}\n{}", self.describe()))?;
        self.journal.log(label);
        Ok(())
    }

    fn describe(&self) -> String {
        let describe_node = |(id, cluster): (u64, Cluster)| {
            let status = cluster.status();
            let voters: Vec<u64> =
                status.members.iter().filter(|m| m.voter).map(|m| m.id).collect();
            format!(
                "node {id}: {:?} of {:?} in term {}, log {}, applied {}, voters {voters:?} of {}, {}",
                status.role,
                status.leader,
                status.term,
                status.last_log_index,
                status.applied_index,
                status.members.len(),
                status.halted.as_deref().unwrap_or("not halted"),
            )
        };
        let mut lines: Vec<String> = self.clusters().map(describe_node).collect();
        if let Some((_, cluster)) = self.observer.running() {
            let (at, feed) = (cluster.state().revision(), cluster.feed_status());
            lines.push(format!("the observer: at {at}, {feed:?}"));
        }
        lines.join("\n")
    }
}

/// Creates the directory for the nodes' files. Uses a RAM disk if available, because marker files and snapshots are real
/// files that get synced.
pub(crate) fn temporary_directory() -> TempDir {
    let memory = std::path::Path::new("/dev/shm");
    let dir = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    dir.unwrap()
}

fn node_setup(plan: &Plan, id: u64) -> NodeSetup {
    let is_observer = id == plan.observer();
    // Rotate the upstream list by the seed, so that the observer's first choice varies.
    let upstreams = (0..plan.voters).map(|at| 1 + (plan.seed + at) % plan.voters);
    NodeSetup {
        id,
        site: "",
        kind: if is_observer { NodeKind::Observer(upstreams.collect()) } else { NodeKind::Member },
        disk: SimDisk::new(plan.seed << 8 | id, plan.disk_ms),
        timers: plan.timers,
        log_entries: plan.log_entries,
        fault_injector: plan.plant.and_then(|plant| plant.fault_injector(id, is_observer)),
    }
}

pub(crate) fn set_role(
    id: u64,
    learner: Option<bool>,
    drained: Option<bool>,
    replaced_by: Option<u64>,
) -> Command {
    Command::SetDesiredRole(SetDesiredRole {
        id,
        learner,
        drained,
        replaced_by,
        reason: "plan".to_owned(),
    })
}

/// Builds the configuration: four regions, each with one endpoint in a single pool.
fn config(plan: &Plan) -> Config {
    let mut file = TrafficFile::default();
    for region in REGIONS {
        file.region(region).weight(1);
    }
    let monitor = Plant::monitor(plan.plant, &mut file);
    if let Some(vantages) = plan.endpoints.vantages {
        monitor.value("vantages", vantages);
    }
    file.pool("web").monitor("http");
    for (number, region) in REGIONS.iter().enumerate() {
        file.endpoint(format!("{region}-1"), region).address(format!("192.0.2.{}", number + 1));
    }
    let text = file.finish();
    document::read(&text, None, &|path| Err(path.to_owned())).unwrap_or_else(|f| panic!("{f}"))
}

/// Returns the value of a register in a state: the region's weight, and the revision that set it.
pub(crate) fn register_value(state: &State, region: &str) -> Option<(u64, gslb_state::Revision)> {
    let weight = state.weights.regions.get(region)?;
    Some((u64::from(weight.weight), weight.changed))
}
