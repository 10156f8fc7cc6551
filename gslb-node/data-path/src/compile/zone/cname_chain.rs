//! Follows CNAMEs within a zone, when the zone is compiled (RFC 1034 4.3.2, step 3a).

use super::tree::{Lookup, Node, Tree};

/// Aliases that are followed after the first; a longer chain is left to the resolver.
const DEPTH: usize = 8;

pub(in crate::compile) struct Link<'a> {
    pub(in crate::compile) owner: Vec<u8>,
    /// Its owner as it is declared: a wildcard, where one stands for the name.
    pub(in crate::compile) declared: &'a [u8],
    pub(in crate::compile) ttl: u32,
    pub(in crate::compile) target: &'a [u8],
}

pub(in crate::compile) struct Chain<'t, 'a> {
    /// The aliases after the one that was asked.
    pub(super) links: Vec<Link<'a>>,
    /// The last target, lower-cased.
    pub(in crate::compile) last: Vec<u8>,
    pub(in crate::compile) end: End<'t, 'a>,
}

pub(in crate::compile) enum End<'t, 'a> {
    Node(&'t Node<'a>),
    /// A name that would be in the zone and does not exist.
    Missing,
    Steered(&'t Node<'a>),
    /// The resolver must ask again: another zone, a cut, or too many aliases.
    AskAgain,
}

/// Follows the alias whose target is `target`.
pub(in crate::compile) fn follow<'t, 'a>(tree: &'t Tree<'a>, target: &[u8]) -> Chain<'t, 'a> {
    // Lower-casing leaves length bytes as they are: they are below `A`.
    let last = target.to_ascii_lowercase();
    let mut chain = Chain { links: Vec::new(), last, end: End::AskAgain };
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
        // An alias that leads to where the chain began would be told twice.
        let seen = next.eq_ignore_ascii_case(target)
            || chain.links.iter().any(|link| link.owner == chain.last);
        if seen || chain.links.len() == DEPTH {
            return chain;
        }
        let owner = std::mem::replace(&mut chain.last, next.to_ascii_lowercase());
        chain.links.push(Link { owner, declared: node.owner, ttl, target: next });
    }
}
