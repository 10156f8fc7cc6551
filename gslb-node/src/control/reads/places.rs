//! Where an address is, and who would move with other place data.

use crate::control::cluster::place_data::may_roll_out;
use crate::control::http::off_requests::off_requests;
use crate::control::{Api, ApiError, Operator, Params, Result};
use axum::Json;
use axum::body::{Body as Upload, HttpBody as _, to_bytes};
use geo::PlaceTable;
use gslb_api::{LookupParams, LookupReply, PlaceDiff, PlaceDiffParams};
use gslb_consensus::follow::PLACE_FILE_BYTES_MAX;
use gslb_data_path::compile::Compiler;
use gslb_data_path::demand::place_diff;
use std::sync::Arc;

const FAILED: &str = "cannot read the place data: see the node's log";

/// `GET /v1/place-data/lookup`: the place of an address, as this node steers by it.
pub(crate) async fn lookup(
    api: Api,
    Params(ask): Params<LookupParams>,
) -> Result<Json<LookupReply>> {
    let address = ask.address.to_canonical();
    let look = move || {
        let (table, state) = (api.parts.local.places(), api.parts.cluster.state());
        let (place, prefix) = table.place_of(address);
        let declared = state.config.places.iter().map(|of| of.prefix);
        let declared = declared.filter(|of| of.contains(address)).max_by_key(|of| of.length());
        let data = table.edition().label.clone();
        LookupReply { address, place: place.clone(), prefix, declared, data }
    };
    Ok(Json(off_requests(FAILED, look).await?))
}

/// `POST /v1/place-data/diff`: which of this node's clients would move with the files in the body; keeps nothing.
///
/// The files come to the node because the addresses of its clients do not leave it.
pub(crate) async fn diff(
    api: Api,
    operator: Operator,
    Params(ask): Params<PlaceDiffParams>,
    body: Upload,
) -> Result<Json<PlaceDiff>> {
    may_roll_out(&api, &operator)?;
    let lengths: Option<Vec<u32>> =
        ask.lengths.split(',').map(|of| of.trim().parse().ok()).collect();
    let lengths =
        lengths.ok_or_else(|| ApiError::bad_request("`lengths`: expected numbers with commas"))?;
    let total: u64 = lengths.iter().copied().map(u64::from).sum();
    if total > PLACE_FILE_BYTES_MAX {
        let what = format!("the files are larger than {} MiB together", PLACE_FILE_BYTES_MAX >> 20);
        return Err(ApiError::bad_request(what));
    }
    let wrong_length = || ApiError::bad_request("the body is not as long as `lengths` says");
    if body.size_hint().exact().is_some_and(|length| length != total) {
        return Err(wrong_length());
    }
    // The files are held in memory.
    let turn = api.queues.turn("place data diff".to_owned()).await;
    let bytes = to_bytes(body, total as usize).await.ok().filter(|of| of.len() as u64 == total);
    let bytes = bytes.ok_or_else(wrong_length)?;
    let node = api.clone();
    let compare = move || {
        let (_turn, mut rest) = (turn, &*bytes);
        let files =
            lengths.iter().filter_map(|of| Some(("a file", rest.split_off(..*of as usize)?)));
        let new = PlaceTable::from_bytes(&files.collect::<Vec<_>>());
        let new = Arc::new(new.map_err(|error| ApiError::bad_request(error.to_string()))?);
        let (state, local) = (api.parts.cluster.state(), &api.parts.local);
        let new = Compiler::new(0).places(&state, &new).map_err(ApiError::internal)?;
        Ok(Json(place_diff(&state, &local.demand(), &local.places(), &new)))
    };
    node.within_memory("comparing these files", compare).await?
}
