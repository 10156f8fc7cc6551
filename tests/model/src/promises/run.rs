//! Plays a plan, and checks the DNS responses after each event.

use super::active_site;
use super::judge::{Case, Counts, Exception, Promise};
use super::plan::{Event, Expected, Plan};
use super::servers::{Client, Truth};
use super::world::World;
use crate::wire::{Family, Query, RESOLVER, zone_key};
use geo::PlaceTable;
use gslb_data_path::answer::Worker;
use gslb_data_path::compile::explain::{Asker, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::compile::{Compiler, Group, Published, Reason, ZoneKeys};
use gslb_data_path::outlook::shortage::all_down_names;
use gslb_data_path::outlook::{Outlook, remember_lineups};
use gslb_model::{DnsName, SteeredName, Target};
use gslb_state::feed::Serving;
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

/// The number of queries for each name, client and address family.
pub(super) const DRAWS: usize = 16;

#[derive(Debug)]
pub struct Violation {
    pub promise: Promise,
    pub detail: String,
}

impl Display for Violation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.promise, self.detail)
    }
}

/// A check that runs after the last event, and before each event that restores the quorum.
pub type FurtherCheck = fn(&Run) -> Result<(), Violation>;

type Question = (DnsName, Client, bool);
pub type Answers = BTreeMap<Question, Counts>;

pub struct Run {
    pub world: World,
    /// While the node is alone, a cluster with a quorum that sees the same events.
    pub(super) twin: Option<World>,
    pub(super) compared_names: usize,
    /// The number of checked answers to clients that are held.
    pub(super) held_clients: usize,
    expectations: usize,
    /// The sites that names with `single_site` have left through a failure.
    pub(super) stale: active_site::Sites,
    pub exceptions: BTreeSet<Exception>,
    pub reasons: BTreeSet<Reason>,
    compiler: Compiler,
    pub(super) geoip: Arc<PlaceTable>,
}

pub(super) fn query((name, client, is_ipv4): &Question, draw: usize) -> Query<'_> {
    let network = [20, 22, 10][*client as usize];
    let family = if *is_ipv4 { Family::V4 } else { Family::V6 };
    Query {
        name,
        family,
        client: [network, 0, draw as u8, 1].into(),
        has_ecs: *client != Client::Office,
    }
}

pub fn require(
    is_kept: bool,
    promise: Promise,
    detail: impl FnOnce() -> String,
) -> Result<(), Violation> {
    if is_kept { Ok(()) } else { Err(Violation { promise, detail: detail() }) }
}

/// Reads each lineup that earlier states have left, as a node does. The data path asserts that it is still right.
fn check_shared_lineups(state: &ServedState) {
    remember_lineups(state);
    all_down_names(state);
}

impl Run {
    /// Fails if the traffic file is invalid.
    pub fn new(plan: &Plan) -> Result<Self, String> {
        let (world, mut compiler) = (World::new(plan)?, Compiler::new(1));
        let key = plan.is_signed.then(|| ("z.example".parse().unwrap(), Some(zone_key())));
        compiler.set_keys(Arc::new(ZoneKeys::from_iter(key)));
        Ok(Self {
            world,
            twin: None,
            compared_names: 0,
            held_clients: 0,
            expectations: 0,
            stale: BTreeMap::new(),
            exceptions: BTreeSet::new(),
            reasons: BTreeSet::new(),
            compiler,
            geoip: Arc::new(PlaceTable::empty()),
        })
    }

    pub fn names(&self) -> impl Iterator<Item = &Arc<SteeredName>> {
        self.world.config.names.values().filter(|it| it.pool.as_str() != "filler")
    }

    /// Plays and checks the events, and then repairs everything.
    ///
    /// A violation of `further` is returned only if all other checks pass, so that a known one hides none of them.
    pub fn play(&mut self, events: &[Event], further: FurtherCheck) -> Result<(), Violation> {
        let mut first = self.check(true)?;
        let initial = self.world.served();

        let mut without_quorum = Ok(());
        for event in events {
            if self.world.nodes.is_alone() && matches!(event, Event::RegainQuorum | Event::TakeOver)
            {
                without_quorum = without_quorum.and(further(self));
            }
            self.play_event(event)?;
        }
        let last = self.current_answers();
        self.check_causes()?;
        let at_end = further(self);

        // An observer and a restarted member compile from scratch.
        let committed = self.world.committed();
        let restarted = State::decode(&committed.encode()).unwrap();
        require(restarted == *committed, Promise::Stable, || {
            "a restart changes the state".to_owned()
        })?;
        let observed = self.world.nodes.on_observer(Serving::from_state(committed).state().clone());
        same(&last, &self.answers_in(&observed), "on an observer")?;

        self.world.repair();
        // A takeover changes the random draws.
        let history = self.world.committed().draw_history();
        if history != initial.draw_history() {
            first = self.answers_in(&State { history, ..State::clone(&initial) });
        }
        same(&first, &self.check(true)?, "after the repair")?;

        at_end.and(without_quorum)
    }

    fn play_event(&mut self, event: &Event) -> Result<(), Violation> {
        match event {
            Event::Expect(expected) => return self.expect(expected),
            Event::Briefly(event) => return self.start(event),
            _ => {}
        }

        for has_started in [false, true] {
            let before = active_site::sites(&self.world);
            if has_started {
                self.twin.iter_mut().chain([&mut self.world]).for_each(World::settle);
            } else {
                self.start(event)?;
            }
            let broken = active_site::broken_rule(&self.world, &before, event);
            require(broken.is_none(), Promise::Standby, || broken.unwrap_or_default())?;
            self.check_postponed_switches(&before)?;
            self.check_single_sites(&before, if has_started { &Event::Wait } else { event })?;
        }

        self.check_failovers()?;
        let answers = self.check(false)?;
        self.check_held_clients(&answers)?;
        self.compare_with_quorum(&answers)
    }

    pub fn check(&mut self, is_all_well: bool) -> Result<Answers, Violation> {
        let state = self.world.served();
        check_shared_lineups(&state);
        let published = self.compiler.compile(&state, &self.geoip).unwrap();
        let (answers, places) =
            (self.answers(&published), self.compiler.patched_geoip(&state, &self.geoip).unwrap());
        for (question @ &(ref name, client, is_ipv4), counts) in &answers {
            let truth = &Truth { world: &self.world, settings: &state, client };
            let permitted = &truth.servers(&self.world.config.names[name], false);
            for (promise, exception) in
                (Case { truth, permitted, is_ipv4, counts, draws: DRAWS }).findings(is_all_well)
            {
                require(exception.is_some(), promise, || format!("{question:?} gets {counts:?}"))?;
                self.exceptions.extend(exception);
            }
            require(
                active_site::is_followed(truth, name, is_ipv4, permitted, counts),
                Promise::Standby,
                || format!("{question:?} gets {counts:?}, outside the active site"),
            )?;
            if client == Client::European && !is_all_well {
                check_predictions(&state, &places, &published, question)?;
            }
        }
        if !self.world.cut.is_empty() {
            self.check_paths(&state, &published, &answers)?;
        }
        Ok(answers)
    }

    pub(super) fn current_answers(&mut self) -> Answers {
        let published = self.publish();
        self.answers(&published)
    }

    pub(super) fn places(&mut self, state: &State) -> Arc<PlaceTable> {
        self.compiler.patched_geoip(state, &self.geoip).unwrap()
    }

    pub(super) fn publish(&mut self) -> Published {
        let state = self.world.served();
        self.compiler.compile(&state, &self.geoip).unwrap()
    }

    /// Compares the share of the responses that contain each address with an example.
    pub fn expect(&mut self, expected: &Expected) -> Result<(), Violation> {
        let (published, worker) = (self.publish(), &mut Worker::new(Arc::default()));
        let question = (expected.name.clone(), expected.client, expected.is_ipv4);
        let counts = resolve(&question, 2_000, worker, &published);
        let percents = Counts::from_iter(
            counts.into_iter().map(|(address, count)| (address, (count + 10) / 20)),
        );
        let is_met = percents.keys().eq(expected.percents.keys())
            && percents
                .values()
                .zip(expected.percents.values())
                .all(|(got, wanted)| got.abs_diff(*wanted) <= 3);
        self.expectations += 1;
        require(is_met, Promise::Example, || {
            format!(
                "`expect` number {} below this line expected `{expected}`, but got `{}`",
                self.expectations,
                Expected { percents, ..expected.clone() }
            )
        })
    }

    /// Compiles a state from scratch, and resolves every name.
    pub fn answers_in(&self, state: &State) -> Answers {
        let state = ServedState::without_additions(state.clone());
        self.answers(&Compiler::new(1).compile(&state, &self.geoip).unwrap())
    }

    /// Compiles a state from scratch, and repeats one IPv4 query of a client in Europe. Counts one address of each
    /// response, because a client uses only one.
    pub fn sample(&self, state: &State, name: &DnsName, draws: usize) -> Counts {
        let state = ServedState::without_additions(state.clone());
        let published = Compiler::new(1).compile(&state, &self.geoip).unwrap();
        let question = (name.clone(), Client::European, true);
        let mut worker = Worker::new(Arc::default());
        let mut counts = Counts::new();
        for draw in 0..draws {
            let response = query(&question, draw).send(&mut worker, &published);
            *counts.entry(response.addresses.first().copied()).or_default() += 1;
        }
        counts
    }

    /// Resolves every name for every client.
    fn answers(&self, published: &Published) -> Answers {
        let has_ipv6 = self.world.config.pools.values().any(|it| it.families(None).v6);
        let has_sources =
            self.names().any(|name| name.pools.iter().any(|it| !it.sources.is_empty()));
        let clients =
            &[Client::European, Client::American, Client::Office][..2 + usize::from(has_sources)];
        let (mut answers, mut worker) = (Answers::new(), Worker::new(Arc::default()));
        for (name, client) in
            self.names().flat_map(|name| clients.iter().map(move |it| (name, *it)))
        {
            for is_ipv4 in [true, false].into_iter().take(1 + usize::from(has_ipv6)) {
                let question = (name.name.clone(), client, is_ipv4);
                let counts = resolve(&question, DRAWS, &mut worker, published);
                answers.insert(question, counts);
            }
        }
        answers
    }
}

/// Repeats a query, and follows CNAME records as a resolver does.
pub(super) fn resolve(
    question: &Question,
    draws: usize,
    worker: &mut Worker,
    published: &Published,
) -> Counts {
    let mut counts = Counts::new();
    for query in (0..draws).map(|draw| query(question, draw)) {
        let mut response = query.send(worker, published);
        while let Some(name) = &response.cname.take() {
            response = Query { name, ..query }.send(worker, published);
        }
        let empty = response.addresses.is_empty().then_some(None);
        response
            .addresses
            .into_iter()
            .map(Some)
            .chain(empty)
            .for_each(|it| *counts.entry(it).or_default() += 1);
    }
    counts
}

pub fn same(one: &Answers, other: &Answers, when: &str) -> Result<(), Violation> {
    let differing = one.iter().zip(other.values()).find(|((_, a), b)| a != b);
    require(differing.is_none(), Promise::Stable, || format!("{when}: {differing:?}"))
}

/// Compares one response with `explain`, and with the outlook that previews and `status` read.
fn check_predictions(
    state: &ServedState,
    places: &Arc<PlaceTable>,
    published: &Published,
    question: &Question,
) -> Result<(), Violation> {
    let (query, kind) = (query(question, 0), if question.2 { Kind::V4 } else { Kind::V6 });
    let response = query.send(&mut Worker::new(Arc::default()), published);
    let served_kind = if response.cname.is_some() { Kind::Alias } else { kind };
    let got = Vec::from_iter(
        response
            .cname
            .map(Target::Alias)
            .into_iter()
            .chain(response.addresses.into_iter().map(Target::Address)),
    );

    let name = &state.config.names[query.name];
    let group = Group::all_of(name, state.config.resolves_aliases(name)).next().unwrap();
    let outlook = Outlook::for_group(state, group).unwrap();
    let predicted = Vec::from_iter(
        outlook.answer(&outlook.ranks(places.place_of(query.client).0), served_kind).targets(),
    );
    let is_predicted = got.iter().all(|it| predicted.contains(it));
    require(is_predicted, Promise::Truthful, || {
        format!("{question:?} gets {got:?}, but the outlook has {predicted:?}")
    })?;

    let asker = Asker::Subnet { client: query.client, resolver: RESOLVER };
    let explained =
        explain(state, places, query.name, asker, kind, published.lookup(query.name, &[])).unwrap();
    let regions =
        explained.regions.iter().chain(explained.fallback.iter().flat_map(|it| &it.regions));
    let given = regions.flat_map(|it| &it.endpoints).filter(|it| it.given).map(|it| &it.target);
    let given = Vec::from_iter(given.chain(explained.fallback.iter().flat_map(|it| &it.addresses)));
    // If several pools answer, `explain` lists only the endpoints of the most likely one.
    let is_explained = explained.pools.as_ref().is_some_and(|it| it.is_split())
        || got.iter().all(|it| given.contains(&&it.to_string()));
    require(is_explained, Promise::Truthful, || {
        format!("{question:?} gets {got:?}, but `explain` has {given:?}")
    })
}
