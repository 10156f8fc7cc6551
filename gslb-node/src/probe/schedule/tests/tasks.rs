//! Tests of the tasks that a state assigns, and of their verdicts.

use super::super::*;
use crate::probe::parse_config;
use gslb_model::Config;
use gslb_state::Health;
use gslb_state::{Generation, ProbePause};
use gslb_test_traffic::TrafficFile;
use parking_lot::Mutex;
use std::net::TcpListener;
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
    let outlets =
        Outlets { board: Arc::clone(board), watcher: Some(watcher), ..Outlets::default() };
    Scheduler::new(1, outlets, Arc::default())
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

fn state(config: Arc<Config>) -> Arc<State> {
    Arc::new(State { config, ..State::default() })
}

/// Loopback ports that are closed and that no other test will bind.
const CLOSED_PORTS: [u16; 2] = [1, 2];

async fn probe_for(scheduler: &mut Scheduler, time: Duration) {
    tokio::time::timeout(time, scheduler.probe()).await.unwrap_err();
}

async fn wait_for_verdicts(scheduler: &mut Scheduler, want: &[(&str, bool)]) {
    let board = Arc::clone(&scheduler.outlets.board);
    let mut changes = board.watch();
    loop {
        let all = board.all();
        let now: Vec<(&str, bool)> = all.iter().map(|(id, h)| (id.as_str(), h.up)).collect();
        if now == want {
            return;
        }
        tokio::select! {
            changed = changes.changed() => changed.unwrap(),
            () = scheduler.probe() => {}
        }
    }
}

/// Builds a configuration with the monitors in `text`, and a pool of one endpoint that uses monitor `m`.
fn monitored(text: &str) -> Arc<Config> {
    let mut file = TrafficFile::extending(text);
    file.region("eu");
    file.pool("web").monitor("m");
    file.endpoint("a", "eu").address("127.0.0.1");
    parse_config(&file.finish())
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

#[tokio::test(start_paused = true)]
async fn paused_probes_keep_last_verdict() {
    let (board, (probes, watcher)) = (Arc::new(Board::default()), counted());
    let mut scheduler = scheduler(&board, watcher);
    let mut state = state(config(&[("a", CLOSED_PORTS[0])], "100ms"));
    scheduler.reconcile(&state);
    wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
    let pause = ProbePause {
        owner: String::new(),
        reason: String::new(),
        ends_ms: 1,
        changed: Default::default(),
        is_protected: false,
    };
    Arc::make_mut(&mut state).probe_pauses = Arc::new([("eu".parse().unwrap(), pause)].into());
    scheduler.reconcile(&state);

    let so_far = probes.load(Ordering::Relaxed);
    probe_for(&mut scheduler, Duration::from_secs(3_600)).await;
    assert_eq!(probes.load(Ordering::Relaxed), so_far);
    assert!(!board.all()["a"].up);
    Arc::make_mut(&mut state).probe_pauses = Arc::default();
    scheduler.reconcile(&state);
    probe_for(&mut scheduler, Duration::from_secs(1)).await;
    assert!(probes.load(Ordering::Relaxed) > so_far);
}

#[tokio::test(start_paused = true)]
async fn push_endpoint_is_up_until_heartbeats_stop() {
    let text = "[[monitors]]\nid = \"m\"\nkind = \"push\"\ninterval = \"10s\"\nfall = 3\n\
                    cooldown = \"0ms\"\n";
    let board = Arc::new(Board::default());
    let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
    scheduler.reconcile(&state(monitored(text)));
    let heartbeats = Arc::clone(&scheduler.outlets.heartbeats);
    let endpoint: EndpointId = "a".parse().unwrap();
    // An endpoint that has never sent a heartbeat gets no verdict, however much time passes.
    probe_for(&mut scheduler, Duration::from_secs(3_600)).await;
    assert!(board.all().is_empty());
    while !heartbeats.beat(&endpoint) {
        tokio::task::yield_now().await;
    }
    wait_for_verdicts(&mut scheduler, &[("a", true)]).await;
    let start = Instant::now();
    wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
    assert_eq!(start.elapsed(), Duration::from_secs(30));
    assert_eq!(board.all()["a"].reason, "no heartbeat within 10s");
    // The endpoint needs `rise` heartbeats to come back up.
    heartbeats.beat(&endpoint);
    probe_for(&mut scheduler, Duration::from_secs(1)).await;
    assert!(!board.all()["a"].up);
    heartbeats.beat(&endpoint);
    wait_for_verdicts(&mut scheduler, &[("a", true)]).await;
    assert!(!heartbeats.beat(&"other".parse().unwrap()), "no push monitor waits for this endpoint");
}

#[tokio::test(start_paused = true)]
async fn known_push_endpoint_fails_without_first_heartbeat() {
    let text = "[[monitors]]\nid = \"m\"\nkind = \"push\"\ninterval = \"10s\"\nfall = 3\n";
    let board = Arc::new(Board::default());
    let mut scheduler = scheduler(&board, Arc::new(|_, _, _| {}));
    let mut known = state(monitored(text));
    let up = Health::new(true, 1);
    Arc::make_mut(&mut Arc::make_mut(&mut known).health).agreed.insert("a".parse().unwrap(), up);
    let start = Instant::now();
    scheduler.reconcile(&known);
    wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
    assert_eq!(start.elapsed(), Duration::from_secs(30));
}

/// Returns a state in which each of the lowest five bits of `switches` changes one object.
fn variant(switches: u8) -> Arc<State> {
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

mod live {
    use super::*;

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
        wait_for_verdicts(&mut scheduler, &[("a", false), ("b", false)]).await;
        assert!(seen.load(Ordering::Relaxed) >= 2);
        // Changing the probe interval keeps the verdict of endpoint `a`. Removing endpoint `b` drops its verdict.
        scheduler.reconcile(&state(config(&[("a", gone), ("slow", slow_port)], "200ms")));
        assert_eq!(board.all().len(), 1);
        let before = *board.watch().borrow();
        // A changed port makes a new target, which starts without a verdict.
        scheduler.reconcile(&state(config(&[("a", CLOSED_PORTS[1])], "100ms")));
        assert!(board.all().is_empty());
        wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
        assert_eq!(*board.watch().borrow(), before + 2, "another rule and one verdict");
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
        wait_for_verdicts(&mut scheduler, &[("a", true)]).await;
        scheduler.reconcile(&state(monitored(&text.replace("any", "all"))));
        wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
        assert!(board.all()["a"].reason.starts_with("check b fails: "), "{:?}", board.all());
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
        wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
        tokio::time::timeout(
            Duration::from_secs(30),
            wait_for_verdicts(&mut scheduler, &[("a", true)]),
        )
        .await
        .unwrap();
    }

    #[tokio::test]
    async fn dropping_scheduler_stops_probes() {
        let board = Arc::new(Board::default());
        let alive = Arc::new(Mutex::new(()));
        let held = Arc::clone(&alive);
        let watcher: Watcher = Arc::new(move |_, _, _| drop(held.lock()));
        let mut scheduler = scheduler(&board, watcher);
        scheduler.reconcile(&state(config(&[("a", CLOSED_PORTS[0])], "100ms")));
        wait_for_verdicts(&mut scheduler, &[("a", false)]).await;
        drop(scheduler);
        while Arc::strong_count(&alive) > 1 {
            tokio::task::yield_now().await;
        }
    }

    // The test never yields, so no probe is sent.
    #[tokio::test]
    async fn changed_configuration_gives_the_tasks_of_a_new_scheduler() {
        let describe = |scheduler: &Scheduler| {
            let board = &scheduler.outlets.board;
            for id in ["e0", "e1", "moved", "n", "new"] {
                board.set(&id.parse().unwrap(), &"m".parse().unwrap(), true, "");
            }
            let targets =
                scheduler.tasks.keys().map(|id| scheduler.task(id).unwrap().target.clone());
            (Vec::from_iter(targets), scheduler.checks.len(), scheduler.numbers.len(), board.all())
        };
        let start = |state: &Arc<State>| {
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
            let put = gslb_state::command::PutConfig::new(Arc::clone(&variant(switches).config));
            state.dry_run(gslb_state::Command::PutConfig(put)).unwrap()
        };
        let old = put(State { generation: Generation::NEWEST, ..State::default() }, 0);
        scheduler.reconcile(&Arc::new(old.clone()));
        let tasks = |it: &Scheduler| Vec::from_iter(it.tasks.values().copied());
        let (before, mut new) = (tasks(&scheduler), put(old, 4));
        let (since_ms, reason) = (new.time_ms, String::new());
        let vote = gslb_state::Vote {
            up: true,
            since_ms,
            reason,
            is_confirmed: false,
            is_old: false,
            degraded: None,
            has_reply: false,
        };
        let votes = &mut Arc::make_mut(&mut new.health).votes;
        votes.insert("e0".parse().unwrap(), [(1, vote)].into_iter().collect());
        scheduler.reconcile(&Arc::new(new));
        let kept = tasks(&scheduler).into_iter().map(|task| before.contains(&task));
        assert_eq!(Vec::from_iter(kept), [false, false, true, true], "e0, e1, moved, n");
    }
}
