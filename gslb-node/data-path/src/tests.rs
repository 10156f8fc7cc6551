//! Fixtures for unit tests: names, states built from a configuration, and queries.

use crate::compile::explain::{Asker, Lookup, explain};
use crate::compile::pool_view::Kind;
use crate::compile::{Compiler, Published};
use crate::demand::{ClientPrefix, SampledQuery};
use geo::PlaceTable;
use gslb_api::Explanation;
use gslb_model::{DnsName, document};
use gslb_state::command::SetOverride;
use gslb_state::{Command, Health, OverrideKind, ServedState, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

/// Returns a pool with two regions, and a client network near each: 10.1.0.0/16 and 10.2.0.0/16.
pub(crate) fn two_regions() -> String {
    let mut file = TrafficFile::default();
    file.region("fra").location(50.11, 8.68);
    file.region("iad").location(39.04, -77.49);
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("f2", "fra").address("192.0.2.2");
    file.endpoint("i1", "iad").address("192.0.2.3");
    file.policy("near");
    file.filter("proximity");
    file.policy("by-rule");
    file.filter("geo").value("rules", r#"[{ country = "DE", regions = ["iad"] }]"#);
    file.filter("failover").strings("order", ["fra"]);
    file.name("near.g.example", "web").policy("near");
    file.name("rule.g.example", "web").policy("by-rule");
    file.name("*.any.g.example", "web");
    file.place("10.1.0.0/16")
        .string("country", "DE")
        .value("location", "{ lat = 50.0, lon = 8.0 }");
    file.place("10.2.0.0/16")
        .string("country", "US")
        .value("location", "{ lat = 40.0, lon = -75.0 }");
    file.finish()
}

/// Returns a name in wire format.
pub(crate) fn name(text: &str) -> Vec<u8> {
    text.parse::<DnsName>().unwrap().wire().to_vec()
}

/// Returns the state of a configuration, to which it adds the zone `g.example`.
pub(crate) fn state(configuration: &str) -> State {
    let mut file = TrafficFile::extending(configuration);
    file.zone("g.example")
        .records("@ 60 SOA ns1 host 10 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
    let config = document::read(&file.finish(), None, &|_| Err(String::new()));
    let config = config.unwrap_or_else(|errors| panic!("{errors}"));
    State { config: Arc::new(config), ..State::default() }
}

/// Returns `state` as a node serves it that has nothing to add.
pub(crate) fn as_served(state: &State) -> ServedState {
    ServedState::without_additions(state.clone())
}

/// Compiles a state without GeoIP data.
pub(crate) fn compiled(state: &State) -> Published {
    Compiler::new(1).compile(&as_served(state), &Arc::new(PlaceTable::empty())).unwrap()
}

/// Sets the committed probe verdict of these endpoints to up or down.
pub(crate) fn set_health(state: &mut State, endpoints: &[&str], up: bool) {
    let agreed = &mut Arc::make_mut(&mut state.health).agreed;
    agreed.extend(endpoints.iter().map(|id| (id.parse().unwrap(), Health::new(up, 1))));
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
    explain(&as_served(state), geoip, &name.parse().unwrap(), asker, Kind::V4, Lookup::Table(&[]))
}

/// Returns a sampled A query.
pub(crate) fn sampled_a_query(name: u64, client: &str) -> SampledQuery {
    SampledQuery {
        name,
        client: ClientPrefix::from_address(client.parse().unwrap()),
        qtype: 1,
        region: 0,
        source: ClientPrefix::from_address([192, 0, 2, 53].into()),
    }
}
