//! Computes the answers that clients currently get. Status, metrics and the console all use this result.
//!
//! The result holds the share of queries that get each kind of answer, and the failing endpoints that are still in
//! answers. It is based on the committed health results, and also on this node's own results if the node is a member
//! without a quorum. The shares come from the queries of the last minute. If there were none, equal demand from every
//! country is assumed.
//!
//! ```text
//! replicated state, minus endpoints that local probes exclude --------+
//! health check results: served, or local without a quorum ---------+--> shares of the queries, failing endpoints
//! queries of the last minute, or else equal demand per country -------+
//! ```

use super::facts::StateFacts;
use super::names::{Listing, Selection};
use super::overview::{Overview, OverviewKey};
use super::progress::Progress;
use super::shared::SharedViews;
use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::context::consistency::has_lost_quorum;
use crate::context::now_ms;
use crate::features::Features;
use crate::incidents::grouping::Incident;
use crate::incidents::tracking::continued;
use crate::outcomes::Evidence;
use crate::outcomes::conditions::{Conditions, with_only};
use crate::outcomes::names::{Outcomes, Shares, to_percent};
use crate::outcomes::requests::Requests;
use gslb_api::Basis;
use gslb_api::{ClientsNow, ClientsState, TrafficReply};
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::demand::{
    AffectedNames, Cells, ClientAnswers, ClientShares, KeptTraffic, Loads, QueryRates, Tally,
    capacities,
};
use gslb_model::{AppId, DnsName, EndpointId};
use gslb_state::history::RecentChanges;
use gslb_state::{Checks, ServedState, State, Subject};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use tokio::time::timeout;

/// The current answers of this node, and their effect on clients.
#[derive(Default)]
pub(crate) struct CurrentAnswers {
    /// The served state.
    pub(crate) state: ServedState,
    pub(crate) checks: Checks,
    /// Shares of the clients by the kind of answer that they get. `None` if there is no steered name.
    pub(crate) clients: Option<ClientsNow>,
    /// Endpoints that are in answers although they fail their health checks.
    pub(crate) failing: BTreeSet<EndpointId>,
    /// How the clients of each name are doing.
    pub(crate) outcomes: Outcomes,
    pub(crate) requests: Arc<Requests>,
    /// The app to which the state and the incidents are limited.
    pub(crate) app: Option<AppId>,
    /// The incidents, with the worst effect on clients first.
    pub(crate) incidents: Vec<Incident>,
    /// The recent query rates of the cluster. Empty if collecting the demand timed out.
    pub(crate) rates: QueryRates,
    /// The load of the regions. `None` if no region declares a capacity, or if no queries were sampled.
    pub(crate) loads: Option<Loads>,
    /// The traffic that stays in the regions that shed some.
    pub(crate) kept: KeptTraffic,
    /// The answers per second that `app` has in each region, and the measured time in seconds.
    pub(crate) app_loads: Option<(Loads, u64)>,
    pub(crate) tally: Option<Arc<Tally>>,
    /// The parts that do not depend on the demand.
    steady: Arc<Steady>,
}

#[derive(Default)]
struct Steady {
    /// The conditions of the troubled names.
    conditions: Conditions,
    /// The answers for equal demand on all names. They cover the names without recent queries, which may be queried at
    /// any time. `None` if there is no steered name.
    assumed: Option<ClientAnswers>,
    facts: OnceLock<StateFacts>,
}

impl CurrentAnswers {
    /// Computes the answers from a state alone.
    #[cfg(test)]
    pub(crate) fn from_state(state: &ServedState) -> Self {
        Self::with_own_verdicts(state, BTreeMap::new())
    }

    /// Computes the answers for equal demand from every country. `own_verdicts` is empty for a member with a quorum.
    pub(super) fn with_own_verdicts(
        state: &ServedState,
        own_verdicts: BTreeMap<Subject, bool>,
    ) -> Self {
        let inputs = Inputs { served: state.clone(), own_verdicts, ..Inputs::default() };
        inputs.answers(None, now_ms(state), |state| Arc::new(Cells::uniform(state)))
    }

    /// Computes the answers of a member that has a quorum and has sampled no queries, at a simulated time.
    #[cfg(test)]
    pub(crate) fn simulated(
        served: ServedState,
        recorder: &crate::incidents::history::recorder::Recorder,
        uniform_demand: &Arc<Cells>,
        now_ms: u64,
    ) -> Self {
        let open = Arc::clone(&recorder.incidents);
        let requests = Arc::clone(&recorder.requests);
        let stepping_down = served.leaders_in_switchover(now_ms);
        let inputs = Inputs { served, stepping_down, open, requests, ..Inputs::default() };
        inputs.answers(None, now_ms, |_| Arc::clone(uniform_demand))
    }

    /// Returns the parts of the status that no measurement changes. The first call for a state computes them.
    pub(crate) fn facts(&self) -> &StateFacts {
        self.steady.facts.get_or_init(|| StateFacts::new(self))
    }

    /// Returns the answers of one app's names.
    pub(crate) fn of_app(&self, app: &AppId) -> Self {
        let names = self.state.apps.owners.names.iter().filter(|(_, owner)| *owner == app);
        let (state, checks) =
            (with_only(&self.state, names.map(|(name, _)| name)), self.checks.clone());
        let answers_for =
            |cells: &Cells| ClientAnswers::new(cells, &state, &checks, &BTreeSet::new());
        let answers = answers_for(&Cells::uniform(&state));
        let tally = self.tally.clone().unwrap_or_default();
        let cells = Cells::new(&tally, &state);
        let (measured, app_loads) =
            (answers_for(&cells), Some((cells.loads(&state), tally.covers_s)));
        let outcomes = self.outcomes.within(&state);
        let requests = Arc::new(self.requests.within(&state));
        let clients = measured.as_ref().or(answers.as_ref()).map(|answers| {
            with_requests(
                clients_now(&answers.shares, Basis::of_prediction(measured.is_some())),
                &outcomes,
                &requests,
            )
        });
        let incidents = self.incidents.iter().filter_map(|incident| incident.of_app(app)).collect();
        let (failing, rates) = (answers.unwrap_or_default().failing, self.rates.clone());
        Self {
            state,
            checks,
            clients,
            failing,
            outcomes,
            requests,
            app: Some(app.clone()),
            incidents,
            rates,
            loads: self.loads.clone(),
            kept: self.kept.clone(),
            app_loads,
            tally: None,
            steady: Arc::default(),
        }
    }
}

#[derive(Default)]
struct Inputs {
    served: ServedState,
    own_verdicts: BTreeMap<Subject, bool>,
    /// The leaders that count as passing, because a clean switchover is no failure.
    stepping_down: Vec<EndpointId>,
    cells: Option<Arc<Cells>>,
    /// The demand from which `cells` was computed.
    tally: Option<Arc<Tally>>,
    /// Zones for which this node answers every query with SERVFAIL.
    servfail: BTreeSet<DnsName>,
    open: Arc<[Incident]>,
    requests: Arc<Requests>,
}

impl Inputs {
    fn has_same_demand(&self, other: &Self) -> bool {
        self.cells.as_ref().map(Arc::as_ptr) == other.cells.as_ref().map(Arc::as_ptr)
            && Arc::ptr_eq(&self.requests, &other.requests)
    }

    fn has_same_answers(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.served, &other.served)
            && self.own_verdicts == other.own_verdicts
            && self.stepping_down == other.stepping_down
            && self.servfail == other.servfail
            && self.open == other.open
            && self.requests.differently_harmed(&other.requests).is_empty()
    }

    /// Computes the result. `last` is a result for the same answers and another demand, whose other parts are reused.
    fn answers(
        &self,
        last: Option<&CurrentAnswers>,
        now_ms: u64,
        uniform_demand: impl FnOnce(&State) -> Arc<Cells>,
    ) -> CurrentAnswers {
        let state = self.served.clone();
        let checks = Checks::from_state(&state).with_local(&self.own_verdicts);
        let evidence =
            Evidence { state: &state, checks: &checks, requests: &self.requests, now_ms };
        let steady = match last {
            Some(last) => Arc::clone(&last.steady),
            None => Arc::new(Steady {
                conditions: evidence.troubled_conditions(),
                assumed: self.answers_for(&uniform_demand(&state), &checks),
                facts: OnceLock::new(),
            }),
        };

        let cells = self.cells.as_deref().filter(|cells| cells.config == state.config_revision());
        let measured = cells.and_then(|cells| self.answers_for(cells, &checks));
        let unaffected = AffectedNames::new();
        let shares = Shares {
            measured: measured.as_ref().map_or(&unaffected, |answers| &answers.names),
            assumed: steady.assumed.as_ref().map_or(&unaffected, |answers| &answers.names),
        };
        let outcomes = Outcomes::new(evidence, &steady.conditions, shares);
        let clients = measured.as_ref().or(steady.assumed.as_ref()).map(|answers| {
            let by_answers = clients_now(&answers.shares, Basis::of_prediction(measured.is_some()));
            with_requests(by_answers, &outcomes, &self.requests)
        });

        // An incident with failing requests has their present share.
        let incidents = match last {
            Some(last) if self.requests.harmed().next().is_none() => last.incidents.clone(),
            _ => continued(evidence, &steady.conditions, &self.open),
        };
        let has_loads = measured.is_some() && !capacities(&state).is_empty();
        let loads = if has_loads { cells.map(|cells| cells.loads(&state)) } else { None };
        let kept = cells.map(|cells| KeptTraffic::new(cells, &state)).unwrap_or_default();
        CurrentAnswers {
            state,
            checks,
            clients,
            failing: steady.assumed.iter().flat_map(|answers| &answers.failing).cloned().collect(),
            outcomes,
            requests: Arc::clone(&self.requests),
            app: None,
            incidents,
            rates: self.tally.as_deref().map(Tally::query_rates).unwrap_or_default(),
            loads,
            kept,
            app_loads: None,
            tally: self.tally.clone(),
            steady,
        }
    }

    fn answers_for(&self, cells: &Cells, checks: &Checks) -> Option<ClientAnswers> {
        let state = self.served.with_passing_leaders(&self.stepping_down);
        ClientAnswers::new(cells, &state, checks, &self.servfail)
    }
}

/// Computes the answers that clients get now, and keeps the last result and the views that follow from it.
pub(crate) struct Clients {
    features: Arc<Features>,
    /// The last result, because console pages, terminals and Prometheus request it at the same time.
    last_answers: Mutex<Option<(Inputs, Arc<CurrentAnswers>)>>,
    /// Locked while a result is computed, so that concurrent readers wait for it.
    turn: Arc<tokio::sync::Mutex<()>>,
    pub(crate) recent_changes: Mutex<RecentChanges>,
    pub(super) overviews: SharedViews<OverviewKey, Overview>,
    pub(super) progress: Progress,
    pub(super) listings: SharedViews<Selection, Listing>,
    pub(super) flows: SharedViews<(), TrafficReply>,
}

impl Clients {
    pub(crate) fn new(features: Arc<Features>) -> Self {
        Self {
            features,
            last_answers: Mutex::default(),
            turn: Arc::default(),
            recent_changes: Mutex::default(),
            overviews: SharedViews::default(),
            progress: Progress::default(),
            listings: SharedViews::default(),
            flows: SharedViews::default(),
        }
    }

    /// Returns the result that was computed last, for a metrics scrape.
    pub(crate) fn last_answers(&self) -> Arc<CurrentAnswers> {
        let last = self.last_answers.lock();
        last.as_ref().map(|(_, answers)| Arc::clone(answers)).unwrap_or_default()
    }

    /// Returns the answers in the state that this node serves now.
    pub(crate) async fn current_answers(self: &Arc<Self>) -> Arc<CurrentAnswers> {
        let Features { context, capacity, dnssec, probes, serving, .. } = &*self.features;
        let demand = timeout(DEMAND_TIMEOUT, capacity.demand()).await.ok();
        let (cells, tally) = demand.map(|demand| (demand.cells, demand.tally)).unzip();

        let turn = Arc::clone(&self.turn).lock_owned().await;
        let served = context.cluster.served_state();
        let raft = context.cluster.status();
        // Use this node's local probe results only while it has no quorum and therefore cannot commit them.
        let lacks_quorum = has_lost_quorum(&raft) && !context.cluster.is_observer();
        let own = if lacks_quorum { probes.board.verdicts() } else { BTreeMap::new() };
        let state = served.clone();
        let servfail = match serving.answers_servfail() {
            true => served.config.zones.keys().cloned().collect(),
            false => dnssec.keys.zones_without_key().into_iter().collect(),
        };
        let inputs = Inputs {
            stepping_down: served.leaders_in_switchover(now_ms(&served)),
            served,
            own_verdicts: own,
            cells,
            tally,
            servfail,
            open: self.features.incidents.sightings.borrow().open(),
            requests: self.features.incidents.requests(),
        };
        let last = match &*self.last_answers.lock() {
            Some((cached, answers)) if cached.has_same_answers(&inputs) => {
                if cached.has_same_demand(&inputs) {
                    return Arc::clone(answers);
                }
                Some(Arc::clone(answers))
            }
            _ => None,
        };
        let (clients, uniform) = (Arc::clone(self), Arc::clone(&capacity.uniform_demand));
        // A metrics scrape needs this result too, so the work is never refused as busy.
        let work = move || {
            let _turn = turn;
            let now_ms = now_ms(&inputs.served);
            let answers =
                Arc::new(inputs.answers(last.as_deref(), now_ms, |state| uniform.cells(state)));
            *clients.last_answers.lock() = Some((inputs, Arc::clone(&answers)));
            answers
        };
        // If the computation panics, return the replicated state with empty results.
        let unknown = |_| Arc::new(CurrentAnswers { state, ..CurrentAnswers::default() });
        on_thread(Priority::Low, work).await.unwrap_or_else(unknown)
    }
}

pub(crate) fn clients_now(shares: &ClientShares, basis: Basis) -> ClientsNow {
    let ClientShares { healthy, failing, unchecked, fallback, unanswered, away } =
        shares.map(to_percent);
    let state = match () {
        () if failing + fallback + unanswered > 0.0 => ClientsState::Failing,
        () if away > 0.0 => ClientsState::Moved,
        () => ClientsState::Well,
    };
    ClientsNow {
        state,
        healthy,
        failing,
        unchecked,
        fallback,
        unanswered,
        away,
        basis,
        harmed_names: 0,
        names_with_lost_family: 0,
        failed_requests: None,
    }
}

/// Adds the harmed names and the failed requests to the shares of the answers.
fn with_requests(clients: ClientsNow, outcomes: &Outcomes, requests: &Requests) -> ClientsNow {
    ClientsNow {
        harmed_names: outcomes.harmed().count(),
        names_with_lost_family: outcomes.lost_families().count(),
        failed_requests: requests.total().failed_ratio().map(to_percent),
        ..clients
    }
}

/// Raises the share of clients without an address to `servfail`, the measured share of the queries that get SERVFAIL.
/// The other shares shrink in proportion.
pub(crate) fn with_servfail(clients: ClientsNow, servfail: f64) -> ClientsNow {
    let ClientsNow { healthy, failing, unchecked, fallback, unanswered, away, .. } = clients;
    if servfail * 100.0 <= unanswered {
        return clients;
    }
    let scale = (1.0 - servfail) / (100.0 - unanswered);
    let shares = ClientShares { healthy, failing, unchecked, fallback, unanswered, away };
    let shares = ClientShares { unanswered: servfail, ..shares.map(|part| part * scale) };
    ClientsNow {
        harmed_names: clients.harmed_names,
        names_with_lost_family: clients.names_with_lost_family,
        failed_requests: clients.failed_requests,
        ..clients_now(&shares, Basis::Forecast)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::as_served;
    use crate::incidents::scene::Scene;

    #[test]
    fn facts_are_computed_again_for_another_state_but_not_for_another_demand() {
        let mut scene = Scene::new(3);
        let inputs = |scene: &Scene| Inputs { served: as_served(&scene.0), ..Inputs::default() };
        let uniform = |state: &State| Arc::new(Cells::uniform(state));
        let calm = inputs(&scene);
        let first = calm.answers(None, 0, uniform);
        let later = calm.answers(Some(&first), 0, uniform);
        assert!(std::ptr::eq(first.facts(), later.facts()));

        scene.fail(0..3, "fra");
        assert!(!inputs(&scene).has_same_answers(&calm));
    }
}
