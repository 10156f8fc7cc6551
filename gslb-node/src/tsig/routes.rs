//! API handler that lists the TSIG keys with which clients sign DNS updates.

use crate::context::Read;
use axum::Json;
use gslb_api::{KeyLine, KeysReply};
use gslb_model::DnsName;
use gslb_model::zone::type_mnemonic;
use gslb_state::tsig::TsigKey;

/// Handles the operation `ListKeys`.
pub(crate) async fn keys(Read { state, read }: Read) -> Json<KeysReply> {
    let line = |(name, key): (&DnsName, &TsigKey)| KeyLine {
        name: name.to_string(),
        algorithm: key.algorithm.to_string(),
        zones: key.may.zones.iter().map(ToString::to_string).collect(),
        names: key.may.names.iter().cloned().collect(),
        types: key.may.types.iter().map(|rtype| type_mnemonic(*rtype)).collect(),
        transfer: key.may.allows_transfer,
        by: key.by.clone(),
        at_ms: key.at_ms,
    };
    let keys = state.tsig_keys.iter().map(line).collect();
    Json(KeysReply { revision: state.revision(), read, keys })
}
