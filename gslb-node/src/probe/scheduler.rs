//! Runs the probes of every target at its own interval, and adapts them to configuration changes.

use gslb_model::host_name::HostName;
use gslb_model::{Check, Config, DnsName, EndpointId, Monitor, MonitorId, RegionId, differing};
use gslb_state::addresses::Exclusions;
use gslb_state::hosts::{KeptAddresses, OwnHosts, PreviousTargets};
use gslb_state::legacy::Legacy;
use gslb_state::{EndpointState, Generation, Hosts, ProbePause, ProbingNodes, State, Subject};
use gslb_sync::IgnorePoison;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::mem::{replace, take};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use super::board::Board;
use super::check::Checker;
use super::heartbeats::Heartbeats;
use super::measured::Measures;
use super::observation::Observation;
use super::pace::Pace;
use super::target::{Target, is_probed_by_name, rules, targets};
use super::task::{Shared, await_heartbeats, run_probes};
use super::tls::TlsSettings;

/// Maximum number of concurrent probes. A probe that waits for a permit starts late, but delays no other probe.
const CONCURRENT_MAX: usize = 2_048;

/// Maximum number of concurrent probes of targets whose last probe timed out. With this separate limit, the probes of a
/// large hanging region only wait for each other and do not delay the other probes.
const HUNG_MAX: usize = 4_096;

/// Limits on the number of probes that a node starts per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeRates {
    pub node: u32,
    /// The limit for all targets that share one IP address.
    pub address: u32,
}

impl Default for ProbeRates {
    fn default() -> Self {
        Self { node: 5_000, address: 100 }
    }
}

/// A callback for every probe result. It receives the endpoint, the observation and the resulting verdict.
pub type Watcher = Arc<dyn Fn(&EndpointId, &Observation, Option<bool>) + Send + Sync>;

/// The destinations of probe results, and the source of heartbeats.
#[derive(Clone)]
pub struct Outlets {
    pub board: Arc<Board>,
    pub measures: Arc<Measures>,
    pub heartbeats: Arc<Heartbeats>,
    pub watcher: Watcher,
}

impl Outlets {
    /// Discards the verdict and the measurements of a task that has been stopped.
    fn forget(&self, (subject, monitor): &TaskId) {
        self.board.forget(subject.clone(), monitor);
        if subject.address.is_none() {
            self.measures.forget(&(subject.endpoint.clone(), monitor.clone()));
        }
    }
}

/// Runs the probes of every target. Dropping the scheduler stops them.
pub struct Scheduler {
    shared: Arc<Shared>,
    running: BTreeMap<TaskId, Running>,
    /// The rate limiter of each probed IP address.
    paces: BTreeMap<IpAddr, Arc<Pace>>,
    rates: ProbeRates,
    node: u64,
    last_inputs: Option<TargetInputs>,
}

/// The parts of the state that determine the targets.
struct TargetInputs {
    config: Arc<Config>,
    /// Raising the generation starts the probes of addresses, and changes the figures that load balancer checks report.
    generation: Generation,
    withheld: Arc<BTreeSet<EndpointId>>,
    probing_nodes: ProbingNodes,
    pauses: Arc<BTreeMap<RegionId, ProbePause>>,
    hosts: Arc<Hosts>,
    own_hosts: Arc<OwnHosts>,
    kept: Arc<BTreeMap<EndpointId, KeptAddresses>>,
    /// Whether each endpoint in `kept` depends on its kept addresses.
    depends_on_kept: Vec<bool>,
    /// The states of the addresses of each host name that is a steered name.
    nested: Vec<BTreeMap<IpAddr, EndpointState>>,
    excluded: Arc<BTreeMap<EndpointId, Exclusions>>,
    previous_targets: Arc<PreviousTargets>,
    legacy: Arc<Legacy>,
}

impl TargetInputs {
    fn new(state: &State) -> Self {
        Self {
            config: Arc::clone(&state.config),
            generation: state.generation,
            withheld: Arc::clone(&state.secrets_withheld),
            probing_nodes: ProbingNodes::from_state(state),
            pauses: Arc::clone(&state.probe_pauses),
            hosts: Arc::clone(&state.hosts),
            own_hosts: Arc::clone(&state.own_hosts),
            kept: Arc::clone(&state.kept_addresses),
            depends_on_kept: state
                .kept_addresses
                .keys()
                .map(|id| state.depends_on_kept_addresses(id))
                .collect(),
            nested: state.own_hosts.keys().map(|host| state.nested_states(host)).collect(),
            excluded: Arc::clone(&state.excluded_addresses),
            previous_targets: Arc::clone(&state.previous_targets),
            legacy: Arc::clone(&state.legacy),
        }
    }

    /// Returns whether all inputs are equal, apart from the configuration.
    fn has_same_runtime(&self, other: &Self) -> bool {
        self.generation == other.generation
            && self.withheld == other.withheld
            && self.probing_nodes == other.probing_nodes
            && self.pauses == other.pauses
            && self.hosts == other.hosts
            && self.own_hosts == other.own_hosts
            && self.kept == other.kept
            && self.depends_on_kept == other.depends_on_kept
            && self.nested == other.nested
            && self.excluded == other.excluded
            && self.previous_targets == other.previous_targets
            && self.legacy == other.legacy
    }
}

/// Returns the endpoints whose tasks may change when the configuration of `state` replaces `old`, or `None` if any task
/// may change.
fn changed_endpoints<'s>(
    old: &'s Config,
    state: &'s State,
    node: u64,
) -> Option<BTreeSet<&'s EndpointId>> {
    let new = &state.config;
    if old.monitors != new.monitors {
        return None;
    }
    let pools = differing(&old.pools, &new.pools).into_iter();
    let pools = pools.flat_map(|id| [old.pools.get(id), new.pools.get(id)]).flatten();
    // Any other object can decide which addresses of a host name are probed.
    let named = new.endpoints().map(|(_, it)| it).filter(|it| is_probed_by_name(state, it));
    let changed = pools.flat_map(|pool| &pool.endpoints).chain(named).map(|endpoint| &endpoint.id);
    let restarted = state.health.votes.keys().filter(|id| state.has_first_verdict(node, id));
    Some(changed.chain(restarted).collect())
}

/// Identifies a probe task by its endpoint or address, and its monitor.
pub(super) type TaskId = (Subject, MonitorId);

/// Returns a task for each target, and one for each address that is probed individually.
fn tasks(state: &State, targets: impl Iterator<Item = Target>) -> BTreeMap<TaskId, Target> {
    let (addresses, mut tasks) = (state.probed_addresses(), BTreeMap::new());
    for mut target in targets {
        target.is_paused = state.is_probe_paused(&target.endpoint);
        let (endpoint, monitor) = target.id();
        for address in addresses.get(&endpoint).into_iter().flatten() {
            tasks.insert((Subject::at(&endpoint, *address), monitor.clone()), target.at(*address));
        }
        tasks.insert((endpoint.into(), monitor), target);
    }
    tasks
}

/// Returns whether the verdict on `old` carries over to `new`. It does not if a DNS update gives a failed endpoint a
/// new address, because one passed probe must then be enough.
fn continues(state: &State, old: &Target, new: &Target) -> bool {
    let has_own_records =
        |(host, _): &(DnsName, _)| matches!(state.own_hosts.get(host), Some(HostName::Own(_)));
    let is_replaced = !state.health.is_up(&new.endpoint)
        && new.host.as_ref().is_some_and(has_own_records)
        && new.has_new_address(old);
    old.has_same_check(new) && !is_replaced
}

/// A target and its probe task. The task receives updates, such as changed thresholds, through the channel.
struct Running {
    target: watch::Sender<Target>,
    task: JoinHandle<()>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Scheduler {
    pub fn new(node: u64, rates: ProbeRates, outlets: Outlets, tls: Arc<TlsSettings>) -> Self {
        Self::with_checker(None, node, rates, outlets, tls)
    }

    /// Like `new`, but probes call `checker` instead of using the network.
    pub fn simulated(node: u64, outlets: Outlets, checker: Checker) -> Self {
        Self::with_checker(Some(checker), node, ProbeRates::default(), outlets, Arc::default())
    }

    fn with_checker(
        checker: Option<Checker>,
        node: u64,
        rates: ProbeRates,
        outlets: Outlets,
        tls: Arc<TlsSettings>,
    ) -> Self {
        let (permits, hung) = (Semaphore::new(CONCURRENT_MAX), Semaphore::new(HUNG_MAX));
        let pace = Pace::new(rates.node);
        let state = Default::default();
        let shared =
            Arc::new(Shared { seed: node, outlets, tls, checker, permits, hung, pace, state });
        let (running, paces) = (BTreeMap::new(), BTreeMap::new());
        Self { shared, running, paces, rates, node, last_inputs: None }
    }

    /// Keeps the probes in line with the committed state, until the state's sender is dropped.
    pub async fn run(mut self, mut states: watch::Receiver<Arc<State>>) {
        let board = Arc::clone(&self.shared.outlets.board);
        let mut renewals = board.renewals();
        loop {
            let wanted = renewals.borrow_and_update().wanted;
            if wanted > renewals.borrow().done {
                self.reset_all();
                board.renewed(wanted);
            }
            let state = Arc::clone(&states.borrow_and_update());
            self.reconcile(&state);
            board.set_targets_of(&state);
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                // This cannot fail, because the board outlives the loop.
                _ = renewals.changed() => {}
                () = board.until_wanted() => self.wake_standbys(),
            }
        }
    }

    /// Makes the tasks of the wanted standbys probe at once, by sending them their unchanged targets.
    fn wake_standbys(&self) {
        let wake = |running: &Running| running.target.send_modify(|_| {});
        self.shared.outlets.board.update_standbys(|it| it.wake(&self.running, wake));
    }

    /// Stops every probe and discards its verdict and measurements, so that all probes start from scratch.
    fn reset_all(&mut self) {
        for (id, running) in take(&mut self.running) {
            // Stop the task first, or it could still write a verdict.
            drop(running);
            self.shared.outlets.forget(&id);
        }
        self.last_inputs = None;
    }

    /// Starts, updates and stops probes to match the targets that `state` assigns to this node.
    pub fn reconcile(&mut self, state: &State) {
        *self.shared.state.lock().ignore_poison() = Arc::new(state.clone());
        let (config, inputs) = (&state.config, TargetInputs::new(state));
        let similar = self.last_inputs.as_ref().filter(|last| last.has_same_runtime(&inputs));
        let old = similar.map(|last| Arc::clone(&last.config));
        if old.as_ref().is_some_and(|old| Arc::ptr_eq(old, config)) {
            return;
        }
        let changed = old.as_ref().and_then(|old| changed_endpoints(old, state, self.node));
        let is_changed = |id: &EndpointId| changed.as_ref().is_none_or(|all| all.contains(id));
        let is_assigned = |endpoint: &EndpointId, monitor: &Monitor| {
            is_changed(endpoint) && inputs.probing_nodes.probes(self.node, endpoint, monitor)
        };
        let wanted = tasks(state, targets(state, &is_assigned).into_values());
        let rules = rules(config, &is_assigned);
        // A first verdict replaces the verdict of a running probe, for example after the timeout was shortened.
        let is_new_config =
            self.last_inputs.as_ref().is_some_and(|last| !Arc::ptr_eq(&last.config, config));
        let node = self.node;
        let restarts = |id: &TaskId| is_new_config && state.has_first_verdict(node, &id.0.endpoint);
        self.last_inputs = Some(inputs);
        let outlets = &self.shared.outlets;
        self.running.retain(|id, running| {
            if !is_changed(&id.0.endpoint) {
                return true;
            }
            let stays = !restarts(id)
                && wanted
                    .get(id)
                    .is_some_and(|new| continues(state, &running.target.borrow(), new));
            if !stays {
                // Stop the task first, or it could still write a verdict for the old target.
                running.task.abort();
                outlets.forget(id);
            }
            stays
        });
        outlets.board.replace_rules(is_changed, rules);
        for (id, target) in wanted {
            match self.running.get(&id) {
                Some(running) => {
                    running.target.send_if_modified(|known| replace(known, target) != *known);
                }
                None => {
                    let is_known = state.health.agreed.contains_key(&target.endpoint);
                    let running = self.start(id.0.clone(), target, is_known);
                    self.running.insert(id, running);
                }
            }
        }
        let addresses = self.running.values().map(|it| it.target.borrow().address.ip());
        let addresses = HashSet::<IpAddr>::from_iter(addresses);
        self.paces.retain(|address, _| addresses.contains(address));
        self.shared.outlets.heartbeats.sweep();
    }

    /// Starts the task for a target. `is_known` is whether the cluster already has a committed health state for its
    /// endpoint.
    fn start(&mut self, subject: Subject, target: Target, is_known: bool) -> Running {
        let pace = self.paces.entry(target.address.ip());
        let pace = Arc::clone(pace.or_insert_with(|| Arc::new(Pace::new(self.rates.address))));
        let shared = Arc::clone(&self.shared);
        let is_push = target.monitor.check == Check::Push;
        let (sender, receiver) = watch::channel(target);
        let task = if is_push {
            tokio::spawn(await_heartbeats(shared, receiver, is_known))
        } else {
            tokio::spawn(run_probes(shared, pace, subject, receiver))
        };
        Running { target: sender, task }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_state::Health;
    use gslb_test_traffic::TrafficFile;
    use std::net::TcpListener;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;
    use tokio::time::Instant;

    /// Builds a configuration with one pool of HTTP endpoints on the given loopback ports.
    fn config(ports: &[(&str, u16)], interval: &str) -> Arc<Config> {
        let mut file = TrafficFile::default();
        file.region("eu");
        file.monitor("m", "http").timeout("60s").interval(interval).recheck("100ms").fall(1);
        file.pool("web").monitor("m");
        for (id, port) in ports {
            file.endpoint(id, "eu").address("192.0.2.1").probe(format!("127.0.0.1:{port}"));
        }
        parse_config(&file.finish())
    }

    fn scheduler(board: &Arc<Board>, watcher: Watcher) -> Scheduler {
        let (board, measures, heartbeats) = (Arc::clone(board), Arc::default(), Arc::default());
        let outlets = Outlets { board, measures, heartbeats, watcher };
        Scheduler::new(1, ProbeRates::default(), outlets, Arc::default())
    }

    /// Returns a probe counter, and a watcher that increments it.
    fn counted() -> (Arc<AtomicUsize>, Watcher) {
        let count = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&count);
        let watcher = move |_: &EndpointId, _: &Observation, _| {
            counter.fetch_add(1, Ordering::Relaxed);
        };
        (count, Arc::new(watcher))
    }

    fn state(config: Arc<Config>) -> State {
        State { config, ..State::default() }
    }

    /// Loopback ports that are closed and that no other test will bind.
    const CLOSED_PORTS: [u16; 2] = [1, 2];

    async fn wait_for_verdicts(board: &Board, want: &[(&str, bool)]) {
        let mut changes = board.watch();
        loop {
            let all = board.all();
            let now: Vec<(&str, bool)> = all.iter().map(|(id, h)| (id.as_str(), h.up)).collect();
            if now == want {
                return;
            }
            changes.changed().await.unwrap();
        }
    }

    #[tokio::test]
    async fn slow_target_blocks_nothing_and_changes_apply() {
        let slow = TcpListener::bind("127.0.0.1:0").unwrap();
        let slow_port = slow.local_addr().unwrap().port();
        let board = Arc::new(Board::default());
        let (seen, watcher) = counted();
        let mut scheduler = scheduler(&board, watcher);
        let gone = CLOSED_PORTS[0];
        scheduler
            .reconcile(&state(config(&[("a", gone), ("b", gone), ("slow", slow_port)], "100ms")));
        wait_for_verdicts(&board, &[("a", false), ("b", false)]).await;
        assert!(seen.load(Ordering::Relaxed) >= 2);
        // Changing the probe interval keeps the verdict of endpoint `a`. Removing endpoint `b` drops its verdict.
        scheduler.reconcile(&state(config(&[("a", gone), ("slow", slow_port)], "200ms")));
        assert_eq!(board.all().len(), 1);
        let before = *board.watch().borrow();
        // A changed port makes a new target, which starts without a verdict.
        scheduler.reconcile(&state(config(&[("a", CLOSED_PORTS[1])], "100ms")));
        assert!(board.all().is_empty());
        wait_for_verdicts(&board, &[("a", false)]).await;
        assert_eq!(*board.watch().borrow(), before + 2, "another rule and one verdict");
    }

    /// Builds a configuration with the monitors in `text`, and a pool of one endpoint that uses monitor `m`.
    fn monitored(text: &str) -> Arc<Config> {
        let mut file = TrafficFile::extending(text);
        file.region("eu");
        file.pool("web").monitor("m");
        file.endpoint("a", "eu").address("127.0.0.1");
        parse_config(&file.finish())
    }

    #[tokio::test]
    async fn calculated_monitor_combines_its_probes() {
        let open = TcpListener::bind("127.0.0.1:0").unwrap();
        let text = format!(
            "[[monitors]]\nid = \"m\"\nkind = \"calculated\"\nof = [\"a\", \"b\"]\nneed = \"any\"\n\
             [[monitors]]\nid = \"a\"\nkind = \"tcp\"\nport = {}\nfall = 1\n\
             [[monitors]]\nid = \"b\"\nkind = \"tcp\"\nport = {}\nfall = 1\n",
            open.local_addr().unwrap().port(),
            CLOSED_PORTS[0],
        );
        let board = Arc::new(Board::default());
        let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
        scheduler.reconcile(&state(monitored(&text)));
        wait_for_verdicts(&board, &[("a", true)]).await;
        scheduler.reconcile(&state(monitored(&text.replace("any", "all"))));
        wait_for_verdicts(&board, &[("a", false)]).await;
        assert!(board.all()["a"].reason.starts_with("1 of 2 up; b: "), "{:?}", board.all());
    }

    /// Responds to the first request with 500. Later requests get 429 if they follow the previous one within 300 ms,
    /// and 200 otherwise.
    fn with_rate_limit(listener: &TcpListener) {
        let (mut requests, mut last) = (0, std::time::Instant::now());
        for stream in listener.incoming().map_while(Result::ok) {
            let _ = std::io::Read::read(&mut &stream, &mut [0; 1_024]);
            let status = match (requests, last.elapsed().as_millis()) {
                (0, _) => "500 Oops",
                (_, ..300) => "429 Too Many Requests",
                _ => "200 OK",
            };
            (requests, last) = (requests + 1, std::time::Instant::now());
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n");
            let _ = std::io::Write::write_all(&mut &stream, answer.as_bytes());
        }
    }

    #[tokio::test]
    async fn rate_limited_endpoint_recovers() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || with_rate_limit(&listener));
        let board = Arc::new(Board::default());
        let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
        let text = format!(
            "[[monitors]]\nid = \"m\"\nkind = \"http\"\nport = {port}\ninterval = \"700ms\"\ntimeout = \"500ms\"\n\
             recheck = \"100ms\"\ncooldown = \"0ms\"\nfall = 1\n"
        );
        scheduler.reconcile(&state(monitored(&text)));
        wait_for_verdicts(&board, &[("a", false)]).await;
        tokio::time::timeout(Duration::from_secs(30), wait_for_verdicts(&board, &[("a", true)]))
            .await
            .unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn paused_probes_keep_last_verdict() {
        let (board, (probes, watcher)) = (Arc::new(Board::default()), counted());
        let mut scheduler = scheduler(&board, watcher);
        let mut state = state(config(&[("a", CLOSED_PORTS[0])], "100ms"));
        scheduler.reconcile(&state);
        wait_for_verdicts(&board, &[("a", false)]).await;
        let pause = ProbePause { owner: String::new(), reason: String::new(), ends_ms: 1 };
        state.probe_pauses = Arc::new([("eu".parse().unwrap(), pause)].into());
        scheduler.reconcile(&state);
        // Wait for a probe that may still be in flight.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let so_far = probes.load(Ordering::Relaxed);
        tokio::time::sleep(Duration::from_secs(3_600)).await;
        assert_eq!(probes.load(Ordering::Relaxed), so_far);
        assert!(!board.all()["a"].up);
        state.probe_pauses = Arc::default();
        scheduler.reconcile(&state);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(probes.load(Ordering::Relaxed) > so_far);
    }

    #[tokio::test(start_paused = true)]
    async fn push_endpoint_is_up_until_heartbeats_stop() {
        let text = "[[monitors]]\nid = \"m\"\nkind = \"push\"\ninterval = \"10s\"\nfall = 3\n\
                    cooldown = \"0ms\"\n";
        let board = Arc::new(Board::default());
        let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
        scheduler.reconcile(&state(monitored(text)));
        let heartbeats = Arc::clone(&scheduler.shared.outlets.heartbeats);
        let endpoint: EndpointId = "a".parse().unwrap();
        let mut changes = board.watch();
        // An endpoint that has never sent a heartbeat gets no verdict, however much time passes.
        let silent = tokio::time::timeout(
            Duration::from_secs(3_600),
            changes.wait_for(|_| board.all().contains_key(&endpoint)),
        );
        assert!(silent.await.is_err());
        while !heartbeats.beat(&endpoint) {
            tokio::task::yield_now().await;
        }
        wait_for_verdicts(&board, &[("a", true)]).await;
        let start = Instant::now();
        wait_for_verdicts(&board, &[("a", false)]).await;
        assert_eq!(start.elapsed(), Duration::from_secs(30));
        assert_eq!(board.all()["a"].reason, "no heartbeat within 10s");
        // The endpoint needs `rise` heartbeats to come back up.
        heartbeats.beat(&endpoint);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(!board.all()["a"].up);
        heartbeats.beat(&endpoint);
        wait_for_verdicts(&board, &[("a", true)]).await;
        assert!(
            !heartbeats.beat(&"other".parse().unwrap()),
            "no push monitor waits for this endpoint"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn known_push_endpoint_fails_without_first_heartbeat() {
        let text = "[[monitors]]\nid = \"m\"\nkind = \"push\"\ninterval = \"10s\"\nfall = 3\n";
        let board = Arc::new(Board::default());
        let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
        let mut known = state(monitored(text));
        let up = Health::new(true, 1);
        Arc::make_mut(&mut known.health).agreed.insert("a".parse().unwrap(), up);
        let start = Instant::now();
        scheduler.reconcile(&known);
        wait_for_verdicts(&board, &[("a", false)]).await;
        assert_eq!(start.elapsed(), Duration::from_secs(30));
    }

    #[tokio::test]
    async fn dropping_scheduler_stops_probes() {
        let board = Arc::new(Board::default());
        let alive = Arc::new(Mutex::new(()));
        let held = Arc::clone(&alive);
        let watcher: Watcher = Arc::new(move |_, _, _| drop(held.lock()));
        let mut scheduler = scheduler(&board, watcher);
        scheduler.reconcile(&state(config(&[("a", CLOSED_PORTS[0])], "100ms")));
        wait_for_verdicts(&board, &[("a", false)]).await;
        drop(scheduler);
        while Arc::strong_count(&alive) > 1 {
            tokio::task::yield_now().await;
        }
    }

    /// Returns a state in which each of the lowest five bits of `switches` changes one object.
    fn variant(switches: u8) -> State {
        let bit = |at: u8| switches >> at & 1;
        let mut file = TrafficFile::default();
        file.region("eu");
        file.zone("g.example").records(format!(
            "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 127.0.1.{}",
            1 + bit(0)
        ));
        file.monitor("m", "tcp").port(1 + u16::from(bit(1)));
        for pool in 0..2 {
            file.pool(format!("p{pool}")).monitor("m");
            file.endpoint(format!("e{pool}"), "eu")
                .address(format!("127.0.0.{}", 1 + pool * (1 + bit(2))));
            if pool == bit(3) {
                file.endpoint("moved", "eu").address("127.0.0.9");
            }
        }
        file.pool("named").monitor("m");
        file.endpoint("n", "eu").alias("ns1.g.example.");
        if bit(4) == 1 {
            file.pool("added").monitor("m");
            file.endpoint("new", "eu").address("127.0.0.8");
        }
        state(parse_config(&file.finish()))
    }

    // The test never yields, so no probe is sent.
    #[tokio::test]
    async fn changed_configuration_gives_the_tasks_of_a_new_scheduler() {
        let describe = |scheduler: &Scheduler| {
            let board = &scheduler.shared.outlets.board;
            for id in ["e0", "e1", "moved", "n", "new"] {
                board.set(&id.parse().unwrap(), &"m".parse().unwrap(), true, "");
            }
            let targets = scheduler.running.values().map(|it| it.target.borrow().clone());
            // A task keeps its rate limiter when its host name gets another address.
            let paces = scheduler.paces.keys().filter(|it| it.to_string().starts_with("127.0.0."));
            (Vec::from_iter(targets), Vec::from_iter(paces.copied()), board.all())
        };
        let start = |state: &State| {
            let mut scheduler = scheduler(&Arc::default(), Arc::new(|_, _, _| {}));
            scheduler.reconcile(state);
            scheduler
        };
        let states = Vec::from_iter((0..32).map(variant));
        for (old, new) in states.iter().flat_map(|old| states.iter().map(move |new| (old, new))) {
            let mut updated = start(old);
            updated.reconcile(new);
            assert_eq!(describe(&updated), describe(&start(new)));
        }
    }

    #[tokio::test]
    async fn first_verdict_restarts_the_probe_of_an_unchanged_pool() {
        let mut scheduler = scheduler(&Arc::default(), Arc::new(|_, _, _| {}));
        let put = |state: State, switches| {
            let put = gslb_state::command::PutConfig::new(variant(switches).config);
            state.dry_run(gslb_state::Command::PutConfig(put)).unwrap()
        };
        let old = put(State { generation: Generation::NEWEST, ..State::default() }, 0);
        scheduler.reconcile(&old);
        let tasks = |it: &Scheduler| Vec::from_iter(it.running.values().map(|it| it.task.id()));
        let (before, mut new) = (tasks(&scheduler), put(old, 4));
        let (since_ms, reason) = (new.time_ms, String::new());
        let vote = gslb_state::Vote {
            up: true,
            since_ms,
            reason,
            is_confirmed: false,
            is_old: false,
            degraded: None,
        };
        let votes = &mut Arc::make_mut(&mut new.health).votes;
        votes.entry("e0".parse().unwrap()).or_default().insert(1, vote);
        scheduler.reconcile(&new);
        let kept = tasks(&scheduler).into_iter().map(|task| before.contains(&task));
        assert_eq!(Vec::from_iter(kept), [false, false, true, true], "e0, e1, moved, n");
    }
}
