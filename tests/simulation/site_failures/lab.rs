//! The nodes, servers and links of one cell.

use super::table::{Answers, Cell, Site};
use crate::clock::sleep_ms;
use crate::disk::SimDisk;
use crate::journal::Journal;
use crate::lab::temporary_directory;
use crate::network::{Network, NetworkConditions};
use crate::node::{Node, NodeKind, NodeSetup};
use gslb_consensus::raft::{Cluster, Origin, Timers};
use gslb_identity::Authority;
use gslb_model::{Config, document};
use gslb_state::command::{AddWitness, PutConfig, PutNode};
use gslb_state::{Command, Generation, Reply};
use parking_lot::{Mutex, MutexGuard};
use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tempfile::TempDir;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Server(Site),
    /// The server accepts probes, but never replies.
    Hangs(Site),
    Uplink(Site),
    /// Packets from the first site to the second are dropped.
    Link(Site, Site),
}

/// One node's answers after each start and each change, with the time in ms.
pub(super) type Timeline = Vec<(u64, Answers)>;

pub(super) struct Lab {
    pub(super) cell: Cell,
    pub(super) nodes: BTreeMap<u64, Node>,
    pub(super) journal: Arc<Journal>,
    network: Arc<Network>,
    faults: Mutex<BTreeSet<Fault>>,
    timelines: Mutex<BTreeMap<u64, Timeline>>,
    _dir: TempDir,
}

impl Lab {
    pub(super) fn new(cell: Cell, journal: &Arc<Journal>) -> Arc<Self> {
        let (dir, ca) = (temporary_directory(), Authority::create("sim").unwrap());
        let conditions = NetworkConditions { delay_ms: (20, 60), lost: 0, duplicated: 0 };
        let network = Network::new(cell.seed, conditions, &Arc::default(), None);
        let node = |(id, site): (u64, Site)| {
            let kind =
                if cell.layout.has_witness_at(site) { NodeKind::Witness } else { NodeKind::Member };
            let (site, disk) = (site.name(), SimDisk::new(cell.seed << 8 | id, (0, 5)));
            let setup = NodeSetup {
                id,
                kind,
                site,
                disk,
                timers: Timers::Global,
                log_entries: 2_000,
                fault_injector: None,
            };
            (id, Node::new(setup, (dir.path(), &ca), (&network, journal)))
        };
        let (nodes, journal) = (cell.layout.nodes().map(node).collect(), Arc::clone(journal));
        let (faults, timelines) = Default::default();
        Arc::new(Self { cell, nodes, journal, network, faults, timelines, _dir: dir })
    }

    pub(super) fn timelines(&self) -> MutexGuard<'_, BTreeMap<u64, Timeline>> {
        self.timelines.lock()
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.faults.lock().contains(&fault)
    }

    /// Replaces the current faults.
    pub(super) fn set_faults(&self, faults: impl IntoIterator<Item = Fault>) {
        let (faults, layout) = (BTreeSet::from_iter(faults), self.cell.layout);
        self.journal.log(format_args!("faults: {faults:?}"));
        self.network.repair_all();
        for (from, from_site) in layout.nodes() {
            let cut = layout.nodes().filter(|to| faults.contains(&Fault::Link(from_site, to.1)));
            cut.for_each(|(to, _)| self.network.cut(from, to, false));
        }
        *self.faults.lock() = faults;
    }

    /// Returns the first node of a site, which must be running.
    pub(super) fn cluster_at(&self, site: Site) -> Cluster {
        self.nodes[&self.cell.layout.nodes_at(site).next().unwrap()].running().unwrap().1
    }

    pub(super) async fn commit(&self, command: Command) {
        let reply = self.cluster_at(Site::Fra).propose(command, Origin::new("lab")).await;
        assert_matches!(reply, Ok(Reply::Done { .. }));
    }

    /// Applies the traffic file with this path in its monitor.
    pub(super) async fn apply(&self, path: &str) {
        self.commit(Command::PutConfig(PutConfig::new(Arc::new(config(self.cell, path))))).await;
    }

    pub(super) async fn until(&self, what: &str, is_done: impl Fn() -> bool) {
        let deadline_ms = self.journal.ms() + 120_000;
        while !is_done() {
            assert!(self.journal.ms() < deadline_ms, "not in time: {what}");
            sleep_ms(200).await;
        }
    }

    pub(super) async fn form(&self) {
        for node in self.nodes.values() {
            node.start().await;
        }
        let (first, layout) = (self.cluster_at(Site::Fra), self.cell.layout);
        self.until("the founding", || {
            first.state().generation == Generation::NEWEST && !first.state().nodes.is_empty()
        })
        .await;
        for (id, site) in layout.nodes().skip(1) {
            let record = self.nodes[&id].record();
            self.commit(match layout.has_witness_at(site) {
                true => Command::AddWitness(AddWitness { record }),
                false => Command::PutNode(PutNode { id, record }),
            })
            .await;
        }
        self.until("all nodes vote, and have a site", || {
            let status = first.status();
            let voters = status.members.iter().filter(|member| member.voter).count();
            status.joint_voters.is_empty()
                && voters.min(first.state().sites.len()) == self.nodes.len()
        })
        .await;
        self.apply("/").await;
        if self.cell.leader != Site::Fra {
            first.transfer_leader(layout.nodes_at(self.cell.leader).next().unwrap()).await.unwrap();
        }
        // The seed shifts the failure against the schedule of the probes.
        sleep_ms(22_000 + self.cell.seed * 1_370 % 10_000).await;
    }
}

fn config(cell: Cell, path: &str) -> Config {
    let (interval, timeout) = cell.monitor_s();
    let head = format!(
        r#"
        zones = [{{ name = "shop.example", records = "@ 60 SOA ns h 1 7200 900 86400 60\n@ 60 NS ns\nns 60 A 192.0.2.1" }}]
        regions = [{{ id = "fra", uplink = "fra" }}, {{ id = "iad", uplink = "iad" }}, {{ id = "lon" }}]
        [[monitors]]
        id = "http"
        kind = "http"
        path = "{path}"
        interval = "{interval}s"
        timeout = "{timeout}s"
        cooldown = "5s"
        hold = "20s"
        [[pools]]
        id = "office"
        endpoints = [
            {{ id = "office-fra", region = "fra", address = "10.0.0.1" }},
            {{ id = "office-iad", region = "iad", address = "10.0.0.2" }},
        ]
        [[pools]]
        id = "elected"
        monitor = "http"
        expect = "one"
        endpoints = [
            {{ id = "leader-fra", region = "fra", address = "192.0.2.82" }},
            {{ id = "replica-iad", region = "iad", address = "198.51.100.82" }},
            {{ id = "replica-lon", region = "lon", address = "203.0.113.82" }},
        ]
        [[names]]
        name = "elected.shop.example"
        pool = "elected"
        [[names]]
        name = "app.shop.example"
        pools = [{{ pool = "db" }}, {{ pool = "office", sources = ["10.0.0.0/8"] }}]
        policy = "db""#
    );
    let names = [("db", "manual", 80), ("www", "auto", 81)].map(|(name, resume, host)| {
        format!(
            r#"
        [[pools]]
        id = "{name}"
        monitor = "http"
        endpoints = [
            {{ id = "{name}-fra", region = "fra", address = "192.0.2.{host}" }},
            {{ id = "{name}-iad", region = "iad", address = "198.51.100.{host}" }},
        ]
        [[policies]]
        id = "{name}"
        filters = [{{ kind = "failover", order = ["fra", "iad"], resume = "{resume}" }}]
        [[names]]
        name = "{name}.shop.example"
        pool = "{name}"
        policy = "{name}""#
        )
    });
    document::read(&(head + &names.concat()), None, &|_| Err(String::new())).unwrap()
}
