//! Queries every name at every node throughout a day, and compares the answers with what the world expects.

use crate::rows::{Client, Row, Service};
use crate::verdict::{Aspect, Verdict};
use crate::world::{Addresses, Audience, World};
use gslb_slowdown::scaled;
use gslb_tests::client::Query;
use gslb_tests::wait;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The source address of the resolver that all clients outside the office use.
pub(crate) const PUBLIC_RESOLVER: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 253);

/// The pause between two rounds. Each round sends one query of each client to each node.
const PAUSE: Duration = Duration::from_millis(200);
/// The number of rounds without an outdated answer after which a move is complete. A server with a small share appears
/// only in some rounds.
const QUIET_ROUNDS: u64 = 15;

/// The answers that the clients may demand of a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// The node gives the expected answer to every query.
    Serve,
    /// The node starts or stops. Any answer that it gives is the expected one.
    Restart,
    /// The node is cut off. It gives a permitted answer to every query.
    Isolated,
    /// The node has started with old data, and is still cut off. Any answer that it gives is a permitted one.
    Booting,
    /// The node is not queried.
    Off,
}

/// The addresses that the answers to one client may have.
#[derive(Clone, Default)]
struct Expectation {
    present: Addresses,
    /// The addresses from before a move that is still under way.
    earlier: Addresses,
    when_isolated: Addresses,
    /// Whether a node that is cut off may return no address, because it has seen only the demotion of a leader.
    follows_election: bool,
    /// Whether such a node has just returned.
    was_isolated: bool,
}

#[derive(Clone)]
struct Rules {
    duties: Vec<Duty>,
    /// One entry for each audience.
    expectations: Vec<Expectation>,
}

struct Shared {
    rules: Rules,
    /// The number of rounds that have begun.
    round: u64,
    /// For each row, the last round with an outdated answer, and a description of that answer.
    outdated: BTreeMap<&'static str, (u64, String)>,
}

/// The clients of all rows. They stop when this value is dropped.
pub(crate) struct Clients {
    shared: Arc<Mutex<Shared>>,
    verdict: Verdict,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Grade {
    Right,
    Outdated,
    Wrong,
}

/// Returns the addresses that a server gives a client, or `None` if it does not respond.
pub(crate) fn ask(audience: &Audience, server: SocketAddr) -> Option<Addresses> {
    let query = Query::new(&audience.name, "A").within(Duration::from_secs(3));
    let query = match audience.client {
        Client::Germany => query.subnet("194.25.0.0/24").source(PUBLIC_RESOLVER.into()),
        Client::UnitedStates => query.subnet("12.0.0.0/24").source(PUBLIC_RESOLVER.into()),
        Client::Japan => query.subnet("133.11.0.0/24").source(PUBLIC_RESOLVER.into()),
        Client::Office => query,
    };
    let response = query.send(server).or_else(|_| query.send(server)).ok()?;
    Some(response.data().iter().filter_map(|record| record.parse().ok()).collect())
}

/// Returns whether an answer has an address, and no address outside `allowed`.
pub(crate) fn is_among(answer: &Addresses, allowed: &Addresses) -> bool {
    !answer.is_empty() && answer.is_subset(allowed)
}

impl Rules {
    fn grade(&self, node: usize, audience: usize, answer: Option<&Addresses>) -> Grade {
        let expectation = &self.expectations[audience];
        match (self.duties[node], answer) {
            (Duty::Off, _) | (Duty::Restart | Duty::Booting, None) => Grade::Right,
            (_, None) => Grade::Wrong,
            (_, Some(answer)) if is_among(answer, &expectation.present) => Grade::Right,
            (Duty::Isolated | Duty::Booting, Some(answer))
                if is_among(answer, &expectation.when_isolated) =>
            {
                Grade::Right
            }
            (Duty::Isolated | Duty::Booting, Some(answer))
                if answer.is_empty() && expectation.follows_election =>
            {
                Grade::Right
            }
            (_, Some(answer))
                if answer.is_empty()
                    && expectation.follows_election
                    && expectation.was_isolated =>
            {
                Grade::Outdated
            }
            (_, Some(answer))
                if is_among(answer, &(&expectation.present | &expectation.earlier)) =>
            {
                Grade::Outdated
            }
            _ => Grade::Wrong,
        }
    }
}

impl Clients {
    pub(crate) fn start(
        world: &World,
        nodes: Vec<(String, SocketAddr)>,
        verdict: &Verdict,
    ) -> Self {
        let rules = Rules {
            duties: vec![Duty::Off; nodes.len()],
            expectations: vec![Expectation::default(); world.audiences.len()],
        };
        let shared = Arc::new(Mutex::new(Shared { rules, round: 0, outdated: BTreeMap::new() }));
        let clients = Self { shared, verdict: verdict.clone() };
        clients.expect(world);
        clients.lock().rules.duties.fill(Duty::Serve);

        let sender = Sender {
            shared: Arc::downgrade(&clients.shared),
            audiences: world.audiences.clone(),
            nodes,
            verdict: verdict.clone(),
        };
        std::thread::spawn(move || sender.run());
        clients
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    /// Starts to expect the answers of a changed world. The previous answers count as outdated until [`Self::settle`].
    pub(crate) fn expect(&self, world: &World) {
        let mut shared = self.lock();
        for (audience, expectation) in world.audiences.iter().zip(&mut shared.rules.expectations) {
            let previous = std::mem::replace(&mut expectation.present, world.expected(audience));
            expectation.earlier.extend(previous);
            expectation.when_isolated = world.permitted(audience);
            expectation.follows_election = audience.row.service == Service::ElectedLeader;
        }
    }

    pub(crate) fn set_duty(&self, node: usize, duty: Duty) {
        let mut shared = self.lock();
        let previous = std::mem::replace(&mut shared.rules.duties[node], duty);
        if matches!(previous, Duty::Isolated | Duty::Booting) {
            for expectation in &mut shared.rules.expectations {
                expectation.earlier.extend(&expectation.when_isolated);
                expectation.was_isolated = true;
            }
        }
    }

    /// Waits until no node gives an outdated answer any more. A row fails if one still does after `limit`.
    pub(crate) fn settle(&self, limit: Duration) {
        let deadline = Instant::now() + scaled(limit);
        let first_round = self.lock().round;
        let mut last_timely_round = first_round;
        wait::until_true("the clients to move", || {
            let shared = self.lock();
            if Instant::now() < deadline {
                last_timely_round = shared.round;
            }
            let last_outdated =
                shared.outdated.values().map(|(round, _)| *round).max().unwrap_or(0);
            shared.round > last_outdated.clamp(first_round, last_timely_round) + QUIET_ROUNDS
        });

        let mut shared = self.lock();
        for (row, (round, description)) in std::mem::take(&mut shared.outdated) {
            if round > last_timely_round {
                self.verdict.fail(row, Aspect::Answers, format!("after {limit:?}, {description}"));
            }
        }
        for expectation in &mut shared.rules.expectations {
            expectation.earlier.clear();
            expectation.was_isolated = false;
        }
    }

    /// Lets the clients query for some time, and for at least as many rounds as a move needs.
    pub(crate) fn watch(&self, duration: Duration) {
        let end = Instant::now() + duration;
        let last_round = self.lock().round + QUIET_ROUNDS;
        wait::until_true("the time to pass", || {
            Instant::now() > end && self.lock().round > last_round
        });
    }
}

/// The thread that sends the queries.
struct Sender {
    shared: Weak<Mutex<Shared>>,
    audiences: Vec<Audience>,
    nodes: Vec<(String, SocketAddr)>,
    verdict: Verdict,
}

impl Sender {
    fn run(self) {
        while let Some(shared) = self.shared.upgrade() {
            shared.lock().round += 1;
            for node in 0..self.nodes.len() {
                self.query_node(&shared, node);
            }
            drop(shared);
            wait::let_time_pass(PAUSE);
        }
    }

    fn query_node(&self, shared: &Mutex<Shared>, node: usize) {
        let before = shared.lock().rules.clone();
        if before.duties[node] == Duty::Off {
            return;
        }

        let (node_name, address) = &self.nodes[node];
        for (position, audience) in self.audiences.iter().enumerate() {
            let answer = ask(audience, *address);
            let mut shared = shared.lock();
            // The script may have changed the rules while the query was under way.
            let grades =
                [&before, &shared.rules].map(|rules| rules.grade(node, position, answer.as_ref()));
            let Row { id, .. } = audience.row;
            let description = || {
                let expected = &before.expectations[position].present;
                match &answer {
                    Some(answer) => {
                        format!("at {node_name}, {}", audience.describe_mistake(answer, expected))
                    }
                    None => format!("{node_name} does not respond"),
                }
            };
            match grades.into_iter().min().unwrap() {
                Grade::Right => {}
                Grade::Outdated => {
                    let round = shared.round;
                    shared.outdated.insert(id, (round, description()));
                }
                Grade::Wrong => self.verdict.fail(id, Aspect::Answers, description()),
            }

            // Each further query to a silent node would delay the round by its timeout.
            if answer.is_none() {
                return;
            }
        }
    }
}
