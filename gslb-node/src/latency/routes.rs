//! API routes that accept and show the RTTs that load balancers have measured.

use super::LatencyTables;
use super::rtt::hour;
use crate::context::peers::PEER_TIMEOUT;
use crate::context::{ApiError, Body, Operator, Read, Result};
use axum::Json;
use gslb_api::{
    DetourLine, LatencyReply, LatencyReport, LatencyTaken, MeasuredLatency, MeasuredNetwork,
    RegionReports, RolledBack,
};
use gslb_model::latency::{Detour, Measured, Sample, min_rtt_tenths};
use gslb_state::access::Action;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::timeout;

/// Maximum number of networks in one report.
const NETWORKS_MAX: usize = 1_000;

/// Handles the operation `ReportRtts`.
pub(crate) async fn report(
    tables: Arc<LatencyTables>,
    operator: Operator,
    Body(report): Body<LatencyReport>,
) -> Result<Json<LatencyTaken>> {
    let state = tables.context.cluster.state();
    let (who, id) = (&operator.principal.name, &report.region);
    operator.principal.permit(&state, Action::ReportRtts(Some(id)))?;
    let Some(region) = state.config.regions.get(id) else {
        return Err(ApiError::not_found(format!("there is no region {id}")));
    };
    if report.networks.len() > NETWORKS_MAX {
        let message = format!("a report may have at most {NETWORKS_MAX} networks: send several");
        return Err(ApiError::bad_request(message));
    }
    let (geoip, hour) = (tables.geoip.table(), hour());
    let (mut samples, mut taken) = (Vec::new(), LatencyTaken::default());
    for MeasuredNetwork { clients, ms, connections } in report.networks {
        let prefix_length = if clients.address().is_ipv4() { 24 } else { 48 };
        if clients.length() != prefix_length {
            let message = format!("{clients}: expected a /24 of IPv4 or a /48 of IPv6 addresses");
            return Err(ApiError::bad_request(message));
        }
        if !(0.0..=6_000.0).contains(&ms) {
            return Err(ApiError::bad_request(format!("{ms} is not within 0 to 6000 ms")));
        }
        let tenths = (ms * 10.0).round() as u16;
        // Store impossibly low RTTs too, because they reveal unreliable measurements. If a region has many such RTTs,
        // its other samples are distrusted as well.
        let (place, _) = geoip.place_of(clients.address());
        if u32::from(tenths) >= min_rtt_tenths(place, region) {
            taken.taken += 1;
        } else {
            taken.impossible += 1;
        }
        samples.push(Sample { network: clients, region: id.clone(), tenths, connections, hour });
    }
    let reporter = if report.reporter.is_empty() { who } else { &report.reporter };
    tables.samples.add(&state, who, reporter, samples);
    Ok(Json(taken))
}

/// Handles the operation `GetLatency`.
pub(crate) async fn latency(
    tables: Arc<LatencyTables>,
    Read { state, read }: Read,
) -> Result<Json<LatencyReply>> {
    let samples = if tables.context.cluster.is_observer() {
        None
    } else {
        timeout(PEER_TIMEOUT, tables.cluster_samples(&state)).await.ok()
    };
    let geoip = tables.geoip.table();
    let minimum = |sample: &Sample| {
        let region = state.config.regions.get(&sample.region)?;
        Some(min_rtt_tenths(geoip.place_of(sample.network.address()).0, region))
    };
    let reports = samples.map(|samples| recent_reports(&samples, hour(), minimum));
    let latency = &state.latency;
    let rolled_back = latency.held.as_ref();
    Ok(Json(LatencyReply {
        revision: state.revision(),
        read,
        measured: summarize(&latency.measured),
        at_ms: Some(latency.at_ms).filter(|at| *at > 0),
        rolled_back: rolled_back.map(|rollback| RolledBack {
            by: rollback.by.clone(),
            reason: rollback.reason.clone(),
        }),
        reports,
    }))
}

/// Counts the samples of this hour and the previous hour by region. `minimum` returns the lowest possible RTT of a
/// sample, in tenths of a ms, or `None` if its region was removed.
fn recent_reports(
    samples: &[Sample],
    hour: u32,
    minimum: impl Fn(&Sample) -> Option<u32>,
) -> Vec<RegionReports> {
    let mut counts: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for sample in samples.iter().filter(|sample| sample.hour.saturating_add(1) >= hour) {
        let Some(minimum) = minimum(sample) else { continue };
        let (all, impossible) = counts.entry(sample.region.as_str()).or_default();
        *all += 1;
        *impossible += u64::from(u32::from(sample.tenths) < minimum);
    }
    let lines = counts.into_iter().map(|(region, (measurements, impossible))| RegionReports {
        region: region.to_owned(),
        measurements,
        impossible,
    });
    lines.collect()
}

pub(crate) fn summarize(measured: &Measured) -> MeasuredLatency {
    let weight = |detour: &Detour| f64::from(detour.per_mille);
    let all: f64 = measured.detours.iter().map(weight).sum();
    let gain: f64 =
        measured.detours.iter().map(|detour| weight(detour) * f64::from(detour.gain_tenths)).sum();
    let line = |detour: &Detour| DetourLine {
        country: detour.country.map(|code| code.to_string()),
        nearest: detour.nearest.to_string(),
        fastest: detour.fastest.to_string(),
        gain_ms: f64::from(detour.gain_tenths) / 10.0,
        percent: weight(detour) / 10.0,
    };
    MeasuredLatency {
        reporting: measured.reporting.iter().map(ToString::to_string).collect(),
        doubted: measured.doubted.iter().map(ToString::to_string).collect(),
        networks: measured.networks,
        // Clamp the value, because the sum of an empty list of floats is -0.0.
        detour_percent: all.max(0.0) / 10.0,
        gain_ms: if all > 0.0 { (gain / all).round() / 10.0 } else { 0.0 },
        detours: measured.detours.iter().map(line).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_reports_count_impossible_samples() {
        let samples = [("fra", 90, 9), ("fra", 100, 10), ("iad", 100, 8)];
        let samples = samples.map(|(region, tenths, hour)| Sample {
            network: "192.0.2.0/24".parse().unwrap(),
            region: region.parse().unwrap(),
            tenths,
            connections: 1,
            hour,
        });
        let fra = RegionReports { region: "fra".to_owned(), measurements: 2, impossible: 1 };
        assert_eq!(recent_reports(&samples, 10, |_| Some(100)), [fra]);
    }
}
