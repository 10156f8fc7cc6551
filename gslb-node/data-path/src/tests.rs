//! Fixtures for unit tests: names, states built from a configuration, and queries.

use crate::compile::explain::{Asker, Lookup, explain};
use crate::compile::pool_view::Kind;
use crate::compile::{Compiler, Published};
use crate::demand::{ClientPrefix, SampledQuery};
use geo::PlaceTable;
use gslb_api::Explanation;
use gslb_model::{DnsName, document};
use gslb_state::command::SetOverride;
use gslb_state::{Command, Health, OverrideKind, State};
use std::sync::Arc;

/// The zone for the test names, which is appended to every configuration.
const ZONE: &str = r#"
[[zones]]
name = "g.example"
records = "@ 60 SOA ns1 host 10 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53"
"#;

/// A pool with two regions, and a client network near each: 10.1.0.0/16 and 10.2.0.0/16.
pub(crate) const TWO_REGIONS: &str = r#"
    regions = [
        { id = "fra", location = { lat = 50.11, lon = 8.68 } },
        { id = "iad", location = { lat = 39.04, lon = -77.49 } },
    ]
    places = [
        { prefix = "10.1.0.0/16", country = "DE", location = { lat = 50.0, lon = 8.0 } },
        { prefix = "10.2.0.0/16", country = "US", location = { lat = 40.0, lon = -75.0 } },
    ]
    monitors = [{ id = "m", kind = "tcp", port = 80 }]
    names = [
        { name = "near.g.example", pool = "web", policy = "near" },
        { name = "rule.g.example", pool = "web", policy = "by-rule" },
        { name = "*.any.g.example", pool = "web" },
    ]
    [[policies]]
    id = "near"
    filters = [{ kind = "proximity" }]
    [[policies]]
    id = "by-rule"
    filters = [
        { kind = "geo", rules = [{ country = "DE", regions = ["iad"] }] },
        { kind = "failover", order = ["fra"] },
    ]
    [[pools]]
    id = "web"
    monitor = "m"
    endpoints = [
        { id = "f1", region = "fra", address = "192.0.2.1" },
        { id = "f2", region = "fra", address = "192.0.2.2" },
        { id = "i1", region = "iad", address = "192.0.2.3" },
    ]
"#;

/// Returns a name in wire format.
pub(crate) fn name(text: &str) -> Vec<u8> {
    text.parse::<DnsName>().unwrap().wire().to_vec()
}

pub(crate) fn state(configuration: &str) -> State {
    let config = document::read(&format!("{configuration}{ZONE}"), None, &|_| Err(String::new()));
    let config = config.unwrap_or_else(|errors| panic!("{errors}"));
    State { config: Arc::new(config), ..State::default() }
}

/// Compiles a state without GeoIP data.
pub(crate) fn compiled(state: &State) -> Published {
    Compiler::new(1).compile(state, &Arc::new(PlaceTable::empty())).unwrap()
}

/// Sets the committed probe verdict of these endpoints to up or down.
pub(crate) fn set_health(state: &mut State, endpoints: &[&str], up: bool) {
    let agreed = &mut Arc::make_mut(&mut state.health).agreed;
    agreed.extend(endpoints.iter().map(|id| (id.parse().unwrap(), Health { up, since_ms: 1 })));
}

/// Returns the state with an override, such as a drain, on a region or endpoint.
pub(crate) fn with_override(state: &State, region: &str, kind: OverrideKind) -> State {
    let (target, reason) = (state.override_target(region).unwrap(), "test".into());
    let set = SetOverride { target, kind, reason, for_ms: Some(60_000) };
    state.dry_run(Command::SetOverride(set)).unwrap()
}

/// Explains the IPv4 answer that a client gets for a name. Returns `None` if no steered name matches.
pub(crate) fn explained(
    state: &State,
    geoip: &Arc<PlaceTable>,
    name: &str,
    client: &str,
) -> Option<Explanation> {
    let asker = Asker::Source(client.parse().unwrap());
    explain(state, geoip, &name.parse().unwrap(), asker, Kind::V4, Lookup::OwnTable)
}

/// Returns a sampled A query.
pub(crate) fn sampled_a_query(name: u64, client: &str) -> SampledQuery {
    SampledQuery { name, client: ClientPrefix::from_address(client.parse().unwrap()), qtype: 1 }
}
