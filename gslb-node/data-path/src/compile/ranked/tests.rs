//! Compares per-query ranking with precomputed class tables, on seeded random pools, policies and health states.

use super::RankedQuery;
use crate::compile::decision::table::{Answers, Drawn};
use crate::compile::explain::{Asker, Lookup, explain};
use crate::compile::pool::pool_view::Kind;
use crate::compile::{Compiler, Published, Steered};
use crate::steer::RankBuffer;
use crate::tests::{as_served, set_health, state, with_override};
use crate::wire::code::rtype;
use geo::{PlaceTable, Prefix};
use gslb_model::latency::{ByClients, Clients, ExtraRtt, Measured, Row};
use gslb_state::command::SetWeight;
use gslb_state::{Command, Drill, Generation, OverrideKind, State};
use std::assert_matches;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

const REGIONS: usize = 6;
const COUNTRIES: [&str; 4] = ["DE", "US", "JP", "BR"];
const DRAWS: u64 = 64;

/// A deterministic pseudo-random number generator (splitmix64).
struct Rng(u64);

impl Rng {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, end: usize) -> usize {
        (self.next() % end as u64) as usize
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    fn location(&mut self) -> String {
        format!("{{ lat = {}.0, lon = {}.0 }}", self.below(5) * 10, self.below(8) * 15)
    }

    /// Returns a TOML list of one to three regions.
    fn regions(&mut self) -> String {
        let first = self.below(REGIONS);
        let ids: Vec<String> =
            (0..=self.below(3)).map(|n| format!("r{}", (first + n) % REGIONS)).collect();
        format!("{ids:?}")
    }

    fn filter(&mut self, kind: &str) -> String {
        let (country, regions) = (self.pick(&COUNTRIES), self.regions());
        let fields = match kind {
            "geo" => format!(
                r#"rules = [{{ country = "{country}", order = {regions} }}, {{ continent = "EU", regions = {} }}]"#,
                self.regions()
            ),
            "fence" => format!(r#"rules = [{{ country = "{country}", regions = {regions} }}]"#),
            "subnet" => {
                // The field depends on the country, so that both forms of the filter occur.
                let field = if country < "J" { "order" } else { "regions" };
                format!(r#"rules = [{{ prefixes = ["10.1.0.0/23"], {field} = {regions} }}]"#)
            }
            "latency" => "explore = 5".to_owned(),
            "weighted" => format!(
                r#"rules = [{{ clients = ["{country}"], weights = {{ r0 = 3, r1 = 0 }} }}]"#
            ),
            "failover" => format!(
                r#"tiers = [{{ regions = ["r0", "r1"], min_healthy = "80%" }}, {{ regions = ["r2", "r3"] }}], {}"#,
                self.pick(&[r#"spill = "proportion""#, r#"trickle = 100"#, r#"resume = "manual""#])
            ),
            _ => return format!("{{ kind = {kind:?} }},"),
        };
        format!("{{ kind = {kind:?}, {fields} }},")
    }
}

/// Returns a configuration with clients in 10.0.0.0/13, and its endpoints.
fn configuration(rng: &mut Rng) -> (String, Vec<String>) {
    let (mut regions, mut endpoints, mut ids) = (String::new(), String::new(), Vec::new());
    let family = rng.pick(&["v4", "both", "both", "alias"]);
    for r in 0..REGIONS {
        let (location, weight) = (rng.location(), rng.pick(&[0, 10, 10, 10, 30]));
        regions += &format!("{{ id = \"r{r}\", location = {location}, weight = {weight} }},");
        for n in 0..=rng.below(3) {
            let target = match family {
                "alias" => format!("alias = \"e{r}-{n}.example.net\""),
                "both" if rng.below(2) == 0 => format!("address = \"2001:db8::{r}:{n}\""),
                _ => format!("address = \"192.0.2.{}\"", r * 10 + n + 1),
            };
            endpoints += &format!("{{ id = \"e{r}-{n}\", region = \"r{r}\", {target} }},");
            ids.push(format!("e{r}-{n}"));
        }
    }
    let mut locations = String::new();
    for n in 0..7 {
        let (country, location) = (rng.pick(&COUNTRIES), rng.location());
        locations += &format!(
            "{{ prefix = \"10.{n}.0.0/16\", country = \"{country}\", location = {location} }},"
        );
    }
    let kinds = [
        rng.pick(&["", "", "fence"]),
        rng.pick(&["", "", "subnet", "failover"]),
        rng.pick(&["geo", "proximity", "latency", "latency"]),
        rng.pick(&["", "", "weighted", "sticky", "all"]),
    ];
    let filters: String =
        kinds.iter().filter(|kind| !kind.is_empty()).map(|kind| rng.filter(kind)).collect();
    let all_down = rng.pick(&[r#""all""#, r#""nodata""#, r#""servfail""#]);
    let text = format!(
        r#"regions = [{regions}]
        places = [{locations}]
        monitors = [{{ id = "m", kind = "icmp" }}]
        pools = [{{ id = "web", monitor = "m", endpoints = [{endpoints}] }}]
        policies = [{{ id = "p", filters = [{filters}], {}all_down = {all_down} }}]
        names = [{{ name = "www.g.example", pool = "web", policy = "p" }}]
        "#,
        if kinds.contains(&"sticky") { "" } else { rng.pick(&["max_answers = 2, ", "", ""]) }
    );
    (text, ids)
}

/// Returns a random state with failed endpoints, drains, traffic dials, drills and measured RTTs.
fn random_state(rng: &mut Rng) -> State {
    let (text, endpoints) = configuration(rng);
    let partial = rng.pick(&["", "partial_weight = true, "]);
    let text = text.replace("monitor = \"m\", ", &format!("monitor = \"m\", {partial}"));
    let mut state = state(&text);
    let failing = rng.pick(&[0, 2, 5, 9]);
    let down: Vec<&str> =
        endpoints.iter().filter(|_| rng.below(10) < failing).map(String::as_str).collect();
    set_health(&mut state, &down, false);
    let regions: Vec<_> = state.config.regions.keys().cloned().collect();
    for (region, id) in regions.iter().zip(1..) {
        match rng.below(10) {
            0 => state = with_override(&state, region.as_str(), OverrideKind::Drain),
            1 => {
                let (region, reason) = (region.clone(), String::new());
                let weight = SetWeight {
                    region,
                    pool: None,
                    weight: Some(4),
                    reason,
                    dial: true,
                    limit: None,
                    app: None,
                    earlier: Vec::new(),
                };
                state = state.dry_run(Command::SetWeight(weight)).unwrap();
            }
            2 => drop(
                Arc::make_mut(&mut state.drills)
                    .running
                    .insert(id, Drill::minimal(id, region.clone(), None, 400)),
            ),
            _ => {}
        }
    }
    let row = |n| Row {
        clients: Clients::Prefix(format!("10.{n}.1.0/24").parse().unwrap()),
        region: rng.below(REGIONS) as u8,
        value: ExtraRtt { tenths: rng.below(600) as i16 - 300, connections: 100, hour: 1 },
    };
    let extra = ByClients::new(regions.clone(), (0..4).map(row).collect());
    let measured =
        Measured { extra, reporting: regions.into_iter().collect(), ..Measured::default() };
    Arc::make_mut(&mut state.latency).measured = Arc::new(measured);
    // Set the generation last, because newer generations refuse to drain the last region.
    State { generation: Generation::NEWEST, ..state }
}

/// Returns the region and the records that a query gets.
fn content(steered: &Steered, drawn: Drawn, qtype: u16) -> (u16, String) {
    let (region, answer) = match (drawn.answers, qtype) {
        (Answers::Alias(alias), _) => (drawn.region, Some(alias)),
        (Answers::Addresses { aaaa, .. }, rtype::AAAA) => (drawn.aaaa_region, aaaa),
        (Answers::Addresses { a, .. }, _) => (drawn.region, a),
        (other, _) => return (drawn.region, format!("{other:?}")),
    };
    // The `unwrap` asserts that the answer is one of the name's pre-encoded answers. Only those answers get DNSSEC
    // signatures.
    (region, format!("{:?}", answer.map(|id| steered.bodies.get(id).unwrap().records())))
}

/// Asserts that a precomputed class table and per-query ranking give one client the same answers. Returns whether the
/// answers were sticky.
fn compare_answers(own: &Published, ranked: &Published, subnet: Prefix, qtype: u16) -> bool {
    let source: IpAddr = "10.3.9.9".parse().unwrap();
    let (class, scope) = own.maps[0].class_of_client(subnet.address(), subnet.length(), source);
    let (own, ranked) = (&own.steered[0], &ranked.steered[0]);
    // Without a row, the class is ranked per query. The answers can then differ only in their IDs.
    let own_ranked = own.table.ranked().filter(|_| own.table.shares(class).is_empty());
    let sticky = own.table.sticky(class).filter(|_| own.table.is_weighted(class));
    let mut surplus: BTreeMap<(u16, String), i64> = BTreeMap::new();
    for n in 0..DRAWS {
        let (draw, sticky_client) =
            (u64::MAX / DRAWS * n + u64::MAX / DRAWS / 2, Rng(n).next().into());
        let query = RankedQuery { subnet: Some(subnet), source, qtype, draw, sticky_client };
        if let Some((one, other)) = own_ranked.zip(ranked.table.ranked()) {
            let [one, other] = [one, other].map(|table| table.answer(&query).unwrap());
            assert_eq!(one.scope, other.scope);
            assert_eq!(content(own, one.drawn, qtype), content(ranked, other.drawn, qtype));
            continue;
        }
        let got = match ranked.table.ranked() {
            Some(table) => {
                let answer = table.answer(&query).unwrap();
                assert!(
                    answer.scope >= scope && answer.is_sticky == sticky.is_some(),
                    "{answer:?}"
                );
                answer.drawn
            }
            None => ranked.table.draw(0, 0).unwrap(),
        };
        let got = content(ranked, got, qtype);
        if let Some(row) = sticky {
            assert_eq!(got, content(own, row.draw(sticky_client, qtype).unwrap(), qtype));
            continue;
        }
        *surplus.entry(got).or_default() += 1;
        *surplus.entry(content(own, own.table.draw(class, draw).unwrap(), qtype)).or_default() -= 1;
    }
    // Allow a small difference. The precomputed table and per-query ranking order their answers differently, so draws
    // are rounded differently.
    assert!(surplus.values().all(|draws| draws.abs() <= 4), "{subnet} {qtype}: {surplus:?}");
    for (region, records) in surplus.keys().filter(|(_, records)| records.starts_with("Some")) {
        let mut bodies =
            own.bodies.rrsets().map(|(id, ..)| own.bodies.get(id).map(|body| body.records()));
        assert!(bodies.any(|body| format!("{body:?}") == *records), "{region}: {records}");
    }
    sticky.is_some()
}

/// Asserts that a precomputed class table and per-query ranking give the same region shares and explanations.
fn compare_shares(
    state: &State,
    geoip: &Arc<PlaceTable>,
    own: &Published,
    ranked: &Published,
    client: IpAddr,
) {
    let name = "www.g.example".parse().unwrap();
    let origin = Asker::Subnet { client, resolver: client };
    let [listed, per_query] = [Lookup::Table(&[]), Lookup::PerQuery]
        .map(|lookup| explain(&as_served(state), geoip, &name, origin, Kind::V4, lookup).unwrap());
    // A query that gets the same fallback as all other clients is not ranked.
    let is_unranked = per_query.scope == 0 && per_query.all_down.is_some();
    assert!(is_unranked || per_query.scope >= listed.scope);
    assert_eq!((listed.steps, listed.regions), (per_query.steps, per_query.regions));
    let Some(table) = ranked.steered[0].table.ranked() else { return };
    if own.steered[0].table.shares(listed.class).is_empty() {
        return;
    }
    let mut shares = [0.0; REGIONS];
    let client = state.config.policies["p"].client(
        geoip.place_of(client).0,
        client,
        &state.latency.measured,
    );
    table.shares(client, |region, share| shares[usize::from(region)] += share);
    for (region, share) in own.steered[0].table.shares(listed.class) {
        if let Some(sum) = shares.get_mut(usize::from(region)) {
            *sum -= share;
        }
    }
    assert!(shares.iter().all(|difference| difference.abs() < 1e-4), "{shares:?}");
}

#[test]
fn explanation_reuses_the_built_table() {
    let (mut compiler, empty) = (Compiler::new(1), Arc::new(PlaceTable::empty()));
    let (name, origin) = ("www.g.example".parse().unwrap(), Asker::Source([10, 1, 0, 1].into()));
    let mut located_cases = 0;
    for seed in 0..20 {
        let state = random_state(&mut Rng(seed));
        let published = compiler.compile(&as_served(&state), &empty).unwrap();
        let (geoip, maps) = compiler.active_maps().unwrap();
        let class = |geoip, lookup| {
            explain(&as_served(&state), geoip, &name, origin, Kind::V4, lookup).unwrap().class
        };
        // A table that is built again from the empty GeoIP data would not locate the client.
        let reused = class(&empty, published.lookup(&name, &maps));
        assert_eq!(reused, class(&geoip, Lookup::Table(&[])), "seed {seed}");
        located_cases += usize::from(reused != class(&empty, Lookup::Table(&[])));
    }
    assert!(located_cases > 0);
}

#[test]
fn ranked_shares_and_records_follow_drain() {
    let (mut compiler, geoip) = (Compiler::new(1), Arc::new(PlaceTable::empty()));
    compiler.table_limits.tables = 0;
    let state = state(&crate::tests::two_regions());
    let client = "10.1.2.3".parse().unwrap();
    for state in [with_override(&state, "fra", OverrideKind::Drain), state] {
        let ranked = compiler.compile(&as_served(&state), &geoip).unwrap();
        let own = Compiler::new(1).compile(&as_served(&state), &geoip).unwrap();
        assert_eq!(
            ranked.steered_records(&state.config, client),
            own.steered_records(&state.config, client)
        );
    }
}

impl super::Ranked {
    /// Calls `each` with the counter index and share of every region for a client, assuming equal numbers of A and AAAA
    /// queries.
    fn shares(&self, client: gslb_model::Client<'_>, mut each: impl FnMut(u16, f64)) {
        let mut ranks = RankBuffer::default();
        self.ranker.classifier.rank(client, &mut ranks);
        if self.fenced_off(&ranks).is_some() {
            return;
        }
        let is_family_independent = self.serving.iter().all(Option::is_none);
        let kinds = if is_family_independent { &[Kind::V4][..] } else { &[Kind::V4, Kind::V6] };
        for kind in kinds {
            for (entry, share) in self.answers.iter().zip(&self.decide(&ranks, *kind).shares()) {
                each(entry.index, share / kinds.len() as f64);
            }
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn per_query_ranking_matches_own_table() {
        let base = Arc::new(PlaceTable::empty());
        let (mut ranked_cases, mut sticky_answers) = (0, 0);
        for seed in 0..150 {
            println!("seed {seed}");
            let mut rng = Rng(seed);
            let state = random_state(&mut rng);
            let own = Compiler::new(1).compile(&as_served(&state), &base).unwrap();
            let mut compiler = Compiler::new(1);
            compiler.table_limits.tables = 0;
            let ranked = compiler.compile(&as_served(&state), &base).unwrap();
            let name = "www.g.example".parse().unwrap();
            let lookups = [&own, &ranked].map(|set| set.lookup(&name, &[]));
            assert_matches!(lookups, [Lookup::Table(_), Lookup::PerQuery]);
            ranked_cases += usize::from(ranked.steered[0].table.ranked().is_some());
            let geoip = compiler.patched_geoip(&state, &base).unwrap();
            for network in [1, rng.below(8), rng.below(8)] {
                let subnet: Prefix = format!("10.{network}.{}.0/24", rng.below(3)).parse().unwrap();
                for qtype in [rtype::A, rtype::AAAA] {
                    sticky_answers += usize::from(compare_answers(&own, &ranked, subnet, qtype));
                }
                compare_shares(&state, &geoip, &own, &ranked, subnet.address());
            }
        }
        assert!(ranked_cases > 100 && sticky_answers > 20, "{ranked_cases} {sticky_answers}");
    }
}
