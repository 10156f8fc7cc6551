//! Lets the resources of a map share its networks. A map may have thousands of networks and serve thousands of names,
//! but it has only a few data centre orders. Each resource is therefore resolved for one network of each order, and its
//! rules then get the complete lists.

use super::maps::{Map, Order};
use crate::clients::Clients;
use crate::draft::{ClientList, Filter};
use geo::Prefix;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

#[derive(Default)]
pub(super) struct Networks {
    /// The networks that all maps treat alike, keyed by the one that stays in the maps.
    classes: HashMap<Prefix, Vec<Prefix>>,
    /// The complete list for each list of keys.
    lists: RefCell<HashMap<Vec<Prefix>, ClientList<Prefix>>>,
}

impl Networks {
    /// Removes all but the first network of each class from the maps.
    pub(super) fn take_from(maps: &mut HashMap<&str, Map>) -> Self {
        let mut orders: BTreeMap<Prefix, Vec<(usize, &Order)>> = BTreeMap::new();
        for (number, map) in maps.values().enumerate() {
            for (clients, order) in &map.orders {
                if let Clients::Network(prefix) = clients {
                    orders.entry(*prefix).or_default().push((number, order));
                }
            }
        }
        let (mut firsts, mut networks) = (HashMap::new(), Self::default());
        for (prefix, orders) in orders {
            let first = *firsts.entry(orders).or_insert(prefix);
            networks.classes.entry(first).or_default().push(prefix);
        }
        for map in maps.values_mut() {
            map.orders.retain(|clients, _| match clients {
                Clients::Network(prefix) => networks.classes.contains_key(prefix),
                _ => true,
            });
        }
        networks
    }

    /// Replaces each network in the `subnet` rules with all networks of its class.
    pub(super) fn complete(&self, filters: &mut [Filter]) {
        let mut lists = self.lists.borrow_mut();
        for filter in filters {
            let Filter::Subnet(rules) = filter else { continue };
            for rule in rules {
                let list = lists.entry(rule.clients.to_vec()).or_insert_with_key(|keys| {
                    let classes = keys.iter().filter_map(|key| self.classes.get(key));
                    let mut all: Vec<Prefix> = classes.flatten().copied().collect();
                    all.sort_unstable();
                    all.into()
                });
                rule.clients = list.clone();
            }
        }
    }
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
