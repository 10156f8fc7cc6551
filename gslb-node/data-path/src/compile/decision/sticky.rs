//! Sticky decision rows, which give each client the same region and endpoint every time.
//!
//! This is weighted rendezvous hashing. Each region gets a score from its weight and a hash of the client and the
//! region, and the highest score wins. Shares therefore follow the weights, and a weight change moves only as many
//! clients as necessary. The endpoint within the region is chosen in the same way.

use super::client_hash::StickyClient;
use super::table::{Answers, Drawn};
use crate::wire::code::rtype;
use crate::wire::name::{self, fold};
use gslb_model::Target;
use std::cmp::Ordering;
use std::sync::Arc;

/// A region or endpoint that a sticky client may be assigned to.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::compile) struct Candidate<T> {
    /// Hash of the candidate's ID, which is the same on every node and after a restart.
    seed: u64,
    /// Hash of the candidate's address. The addresses of one host name have equal scores, and this hash breaks the tie.
    /// Their number therefore does not affect the choice of the endpoint.
    address_seed: u64,
    /// The weight of the address in that tie.
    address_weight: u16,
    weight: f64,
    value: T,
}

/// The index of a region's query counter, and the endpoints of that region.
pub(in crate::compile) type Endpoints = (u16, Box<[Candidate<Answers>]>);

/// The sticky candidates for one client class.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StickyRow {
    /// The candidate regions for A queries.
    pub(in crate::compile) v4: Arc<[Candidate<Endpoints>]>,
    /// The candidate regions for AAAA queries.
    pub(in crate::compile) v6: Arc<[Candidate<Endpoints>]>,
}

impl<T> Candidate<T> {
    pub(in crate::compile) fn new(id: &str, weight: f64, value: T) -> Self {
        let seed = name::hash(id.as_bytes(), name::STABLE_SEED);
        Self { seed, address_seed: 0, address_weight: 0, weight, value }
    }

    /// Sets the address that distinguishes this candidate from others with the same ID, and its weight among them.
    pub(in crate::compile) fn at(self, target: &Target, address_weight: u16) -> Self {
        let address_seed = name::hash(target.to_string().as_bytes(), name::STABLE_SEED);
        Self { address_seed, address_weight, ..self }
    }

    /// Compares two addresses of one endpoint. The client gets the greatest.
    fn compare_addresses(&self, other: &Self, client: u64) -> Ordering {
        let own_hash = self.address_hash(client);
        let other_hash = other.address_hash(client);
        if self.address_weight == other.address_weight {
            // A score grows with its hash, so equal weights need no logarithm.
            return own_hash.cmp(&other_hash);
        }
        let own_score = weighted_score(own_hash, self.address_weight.into());
        own_score.total_cmp(&weighted_score(other_hash, other.address_weight.into()))
    }

    fn address_hash(&self, client: u64) -> u64 {
        let hash = fold(client ^ 0x8ebc_6af0_9c88_c6e3, self.address_seed ^ 0x5899_65cc_7537_4cc3);
        fold(hash ^ self.address_seed, 0x9e37_79b9_7f4a_7c15)
    }

    pub(in crate::compile) fn score(&self, client: u64) -> f64 {
        let hash = fold(client ^ 0xa076_1d64_78bd_642f, self.seed ^ 0xe703_7ed1_a0b4_28db);
        weighted_score(fold(hash ^ self.seed, 0x9e37_79b9_7f4a_7c15), self.weight)
    }
}

/// Returns a score that is the highest of several with a probability proportional to `weight`.
#[inline]
fn weighted_score(hash: u64, weight: f64) -> f64 {
    // Map the hash to a uniform value strictly between 0 and 1.
    let uniform = ((hash >> 12) as f64 + 0.5) / (1_u64 << 52) as f64;
    weight / -uniform.ln()
}

pub(in crate::compile) fn best<T>(candidates: &[Candidate<T>], client: u64) -> Option<&T> {
    let borrowed = candidates.iter().map(|candidate| Candidate {
        seed: candidate.seed,
        address_seed: candidate.address_seed,
        address_weight: candidate.address_weight,
        weight: candidate.weight,
        value: &candidate.value,
    });
    best_of(borrowed, client)
}

pub(in crate::compile) fn best_of<T>(
    candidates: impl Iterator<Item = Candidate<T>>,
    client: u64,
) -> Option<T> {
    let scored = candidates.map(|candidate| (candidate.score(client), candidate));
    let best = scored.max_by(|(a, one), (b, other)| {
        a.total_cmp(b).then_with(|| one.compare_addresses(other, client))
    });
    best.map(|(_, best)| best.value)
}

impl StickyRow {
    /// Returns whether this client class has no candidate regions. This happens if a `fence` filter excludes the class
    /// from every region that is up.
    pub(in crate::compile) fn is_empty(&self) -> bool {
        self.v4.is_empty() && self.v6.is_empty()
    }

    /// Returns the answer for a client.
    pub fn draw(&self, client: StickyClient, qtype: u16) -> Option<Drawn> {
        let (first, other) = match qtype {
            rtype::AAAA => (&self.v6, &self.v4),
            _ => (&self.v4, &self.v6),
        };
        let drawn = [first, other].into_iter().find_map(|family| {
            let (region, endpoints) = best(family, client.region)?;
            Some((*region, *best(endpoints, client.endpoint)?))
        });
        let (region, answers) = drawn?;
        Some(Drawn { region, aaaa_region: region, answers })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENTS: u64 = 100_000;

    /// Returns a row of weighted regions, each with two endpoints that can be distinguished by their TTL.
    fn row(weights: &[f64]) -> StickyRow {
        let regions = weights.iter().zip(0..).map(|(weight, region)| {
            let endpoint = |n| {
                let answers = Answers::Nodata { ttl_s: u32::from(region) * 2 + n };
                Candidate::new(&format!("r{region}-{n}"), 1.0, answers)
            };
            let endpoints: Box<[_]> = [0, 1].map(endpoint).into();
            Candidate::new(&format!("r{region}"), *weight, (region, endpoints))
        });
        let all: Arc<[_]> = regions.filter(|region| region.weight > 0.0).collect();
        StickyRow { v4: Arc::clone(&all), v6: all }
    }

    fn region(row: &StickyRow, client: u64) -> u16 {
        row.draw(fold(client, 0x9e37_79b9_7f4a_7c15).into(), rtype::A).unwrap().region
    }

    fn share(row: &StickyRow, wanted: u16) -> f64 {
        (0..CLIENTS).filter(|client| region(row, *client) == wanted).count() as f64 / CLIENTS as f64
    }

    #[test]
    fn shares_follow_weights_for_both_families() {
        let row = row(&[60.0, 30.0, 10.0]);
        for (index, expected) in [(0, 0.6), (1, 0.3), (2, 0.1)] {
            // The tolerance is six standard deviations.
            let got = share(&row, index);
            assert!((got - expected).abs() < 0.01, "{index}: {got}");
        }
        let agrees = |client: u64| {
            let drawn =
                [rtype::A, rtype::AAAA].map(|rtype| row.draw(client.into(), rtype).unwrap());
            drawn[0].answers == drawn[1].answers && drawn[0].region == drawn[1].region
        };
        assert!((0..1_000).all(agrees));
    }

    #[test]
    fn addresses_share_the_clients_of_their_endpoint() {
        let candidates = |addresses: &[u8]| {
            let at = |last: &u8| Target::Address([192, 0, 2, *last].into());
            let host =
                addresses.iter().map(|last| Candidate::new("lb", 1.0, *last).at(&at(last), 1));
            host.chain([Candidate::new("other", 1.0, 0)]).collect::<Vec<_>>()
        };
        let (three, two, mut counts) = (candidates(&[1, 2, 3]), candidates(&[1, 3]), [0_u64; 4]);
        for client in (0..60_000).map(|n| fold(n, 0x9e37_79b9_7f4a_7c15)) {
            let (old, new) = (*best(&three, client).unwrap(), *best(&two, client).unwrap());
            assert!(old == new || (old == 2 && new != 0), "{old} {new}");
            counts[usize::from(old)] += 1;
        }
        let mut both = counts.iter().zip([30_000, 10_000, 10_000, 10_000]);
        assert!(both.all(|(count, expected)| count.abs_diff(expected) < 800), "{counts:?}");
    }

    #[test]
    fn weight_change_moves_minimal_clients() {
        let before = [40.0, 30.0, 20.0, 10.0];
        for after in [[40.0, 30.0, 20.0, 0.0], [40.0, 30.0, 5.0, 10.0], [80.0, 30.0, 20.0, 10.0]] {
            let [old, new] = [row(&before), row(&after)];
            let moved = (0..CLIENTS).filter(|c| region(&old, *c) != region(&new, *c)).count();
            let sums = [before, after].map(|weights| weights.iter().sum::<f64>());
            let changes = before.iter().zip(after).map(|(b, a)| (b / sums[0] - a / sums[1]).abs());
            let (moved, share) = (moved as f64 / CLIENTS as f64, changes.sum::<f64>() / 2.0);
            assert!(moved <= share + 0.01, "{after:?}: {moved} of {share}");
        }
    }

    #[test]
    fn lost_endpoint_moves_only_its_clients() {
        let old = row(&[1.0]);
        let mut new = old.clone();
        let (region, endpoints) = &new.v4[0].value;
        let left = Candidate { value: (*region, endpoints[..1].into()), ..new.v4[0].clone() };
        new.v4 = [left].into();
        let answers =
            |row: &StickyRow, client: u64| row.draw(client.into(), rtype::A).unwrap().answers;
        let remaining = Answers::Nodata { ttl_s: 0 };
        for client in (0..1_000).map(|n| fold(n, 0x9e37_79b9_7f4a_7c15)) {
            assert_eq!(answers(&new, client), remaining);
        }
        let first =
            (0..CLIENTS).filter(|n| answers(&old, fold(*n, 0x9e37_79b9_7f4a_7c15)) == remaining);
        assert!(first.count().abs_diff(50_000) < 1_000);
    }
}
