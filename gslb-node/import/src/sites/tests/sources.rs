//! Writes a generated set of steered names in each source format.

use super::route53_export;
use std::collections::BTreeSet;
use std::fmt::Write as _;

pub(super) const SITE_NAMES: [&str; 4] = ["eqiad", "esams", "ulsfo", "drmrs"];
/// The clients of the groups of a name with [`Routing::Geo`]. The last group is the default.
pub(super) const COUNTRIES: [&str; 3] = ["DE", "US", "JP"];
const APEX: &str = "@ 60 SOA ns1.example.net. host 1 2 3 4 5\n@ 60 NS ns1.example.net.\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Server {
    pub(super) site: usize,
    pub(super) number: usize,
}

impl Server {
    pub(super) fn address(self, is_ipv6: bool) -> String {
        match is_ipv6 {
            true => format!("2001:db8:{}::{}", self.site + 1, self.number + 1),
            false => format!("198.18.{}.{}", self.site + 1, self.number + 1),
        }
    }
}

/// The labels of the groups of a name. Only groups that each have their own site are named after it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Labels {
    #[default]
    Roles,
    Cities,
    Airports,
    Territories,
    /// The cities of the clients, in the formats whose labels are free text.
    Clients,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Routing {
    /// One group, which spans all sites.
    #[default]
    RoundRobin,
    /// Two groups in order.
    Failover,
    /// Groups that each have a weight.
    Weighted,
    /// One group for each of [`COUNTRIES`].
    Geo,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Name {
    pub(super) label: String,
    pub(super) routing: Routing,
    pub(super) groups: Vec<Vec<Server>>,
    pub(super) weights: Vec<u32>,
    pub(super) has_ipv6: bool,
    /// Whether AAAA queries get the groups in reverse order, so that the families are steered differently.
    pub(super) reverses_ipv6: bool,
    pub(super) labels: Labels,
    /// The server of a static AAAA record beside the steered A records.
    pub(super) plain: Option<Server>,
}

impl Name {
    pub(super) fn families(&self) -> &'static [bool] {
        if self.has_ipv6 { &[false, true] } else { &[false] }
    }

    fn servers(&self, at: usize, is_ipv6: bool) -> &[Server] {
        &self.groups[if is_ipv6 && self.reverses_ipv6 { self.groups.len() - 1 - at } else { at }]
    }

    /// Returns the position, role, weight and addresses of each group. The same role is used for different sites.
    fn groups(
        &self,
        is_ipv6: bool,
    ) -> impl Iterator<Item = (usize, &'static str, u32, Vec<String>)> {
        let roles = match self.routing {
            Routing::Failover => ["primary", "secondary", "", ""],
            _ => ["blue", "green", "main", "canary"],
        };
        (0..self.groups.len()).map(move |at| {
            let addresses =
                self.servers(at, is_ipv6).iter().map(|server| server.address(is_ipv6)).collect();
            let site = self.servers(at, is_ipv6)[0].site;
            let label = match self.labels {
                Labels::Roles => roles[at],
                Labels::Cities => ["frankfurt", "ashburn", "tokyo", "johannesburg"][site],
                Labels::Airports => ["fra", "iad", "nrt", "jnb"][site],
                Labels::Territories => ["eu", "us", "apac", "africa"][site],
                Labels::Clients => ["munich", "chicago", "main"][at],
            };
            (at, label, self.weights[at], addresses)
        })
    }
}

/// The files of a source. The first `paths` files or directories are passed to the import.
pub(super) struct Source {
    pub(super) paths: Vec<&'static str>,
    pub(super) files: Vec<(&'static str, String)>,
}

pub(super) fn write(format: &str, names: &[Name]) -> Source {
    let one = |path, text| Source { paths: vec![path], files: vec![(path, text)] };
    match format {
        "route53" => one("records.json", route53(names)),
        "table" => one("names.csv", table(names)),
        "f5" => one("bigip_gtm.conf", f5(names)),
        "octodns" => one("example.com.yaml", octodns(names)),
        "k8gb" => one("gslb.yaml", k8gb(names)),
        "powerdns" => one("db.example.com", powerdns(names)),
        "gdnsd" => gdnsd(names),
        "knot" => knot(names),
        other => panic!("no generator for the format {other}"),
    }
}

/// Returns a zone file with the apex and the static addresses.
fn zone(names: &[Name]) -> String {
    let record =
        |name: &Name| Some(format!("{} 30 AAAA {}\n", name.label, name.plain?.address(true)));
    [APEX.to_owned()].into_iter().chain(names.iter().filter_map(record)).collect()
}

fn route53(names: &[Name]) -> String {
    let mut lines = Vec::new();
    for (name, is_ipv6) in
        names.iter().flat_map(|name| name.families().iter().map(move |v6| (name, *v6)))
    {
        for (at, role, weight, addresses) in name.groups(is_ipv6) {
            let routing = match name.routing {
                Routing::RoundRobin => {
                    let record = |(n, address)| format!("{} server{n} multi {address}", name.label);
                    lines.extend(addresses.iter().enumerate().map(record));
                    continue;
                }
                Routing::Failover => ["primary", "secondary"][at].to_owned(),
                Routing::Weighted => weight.to_string(),
                Routing::Geo => ["DE", "US", "*"][at].to_owned(),
            };
            let id = if is_ipv6 && at == 0 { format!("{role}-v6") } else { role.to_owned() };
            lines.push(format!("{} {id} {routing} {}", name.label, addresses.join(" ")));
        }
    }
    let plain =
        |name: &Name| Some(format!("{} - plain {} !", name.label, name.plain?.address(true)));
    lines.extend(names.iter().filter_map(plain));
    route53_export(&lines)
}

fn table(names: &[Name]) -> String {
    let mut text = "name,region,address,weight,priority,clients,check\n".to_owned();
    for name in names {
        for (at, role, weight, mut addresses) in name.groups(false) {
            addresses.extend(
                name.groups(true)
                    .nth(at)
                    .filter(|_| name.has_ipv6)
                    .into_iter()
                    .flat_map(|group| group.3),
            );
            let settings = match name.routing {
                Routing::RoundRobin => ",,".to_owned(),
                Routing::Failover => format!(",{},", at + 1),
                Routing::Weighted => format!("{weight},,"),
                Routing::Geo => format!(",,{}", ["DE", "US", "*"][at]),
            };
            let _ = writeln!(
                text,
                "{}.example.com,{role},{},{settings},tcp:443",
                name.label,
                addresses.join(" ")
            );
        }
    }
    text
}

fn f5(names: &[Name]) -> String {
    let servers: BTreeSet<&Server> =
        names.iter().flat_map(|name| name.groups.iter().flatten()).collect();
    let mut text = String::new();
    for (site, label) in SITE_NAMES.iter().enumerate() {
        let _ = writeln!(text, "gtm datacenter /Common/{label} {{ }}");
        let _ = writeln!(
            text,
            "gtm server /Common/{label} {{\ndatacenter /Common/{label}\nmonitor /Common/tcp\nvirtual-servers {{"
        );
        for server in servers.iter().filter(|server| server.site == site) {
            let (number, v4, v6) = (server.number, server.address(false), server.address(true));
            let _ = writeln!(
                text,
                "a{number} {{ destination {v4}:443 }}\naaaa{number} {{ destination {v6}.443 }}"
            );
        }
        text.push_str("}\n}\n");
    }
    for (name, is_ipv6) in
        names.iter().flat_map(|name| name.families().iter().map(move |v6| (name, *v6)))
    {
        let (kind, mut pools) = (if is_ipv6 { "aaaa" } else { "a" }, String::new());
        for (at, role, weight, _) in name.groups(is_ipv6) {
            let pool = format!("/Common/{}-{role}-{kind}", name.label);
            let member = |server: &Server| {
                format!("/Common/{}:{kind}{} {{ }} ", SITE_NAMES[server.site], server.number)
            };
            let members: String = name.servers(at, is_ipv6).iter().map(member).collect();
            let size = if name.routing == Routing::Weighted { 1 } else { 8 };
            let _ = writeln!(
                text,
                "gtm pool {kind} {pool} {{\nmax-answers-returned {size}\nmembers {{ {members} }}\n}}"
            );
            let _ = writeln!(pools, "{pool} {{\norder {at}\nratio {weight}\n}}");
            if name.routing == Routing::Geo {
                let (clients, score) =
                    [("country DE", 9), ("country US", 9), ("subnet 0.0.0.0/0", 1)][at];
                let _ = writeln!(
                    text,
                    "gtm topology ldns: {clients} server: pool {pool} {{ score {score} }}"
                );
            }
        }
        let mode = match name.routing {
            Routing::RoundRobin | Routing::Failover => "global-availability",
            Routing::Weighted => "ratio",
            Routing::Geo => "topology",
        };
        let _ = writeln!(
            text,
            "gtm wideip {kind} /Common/{}.example.com {{\npool-lb-mode {mode}\npools {{\n{pools}}}\n}}",
            name.label
        );
    }
    text
}

fn octodns(names: &[Name]) -> String {
    let mut text = String::new();
    for name in names {
        let _ = writeln!(text, "{}:", name.label);
        if let Some(server) = name.plain {
            let _ = writeln!(text, "  - {{type: AAAA, value: '{}'}}", server.address(true));
        }
        for is_ipv6 in name.families() {
            let groups: Vec<_> = name.groups(*is_ipv6).collect();
            let values = |addresses: &[String], weight: u32| {
                addresses
                    .iter()
                    .map(|value| format!("{{value: '{value}', weight: {weight}}}"))
                    .collect::<Vec<_>>()
                    .join(", ")
            };
            let pool = |at: usize, more: &str| {
                format!("{}: {{{more}values: [{}]}}", groups[at].1, values(&groups[at].3, 1))
            };
            let (pools, rules) = match name.routing {
                Routing::RoundRobin | Routing::Weighted => {
                    let all: Vec<String> =
                        groups.iter().map(|group| values(&group.3, group.2)).collect();
                    (format!("main: {{values: [{}]}}", all.join(", ")), "{pool: main}".to_owned())
                }
                Routing::Failover => (
                    [pool(0, &format!("fallback: {}, ", groups[1].1)), pool(1, "")].join(", "),
                    format!("{{pool: {}}}", groups[0].1),
                ),
                Routing::Geo => (
                    [pool(0, ""), pool(1, ""), pool(2, "")].join(", "),
                    format!(
                        "{{geos: [EU-DE], pool: {}}}, {{geos: [NA-US], pool: {}}}, {{pool: {}}}",
                        groups[0].1, groups[1].1, groups[2].1
                    ),
                ),
            };
            let (rtype, defaults) =
                (if *is_ipv6 { "AAAA" } else { "A" }, &groups[groups.len() - 1].3);
            let _ = writeln!(
                text,
                "  - {{type: {rtype}, values: {defaults:?}, dynamic: {{pools: {{{pools}}}, rules: [{rules}]}}}}"
            );
        }
    }
    text
}

fn k8gb(names: &[Name]) -> String {
    let mut text = String::new();
    for name in names {
        let tag = |at: usize| SITE_NAMES[name.groups[at][0].site];
        let strategy = match name.routing {
            Routing::Failover => format!("type: failover, primaryGeoTag: {}", tag(0)),
            Routing::Weighted => {
                let weights: Vec<String> = name
                    .groups(false)
                    .map(|group| format!("{}: {}", tag(group.0), group.2))
                    .collect();
                format!("type: roundRobin, weight: {{{}}}", weights.join(", "))
            }
            Routing::RoundRobin | Routing::Geo => "type: roundRobin".to_owned(),
        };
        for (site, tag) in SITE_NAMES.iter().enumerate() {
            let servers = name.groups.iter().flatten().filter(|server| server.site == site);
            let addresses: Vec<String> = servers.map(|server| server.address(false)).collect();
            if !addresses.is_empty() {
                let label = &name.label;
                let _ = writeln!(
                    text,
                    "---\nkind: Gslb\nmetadata: {{name: {label}, namespace: shop}}\nspec: {{strategy: {{{strategy}}}}}\n\
                     status:\n  geoTag: {tag}\n  loadBalancer: {{exposedIps: {addresses:?}}}\n  \
                     servers: [{{host: {label}.example.com}}]"
                );
            }
        }
    }
    text
}

fn powerdns(names: &[Name]) -> String {
    let mut text = zone(names);
    for (name, is_ipv6) in
        names.iter().flat_map(|name| name.families().iter().map(move |v6| (name, *v6)))
    {
        let set = |(_, _, weight, addresses): (usize, &str, u32, Vec<String>)| match name.routing {
            Routing::Weighted => format!("{{{weight}, '{}'}}", addresses[0]),
            _ => format!("{{'{}'}}", addresses.join("', '")),
        };
        let sets: Vec<String> = name.groups(is_ipv6).map(set).collect();
        let script = match name.routing {
            Routing::RoundRobin | Routing::Failover => {
                format!("ifportup(443, {{{}}}, {{selector='all'}})", sets.join(", "))
            }
            Routing::Weighted => format!("pickwrandom({{{}}})", sets.join(", ")),
            Routing::Geo => format!(
                ";if country('DE') then return {} elseif country('US') then return {} end return {}",
                sets[0], sets[1], sets[2]
            ),
        };
        let _ = writeln!(
            text,
            "{} 30 LUA {} \"{script}\"",
            name.label,
            if is_ipv6 { "AAAA" } else { "A" }
        );
    }
    text
}

fn gdnsd(names: &[Name]) -> Source {
    let (mut zone, mut plugins) = (zone(names), [const { String::new() }; 3]);
    for name in names {
        let is_grouped = name.groups.iter().any(|group| group.len() > 1);
        let group =
            |(_, role, weight, addresses): (usize, &str, u32, Vec<String>)| match name.routing {
                Routing::Weighted if is_grouped => {
                    let member = |(n, address)| format!("s{n} => [{address}, {weight}]");
                    let members: Vec<String> = addresses.iter().enumerate().map(member).collect();
                    format!("{role} => {{ {} }}", members.join(", "))
                }
                Routing::Weighted => format!("{role} => [{}, {weight}]", addresses[0]),
                _ => format!("{role} => [{}]", addresses.join(", ")),
            };
        let groups = name.groups(false).map(group).collect::<Vec<_>>().join(", ");
        let roles = name.groups(false).map(|group| group.1).collect::<Vec<_>>().join(", ");
        let (at, plugin, body) = match name.routing {
            Routing::RoundRobin | Routing::Failover => {
                (0, "metafo", format!("datacenters => [{roles}], dcmap => {{ {groups} }}"))
            }
            Routing::Weighted => (1, "weighted", groups),
            Routing::Geo => (2, "geoip", format!("map => world, dcmap => {{ {groups} }}")),
        };
        let _ = writeln!(plugins[at], "{} => {{ service_types => web, {body} }}", name.label);
        let _ = writeln!(zone, "{0} 30 DYNA {plugin}!{0}", name.label);
    }
    let [metafo, weighted, geoip] = plugins;
    let config = format!(
        "service_types => {{ web => {{ plugin => tcp_connect, port => 443 }} }}\nplugins => {{\n\
         multifo => {{ up_thresh => 0.1 }}\nmetafo => {{ resources => {{ {metafo} }} }}\nweighted => {{ {weighted} }}\n\
         geoip => {{ maps => {{ world => {{ geoip2_db => City.mmdb, datacenters => [main, blue, green],\n\
         map => {{ EU => {{ DE => [blue, main, green] }}, NA => {{ US => [green, main, blue] }} }} }} }}\n\
         resources => {{ {geoip} }} }} }}"
    );
    Source {
        paths: vec!["etc"],
        files: vec![("etc/config", config), ("etc/zones/example.com", zone)],
    }
}

fn knot(names: &[Name]) -> Source {
    let (mut by_country, mut by_weight) = (String::new(), String::new());
    for name in names {
        let text = if name.routing == Routing::Weighted { &mut by_weight } else { &mut by_country };
        let _ = writeln!(text, "{}.example.com:", name.label);
        for ((at, _, weight, v4), (.., v6)) in name.groups(false).zip(name.groups(true)) {
            let _ = match name.routing {
                Routing::Weighted => writeln!(text, "  - weight: {weight}"),
                Routing::Geo => writeln!(text, "  - geo: \"{}\"", ["DE", "US", "*"][at]),
                Routing::RoundRobin | Routing::Failover => writeln!(text, "  - geo: \"*\""),
            };
            let _ = writeln!(text, "    A: {v4:?}");
            if name.has_ipv6 {
                let _ = writeln!(text, "    AAAA: {v6:?}");
            }
        }
    }
    let config = "mod-geoip:\n  - id: geo\n    config-file: geo.conf\n    mode: geodb\n    geodb-key: country/iso_code\n  \
        - id: split\n    config-file: split.conf\n    mode: weighted\n\
        zone:\n  - domain: example.com\n    file: example.com.zone\n    module: [mod-geoip/geo, mod-geoip/split]\n";
    let files = vec![
        ("k/knot.conf", config.to_owned()),
        ("k/geo.conf", by_country),
        ("k/split.conf", by_weight),
        ("k/example.com.zone", zone(names)),
    ];
    Source { paths: vec!["k/knot.conf"], files }
}
