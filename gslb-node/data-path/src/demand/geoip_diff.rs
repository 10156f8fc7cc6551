//! Predicts which clients a different GeoIP database would move to other regions.

use super::QueryMix;
use super::geoip_losses::lost_geoip_data;
use super::projector::Projector;
use super::sample::Sample;
use super::shift::{Shift, country_code};
use crate::outlook::share_of;
use geo::{PlaceTable, Prefix};
use gslb_api::{CountryMove, Forecast, PlaceDiff, RegionMove};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// Compares steering under the GeoIP databases `now` and `new`. Both must have the operator's prefixes applied.
pub fn geoip_diff(state: &State, sample: &Sample, now: &PlaceTable, new: &PlaceTable) -> PlaceDiff {
    let (mut projector, mut shift) = (Projector::new(state), Shift::default());
    let (mut moved, mut moves) = (BTreeMap::new(), BTreeMap::new());
    for (query, rate) in sample.rates() {
        let locations = [now, new].map(|table| table.place_of(query.client.address()).0);
        let mix = QueryMix::of_type(query.qtype);
        let [Some(before), Some(after)] =
            locations.map(|location| projector.shares(query.name, location, mix))
        else {
            continue;
        };
        let elsewhere = shift.count(rate, &before, &after);
        if elsewhere == 0.0 {
            continue;
        }
        let [location, _] = locations;
        *moved.entry(country_code(location.country)).or_default() += elsewhere;
        // Attribute each region's loss to the regions that gain, in proportion to their gains.
        for (from, had) in before.iter() {
            for (to, has) in after.iter() {
                let (lost, gained) = (had - share_of(&after, from), has - share_of(&before, to));
                if lost > 1e-9 && gained > 1e-9 {
                    let flow = moves.entry((from.clone(), to.clone())).or_insert(0.0);
                    *flow += rate * lost * (rate * gained / elsewhere);
                }
            }
        }
    }
    let forecast = Forecast {
        covers_s: sample.covers_s(),
        samples: sample.len() as u64,
        seen: sample.represented_queries(),
        queries: shift.queries,
        regions: shift.regions,
        pools: Vec::new(),
        moved,
    };
    let moves = moves.into_iter().map(|((from, to), queries)| RegionMove { from, to, queries });
    let (addresses, countries) = countries(now, new);
    let data = now.edition().label.clone();
    let lost = lost_geoip_data(&state.config, now, new);
    PlaceDiff { data, forecast, moves: moves.collect(), addresses, countries, lost }
}

/// Returns the number of IPv4 addresses that have a country in either database, and the address counts for each change
/// of country. IPv6 is omitted, because its address counts do not reflect client numbers.
fn countries(now: &PlaceTable, new: &PlaceTable) -> (u64, Vec<CountryMove>) {
    let mut moves: BTreeMap<_, (u64, Prefix)> = BTreeMap::new();
    let (mut next, mut known) = (0_u64, 0);
    while let Ok(bits) = u32::try_from(next) {
        let [(before, one), (after, other)] =
            [now, new].map(|table| table.place_of(Ipv4Addr::from_bits(bits).into()));
        let prefix = if one.length() > other.length() { one } else { other };
        let size = 1_u64 << (32 - prefix.length());
        next += size;
        known += if before.country.or(after.country).is_some() { size } else { 0 };
        if before.country != after.country {
            let (sum, widest) = moves.entry((before.country, after.country)).or_insert((0, prefix));
            *sum += size;
            *widest = if prefix.length() < widest.length() { prefix } else { *widest };
        }
    }
    let line = |((from, to), (addresses, example))| CountryMove {
        from: country_code(from),
        to: country_code(to),
        addresses,
        example,
    };
    let mut moves: Vec<CountryMove> = moves.into_iter().map(line).collect();
    moves.sort_by_key(|country_move| Reverse(country_move.addresses));
    (known, moves)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::Steered;
    use crate::tests::{name, sampled_a_query, state, two_regions};
    use geo::PlacePatch;

    #[test]
    fn relocated_clients_move_by_policy() {
        let table = |rows: &[(&str, &str)]| {
            let patch = |(prefix, country): &(&str, &str)| {
                let patch = PlacePatch { country: country.parse().ok(), ..PlacePatch::default() };
                (prefix.parse().unwrap(), patch)
            };
            PlaceTable::empty().with_overlay(&rows.iter().map(patch).collect::<Vec<_>>()).unwrap()
        };
        let now = table(&[("198.18.0.0/16", "DE")]);
        let new =
            table(&[("198.18.0.0/16", "DE"), ("198.18.4.0/23", "US"), ("192.0.2.0/24", "FR")]);
        let (rule, mut sample) = (Steered::key_of(&name("rule.g.example")), Sample::default());
        let clients = ["198.18.1.1", "198.18.5.1", "198.18.6.1", "192.0.2.1"];
        sample.add(1, 40, &clients.map(|client| sampled_a_query(rule, client)));
        let diff = geoip_diff(&state(&two_regions()), &sample, &now, &new);
        let (from, to) = ("iad".parse().unwrap(), "fra".parse().unwrap());
        assert_eq!(diff.moves, [RegionMove { from, to, queries: 10.0 }]);
        assert_eq!((diff.forecast.queries, diff.forecast.moved["DE"]), (40.0, 10.0));
        let line = |country_move: &CountryMove| {
            format!(
                "{} {} {} {}",
                country_move.from, country_move.to, country_move.addresses, country_move.example
            )
        };
        let lines: Vec<String> = diff.countries.iter().map(line).collect();
        assert_eq!(lines, ["DE US 512 198.18.4.0/23", "-- FR 256 192.0.2.0/24"]);
        assert_eq!(diff.addresses, 65_536 + 256);
    }
}
