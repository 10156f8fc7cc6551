//! API handlers for the status of each steered name and pool.

use super::clients::Clients;
use super::health_filter::selected_pools;
use super::name_status::{Inputs, Statuses};
use super::shared::{View, reuse_time};
use crate::context::reads::Encoded;
use crate::context::reports::{Reports, known_nodes};
use crate::context::{Params, Result};
use crate::dns::cluster_servfail::ClusterServfail;
use crate::features::Features;
use crate::outcomes::conditions::with_only;
use gslb_api::{AnswerStatus, NameLine, NamesParams, NamesReply, PoolLine, PoolsReply};
use gslb_data_path::demand::{Cells, measured_name_shares};
use gslb_model::{DnsName, PoolId};
use gslb_state::{Revision, State};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A request gets a listing of its own if it selects at most this fraction of the names.
const NARROW_DIVISOR: usize = 4;

/// Handles the operation `ListNames`.
pub(crate) async fn names(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<NamesParams>,
) -> Result<Encoded<NamesReply>> {
    let context = Arc::clone(&features.context);
    let (state, read) = context.read_served(params.consistency).await?;
    let filter = Filter::new(&state, &params)?;
    let view = Listing::shared(features, reports, clients, filter.selection(&state)).await?;

    let build = move || {
        let Listing { revision, complete, ref statuses } = *view.value;
        let matches = |line: &&NameLine| {
            filter.matches(&line.name.to_string(), line.pool_ids().map(String::as_str))
                && filter.matches_status(&line.status)
        };
        let mut names: Vec<NameLine> = statuses.names.iter().filter(matches).cloned().collect();
        names.sort_by(|a, b| worst_first(&a.status, &b.status).then_with(|| a.name.cmp(&b.name)));
        NamesReply { revision, read: view.label(read), complete, names }
    };
    context.reads.reply(build).await
}

/// Handles the operation `ListPools`.
pub(crate) async fn pools(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<NamesParams>,
) -> Result<Encoded<PoolsReply>> {
    let context = Arc::clone(&features.context);
    let (state, read) = context.read_served(params.consistency).await?;
    let filter = Filter::new(&state, &params)?;
    let view = Listing::shared(features, reports, clients, Selection::All).await?;

    let build = move || {
        let Listing { revision, complete, ref statuses } = *view.value;
        let matches = |line: &&PoolLine| {
            filter.matches(&line.pool, [line.pool.as_str()]) && filter.matches_status(&line.status)
        };
        let mut pools: Vec<PoolLine> = statuses.pools.iter().filter(matches).cloned().collect();
        pools.sort_by(|a, b| worst_first(&a.status, &b.status));
        PoolsReply { revision, read: view.label(read), complete, pools }
    };
    context.reads.reply(build).await
}

fn worst_first(a: &AnswerStatus, b: &AnswerStatus) -> Ordering {
    let by_harm = b.is_harmed().cmp(&a.is_harmed());
    let by_problem = b.has_problem().cmp(&a.has_problem());
    by_harm
        .then(by_problem)
        .then(a.state.rank().cmp(&b.state.rank()))
        .then(b.queries.total_cmp(&a.queries))
}

/// The names that a listing covers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Selection {
    All,
    /// These names, and the names that are nested in them. The status of their pools is incomplete.
    Only(Vec<DnsName>),
}

/// The status of the selected names and their pools.
pub(super) struct Listing {
    revision: Revision,
    complete: bool,
    statuses: Statuses,
}

impl Listing {
    async fn shared(
        features: Arc<Features>,
        reports: Arc<Reports>,
        clients: Arc<Clients>,
        selection: Selection,
    ) -> Result<View<Self>> {
        let served = || features.context.cluster.served_state();
        let compute =
            |_| Self::new(Arc::clone(&features), reports, Arc::clone(&clients), selection.clone());
        clients.listings.get(selection.clone(), served, compute).await
    }

    async fn new(
        features: Arc<Features>,
        reports: Arc<Reports>,
        clients: Arc<Clients>,
        selection: Selection,
    ) -> Result<Self> {
        let context = Arc::clone(&features.context);
        let raft = context.cluster.status();
        let state = context.cluster.served_state();
        let (demand, (members, observers)) = tokio::join!(
            features.capacity.demand_within(reuse_time(&state)),
            known_nodes(&reports, &state, &raft)
        );
        let servfail = ClusterServfail::new(&[members, observers].concat());
        let answers = clients.current_answers().await;

        let work = move || {
            let state = &match &selection {
                Selection::All => answers.state.clone(),
                Selection::Only(names) => with_only(&answers.state, names),
            };
            let is_current = demand.cells.config == state.config_revision();
            let inputs = Inputs {
                state,
                checks: &answers.checks,
                outcomes: &answers.outcomes,
                uniform: &features.capacity.uniform_demand.cells(&answers.state),
                measured: if is_current { &demand.cells } else { &Cells::default() },
                rates: &demand.tally.query_rates(),
                measured_shares: &measured_name_shares(&demand.tally, state),
                servfail: &servfail,
            };
            let mut dry_run = features.dns.dry_run(None);
            let statuses = inputs.statuses(|apex| dry_run.zone_failure(apex));
            Self { revision: state.revision(), complete: demand.is_complete, statuses }
        };
        context.reads.compute(work).await
    }
}

struct Filter {
    text: String,
    /// `None` matches all pools. The names of an app are those that use its pools.
    pools: Option<BTreeSet<PoolId>>,
    only_problems: bool,
}

impl Filter {
    fn new(state: &State, params: &NamesParams) -> Result<Self> {
        Ok(Self {
            text: params.contains.trim().to_ascii_lowercase(),
            pools: selected_pools(state, &params.pool, params.app.as_ref())?,
            only_problems: params.problems,
        })
    }

    /// Returns the names that may match. If they are many, the listing of all names is shared with other readers.
    fn selection(&self, state: &State) -> Selection {
        if self.text.is_empty() && self.pools.is_none() {
            return Selection::All;
        }

        let mut selected = Vec::new();
        for name in state.config.names.values() {
            if self.matches(&name.name.to_string(), name.pool_ids().map(PoolId::as_str)) {
                selected.push(name.name.clone());
            }
        }
        let is_narrow = selected.len() * NARROW_DIVISOR <= state.config.names.len();
        if is_narrow { Selection::Only(selected) } else { Selection::All }
    }

    fn matches<'p>(&self, name: &str, pools: impl IntoIterator<Item = &'p str>) -> bool {
        let is_selected =
            |selected: &BTreeSet<PoolId>| pools.into_iter().any(|pool| selected.contains(pool));
        name.contains(&self.text) && self.pools.as_ref().is_none_or(is_selected)
    }

    fn matches_status(&self, status: &AnswerStatus) -> bool {
        !self.only_problems || status.problem.is_some()
    }
}
