//! Reads the maps of the gdnsd geoip plugin, which give a data centre order for each location and network.

use super::syntax::{self, Node};
use crate::Draft;
use crate::clients::Clients;
use crate::daemon::{Sources, note_client_subnets, note_database};
use crate::input::sibling_path;
use geo::{Continent, Country, Point, Selector};
use gslb_model::Fault;
use std::collections::BTreeMap;

const MAP_KEYS: [&str; 7] =
    ["geoip2_db", "datacenters", "map", "nets", "ignore_ecs", "auto_dc_coords", "auto_dc_limit"];
/// The gdnsd default for `auto_dc_limit`.
const AUTO_DC_LIMIT: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Order {
    Listed(Vec<String>),
    /// The data centres that have coordinates, ordered by distance from the client.
    Auto,
}

#[derive(Debug, Default)]
pub(super) struct Map {
    /// All data centres. If some are chosen by distance, the list starts with the order for clients without
    /// coordinates.
    pub(super) datacenters: Vec<String>,
    pub(super) orders: BTreeMap<Clients, Order>,
    pub(super) coordinates: BTreeMap<String, Point>,
}

struct Reader<'r> {
    name: &'r str,
    map: Map,
    draft: &'r mut Draft,
}

impl Map {
    /// Builds a map with one data centre order for all clients, as the metafo plugin uses.
    pub(super) fn from_datacenters(datacenters: Option<&Node>) -> Self {
        let datacenters: Vec<String> =
            datacenters.into_iter().flat_map(Node::texts).map(str::to_owned).collect();
        let orders = [(Clients::ALL, Order::Listed(datacenters.clone()))].into();
        Self { datacenters, orders, ..Self::default() }
    }

    /// Returns whether any client can get a data centre.
    pub(super) fn uses(&self, datacenter: &str) -> bool {
        self.orders.values().any(|order| match order {
            Order::Listed(names) => names.iter().any(|name| name == datacenter),
            Order::Auto => self.coordinates.contains_key(datacenter),
        })
    }

    /// Reads a geoip map. `main` is the path of the `config` file. Files that the map refers to are in the `geoip/`
    /// directory next to that file.
    pub(super) fn read(
        name: &str,
        node: &Node,
        main: &str,
        sources: &Sources<'_>,
        draft: &mut Draft,
    ) -> Result<Self, Fault> {
        let origin = node.at.origin(format!("map {name}"));
        let geoip_path = |file| sources.locate(&sibling_path(main, "geoip/"), file);
        if let Some(file) = node.get("geoip2_db").and_then(Node::text) {
            note_database(draft, &origin, &geoip_path(file));
        }
        if node.get("ignore_ecs").is_some_and(Node::is_true) {
            note_client_subnets(draft, &origin);
        }
        let mut reader =
            Reader { name, map: Self::from_datacenters(node.get("datacenters")), draft };
        for (datacenter, pair) in node.get("auto_dc_coords").into_iter().flat_map(Node::entries) {
            let point = match pair.list() {
                [lat, lon] => lat.number().ok().zip(lon.number().ok()),
                _ => None,
            };
            let point = point.and_then(|(lat, lon)| Point::from_degrees(lat, lon));
            let point = point.ok_or_else(|| pair.at.error("expected [latitude, longitude]"))?;
            reader.map.coordinates.insert(datacenter.to_owned(), point);
            reader.map.orders.insert(Clients::ALL, Order::Auto);
        }
        let limit = node
            .get("auto_dc_limit")
            .and_then(|setting| setting.number().ok())
            .unwrap_or(AUTO_DC_LIMIT);
        if (1..reader.map.coordinates.len()).contains(&limit) {
            reader.draft.guess(
                &origin,
                "auto_dc_limit does not apply: clients fail over to all data centres",
            );
        }
        for (key, value) in node.entries().filter(|(key, _)| !MAP_KEYS.contains(key)) {
            let origin = value.at.origin(format!("{key} in map {name}"));
            reader.draft.left_out(
                &origin,
                "this is not a map setting of gdnsd 3; the nodes read GeoIP data from .mmdb files",
            );
        }
        if let Some(locations) = node.get("map") {
            reader.read_locations(Some(&Selector::Anywhere), None, locations);
        }
        if let Some(nets) = node.get("nets") {
            let file =
                nets.text().map(|file| syntax::read(&geoip_path(file), sources)).transpose()?;
            for (network, order) in file.as_ref().unwrap_or(nets).entries() {
                reader.rule(network, Clients::network(network), order);
            }
        }
        reader.map.order_unknown_clients();
        Ok(reader.map)
    }

    /// Applies the order that gdnsd uses for clients without coordinates in areas that choose by distance. That order
    /// is the map's `default` list, or else `datacenters`, and includes data centres without coordinates.
    fn order_unknown_clients(&mut self) {
        match self.orders.get(&Clients::ALL) {
            Some(Order::Listed(default)) if !self.coordinates.is_empty() => {
                let rank = |name: &String| default.iter().position(|listed| listed == name);
                self.datacenters.sort_by_key(|name| rank(name).unwrap_or(usize::MAX));
            }
            Some(Order::Auto)
                if !self
                    .datacenters
                    .is_sorted_by_key(|name| !self.coordinates.contains_key(name)) =>
            {
                for continent in Continent::ALL.map(Selector::Continent) {
                    self.orders.entry(Clients::Location(continent)).or_insert(Order::Auto);
                }
                self.orders.insert(Clients::ALL, Order::Listed(self.datacenters.clone()));
            }
            _ => {}
        }
    }
}

impl Reader<'_> {
    /// Reads a nested table of a geoip map. `location` is the area that the table covers. `location` is `None` if
    /// steering rules cannot match that area, which then lies within `country`.
    fn read_locations(
        &mut self,
        location: Option<&Selector>,
        country: Option<Country>,
        table: &Node,
    ) {
        for (key, node) in table.entries() {
            // gdnsd ignores letter case. A short key in mixed case, such as `Ulm`, is taken for a city.
            let is_mixed = key.contains(char::is_lowercase) && key.contains(char::is_uppercase);
            let is_code = key.len() <= 3 && key.is_ascii() && !is_mixed;
            let inner = match (location, country) {
                _ if key == "default" => location.cloned(),
                (Some(Selector::Anywhere), _) => key.parse().ok().map(Selector::Continent),
                (Some(Selector::Continent(_)), _) => key
                    .parse()
                    .ok()
                    .filter(|code: &Country| code.is_assigned())
                    .map(Selector::Country),
                (Some(Selector::Country(country)), _) if is_code => {
                    key.parse().ok().map(|subdivision| Selector::Subdivision(*country, subdivision))
                }
                (_, Some(country)) if !is_code && !node.is_table() => {
                    Some(Selector::City(country, key.to_owned()))
                }
                _ => None,
            };
            if location.zip(inner.as_ref()).is_some_and(is_on_other_continent) {
                let message = "GeoIP databases list this country under another continent, so gdnsd never applies the rule";
                let origin = node.at.origin(format!("{key} in map {}", self.name));
                self.draft.harmless_left_out(&origin, message);
                continue;
            }
            if node.is_table() {
                let inner_country =
                    if let Some(Selector::Country(code)) = inner { Some(code) } else { None };
                self.read_locations(inner.as_ref(), inner_country.or(country), node);
                continue;
            }
            let unknown = "supported locations are continents, countries, first-level subdivisions and cities";
            self.rule(key, inner.map(Clients::Location).ok_or(unknown.to_owned()), node);
        }
    }

    fn rule(&mut self, key: &str, clients: Result<Clients, String>, node: &Node) {
        let order = match node.text() {
            Some("auto") if !self.map.coordinates.is_empty() => Order::Auto,
            _ => Order::Listed(node.texts().map(str::to_owned).collect()),
        };
        let is_taken =
            |clients| self.map.orders.get(clients).is_some_and(|existing| *existing != order);
        let reason = match clients {
            _ if order == Order::Listed(Vec::new()) => String::from(
                "an empty list of data centres: these clients get the answer of the enclosing location",
            ),
            Ok(ref clients) if *clients != Clients::ALL && is_taken(clients) => {
                "an earlier rule for the same clients takes precedence".to_owned()
            }
            Ok(clients) => return drop(self.map.orders.insert(clients, order)),
            Err(reason) => reason,
        };
        self.draft.left_out(&node.at.origin(format!("{key} in map {}", self.name)), reason);
    }
}

fn is_on_other_continent((outer, inner): (&Selector, &Selector)) -> bool {
    matches!((outer, inner), (Selector::Continent(_), Selector::Country(_)))
        && !outer.matches(&Clients::Location(inner.clone()).common_location())
}
