//! Serves the last hour of a name or an app, merged from the records of all members.

use super::{merge_probes, region_in};
use crate::capacity::Capacity;
use crate::context::{ApiError, Params, Result};
use axum::Json;
use axum::http::Uri;
use futures::future::join_all;
use gslb_api::{LastHourParams, LastHourReply};
use gslb_data_path::demand::Tally;
use gslb_model::{DnsName, PoolId};
use gslb_state::State;
use gslb_state::hosts::NestedPools;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Path at which a member serves its own records to other members.
pub(crate) const PEER_PATH: &str = "/v1/recorded-hour";

/// Handles the operation `GetLastHour`.
pub(crate) async fn last_hour(
    capacity: Arc<Capacity>,
    uri: Uri,
    Params(params): Params<LastHourParams>,
) -> Result<Json<LastHourReply>> {
    let path = format!("{PEER_PATH}?{}", uri.query().unwrap_or_default());
    let mut members = capacity.context.other_serving_members();
    members.retain(|id| !capacity.context.heartbeats.is_silent(*id));
    let theirs = join_all(members.into_iter().map(|id| capacity.context.get_from_peer(id, &path)));
    let own = async { own_records(&capacity, params, Some(capacity.demand().await.tally)).await };
    let (own, theirs) = tokio::join!(own, theirs);
    let theirs = theirs.iter().flatten().filter_map(|body| serde_json::from_slice(body).ok());
    Ok(Json(theirs.fold(own?, merged)))
}

pub(crate) async fn for_peer(
    capacity: Arc<Capacity>,
    Params(params): Params<LastHourParams>,
) -> Result<Json<LastHourReply>> {
    own_records(&capacity, params, None).await.map(Json)
}

async fn own_records(
    capacity: &Arc<Capacity>,
    params: LastHourParams,
    tally: Option<Arc<Tally>>,
) -> Result<LastHourReply> {
    let capacity = Arc::clone(capacity);
    let work = move || {
        let state = capacity.context.cluster.state();
        let (names, pools) = selection(&state, &params)?;
        let pools = with_nested(&state, pools);
        capacity.record_minute(tally.as_deref());
        Ok(capacity.last_hour.lock().read(&names, &pools))
    };
    // The work takes a lock that the probes need, so it must not run at a low priority.
    let failed = |_| ApiError::internal("cannot read the last hour: see the node's log");
    spawn_blocking(work).await.map_err(failed)?
}

fn selection<'s>(
    state: &'s State,
    params: &'s LastHourParams,
) -> Result<(BTreeSet<&'s DnsName>, BTreeSet<&'s PoolId>)> {
    match (&params.name, &params.app) {
        (Some(name), None) => match state.config.names.get(name) {
            Some(steered) => Ok((BTreeSet::from([name]), steered.pool_ids().collect())),
            None => Err(ApiError::not_found(format!("there is no steered name {name}"))),
        },
        (None, Some(app)) => {
            state.check_app(app)?;
            let names = state.apps.owners.names.iter().filter(|(_, owner)| *owner == app);
            Ok((names.map(|(name, _)| name).collect(), state.apps.pools_of(app).collect()))
        }
        (None, None) => Ok((state.config.names.keys().collect(), BTreeSet::new())),
        (Some(_), Some(_)) => Err(ApiError::bad_request("pass either `name` or `app`")),
    }
}

/// Adds the pools of the steered names to which the aliases in `pools` lead.
fn with_nested<'s>(state: &'s State, mut pools: BTreeSet<&'s PoolId>) -> BTreeSet<&'s PoolId> {
    let all = state.with_inner_pools(pools.iter().copied(), NestedPools::All);
    pools.extend(all.into_iter().map(|it| &it.id));
    pools
}

/// Adds another member's probes, and its queries of the minutes that `own` lacks. That member's clock may show another
/// minute.
pub(super) fn merged(mut own: LastHourReply, other: LastHourReply) -> LastHourReply {
    let own_skip = (other.from_s.saturating_sub(own.from_s) / 60) as usize;
    let other_skip = (own.from_s.saturating_sub(other.from_s) / 60) as usize;
    let was_recorded = own.recorded.clone();
    for (region, hour) in &other.regions {
        let sum = region_in(&mut own, region);
        merge_probes(sum.probes.iter_mut().skip(own_skip).zip(hour.probes.iter().skip(other_skip)));
        let rates = sum.queries.iter_mut().zip(&was_recorded).skip(own_skip);
        for ((rate, was_recorded), theirs) in rates.zip(hour.queries.iter().skip(other_skip)) {
            *rate = if *was_recorded { *rate } else { *theirs };
        }
    }
    let flags = own.recorded.iter_mut().skip(own_skip).zip(other.recorded.iter().skip(other_skip));
    flags.for_each(|(own, other)| *own |= other);
    own
}
