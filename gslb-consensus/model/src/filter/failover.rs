//! The `failover` filter: orders regions in tiers, and uses the next tier when the previous tier is not healthy enough.

use super::client::Client;
use super::{Kind, KindInfo};
use crate::document::input::Fields;
use crate::document::read_pool::min_healthy;
use crate::document::write::region_list;
use crate::id::RegionId;
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use crate::traffic::share::Share;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Settings of the `failover` filter: tiers of regions in order of preference.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Failover {
    /// The tiers. Regions that are in no tier share the last rank.
    pub tiers: Vec<FailoverTier>,
    /// How much traffic a partially healthy tier passes to the next tier.
    #[serde(default, skip_serializing_if = "Spill::is_none")]
    pub spill: Spill,
    /// Share of answers that go to the next tier even when the preferred tier is healthy, in thousandths.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub trickle: u16,
    /// How traffic returns to a region after a failover.
    #[serde(default, skip_serializing_if = "Return::is_auto")]
    pub resume: Return,
}

/// A group of regions with equal preference in a failover filter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailoverTier {
    pub regions: Vec<RegionId>,
    /// Minimum number of the tier's endpoints that must be up. Endpoints in a region that is down do not count. 0 means
    /// no minimum.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub min_healthy: u16,
    /// Minimum share of the tier's endpoints that must be up, in addition to `min_healthy`.
    #[serde(default, skip_serializing_if = "Share::is_none")]
    pub min_share: Share,
}

/// How much traffic a tier passes to the next tier when too few of its endpoints are up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spill {
    #[default]
    All,
    /// A share of the traffic, in proportion to the missing endpoints.
    Proportion,
}

/// How traffic returns to a region after a failover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Return {
    /// Traffic returns automatically once the region is up.
    #[default]
    Auto,
    /// Traffic returns when an operator resumes the region, once it is up.
    Manual,
}

impl Return {
    fn is_auto(&self) -> bool {
        *self == Self::Auto
    }
}

impl Spill {
    fn is_none(&self) -> bool {
        *self == Self::All
    }
}

fn is_zero(number: &u16) -> bool {
    *number == 0
}

impl Failover {
    /// Creates a filter with one region per tier, in the given order. Each region is used until it is down.
    pub fn ordered(order: Vec<RegionId>) -> Self {
        let tiers = order.into_iter().map(|region| FailoverTier::new(vec![region]));
        Self { tiers: tiers.collect(), ..Self::default() }
    }

    /// Returns the regions in order, or `None` unless every tier is a single region without a health minimum.
    pub fn order(&self) -> Option<Vec<&RegionId>> {
        let only = |tier: &'_ FailoverTier| tier.regions.len() == 1 && !tier.has_minimum();
        self.tiers.iter().all(only).then(|| self.regions().collect())
    }

    pub fn regions(&self) -> impl Iterator<Item = &RegionId> {
        self.tiers.iter().flat_map(|tier| &tier.regions)
    }

    pub fn is_manual(&self) -> bool {
        self.resume == Return::Manual
    }

    /// Returns whether this is a plain failover. In a plain failover, the preferred tier gets all answers until all its
    /// regions are down, and traffic returns automatically when a region recovers.
    pub fn is_plain(&self) -> bool {
        self.trickle == 0 && !self.is_manual() && !self.tiers.iter().any(FailoverTier::has_minimum)
    }
}

impl FailoverTier {
    /// Creates a tier that is used while at least one of its regions is up.
    pub fn new(regions: Vec<RegionId>) -> Self {
        Self { regions, min_healthy: 0, min_share: Share::default() }
    }

    /// Returns whether the tier requires a minimum number or share of healthy endpoints.
    pub fn has_minimum(&self) -> bool {
        self.min_healthy > 0 || !self.min_share.is_none()
    }

    /// Returns how many of the tier's `count` endpoints must be up for the tier to be healthy.
    pub fn required_endpoints(&self, count: usize) -> usize {
        usize::from(self.min_healthy).max(self.min_share.ceil_of(count))
    }
}

pub(super) fn read(fields: &Fields<'_, '_>) -> Failover {
    let mut failover = match (fields.has("order"), fields.has("tiers")) {
        (_, false) => {
            let order: Vec<RegionId> = fields.list("order");
            if order.is_empty() {
                fields.error(
                    "order",
                    "a failover filter needs `order`: its regions, first choice first",
                );
            }
            Failover::ordered(order)
        }
        (has_order, true) => {
            if has_order {
                fields
                    .error("order", "a failover filter needs either `order` or `tiers`, not both");
            }
            Failover { tiers: tiers(fields), ..Failover::default() }
        }
    };
    let spills = [("all", Spill::All), ("proportion", Spill::Proportion)];
    failover.spill = fields.choice("spill", &spills, Spill::All);
    let returns = [("auto", Return::Auto), ("manual", Return::Manual)];
    failover.resume = fields.choice("resume", &returns, Return::Auto);
    failover.trickle = fields.number("trickle", 0, i64::from(limits::TRICKLE_MAX), 0) as u16;
    if failover.spill == Spill::Proportion && !failover.tiers.iter().any(FailoverTier::has_minimum)
    {
        fields.error("spill", "`spill` needs `min_healthy` in the tier");
    }
    if failover.trickle > 0 && failover.tiers.len() < 2 {
        fields.error("trickle", "there is no next tier");
    }
    failover
}

fn tiers(fields: &Fields<'_, '_>) -> Vec<FailoverTier> {
    let declared = fields.tables("tiers", "");
    if declared.is_empty() || declared.len() > limits::TIERS_MAX {
        fields.error("tiers", format!("a failover filter needs 1 to {} tiers", limits::TIERS_MAX));
    }
    let mut named = BTreeSet::new();
    let mut tiers = Vec::new();
    for table in declared {
        let mut regions: Vec<RegionId> = table.list("regions");
        regions.sort();
        if regions.is_empty() {
            table.error("regions", "a tier needs `regions`");
        }
        for region in &regions {
            if !named.insert(region.clone()) {
                table.error("regions", format!("region {region} is listed twice"));
            }
        }
        // The minimum count is 0 if `min_healthy` is missing or is a share.
        let (min_healthy, min_share) = min_healthy(&table, 0);
        tiers.push(FailoverTier { regions, min_healthy, min_share });
        table.finish();
    }
    tiers
}

impl Kind for Failover {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "failover", depends_on_location: false, needs_locations: false }
    }

    fn write(&self, out: &mut String) {
        match self.order() {
            Some(order) => {
                let _ = writeln!(out, "order = [{}]", region_list(order));
            }
            None => {
                out.push_str("tiers = [\n");
                for tier in &self.tiers {
                    let _ = write!(out, "  {{ regions = [{}]", region_list(&tier.regions));
                    if !tier.min_share.is_none() {
                        let _ = write!(out, ", min_healthy = \"{}\"", tier.min_share);
                    } else if tier.min_healthy > 0 {
                        let _ = write!(out, ", min_healthy = {}", tier.min_healthy);
                    }
                    out.push_str(" },\n");
                }
                out.push_str("]\n");
            }
        }
        if self.spill == Spill::Proportion {
            out.push_str("spill = \"proportion\"\n");
        }
        if self.trickle > 0 {
            let _ = writeln!(out, "trickle = {}", self.trickle);
        }
        if self.is_manual() {
            out.push_str("resume = \"manual\"\n");
        }
    }

    fn regions(&self) -> Vec<&RegionId> {
        Self::regions(self).collect()
    }

    fn ranks(&self, regions: &[&Region], _: &Client<'_>) -> Option<PerRegion<u8>> {
        let rank = |region: &&Region| {
            let position = self.tiers.iter().position(|tier| tier.regions.contains(&region.id));
            u8::try_from(position.unwrap_or(self.tiers.len())).unwrap_or(u8::MAX)
        };
        Some(regions.iter().map(rank).collect())
    }

    fn reason(&self, region: &Region, _: &Client<'_>) -> Option<String> {
        let position = self.tiers.iter().position(|tier| tier.regions.contains(&region.id));
        Some(match (position, self.order()) {
            (Some(position), Some(_)) => format!("number {} of the declared order", position + 1),
            (Some(position), None) => format!("in tier {} of {}", position + 1, self.tiers.len()),
            (None, _) => "not in the declared order: comes last".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failover_keeps_the_declared_order() {
        let regions = ["fra", "iad", "nrt"].map(|id| Region::new(id.parse().unwrap(), None));
        let regions: Vec<&Region> = regions.iter().collect();
        let tier =
            |ids: &[&str]| FailoverTier::new(ids.iter().map(|id| id.parse().unwrap()).collect());
        let ranks = |tiers| {
            let failover = Failover { tiers, ..Failover::default() };
            let place = geo::Place::default();
            failover.ranks(&regions, &(&place).into()).unwrap().to_vec()
        };
        assert_eq!(ranks(vec![tier(&["nrt"]), tier(&["fra"])]), [1, 2, 0]);
        assert_eq!(ranks(vec![tier(&["nrt", "fra"])]), [0, 1, 0]);
    }
}
