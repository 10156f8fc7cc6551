//! Attributes compilation work to configuration objects, so that a trial compilation can report which objects are
//! expensive.

use geo::checkpoint::{self, Object};
use gslb_model::{PolicyId, PoolId};

/// Attributes the following work to a pool and its policy.
pub(super) fn begin_answers(pool: &PoolId, policy: Option<&PolicyId>) {
    let pool = Object { kind: "pool", name: pool };
    match policy {
        Some(policy) => checkpoint::begin_all(&[pool, Object { kind: "policy", name: policy }]),
        None => checkpoint::begin_all(&[pool]),
    }
}
