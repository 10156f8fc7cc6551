//! API handlers for the status of each steered name and pool.

use super::clients::Clients;
use super::health_filter::selected_pools;
use super::name_status::{Inputs, Statuses};
use crate::context::budget::run_low_priority;
use crate::context::reports::{Reports, known_nodes};
use crate::context::{Params, Result};
use crate::dns::cluster_servfail::ClusterServfail;
use crate::features::Features;
use axum::Json;
use gslb_api::{AnswerStatus, NameLine, NamesParams, NamesReply, PoolLine, PoolsReply, ReadLabel};
use gslb_data_path::demand::{Cells, measured_name_shares};
use gslb_model::PoolId;
use gslb_state::{Revision, ServedState};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Handles the operation `ListNames`.
pub(crate) async fn names(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<NamesParams>,
) -> Result<Json<NamesReply>> {
    let (listing, filter, read) = shared_listing(features, reports, clients, &params).await?;
    let matches =
        |line: &&NameLine| filter.matches(&line.name.to_string(), line.pool_ids(), &line.status);
    let mut names: Vec<NameLine> = listing.statuses.names.iter().filter(matches).cloned().collect();
    names.sort_by(|a, b| worst_first(&a.status, &b.status).then_with(|| a.name.cmp(&b.name)));
    Ok(Json(NamesReply { revision: listing.revision, read, complete: listing.complete, names }))
}

/// Handles the operation `ListPools`.
pub(crate) async fn pools(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<NamesParams>,
) -> Result<Json<PoolsReply>> {
    let (listing, filter, read) = shared_listing(features, reports, clients, &params).await?;
    let matches =
        |line: &&PoolLine| filter.matches(&line.pool, [&line.pool].into_iter(), &line.status);
    let mut pools: Vec<PoolLine> = listing.statuses.pools.iter().filter(matches).cloned().collect();
    pools.sort_by(|a, b| worst_first(&a.status, &b.status));
    Ok(Json(PoolsReply { revision: listing.revision, read, complete: listing.complete, pools }))
}

/// Returns the listing that all readers share, with the filter and the label of one request.
async fn shared_listing(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    params: &NamesParams,
) -> Result<(Arc<Listing>, Filter, ReadLabel)> {
    let context = Arc::clone(&features.context);
    let (state, read) = context.read_served(params.consistency).await?;
    let filter = Filter {
        text: params.contains.trim().to_ascii_lowercase(),
        pools: selected_pools(&state, &params.pool, params.app.as_ref())?,
        only_problems: params.problems,
    };

    let compute = |served, ()| Listing::new(features, reports, Arc::clone(&clients), served);
    let served = || context.cluster.served_state();
    let view = clients.listings.get((), served, async {}, compute).await?;
    let read = view.label(read);
    Ok((view.value, filter, read))
}

fn worst_first(a: &AnswerStatus, b: &AnswerStatus) -> Ordering {
    let by_harm = b.is_harmed().cmp(&a.is_harmed());
    let by_problem = b.has_problem().cmp(&a.has_problem());
    by_harm
        .then(by_problem)
        .then(a.state.rank().cmp(&b.state.rank()))
        .then(b.queries.total_cmp(&a.queries))
}

/// The status of all names and pools.
pub(super) struct Listing {
    revision: Revision,
    complete: bool,
    statuses: Statuses,
}

impl Listing {
    async fn new(
        features: Arc<Features>,
        reports: Arc<Reports>,
        clients: Arc<Clients>,
        effective: ServedState,
    ) -> Result<Self> {
        let raft = features.context.cluster.status();
        let (demand, (members, observers)) = tokio::join!(
            features.capacity.fresh_demand(),
            known_nodes(&reports, &effective, &raft)
        );
        let servfail = ClusterServfail::new(&[members, observers].concat());
        let (revision, complete) = (effective.revision(), demand.is_complete);
        let answers = clients.current_answers(effective).await;
        let work = move || {
            let (state, outdated) = (&answers.state, Cells::default());
            let is_current = demand.cells.config == state.config_revision();
            let inputs = Inputs {
                state,
                checks: &answers.checks,
                outcomes: &answers.outcomes,
                uniform: &features.capacity.uniform_demand.cells(state),
                measured: if is_current { &demand.cells } else { &outdated },
                rates: &demand.tally.query_rates(),
                measured_shares: &measured_name_shares(&demand.tally, state),
                servfail: &servfail,
            };
            let mut dry_run = features.dns.dry_run(None);
            inputs.statuses(|apex| dry_run.zone_failure(apex))
        };
        let statuses = run_low_priority("cannot list the names: see the node's log", work).await?;
        Ok(Self { revision, complete, statuses })
    }
}

struct Filter {
    text: String,
    /// `None` matches all pools. The names of an app are those that use its pools.
    pools: Option<BTreeSet<PoolId>>,
    only_problems: bool,
}

impl Filter {
    fn matches<'p>(
        &self,
        name: &str,
        mut pools: impl Iterator<Item = &'p String>,
        status: &AnswerStatus,
    ) -> bool {
        name.contains(&self.text)
            && self
                .pools
                .as_ref()
                .is_none_or(|selected| pools.any(|pool| selected.contains(pool.as_str())))
            && !(self.only_problems && status.problem.is_none())
    }
}
