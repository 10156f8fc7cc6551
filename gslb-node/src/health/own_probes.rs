//! Decides which of this node's own probe verdicts affect its answers while it cannot commit them to the cluster.
//!
//! A down verdict starts to apply if the node's vote is not committed in time. It stops applying once the vote is
//! committed. If the leader has changed in the meantime, the verdict applies until the other nodes have had time to
//! vote.
//!
//! ```text
//!  down by own probes --> waits -- not committed in time -> applies
//!                           |                                 |
//!                           +----------- committed -----------+
//!                                             |
//!                    same Raft leader: ends <-+-> new leader: applies until the other nodes had time to vote
//! ```
//!
//! After an election, the nodes report the failures that they found while there was no leader. These reports arrive one
//! after another, and a failed endpoint must not return to the answers before the last report.

use gslb_consensus::raft::{Cluster, Timers};
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::{EndpointState, Feature, State, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::isolation::Membership;
use super::outages::Outages;
use crate::config::WhenStale;
use crate::probe::{Board, Network, Unreported};
use gslb_data_path::compile::OwnVerdicts;

/// Time that the other nodes may need to detect the same endpoint failure, with the default monitor settings.
const DETECTION_TIME: Duration = Duration::from_secs(20);
/// Time that the other nodes may need to report a failure once there is a leader.
const REPORT_TIME: Duration = Duration::from_secs(5);
/// Interval at which this node checks its own connectivity while its own verdicts apply.
const CONNECTIVITY_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Interval of the evaluations just after a start or an election, when failovers arrive from other nodes.
const SETTLING_INTERVAL: Duration = Duration::from_millis(500);
/// Number of endpoints per region that the connectivity check probes.
const CHECKED_PER_REGION: usize = 2;

/// Returns the longest expected time until a health report appears in this node's state. The report travels to the
/// leader, is replicated to the other nodes, and returns to this node.
fn commit_timeout(timers: Timers) -> Duration {
    timers.longest_round_trip() * 4 + Duration::from_millis(50)
}

/// Channels that the tasks of a node share for operating without a quorum.
#[derive(Clone, Default)]
pub(crate) struct QuorumLoss {
    /// Whether the node has had no quorum for so long that all of its own probe verdicts may apply.
    pub(crate) lost: watch::Sender<bool>,
    /// This node's own verdicts that apply in addition to the committed health.
    pub(crate) effective: watch::Sender<OwnVerdicts>,
}

/// This node's own probe verdicts, and the inputs that decide whether they apply.
pub struct OwnProbes {
    node: u64,
    board: Arc<Board>,
    unreported: Unreported,
    states: watch::Receiver<Arc<State>>,
    cluster: Box<dyn Membership>,
    timers: Timers,
    /// Whether the node has had no quorum for a long time. See [`QuorumLoss`].
    lost: watch::Receiver<bool>,
    /// The term of the leader (0 without a quorum), and the time since which this node knows it.
    leader: (u64, Instant),
    /// The verdicts from before a restart. They apply until the first probes or the committed health replace them.
    remembered: OwnVerdicts,
    outages: Outages,
    network: Network,
}

impl OwnProbes {
    pub fn new(
        cluster: Cluster,
        board: Arc<Board>,
        lost: watch::Receiver<bool>,
        network: Network,
    ) -> Self {
        let (node, states, timers) = (cluster.status().node_id, cluster.watch(), cluster.timers());
        Self {
            node,
            unreported: Unreported::new(node, &board),
            board,
            states,
            remembered: cluster.remembered_verdicts(),
            outages: Outages::default(),
            cluster: Box::new(cluster),
            timers,
            lost,
            leader: (0, Instant::now()),
            network,
        }
    }

    /// Publishes the verdicts that apply to this node's answers, until the verdict board or the state channel is
    /// closed.
    pub async fn run(mut self, when_stale: WhenStale, output: watch::Sender<OwnVerdicts>) {
        let mut verdicts_changed = self.board.watch();
        let mut findings = Findings::default();
        loop {
            verdicts_changed.mark_unchanged();
            let (verdicts, next) = match when_stale {
                WhenStale::Failover => self.uncommitted_verdicts(&mut findings).await,
                _ if *self.lost.borrow_and_update() => {
                    let isolation = self.cluster.isolation();
                    (isolation.permitted(self.board.verdicts(), false, &mut self.outages), None)
                }
                _ => {
                    self.outages.clear();
                    (OwnVerdicts::new(), None)
                }
            };
            let next = next.into_iter().chain(self.outages.next_end()).min();
            self.cluster.remember(&verdicts);
            output.send_if_modified(|published| replace(published, verdicts) != *published);
            let due = async {
                match next {
                    Some(next) => sleep_until(next).await,
                    None => pending().await,
                }
            };
            let is_open = tokio::select! {
                changed = verdicts_changed.changed() => changed.is_ok(),
                changed = self.states.changed() => changed.is_ok(),
                changed = self.lost.changed() => changed.is_ok(),
                () = due => true,
            };
            if !is_open {
                return;
            }
        }
    }

    /// Returns this node's verdicts for each pool that has an uncommitted failure, which is a failed endpoint for which
    /// this node could not commit its vote. Also returns the time of the next evaluation.
    async fn uncommitted_verdicts(
        &mut self,
        findings: &mut Findings,
    ) -> (OwnVerdicts, Option<Instant>) {
        let (verdicts, next) = self.evaluate(findings);
        if verdicts.is_empty() {
            return (OwnVerdicts::new(), next);
        }
        let state = Arc::clone(&self.states.borrow());
        let to_check = connectivity_targets(&state, &verdicts);
        if !self.network.is_working(&state, &to_check).await {
            return (OwnVerdicts::new(), Some(Instant::now() + CONNECTIVITY_CHECK_INTERVAL));
        }
        // Evaluate again, because the verdicts may have been committed during the connectivity check.
        self.evaluate(findings)
    }

    /// Applies the cooldown after an uncommitted failure, which the committed health cannot do. The endpoint stays down
    /// in `own` while it is degraded and another endpoint in service is healthy. Degradation never switches a site with
    /// manual failback, so that endpoint must then be in the same region.
    fn keep_cooling_out(&self, state: &State, findings: &Findings, own: &mut OwnVerdicts) {
        let is_degraded =
            |id: &EndpointId| self.board.get(id).map(|it| (it.up, it.degraded.is_some()));
        let mut has_healthy: BTreeMap<(&PoolId, Option<&RegionId>), bool> = BTreeMap::new();
        for id in findings.0.keys().filter(|it| it.address.is_none()).map(|it| &it.endpoint) {
            let Some((pool, endpoint)) = state.config.endpoint(id) else { continue };
            let region = state.has_manual_failback(&pool.id).then_some(&endpoint.region);
            let find = || {
                state.split_by_service(pool).0.iter().any(|other| {
                    region.is_none_or(|id| other.region == *id)
                        && is_degraded(&other.id) == Some((true, false))
                })
            };
            if is_degraded(id) == Some((true, true))
                && *has_healthy.entry((&pool.id, region)).or_insert_with(find)
            {
                own.insert(id.into(), false);
            }
        }
    }

    /// Returns the verdicts that apply if the network works, and the time of the next evaluation.
    fn evaluate(&mut self, findings: &mut Findings) -> (OwnVerdicts, Option<Instant>) {
        let lost = *self.lost.borrow_and_update();
        let state = Arc::clone(&self.states.borrow_and_update());
        let (term, now) = (self.cluster.term(), Instant::now());
        let leader_term = if lost { 0 } else { term };
        if self.leader.0 != leader_term {
            self.leader = (leader_term, now);
        }
        // The committed health is still outdated while the nodes report to a new leader.
        let is_outdated =
            state.has(Feature::LocalRescue) && (lost || now < self.leader.1 + REPORT_TIME);
        let open = findings.0.keys().chain(self.remembered.keys()).map(|it| it.endpoint.clone());
        let changed =
            self.unreported.read(&state, open.collect()).into_iter().map(|(id, it)| (id, it.up));
        let is_steady = !is_outdated && !lost;
        let mut own = if is_steady { changed.collect() } else { self.board.verdicts() };
        self.remembered.retain(|subject, _| !own.contains_key(subject));
        own.extend(self.remembered.clone());
        self.keep_cooling_out(&state, findings, &mut own);
        let is_committed = |id: &Subject| {
            !lost && state.vote_on(id, self.node).is_some_and(|vote| !vote.is_healthy())
        };
        let down = own.iter().filter(|(id, up)| !**up && !state.is_committed_down(id));
        let down = down.map(|(id, _)| (id.clone(), is_committed(id))).collect();
        let (mut effective, mut next) =
            findings.update(&down, term, commit_timeout(self.timers), now);
        if !is_outdated && now >= self.leader.1 + DETECTION_TIME {
            self.remembered.clear();
        }
        if effective.is_empty() && !is_outdated {
            self.outages.clear();
            return (OwnVerdicts::new(), next);
        }
        if is_steady {
            own = self.board.verdicts().into_iter().chain(own).collect();
        }
        let isolation = self.cluster.isolation();
        if is_outdated {
            findings.hold(&effective);
            // A pool may have nothing in service, and drains expire without any event.
            effective.extend(isolation.rescuable(&own));
            let interval = if lost { CONNECTIVITY_CHECK_INTERVAL } else { SETTLING_INTERVAL };
            next = next.into_iter().chain([now + interval]).min();
        }
        let verdicts = pool_verdicts(&state, &own, &effective);
        (isolation.permitted(verdicts, true, &mut self.outages), next)
    }
}

/// On an observer, publishes the probe verdicts that the upstream node applies without a quorum.
pub(crate) async fn relay_upstream_verdicts(cluster: Cluster, output: watch::Sender<OwnVerdicts>) {
    let (Some(mut upstream), mut states) = (cluster.fed_probes(), cluster.watch()) else { return };
    while upstream.changed().await.is_ok() {
        let (revision, verdicts) = upstream.borrow_and_update().clone();
        // The upstream node stops sending its local down verdict once its vote is committed. Apply that revision before
        // dropping the verdict, or the failed endpoint would briefly return to the answers.
        let _ = states.wait_for(|state| state.revision() >= revision).await;
        output.send_replace(verdicts);
    }
}

/// Returns this node's verdicts for the pools that contain an endpoint or address in `down`, and for their
/// alternatives. A down verdict is included only if its subject is in `down`.
fn pool_verdicts(state: &State, own: &OwnVerdicts, down: &BTreeSet<Subject>) -> OwnVerdicts {
    let pool_of = |subject: &Subject| Some(&state.config.endpoint(&subject.endpoint)?.0.id);
    let pools = state.with_alternatives(down.iter().filter_map(pool_of).cloned().collect());
    let pools = BTreeSet::from_iter(pools.into_iter().map(|pool| &pool.id));
    let applies = |(subject, up): &(&Subject, &bool)| {
        (**up || down.contains(*subject)) && pool_of(subject).is_some_and(|id| pools.contains(id))
    };
    own.iter().filter(applies).map(|(subject, up)| (subject.clone(), *up)).collect()
}

/// Returns the targets for the connectivity check: for each region, a few endpoints that stay in the answers.
fn connectivity_targets(state: &State, verdicts: &OwnVerdicts) -> BTreeSet<EndpointId> {
    let mut regions: BTreeMap<&RegionId, usize> = BTreeMap::new();
    let mut selected = BTreeSet::new();
    for (pool, endpoint) in state.config.endpoints() {
        // With rescues, only endpoints that are in the answers keep their up verdict.
        let is_in_answers = || {
            state.has(Feature::LocalRescue)
                || state.endpoint_state(pool, endpoint).0 == EndpointState::Up
        };
        if verdicts.get(&Subject::from(&endpoint.id)) == Some(&true) && is_in_answers() {
            let count = regions.entry(&endpoint.region).or_default();
            *count += 1;
            if *count <= CHECKED_PER_REGION {
                selected.insert(endpoint.id.clone());
            }
        }
    }
    selected
}

/// Endpoints and addresses that are up in the committed health, but down according to this node's probes.
#[derive(Default)]
struct Findings(BTreeMap<Subject, Finding>);

struct Finding {
    since: Instant,
    term: u64,
    /// Time when this node's down vote was committed, or `None` before that.
    committed_at: Option<Instant>,
}

impl Finding {
    /// Returns the time until which the down verdict applies. Returns `None` while this node's vote is uncommitted,
    /// because the verdict then applies indefinitely.
    fn ends(&self) -> Option<Instant> {
        self.committed_at
            .map(|committed_at| (self.since + DETECTION_TIME).max(committed_at + REPORT_TIME))
    }
}

impl Findings {
    /// Treats failures as found before the election, so that they apply until the other nodes had time to vote.
    fn hold(&mut self, subjects: &BTreeSet<Subject>) {
        self.0
            .iter_mut()
            .filter(|(id, _)| subjects.contains(id))
            .for_each(|(_, finding)| finding.term = 0);
    }

    /// Updates the tracked endpoint failures from `down`, which maps each failed endpoint to whether this node's vote
    /// is committed. Returns the endpoints whose down verdict applies, and the time of the next evaluation.
    fn update(
        &mut self,
        down: &BTreeMap<Subject, bool>,
        term: u64,
        grace_period: Duration,
        now: Instant,
    ) -> (BTreeSet<Subject>, Option<Instant>) {
        for (id, is_committed) in down {
            match (self.0.get_mut(id), is_committed) {
                (Some(finding), true) => finding.committed_at = finding.committed_at.or(Some(now)),
                (Some(finding), false) => finding.committed_at = None,
                (None, true) => {}
                (None, false) => {
                    self.0.insert(id.clone(), Finding { since: now, term, committed_at: None });
                }
            }
        }
        self.0.retain(|id, finding| {
            let still_applies = |ends| finding.term != term && now < ends;
            down.contains_key(id) && finding.ends().is_none_or(still_applies)
        });
        let due = |finding: &Finding| finding.since + grace_period;
        let applies = |finding: &Finding| finding.committed_at.is_some() || due(finding) <= now;
        let next = self.0.values().map(|finding| match finding.ends() {
            Some(ends) => ends,
            None if applies(finding) => now + CONNECTIVITY_CHECK_INTERVAL,
            None => due(finding),
        });
        let next = next.min();
        let effective = self.0.iter().filter(|(_, finding)| applies(finding));
        (effective.map(|(id, _)| id.clone()).collect(), next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::isolation::Isolation;
    use crate::probe::{ReferenceHosts, Rule, parse_config};
    use gslb_model::MonitorId;
    use gslb_state::{Generation, ProbingNode, Vote};
    use gslb_test_traffic::TrafficFile;
    use tokio::time::timeout;

    #[test]
    fn uncommitted_verdict_applies_until_others_can_vote() {
        let id = Subject::from("e".parse::<EndpointId>().unwrap());
        let start = Instant::now();
        /// One step of a test case: the time in ms; `Some(is_committed)` if the endpoint is down; the Raft term; and
        /// whether the verdict should apply.
        type Step = (u64, Option<bool>, u64, bool);
        let cases: [&[Step]; 5] = [
            // The vote is committed in time, so the verdict never applies, even after a later election.
            &[(0, Some(false), 1, false), (149, Some(true), 1, false), (900, Some(true), 2, false)],
            // The leader is slow to commit the vote, and there is no election. The verdict applies only until the
            // commit.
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
            // The endpoint recovers, so the down verdict stops applying.
            &[(0, Some(false), 1, false), (150, Some(false), 1, true), (151, None, 1, false)],
        ];
        for (number, steps) in cases.into_iter().enumerate() {
            let mut findings = Findings::default();
            for (at, down, term, applies) in steps {
                let now = start + Duration::from_millis(*at);
                let down =
                    down.map(|is_committed| (id.clone(), is_committed)).into_iter().collect();
                let (effective, next) =
                    findings.update(&down, *term, commit_timeout(Timers::Region), now);
                assert_eq!(effective.contains(&id), *applies, "case {number} at {at} ms");
                assert!(next.is_none_or(|next| next > now), "case {number} at {at} ms");
            }
        }
    }

    /// Returns a traffic file with the pool `web`, whose endpoints `f` and `i` are in different regions, and the pool
    /// `other` with the endpoint `o`.
    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.monitor("m", "push");
        file.pool("web").monitor("m");
        file.endpoint("f", "fra").address("192.0.2.1");
        file.endpoint("i", "iad").address("192.0.2.2");
        file.pool("other").monitor("m");
        file.endpoint("o", "iad").address("192.0.2.3");
        file.finish()
    }

    /// Test node whose probes find the endpoint `f` down and all other endpoints up.
    struct Node {
        states: watch::Sender<Arc<State>>,
        lost: watch::Sender<bool>,
        board: Arc<Board>,
        effective: watch::Receiver<OwnVerdicts>,
    }

    impl Membership for watch::Receiver<Arc<State>> {
        fn term(&self) -> u64 {
            1
        }

        fn isolation(&self) -> Isolation {
            Isolation {
                state: Arc::clone(&self.borrow()),
                now_ms: 0,
                survives_site_loss: false,
                hears_leader: false,
            }
        }

        fn remember(&self, _: &OwnVerdicts) {}
    }

    impl Node {
        fn start(when: WhenStale, references: ReferenceHosts) -> Self {
            let state = State { config: parse_config(&traffic_file()), ..State::default() };
            Self::start_in(state, when, references)
        }

        fn start_in(state: State, when: WhenStale, references: ReferenceHosts) -> Self {
            let board = Arc::<Board>::default();
            let rule = Rule::from_monitor(&state.config.monitors["m"]);
            let ids = ["f", "i", "o"].map(|id| id.parse::<EndpointId>().unwrap());
            board.set_rules(ids.map(|id| (id, rule.clone())).into());
            let (states, lost) = (watch::Sender::new(Arc::new(state)), watch::Sender::new(false));
            let (out, effective) = watch::channel(OwnVerdicts::new());
            let probes = OwnProbes {
                node: 1,
                unreported: Unreported::new(1, &board),
                board: Arc::clone(&board),
                states: states.subscribe(),
                remembered: OwnVerdicts::new(),
                outages: Outages::default(),
                cluster: Box::new(states.subscribe()),
                leader: (0, Instant::now()),
                timers: Timers::Region,
                lost: lost.subscribe(),
                network: Network::new(references.as_check(), Arc::default()),
            };
            tokio::spawn(probes.run(when, out));
            let node = Self { states, lost, board, effective };
            node.set_verdict("f", false);
            node.set_verdict("i", true);
            node.set_verdict("o", true);
            node
        }

        fn set_verdict(&self, id: &str, up: bool) {
            let monitor: MonitorId = "m".parse().unwrap();
            self.board.set(&id.parse().unwrap(), &monitor, up, "x");
        }

        /// Waits one second, and returns the verdicts that apply. `f- i+` means that endpoint `f` is down and endpoint
        /// `i` is up.
        async fn effective_verdicts(&mut self) -> String {
            let _ = timeout(Duration::from_secs(1), pending::<()>()).await;
            let effective = self.effective.borrow_and_update();
            let text = |(id, up): (&Subject, &bool)| format!("{id}{}", if *up { "+" } else { "-" });
            effective.iter().map(text).collect::<Vec<_>>().join(" ")
        }

        /// Commits this node's down vote for the endpoint `f`.
        fn commit_vote(&self) {
            self.states.send_modify(|state| {
                let health = &mut Arc::make_mut(&mut Arc::make_mut(state).health);
                let vote = Vote {
                    up: false,
                    since_ms: 1,
                    reason: "x".into(),
                    is_confirmed: false,
                    is_old: false,
                    degraded: None,
                };
                health.probing_nodes.insert(
                    1,
                    ProbingNode { incarnation: 1, seq: 1, live: true, is_silent: false },
                );
                health.votes.insert("f".parse().unwrap(), [(1, vote)].into_iter().collect());
            });
        }
    }

    #[tokio::test(start_paused = true)]
    async fn uncommitted_verdict_applies_with_its_pool() {
        let mut node = Node::start(WhenStale::Failover, ReferenceHosts::new(Vec::new()));
        assert_eq!(node.effective_verdicts().await, "f- i+");
        node.commit_vote();
        assert_eq!(node.effective_verdicts().await, "");
        // Without a quorum the other nodes cannot vote, so the node's own verdict applies again.
        node.lost.send_replace(true);
        assert_eq!(node.effective_verdicts().await, "f- i+");
        node.set_verdict("f", true);
        assert_eq!(node.effective_verdicts().await, "");
    }

    #[tokio::test(start_paused = true)]
    async fn no_verdict_applies_without_connectivity() {
        let mut node = Node::start(WhenStale::Failover, ReferenceHosts::lost());
        node.lost.send_replace(true);
        assert_eq!(node.effective_verdicts().await, "");
    }

    #[tokio::test(start_paused = true)]
    async fn subtract_applies_all_verdicts_after_quorum_loss() {
        let mut node = Node::start(WhenStale::Subtract, ReferenceHosts::lost());
        assert_eq!(node.effective_verdicts().await, "");
        node.lost.send_replace(true);
        assert_eq!(node.effective_verdicts().await, "f- i+ o+");
        node.lost.send_replace(false);
        assert_eq!(node.effective_verdicts().await, "");
    }

    /// Starts a node without a quorum, whose pool `web` has a name with manual failback.
    fn with_manual_failback(when: WhenStale) -> Node {
        let mut file = TrafficFile::extending(traffic_file());
        file.zone("a.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
        file.name("www.a.example", "web").policy("order");
        let config = parse_config(&file.finish());
        let state = State { config, generation: Generation::NEWEST, ..State::default() };
        let node = Node::start_in(state, when, ReferenceHosts::new(Vec::new()));
        node.lost.send_replace(true);
        node
    }

    #[tokio::test(start_paused = true)]
    async fn active_site_has_time_to_recover_after_all_regions_have_failed() {
        for when in [WhenStale::Failover, WhenStale::Subtract] {
            let mut node = with_manual_failback(when);
            node.set_verdict("i", false);
            node.effective_verdicts().await;
            node.set_verdict("i", true);
            let state = Arc::clone(&node.states.borrow());
            for second in 1..state.recovery_ms(&state.config.pools["web"]) / 1_000 {
                assert!(!node.effective_verdicts().await.contains("f-"), "{when:?} at {second} s");
            }
            node.effective_verdicts().await;
            assert!(node.effective_verdicts().await.starts_with("f- i+"), "{when:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn failure_of_one_site_applies_at_once() {
        let mut node = with_manual_failback(WhenStale::Failover);
        assert_eq!(node.effective_verdicts().await, "f- i+");
        // The standby has no time to recover, because its failure switches nothing.
        node.set_verdict("i", false);
        node.effective_verdicts().await;
        node.set_verdict("f", true);
        assert_eq!(node.effective_verdicts().await, "f+ i-");
    }

    #[tokio::test(start_paused = true)]
    async fn cooldown_keeps_no_site_with_manual_failback_out() {
        let plain = Node::start(WhenStale::Failover, ReferenceHosts::new(Vec::new()));
        for (mut node, is_out) in
            [(plain, true), (with_manual_failback(WhenStale::Failover), false)]
        {
            assert_eq!(node.effective_verdicts().await, "f- i+");
            node.board.set_cooling_down(&"f".parse().unwrap(), &"m".parse().unwrap());
            assert_eq!(node.effective_verdicts().await.contains("f-"), is_out);
        }
    }
}
