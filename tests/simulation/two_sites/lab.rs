//! The nodes, the network and the records of one two-site run.

use super::Check;
use super::change::{Credential, config};
use super::ledger::Ledger;
use super::plan::SitePlan;
use crate::clock::sleep_ms;
use crate::disk::SimDisk;
use crate::journal::Journal;
use crate::lab::{set_role, temporary_directory};
use crate::network::Network;
use crate::node::{Node, NodeKind, NodeSetup};
use gslb_consensus::raft::{Cluster, Origin, Role};
use gslb_identity::Authority;
use gslb_state::command::{AddWitness, PutConfig, PutNode};
use gslb_state::{Command, Generation, Reply};
use gslb_tests::tally::Tally;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use tempfile::TempDir;

/// Timeout for each stage of forming the cluster, in ms.
const FORMATION_TIMEOUT_MS: u64 = 90_000;

/// Interval at which a wait checks its condition, in ms.
pub(super) const POLL_INTERVAL_MS: u64 = 500;

/// Minimum and maximum duration of a disk commit, in ms.
const DISK_MS: (u64, u64) = (0, 5);

pub(super) struct SiteLab {
    pub(super) plan: SitePlan,
    /// The members and the observer, by ID.
    pub(super) nodes: BTreeMap<u64, Arc<Node>>,
    pub(super) tally: Arc<Tally>,
    pub(super) network: Arc<Network>,
    pub(super) journal: Arc<Journal>,
    ledger: Mutex<Ledger>,
    _dir: TempDir,
}

fn node_setup(plan: &SitePlan, id: u64) -> NodeSetup {
    let kind = match Some(id) {
        id if id == plan.layout.observer => NodeKind::Observer(plan.preference.clone()),
        id if id == plan.layout.witness => NodeKind::Witness,
        _ => NodeKind::Member,
    };
    NodeSetup {
        id,
        site: "",
        kind,
        disk: SimDisk::new(plan.seed << 8 | id, DISK_MS),
        timers: plan.timers,
        log_entries: plan.log_entries,
        fault_injector: plan.plant.and_then(|plant| plant.fault_injector(id)),
    }
}

impl SiteLab {
    pub(super) fn new(plan: SitePlan, journal: &Arc<Journal>) -> Arc<Self> {
        let (dir, ca) = (temporary_directory(), Authority::create("sim").unwrap());
        // Keep the network's events out of the tally, where they would stand in for those of the general simulation.
        let network = Network::new(plan.seed, plan.conditions, &Arc::default(), None);
        let node = |id: u64| {
            (id, Arc::new(Node::new(node_setup(&plan, id), (dir.path(), &ca), (&network, journal))))
        };
        let nodes = plan.layout.nodes().into_iter().map(node).collect();
        let (tally, journal, ledger) = (Arc::default(), Arc::clone(journal), Mutex::default());
        Arc::new(Self { plan, nodes, tally, network, journal, ledger, _dir: dir })
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock()
    }

    pub(super) fn count(&self, event: &str) {
        self.tally.note(&format!("sites: {event}"));
    }

    pub(super) fn report(&self, check: Check, reason: &str) {
        self.journal.report_violation(check.name(), reason);
    }

    pub(super) fn is_observer(&self, id: u64) -> bool {
        self.plan.layout.observer == Some(id)
    }

    /// Returns the running nodes, including the observer.
    pub(super) fn clusters(&self) -> impl Iterator<Item = (u64, Cluster)> {
        self.nodes.iter().filter_map(|(id, node)| Some((*id, node.running()?.1)))
    }

    /// Returns the leader with the highest revision. Each side may have a leader.
    pub(super) fn newest_leader(&self) -> Option<Cluster> {
        let clusters = self.clusters().map(|(_, cluster)| cluster);
        let leaders = clusters.filter(|cluster| cluster.status().role == Role::Leader);
        leaders.max_by_key(|cluster| cluster.state().revision())
    }

    /// Starts all nodes, applies the traffic file and the credentials, and waits until every node has them.
    pub(super) async fn form(&self) -> Result<(), String> {
        let layout = &self.plan.layout;
        for id in layout.members() {
            self.nodes[&id].start().await;
        }
        self.until_formed("the cluster is founded", |cluster| {
            let state = cluster.state();
            cluster.status().node_id != 1
                || (state.generation == Generation::NEWEST && !state.nodes.is_empty())
        })
        .await?;
        for id in layout.serving_members().into_iter().skip(1) {
            self.commit(Command::PutNode(PutNode { id, record: self.nodes[&id].record() })).await?;
        }
        if let Some(id) = layout.standby {
            self.commit(set_role(id, Some(true), None, None)).await?;
        }
        if let Some(id) = layout.witness {
            self.commit(Command::AddWitness(AddWitness { record: self.nodes[&id].record() }))
                .await?;
        }
        if let Some(id) = layout.observer {
            self.commit(Command::AddObserver(self.nodes[&id].observer_record())).await?;
            self.nodes[&id].start().await;
        }
        for credential in Credential::ALL {
            self.commit(credential.grant()).await?;
        }
        self.commit(Command::PutConfig(PutConfig::new(Arc::new(config())))).await?;
        layout.extras().for_each(|(kind, _)| self.count(kind));
        let voters: Vec<u64> =
            layout.members().into_iter().filter(|id| Some(*id) != layout.standby).collect();
        self.until_formed("all nodes have joined", |cluster| {
            let status = cluster.status();
            let actual =
                status.members.iter().filter(|member| member.voter).map(|member| member.id);
            let has_voters = actual.eq(voters.iter().copied()) && status.joint_voters.is_empty();
            !cluster.state().config.regions.is_empty() && (has_voters || cluster.is_observer())
        })
        .await
    }

    /// Commits a command through the newest leader. Retries have the same origin, so the command takes effect once.
    pub(super) async fn commit(&self, command: Command) -> Result<(), String> {
        let (origin, mut last) = (Origin::new("lab"), "there is no leader".to_owned());
        for _ in 0..60 {
            if let Some(leader) = self.newest_leader() {
                match leader.propose(command.clone(), origin.clone()).await {
                    Ok(Reply::Done { .. }) => return Ok(()),
                    other => last = format!("{other:?}"),
                }
            }
            sleep_ms(POLL_INTERVAL_MS).await;
        }
        Err(format!("{} was not applied: {last}", command.summary()))
    }

    async fn until_formed(
        &self,
        stage: &str,
        is_ready: impl Fn(&Cluster) -> bool,
    ) -> Result<(), String> {
        let deadline_ms = self.journal.ms() + FORMATION_TIMEOUT_MS;
        loop {
            let waiting = self.clusters().find(|(_, cluster)| !is_ready(cluster));
            let Some((_, cluster)) = waiting else { break };
            if self.journal.ms() > deadline_ms {
                return Err(format!("not in time: {stage}: {:?}", cluster.status()));
            }
            sleep_ms(POLL_INTERVAL_MS).await;
        }
        self.journal.log(stage);
        Ok(())
    }
}
