//! Generates random routing trees, and writes them as the AWS CLI exports them.

use super::reference::{Group, Location, Record, Server};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const fn checked(values: &'static [&'static str]) -> Server {
    Server { values, is_checked: true }
}

/// Servers in four networks. Each network becomes a site.
const ADDRESSES: [Server; 7] = [
    checked(&["192.0.2.1"]),
    checked(&["192.0.2.2"]),
    checked(&["198.51.100.1"]),
    checked(&["198.51.100.2"]),
    checked(&["203.0.113.1", "203.0.113.2"]),
    checked(&["198.19.0.1"]),
    Server { values: &["198.19.0.2"], is_checked: false },
];

const LOAD_BALANCERS: [Server; 6] = [
    checked(&["stable-1.us-east-1.elb.amazonaws.com"]),
    checked(&["canary-2.us-east-1.elb.amazonaws.com"]),
    checked(&["web-3.eu-west-1.elb.amazonaws.com"]),
    checked(&["web-4.eu-west-1.elb.amazonaws.com"]),
    checked(&["web-5.ap-northeast-1.elb.amazonaws.com"]),
    Server { values: &["web-6.us-west-2.elb.amazonaws.com"], is_checked: false },
];

const WEIGHTS: [u8; 8] = [0, 0, 1, 5, 50, 50, 95, 255];

const LOCATIONS: [Location; 4] = [
    Location::Continent("EU"),
    Location::Country("DE"),
    Location::Country("US"),
    Location::Subdivision("US", "CA"),
];

/// Returns a strategy for routing trees with up to two levels of aliases between their groups.
pub(super) fn trees() -> impl Strategy<Value = Group> {
    let both = [ADDRESSES.as_slice(), &LOAD_BALANCERS].concat();
    let servers = select(vec![ADDRESSES.to_vec(), LOAD_BALANCERS.to_vec(), both]);
    let alias_depth = select(vec![0, 0, 1, 1, 1, 2]);
    (servers, alias_depth).prop_flat_map(|(servers, depth)| groups(&servers, depth))
}

fn groups(servers: &[Server], alias_depth: u8) -> BoxedStrategy<Group> {
    let record = records(servers, alias_depth);
    let weighted = vec((select(&WEIGHTS[..]), record.clone()), 2..=3).prop_map(Group::Weighted);
    let failover = (record.clone(), record.clone()).prop_map(|(primary, secondary)| {
        Group::Failover { primary: Box::new(primary), secondary: Box::new(secondary) }
    });

    let located = btree_map(select(&LOCATIONS[..]), record.clone(), 1..=2);
    let default = proptest::option::weighted(0.9, record);
    let geolocation = (located, default).prop_map(|(mut records, default)| {
        records.extend(default.map(|record| (Location::Default, record)));
        Group::Geolocation(records)
    });
    prop_oneof![3 => weighted, 2 => failover, 2 => geolocation].boxed()
}

fn records(servers: &[Server], alias_depth: u8) -> BoxedStrategy<Record> {
    let server = select(servers.to_vec()).prop_map(Record::Server);
    if alias_depth == 0 {
        return server.boxed();
    }
    let alias = (groups(servers, alias_depth - 1), proptest::bool::weighted(0.9))
        .prop_map(|(target, evaluates_health)| Record::Alias { target, evaluates_health });
    prop_oneof![3 => server, 2 => alias].boxed()
}

/// The record sets and health checks of a routing tree.
#[derive(Default)]
pub(super) struct Export {
    record_sets: Vec<Value>,
    health_checks: BTreeMap<&'static str, Value>,
    pub(super) checked_servers: BTreeSet<Server>,
    pub(super) has_geolocation: bool,
}

impl Export {
    pub(super) fn new(name: &str, tree: &Group) -> Self {
        let mut export = Self::default();
        export.add_group(name, tree);
        export
    }

    pub(super) fn to_json(&self) -> String {
        self.record_sets
            .iter()
            .chain(self.health_checks.values())
            .cloned()
            .collect::<Value>()
            .to_string()
    }

    fn add_group(&mut self, name: &str, group: &Group) {
        self.has_geolocation |= matches!(group, Group::Geolocation(_));
        let routed = routing_fields(group).into_iter().zip(group.records());
        // A single letter is no evidence for a site.
        for ((mut set, record), identifier) in routed.zip('a'..) {
            set["Name"] = json!(name);
            set["Type"] = json!("A");
            set["SetIdentifier"] = json!(identifier);
            match record {
                Record::Server(server) => self.set_server(&mut set, *server),
                Record::Alias { target, evaluates_health } => {
                    let target_name = format!("{identifier}.{name}");
                    set["AliasTarget"] = alias_target(&target_name, *evaluates_health);
                    self.add_group(&target_name, target);
                }
            }
            self.record_sets.push(set);
        }
    }

    fn set_server(&mut self, set: &mut Value, server: Server) {
        if server.is_checked {
            self.checked_servers.insert(server);
        }
        let host = server.values[0];
        if host.parse::<IpAddr>().is_err() {
            set["AliasTarget"] = alias_target(host, server.is_checked);
            return;
        }

        set["TTL"] = json!(60);
        set["ResourceRecords"] =
            server.values.iter().map(|value| json!({"Value": value})).collect();
        if server.is_checked {
            set["HealthCheckId"] = json!(host);
            let config = json!({"Type": "HTTP", "IPAddress": host, "Port": 80});
            self.health_checks.insert(host, json!({"Id": host, "HealthCheckConfig": config}));
        }
    }
}

fn alias_target(name: &str, evaluates_health: bool) -> Value {
    json!({"DNSName": name, "EvaluateTargetHealth": evaluates_health})
}

/// Returns the routing fields of each record, in the order of [`Group::records`].
fn routing_fields(group: &Group) -> Vec<Value> {
    match group {
        Group::Weighted(records) => {
            records.iter().map(|(weight, _)| json!({"Weight": weight})).collect()
        }
        Group::Failover { .. } => {
            vec![json!({"Failover": "PRIMARY"}), json!({"Failover": "SECONDARY"})]
        }
        Group::Geolocation(records) => {
            records.keys().map(|location| json!({"GeoLocation": codes(*location)})).collect()
        }
    }
}

fn codes(location: Location) -> Value {
    match location {
        Location::Subdivision(country, subdivision) => {
            json!({"CountryCode": country, "SubdivisionCode": subdivision})
        }
        Location::Country(country) => json!({"CountryCode": country}),
        Location::Continent(continent) => json!({"ContinentCode": continent}),
        Location::Default => json!({"CountryCode": "*"}),
    }
}
