//! A simulated cluster with three regions and three nodes. Probe results pass through the real state machine.

use crate::capacity::balancers::ProbeResult;
use crate::context::reports::member_lines;
use crate::control::live::test_node::{TestNode, as_served};
use crate::control::status::clients::{Clients, CurrentAnswers};
use crate::control::status::overview::{Collected, describe};
use crate::incidents::history::recorder::Recorder;
use crate::incidents::scene::{Scene, steady_rates};
use crate::outcomes::requests::Requests;
use crate::probe::parse_config;
use gslb_api::{
    Answers, BalancerLoad, Consistency, LatestErrors, NodeLine, NodeReport, NodeRole, NodeStatus,
    ReadLabel, RequestTotals,
};
use gslb_consensus::raft::{Member, RaftStatus, Role};
use gslb_data_path::demand::Cells;
use gslb_model::{AppId, EndpointId};
use gslb_state::command::{PassTime, PutConfig, ReportProbes, SetDesiredRole};
use gslb_state::{Command, Degradation, Generation, NodeRecord, Report, State, VoteCause};
use gslb_test_traffic::TrafficFile;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) const SITES: [&str; 3] = ["fra", "iad", "sin"];

/// The ID and the site of each node. Node 1 is the leader, and answers the request.
const NODES: [(u64, &str); 3] = [(1, "iad"), (2, "sin"), (3, "fra")];

/// The apps, each with a pool and a name of its own name. The load balancers of `shop` count requests.
const APPS: [&str; 3] = ["api", "mail", "shop"];

/// 1 January 2100, 00:00 UTC. Cluster time never goes back, so the machine's clock cannot change any age.
const START_MS: u64 = 4_102_444_800_000;

/// The requests per second that `shop` gets in each region.
const REQUEST_RATE: u64 = 100;

const COLUMNS: usize = 100;

/// Declares the apps and `more_pools` other pools. Each pool has a name, and one endpoint at each site.
pub(super) fn traffic_file(more_pools: usize) -> TrafficFile {
    let mut file = TrafficFile::default();
    file.zone("g.example").records("@ 60 SOA a b 1 2 3 4 5\n@ 60 NS x.invalid.");
    for site in SITES {
        file.region(site);
    }
    file.monitor("m", "http").string("max_response_time", "800ms");
    file.monitor("lb", "haproxy").string("degrade", "auto");
    file.policy("spread");
    file.filter("weighted");

    let others = (0..more_pools).map(|number| format!("p{number}"));
    for (number, pool) in APPS.map(str::to_owned).into_iter().chain(others).enumerate() {
        file.pool(&pool).monitor(if pool == "shop" { "lb" } else { "m" });
        for (at, site) in SITES.into_iter().enumerate() {
            let address = format!("198.18.{}.{}", at * 16 + number / 250, 1 + number % 250);
            file.endpoint(format!("{pool}-{site}"), site).address(address);
        }
        file.name(format!("{pool}.g.example"), &pool).policy("spread");
    }
    file
}

pub(super) struct Stage {
    pub(super) scene: Scene,
    /// The answers of all nodes together, for each of [`SITES`].
    pub(super) answers_per_second: [u64; 3],
    /// The time at which each stopped node sent its last report.
    stopped_ms: BTreeMap<u64, u64>,
    /// The failed requests of `shop`, for each of [`SITES`].
    failed_percent: [u16; 3],
    slow_site: Option<&'static str>,
    requests: Arc<Requests>,
}

impl Stage {
    /// Returns a cluster in which all endpoints have passed their checks for a day.
    pub(super) fn new(file: TrafficFile) -> Self {
        let record = |id: u64| NodeRecord {
            name: format!("n{id}"),
            raft: format!("192.0.2.{id}:7000"),
            api: format!("192.0.2.{id}:7443"),
        };
        let empty = State {
            generation: Generation::NEWEST,
            time_ms: START_MS,
            nodes: Arc::new(NODES.into_iter().map(|(id, _)| (id, record(id))).collect()),
            sites: Arc::new(NODES.into_iter().map(|(id, site)| (id, site.to_owned())).collect()),
            ..State::default()
        };
        let mut stage = Self {
            scene: Scene(empty),
            answers_per_second: [300; 3],
            stopped_ms: BTreeMap::new(),
            failed_percent: [0; 3],
            slow_site: None,
            requests: Arc::default(),
        };
        stage.commit(Command::PutConfig(PutConfig::new(parse_config(&file.finish()))));

        let owners = Arc::make_mut(&mut Arc::make_mut(&mut stage.scene.0.apps).owners);
        for name in APPS {
            let app: AppId = name.parse().unwrap();
            owners.pools.insert(name.parse().unwrap(), app.clone());
            owners.names.insert(format!("{name}.g.example").parse().unwrap(), app);
        }

        let endpoints = SITES.map(|site| stage.endpoints_in(site)).concat();
        stage.recover(&endpoints);
        stage.pass(86_400);
        stage
    }

    fn commit(&mut self, command: Command) {
        self.scene.0 = self.scene.0.dry_run_as("ann", command).unwrap();
    }

    pub(super) fn pass(&mut self, seconds: u64) {
        self.scene.0.time_ms += seconds * 1_000;
        self.commit(Command::PassTime(PassTime {}));
    }

    pub(super) fn endpoints_in(&self, site: &str) -> Vec<String> {
        let all = self.scene.0.config.endpoints().map(|(_, endpoint)| endpoint);
        let here = all.filter(|endpoint| endpoint.region.as_str() == site);
        here.map(|endpoint| endpoint.id.to_string()).collect()
    }

    pub(super) fn drain_node(&mut self, id: u64) {
        let reason = "CHG-7".to_owned();
        let role =
            SetDesiredRole { id, learner: None, drained: Some(true), replaced_by: None, reason };
        self.commit(Command::SetDesiredRole(role));
    }

    /// Stops a node. If the others still have a quorum, its probe results no longer count.
    pub(super) fn stop_node(&mut self, id: u64) {
        self.stopped_ms.insert(id, self.scene.0.time_ms);

        let has_quorum = self.has_quorum();
        let probing_nodes = &mut Arc::make_mut(&mut self.scene.0.health).probing_nodes;
        for stopped in self.stopped_ms.keys() {
            let probing_node = probing_nodes.get_mut(stopped).unwrap();
            probing_node.live = !has_quorum;
            probing_node.is_silent = has_quorum;
        }
    }

    pub(super) fn fail(&mut self, endpoints: &[impl AsRef<str>], reason: &str) {
        self.report(endpoints, false, reason, None);
    }

    pub(super) fn recover(&mut self, endpoints: &[impl AsRef<str>]) {
        self.report(endpoints, true, "HTTP 200", None);
    }

    pub(super) fn slow_down(&mut self, site: &'static str) {
        self.slow_site = Some(site);
        let reason = "5 of the last 8 probes took over 800ms";
        self.report(&self.endpoints_in(site), true, reason, Some(Degradation::SlowProbes.into()));
    }

    /// Lets servers reply that they are not the leader.
    pub(super) fn stand_by(&mut self, endpoints: &[&str], reply: &str) {
        self.report(endpoints, true, reply, Some(VoteCause::Standby));
    }

    /// Commits the same verdict on some endpoints from each running node.
    fn report(
        &mut self,
        endpoints: &[impl AsRef<str>],
        up: bool,
        reason: &str,
        cause: Option<VoteCause>,
    ) {
        let ids: Vec<EndpointId> =
            endpoints.iter().map(|id| id.as_ref().parse().unwrap()).collect();
        for node in self.running_nodes() {
            let state = &self.scene.0;
            let changes = ids.iter().map(|id| (id.clone(), up, reason.to_owned())).collect();
            let report = Report { node, incarnation: 1, seq: state.index, changes };
            let degraded = ids.iter().filter_map(|id| Some((id.clone(), cause?))).collect();

            let probes = ReportProbes::new(state, report, BTreeSet::new(), Vec::new());
            self.commit(Command::ReportProbes(ReportProbes { degraded, ..probes }));
        }
    }

    /// Lets two minutes pass, in which `shop` fails a percentage of its requests at each of [`SITES`].
    pub(super) fn fail_requests(&mut self, failed_percent: [u16; 3]) {
        self.read_balancers(failed_percent);
        self.pass(120);
        self.read_balancers(failed_percent);
    }

    pub(super) fn read_balancers(&mut self, failed_percent: [u16; 3]) {
        self.failed_percent = failed_percent;
        let mut balancers = Vec::new();
        for (site, percent) in SITES.into_iter().zip(failed_percent) {
            let per_second = REQUEST_RATE as f64;
            let failed_per_second = per_second * f64::from(percent) / 100.0;
            balancers.push((format!("shop-{site}"), per_second, failed_per_second));
        }
        let rates = steady_rates(&balancers, self.scene.0.time_ms);
        self.requests = Arc::new(self.scene.measure(&self.requests, &rates));
    }

    /// Returns the output of `gslbctl status`. `node` supplies the features that the stage does not simulate.
    pub(super) fn status_text(&self, node: &TestNode) -> String {
        let state = &self.scene.0;
        let mut recorder = Recorder::default();
        recorder.requests = Arc::clone(&self.requests);
        let demand = Arc::new(Cells::uniform(state));
        let answers =
            CurrentAnswers::simulated(as_served(state), &recorder, &demand, state.time_ms);

        let raft = self.raft_status(node);
        let lines = member_lines(state, &raft);
        let read = ReadLabel::new(Consistency::Local, raft.quorum_age_ms);
        let collected = Collected {
            revision: state.revision(),
            voters_ms: state.time_ms,
            members: lines.into_iter().map(|line| self.node_status(line, &raft)).collect(),
            observers: Vec::new(),
            raft,
            answers: Arc::new(answers),
            expiries: Vec::new(),
            lookups: BTreeMap::new(),
            peer_probes: Vec::new(),
            own_probes: Vec::new(),
            balancer_probes: Arc::new(self.balancer_probes()),
        };

        let features = &node.control.features;
        let clients = Clients::new(Arc::clone(features));
        let reply = describe(features, &clients, &collected, None, read);
        gslbctl::render_status(&reply, COLUMNS)
    }

    fn running_nodes(&self) -> Vec<u64> {
        let all = NODES.into_iter().map(|(id, _)| id);
        all.filter(|id| !self.stopped_ms.contains_key(id)).collect()
    }

    fn has_quorum(&self) -> bool {
        self.running_nodes().len() * 2 > NODES.len()
    }

    fn raft_status(&self, node: &TestNode) -> RaftStatus {
        let state = &self.scene.0;
        let voter = |(id, record): (&u64, &NodeRecord)| Member {
            id: *id,
            voter: true,
            raft: record.raft.clone(),
        };
        let leading = RaftStatus {
            members: state.nodes.iter().map(voter).collect(),
            role: Role::Leader,
            leader: Some(1),
            quorum_age_ms: Some(0),
            ..node.cluster.status()
        };
        if self.has_quorum() {
            return leading;
        }

        let quorum_age_ms = self.stopped_ms.values().max().map(|at_ms| state.time_ms - at_ms);
        RaftStatus { role: Role::Candidate, leader: None, quorum_age_ms, ..leading }
    }

    fn node_status(&self, line: NodeLine, raft: &RaftStatus) -> NodeStatus {
        let state = &self.scene.0;
        let running = self.running_nodes().len() as u64;
        let mut answers = BTreeMap::new();
        for (site, of_cluster) in SITES.into_iter().zip(self.answers_per_second) {
            let rate = of_cluster / running;
            let counts =
                Answers { total: rate * 86_400, last_minute: rate * 60, last_5_s: rate * 5 };
            answers.insert(site.to_owned(), counts);
        }

        let role = match raft.leader {
            None => NodeRole::Candidate,
            Some(leader) if leader == line.id => NodeRole::Leader,
            Some(_) => NodeRole::Follower,
        };
        let report = NodeReport {
            id: line.id,
            name: line.name.clone(),
            role,
            leader: raft.leader,
            quorum_age_ms: raft.quorum_age_ms,
            reads_generation: Generation::NEWEST,
            revision: state.revision(),
            served: state.revision(),
            uptime_ms: state.time_ms - START_MS,
            answers,
            ..NodeReport::default()
        };

        let silent_ms = self.stopped_ms.get(&line.id).map(|at_ms| state.time_ms - at_ms);
        NodeStatus {
            node: line,
            heard: silent_ms.is_none(),
            heard_ms_ago: Some(silent_ms.unwrap_or(0)),
            report: Some(report),
        }
    }

    /// Returns the readings of the load balancers of `shop`. A load balancer that is down has no reading.
    fn balancer_probes(&self) -> Vec<ProbeResult> {
        let mut probes = Vec::new();
        for (site, percent) in SITES.into_iter().zip(self.failed_percent) {
            let requests = 30 * REQUEST_RATE;
            let errors = requests * u64::from(percent) / 100;
            let window = RequestTotals { requests, errors, span_ms: 30_000 };
            let permille = Some(percent * 10);
            let latest = LatestErrors { permille, requests, window, ..LatestErrors::default() };
            let load = BalancerLoad {
                requests_per_second: Some(REQUEST_RATE),
                errors_permille: permille,
                response_ms: Some(if self.slow_site == Some(site) { 1_400 } else { 40 }),
                latest_errors: Some(latest),
                ..BalancerLoad::default()
            };

            let endpoint: EndpointId = format!("shop-{site}").parse().unwrap();
            let is_down = self.scene.0.live_votes(&endpoint).any(|(_, vote)| !vote.up);
            probes.push(ProbeResult {
                node: 1,
                endpoint,
                monitor: "lb".parse().unwrap(),
                is_down,
                servers_up: None,
                load: (!is_down).then_some(load),
            });
        }
        probes
    }
}
