//! Estimates the memory of the spare signatures that nodes create in advance for the answers of every region of a pool.
//!
//! These signatures are created in the background after a change is served, so no build measures them. Their memory
//! grows with the number of steered names times the number of regions.

use gslb_budget::{Cost, Share};
use gslb_model::{DnsName, Endpoint, Pool, PoolId, Target};
use gslb_state::State;
use std::collections::HashMap;

/// Memory of one stored signature, in bytes: its hash, the signature, and the overhead of a hash table.
const SIGNATURE_BYTES: u64 = 180;

/// Returns the additional memory for spare signatures that `next` needs compared with `before`.
pub(super) fn growth(before: &State, next: &State) -> Cost {
    let mut cost = Cost::default();
    let mut answers = [HashMap::new(), HashMap::new()];
    for apex in next.dnssec.keys() {
        let [known, new] = &mut answers;
        let signatures = count(next, apex, new).saturating_sub(count(before, apex, known));
        let bytes = signatures * SIGNATURE_BYTES;
        if bytes > 0 {
            let share = Share { bytes: bytes as i64, ..Share::default() };
            cost.objects.insert(format!("signatures of steered names in {apex}"), share);
            cost.retained_bytes += bytes;
        }
    }
    Cost { peak_bytes: cost.retained_bytes, ..cost }
}

/// Counts the spare signatures of one zone. `answers` caches the number of answers of each pool.
fn count<'s>(state: &'s State, apex: &'s DnsName, answers: &mut HashMap<&'s PoolId, u64>) -> u64 {
    let Some(signed) = state.dnssec.get(apex) else { return 0 };
    let changes_algorithm =
        signed.rollover.as_ref().is_some_and(|roll| roll.changes_algorithm(signed));
    let pools = state.config.steered_names_in(apex).flat_map(|name| state.config.pools_of(name));
    let per_name = pools.map(|pool| *answers.entry(&pool.id).or_insert_with(|| answers_of(pool)));
    per_name.sum::<u64>() * (1 + u64::from(changes_algorithm))
}

/// Returns the number of answers of a pool, counting one for each region and record type. Unequal weights make up to
/// one for each endpoint.
fn answers_of(pool: &Pool) -> u64 {
    let is_ipv4 = |endpoint: &Endpoint| match endpoint.target {
        Target::Address(address) => Some(address.is_ipv4()),
        Target::Alias(_) => None,
    };
    let mut groups: HashMap<_, Vec<u16>> = HashMap::new();
    for endpoint in &pool.endpoints {
        groups.entry((&endpoint.region, is_ipv4(endpoint))).or_default().push(endpoint.weight);
    }

    let mut answers = 0;
    for mut weights in groups.into_values() {
        weights.retain(|weight| *weight > 0);
        answers += if weights.iter().min() == weights.iter().max() { 1 } else { weights.len() };
    }
    answers as u64
}
