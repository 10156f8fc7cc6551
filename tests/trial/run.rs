//! Runs one trial: starts the cluster, executes the plan, waits for recovery, and reports the result.

use crate::board::Board;
use crate::options::Options;
use crate::plan::{Act, Kind, Plan};
use crate::stage::{NODES, Stage};
use crate::turns::Turns;
use crate::{acts, faults, judge, load, node_faults, watch, watchdog};
use gslb_tests::cluster::Cluster;

/// Events that must occur in every run, however short.
const ALWAYS: [&str; 9] = [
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
const LINES: usize = 30;

pub(crate) fn run(plan: &Plan, options: &Options) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("threads can be started");
    let _inside = runtime.enter();
    let (mut cluster, stage) = Stage::set(runtime.handle());
    let board = Board::new(options.trace);
    (0..NODES).for_each(|node| board.set_live(node, true));
    let mut turns = Turns::default();
    std::thread::scope(|scope| {
        let (stage, board) = (&stage, &board);
        let judging = &mut turns;
        for node in 0..NODES {
            let (seed, rate) = (options.seed, options.rate);
            scope.spawn(move || ends_with(board, || watch::run(stage, board, node)));
            scope.spawn(move || ends_with(board, || load::run(stage, board, node, (seed, rate))));
        }
        scope.spawn(move || ends_with(board, || judge::run(stage, board, judging)));
        let length_ms = u64::try_from(options.length().as_millis()).unwrap_or(u64::MAX);
        scope.spawn(move || ends_with(board, || watchdog::run(board, length_ms)));
        let faults = scope.spawn(move || ends_with(board, || faults::run(stage, board, plan)));
        let acts = scope.spawn(move || ends_with(board, || acts::run(stage, board, plan)));
        ends_with(board, || {
            node_faults::run(&mut cluster, stage, board, plan);
            let _ = (faults.join(), acts.join());
            // All faults are reverted now, so every endpoint must recover while the queries continue.
            if board.broken().is_none() {
                stage.wait_until_well();
            }
        });
        board.end();
    });
    if board.broken().is_none() {
        turns.look(&stage, &board, 0);
        turns.finish(&board);
    }
    let told = format!("{}", board.tally);
    let missing = board.tally.missing(&wanted(plan));
    match board.broken() {
        Some(why) => Err(format!("{}\n{told}\n{why}", last_lines(&cluster))),
        None if !missing.is_empty() => {
            Err(format!("{told}\nnever happened: {}", missing.join(", ")))
        }
        None => Ok(told),
    }
}

/// Runs `work`, and ends the trial with a violation if it panics.
fn ends_with<T>(board: &Board, work: impl FnOnce() -> T) -> T {
    struct Guard<'a>(&'a Board);
    impl Drop for Guard<'_> {
        fn drop(&mut self) {
            if std::thread::panicking() {
                self.0.breaks("a thread of the trial panicked".to_owned());
            }
        }
    }
    let _guard = Guard(board);
    work()
}

fn wanted(plan: &Plan) -> Vec<&'static str> {
    let mut wanted = ALWAYS.to_vec();
    if plan.faults.iter().any(|fault| fault.everywhere) {
        wanted.push("sample while the brake was active");
    }
    // An aborted drill may be too short for any query to fall into it, so require this event only if there are many
    // drills.
    let drills = plan.acts.iter().filter(|act| matches!(act.what, Act::Drill(_))).count();
    if drills > 4 {
        wanted.push("answer during a drill");
    }
    for fault in &plan.faults {
        if fault.kind == Kind::Expired {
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
        let last = &lines[lines.len().saturating_sub(LINES)..];
        text.push_str(&format!("----- {} (end of its log)\n{}\n", node.name, last.join("\n")));
    }
    text
}
