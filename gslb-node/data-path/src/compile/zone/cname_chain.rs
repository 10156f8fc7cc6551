//! Follows CNAME chains within a zone at compile time (RFC 1034 4.3.2, step 3a).

use super::tree::{Lookup, Node, Tree};

/// Maximum number of CNAME records followed after the first. The resolver follows the rest of a longer chain.
const LINKS_MAX: usize = 8;

pub(in crate::compile) struct Link<'a> {
    pub(in crate::compile) owner: Vec<u8>,
    /// The owner as declared in the zone. This is the wildcard name if a wildcard matched.
    pub(in crate::compile) declared: &'a [u8],
    pub(in crate::compile) ttl: u32,
    pub(in crate::compile) target: &'a [u8],
}

pub(in crate::compile) struct Chain<'t, 'a> {
    /// The CNAME records that follow the CNAME at the query name.
    pub(super) links: Vec<Link<'a>>,
    /// The last target of the chain, in lowercase.
    pub(in crate::compile) last: Vec<u8>,
    pub(in crate::compile) end: End<'t, 'a>,
}

pub(in crate::compile) enum End<'t, 'a> {
    Node(&'t Node<'a>),
    /// The last target belongs to the zone but does not exist.
    Missing,
    Steered(&'t Node<'a>),
    /// The resolver must continue the chain, because it leaves the zone, reaches a zone cut, or is too long.
    Unresolved,
}

/// Follows the CNAME chain that starts with `target`.
pub(in crate::compile) fn follow<'t, 'a>(tree: &'t Tree<'a>, target: &[u8]) -> Chain<'t, 'a> {
    // Lowercasing leaves label lengths unchanged, because they are smaller than ASCII `A`.
    let last = target.to_ascii_lowercase();
    let mut chain = Chain { links: Vec::new(), last, end: End::Unresolved };
    loop {
        let node = match tree.lookup(&chain.last) {
            Lookup::Node(node) => node,
            Lookup::Missing => {
                chain.end = End::Missing;
                return chain;
            }
            Lookup::Elsewhere => return chain,
        };
        if tree.steered(node).is_some() {
            chain.end = End::Steered(node);
            return chain;
        }
        let Some((ttl, next)) = tree.cname(node) else {
            chain.end = End::Node(node);
            return chain;
        };
        // Stop at a loop, which would otherwise put the same CNAME record in the answer twice.
        let seen = next.eq_ignore_ascii_case(target)
            || chain.links.iter().any(|link| link.owner == chain.last);
        if seen || chain.links.len() == LINKS_MAX {
            return chain;
        }
        let owner = std::mem::replace(&mut chain.last, next.to_ascii_lowercase());
        chain.links.push(Link { owner, declared: node.owner, ttl, target: next });
    }
}
