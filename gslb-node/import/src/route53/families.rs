//! Joins the routing trees of a name's A and AAAA record sets. An alias endpoint answers for both address families, so
//! the two trees cannot be steered side by side once either has an alias.

use super::record_set::Routing;
use super::tree::{Branch, Tree};
use crate::draft::Endpoint;

/// The tree for both address families.
pub(super) struct Joined {
    pub(super) tree: Tree,
    /// Whether each family keeps its choices and targets.
    pub(super) is_exact: bool,
}

/// Returns `None` if neither tree has a choice for each choice of the other tree.
pub(super) fn join(v4: &Tree, v6: &Tree) -> Option<Joined> {
    [(v4, v6), (v6, v4)].into_iter().find_map(|(base, other)| {
        let mut tree = base.clone();
        let is_exact = add(&mut tree, other)?;
        Some(Joined { tree, is_exact })
    })
}

/// Adds each answer of `other` to the corresponding answer of `tree`, and returns whether the result is exact.
fn add(tree: &mut Tree, other: &Tree) -> Option<bool> {
    let is_covered = covers(tree, other);
    match (tree, other) {
        (Tree::Answer { endpoints, ttl }, Tree::Answer { endpoints: more, ttl: other_ttl }) => {
            let is_same = endpoints == more;
            let is_new = |new: &&Endpoint| endpoints.iter().all(|own| own.target != new.target);
            let new = Vec::from_iter(more.iter().filter(is_new).cloned());
            endpoints.extend(new);
            *ttl = (*ttl).min(*other_ttl);
            Some(is_same || !endpoints.iter().any(Endpoint::is_alias))
        }
        (Tree::Answer { .. }, Tree::Choice(_)) => None,
        (Tree::Choice(_), Tree::Answer { .. }) if is_covered => Some(false),
        (Tree::Choice(branches), Tree::Answer { .. }) => {
            let preference = |branch: &Branch| branch.routings.first().map(Routing::preference);
            let preferred = branches.iter_mut().rev().max_by_key(|branch| preference(branch))?;
            add(&mut preferred.tree, other).map(|_| false)
        }
        (Tree::Choice(branches), Tree::Choice(others)) => {
            let (mut unmatched, mut is_exact) = (Vec::from_iter(branches), true);
            for other in others {
                // Weighted record sets can have the same routing.
                let likeness = |own: &Branch| (covers(&own.tree, &other.tree), own.id == other.id);
                let candidates = unmatched.iter().enumerate().rev();
                let candidates = candidates.filter(|(_, own)| own.routings == other.routings);
                let (position, _) = candidates.max_by_key(|(_, own)| likeness(own))?;
                is_exact &= add(&mut unmatched.remove(position).tree, &other.tree)?;
            }
            Some(is_exact && unmatched.is_empty())
        }
    }
}

/// Returns whether `tree` has all targets of `other`.
fn covers(tree: &Tree, other: &Tree) -> bool {
    let own = tree.endpoints();
    other.endpoints().iter().all(|wanted| own.iter().any(|it| it.target == wanted.target))
}
