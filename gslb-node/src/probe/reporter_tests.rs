//! Tests of the reporter against a mock cluster that applies its reports, with paused time.

use super::board::Board;
use super::failure::Evidence;
use super::references::References;
use super::reporter::{BATCH, Hears, Reporter, Sink};
use super::target::{declared, rules};
use gslb_model::{EndpointId, MonitorId};
use gslb_state::command::{ExpireProbingNode, PutConfig, SetGeneration, SetSite};
use gslb_state::{Command, Envelope, Generation, NodeRecord, Reply, Report, State};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const DOCUMENT: &str = r#"
[[regions]]
id = "eu"
[[monitors]]
id = "m"
kind = "tcp"
port = 80
[[pools]]
id = "web"
monitor = "m"
endpoints = [
  { id = "a", region = "eu", address = "192.0.2.1" },
  { id = "b", region = "eu", address = "192.0.2.2" },
  { id = "c", region = "eu", address = "192.0.2.3" },
]
"#;

/// A mock cluster that records every report and applies it, except for the next `refuse` reports, which it rejects.
struct Agreed {
    state: watch::Sender<Arc<State>>,
    reports: Mutex<Vec<(Instant, Report)>>,
    refuse: Mutex<u32>,
}

impl Agreed {
    fn new() -> Arc<Self> {
        let (state, reports, refuse) = Default::default();
        let agreed = Arc::new(Self { state, reports, refuse });
        agreed.add_node("");
        agreed.change(Command::PutConfig(PutConfig::new(declared(DOCUMENT))));
        agreed
    }

    fn add_node(&self, site: &str) {
        let name = format!("n{}", self.state.borrow().nodes.len());
        self.change(Command::AddNode(NodeRecord { name, raft: "r".into(), api: "a".into() }));
        let node = self.state.borrow().last_node_id;
        self.change(Command::SetSite(SetSite { node, site: site.to_owned() }));
    }

    fn change(&self, command: Command) -> Reply {
        let mut state = State::clone(&self.state.borrow());
        let reply = apply(&mut state, self.state.borrow().index + 1, command);
        self.state.send_replace(Arc::new(state));
        reply
    }

    fn sink(self: &Arc<Self>) -> Sink {
        let agreed = Arc::clone(self);
        Arc::new(move |_, command| {
            let agreed = Arc::clone(&agreed);
            Box::pin(async move {
                if let Command::ReportHealth(report) = &command {
                    agreed.reports.lock().unwrap().push((Instant::now(), report.clone()));
                }
                let mut refuse = agreed.refuse.lock().unwrap();
                if *refuse > 0 {
                    *refuse -= 1;
                    return Err("no quorum".to_owned());
                }
                match agreed.change(command) {
                    Reply::Done { revision, .. } => Ok(revision),
                    Reply::Refused { message, .. } => Err(message),
                }
            })
        })
    }

    async fn vote_is(&self, endpoint: &str, up: bool) {
        let vote = |state: &Arc<State>| {
            let votes = state.health.votes.get(endpoint)?;
            votes.get(&1).map(|vote| vote.up)
        };
        self.state.subscribe().wait_for(|state| vote(state) == Some(up)).await.unwrap();
    }

    fn reported(&self) -> Vec<Vec<String>> {
        let reports = self.reports.lock().unwrap();
        let names = |r: &Report| r.changes.iter().map(|(id, _, _)| id.to_string()).collect();
        reports.iter().map(|(_, report)| names(report)).collect()
    }
}

fn apply(state: &mut State, index: u64, command: Command) -> Reply {
    let (client, actor, proposal) = (index.into(), "test".to_owned(), command.into());
    let envelope = Envelope { client, seq: 1, actor, caller: None, stamp_ms: index, proposal };
    state.apply(index, &envelope)
}

/// Returns a reference check whose result follows the `are_reached` flag.
fn references(are_reached: &Arc<AtomicBool>) -> References {
    let asked = Arc::clone(are_reached);
    Arc::new(move || {
        let are_reached = asked.load(Ordering::SeqCst);
        Box::pin(async move { Some(are_reached) })
    })
}

fn m() -> MonitorId {
    "m".parse().unwrap()
}

fn start(agreed: &Arc<Agreed>) -> Arc<Board> {
    start_with(agreed, references(&Arc::new(AtomicBool::new(true))))
}

fn start_with(agreed: &Arc<Agreed>, references: References) -> Arc<Board> {
    start_hearing(agreed, references, false)
}

/// Starts a reporter. `hears` sets whether all other nodes respond to it, or none.
fn start_hearing(agreed: &Arc<Agreed>, references: References, hears: bool) -> Arc<Board> {
    let hears: Hears = Arc::new(move |_| Box::pin(async move { hears }));
    let board = Arc::new(Board::default());
    board.follow(rules(&agreed.state.borrow().config, &|_, _| true));
    let states = agreed.state.subscribe();
    let sink = agreed.sink();
    tokio::spawn(Reporter::new(1, 77, Arc::clone(&board), states, sink, references, hears).run());
    board
}

fn id(text: &str) -> EndpointId {
    text.parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_first_edge_goes_at_once_and_later_ones_together() {
    let agreed = Agreed::new();
    let board = start(&agreed);
    let begin = Instant::now();
    board.set(&id("a"), &m(), true, "ok");
    agreed.vote_is("a", true).await;
    assert_eq!(Instant::now(), begin);
    board.set(&id("b"), &m(), false, "HTTP 503");
    board.set(&id("c"), &m(), true, "ok");
    agreed.vote_is("c", true).await;
    assert!(Instant::now() - begin <= BATCH + Duration::from_millis(1));
    assert_eq!(agreed.reported(), [vec!["a"], vec!["b", "c"]]);
    let reports = agreed.reports.lock().unwrap();
    assert!(reports.iter().all(|(_, r)| r.node == 1 && r.incarnation == 77));
    assert_eq!(reports.iter().map(|(_, r)| r.seq).collect::<Vec<_>>(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn an_unaccepted_report_is_sent_again_with_all_that_changed_meanwhile() {
    let agreed = Agreed::new();
    *agreed.refuse.lock().unwrap() = 2;
    let board = start(&agreed);
    board.set(&id("a"), &m(), false, "refused");
    while agreed.reports.lock().unwrap().is_empty() {
        tokio::task::yield_now().await;
    }
    board.set(&id("b"), &m(), true, "ok");
    agreed.vote_is("b", true).await;
    assert_eq!(agreed.reported(), [vec!["a"], vec!["a", "b"], vec!["a", "b"]]);
}

#[tokio::test(start_paused = true)]
async fn a_probing_node_that_was_taken_for_silent_reports_all_again() {
    let agreed = Agreed::new();
    let board = start(&agreed);
    board.set(&id("a"), &m(), false, "refused");
    board.set(&id("b"), &m(), true, "ok");
    agreed.vote_is("b", true).await;
    let seq = agreed.state.borrow().health.probing_nodes[&1].seq;
    agreed.change(Command::ExpireProbingNode(ExpireProbingNode { node: 1, incarnation: 77, seq }));
    assert!(!agreed.state.borrow().health.probing_nodes[&1].live);
    let live = |state: &Arc<State>| state.health.probing_nodes[&1].live;
    agreed.state.subscribe().wait_for(live).await.unwrap();
    assert_eq!(agreed.reported().last().unwrap(), &["a", "b"]);
    agreed.vote_is("a", false).await;
}

#[tokio::test(start_paused = true)]
async fn a_probing_node_that_reaches_no_reference_takes_its_votes_back_and_begins_anew() {
    let agreed = Agreed::new();
    let is_well = Arc::new(AtomicBool::new(false));
    agreed.add_node("");
    let report = Report { node: 2, incarnation: 1, seq: 1, changes: Vec::new() };
    agreed.change(Command::ReportHealth(report));
    let board = start_with(&agreed, references(&is_well));
    // Play the scheduler's part: discard the verdicts when the board requests a reset.
    let (probes, mut renewals) = (Arc::clone(&board), board.renewals());
    tokio::spawn(async move {
        let wanted = renewals.wait_for(|renewals| renewals.wanted == 1).await.unwrap().wanted;
        ["a", "b"].iter().for_each(|endpoint| probes.forget(&id(endpoint), &m()));
        probes.renewed(wanted);
    });
    board.set(&id("a"), &m(), true, "ok");
    agreed.vote_is("a", true).await;
    board.set(&id("b"), &m(), false, "no route to host");
    let silent = |state: &Arc<State>| !state.health.probing_nodes[&1].live;
    agreed.state.subscribe().wait_for(silent).await.unwrap();
    assert!(agreed.state.borrow().health.votes.values().all(|votes| votes.is_empty()));
    is_well.store(true, Ordering::SeqCst);
    board.renewals().wait_for(|renewals| renewals.done == 1).await.unwrap();
    board.set(&id("c"), &m(), false, "refused");
    agreed.vote_is("c", false).await;
    assert_eq!(agreed.reported(), [vec!["a"], vec!["c"]], "verdicts from the time of abstention are discarded");
}

#[tokio::test(start_paused = true)]
async fn the_last_probing_node_abstains_only_if_its_site_is_cut_off() {
    for (sites, hears, votes) in [
        (&[][..], false, true),
        // The references themselves have failed. The nodes at other sites abstain, so this node must keep reporting.
        (&["waw", "sin"], false, true),
        // If this node's site has most of the nodes, the site counts as cut off unless the other nodes respond.
        (&["", "sin"], true, true),
        (&["", "sin"], false, false),
    ] {
        let agreed = Agreed::new();
        sites.iter().for_each(|site| agreed.add_node(site));
        let board = start_hearing(&agreed, references(&Arc::default()), hears);
        board.set(&id("a"), &m(), false, "refused");
        let voted = timeout(Duration::from_secs(60), agreed.vote_is("a", false)).await;
        assert_eq!(voted.is_ok(), votes, "{sites:?}, hears others: {hears}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_start_whose_clock_is_behind_that_of_the_one_before_is_heard() {
    let agreed = Agreed::new();
    let earlier = vec![(id("a"), true, "ok".to_owned())];
    let report = Report { node: 1, incarnation: 9_000, seq: 40, changes: earlier };
    agreed.change(Command::ReportHealth(report));
    let board = start(&agreed);
    board.set(&id("a"), &m(), false, "refused");
    timeout(Duration::from_secs(60), agreed.vote_is("a", false)).await.unwrap();
    assert_eq!(agreed.state.borrow().health.probing_nodes[&1].incarnation, 9_001);
}

#[tokio::test(start_paused = true)]
async fn where_some_nodes_probe_only_one_says_that_it_is_there() {
    let agreed = Agreed::new();
    let text = DOCUMENT.replace("port = 80", "port = 80\nvantages = 1");
    agreed.change(Command::PutConfig(PutConfig::new(declared(&text))));
    let _board = start(&agreed);
    let live = |state: &Arc<State>| state.health.probing_nodes.get(&1).is_some_and(|v| v.live);
    let mut states = agreed.state.subscribe();
    timeout(Duration::from_secs(60), states.wait_for(live)).await.unwrap().unwrap();
    assert_eq!(agreed.reported(), [Vec::<String>::new()]);
    let seq = agreed.state.borrow().health.probing_nodes[&1].seq;
    agreed.change(Command::ExpireProbingNode(ExpireProbingNode { node: 1, incarnation: 77, seq }));
    agreed.state.subscribe().wait_for(live).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn where_the_brake_holds_later_failures_confirm_what_is_down() {
    let agreed = Agreed::new();
    agreed.change(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    let text = DOCUMENT.replace("\"b\", region = \"eu\"", "\"b\", region = \"us\"");
    let config = declared(&(text + "[[regions]]\nid = \"us\"\n"));
    agreed.change(Command::PutConfig(PutConfig::new(config)));
    let reached = Arc::new(AtomicBool::new(false));
    let board = start_with(&agreed, references(&reached));
    for up in [true, false] {
        for endpoint in ["a", "b", "c"] {
            board.set(&id(endpoint), &m(), up, "HTTP 403");
            agreed.vote_is(endpoint, up).await;
        }
    }
    assert!(agreed.state.borrow().brakes.since(&"web".parse().unwrap()).is_some());
    let confirmed = |state: &Arc<State>| -> Vec<String> {
        let votes = state.health.votes.iter();
        votes.filter(|(_, votes)| votes[&1].is_confirmed).map(|(id, _)| id.to_string()).collect()
    };
    let mut states = agreed.state.subscribe();
    board.confirm_failure(&id("a"), &m(), Evidence::Refusal);
    states.wait_for(|state| confirmed(state) == ["a"]).await.unwrap();
    // A timeout only confirms a failure if the node's own network works.
    board.confirm_failure(&id("b"), &m(), Evidence::Silence);
    let hour = Duration::from_secs(3_600);
    assert!(timeout(hour, states.wait_for(|state| confirmed(state).len() > 1)).await.is_err());
    reached.store(true, Ordering::SeqCst);
    states.wait_for(|state| confirmed(state) == ["a", "b"]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn nothing_is_sent_while_verdicts_and_votes_agree() {
    let agreed = Agreed::new();
    let board = start(&agreed);
    board.set(&id("a"), &m(), true, "ok");
    agreed.vote_is("a", true).await;
    board.set(&id("a"), &m(), true, "ok again");
    board.set(&id("unknown"), &m(), true, "no longer declared");
    agreed.change(Command::PassTime(gslb_state::command::PassTime {}));
    board.set(&id("b"), &m(), true, "ok");
    agreed.vote_is("b", true).await;
    assert_eq!(agreed.reported(), [vec!["a"], vec!["b"]]);
}
