//! Runs the fault injection test once: starts the cluster, executes the plan, waits for recovery, and reports the
//! result.

use crate::board::Board;
use crate::options::Options;
use crate::plan::{Action, FaultKind, Plan};
use crate::stage::{NODES, Stage};
use crate::turns::Transitions;
use crate::{acts, faults, judge, load, node_faults, watch, watchdog};
use gslb_tests::cluster::Cluster;

/// Events that must occur in every run, however short.
const REQUIRED_EVENTS: [&str; 9] = [
    "query",
    "health changed to up",
    "health changed to down",
    "answers checked against health",
    "two nodes compared at one revision",
    "answer during a drain",
    "fault that had to be noticed",
    "leader killed",
    "node killed",
];

/// Number of final lines of each node's log that are printed after a violation.
const LOG_LINES_SHOWN: usize = 30;

pub(crate) fn run(plan: &Plan, options: &Options) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("threads can be started");
    let _runtime_guard = runtime.enter();
    let (mut cluster, stage) = Stage::start(runtime.handle());
    let board = Board::new(options.trace);
    (0..NODES).for_each(|node| board.set_live(node, true));
    let mut turns = Transitions::default();
    std::thread::scope(|scope| {
        let (stage, board) = (&stage, &board);
        let judging = &mut turns;
        for node in 0..NODES {
            let (seed, rate) = (options.seed, options.rate);
            scope.spawn(move || abort_on_panic(board, || watch::run(stage, board, node)));
            scope.spawn(move || {
                abort_on_panic(board, || load::run(stage, board, node, (seed, rate)))
            });
        }
        scope.spawn(move || abort_on_panic(board, || judge::run(stage, board, judging)));
        let length_ms = u64::try_from(options.duration().as_millis()).unwrap_or(u64::MAX);
        scope.spawn(move || abort_on_panic(board, || watchdog::run(board, length_ms)));
        let faults = scope.spawn(move || abort_on_panic(board, || faults::run(stage, board, plan)));
        let acts = scope.spawn(move || abort_on_panic(board, || acts::run(stage, board, plan)));
        abort_on_panic(board, || {
            node_faults::run(&mut cluster, stage, board, plan);
            let _ = (faults.join(), acts.join());
            // All faults are reverted now, so every endpoint must recover while the queries continue.
            if board.violations().is_none() {
                stage.wait_until_healthy();
            }
        });
        board.end();
    });
    if board.violations().is_none() {
        turns.poll(&stage, &board, 0);
        turns.finish(&board);
    }
    let counts = format!("{}", board.tally);
    let missing = board.tally.missing(&required_events(plan));
    match board.violations() {
        Some(reason) => Err(format!("{}\n{counts}\n{reason}", last_lines(&cluster))),
        None if !missing.is_empty() => {
            Err(format!("{counts}\nnever happened: {}", missing.join(", ")))
        }
        None => Ok(counts),
    }
}

/// Runs `work`. If it panics, reports a violation and ends the test.
fn abort_on_panic<T>(board: &Board, work: impl FnOnce() -> T) -> T {
    struct Guard<'a>(&'a Board);
    impl Drop for Guard<'_> {
        fn drop(&mut self) {
            if std::thread::panicking() {
                self.0.report_violation("a thread of the trial panicked".to_owned());
            }
        }
    }
    let _guard = Guard(board);
    work()
}

fn required_events(plan: &Plan) -> Vec<&'static str> {
    let mut wanted = REQUIRED_EVENTS.to_vec();
    if plan.faults.iter().any(|fault| fault.everywhere) {
        wanted.push("sample while the brake was active");
    }
    // If the plan has many drills, at least one answer must have been checked during a drill. Do not require this with
    // few drills, because an aborted drill may end before any query is sent.
    let drills = plan.acts.iter().filter(|act| matches!(act.event, Action::Drill(_))).count();
    if drills > 4 {
        wanted.push("answer during a drill");
    }
    for fault in &plan.faults {
        if fault.kind == FaultKind::Expired {
            wanted.push(if fault.seen_by.is_some() {
                "endpoint with an expired certificate for one node only"
            } else {
                "endpoint with an expired certificate for all"
            });
        }
    }
    wanted
}

fn last_lines(cluster: &Cluster) -> String {
    let mut text = String::new();
    for node in &cluster.nodes {
        let log = node.log();
        let lines: Vec<&str> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
        text.push_str(&format!("----- {} (end of its log)\n{}\n", node.name, last.join("\n")));
    }
    text
}
