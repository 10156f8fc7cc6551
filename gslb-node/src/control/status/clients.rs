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

use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::context::consistency::has_lost_quorum;
use crate::features::Features;
use crate::incidents::conditions::with_only;
use crate::incidents::grouping::Incident;
use crate::incidents::tracking::continued;
use gslb_api::{ClientsNow, ClientsState};
use gslb_data_path::demand::{
    Cells, ClientAnswers, ClientShares, Loads, QueryRates, Tally, capacities,
};
use gslb_model::{AppId, DnsName, EndpointId};
use gslb_state::history::RecentChanges;
use gslb_state::{Checks, ServedState, State, Subject};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::spawn_blocking;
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
    /// The app to which the state and the incidents are limited.
    pub(crate) app: Option<AppId>,
    /// The incidents, with the worst effect on clients first.
    pub(crate) incidents: Vec<Incident>,
    /// The recent query rates of the cluster. Empty if collecting the demand timed out.
    pub(crate) rates: QueryRates,
    /// The load of the regions. `None` if no region declares a capacity, or if no queries were sampled.
    pub(crate) loads: Option<Loads>,
    /// The answers per second that `app` has in each region, and the measured time in seconds.
    pub(crate) app_loads: Option<(Loads, u64)>,
    pub(crate) tally: Option<Arc<Tally>>,
}

impl CurrentAnswers {
    /// Computes the answers from a state alone, assuming equal demand from every country.
    pub(crate) fn from_state(state: &ServedState) -> Self {
        let (own, cells, servfail) = Default::default();
        let inputs = Inputs {
            served: state.clone(),
            own_verdicts: own,
            cells,
            tally: None,
            open: Arc::default(),
            servfail,
        };
        inputs.answers(None, |state| Arc::new(Cells::uniform(state)))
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
        let clients = measured
            .as_ref()
            .or(answers.as_ref())
            .map(|it| clients_now(&it.shares, measured.is_some()));
        let incidents = self.incidents.iter().filter_map(|incident| incident.of_app(app)).collect();
        let (failing, rates) = (answers.unwrap_or_default().failing, self.rates.clone());
        Self {
            state,
            checks,
            clients,
            failing,
            app: Some(app.clone()),
            incidents,
            rates,
            loads: self.loads.clone(),
            app_loads,
            tally: None,
        }
    }
}

struct Inputs {
    served: ServedState,
    own_verdicts: BTreeMap<Subject, bool>,
    cells: Option<Arc<Cells>>,
    /// The demand from which `cells` was computed.
    tally: Option<Arc<Tally>>,
    /// Zones for which this node answers every query with SERVFAIL.
    servfail: BTreeSet<DnsName>,
    open: Arc<[Incident]>,
}

impl Inputs {
    fn has_same_demand(&self, other: &Self) -> bool {
        self.cells.as_ref().map(Arc::as_ptr) == other.cells.as_ref().map(Arc::as_ptr)
    }

    fn has_same_answers(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.served, &other.served)
            && self.own_verdicts == other.own_verdicts
            && self.servfail == other.servfail
            && self.open == other.open
    }

    /// Computes the result. `last` is a result for the same answers and another demand, whose other parts are reused.
    fn answers(
        &self,
        last: Option<&CurrentAnswers>,
        uniform_demand: impl FnOnce(&State) -> Arc<Cells>,
    ) -> CurrentAnswers {
        let state = self.served.clone();
        let checks = Checks::from_state(&state).with_local(&self.own_verdicts);
        let current_cells =
            self.cells.clone().filter(|cells| cells.config == state.config_revision());
        let answers_for =
            |cells: &Cells| ClientAnswers::new(cells, &state, &checks, &self.servfail);
        let measured = current_cells.as_deref().and_then(answers_for);
        // If no demand was measured or any health check fails, also compute the answers for equal demand on all names.
        // This finds the failing endpoints of names without recent queries, which may be queried at any time.
        let uniform = match measured.is_none() || (last.is_none() && checks.have_failures()) {
            true => answers_for(&uniform_demand(&state)),
            false => None,
        };
        let shares = measured.as_ref().or(uniform.as_ref()).map(|answers| answers.shares);
        let clients = shares.map(|shares| clients_now(&shares, measured.is_some()));
        let rates = self.tally.as_deref().map(Tally::query_rates).unwrap_or_default();
        let failing =
            last.map_or_else(|| uniform.unwrap_or_default().failing, |it| it.failing.clone());
        let cells = current_cells.filter(|_| measured.is_some() && !capacities(&state).is_empty());
        let loads = cells.map(|cells| cells.loads(&state));
        let incidents =
            last.map_or_else(|| continued(&state, &checks, &self.open), |it| it.incidents.clone());
        CurrentAnswers {
            state,
            checks,
            clients,
            failing,
            app: None,
            incidents,
            rates,
            loads,
            app_loads: None,
            tally: self.tally.clone(),
        }
    }
}

/// Computes the answers that clients get now, and caches the last result.
pub(crate) struct Clients {
    features: Arc<Features>,
    /// The last result, because console pages, terminals and Prometheus request it at the same time.
    last_answers: Mutex<Option<(Inputs, Arc<CurrentAnswers>)>>,
    pub(crate) recent_changes: Arc<Mutex<RecentChanges>>,
}

impl Clients {
    pub(crate) fn new(features: Arc<Features>) -> Self {
        Self { features, last_answers: Mutex::default(), recent_changes: Arc::default() }
    }

    /// Returns the client shares that were computed last, for a metrics scrape.
    pub(crate) fn last_clients(&self) -> Option<ClientsNow> {
        let last = self.last_answers.lock();
        last.as_ref()?.1.clients.clone()
    }

    pub(crate) async fn current_answers(
        self: &Arc<Self>,
        served: ServedState,
    ) -> Arc<CurrentAnswers> {
        let Features { context, capacity, dnssec, probes, serving, .. } = &*self.features;
        let demand = timeout(DEMAND_TIMEOUT, capacity.demand()).await.ok();
        let (cells, tally) = demand.map(|demand| (demand.cells, demand.tally)).unzip();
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
            served,
            own_verdicts: own,
            cells,
            tally,
            servfail,
            open: self.features.incidents.sightings.borrow().open(),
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
        // The computation is slow with many queried names and client locations, so use the blocking pool.
        let work = move || {
            let answers = Arc::new(inputs.answers(last.as_deref(), |state| uniform.cells(state)));
            *clients.last_answers.lock() = Some((inputs, Arc::clone(&answers)));
            answers
        };
        // If the computation panics, return the replicated state with empty results.
        let unknown = |_| Arc::new(CurrentAnswers { state, ..CurrentAnswers::default() });
        spawn_blocking(work).await.unwrap_or_else(unknown)
    }
}

pub(crate) fn clients_now(shares: &ClientShares, measured: bool) -> ClientsNow {
    let ClientShares { healthy, failing, unchecked, fallback, unanswered, away } =
        shares.map(to_percent);
    let state = match () {
        () if failing + fallback + unanswered > 0.0 => ClientsState::Failing,
        () if away > 0.0 => ClientsState::Moved,
        () => ClientsState::Well,
    };
    ClientsNow { state, healthy, failing, unchecked, fallback, unanswered, away, measured }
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
    clients_now(&ClientShares { unanswered: servfail, ..shares.map(|part| part * scale) }, true)
}

/// Converts a share to a percentage with one decimal. Never rounds to 0 or 100 unless the share is 0 or 1.
fn to_percent(share: f64) -> f64 {
    /// Tolerance for floating-point error in sums of shares.
    const EPSILON: f64 = 1e-9;
    match (share * 1_000.0).round() / 10.0 {
        _ if share < EPSILON => 0.0,
        _ if share > 1.0 - EPSILON => 100.0,
        percent => percent.clamp(0.1, 99.9),
    }
}
