//! Groups the networks of the maps into classes. A map may have thousands of networks, but it has only a few data centre
//! orders.

use super::maps::{Map, Order};
use crate::clients::Clients;
use crate::daemon::Networks;
use geo::Prefix;
use std::collections::{BTreeMap, HashMap};

/// Removes all but the first network of each class from the maps. A class has the same order in every map.
pub(super) fn take_networks(maps: &mut HashMap<&str, Map>) -> Networks {
    let mut orders: BTreeMap<Prefix, Vec<(usize, &Order)>> = BTreeMap::new();
    for (number, map) in maps.values().enumerate() {
        for (clients, order) in &map.orders {
            if let Clients::Network(prefix) = clients {
                orders.entry(*prefix).or_default().push((number, order));
            }
        }
    }
    let networks = Networks::new(orders);
    for map in maps.values_mut() {
        map.orders.retain(|clients, _| match clients {
            Clients::Network(prefix) => networks.is_first(prefix),
            _ => true,
        });
    }
    networks
}

#[cfg(test)]
mod tests {
    use crate::testing::try_import;

    #[test]
    fn every_network_of_a_class_keeps_its_order() {
        let config = "plugins => { geoip => {
            maps => {
              one => { datacenters => [fra, iad], nets => { 10.1.0.0/16 => [iad], 10.2.0.0/16 => [iad], 10.3.0.0/16 => [iad] } }
              two => { datacenters => [fra, iad], nets => { 10.1.0.0/16 => [fra], 10.2.0.0/16 => [iad], 10.3.0.0/16 => [iad] } }
            }
            resources => {
              a => { map => one, dcmap => { fra => 192.0.2.1, iad => 198.51.100.1 } }
              b => { map => two, dcmap => { fra => 192.0.2.1, iad => 198.51.100.1 } }
            } } }";
        let zone = "@ 60 SOA ns h 1 9 9 9 9\n@ 60 NS ns.example.net.\na 60 DYNA geoip!a\nb 60 DYNA geoip!b\n";
        let files = [("etc/config", config), ("etc/zones/example.com", zone)];
        let imported = try_import("gdnsd", &["etc"], &files).unwrap();
        let is_in_iad = |name: &str| {
            [1, 2, 3, 4]
                .map(|net| imported.answer(name, &format!("10.{net}.0.1"), &[]) == "198.51.100.1")
        };
        assert_eq!(is_in_iad("a.example.com"), [true, true, true, false]);
        assert_eq!(is_in_iad("b.example.com"), [false, true, true, false]);
    }
}
