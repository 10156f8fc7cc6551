//! Computes the answers that clients currently get. Status, metrics and the console all use this result.
//!
//! ```text
//! replicated state, minus endpoints that local probes exclude --------+
//! health check results: committed, or local without a quorum ---------+--> shares of the queries, failing endpoints
//! queries of the last minutes, or else equal demand per country ------+
//! ```

use crate::capacity::loads::PATIENCE;
use crate::context::consistency::is_lost;
use crate::features::Features;
use gslb_api::{ClientsNow, ClientsState};
use gslb_data_path::compile::OwnVerdicts;
use gslb_data_path::compile::subtract::{Subtracted, without};
use gslb_data_path::demand::{Cells, ClientAnswers, ClientShares};
use gslb_model::{DnsName, EndpointId};
use gslb_state::{Checks, State};
use gslb_sync::IgnorePoison;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use tokio::task::spawn_blocking;

/// The current answers of this node, and their effect on clients.
#[derive(Default)]
pub(crate) struct AnswersNow {
    /// The replicated state, without the endpoints that this node excludes based on its own probes.
    pub(crate) state: Arc<State>,
    pub(crate) checks: Checks,
    /// Shares of the clients by the kind of answer that they get. `None` if there is no steered name.
    pub(crate) clients: Option<ClientsNow>,
    /// Endpoints that are in answers although they fail their health checks.
    pub(crate) failing: BTreeSet<EndpointId>,
}

#[cfg(test)]
impl AnswersNow {
    /// Computes the answers from a state alone, assuming equal demand from every country.
    pub(crate) fn of(state: &State) -> Self {
        let (subtracted, own, cells, servfail) = Default::default();
        let basis = Basis { agreed: Arc::new(state.clone()), subtracted, own, cells, servfail };
        basis.answers(|state| Arc::new(Cells::alike(state)))
    }
}

struct Basis {
    agreed: Arc<State>,
    subtracted: Arc<Subtracted>,
    own: OwnVerdicts,
    cells: Option<Arc<Cells>>,
    /// Zones for which this node answers every query with SERVFAIL.
    servfail: BTreeSet<DnsName>,
}

/// Cache of the last result, because console pages, terminals and Prometheus request it at the same time.
#[derive(Default)]
pub(crate) struct LastAnswers(Mutex<Option<(Basis, Arc<AnswersNow>)>>);

impl LastAnswers {
    fn of(&self, basis: &Basis) -> Option<Arc<AnswersNow>> {
        let last = self.0.lock().ignore_poison();
        last.as_ref().filter(|(of, _)| of.is(basis)).map(|(_, now)| Arc::clone(now))
    }

    fn keep(&self, basis: Basis, now: &Arc<AnswersNow>) {
        let mut last = self.0.lock().ignore_poison();
        *last = Some((basis, Arc::clone(now)));
    }
}

impl Basis {
    fn is(&self, other: &Self) -> bool {
        let same_cells = match (&self.cells, &other.cells) {
            (Some(one), Some(other)) => Arc::ptr_eq(one, other),
            (one, other) => one.is_none() && other.is_none(),
        };
        same_cells
            && Arc::ptr_eq(&self.agreed, &other.agreed)
            && (&self.subtracted, &self.own) == (&other.subtracted, &other.own)
            && self.servfail == other.servfail
    }

    fn answers(&self, alike: impl FnOnce(&State) -> Arc<Cells>) -> AnswersNow {
        let state = without(&self.agreed, &self.subtracted);
        let checks = Checks::agreed(&state).seen_by(&self.own);
        let asked = self.cells.clone().filter(|cells| cells.config_index == state.config_index);
        let found = |cells: &Cells| ClientAnswers::new(cells, &state, &checks, &self.servfail);
        let measured = asked.as_deref().and_then(found);
        // Also check uniform demand, because a name without recent queries may be queried at any time.
        let all = match measured.is_none() || checks.have_failures() {
            true => found(&alike(&state)),
            false => None,
        };
        let shares = measured.as_ref().or(all.as_ref()).map(|found| found.shares);
        let clients = shares.map(|shares| clients_now(&shares, measured.is_some()));
        AnswersNow { clients, failing: all.unwrap_or_default().failing, state, checks }
    }
}

/// Computes the answers that clients get now, and caches the last result.
pub(crate) struct Clients {
    features: Arc<Features>,
    last_answers: LastAnswers,
}

impl Clients {
    pub(crate) fn new(features: Arc<Features>) -> Self {
        Self { features, last_answers: LastAnswers::default() }
    }

    /// Returns the client shares that were computed last, for a metrics scrape.
    pub(crate) fn last_clients(&self) -> Option<ClientsNow> {
        let last = self.last_answers.0.lock().ignore_poison();
        last.as_ref()?.1.clients.clone()
    }

    pub(crate) async fn answers_now(self: &Arc<Self>, agreed: Arc<State>) -> Arc<AnswersNow> {
        let Features { context, capacity, dnssec, probes, serving, .. } = &*self.features;
        let cells = capacity.asked_lately(PATIENCE).await;
        let raft = context.cluster.status();
        // Local probe results count only while this node cannot commit them, for lack of a quorum.
        let is_alone = is_lost(&raft) && !context.cluster.is_observer();
        let own = if is_alone { probes.board.verdicts() } else { OwnVerdicts::new() };
        let state = Arc::clone(&agreed);
        let servfail = match serving.answers_servfail() {
            true => agreed.config.zones.keys().cloned().collect(),
            false => dnssec.keys.zones_without().into_iter().collect(),
        };
        let basis = Basis { agreed, subtracted: serving.subtracted(), own, cells, servfail };
        if let Some(last) = self.last_answers.of(&basis) {
            return last;
        }
        let (clients, uniform) = (Arc::clone(self), Arc::clone(&capacity.uniform_demand));
        // Slow with many queried names and client locations, so use the blocking pool.
        let work = move || {
            let now = Arc::new(basis.answers(|state| uniform.of(state)));
            clients.last_answers.keep(basis, &now);
            now
        };
        // If the computation panics, return at least the state.
        let unknown = |_| Arc::new(AnswersNow { state, ..AnswersNow::default() });
        spawn_blocking(work).await.unwrap_or_else(unknown)
    }
}

pub(crate) fn clients_now(shares: &ClientShares, measured: bool) -> ClientsNow {
    let ClientShares { healthy, failing, unchecked, fallback, unanswered, away } =
        shares.map(in_percent);
    let state = match () {
        () if failing + fallback + unanswered > 0.0 => ClientsState::Failing,
        () if away > 0.0 => ClientsState::Moved,
        () => ClientsState::Well,
    };
    ClientsNow { state, healthy, failing, unchecked, fallback, unanswered, away, measured }
}

/// Converts a share to a percentage with one decimal. Never rounds to 0 or 100 unless the share is 0 or 1.
fn in_percent(part: f64) -> f64 {
    /// Tolerance for floating-point error in sums of shares.
    const EXACT: f64 = 1e-9;
    match (part * 1_000.0).round() / 10.0 {
        _ if part < EXACT => 0.0,
        _ if part > 1.0 - EXACT => 100.0,
        percent => percent.clamp(0.1, 99.9),
    }
}
