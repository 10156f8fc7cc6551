//! Finds the names and clients whose shares follow the weights of a pool, and those that a policy steers otherwise.

use super::{ClientClass, Outlook, Shares, baseline_state, share_of};
use crate::compile::{Group, names_by_group};
use gslb_model::{Filter, Policy, Pool, PoolId, SteeredName};
use gslb_state::{PoolWeights, Split, State};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The largest difference between two shares that counts as rounding.
const ROUNDING_MAX: f64 = 0.002;

/// How the split of a pool acts on its names while all is well.
#[derive(Default)]
pub struct SplitReach<'s> {
    /// Whether any name uses the pool, as one of its pools or as its fallback.
    pub is_used: bool,
    /// Whether the split changes an answer, or whether other weights above 0 would, at least after a failure.
    pub has_effect: bool,
    pub exceptions: Vec<SplitException<'s>>,
}

/// The names of one policy, of which some clients do not get the shares of the split.
pub struct SplitException<'s> {
    pub policy: &'s Policy,
    pub names: Vec<&'s SteeredName>,
    /// Whether no client gets these shares.
    pub is_total: bool,
}

/// Examines the weights that a pool has in `after`. `before` has the same configuration.
pub fn split_reach<'s>(before: &State, after: &'s State, id: &PoolId) -> SplitReach<'s> {
    let mut reach = SplitReach::default();
    let Some(pool) = after.config.pools.get(id) else { return reach };
    let weights = after.weights_by_region(pool);
    let old = baseline_state(before);
    let new = baseline_state(after);
    let only_pool = BTreeSet::from([id.clone()]);

    for (group, names) in names_by_group(&after.config) {
        if !group.uses_any(after, &only_pool) {
            continue;
        }
        reach.is_used = true;

        // A fallback pool and a name without a policy are steered by weight alone.
        let policy = group.policy.and_then(|id| after.config.policies.get(id));
        let is_regular = group.pools(after).any(|own| own == id);
        let Some(policy) = policy.filter(|_| is_regular) else {
            reach.has_effect = true;
            continue;
        };

        let alone = Group { pool: id, split: None, ..group };
        let Some(outlook) = Outlook::for_group(&new, alone) else { continue };
        let classes = sample_classes(&outlook);
        reach.has_effect = reach.has_effect
            || differ(&classes, &old, &new, alone)
            || depends_on_weights(&classes, &new, pool, alone);

        let following = classes.iter().filter(|class| follows(&outlook.shares(class), &weights));
        let following = following.count();
        let has_rules = policy.filters.iter().any(|filter| matches!(filter, Filter::Weights(_)));
        if following < classes.len() || has_rules {
            reach.add_exception(policy, names, following == 0 && !has_rules);
        }
    }
    reach
}

impl<'s> SplitReach<'s> {
    fn add_exception(&mut self, policy: &'s Policy, names: Vec<&'s SteeredName>, is_total: bool) {
        match self.exceptions.iter_mut().find(|known| known.policy.id == policy.id) {
            Some(known) => known.names.extend(names),
            None => self.exceptions.push(SplitException { policy, names, is_total }),
        }
    }
}

fn sample_classes(outlook: &Outlook) -> BTreeSet<ClientClass> {
    let mut classes = outlook.sample_ranks();
    classes.extend(geo::country::all().iter().map(|country| outlook.ranks(country)));
    classes
}

fn follows(shares: &Shares, weights: &PoolWeights) -> bool {
    let total: f64 = weights.values().copied().map(f64::from).sum();
    weights.iter().all(|(region, weight)| {
        (share_of(shares, region) - f64::from(*weight) / total).abs() <= ROUNDING_MAX
    })
}

/// Returns whether any of the classes gets other endpoints, or other shares of them, in two states.
fn differ(classes: &BTreeSet<ClientClass>, one: &State, other: &State, group: Group<'_>) -> bool {
    let Some(one) = Outlook::for_group(one, group) else { return false };
    let Some(other) = Outlook::for_group(other, group) else { return false };
    classes.iter().any(|class| !one.endpoint_shares(class).eq(other.endpoint_shares(class)))
}

/// Returns whether the weights divide any clients between tied regions. Regions of a later rank may be tied too, so the
/// check simulates failures with the weight 0.
fn depends_on_weights(
    classes: &BTreeSet<ClientClass>,
    state: &State,
    pool: &Pool,
    group: Group<'_>,
) -> bool {
    let regions = pool.regions();
    let with_weights = |weight_of: &dyn Fn(u16) -> u16| {
        let numbered = regions.iter().zip(1..);
        let weights = numbered.map(|(id, number)| ((*id).clone(), weight_of(number))).collect();
        let split = Split { weights, ..Split::default() };
        State { splits: Arc::new([(pool.id.clone(), vec![split])].into()), ..state.clone() }
    };

    // The number 0 is no region, so the first round has them all.
    (0..).take(regions.len() + 1).any(|failed| {
        let equal = with_weights(&|number| u16::from(number != failed));
        let unequal = with_weights(&|number| if number == failed { 0 } else { number });
        differ(classes, &equal, &unequal, group)
    })
}
