//! Tests of rates and detection times. Each pool has an endpoint in `fra`, which can fail, and one in `iad`.

use super::super::assignment::IMMEDIATE_MAX;
use super::super::workload::{measure_stalls, note_within};
use super::super::*;
use crate::probe::board::OwnVerdict;
use crate::probe::failure::Evidence;
use crate::probe::{Failure, Passed, parse_config};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Degradation, Degraded, DownCause, Generation, Health, NodeRecord};
use gslb_test_traffic::TrafficFile;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::timeout;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fra {
    Healthy,
    Refusing,
    Silent,
    /// The node reaches neither region.
    Blind,
    Slow,
    /// Limits requests to a spacing in ms and a burst size, like NGINX's `limit_req` with `nodelay`.
    Limited(u64, u32),
    /// Fails every fourth request.
    Flaky,
    RejectingTls,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Layout {
    OwnAddresses,
    ManualFailback,
    OneAddress,
    /// The checks have one address per site, but differ in their port.
    OwnPorts,
}

fn state(nodes: u64, pools: usize, layout: Layout, (kind, settings): (&str, &str)) -> State {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.zone("g.example")
        .records("@ 60 SOA ns.example. host 1 3600 600 86400 60\n@ 60 NS ns.example.");
    file.monitor("m", kind).raw(settings);
    file.policy("p");
    let filter = file.filter("failover").strings("order", ["fra", "iad"]);
    filter.raw(if layout == Layout::ManualFailback { "resume = 'manual'" } else { "" });
    for n in 0..pools {
        file.name(format!("n{n}.g.example"), format!("p{n}")).policy("p");
        file.pool(format!("p{n}")).monitor("m");
        let host = if matches!(layout, Layout::OneAddress | Layout::OwnPorts) { 0 } else { n };
        for (site, network) in [("fra", 10), ("iad", 11)] {
            let address = format!("127.{network}.{}.{}", host / 250, 1 + host % 250);
            let endpoint = file.endpoint(format!("{site}{n}"), site).address(&address);
            if layout == Layout::OwnPorts {
                endpoint.probe(format!("{address}:{}", n + 1));
            }
        }
    }
    let record =
        |id| NodeRecord { name: format!("n{id}"), raft: String::new(), api: String::new() };
    let nodes = Arc::new((1..=nodes).map(|id| (id, record(id))).collect());
    let empty = State { generation: Generation::NEWEST, nodes, ..State::default() };
    empty.dry_run(Command::PutConfig(PutConfig::new(parse_config(&file.finish())))).unwrap()
}

const HTTP: (&str, &str) = ("http", "max_response_time = '800ms'");

struct Lab {
    states: watch::Sender<Arc<State>>,
    nodes: Vec<Outlets>,
    fra: watch::Sender<Fra>,
    /// The starts of the probes of `fra`.
    probes: Arc<Mutex<Vec<Instant>>>,
}

async fn pass(ms: u64) {
    timeout(Duration::from_millis(ms), std::future::pending::<()>()).await.unwrap_err();
}

impl Lab {
    fn start(state: State, sockets_max: usize) -> Self {
        let nodes = Vec::from_iter(state.nodes.keys().map(|_| Outlets::default()));
        let (states, fra) = (watch::Sender::new(Arc::new(state)), watch::Sender::new(Fra::Healthy));
        let lab = Self { states, nodes, fra, probes: Arc::default() };
        let (fra, probes) = (lab.fra.subscribe(), Arc::clone(&lab.probes));
        let (free_at, requests) = (Mutex::new(Instant::now()), Mutex::new(0..));
        let checker: Checker = Arc::new(move |target| {
            let is_fra = target.endpoint.as_str().starts_with("fra");
            probes.lock().extend(is_fra.then(Instant::now));
            let mode =
                if is_fra || *fra.borrow() == Fra::Blind { *fra.borrow() } else { Fra::Healthy };
            let is_admitted = match mode {
                Fra::Limited(ms, burst) => {
                    let (mut free_at, gap, now) =
                        (free_at.lock(), Duration::from_millis(ms), Instant::now());
                    (*free_at <= now + gap * burst)
                        .then(|| *free_at = now.max(*free_at) + gap)
                        .is_some()
                }
                Fra::Flaky => requests.lock().next().unwrap() % 4 != 0,
                _ => false,
            };
            Box::pin(async move {
                match mode {
                    _ if is_admitted => {}
                    Fra::Healthy => {}
                    Fra::RejectingTls => {
                        return Err(Failure { reason: String::new(), evidence: Evidence::Unable });
                    }
                    Fra::Refusing | Fra::Limited(..) | Fra::Flaky => {
                        return Err(Failure::status(503, String::new()));
                    }
                    Fra::Silent | Fra::Blind => std::future::pending().await,
                    Fra::Slow => pass(900).await,
                }
                Ok(Passed::with_reason(""))
            })
        });
        for (at, outlets) in lab.nodes.iter().enumerate() {
            let scheduler =
                Scheduler::simulated(at as u64 + 1, outlets.clone(), Arc::clone(&checker), 0);
            tokio::spawn(
                Scheduler { queue: Queue::new(sockets_max), ..scheduler }
                    .run(lab.states.subscribe()),
            );
            let mut others = lab.nodes.clone();
            let own = others.remove(at);
            tokio::spawn(async move {
                loop {
                    let hints = own.hints.found.take().await;
                    others.iter().for_each(|it| it.hints.received.add(hints.clone()));
                }
            });
        }
        lab
    }

    async fn settled(state: State, fra: Fra) -> Self {
        let lab = Self::start(state, usize::MAX);
        lab.rates(20).await;
        lab.fra.send_replace(fra);
        lab
    }

    /// Returns the probes of `fra` in each of the next seconds.
    async fn rates(&self, seconds: usize) -> Vec<usize> {
        let mut rates = Vec::new();
        for _ in 0..seconds {
            self.probes.lock().clear();
            pass(1_000).await;
            rates.push(self.probes.lock().len());
        }
        rates
    }

    /// Returns the number of endpoints that most nodes find down or degraded.
    fn avoided(&self) -> usize {
        self.count(|it| !it.up || it.degraded.is_some())
    }

    fn count(&self, is_bad: fn(&OwnVerdict) -> bool) -> usize {
        let mut votes = HashMap::<_, usize>::new();
        for (id, it) in self.nodes.iter().flat_map(|it| it.board.all()) {
            *votes.entry(id).or_default() += usize::from(is_bad(&it));
        }
        votes.values().filter(|count| **count * 2 > self.nodes.len()).count()
    }

    /// Returns the mean time until each of `count` endpoints is avoided.
    async fn mean_detection_ms(&self, count: usize) -> usize {
        let mut sum = 0;
        while self.avoided() < count {
            sum += 100 * (count - self.avoided());
            pass(100).await;
        }
        sum / count
    }
}

#[tokio::test(start_paused = true)]
async fn probes_are_even_from_the_start_and_after_a_stall() {
    let lab = Lab::start(state(1, 1_000, Layout::OwnAddresses, HTTP), usize::MAX);
    let rates = lab.rates(30).await;
    assert!(rates.iter().all(|it| (70..=150).contains(it)), "{rates:?}");
    tokio::time::advance(Duration::from_secs(10)).await;
    let rates = lab.rates(10).await;
    assert!(rates.iter().all(|it| *it <= 200), "{rates:?}");
}

#[tokio::test(start_paused = true)]
async fn only_a_few_new_checks_are_probed_at_once() {
    for (pools, is_immediate) in [(IMMEDIATE_MAX / 2, true), (IMMEDIATE_MAX / 2 + 1, false)] {
        let lab = Lab::start(state(1, pools, Layout::OwnAddresses, HTTP), usize::MAX);
        pass(200).await;
        assert_eq!(lab.nodes[0].measures.all().len() == 2 * pools, is_immediate);
    }
}

#[tokio::test(start_paused = true)]
async fn site_with_a_thousand_names_fails_in_time_and_within_the_budget() {
    use Layout::{ManualFailback, OneAddress, OwnAddresses, OwnPorts};
    for (layout, fra, seconds, peak) in [
        (OwnAddresses, Fra::Refusing, 12, 400),
        (OwnAddresses, Fra::Silent, 19, 400),
        (ManualFailback, Fra::Refusing, 12, 400),
        (OneAddress, Fra::Refusing, 12, 1),
        (OwnPorts, Fra::Refusing, 12, 355),
    ] {
        let lab = Lab::settled(state(1, 1_000, layout, HTTP), fra).await;
        let before = *lab.nodes[0].board.watch().borrow();
        let rates = lab.rates(seconds).await;
        assert!(
            lab.avoided() == 1_000 && rates.iter().all(|it| *it <= peak),
            "{layout:?} {fra:?}: {rates:?}"
        );
        assert!(
            *lab.nodes[0].board.watch().borrow() - before <= 60,
            "verdicts are published in batches"
        );
        let rates = lab.rates(5).await;
        assert!(rates.iter().all(|it| *it <= 230), "{layout:?} {fra:?}: extra probes: {rates:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn equal_checks_keep_their_own_pauses() {
    let mut state = state(1, 2, Layout::OneAddress, HTTP);
    let pool = Arc::make_mut(&mut state.config).pools.get_mut("p1").unwrap();
    Arc::make_mut(pool).endpoints[0].region = "iad".parse().unwrap();
    let lab = Lab::settled(state, Fra::Refusing).await;
    let pause = gslb_state::ProbePause {
        owner: String::new(),
        reason: String::new(),
        ends_ms: 1,
        changed: Default::default(),
        is_protected: false,
    };
    lab.states.send_modify(|it| {
        Arc::make_mut(it).probe_pauses = Arc::new([("iad".parse().unwrap(), pause)].into())
    });
    pass(12_000).await;
    assert_eq!(["fra0", "fra1"].map(|id| lab.nodes[0].board.all()[id].up), [false, true]);
}

#[tokio::test(start_paused = true)]
async fn statistics_pages_get_few_extra_probes() {
    for (kind, expected) in [("http", 28..=31), ("envoy", 5..=8)] {
        let lab = Lab::settled(state(1, 1, Layout::OwnAddresses, (kind, "")), Fra::Refusing).await;
        pass(12_000).await;
        let probes = lab.rates(30).await.iter().sum::<usize>();
        assert!(expected.contains(&probes), "{kind}: {probes}");
    }
}

#[tokio::test(start_paused = true)]
async fn late_probes_are_predicted_and_reported() {
    let state = state(1, 100, Layout::OwnAddresses, HTTP);
    assert!(
        note_within(&state, 1, 1, 20)
            .unwrap()
            .problem
            .contains("21 probes per second, so this node may take 3.2 times")
    );
    assert_eq!(note_within(&state, 1, 1, 65), None);
    assert_eq!(note_within(&self::state(1, 100, Layout::OneAddress, HTTP), 1, 1, 20), None);

    let lab = Lab::start(state, 20);
    let timing = || lab.nodes[0].measures.timing().current();
    pass(20_000).await;
    assert_eq!((timing().delay_ms, timing().detection_ms), (0, 19_000));
    lab.fra.send_replace(Fra::Silent);
    pass(40_000).await;
    assert!(timing().detection_ms > 30_000, "{:?}", timing());
    pass(20_000).await;
    assert_eq!(lab.avoided(), 100);
    lab.fra.send_replace(Fra::Healthy);
    pass(30_000).await;
    assert_eq!(timing().delay_ms, 0);
}

#[tokio::test(start_paused = true)]
async fn restart_keeps_a_degradation_until_enough_probes_pass() {
    for cause in [Degradation::FailedProbes, Degradation::SlowProbes, Degradation::Cooldown] {
        let mut state = state(1, 1, Layout::OwnAddresses, HTTP);
        let health =
            Health { degraded: Some(Degraded { cause, since_ms: 0 }), ..Health::new(true, 0) };
        Arc::make_mut(&mut state.health).agreed.insert("fra0".parse().unwrap(), health);
        let lab = Lab::settled(state, Fra::Healthy).await;
        assert_eq!(lab.nodes[0].board.all()["fra0"].degraded, Some(cause.into()));
        pass(20_000).await;
        assert_eq!(lab.avoided(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn sites_take_turns_and_repeat_bad_probes() {
    for (fra, most_ms) in [(Fra::Refusing, 4_300), (Fra::Slow, 9_000), (Fra::Silent, 14_200)] {
        let lab = Lab::settled(state(3, 50, Layout::OwnAddresses, HTTP), fra).await;
        let mean_ms = lab.mean_detection_ms(50).await;
        assert!(mean_ms <= most_ms, "{fra:?}: {mean_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn outages_of_five_seconds_switch_no_name_with_manual_failback() {
    for (layout, expected) in [(Layout::ManualFailback, 0..=0), (Layout::OwnAddresses, 40..=50)] {
        let lab = Lab::settled(state(3, 50, layout, HTTP), Fra::Healthy).await;
        for _ in 0..2 {
            lab.fra.send_replace(Fra::Refusing);
            pass(5_000).await;
            let avoided = lab.count(|it| !it.up);
            assert!(expected.contains(&avoided), "{layout:?}: {avoided}");
            lab.fra.send_replace(Fra::Healthy);
            pass(45_000).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_timeout_makes_a_suspect_on_all_nodes_until_a_probe_passes() {
    let lab = Lab::settled(state(3, 1, Layout::OwnAddresses, HTTP), Fra::Silent).await;
    let suspects = || Vec::from_iter(lab.nodes.iter().map(|it| it.hints.suspects.borrow().len()));
    while suspects() == [0; 3] {
        pass(100).await;
    }
    pass(10).await;
    assert_eq!(suspects(), [1; 3]);
    lab.fra.send_replace(Fra::Healthy);
    pass(3_100).await;
    assert_eq!((suspects(), lab.avoided()), (vec![0; 3], 0));
}

#[tokio::test(start_paused = true)]
async fn lost_heartbeats_of_an_active_site_wait_for_those_of_the_standby() {
    for standby_beats in [true, false] {
        let lab =
            Lab::settled(state(1, 1, Layout::ManualFailback, ("push", "")), Fra::Healthy).await;
        for (id, is_sent, wait_ms) in
            [("fra0", true, 8_000), ("iad0", true, 9_000), ("iad0", standby_beats, 14_000)]
        {
            assert!(!is_sent || lab.nodes[0].heartbeats.beat(&id.parse().unwrap()));
            pass(wait_ms).await;
        }
        assert_eq!(lab.avoided(), usize::from(standby_beats));
        pass(8_000).await;
        assert_eq!(lab.avoided(), 2 - usize::from(standby_beats));
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_node_reports_its_real_detection_time() {
    let lab = Lab::settled(state(1, 10, Layout::OwnAddresses, ("http", "")), Fra::Healthy).await;
    tokio::spawn(measure_stalls(Arc::clone(&lab.nodes[0].measures)));
    let stall = async || {
        tokio::time::advance(Duration::from_secs(1)).await;
        pass(250).await;
    };
    for _ in 0..20 {
        stall().await;
    }
    let (reported_ms, start) =
        (lab.nodes[0].measures.timing().current().detection_ms, Instant::now());
    lab.fra.send_replace(Fra::Silent);
    while lab.avoided() < 10 {
        stall().await;
    }
    let real_ms = start.elapsed().as_millis() as u64;
    assert!(
        real_ms > 30_000 && real_ms.abs_diff(reported_ms) < 5_000,
        "{real_ms} ms, reported {reported_ms}"
    );
}

#[tokio::test(start_paused = true)]
async fn endpoint_that_passes_at_the_regular_rate_becomes_and_stays_healthy() {
    for (nodes, ms, burst) in [
        (1, 2_500, 5),
        (1, 2_500, 0),
        (1, 8_000, 0),
        (1, 8_000, 20),
        (1, 1_500, 3),
        (1, 2_000, 10),
        (3, 1_000, 5),
        (3, 1_000, 0),
        (3, 2_000, 3),
        (2, 2_500, 0),
        (2, 3_750, 3),
    ] {
        let lab = Lab::settled(state(nodes, 1, Layout::OwnAddresses, HTTP), Fra::Refusing).await;
        pass(30_000).await;
        lab.fra.send_replace(Fra::Limited(ms, burst));
        // The rejected probes count as occasional errors, which end slowly. All nodes share the limit.
        pass(if nodes == 1 { 1_800_000 } else { 3_600_000 }).await;
        for second in 0..900 {
            assert_eq!(lab.avoided(), 0, "{nodes} nodes, {ms} ms, burst {burst}, second {second}");
            pass(1_000).await;
        }
        lab.fra.send_replace(Fra::Refusing);
        assert!(
            lab.mean_detection_ms(1).await <= 12_000,
            "a real failure is still confirmed quickly"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn flaky_endpoint_stays_degraded_until_it_is_repaired() {
    for (seconds, recovery_ms) in [(120, 50_000), (2_400, 300_000)] {
        let lab = Lab::settled(state(1, 1, Layout::OwnAddresses, HTTP), Fra::Flaky).await;
        assert!(lab.mean_detection_ms(1).await <= 31_000);
        for _ in 0..seconds {
            pass(1_000).await;
            assert_eq!(lab.avoided(), 1);
        }
        lab.fra.send_replace(Fra::Healthy);
        pass(recovery_ms).await;
        assert_eq!(lab.avoided(), 0);
        pass(600_000).await;
        lab.fra.send_replace(Fra::Flaky);
        assert!(lab.mean_detection_ms(1).await <= 60_000, "real errors are no rate limit");
    }
}

#[tokio::test(start_paused = true)]
async fn node_abstains_on_rejected_handshakes() {
    let lab = Lab::start(state(1, 1, Layout::OwnAddresses, HTTP), usize::MAX);
    lab.fra.send_replace(Fra::RejectingTls);
    pass(60_000).await;
    assert_eq!(lab.nodes[0].measures.all().values().filter(|it| it.passes_elsewhere).count(), 1);
    assert_eq!(lab.count(|it| it.degraded == Some(Degradation::NoVerdict.into())), 1);
    lab.fra.send_replace(Fra::Healthy);
    pass(10_000).await;
    assert_eq!(lab.avoided(), 0);
}

#[tokio::test(start_paused = true)]
async fn only_silence_of_some_targets_is_a_broken_path() {
    let is_unreachable = |it: &OwnVerdict| it.degraded == Some(DownCause::Unreachable.into());
    for (setting, count) in [("", 20), ("degrade = '20%'", 0)] {
        let mut state = state(1, 20, Layout::OwnAddresses, ("http", setting));
        state.continents = Arc::new([(1, geo::Continent::Asia)].into());
        let lab = Lab::settled(state, Fra::Healthy).await;
        for mode in [Fra::Blind, Fra::Healthy] {
            lab.fra.send_replace(mode);
            for _ in 0..300 {
                pass(100).await;
                assert_eq!(lab.count(is_unreachable), 0, "{mode:?}");
            }
        }
        for (mode, ms, count) in
            [(Fra::Silent, 20_000, count), (Fra::Refusing, 15_000, 0), (Fra::Silent, 35_000, count)]
        {
            lab.fra.send_replace(mode);
            pass(ms).await;
            assert_eq!(
                (lab.count(|it| !it.up), lab.count(is_unreachable)),
                (20, count),
                "{mode:?}"
            );
        }
    }
}
