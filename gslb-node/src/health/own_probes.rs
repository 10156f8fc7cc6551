//! Which of the node's own verdicts count for its answers, while it cannot agree on them with the others.
//!
//! ```text
//!  down by own probes --> waits --- not agreed in time ---> counts
//!                           |                                 |
//!                           +------------- agreed ------------+
//!                                             |
//!                 no new leader since: over <-+-> a new leader: counts on until the others had their time
//! ```
//!
//! After an election the nodes report one after the other what they found meanwhile: an endpoint must not come back
//! until the last of them is heard.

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

/// How long other nodes may need to find an endpoint down too, by the defaults of monitors.
const FIND: Duration = Duration::from_secs(20);
/// How long they may need to report it once there is a leader.
const REPORT: Duration = Duration::from_secs(5);
/// How often it is looked whether this node still reaches anything, while its verdicts count.
const LOOK: Duration = Duration::from_secs(5);
/// Endpoints of one region that are asked for that.
const ASKED: usize = 2;

/// How long a report takes at most until the own state shows it: to the leader, from there to the others, and back.
fn patience(timers: Timers) -> Duration {
    timers.longest_round_trip() * 4 + Duration::from_millis(50)
}

/// What the parts of a node tell each other while it has no quorum.
#[derive(Clone, Default)]
pub(crate) struct Alone {
    /// Whether it has been without one for so long that all that its probes say may count.
    pub(crate) lost: watch::Sender<bool>,
    /// What counts beside the agreed health.
    pub(crate) counting: watch::Sender<OwnVerdicts>,
}

/// The node's own verdicts, and what tells whether they count.
pub(crate) struct OwnProbes {
    pub(crate) node: u64,
    pub(crate) board: Arc<Board>,
    pub(crate) states: watch::Receiver<Arc<State>>,
    pub(crate) term: Arc<dyn Fn() -> u64 + Send + Sync>,
    pub(crate) timers: Timers,
    /// As in [`Alone`].
    pub(crate) lost: watch::Receiver<bool>,
    pub(crate) network: Network,
}

impl OwnProbes {
    /// Gives out the verdicts that count, until the board or the state is gone.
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

    /// The verdicts on the pools of which an endpoint is down and the others cannot be told, and when that may change.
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
        // The others may have been told meanwhile.
        let (own, counting, next) = self.look(found);
        let state = self.states.borrow();
        (of_pools(&state, &own, &counting), next)
    }

    /// All verdicts, those of them that count against an endpoint, and when that may change.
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

/// Gives out what the probes of the node say that an observer follows.
pub(crate) async fn follow(cluster: Cluster, counting: watch::Sender<OwnVerdicts>) {
    let (Some(mut fed), mut states) = (cluster.fed_probes(), cluster.watch()) else { return };
    while fed.changed().await.is_ok() {
        let (revision, verdicts) = fed.borrow_and_update().clone();
        // What ends because it was agreed must not end before that is known here.
        let _ = states.wait_for(|state| state.revision() >= revision).await;
        counting.send_replace(verdicts);
    }
}

/// The verdicts on the pools that have one of these endpoints; of those that are down only these.
fn of_pools(state: &State, own: &OwnVerdicts, down: &BTreeSet<EndpointId>) -> OwnVerdicts {
    let pools = state.config.pools.values();
    let pools = pools.filter(|pool| pool.endpoints.iter().any(|of| down.contains(&of.id)));
    let verdict = |id: &EndpointId| own.get(id).filter(|up| **up || down.contains(id)).copied();
    let endpoints = pools.flat_map(|pool| &pool.endpoints);
    endpoints.filter_map(|of| Some((of.id.clone(), verdict(&of.id)?))).collect()
}

/// Some endpoints of each region that stay in the answers.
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

/// Endpoints that are up by what was agreed, and down by the own probes.
#[derive(Default)]
struct Findings(BTreeMap<EndpointId, Finding>);

struct Finding {
    since: Instant,
    term: u64,
    /// When it was agreed that this node finds it down.
    told: Option<Instant>,
}

impl Finding {
    /// Until when it counts; none: for as long as it is not agreed.
    fn ends(&self) -> Option<Instant> {
        self.told.map(|told| (self.since + FIND).max(told + REPORT))
    }
}

impl Findings {
    /// Takes in what is down now, and whether the others were told of it; gives what counts, and when that may change.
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
        /// At what time, ms; whether it is down, and if so whether the others know it; the term; whether it counts.
        type Step = (u64, Option<bool>, u64, bool);
        let cases: [&[Step]; 5] = [
            // Told in time, and an election later changes nothing.
            &[(0, Some(false), 1, false), (149, Some(true), 1, false), (900, Some(true), 2, false)],
            // The same leader was slow.
            &[(0, Some(false), 1, false), (150, Some(false), 1, true), (151, Some(true), 1, false)],
            // There was an election: the others need as long to find it.
            &[
                (0, Some(false), 1, false),
                (150, Some(false), 1, true),
                (1_000, Some(true), 2, true),
                (19_999, Some(true), 2, true),
                (20_000, Some(true), 2, false),
                (20_001, Some(true), 3, false),
            ],
            // There was none for long: they found it, and are about to report it.
            &[
                (0, Some(false), 1, false),
                (60_000, Some(false), 1, true),
                (60_001, Some(true), 2, true),
                (65_001, Some(true), 2, false),
            ],
            // It came back.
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

    /// Pool `web` with `f` and `i`, in regions of their own, and pool `other` with `o`.
    const DOCUMENT: &str = "[[regions]]\nid = \"fra\"\n[[regions]]\nid = \"iad\"\n[[monitors]]\nid = \"m\"\n\
        kind = \"push\"\n[[pools]]\nid = \"web\"\nmonitor = \"m\"\nendpoints = [\n\
        { id = \"f\", region = \"fra\", address = \"192.0.2.1\" },\n\
        { id = \"i\", region = \"iad\", address = \"192.0.2.2\" },\n]\n\
        [[pools]]\nid = \"other\"\nmonitor = \"m\"\nendpoints = [\n\
        { id = \"o\", region = \"iad\", address = \"192.0.2.3\" },\n]\n";

    /// A node whose probes find `f` down and all others up.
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

        /// What counts once nothing moves any more for a second.
        async fn counts(&mut self) -> String {
            let _ = timeout(Duration::from_secs(1), pending::<()>()).await;
            let counting = self.counting.borrow_and_update();
            let text =
                |(id, up): (&EndpointId, &bool)| format!("{id}{}", if *up { "+" } else { "-" });
            counting.iter().map(text).collect::<Vec<_>>().join(" ")
        }

        /// The nodes agree on what this one says of `f`.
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
        // Nobody is there to say what the others find.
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
