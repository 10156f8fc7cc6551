//! Gives a name several pools, if the source first divides its clients by weight and then steers each part separately.
//!
//! The pools of a name share one policy. A pool with another failover order therefore becomes a nested name.

use super::Regrouper;
use super::parts::Parts;
use crate::Draft;
use crate::draft::{AllDown, Endpoint, Filter, Site, Steered};
use geo::Point;
use gslb_model::limits::NAME_POOLS_MAX;
use gslb_model::{DnsName, Target};
use std::collections::BTreeSet;

/// The region of the aliases to nested names. Drains of sites act on the endpoints behind these aliases.
const NESTED_REGION: &str = "nested-names";

const PARTIAL_WEIGHT_NOTE: &str = "while some of its servers are down, a pool with `partial_weight` passes part of \
    its share to the other pools, instead of keeping it as in the source";

impl Regrouper<'_> {
    /// Replaces the steering of a name with that of its pools, and returns the notes about them. Returns `None` if one
    /// policy and nested names cannot express the pools.
    pub(super) fn use_pools(
        &mut self,
        steered: &mut Steered,
        draft: &Draft,
        parts: &mut Parts,
    ) -> Option<Vec<&'static str>> {
        let mut pools = std::mem::take(&mut steered.pools);
        if !(2..=NAME_POOLS_MAX).contains(&pools.len())
            || !steered.plain.is_empty()
            || steered.internal_view.is_some()
        {
            return None;
        }
        let mut notes = Vec::new();
        for pool in &mut pools {
            // Any action but the default prevents a fallback pool, which only the whole name can have.
            pool.steered.all_down = AllDown::Nodata;
            notes.extend(self.regroup(&mut pool.steered, draft, parts));
            notes.extend(pool.steered.partial_weight.then_some(PARTIAL_WEIGHT_NOTE));
            pool.steered.all_down = AllDown::All;
            // The brake would keep clients from a pool with another health check.
            pool.steered.is_brake_off = true;
        }
        let all = pools.iter().map(|it| &it.steered);
        let filters = all
            .clone()
            .rev()
            .max_by_key(|it| (!can_be_nested(it), it.regions().len()))?
            .filters
            .clone();
        let max_answers = all.filter_map(|it| it.max_answers).min();
        let needs_locations = filters.iter().any(Filter::needs_locations);
        let (mut endpoints, mut nested) = (Vec::new(), Vec::new());
        for (at, own) in pools.iter_mut().map(|it| &mut it.steered).enumerate() {
            if own.max_answers != max_answers && !answers_one_server(own) {
                return None;
            }
            if own.filters != filters && (own.regions().len() > 1 || needs_locations) {
                let name: DnsName =
                    format!("gslb-pool-{}.{}", at + 1, steered.name).parse().ok()?;
                if !can_be_nested(own)
                    || self.declared.contains(&name)
                    || name.labels().any(|it| it == b"*")
                {
                    return None;
                }
                let mut alias = Steered::new(name.clone(), steered.origin.clone());
                alias.endpoints.push(Endpoint::new(NESTED_REGION, Target::Alias(name.clone())));
                nested.push(Steered { name, ttl: steered.ttl, ..std::mem::replace(own, alias) });
            }
            endpoints.extend(own.endpoints.drain(..).map(|it| Endpoint { pool: at, ..it }));
        }
        steered.endpoints.clear();
        for spare in steered.all_endpoints_mut() {
            spare.region = parts.id_of(self.home_of(&spare.target).site, 0);
            (spare.site, spare.weight) = (Some(spare.region.clone()), None);
        }
        (steered.endpoints, steered.pools) = (endpoints, pools);
        (steered.filters, steered.max_answers) = (filters, max_answers);
        self.nested.extend(nested);
        Some(notes)
    }
}

pub(super) fn add_nested(draft: &mut Draft, nested: Vec<Steered>) {
    for steered in nested {
        draft.names.entry(steered.name.clone()).or_insert(steered);
    }
    let mut outer = draft.names.values().filter(|it| it.regions().contains(NESTED_REGION));
    if outer.any(|it| it.filters.iter().any(Filter::needs_locations)) {
        // A distance filter needs a location, although the region is alone in its pool.
        draft.register_region(
            NESTED_REGION,
            Site { location: Point::from_degrees(-90.0, 0.0), bias: 0 },
        );
    }
}

/// Returns whether a pool only has a failover order. CNAME flattening keeps that order, but no locations or shares.
fn can_be_nested(pool: &Steered) -> bool {
    let [Filter::Failover(tiers), last @ ..] = pool.filters.as_slice() else {
        return pool.regions().len() == 1;
    };
    tiers.iter().all(|tier| tier.regions.len() == 1)
        && matches!(last, [] | [Filter::Sticky | Filter::All])
        && pool.endpoints.iter().all(|it| it.weight.unwrap_or(0) == 0)
}

fn answers_one_server(pool: &Steered) -> bool {
    let mut seen = BTreeSet::new();
    !pool.filters.contains(&Filter::All)
        && pool.endpoints.iter().all(|it| seen.insert((&it.region, it.rtype())))
}
