//! Decides which of this node's own probe verdicts affect its answers while it cannot commit them to the cluster.
//!
//! ```text
//!  down by own probes --> waits -- not committed in time -> applies
//!                           |                                 |
//!                           +----------- committed -----------+
//!                                             |
//!                    same Raft leader: ends <-+-> new leader: applies until the other nodes had time to vote
//! ```
//!
//! After an election, the nodes report the failures that they found in the meantime one after another. A failed
//! endpoint must not return to the answers before the last node has reported.

use gslb_consensus::raft::{Cluster, Timers};
use gslb_model::{EndpointId, RegionId};
use gslb_state::{EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::config::WhenStale;
use crate::probe::{Board, Network};
use gslb_data_path::compile::OwnVerdicts;

/// Time that the other nodes may need to detect the same endpoint failure, with the default monitor settings.
const FIND: Duration = Duration::from_secs(20);
/// Time that the other nodes may need to report a failure once there is a leader.
const REPORT: Duration = Duration::from_secs(5);
/// Interval at which this node checks its own connectivity while its own verdicts apply.
const LOOK: Duration = Duration::from_secs(5);
/// Number of endpoints per region that the connectivity check probes.
const ASKED: usize = 2;

/// Returns the longest expected time until a health report appears in this node's state: to the leader, on to the other
/// nodes, and back.
fn patience(timers: Timers) -> Duration {
    timers.longest_round_trip() * 4 + Duration::from_millis(50)
}

/// Channels that the tasks of a node share for operating without a quorum.
#[derive(Clone, Default)]
pub(crate) struct Alone {
    /// Whether the node has had no quorum for so long that all of its own probe verdicts may apply.
    pub(crate) lost: watch::Sender<bool>,
    /// This node's own verdicts that apply in addition to the committed health.
    pub(crate) counting: watch::Sender<OwnVerdicts>,
}

/// This node's own probe verdicts, and the inputs that decide whether they apply.
pub(crate) struct OwnProbes {
    pub(crate) node: u64,
    pub(crate) board: Arc<Board>,
    pub(crate) states: watch::Receiver<Arc<State>>,
    pub(crate) term: Arc<dyn Fn() -> u64 + Send + Sync>,
    pub(crate) timers: Timers,
    /// Whether the node has had no quorum for a long time. See [`QuorumLoss`].
    pub(crate) lost: watch::Receiver<bool>,
    pub(crate) network: Network,
}

impl OwnProbes {
    /// Publishes the verdicts that apply to this node's answers, until the verdict board or the state channel is
    /// closed.
    pub(crate) async fn run(mut self, when: WhenStale, counting: watch::Sender<OwnVerdicts>) {
        let mut verdicts_changed = self.board.watch();
        let mut found = Findings::default();
        loop {
            verdicts_changed.mark_unchanged();
            let (verdicts, next) = match when {
                WhenStale::Failover => self.not_agreed(&mut found).await,
                _ if *self.lost.borrow_and_update() => (self.board.verdicts(), None),
                _ => (OwnVerdicts::new(), None),
            };
            counting.send_if_modified(|shown| replace(shown, verdicts) != *shown);
            let due = async {
                match next {
                    Some(next) => sleep_until(next).await,
                    None => pending().await,
                }
            };
            let goes_on = tokio::select! {
                changed = verdicts_changed.changed() => changed.is_ok(),
                changed = self.states.changed() => changed.is_ok(),
                changed = self.lost.changed() => changed.is_ok(),
                () = due => true,
            };
            if !goes_on {
                return;
            }
        }
    }

    /// Returns this node's verdicts for each pool with a failed endpoint that could not be committed, and the time of
    /// the next evaluation.
    async fn not_agreed(&mut self, found: &mut Findings) -> (OwnVerdicts, Option<Instant>) {
        let (own, counting, next) = self.look(found);
        if counting.is_empty() {
            return (OwnVerdicts::new(), next);
        }
        let state = Arc::clone(&self.states.borrow());
        let asked = staying(&state, &of_pools(&state, &own, &counting));
        if !self.network.is_well(&state, &asked).await {
            return (OwnVerdicts::new(), Some(Instant::now() + LOOK));
        }
        // Evaluate again, because the verdicts may have been committed during the connectivity check.
        let (own, counting, next) = self.look(found);
        let state = self.states.borrow();
        (of_pools(&state, &own, &counting), next)
    }

    /// Returns all of this node's verdicts, the endpoints whose down verdict applies, and the time of the next
    /// evaluation.
    fn look(
        &mut self,
        found: &mut Findings,
    ) -> (OwnVerdicts, BTreeSet<EndpointId>, Option<Instant>) {
        let lost = *self.lost.borrow_and_update();
        let own = self.board.verdicts();
        let state = self.states.borrow_and_update();
        let is_told = |id: &EndpointId| {
            let vote = state.health.votes.get(id).and_then(|votes| votes.get(&self.node));
            !lost && vote.is_some_and(|vote| !vote.up)
        };
        let down = own.iter().filter(|(id, up)| !**up && state.health.is_up(id));
        let down = down.map(|(id, _)| (id.clone(), is_told(id))).collect();
        let (counting, next) =
            found.look(&down, (self.term)(), patience(self.timers), Instant::now());
        (own, counting, next)
    }
}

/// On an observer, publishes the probe verdicts that the upstream node applies without a quorum.
pub(crate) async fn follow(cluster: Cluster, counting: watch::Sender<OwnVerdicts>) {
    let (Some(mut fed), mut states) = (cluster.fed_probes(), cluster.watch()) else { return };
    while fed.changed().await.is_ok() {
        let (revision, verdicts) = fed.borrow_and_update().clone();
        // A verdict is withdrawn once it is committed. Wait for that revision, or the failed endpoint would briefly
        // return to the answers.
        let _ = states.wait_for(|state| state.revision() >= revision).await;
        counting.send_replace(verdicts);
    }
}

/// Returns this node's verdicts for the pools that contain an endpoint in `down`. Down verdicts for other endpoints are
/// omitted.
fn of_pools(state: &State, own: &OwnVerdicts, down: &BTreeSet<EndpointId>) -> OwnVerdicts {
    let pools = state.config.pools.values();
    let pools = pools.filter(|pool| pool.endpoints.iter().any(|of| down.contains(&of.id)));
    let verdict = |id: &EndpointId| own.get(id).filter(|up| **up || down.contains(id)).copied();
    let endpoints = pools.flat_map(|pool| &pool.endpoints);
    endpoints.filter_map(|of| Some((of.id.clone(), verdict(&of.id)?))).collect()
}

/// Returns a few endpoints of each region that stay in the answers, as targets for the connectivity check.
fn staying(state: &State, verdicts: &OwnVerdicts) -> BTreeSet<EndpointId> {
    let mut regions: BTreeMap<&RegionId, usize> = BTreeMap::new();
    let mut stay = BTreeSet::new();
    for (pool, endpoint) in state.config.endpoints() {
        let is_given = || state.endpoint_state(pool, endpoint).0 == EndpointState::Up;
        if verdicts.get(&endpoint.id) == Some(&true) && is_given() {
            let count = regions.entry(&endpoint.region).or_default();
            *count += 1;
            if *count <= ASKED {
                stay.insert(endpoint.id.clone());
            }
        }
    }
    stay
}

/// Endpoints that are up in the committed health, but down according to this node's probes.
#[derive(Default)]
struct Findings(BTreeMap<EndpointId, Finding>);

struct Finding {
    since: Instant,
    term: u64,
    /// Time when this node's down vote was committed, or `None` before that.
    told: Option<Instant>,
}

impl Finding {
    /// Returns the time until which the down verdict applies. Returns `None` while the vote is not committed, since
    /// there is no limit then.
    fn ends(&self) -> Option<Instant> {
        self.told.map(|told| (self.since + FIND).max(told + REPORT))
    }
}

impl Findings {
    /// Updates the findings from `down`, which maps each failed endpoint to whether this node's vote is committed.
    /// Returns the endpoints whose down verdict applies, and the time of the next evaluation.
    fn look(
        &mut self,
        down: &BTreeMap<EndpointId, bool>,
        term: u64,
        patience: Duration,
        now: Instant,
    ) -> (BTreeSet<EndpointId>, Option<Instant>) {
        for (id, is_told) in down {
            match (self.0.get_mut(id), is_told) {
                (Some(finding), true) => finding.told = finding.told.or(Some(now)),
                (Some(finding), false) => finding.told = None,
                (None, true) => {}
                (None, false) => {
                    self.0.insert(id.clone(), Finding { since: now, term, told: None });
                }
            }
        }
        self.0.retain(|id, finding| {
            let holds = |ends| finding.term != term && now < ends;
            down.contains_key(id) && finding.ends().is_none_or(holds)
        });
        let due = |finding: &Finding| finding.since + patience;
        let counts = |finding: &Finding| finding.told.is_some() || due(finding) <= now;
        let next = self.0.values().map(|finding| match finding.ends() {
            Some(ends) => ends,
            None if counts(finding) => now + LOOK,
            None => due(finding),
        });
        let next = next.min();
        let counting = self.0.iter().filter(|(_, finding)| counts(finding));
        (counting.map(|(id, _)| id.clone()).collect(), next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::{Hosts, Rule, declared};
    use gslb_model::MonitorId;
    use gslb_state::{ProbingNode, Vote};
    use tokio::time::timeout;

    #[test]
    fn what_the_others_cannot_be_told_counts_until_they_had_time_to_find_it_too() {
        let id: EndpointId = "e".parse().unwrap();
        let start = Instant::now();
        /// One step of a test case: the time in ms; `Some(is_committed)` if the endpoint is down; the Raft term; and
        /// whether the verdict should apply.
        type Step = (u64, Option<bool>, u64, bool);
        let cases: [&[Step]; 5] = [
            // The vote is committed in time, and a later election changes nothing.
            &[(0, Some(false), 1, false), (149, Some(true), 1, false), (900, Some(true), 2, false)],
            // The leader is slow to commit the vote, but there is no election.
            &[(0, Some(false), 1, false), (150, Some(false), 1, true), (151, Some(true), 1, false)],
            // After an election, the verdict applies until the other nodes have had time to detect the failure.
            &[
                (0, Some(false), 1, false),
                (150, Some(false), 1, true),
                (1_000, Some(true), 2, true),
                (19_999, Some(true), 2, true),
                (20_000, Some(true), 2, false),
                (20_001, Some(true), 3, false),
            ],
            // After a long time without a leader, the other nodes have detected the failure and only need time to
            // report it.
            &[
                (0, Some(false), 1, false),
                (60_000, Some(false), 1, true),
                (60_001, Some(true), 2, true),
                (65_001, Some(true), 2, false),
            ],
            // The endpoint recovers.
            &[(0, Some(false), 1, false), (150, Some(false), 1, true), (151, None, 1, false)],
        ];
        for (number, steps) in cases.into_iter().enumerate() {
            let mut found = Findings::default();
            for (at, down, term, counts) in steps {
                let now = start + Duration::from_millis(*at);
                let down = down.map(|is_told| (id.clone(), is_told)).into_iter().collect();
                let (counting, next) = found.look(&down, *term, patience(Timers::Region), now);
                assert_eq!(counting.contains(&id), *counts, "case {number} at {at} ms");
                assert!(next.is_none_or(|next| next > now), "case {number} at {at} ms");
            }
        }
    }

    /// Traffic file with the pool `web`, whose endpoints `f` and `i` are in different regions, and the pool `other`
    /// with the endpoint `o`.
    const DOCUMENT: &str = "[[regions]]\nid = \"fra\"\n[[regions]]\nid = \"iad\"\n[[monitors]]\nid = \"m\"\n\
        kind = \"push\"\n[[pools]]\nid = \"web\"\nmonitor = \"m\"\nendpoints = [\n\
        { id = \"f\", region = \"fra\", address = \"192.0.2.1\" },\n\
        { id = \"i\", region = \"iad\", address = \"192.0.2.2\" },\n]\n\
        [[pools]]\nid = \"other\"\nmonitor = \"m\"\nendpoints = [\n\
        { id = \"o\", region = \"iad\", address = \"192.0.2.3\" },\n]\n";

    /// Test node whose probes find the endpoint `f` down and all other endpoints up.
    struct Node {
        states: watch::Sender<Arc<State>>,
        lost: watch::Sender<bool>,
        board: Arc<Board>,
        counting: watch::Receiver<OwnVerdicts>,
    }

    impl Node {
        fn start(when: WhenStale, references: Hosts) -> Self {
            let config = declared(DOCUMENT);
            let board = Arc::<Board>::default();
            let rule = Rule::of(&config.monitors["m"]);
            let ids = ["f", "i", "o"].map(|id| id.parse::<EndpointId>().unwrap());
            board.follow(ids.map(|id| (id, rule.clone())).into());
            let state = State { config, ..State::default() };
            let (states, lost) = (watch::Sender::new(Arc::new(state)), watch::Sender::new(false));
            let (out, counting) = watch::channel(OwnVerdicts::new());
            let probes = OwnProbes {
                node: 1,
                board: Arc::clone(&board),
                states: states.subscribe(),
                term: Arc::new(|| 1),
                timers: Timers::Region,
                lost: lost.subscribe(),
                network: Network::new(references, Arc::default()),
            };
            tokio::spawn(probes.run(when, out));
            let node = Self { states, lost, board, counting };
            node.find("f", false);
            node.find("i", true);
            node.find("o", true);
            node
        }

        fn find(&self, id: &str, up: bool) {
            let monitor: MonitorId = "m".parse().unwrap();
            self.board.set(&id.parse().unwrap(), &monitor, up, "x");
        }

        /// Waits one second, and returns the verdicts that apply, formatted like `f- i+`.
        async fn counts(&mut self) -> String {
            let _ = timeout(Duration::from_secs(1), pending::<()>()).await;
            let counting = self.counting.borrow_and_update();
            let text =
                |(id, up): (&EndpointId, &bool)| format!("{id}{}", if *up { "+" } else { "-" });
            counting.iter().map(text).collect::<Vec<_>>().join(" ")
        }

        /// Commits this node's down vote for the endpoint `f`.
        fn agree(&self) {
            self.states.send_modify(|state| {
                let health = &mut Arc::make_mut(&mut Arc::make_mut(state).health);
                let vote = Vote { up: false, since_ms: 1, reason: "x".into(), is_confirmed: false };
                health.probing_nodes.insert(1, ProbingNode { incarnation: 1, seq: 1, live: true });
                health.votes.insert("f".parse().unwrap(), [(1, vote)].into());
            });
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_verdict_that_cannot_be_agreed_on_counts_with_those_on_its_pool() {
        let mut node = Node::start(WhenStale::Failover, Hosts::new(Vec::new()));
        assert_eq!(node.counts().await, "f- i+");
        node.agree();
        assert_eq!(node.counts().await, "");
        // Without a quorum the other nodes cannot vote, so the node's own verdict applies again.
        node.lost.send_replace(true);
        assert_eq!(node.counts().await, "f- i+");
        node.find("f", true);
        assert_eq!(node.counts().await, "");
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_counts_while_no_reference_is_reached() {
        let mut node = Node::start(WhenStale::Failover, Hosts::lost());
        node.lost.send_replace(true);
        assert_eq!(node.counts().await, "");
    }

    #[tokio::test(start_paused = true)]
    async fn with_subtract_all_verdicts_count_and_only_after_long() {
        let mut node = Node::start(WhenStale::Subtract, Hosts::lost());
        assert_eq!(node.counts().await, "");
        node.lost.send_replace(true);
        assert_eq!(node.counts().await, "f- i+ o+");
        node.lost.send_replace(false);
        assert_eq!(node.counts().await, "");
    }
}
