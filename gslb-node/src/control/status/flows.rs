//! The flow of traffic from countries to regions.

use crate::capacity::loads::Demand;
use crate::context::{Params, Result};
use crate::features::Features;
use axum::Json;
use gslb_api::{ReadParams, RegionPosition, TrafficReply};
use gslb_data_path::demand::{Flows, flows};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Handles the operation `GetTraffic`.
pub(crate) async fn traffic_flows(
    features: Arc<Features>,
    Params(params): Params<ReadParams>,
) -> Result<Json<TrafficReply>> {
    let (state, read) = features.context.read_served(params.consistency).await?;
    let Demand { tally, is_complete: complete, .. } = features.capacity.demand().await;
    let covers_s = tally.covers_s;
    let (revision, config) = (state.revision(), state.config.clone());
    // This is slow with many names and locations, so use the blocking pool.
    let Flows { queries, busiest_name, flows } =
        spawn_blocking(move || flows(&tally, &state)).await.unwrap_or_default();
    let position = |region: &gslb_model::Region| RegionPosition {
        region: region.id.clone(),
        lat: region.location.map(geo::Point::lat),
        lon: region.location.map(geo::Point::lon),
    };
    let regions = config.regions.values().map(|region| position(region)).collect();
    Ok(Json(TrafficReply {
        revision,
        read,
        covers_s,
        queries,
        busiest_name,
        complete,
        regions,
        flows,
    }))
}
