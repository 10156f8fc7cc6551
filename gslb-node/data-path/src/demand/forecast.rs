//! Forecasts the queries per second of each region before and after a change, and which clients would move.

use super::projector::Projector;
use super::shift::{Shift, country_code};
use super::tally::{Queries, Tally};
use gslb_api::Forecast;
use gslb_api::{PoolForecast, RegionLoad};
use gslb_state::ServedState;
use std::collections::BTreeMap;

const NAMES_WITH_POOLS_MAX: usize = 20;

/// Forecasts how the measured demand moves when the state changes from `now` to `after`.
pub fn forecast(tally: &Tally, now: &ServedState, after: &ServedState) -> Forecast {
    let (mut before, mut later) = (Projector::new(now), Projector::new(after));
    let (mut shift, mut moved) = (Shift::default(), BTreeMap::new());
    let planned = tally.as_planned();
    for (line, relocated) in tally.direct_lines().zip(planned.direct_lines()) {
        let Queries { name, client, mix, rate } = line;
        let old = before.shares(name, client, mix);
        let elsewhere = match (old, later.shares(name, relocated.client, mix)) {
            (None, None) => continue,
            (old, new) => shift.count(rate, &old.unwrap_or_default(), &new.unwrap_or_default()),
        };
        if elsewhere > 0.0 {
            *moved.entry(country_code(client.place.country)).or_default() += elsewhere;
        }
    }
    Forecast {
        covers_s: tally.covers_s,
        samples: tally.samples,
        seen: tally.seen,
        queries: shift.queries,
        regions: shift.regions,
        moved,
        pools: pools([tally, &planned], before, later),
    }
}

/// Returns the shares of the pools of the busiest names whose clients move between pools.
fn pools(
    [tally, planned]: [&Tally; 2],
    mut before: Projector<'_>,
    mut later: Projector<'_>,
) -> Vec<PoolForecast> {
    let mut names = BTreeMap::<_, (f64, BTreeMap<_, RegionLoad>)>::new();
    for (line, relocated) in tally.lines().zip(planned.lines()) {
        let Queries { name: key, rate, .. } = line;
        let (Some(name), Some(old), Some(new)) =
            (before.name(key), before.pools(key), later.pools(key))
        else {
            continue;
        };
        if old.len() > 1 || old != new {
            let (queries, loads) = names.entry(name).or_default();
            *queries += rate;
            before
                .pool_shares(line)
                .into_iter()
                .for_each(|(pool, share)| loads.entry(pool).or_default().now += share * rate);
            later
                .pool_shares(relocated)
                .into_iter()
                .for_each(|(pool, share)| loads.entry(pool).or_default().after += share * rate);
        }
    }
    names.retain(|_, (queries, loads)| {
        loads.values().any(|it| (it.after - it.now).abs() > *queries / 2_000.0)
    });
    let mut names = Vec::from_iter(names);
    names.sort_unstable_by(|a, b| b.1.0.total_cmp(&a.1.0));
    let lines =
        names.into_iter().take(NAMES_WITH_POOLS_MAX).flat_map(|(name, (queries, loads))| {
            loads.into_iter().map(move |(pool, load)| PoolForecast {
                name: name.to_string(),
                pool: pool.to_string(),
                now: load.now / queries,
                after: load.after / queries,
            })
        });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::{Compiler, Steered};
    use crate::demand::{Flows, Sample};
    use crate::tests::{as_served, explained, sampled_a_query, state, two_regions, with_override};
    use geo::PlaceTable;
    use gslb_model::{DnsName, RegionId};
    use gslb_state::command::SetWeight;
    use gslb_state::{Command, Drill, OverrideKind, State};
    use std::sync::Arc;

    fn world() -> (State, Arc<PlaceTable>) {
        let state = state(&two_regions());
        let geoip = Compiler::new(1).patched_geoip(&state, &Arc::new(PlaceTable::empty())).unwrap();
        (state, geoip)
    }

    fn tally(geoip: &PlaceTable, seen: &[(&str, &str, usize)]) -> Tally {
        let mut sample = Sample::default();
        let mut all = Vec::new();
        for (name, client, times) in seen {
            let name: DnsName = name.parse().unwrap();
            let sampled = sampled_a_query(Steered::key_of(name.wire()), client);
            all.extend(std::iter::repeat_n(sampled, *times));
        }
        sample.add(1, all.len() as u64 * 10, &all);
        Tally::new(&sample, geoip)
    }

    fn load(forecast: &Forecast, region: &str) -> (f64, f64) {
        let region: RegionId = region.parse().unwrap();
        let load = forecast.regions.get(&region).copied().unwrap_or_default();
        ((load.now * 100.0).round() / 100.0, (load.after * 100.0).round() / 100.0)
    }

    #[test]
    fn drain_moves_only_clients_of_drained_region() {
        let (now, geoip) = world();
        let seen = [
            ("near.g.example", "10.1.0.1", 3),
            ("near.g.example", "10.2.0.1", 2),
            ("*.any.g.example", "10.9.0.1", 4),
            ("gone.g.example", "10.1.0.1", 7),
        ];
        let mut tally = tally(&geoip, &seen);
        let drained = with_override(&now, "fra", OverrideKind::Drain);
        let result = forecast(&tally, &as_served(&now), &as_served(&drained));
        // Before the drain, region `fra` gets 50 queries: 30 from Germany, and half of the 40 that are steered by
        // weight. Queries for `gone.g.example` are ignored, because that name is not steered.
        assert_eq!((result.queries.round(), result.samples), (90.0, 16));
        assert_eq!((load(&result, "fra"), load(&result, "iad")), ((50.0, 0.0), (40.0, 90.0)));
        let moved: Vec<_> = result.moved.iter().map(|(c, q)| (c.as_str(), q.round())).collect();
        assert_eq!(moved, [("--", 20.0), ("DE", 30.0)]);
        tally.add(tally.clone());
        let both = forecast(&tally, &as_served(&now), &as_served(&drained));
        assert_eq!((both.queries, load(&both, "iad").1), (180.0, 180.0));
    }

    #[test]
    fn clients_of_subnet_rules_are_counted_and_reported_as_moved() {
        for regions in [r#"regions = ["iad"]"#, r#"order = ["iad", "fra"]"#] {
            let mut file = gslb_test_traffic::TrafficFile::extending(two_regions());
            let rules = format!(r#"[{{ prefixes = ["10.7.0.0/16"], {regions} }}]"#);
            file.policy("nets");
            file.filter("subnet").value("rules", rules.as_str());
            file.filter("failover").strings("order", ["fra", "iad"]);
            file.name("nets.g.example", "web").policy("nets");
            let now = State { generation: gslb_state::Generation::NEWEST, ..state(&file.finish()) };
            let name: DnsName = "nets.g.example".parse().unwrap();
            let sampled = ["10.7.3.1", "10.8.0.1", "10.8.1.1", "10.9.0.1"]
                .map(|client| sampled_a_query(Steered::key_of(name.wire()), client));
            let mut sample = Sample::default();
            sample.add(1, 40, &sampled);
            let sent = Tally::by_subnet_rule(&sample, &PlaceTable::empty(), &now).encode();
            let drained = with_override(&now, "iad", OverrideKind::Drain);
            let result =
                forecast(&Tally::decode(&sent).unwrap(), &as_served(&now), &as_served(&drained));
            assert_eq!((load(&result, "fra"), load(&result, "iad")), ((30.0, 40.0), (10.0, 0.0)));
            assert!(
                crate::outlook::moved(&as_served(&drained))[0].names.contains(&&name),
                "{regions}"
            );
        }
    }

    #[test]
    fn flows_report_clients_away_from_usual_region() {
        let (now, geoip) = world();
        let seen = [("near.g.example", "10.1.0.1", 3), ("near.g.example", "10.2.0.1", 1)];
        let tally = tally(&geoip, &seen);
        let flows_in = |state: &State| -> Vec<(String, String, f64, f64)> {
            let Flows { queries, busiest_name, flows } = crate::demand::flows(&tally, state);
            assert_eq!(queries.round(), 40.0);
            assert_eq!(busiest_name.as_deref(), Some("near.g.example."));
            let line = |f: gslb_api::TrafficFlow| {
                (f.country, f.region.to_string(), f.queries.round(), f.away.round())
            };
            flows.into_iter().map(line).collect()
        };
        let flow = |country: &str, region: &str, queries, away| {
            (country.to_owned(), region.to_owned(), queries, away)
        };
        assert_eq!(flows_in(&now), [flow("DE", "fra", 30.0, 0.0), flow("US", "iad", 10.0, 0.0)]);
        let drained = with_override(&now, "fra", OverrideKind::Drain);
        assert_eq!(
            flows_in(&drained),
            [flow("DE", "iad", 30.0, 30.0), flow("US", "iad", 10.0, 0.0)]
        );
    }

    #[test]
    fn ramping_drill_moves_its_share() {
        let (now, geoip) = world();
        let tally = tally(&geoip, &[("near.g.example", "10.1.0.1", 10)]);
        let mut half = now.clone();
        let drill = Drill::minimal(1, "fra".parse().unwrap(), None, 300);
        Arc::make_mut(&mut half.drills).running.insert(1, drill);
        let result = forecast(&tally, &as_served(&now), &as_served(&half));
        assert_eq!((load(&result, "fra"), load(&result, "iad")), ((100.0, 30.0), (0.0, 70.0)));
    }

    #[test]
    fn forecast_shares_match_explain() {
        let (state, geoip) = world();
        let weight = SetWeight {
            region: "fra".parse().unwrap(),
            pool: None,
            weight: Some(37),
            reason: String::new(),
            dial: false,
            limit: None,
            app: None,
            earlier: Vec::new(),
        };
        let after = state.dry_run(Command::SetWeight(weight)).unwrap();
        for name in ["near.g.example", "*.any.g.example"] {
            for client in ["10.1.0.1", "10.2.0.1", "10.9.0.1", "2001:db8::1"] {
                let both = forecast(
                    &tally(&geoip, &[(name, client, 1)]),
                    &as_served(&state),
                    &as_served(&after),
                );
                for (state, index) in [(&state, 0), (&after, 1)] {
                    let explained = explained(state, &geoip, name, client);
                    for region in explained.unwrap().regions {
                        let (now, then) = load(&both, region.id.as_str());
                        let share = [now, then][index] / 10.0;
                        assert!((share - region.share).abs() < 0.001, "{name} {client}: {share}");
                    }
                }
            }
        }
    }
}
