//! Applies a plan to a steered name, and reports the differences to the source.

use super::regroup::{Difference, Member, Plan};
use crate::draft::{AllDown, Endpoint, Filter, Steered};
use gslb_model::Target;
use std::collections::{BTreeMap, BTreeSet};

const LAST_CHOICE_NOTE: &str = "its last choice is now a fallback pool, so that each site is one region: while all its \
    servers are down, clients get the last choice instead of the first";
const FALLBACK_SIZE_NOTE: &str = "its fallback has servers in several sites: each fallback answer now has the servers \
    of one site, so that a drain applies to them";
const PRIVATE_NOTE: &str = "public clients can get its private addresses while their own servers are down or drained: \
    to prevent that, put the private addresses into a pool with `sources`";
const SOURCES_NOTE: &str = "only resolvers in the networks of its internal view get its private addresses, because \
    `sources` ignores ECS: add your internal resolvers if they are in other networks";
const FAMILIES_NOTE: &str = "`partial_weight` counts the IPv4 and IPv6 addresses of a site together, so the shares \
    differ from the source while a server is down";
const MONITORS_NOTE: &str = "a server is listed with different health checks, or once without: its first check now applies to all clients";

fn note(difference: Difference) -> &'static str {
    match difference {
        Difference::AfterFailure => {
            "after a failure, clients get the same sites as before, but the servers or shares within them may differ"
        }
        Difference::Threshold => {
            "its minimum of healthy servers (up_thresh in gdnsd) now applies to each site, not to each group of the \
             source: clients keep getting the sites that are up, even if most of the group is down"
        }
        Difference::GroupShares => {
            "a group has servers in several sites, and their shares differ from the source while one of them is out"
        }
        Difference::FailoverOrder => {
            "a group has servers in several sites, and the order of these sites after a failure may differ"
        }
        Difference::AnswerSize => {
            "its groups overlap in a way that regions cannot express: answers have fewer or more servers"
        }
        Difference::Shares => {
            "its groups overlap, and the weights of its regions only approximate their shares"
        }
        Difference::Servers => {
            "its groups overlap in a way that regions cannot express: some clients get other servers"
        }
    }
}

/// Replaces the groups of a name with regions, and returns notes about the answers that change. `regions` maps the
/// slots of the plan to regions, and `region_of` returns the region of a server in the fallback.
pub(super) fn apply(
    steered: &mut Steered,
    plan: &Plan,
    regions: &BTreeMap<String, String>,
    region_of: &mut dyn FnMut(&Target) -> String,
) -> Vec<&'static str> {
    let mut notes: Vec<&str> = plan.differences.iter().rev().copied().map(note).collect();
    let old = std::mem::take(&mut steered.endpoints);
    let endpoint = |member: &Member| {
        let own = old.get(member.endpoint)?.clone();
        Some(Endpoint { region: member.group.clone(), weight: member.weight, ..own })
    };
    let shape = &plan.shape;
    steered.endpoints = shape.members.iter().filter_map(endpoint).collect();
    (steered.filters, steered.weights) = (shape.filters.clone(), shape.weights.clone());
    (steered.records, steered.max_answers) = (shape.records.clone(), shape.max_answers);
    steered.partial_weight = shape.partial_weight;
    steered.rename_regions(&|group| regions.get(group).cloned().unwrap_or_default());
    steered.weights.remove("");
    for endpoint in &mut steered.disabled {
        (endpoint.region, endpoint.weight) = (region_of(&endpoint.target), None);
    }
    rank_standby_regions(steered);
    notes.extend((steered.partial_weight && has_uneven_families(steered)).then_some(FAMILIES_NOTE));
    if !plan.fallback.is_empty() {
        steered.all_down = AllDown::Fallback(plan.fallback.iter().filter_map(endpoint).collect());
        let is_checked = steered.fallback().iter().all(|spare| spare.monitor.is_some());
        notes.extend(is_checked.then_some(LAST_CHOICE_NOTE));
    }
    if checks(old.iter())
        > checks(
            steered.endpoints.iter().chain(steered.fallback().iter().take(plan.fallback.len())),
        )
    {
        notes.push(MONITORS_NOTE);
    }
    if let AllDown::Fallback(spares) = &mut steered.all_down {
        spares.iter_mut().for_each(|spare| spare.region = region_of(&spare.target));
        let mut firsts = BTreeMap::new();
        let is_spread =
            spares.iter().any(|e| *firsts.entry(e.rtype()).or_insert(&e.region) != &e.region);
        let has_addresses = spares.iter().any(|spare| matches!(spare.target, Target::Address(_)));
        if is_spread && has_addresses && plan.fallback.is_empty() {
            notes.push(FALLBACK_SIZE_NOTE);
        }
    }
    notes
}

/// Returns whether a region has two address families with different numbers of checked endpoints.
fn has_uneven_families(steered: &Steered) -> bool {
    let mut checked = BTreeMap::<_, usize>::new();
    for it in &steered.endpoints {
        *checked.entry((&it.region, it.rtype())).or_default() += usize::from(it.monitor.is_some());
    }
    let mut neighbours = checked.iter().zip(checked.iter().skip(1));
    neighbours.any(|(((one, _), count), ((next, _), other))| one == next && count != other)
}

/// Returns a note if a name gives private addresses to some networks, and public addresses to others.
pub(super) fn private_addresses_note(steered: &Steered) -> Option<&'static str> {
    if steered.internal_view.is_some() {
        return Some(SOURCES_NOTE);
    }
    let is_private = Endpoint::is_private;
    let is_mixed =
        steered.endpoints.iter().any(is_private) && !steered.endpoints.iter().all(is_private);
    let is_by_network =
        steered.filters.iter().any(|own| matches!(own, Filter::Subnet(_) | Filter::Asn(_)));
    (is_mixed && is_by_network).then_some(PRIVATE_NOTE)
}

/// Replaces the weight 0 of regions with a last failover tier, which gives the same answers. A drain is refused if it
/// would leave a pool only regions of weight 0.
fn rank_standby_regions(steered: &mut Steered) {
    let regions = steered.regions().into_iter().map(str::to_owned);
    let (standby, active): (Vec<_>, Vec<_>) =
        regions.partition(|region| steered.weights.get(region) == Some(&0));
    if standby.is_empty() || active.is_empty() || steered.partial_weight {
        return;
    }
    steered.weights.values_mut().for_each(|weight| *weight = (*weight).max(1));
    steered.filters.insert(0, Filter::tiers([active, standby]));
}

/// Returns the number of distinct pairs of a server and a health check.
fn checks<'e>(endpoints: impl Iterator<Item = &'e Endpoint>) -> usize {
    let pairs = endpoints.map(|endpoint| {
        (
            &endpoint.target,
            endpoint.monitor.as_ref().map(|own| (own.kind, &own.fields, &own.children)),
        )
    });
    pairs.collect::<BTreeSet<_>>().len()
}
