//! The flow of traffic from countries to regions.

use super::clients::Clients;
use crate::capacity::loads::Demand;
use crate::context::{Params, Result};
use crate::features::Features;
use axum::Json;
use gslb_api::{ReadLabel, ReadParams, RegionPosition, TrafficReply};
use gslb_data_path::demand::{Flows, flows};
use gslb_state::ServedState;
use std::sync::Arc;

/// Handles the operation `GetTraffic`.
pub(crate) async fn traffic_flows(
    features: Arc<Features>,
    clients: Arc<Clients>,
    Params(params): Params<ReadParams>,
) -> Result<Json<TrafficReply>> {
    let (_, read) = features.context.read(params.consistency).await?;
    let compute = |state| describe(Arc::clone(&features), state, read);
    let served = || features.context.cluster.served_state();
    let view = clients.flows.get((), served, compute).await?;
    Ok(Json(TrafficReply { read: view.label(read), ..TrafficReply::clone(&view.value) }))
}

async fn describe(
    features: Arc<Features>,
    state: ServedState,
    read: ReadLabel,
) -> Result<TrafficReply> {
    let Demand { tally, is_complete: complete, .. } = features.capacity.demand().await;
    let covers_s = tally.covers_s;
    let (revision, config) = (state.revision(), state.config.clone());
    let Flows { queries, busiest_name, flows } =
        features.context.reads.compute(move || flows(&tally, &state)).await?;
    let position = |region: &gslb_model::Region| RegionPosition {
        region: region.id.clone(),
        lat: region.location.map(geo::Point::lat),
        lon: region.location.map(geo::Point::lon),
    };
    let regions = config.regions.values().map(|region| position(region)).collect();
    Ok(TrafficReply { revision, read, covers_s, queries, busiest_name, complete, regions, flows })
}
