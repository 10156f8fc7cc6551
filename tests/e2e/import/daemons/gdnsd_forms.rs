//! Generates random gdnsd configurations. Each one has every plugin form that the importer supports.

use super::generated::{SERVERS, ZONE, two_sets};
use gslb_tests::load::random::Random;
use std::collections::BTreeMap;

pub(super) const NAMES: usize = 12;
const ADDRESS_FORMS: usize = 12;

/// The client in Frankfurt prefers `b` in each map, and the client in Chicago prefers `a`.
const MAPS: &str = "maps => {
    world => { geoip2_db => <lab>/lab-city.mmdb, datacenters => [a, b], map => { EU => [b, a] } }
    nets => { datacenters => [a, b], nets => { 198.18.1.0/24 => [b, a] } }
    near => { geoip2_db => <lab>/lab-city.mmdb, datacenters => [a, b], auto_dc_coords => { a => [39, -77], b => [50, 8] } } }";

/// A plugin, and the text of a resource for it.
type Resource = (&'static str, String);

struct Generator<'r> {
    random: &'r mut Random,
    /// The address forms are used in turn, so that none is missed.
    address_form: usize,
    plugins: BTreeMap<&'static str, String>,
}

impl Generator<'_> {
    /// Adds a resource to its plugin, and returns the reference to it.
    fn declare(&mut self, name: &str, (plugin, text): Resource) -> String {
        *self.plugins.entry(plugin).or_default() += &format!("\n{name} => {text}\n");
        format!("{plugin}!{name}")
    }

    fn addresses(&mut self, set: &[String]) -> Resource {
        self.address_form = (self.address_form + 1) % ADDRESS_FORMS;
        let threshold = format!("up_thresh => {}", ["0.01", "0.5"][self.random.below(2)]);
        let largest = [1, 4][self.random.below(2)];
        let plain =
            String::from_iter(set.iter().enumerate().map(|(at, it)| format!("s{at} => {it}, ")));
        let weighted = Vec::from_iter(
            set.iter()
                .enumerate()
                .map(|(at, it)| format!("s{at} => [{it}, {}], ", 1 + self.random.below(largest))),
        );
        let groups = weighted.chunks(2).enumerate();
        let groups =
            String::from_iter(groups.map(|(at, it)| format!("g{at} => {{ {} }}, ", it.concat())));
        let weighted = weighted.concat();
        // Loopback has only one IPv6 address, so the IPv6 addresses are not probed.
        let v6 = format!("2001:db8:{}::", self.address_form);
        let families = |v4: &str, v6: &str| {
            format!("addrs_v4 => {{ {v4} }}, addrs_v6 => {{ service_types => up, {v6} }}")
        };
        let pair = |first: &str, second: &str| format!("primary => {first}, secondary => {second}");
        let (plugin, settings) = match (self.address_form, set) {
            (0, _) => return ("multifo", format!("[{}]", set.join(", "))),
            (1, [first, ..]) => return ("static", first.clone()),
            (2, [first, second, ..]) => ("simplefo", pair(first, second)),
            (3, [first, second, ..]) => (
                "simplefo",
                families(&pair(first, second), &pair(&format!("{v6}1"), &format!("{v6}2"))),
            ),
            (4, _) => ("multifo", format!("{threshold}, ignore_health => true, {plain}")),
            (5, _) => {
                ("multifo", format!("{threshold}, {}", families(&plain, &format!("s => {v6}1"))))
            }
            (6, _) => ("weighted", format!("{threshold}, {weighted}")),
            (7, _) => ("weighted", format!("{threshold}, multi => true, {weighted}")),
            (8, _) => ("weighted", format!("{threshold}, {groups}")),
            (9, _) => ("weighted", format!("{threshold}, multi => true, {groups}")),
            (10, _) => (
                "weighted",
                format!("{threshold}, {}", families(&weighted, &format!("s => [{v6}1, 1]"))),
            ),
            _ => ("multifo", format!("{threshold}, {plain}")),
        };
        (plugin, format!("{{ {settings} }}"))
    }

    /// Returns the entry of a `dcmap`, which is either the resource or a reference to it.
    fn datacenter(&mut self, name: &str, set: &[String]) -> String {
        match (self.addresses(set), self.random.below(3)) {
            (resource @ ("multifo", _), 0) => self.declare(name, resource).replace("multifo", ""),
            (resource @ ("static", _), _) | (resource, 1) => {
                format!("%{}", self.declare(name, resource))
            }
            ((plugin, text), _) => text.replacen('{', &format!("{{ plugin => {plugin},"), 1),
        }
    }

    /// Returns a resource of the metafo or geoip plugin with two data centres.
    fn steered(&mut self, name: &str, plugin: &'static str, settings: &str) -> Resource {
        let [a, b] = two_sets(self.random);
        let (a, b) =
            (self.datacenter(&format!("{name}-a"), &a), self.datacenter(&format!("{name}-b"), &b));
        (plugin, format!("{{ {settings}, dcmap => {{ a => {a}, b => {b} }} }}"))
    }

    /// Returns a resource with host names, which `tcp_connect` cannot check.
    fn host_names(&mut self) -> Resource {
        let (a, b) = ("a.example.net.", "b.example.net.");
        let map = format!("service_types => up, dcmap => {{ a => {a}, b => {b} }}");
        match self.random.below(4) {
            0 => ("static", a.to_owned()),
            1 => ("metafo", format!("{{ datacenters => [b, a], {map} }}")),
            2 => ("geoip", format!("{{ map => world, {map} }}")),
            _ => ("weighted", format!("{{ service_types => up, a => [{a}, 1], b => [{b}, 3] }}")),
        }
    }

    /// Returns the line of the zone file for one name.
    fn name(&mut self, number: usize) -> String {
        let name = format!("n{number}");
        let resource = match number {
            0 => return format!("{name} DYNA null\n"),
            1 => self.host_names(),
            2 => self.steered(&name, "metafo", "datacenters => [a, b]"),
            3 | 4 => self.steered(&name, "geoip", "map => world"),
            5 => self.steered(&name, "geoip", "map => nets"),
            6 => self.steered(&name, "geoip", "map => near"),
            7 => self.steered(&name, "geoip", "map => world, skip_first => true"),
            8 => {
                let inner = self.steered(&name, "geoip", "map => world");
                let inner = self.declare(&format!("{name}-inner"), inner);
                let sorry = "{ service_types => up, s => 192.0.2.80 }";
                (
                    "metafo",
                    format!(
                        "{{ datacenters => [live, sorry], dcmap => {{ live => %{inner}, sorry => {sorry} }} }}"
                    ),
                )
            }
            _ => {
                let set = two_sets(self.random).concat();
                self.addresses(&set[..set.len().min(5)])
            }
        };
        let rtype = if number == 1 || self.random.below(4) == 0 { "DYNC" } else { "DYNA" };
        let datacenter = if number == 4 { "/b" } else { "" };
        format!("{name} {rtype} {}{datacenter}\n", self.declare(&name, resource))
    }
}

pub(super) fn files(random: &mut Random) -> Vec<(&'static str, String)> {
    let address_form = random.below(ADDRESS_FORMS);
    let mut generator = Generator { random, address_form, plugins: BTreeMap::new() };
    let all = SERVERS.map(|it| format!("{it} => <{it}>")).join(", ");
    generator.declare("all", ("multifo", format!("{{ up_thresh => 0.01, {all} }}")));
    let names = String::from_iter((0..NAMES).map(|number| generator.name(number)));
    let plugins = String::from_iter(generator.plugins.iter().map(|(plugin, all)| match *plugin {
        "geoip" => {
            format!("geoip => {{ service_types => open, {MAPS}, resources => {{ {all} }} }}\n")
        }
        "metafo" => format!("metafo => {{ service_types => open, resources => {{ {all} }} }}\n"),
        "static" => format!("static => {{ {all} }}\n"),
        _ => format!("{plugin} => {{ service_types => open, {all} }}\n"),
    }));
    let config = "options => { listen => <listen>:5300, run_dir => <folder>/run, state_dir => <folder>/state }
        service_types => { open => { plugin => tcp_connect, port => <port>, interval => 2, down_thresh => 1 } }
        plugins => { null => {}, $include{teams/*/plugins} }";
    vec![
        ("config", config.to_owned()),
        ("teams/web/plugins", plugins),
        ("zones/example.com", format!("{ZONE}all DYNA multifo!all\n{names}")),
    ]
}
