//! The records that were set one by one.

use crate::control::{Api, Params, Result};
use axum::Json;
use gslb_api::{ReadParams, RecordLine, RecordsReply};
use gslb_model::zone::write::presentation;
use gslb_state::records::SingleRecord;

/// `GET /v1/records`: the records that stand beside the traffic file.
pub(crate) async fn records(
    api: Api,
    Params(ask): Params<ReadParams>,
) -> Result<Json<RecordsReply>> {
    let (state, read) = api.read(ask.consistency).await?;
    let line = |SingleRecord { zone, record, hidden }: SingleRecord<'_>| {
        let (rtype, data) = presentation(record);
        let (zone, name) = (zone.to_string(), record.owner_name().to_string());
        RecordLine { zone, name, ttl: record.ttl, rtype, data, hidden }
    };
    let records = state.single_records().map(line).collect();
    Ok(Json(RecordsReply { revision: state.revision(), read, records }))
}
