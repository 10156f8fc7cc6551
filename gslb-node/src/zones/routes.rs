//! The routes that list zones, dynamic records and secondary servers.

use super::Zones;
use crate::context::Read;
use axum::Json;
use gslb_api::{
    HeldLine, PrimaryLine, RecordLine, RecordsReply, SecondariesReply, SecondaryLine, ZoneLine,
    ZonesReply,
};
use gslb_model::DnsName;
use gslb_model::zone::write::presentation;
use gslb_state::State;
use gslb_state::records::DynamicRecordRef;
use gslb_state::secondaries::{Client, Secondary};
use std::sync::Arc;

/// Handles the operation `ListZones`.
pub(crate) async fn zones(Read { state, read }: Read) -> Json<ZonesReply> {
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
    Json(ZonesReply { revision: state.revision(), read, zones })
}

fn primary(state: &State, apex: &DnsName) -> Option<PrimaryLine> {
    let (known, primaries) = (state.secondary_zones.get(apex)?, state.primaries(apex)?);
    let transferred = known.zone.as_ref().filter(|_| known.transferred_ms > 0);
    Some(PrimaryLine {
        addresses: primaries.addresses,
        is_catalog: primaries.is_catalog,
        listed_by: known.member_of.as_ref().map(|membership| membership.catalog.to_string()),
        serial: transferred.and_then(|zone| zone.soa()).map(|soa| soa.serial),
        transferred_ms: (known.transferred_ms > 0).then_some(known.transferred_ms),
        failure: known.failure.clone(),
        expires_ms: known.failure.as_ref().and(known.expires_ms()),
        held: known.held.as_ref().map(|held| HeldLine {
            serial: held.serial(),
            since_ms: held.since_ms,
            removes: held.loss.description.clone(),
        }),
    })
}

/// Handles the operation `ListRecords`.
pub(crate) async fn records(Read { state, read }: Read) -> Json<RecordsReply> {
    let line = |DynamicRecordRef { zone, record, hidden }: DynamicRecordRef<'_>| {
        let (rtype, data) = presentation(record);
        let (zone, name) = (zone.to_string(), record.owner_name().to_string());
        RecordLine { zone, name, ttl: record.ttl, rtype, data, hidden }
    };
    let records = state.dynamic_records().map(line).collect();
    Json(RecordsReply { revision: state.revision(), read, records })
}

/// Handles the operation `ListSecondaries`.
pub(crate) async fn secondaries(
    zones: Arc<Zones>,
    Read { state, read }: Read,
) -> Json<SecondariesReply> {
    let mut transfers = zones.transfers_of_members().await;
    transfers.retain(|transfer| state.secondaries.contains_key(&transfer.secondary));
    let serial = |(zone, serial): &(DnsName, u32)| (zone.to_string(), *serial);
    Json(SecondariesReply {
        revision: state.revision(),
        read,
        secondaries: state
            .secondaries
            .iter()
            .map(|(name, secondary)| line(name, secondary))
            .collect(),
        transfers,
        serials: state.serials.iter().map(serial).collect(),
        lags: zones.secondary_lags(),
    })
}

fn line(name: &str, secondary: &Secondary) -> SecondaryLine {
    SecondaryLine {
        name: name.to_owned(),
        zones: secondary.zones.iter().map(ToString::to_string).collect(),
        key: secondary.key.as_ref().map(ToString::to_string),
        from: secondary.from.iter().map(ToString::to_string).collect(),
        notify: secondary.notify.iter().map(ToString::to_string).collect(),
        place: match secondary.steered {
            Some(Client::In(country)) => Some(country.to_string()),
            Some(Client::At(address)) => Some(address.to_string()),
            Some(Client::Unknown) | None => None,
        },
        without_steered: secondary.steered.is_none(),
        tls_only: secondary.needs_tls,
        follow_health: secondary.follows_health,
    }
}
