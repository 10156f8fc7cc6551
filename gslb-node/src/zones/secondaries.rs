//! The secondary servers, and what they have taken.

use super::SENT_PATH;
use crate::control::{Api, Params, Result};
use axum::Json;
use gslb_api::{ReadParams, SecondariesReply, SecondaryLine, TransferLine};
use gslb_model::DnsName;
use gslb_state::secondaries::{Client, Secondary};
use std::cmp::Reverse;

/// `GET /v1/secondaries`: the secondary servers, and the last transfer of each zone to them.
pub(crate) async fn secondaries(
    api: Api,
    Params(ask): Params<ReadParams>,
) -> Result<Json<SecondariesReply>> {
    let (state, read) = api.read(ask.consistency).await?;
    let mut transfers: Vec<TransferLine> = api.listed_by_others(SENT_PATH).await;
    transfers.extend(api.transfers_sent());
    transfers.retain(|of| state.secondaries.contains_key(&of.secondary));
    let taker = |of: &TransferLine| (of.secondary.clone(), of.zone.clone(), of.address);
    transfers.sort_by_cached_key(|of| (taker(of), Reverse(of.at_ms)));
    transfers.dedup_by_key(|of| taker(of));
    let serial = |(zone, serial): &(DnsName, u32)| (zone.to_string(), *serial);
    Ok(Json(SecondariesReply {
        revision: state.revision(),
        read,
        secondaries: state.secondaries.iter().map(|(name, of)| line(name, of)).collect(),
        transfers,
        serials: state.serials.iter().map(serial).collect(),
    }))
}

fn line(name: &str, of: &Secondary) -> SecondaryLine {
    SecondaryLine {
        name: name.to_owned(),
        zones: of.zones.iter().map(ToString::to_string).collect(),
        key: of.key.as_ref().map(ToString::to_string),
        from: of.from.iter().map(ToString::to_string).collect(),
        notify: of.notify.iter().map(ToString::to_string).collect(),
        place: match of.steered {
            Some(Client::In(country)) => Some(country.to_string()),
            Some(Client::At(address)) => Some(address.to_string()),
            Some(Client::Unknown) | None => None,
        },
        without_steered: of.steered.is_none(),
        tls_only: of.needs_tls,
    }
}
