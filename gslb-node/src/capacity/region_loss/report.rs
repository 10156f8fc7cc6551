//! The API route and the metrics of the region loss forecast.

use crate::capacity::Capacity;
use crate::telemetry::{Exposition, by};
use axum::Json;
use gslb_api::{LossVerdict, RegionLoss, RegionLossReply};
use gslb_data_path::demand::region_loss::DAY_S;
use std::fmt;
use std::sync::Arc;

/// Handles the operation `GetRegionLoss`.
pub(crate) async fn region_loss(capacity: Arc<Capacity>) -> Json<RegionLossReply> {
    Json(Arc::unwrap_or_clone(capacity.loss_reply(&capacity.context.cluster.served_state())))
}

/// Writes the latest forecast even while a newer one is pending, so that a change does not reset the alert.
pub(crate) fn write_metrics(capacity: &Capacity, out: &mut Exposition<'_>) -> fmt::Result {
    let (latest, now_ms) = (capacity.latest_forecast(), gslb_clock::unix_ms());
    let sample = |loss: &RegionLoss| {
        let (cause, seconds) = match loss.verdict {
            LossVerdict::Yes => ("none", DAY_S),
            LossVerdict::Until => ("overload", loss.until_ms?.saturating_sub(now_ms) / 1_000),
            LossVerdict::No if loss.unserved_names > 0 => ("no_endpoint", 0),
            LossVerdict::No => ("overload", 0),
            LossVerdict::Unknown | LossVerdict::Other(_) => return None,
        };
        Some((vec![("region", loss.region.clone()), ("cause", cause.to_owned())], seconds as f64))
    };
    let samples = latest.iter().flat_map(|latest| &latest.reply.regions).filter_map(sample);
    let help = "Time for which the cluster can lose a region, at most 86400; absent if unknown. The cause is `overload`, \
         `no_endpoint` or `none`";
    out.gauges("region_loss_safe_seconds", help, samples)?;
    let reason = match &latest {
        Ok(latest) => latest.reply.summary.unknown.as_ref(),
        Err(unavailable) => Some(&unavailable.reason),
    };
    let help = "1 while it is unknown whether the cluster can lose any one region, by reason";
    out.gauges("region_loss_unknown", help, by("reason", reason.map(|reason| (reason, 1.0))))
}
