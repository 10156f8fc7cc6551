//! What clients get now: the one source for status, metrics and the console.
//!
//! ```text
//! agreed state, without what this node leaves out by its own probes --+
//! health checks: agreed; without a quorum those of this node ---------+--> shares of the queries, failing endpoints
//! queries of the last minutes; without any, all countries alike ------+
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

/// What this node answers, and what that leads clients to.
#[derive(Default)]
pub(crate) struct AnswersNow {
    /// The agreed state, without the endpoints that this node leaves out by its own probes.
    pub(crate) state: Arc<State>,
    pub(crate) checks: Checks,
    /// None: there is no steered name.
    pub(crate) clients: Option<ClientsNow>,
    /// Endpoints that fail their health checks and are given out all the same.
    pub(crate) failing: BTreeSet<EndpointId>,
}

#[cfg(test)]
impl AnswersNow {
    /// By a state alone, as if every country asked alike.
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
    /// The zones that this node answers nothing but SERVFAIL for.
    servfail: BTreeSet<DnsName>,
}

/// The last result, for many ask at once: pages, terminals and Prometheus.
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
        // What nobody has asked for lately may be asked for next.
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

    /// What clients get, as it was worked out last, for a scrape.
    pub(crate) fn last_clients(&self) -> Option<ClientsNow> {
        let last = self.last_answers.0.lock().ignore_poison();
        last.as_ref()?.1.clients.clone()
    }

    pub(crate) async fn answers_now(self: &Arc<Self>, agreed: Arc<State>) -> Arc<AnswersNow> {
        let Features { context, capacity, dnssec, probes, serving, .. } = &*self.features;
        let cells = capacity.asked_lately(PATIENCE).await;
        let raft = context.cluster.status();
        // What one node finds counts only while it cannot agree on it with the others.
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
        // Much may be asked for, by many places: off the threads that answer requests.
        let work = move || {
            let now = Arc::new(basis.answers(|state| uniform.of(state)));
            clients.last_answers.keep(basis, &now);
            now
        };
        // Whatever cannot be worked out, the state is there.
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

/// To a tenth, but neither all nor nothing unless it is.
fn in_percent(part: f64) -> f64 {
    /// What sums of shares are apart by their rounding.
    const EXACT: f64 = 1e-9;
    match (part * 1_000.0).round() / 10.0 {
        _ if part < EXACT => 0.0,
        _ if part > 1.0 - EXACT => 100.0,
        percent => percent.clamp(0.1, 99.9),
    }
}
