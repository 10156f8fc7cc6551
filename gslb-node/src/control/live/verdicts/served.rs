//! Compares previews with the answers of the compiled state.

use geo::PlaceTable;
use gslb_data_path::answer::{Disposition, Meta, Staleness, Worker, answer};
use gslb_data_path::compile::{Compiler, Published, Steered};
use gslb_data_path::wire::records::request;
use gslb_model::record::rtype;
use gslb_state::{ServedState, State};
use serde_json::Value;
use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;

fn compile(state: &State) -> Published {
    let state = ServedState::without_additions(state.clone());
    Compiler::new(0).compile(&state, &Arc::new(PlaceTable::empty())).unwrap()
}

/// Returns how the decision table divides the node's 30 queries per second for `www` among the regions.
pub(super) fn loads(state: &State) -> BTreeMap<String, f64> {
    let published = compile(state);
    let key = Steered::key_of(b"\x03www\x01g\x07example\x00");
    let name = published.steered.iter().find(|name| name.key == key);
    let shares = name.map(|name| name.table.shares(0)).unwrap_or_default();
    let load = |index| {
        shares.iter().filter(|(at, _)| *at == index).map(|(_, share)| share * 30.0).sum::<f64>()
    };
    published.regions.iter().zip(0..).map(|(id, index)| (id.to_string(), load(index))).collect()
}

pub(super) fn assert_forecast(forecast: &Value, state: &State, context: &str) {
    for (region, real) in loads(state) {
        let predicted = forecast["regions"][&region]["after"].as_f64().unwrap_or(0.0);
        assert!((real - predicted).abs() < 0.1, "{context}: {region} gets {real}, not {forecast}");
    }
}

/// Returns whether the response to an A query for `www`, the only name in use, has an address.
pub(super) fn has_address(state: &State) -> bool {
    let mut message = request(0, 0, &"www.g.example".parse().unwrap(), rtype::A);
    let length = message.len();
    message.resize(512, 0);
    let (source, stale) = ("10.1.0.1".parse().unwrap(), Staleness::Fresh);
    let meta = Meta { source, tcp: false, now_s: 0, stale, signatures_expired: false };
    let mut worker = Worker::new(Arc::default());
    let sent = answer(&mut worker, &compile(state), &mut message, length, &meta);
    assert_matches!(sent, Disposition::Send(_));
    message[6..8] != [0, 0]
}
