//! Finds the regions in which the clients of nested names arrive, so that each client counts once, in its final region.
//!
//! An answer is drawn for the region of an alias, which need not be the region of the endpoints behind that alias.

use super::answer_bodies::AnswerBodies;
use super::answer_source::AnswerSource;
use super::table::WeightedAnswer;
use crate::compile::pool::pool_view::PoolView;
use crate::compile::pool::rulings::Nesting;
use crate::wire::code::rtype;
use gslb_model::{RegionId, Target};
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

/// Where the clients of an answer arrive.
#[derive(Clone, Debug)]
pub(crate) enum Destination {
    /// The answer is a CNAME to a steered name. The query for that name counts instead.
    NestedName,
    /// The region index of each address in the answer. `None` stands for the region for which the answer was drawn.
    Addresses(Box<[Option<u16>]>),
}

/// The targets of a pool and of its fallback pool that lead through a nested name.
#[derive(Default)]
struct NestedTargets<'v> {
    /// The targets of CNAME records, in wire format.
    names: HashSet<&'v [u8]>,
    addresses: HashMap<IpAddr, Option<&'v RegionId>>,
}

impl<'v> NestedTargets<'v> {
    fn add(&mut self, view: &'v PoolView) {
        for endpoint in &view.pool.endpoints {
            let Some(ruling) = view.rulings.0.get(&endpoint.id) else { continue };
            match &endpoint.target {
                Target::Alias(name) if ruling.nesting == Nesting::Cname => {
                    self.names.insert(name.wire());
                }
                Target::Address(address) if let Some(region) = view.rulings.moved(endpoint) => {
                    self.addresses.insert(*address, region.as_ref());
                }
                _ => {}
            }
        }
    }

    fn destination(
        &self,
        record_type: u16,
        rdatas: &[&[u8]],
        region_index: impl Fn(&RegionId) -> u16,
    ) -> Option<Destination> {
        if record_type == rtype::CNAME {
            return self.names.contains(rdatas.first()?).then_some(Destination::NestedName);
        }

        let mut regions = Vec::new();
        for rdata in rdatas {
            let nested = self.addresses.get(&address_in(rdata)?);
            regions
                .push(nested.map(|region| region.map_or(WeightedAnswer::NO_REGION, &region_index)));
        }
        regions.iter().any(Option::is_some).then(|| Destination::Addresses(regions.into()))
    }
}

/// Adds the destinations to the answers that were encoded for `source`.
pub(in crate::compile) fn with_destinations(
    bodies: Arc<AnswerBodies>,
    source: &AnswerSource,
    region_index: impl Fn(&RegionId) -> u16,
) -> Arc<AnswerBodies> {
    let mut targets = NestedTargets::default();
    for view in source.fallback.iter().chain([&source.view]) {
        targets.add(view);
    }
    if targets.names.is_empty() && targets.addresses.is_empty() {
        return bodies;
    }

    let mut destinations = Vec::new();
    for (id, (record_type, _), rdatas) in bodies.rrsets() {
        if let Some(destination) = targets.destination(record_type, &rdatas, &region_index) {
            destinations.push((id, destination));
        }
    }
    Arc::new(Arc::unwrap_or_clone(bodies).with_destinations(destinations))
}

fn address_in(rdata: &[u8]) -> Option<IpAddr> {
    match <[u8; 4]>::try_from(rdata) {
        Ok(octets) => Some(octets.into()),
        Err(_) => <[u8; 16]>::try_from(rdata).ok().map(IpAddr::from),
    }
}

#[cfg(test)]
mod tests {
    use crate::answer::{Identity, Meta, Staleness, Worker, answer};
    use crate::demand::Cells;
    use crate::tests::{self, compiled, with_override};
    use crate::wire::code::rtype;
    use crate::wire::records::request;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation, OverrideKind, State};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    const QUERIES: u64 = 1_000;

    /// Returns names whose only alias is in `fra`. `www` fails over from `fra` to `iad`, and `both` uses both regions.
    fn nested() -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.policy("spread");
        file.filter("weighted");
        file.pool("web");
        file.endpoint("web-fra", "fra").address("192.0.2.1");
        file.endpoint("web-iad", "iad").address("192.0.2.2");
        file.name("www.g.example", "web").policy("order");
        file.name("both.g.example", "web").policy("spread");

        for (label, target, flatten) in [
            ("flat", "www.g.example", true),
            ("deep", "flat.g.example", true),
            ("mixed", "both.g.example", true),
            ("cname", "www.g.example", false),
            ("foreign", "cdn.example.net", false),
        ] {
            file.pool(label).value("flatten", flatten);
            file.endpoint(label, "fra").alias(target);
            file.name(format!("{label}.g.example"), label);
        }

        let config = tests::state(&file.finish()).config;
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        empty.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    /// Sends the queries for a name, and returns the answers that count for `fra` and for `iad`.
    fn counted(state: &State, label: &str) -> [u64; 2] {
        let published = compiled(state);
        let mut worker = Worker::new(Arc::new(Identity::new(None, None)));
        let meta = Meta {
            source: [192, 0, 2, 53].into(),
            tcp: false,
            now_s: 0,
            stale: Staleness::Fresh,
            signatures_expired: false,
        };

        let query = request(0, 0, &format!("{label}.g.example").parse().unwrap(), rtype::A);
        for _ in 0..QUERIES {
            let mut message = query.clone();
            message.resize(512, 0);
            let _ = answer(&mut worker, &published, &mut message, query.len(), &meta);
        }

        ["fra", "iad"].map(|region| {
            let index = published.regions.iter().position(|id| &**id == region).unwrap();
            worker.counters().steered_to(index.try_into().unwrap())
        })
    }

    #[test]
    fn flattened_answer_counts_in_the_region_of_its_address() {
        let state = nested();
        let drained = with_override(&state, "web-fra", OverrideKind::Drain);
        for label in ["flat", "deep"] {
            assert_eq!(counted(&state, label), [QUERIES, 0], "{label}");
            assert_eq!(counted(&drained, label), [0, QUERIES], "{label}");
        }

        let [fra, iad] = counted(&state, "mixed");
        assert!(fra + iad == QUERIES && fra.abs_diff(iad) < QUERIES / 10, "{fra} {iad}");
    }

    #[test]
    fn forecast_follows_flattened_addresses_once_the_upgrade_is_finished() {
        // The names `www`, `both`, `flat`, `deep`, `mixed` and `cname` have one query per second each.
        let drained = with_override(&nested(), "web-fra", OverrideKind::Drain);
        for (generation, expected) in [(Generation::NEWEST, 6.0), (Generation::TWENTIETH, 3.0)] {
            let state = State { generation, ..State::clone(&drained) };
            let load = Cells::uniform(&state).loads(&state)["iad"];
            assert!((load - expected).abs() < 1e-6, "generation {generation}: {load}");
        }
    }

    #[test]
    fn cname_counts_only_if_its_target_is_not_steered() {
        assert_eq!(counted(&nested(), "cname"), [0, 0]);
        assert_eq!(counted(&nested(), "foreign"), [QUERIES, 0]);
    }
}
