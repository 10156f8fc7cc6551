//! Tests of the reporter against a mock cluster that applies its reports, with paused time.

use super::board::{Board, OwnVerdict};
use super::failure::Evidence;
use super::references::ReferenceCheck;
use super::reporter::{BATCH, PeerCheck, Reporter, Sink};
use super::target::{parse_config, rules};
use gslb_model::{EndpointId, MonitorId};
use gslb_state::command::{ExpireProbingNode, PutConfig, SetGeneration, SetSite};
use gslb_state::{Command, Envelope, Generation, NodeRecord, Reply, Report, State, Subject, Vote};
use gslb_test_traffic::TrafficFile;
use parking_lot::Mutex;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("eu");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("a", "eu").address("192.0.2.1");
    file.endpoint("b", "eu").address("192.0.2.2");
    file.endpoint("c", "eu").address("192.0.2.3");
    file.finish()
}

/// A mock cluster that records every report and applies it, except for the next `refuse` reports, which it rejects.
struct MockCluster {
    state: watch::Sender<Arc<State>>,
    reports: Mutex<Vec<(Instant, Report)>>,
    refuse: Mutex<u32>,
}

impl MockCluster {
    fn new() -> Arc<Self> {
        let (state, reports, refuse) = Default::default();
        let cluster = Arc::new(Self { state, reports, refuse });
        cluster.change(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
        cluster.add_node("");
        cluster.change(Command::PutConfig(PutConfig::new(parse_config(&traffic_file()))));
        cluster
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
        let cluster = Arc::clone(self);
        Arc::new(move |_, command| {
            let cluster = Arc::clone(&cluster);
            Box::pin(async move {
                if let Command::ReportProbes(probes) = &command {
                    cluster.reports.lock().push((Instant::now(), probes.report.clone()));
                }
                let mut refuse = cluster.refuse.lock();
                if *refuse > 0 {
                    *refuse -= 1;
                    return Err("no quorum".to_owned());
                }
                match cluster.change(command) {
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
        let reports = self.reports.lock();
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
fn references(are_reached: &Arc<AtomicBool>) -> ReferenceCheck {
    let flag = Arc::clone(are_reached);
    Arc::new(move || {
        let are_reached = flag.load(Ordering::SeqCst);
        Box::pin(async move { Some(are_reached) })
    })
}

fn m() -> MonitorId {
    "m".parse().unwrap()
}

fn start(cluster: &Arc<MockCluster>) -> Arc<Board> {
    start_with(cluster, references(&Arc::new(AtomicBool::new(true))))
}

fn start_with(cluster: &Arc<MockCluster>, references: ReferenceCheck) -> Arc<Board> {
    start_hearing(cluster, references, false)
}

/// Starts a reporter. All other nodes respond to it if `hears` is true, and no node responds otherwise.
fn start_hearing(
    cluster: &Arc<MockCluster>,
    references: ReferenceCheck,
    hears: bool,
) -> Arc<Board> {
    let hears: PeerCheck = Arc::new(move |_| Box::pin(async move { hears }));
    let board = Arc::new(Board::default());
    board.set_rules(rules(&cluster.state.borrow().config, &|_, _| true));
    let states = cluster.state.subscribe();
    let sink = cluster.sink();
    tokio::spawn(Reporter::new(1, 77, Arc::clone(&board), states, sink, references, hears).run());
    board
}

fn id(text: &str) -> EndpointId {
    text.parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn first_change_is_immediate_and_later_ones_batched() {
    let cluster = MockCluster::new();
    let board = start(&cluster);
    let begin = Instant::now();
    board.set(&id("a"), &m(), true, "ok");
    cluster.vote_is("a", true).await;
    assert_eq!(Instant::now(), begin);
    board.set(&id("b"), &m(), false, "HTTP 503");
    board.set(&id("c"), &m(), true, "ok");
    cluster.vote_is("c", true).await;
    assert!(Instant::now() - begin <= BATCH + Duration::from_millis(1));
    assert_eq!(cluster.reported(), [vec!["a"], vec!["b", "c"]]);
    let reports = cluster.reports.lock();
    assert!(reports.iter().all(|(_, r)| r.node == 1 && r.incarnation == 77));
    assert_eq!(reports.iter().map(|(_, r)| r.seq).collect::<Vec<_>>(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn rejected_report_is_retried_with_new_changes() {
    let cluster = MockCluster::new();
    *cluster.refuse.lock() = 2;
    let board = start(&cluster);
    board.set(&id("a"), &m(), false, "refused");
    while cluster.reports.lock().is_empty() {
        tokio::task::yield_now().await;
    }
    board.set(&id("b"), &m(), true, "ok");
    cluster.vote_is("b", true).await;
    assert_eq!(cluster.reported(), [vec!["a"], vec!["a", "b"], vec!["a", "b"]]);
}

#[tokio::test(start_paused = true)]
async fn expired_node_resends_all_verdicts() {
    let cluster = MockCluster::new();
    let board = start(&cluster);
    board.set(&id("a"), &m(), false, "refused");
    board.set(&id("b"), &m(), true, "ok");
    cluster.vote_is("b", true).await;
    let seq = cluster.state.borrow().health.probing_nodes[&1].seq;
    cluster.change(Command::ExpireProbingNode(ExpireProbingNode { node: 1, incarnation: 77, seq }));
    assert!(!cluster.state.borrow().health.probing_nodes[&1].live);
    let live = |state: &Arc<State>| state.health.probing_nodes[&1].live;
    cluster.state.subscribe().wait_for(live).await.unwrap();
    assert_eq!(cluster.reported().last().unwrap(), &["a", "b"]);
    cluster.vote_is("a", false).await;
}

#[tokio::test(start_paused = true)]
async fn node_abstains_until_references_return() {
    let cluster = MockCluster::new();
    let is_well = Arc::new(AtomicBool::new(false));
    cluster.add_node("");
    let report = Report { node: 2, incarnation: 1, seq: 1, changes: Vec::new() };
    cluster.change(Command::ReportHealth(report));
    let board = start_with(&cluster, references(&is_well));
    // Play the scheduler's part: discard the verdicts when the board requests a reset.
    let (probes, mut renewals) = (Arc::clone(&board), board.renewals());
    tokio::spawn(async move {
        let wanted = renewals.wait_for(|renewals| renewals.wanted == 1).await.unwrap().wanted;
        ["a", "b"].iter().for_each(|endpoint| probes.forget(id(endpoint), &m()));
        probes.renewed(wanted);
    });
    board.set(&id("a"), &m(), true, "ok");
    cluster.vote_is("a", true).await;
    board.set(&id("b"), &m(), false, "no route to host");
    let silent = |state: &Arc<State>| !state.health.probing_nodes[&1].live;
    cluster.state.subscribe().wait_for(silent).await.unwrap();
    assert!(cluster.state.borrow().health.votes.values().all(|votes| votes.is_empty()));
    is_well.store(true, Ordering::SeqCst);
    board.renewals().wait_for(|renewals| renewals.done == 1).await.unwrap();
    board.set(&id("c"), &m(), false, "refused");
    cluster.vote_is("c", false).await;
    assert_eq!(
        cluster.reported(),
        [vec!["a"], vec!["c"]],
        "verdicts from the time of abstention are discarded"
    );
}

#[tokio::test(start_paused = true)]
async fn last_node_abstains_only_if_site_is_isolated() {
    for (sites, hears, votes) in [
        (&[][..], false, true),
        // The other nodes are at sites `waw` and `sin`, and do not vote. The reference hosts themselves have probably
        // failed, so this node must keep voting.
        (&["waw", "sin"], false, true),
        // This node's site has two of the three nodes. This node keeps voting if the other nodes respond, and abstains
        // if they do not.
        (&["", "sin"], true, true),
        (&["", "sin"], false, false),
    ] {
        let cluster = MockCluster::new();
        sites.iter().for_each(|site| cluster.add_node(site));
        let board = start_hearing(&cluster, references(&Arc::default()), hears);
        board.set(&id("a"), &m(), false, "refused");
        let voted = timeout(Duration::from_secs(60), cluster.vote_is("a", false)).await;
        assert_eq!(voted.is_ok(), votes, "{sites:?}, hears others: {hears}");
    }
}

#[tokio::test(start_paused = true)]
async fn reports_are_accepted_after_clock_moves_back() {
    let cluster = MockCluster::new();
    let earlier = vec![(id("a"), true, "ok".to_owned())];
    let report = Report { node: 1, incarnation: 9_000, seq: 40, changes: earlier };
    cluster.change(Command::ReportHealth(report));
    let board = start(&cluster);
    board.set(&id("a"), &m(), false, "refused");
    timeout(Duration::from_secs(60), cluster.vote_is("a", false)).await.unwrap();
    assert_eq!(cluster.state.borrow().health.probing_nodes[&1].incarnation, 9_001);
}

#[tokio::test(start_paused = true)]
async fn node_registers_when_vantages_are_limited() {
    let cluster = MockCluster::new();
    let text = traffic_file().replace("port = 80", "port = 80\nvantages = 1");
    cluster.change(Command::PutConfig(PutConfig::new(parse_config(&text))));
    let _board = start(&cluster);
    let live = |state: &Arc<State>| state.health.probing_nodes.get(&1).is_some_and(|v| v.live);
    let mut states = cluster.state.subscribe();
    timeout(Duration::from_secs(60), states.wait_for(live)).await.unwrap().unwrap();
    assert_eq!(cluster.reported(), [Vec::<String>::new()]);
    let seq = cluster.state.borrow().health.probing_nodes[&1].seq;
    cluster.change(Command::ExpireProbingNode(ExpireProbingNode { node: 1, incarnation: 77, seq }));
    cluster.state.subscribe().wait_for(live).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn later_failures_are_confirmed_in_frozen_pool() {
    let cluster = MockCluster::new();
    let text = traffic_file().replace("\"b\"\nregion = \"eu\"", "\"b\"\nregion = \"us\"");
    let config = parse_config(&(text + "[[regions]]\nid = \"us\"\n"));
    cluster.change(Command::PutConfig(PutConfig::new(config)));
    let reached = Arc::new(AtomicBool::new(false));
    let board = start_with(&cluster, references(&reached));
    for up in [true, false] {
        for endpoint in ["a", "b", "c"] {
            board.set(&id(endpoint), &m(), up, "HTTP 403");
            cluster.vote_is(endpoint, up).await;
        }
    }
    assert!(cluster.state.borrow().brakes.since(&"web".parse().unwrap()).is_some());
    let confirmed = |state: &Arc<State>| -> Vec<String> {
        let votes = state.health.votes.iter();
        votes.filter(|(_, votes)| votes[&1].is_confirmed).map(|(id, _)| id.to_string()).collect()
    };
    let mut states = cluster.state.subscribe();
    board.confirm_failure(&id("a"), &m(), Evidence::Refusal);
    states.wait_for(|state| confirmed(state) == ["a"]).await.unwrap();
    // A timeout only confirms a failure if the node's own network works.
    board.confirm_failure(&id("b"), &m(), Evidence::Silence);
    let hour = Duration::from_secs(3_600);
    assert!(timeout(hour, states.wait_for(|state| confirmed(state).len() > 1)).await.is_err());
    reached.store(true, Ordering::SeqCst);
    states.wait_for(|state| confirmed(state) == ["a", "b"]).await.unwrap();
}

/// Starts the reporter of a node without references, at the first of two `sites`. The other member responds while
/// `hears` is set. Returns once the node has reported a timeout of endpoint `a`.
async fn time_out_at(sites: [&str; 2], hears: &Arc<AtomicBool>) -> Arc<MockCluster> {
    let cluster = MockCluster::new();
    cluster.change(Command::SetSite(SetSite { node: 1, site: sites[0].to_owned() }));
    cluster.add_node(sites[1]);

    let hears = Arc::clone(hears);
    let hears: PeerCheck = Arc::new(move |_| Box::pin(ready(hears.load(Ordering::SeqCst))));
    let references: ReferenceCheck = Arc::new(|| Box::pin(ready(None)));
    let board = Arc::new(Board::default());
    board.set_rules(rules(&cluster.state.borrow().config, &|_, _| true));
    let states = cluster.state.subscribe();
    let reporter =
        Reporter::new(1, 77, Arc::clone(&board), states, cluster.sink(), references, hears);
    tokio::spawn(reporter.run());

    for up in [true, false] {
        board.set(&id("a"), &m(), up, "x");
        board.confirm_failure(&id("a"), &m(), Evidence::Silence);
        cluster.vote_is("a", up).await;
    }
    cluster
}

async fn is_confirmed_within(cluster: &MockCluster, seconds: u64) -> bool {
    let mut states = cluster.state.subscribe();
    let confirmed = states.wait_for(|state| own_vote(state).is_confirmed);
    timeout(Duration::from_secs(seconds), confirmed).await.is_ok()
}

/// Returns the vote of the reporting node on endpoint `a`.
fn own_vote(state: &State) -> &Vote {
    &state.health.votes.get("a").unwrap()[&1]
}

#[tokio::test(start_paused = true)]
async fn member_at_another_declared_site_confirms_a_timeout() {
    for (sites, hears, is_confirmed) in [
        (["fra", "iad"], true, true),
        (["fra", "iad"], false, false),
        (["fra", "fra"], true, false),
        (["fra", ""], true, false),
        (["", "iad"], true, false),
    ] {
        let cluster = time_out_at(sites, &Arc::new(AtomicBool::new(hears))).await;
        assert_eq!(is_confirmed_within(&cluster, 600).await, is_confirmed, "{sites:?} {hears}");
        assert!(!cluster.state.borrow().health.is_up(&id("a")), "the failure counts in any case");
    }
}

#[tokio::test(start_paused = true)]
async fn timeout_from_a_partition_is_confirmed_only_if_it_lasts() {
    let hears = Arc::new(AtomicBool::new(false));
    let cluster = time_out_at(["fra", "iad"], &hears).await;
    assert!(!is_confirmed_within(&cluster, 60).await);

    hears.store(true, Ordering::SeqCst);
    assert!(!is_confirmed_within(&cluster, 5).await, "the endpoint may still recover");
    assert!(is_confirmed_within(&cluster, 120).await);
}

#[tokio::test(start_paused = true)]
async fn vote_follows_the_change_between_replies_and_refusals() {
    let cluster = MockCluster::new();
    let board = start(&cluster);
    board.set(&id("a"), &m(), false, "planned stop");
    cluster.vote_is("a", false).await;
    assert!(!own_vote(&cluster.state.borrow()).has_reply);

    let mut states = cluster.state.subscribe();
    for _ in 0..2 {
        board.note_replies(&id("a"), &m());
        states.wait_for(|state| own_vote(state).has_reply).await.unwrap();
        assert!(!own_vote(&states.borrow()).is_confirmed);

        board.confirm_failure(&id("a"), &m(), Evidence::Refusal);
        states.wait_for(|state| own_vote(state).is_confirmed).await.unwrap();
        assert!(!own_vote(&states.borrow()).has_reply);
    }
}

#[tokio::test(start_paused = true)]
async fn no_report_while_votes_match_verdicts() {
    let cluster = MockCluster::new();
    let board = start(&cluster);
    board.set(&id("a"), &m(), true, "ok");
    cluster.vote_is("a", true).await;
    board.set(&id("a"), &m(), true, "ok again");
    board.set(&id("unknown"), &m(), true, "no longer declared");
    cluster.change(Command::PassTime(gslb_state::command::PassTime {}));
    board.set(&id("b"), &m(), true, "ok");
    cluster.vote_is("b", true).await;
    assert_eq!(cluster.reported(), [vec!["a"], vec!["b"]]);
}

#[tokio::test(start_paused = true)]
async fn verdict_on_an_address_is_reported_once() {
    let cluster = MockCluster::new();
    let mut file = TrafficFile::default();
    file.zone("a.example").records(
        "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\nlb 60 A 192.0.2.7",
    );
    file.name("a.example", "web");
    let zone = file.finish();
    let text =
        traffic_file().replace("address = \"192.0.2.1\"", "alias = \"lb.a.example\"") + &zone;
    cluster.change(Command::PutConfig(PutConfig::new(parse_config(&text))));
    let board = start(&cluster);
    let [known, gone] = [7, 8].map(|last| Subject::at(&id("a"), [192, 0, 2, last].into()));
    for subject in [known.clone(), gone] {
        let verdict = OwnVerdict {
            up: false,
            reason: "x".into(),
            evidence: Evidence::Refusal,
            degraded: None,
        };
        board.set_verdicts([((subject, m()), verdict)]);
    }
    let mut states = cluster.state.subscribe();
    states.wait_for(|state| state.is_committed_down(&known)).await.unwrap();
    assert!(timeout(Duration::from_secs(3_600), states.changed()).await.is_err());
}
