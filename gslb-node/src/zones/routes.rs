//! The zones, and how secondary zones stand with their primaries.

use crate::control::{Api, Params, Result};
use axum::Json;
use gslb_api::{PrimaryLine, ReadParams, ZoneLine, ZonesReply};
use gslb_model::DnsName;
use gslb_state::State as Agreed;

/// `GET /v1/zones`: every zone with its serial, and where secondary zones come from.
pub(crate) async fn zones(api: Api, Params(ask): Params<ReadParams>) -> Result<Json<ZonesReply>> {
    let (state, read) = api.read(ask.consistency).await?;
    let line = |apex: &DnsName| {
        let zone = state.zone(apex);
        let servers = zone.map(|zone| zone.name_servers()).unwrap_or_default().into_iter();
        ZoneLine {
            zone: apex.to_string(),
            serial: zone.and(state.serials.get(apex).copied()),
            is_signed: state.dnssec.contains_key(apex),
            name_servers: servers.map(|(host, at)| (host.to_string(), at)).collect(),
            primary: primary(&state, apex),
        }
    };
    let mut apexes: Vec<&DnsName> = state.apexes().collect();
    apexes.sort();
    let zones = apexes.into_iter().map(line).collect();
    Ok(Json(ZonesReply { revision: state.revision(), read, zones }))
}

fn primary(state: &Agreed, apex: &DnsName) -> Option<PrimaryLine> {
    let (known, primaries) = (state.secondary_zones.get(apex)?, state.primaries(apex)?);
    let transferred = known.zone.as_ref().filter(|_| known.transferred_ms > 0);
    Some(PrimaryLine {
        addresses: primaries.addresses,
        is_catalog: primaries.is_catalog,
        listed_by: known.member_of.as_ref().map(|of| of.catalog.to_string()),
        serial: transferred.and_then(|zone| zone.soa()).map(|soa| soa.serial),
        transferred_ms: (known.transferred_ms > 0).then_some(known.transferred_ms),
        failure: known.failure.clone(),
        expires_ms: known.failure.as_ref().and(known.expires_ms()),
    })
}
