//! Looks up names in the zones of a state (RFC 1034 4.3.2, RFC 4592, RFC 6672), without compiling them.

use super::steered::SteeredCache;
use gslb_model::record::rtype;
use gslb_model::{DnsName, RecordRef};
use gslb_state::State;
use gslb_state::records::{DynamicRecords, ServedZone};
use std::cell::RefCell;
use std::collections::HashMap;
use std::iter::successors;

/// The declared, transferred and dynamic records of a state, and its steered names.
pub(super) struct View<'s> {
    pub(super) state: &'s State,
    /// Stands in for the dynamic records of secondary zones, which are not served.
    no_dynamic: DynamicRecords,
    pub(super) steered: SteeredCache,
    shared_nodes: RefCell<HashMap<DnsName, Node>>,
}

/// The role of a name in its zone.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Node {
    Absent,
    /// The name has records, is steered or is an empty non-terminal.
    Present,
    Cut,
}

/// The result of looking up a name.
pub(super) struct Lookup<'v> {
    pub(super) found: Found<'v>,
    /// The closest name that exists, which may be the name itself.
    pub(super) encloser: DnsName,
}

impl Lookup<'_> {
    /// Returns whether the name exists, or a wildcard, DNAME record or zone cut answers for it.
    pub(super) fn is_answered(&self) -> bool {
        !matches!(self.found, Found::Outside | Found::Failing | Found::Missing)
    }
}

pub(super) enum Found<'v> {
    /// No zone of the cluster contains the name.
    Outside,
    /// The name is in a zone without records, which answers with SERVFAIL.
    Failing,
    Missing,
    /// The encloser is a zone cut.
    Delegated(ServedZone<'v>),
    /// The encloser has a DNAME record with this TTL and target.
    Redirected(u32, DnsName),
    /// The name, or the wildcard that matches it. The owner may be an empty non-terminal.
    Owner(ServedZone<'v>, DnsName),
}

impl<'s> View<'s> {
    pub(super) fn new(state: &'s State) -> Self {
        Self {
            state,
            no_dynamic: DynamicRecords::default(),
            steered: SteeredCache::default(),
            shared_nodes: RefCell::default(),
        }
    }

    /// Returns the apex of the most specific served zone that contains `name`.
    pub(super) fn apex_of(&self, name: &DnsName) -> Option<DnsName> {
        ancestry(name).find(|apex| self.state.has_zone(apex) && !self.state.is_catalog(apex))
    }

    /// Returns the zone that contains `name`, or `None` if no zone with records does.
    pub(super) fn zone_of(&self, name: &DnsName) -> Option<ServedZone<'_>> {
        self.zone(&self.apex_of(name)?)
    }

    fn zone(&self, apex: &DnsName) -> Option<ServedZone<'_>> {
        let state = self.state;
        let zone = state.zone(apex).filter(|zone| !zone.records.is_empty())?;
        let is_secondary = state.secondary_zones.contains_key(apex);
        let dynamic = if is_secondary { &self.no_dynamic } else { &*state.dynamic_records };
        Some(ServedZone::new(&state.config, zone, dynamic))
    }

    /// Returns whether a name is steered, or has records from the traffic file or from a primary.
    pub(super) fn declares(&self, name: &DnsName) -> bool {
        self.state.config.names.contains_key(name)
            || self.zone_of(name).is_some_and(|zone| zone.zone.records_of(name).next().is_some())
    }

    pub(super) fn lookup(&self, name: &DnsName) -> Lookup<'_> {
        let Some(mut encloser) = self.apex_of(name) else {
            return Lookup { found: Found::Outside, encloser: DnsName::root() };
        };
        let Some(zone) = self.zone(&encloser) else {
            return Lookup { found: Found::Failing, encloser };
        };
        let path: Vec<DnsName> = ancestry(name).take_while(|below| *below != encloser).collect();
        let dnames_hide_names = self.state.dnames_hide_names(&encloser);
        for below in path.into_iter().rev() {
            if dnames_hide_names && let Some(found) = redirection(zone, &encloser) {
                return Lookup { found, encloser };
            }
            let node = match below == *name {
                true => self.node(zone, &below),
                false => self.shared_node(zone, &below),
            };
            match node {
                Node::Absent => return self.below_encloser(zone, encloser),
                Node::Cut => return Lookup { found: Found::Delegated(zone), encloser: below },
                Node::Present => encloser = below,
            }
        }
        owned_by(zone, encloser.clone(), encloser)
    }

    /// Looks up a name that does not exist, given its closest encloser.
    fn below_encloser<'v>(&self, zone: ServedZone<'v>, encloser: DnsName) -> Lookup<'v> {
        let exists = |name: &DnsName| self.shared_node(zone, name) != Node::Absent;
        if let Some(wildcard) = encloser.wildcard_below().filter(exists) {
            return owned_by(zone, wildcard, encloser);
        }
        Lookup { found: redirection(zone, &encloser).unwrap_or(Found::Missing), encloser }
    }

    fn node(&self, zone: ServedZone<'_>, name: &DnsName) -> Node {
        let own = records_of(zone, name);
        if !name.is_wildcard() && own.iter().any(|record| record.rtype == rtype::NS) {
            return Node::Cut;
        }
        // The members of catalogs are not in the configuration.
        let has_member = || {
            let mut following = self.state.secondary_zones.skipping(|apex| apex < name);
            following.next().is_some_and(|(apex, _)| apex.is_in(name))
        };
        match !own.is_empty() || zone.one_at_or_below(name).is_some() || has_member() {
            true => Node::Present,
            false => Node::Absent,
        }
    }

    /// Like `node`, but caches the result, because many names share an ancestor or a wildcard.
    fn shared_node(&self, zone: ServedZone<'_>, name: &DnsName) -> Node {
        *self.shared_nodes.borrow_mut().entry(name.clone()).or_insert_with(|| self.node(zone, name))
    }

    /// Returns the names at and below `name` that have records or are steered, as far as the zone of `name` knows them.
    pub(super) fn names_at_and_below(&self, name: &DnsName) -> Vec<DnsName> {
        let Some(zone) = self.zone_of(name) else { return Vec::new() };
        let mut names: Vec<DnsName> = zone.all_at_and_below(name).collect();
        names.dedup();
        names
    }
}

/// Returns the lookup result for the names below `owner`, or `None` if `owner` has no DNAME record that is in effect.
fn redirection<'v>(zone: ServedZone<'v>, owner: &DnsName) -> Option<Found<'v>> {
    let dname = zone.zone.rrset(owner, rtype::DNAME).next().filter(|_| !owner.is_wildcard())?;
    Some(Found::Redirected(dname.ttl, DnsName::from_wire(dname.rdata).ok()?))
}

/// Returns the lookup result for an existing owner. A copy of a steered wildcard counts as a match of that wildcard.
fn owned_by(zone: ServedZone<'_>, owner: DnsName, encloser: DnsName) -> Lookup<'_> {
    let copied = if zone.dynamic.is_empty() { None } else { zone.answered_as(&owner) };
    match copied {
        Some(wildcard) => Lookup {
            found: Found::Owner(zone, wildcard.name.clone()),
            encloser: wildcard.name.parent().unwrap_or(encloser),
        },
        None => Lookup { found: Found::Owner(zone, owner), encloser },
    }
}

/// Returns the static and dynamic records of a name.
pub(super) fn records_of<'n>(zone: ServedZone<'n>, name: &'n DnsName) -> Vec<RecordRef<'n>> {
    match zone.dynamic.is_empty() {
        true => zone.zone.records_of(name).collect(),
        false => zone.records_of(name),
    }
}

/// Returns a name and its ancestors, ending with the root.
pub(super) fn ancestry(name: &DnsName) -> impl Iterator<Item = DnsName> + use<> {
    successors(Some(name.clone()), DnsName::parent)
}

/// Replaces the suffix `from` of a name by `to`, as a DNAME record does. Returns `None` if the result is too long.
pub(super) fn rebase(name: &DnsName, from: &DnsName, to: &DnsName) -> Option<DnsName> {
    DnsName::from_wire(&[name.wire().strip_suffix(from.wire())?, to.wire()].concat()).ok()
}
