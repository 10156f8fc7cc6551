//! Converts the gdnsd plugins that contain addresses: multifo, simplefo and weighted.

use super::resolved::Resolved;
use super::resources::Settings;
use super::services::{Service, Services};
use super::syntax::Node;
use crate::daemon::Tiers;
use crate::draft::Endpoint;
use gslb_model::Target;

pub(super) struct Addresses<'a, 'c> {
    pub(super) services: &'a Services<'c>,
    pub(super) resolved: &'a mut Resolved,
    /// The geoip or metafo data centre that this resource serves, if any.
    pub(super) datacenter: Option<&'a str>,
}

/// The addresses of an `addrs_v4` or `addrs_v6` section, or of a whole resource that has neither section.
struct Family<'c> {
    node: &'c Node,
    settings: Settings<'c>,
    service: Service,
}

impl<'c> Family<'c> {
    fn items(&self) -> Vec<&'c Node> {
        match self.node.is_table() {
            true => self
                .node
                .entries()
                .filter(|(key, _)| !Settings::is_key(key))
                .map(|entry| entry.1)
                .collect(),
            false => self.node.list().iter().collect(),
        }
    }

    fn is_set(&self, key: &str) -> bool {
        self.settings.get(key).is_some_and(Node::is_true)
    }
}

pub(super) fn target(node: &Node) -> Result<Target, String> {
    let text = node.text().unwrap_or_default();
    match Endpoint::parse_target(text).map_err(|reason| format!("{}: {reason}", node.at))? {
        // Reject a relative name. gdnsd 2 completed such a name with the origin of the DYNC record, which is not known
        // here.
        Target::Alias(_) if !text.ends_with('.') => Err(format!(
            "{}: {text:?} is a relative name: write it in full, with a final dot",
            node.at
        )),
        target => Ok(target),
    }
}

fn weighted_target(node: &Node) -> Result<(Target, u64), String> {
    match node.list() {
        [address, weight] => Ok((target(address)?, weight.number::<u32>()?.into())),
        _ => Err(format!("{}: expected [ADDRESS, WEIGHT]", node.at)),
    }
}

impl<'c> Addresses<'_, 'c> {
    fn families(&self, node: &'c Node, settings: &Settings<'c>) -> Result<Vec<Family<'c>>, String> {
        let sections: Vec<&Node> =
            ["addrs_v4", "addrs_v6"].iter().filter_map(|key| node.get(key)).collect();
        let family = |node| {
            let settings = settings.merged_with(node);
            Ok(Family {
                node,
                service: self.services.combined(settings.get("service_types"))?,
                settings,
            })
        };
        if sections.is_empty() { vec![node] } else { sections }.into_iter().map(family).collect()
    }

    /// Records the `up_thresh` setting of addresses that form one region.
    fn threshold(&mut self, family: &Family<'_>) -> Result<(), String> {
        let share: f64 = family.settings.get("up_thresh").map_or(Ok(0.5), Node::number)?;
        if family.service.monitor.is_some() {
            self.resolved.thresholds.insert(((share * 100.0).round() as u32).clamp(1, 100));
        }
        Ok(())
    }

    pub(super) fn multifo(
        &mut self,
        node: &'c Node,
        settings: &Settings<'c>,
    ) -> Result<Tiers, String> {
        let region = self.resolved.new_region(self.datacenter.unwrap_or("default"));
        for family in self.families(node, settings)? {
            let items = family.items();
            for item in &items {
                self.resolved.add(&region, target(item)?, None, &family.service);
            }
            if items.len() > 1 {
                self.resolved.sizes.insert(None);
                self.threshold(&family)?;
                if family.is_set("ignore_health") && family.service.monitor.is_some() {
                    self.resolved.guess(
                        "ignore_health is not supported: addresses that are down are removed from the answers",
                    );
                }
            }
        }
        Ok(vec![vec![region]])
    }

    pub(super) fn simplefo(
        &mut self,
        node: &'c Node,
        settings: &Settings<'c>,
    ) -> Result<Tiers, String> {
        let (families, mut tiers) = (self.families(node, settings)?, Tiers::new());
        for role in ["primary", "secondary"] {
            let region = self.resolved.new_region(&match self.datacenter {
                Some(datacenter) if role == "primary" => datacenter.to_owned(),
                Some(datacenter) => format!("{datacenter}-{role}"),
                None => role.to_owned(),
            });
            for Family { node, service, .. } in &families {
                let address =
                    node.get(role).ok_or_else(|| format!("{}: `{role}` is missing", node.at))?;
                self.resolved.add(&region, target(address)?, None, service);
            }
            tiers.push(vec![region]);
        }
        Ok(tiers)
    }

    pub(super) fn weighted(
        &mut self,
        node: &'c Node,
        settings: &Settings<'c>,
    ) -> Result<Tiers, String> {
        let families = self.families(node, settings)?;
        let is_one_region =
            self.datacenter.is_some() || families.iter().any(|family| family.is_set("multi"));
        let mut tier = Vec::new();
        if is_one_region {
            tier.push(self.resolved.new_region(self.datacenter.unwrap_or("default")));
        }
        for family in &families {
            let group = |item: &Node| match item.is_table() {
                true => item.entries().map(|(_, item)| weighted_target(item)).collect(),
                false => weighted_target(item).map(|one| vec![one]),
            };
            let groups: Vec<Vec<(Target, u64)>> =
                family.items().into_iter().map(group).collect::<Result<_, _>>()?;
            match tier.first().filter(|_| is_one_region) {
                Some(region) => self.in_one_region(region, family, groups)?,
                None => self.in_own_regions(&mut tier, family, groups),
            }
        }
        Ok(vec![tier])
    }

    /// Adds one region per weighted group. A group of IPv6 addresses joins the region of the IPv4 group at the same
    /// position if both have the same weight.
    fn in_own_regions(
        &mut self,
        tier: &mut Vec<String>,
        family: &Family<'_>,
        groups: Vec<Vec<(Target, u64)>>,
    ) {
        if family.service.monitor.is_some() && groups.iter().flatten().count() > 1 {
            self.resolved.guess("up_thresh does not apply: addresses that are down stay out of the answers while any is up");
        }
        let before = tier.clone();
        for (position, group) in groups.into_iter().enumerate() {
            let total: u64 = group.iter().map(|(_, weight)| weight).sum();
            let same = before
                .get(position)
                .filter(|existing| self.resolved.weights.get(*existing) == Some(&total));
            let region = same.cloned().unwrap_or_else(|| {
                let region = self.resolved.new_region(&format!("share-{}", tier.len() + 1));
                tier.push(region.clone());
                region
            });
            let is_uneven = group.iter().any(|(_, weight)| weight * group.len() as u64 != total);
            if is_uneven {
                self.resolved
                    .guess("the answers of an uneven group differed in size: now all have one size, picked by weight");
            }
            self.resolved.partial_weight |= group.len() > 1 && family.service.monitor.is_some();
            group.into_iter().for_each(|(target, weight)| {
                self.resolved.add(&region, target, is_uneven.then_some(weight), &family.service)
            });
            self.resolved.weights.insert(region, total);
        }
    }

    fn in_one_region(
        &mut self,
        region: &str,
        family: &Family<'_>,
        groups: Vec<Vec<(Target, u64)>>,
    ) -> Result<(), String> {
        let totals: Vec<u64> =
            groups.iter().map(|group| group.iter().map(|entry| entry.1).sum()).collect();
        let (total, max_total) =
            (totals.iter().sum::<u64>(), totals.iter().copied().max().unwrap_or(1).max(1));
        let is_multi = family.is_set("multi");
        if groups.iter().any(|group| group.len() > 1) {
            self.resolved
                .guess("its groups are flattened: addresses are picked by their own weights");
        }
        if is_multi && totals.iter().any(|weight| *weight != max_total) {
            self.resolved.guess(
                "with `multi`, answers differed in size: now all have at most the average size, picked by weight",
            );
        }
        if totals.iter().any(|weight| weight * 32 < total) {
            self.resolved.guess("shares within a region are rounded to 1/64");
        }
        let all = groups.concat();
        if all.len() > 1 {
            let size = if is_multi { (total + max_total / 2) / max_total } else { 1 };
            self.resolved
                .sizes
                .insert(u32::try_from(size).ok().filter(|size| (*size as usize) < all.len()));
            self.threshold(family)?;
            if family.service.monitor.is_some()
                && all.iter().any(|(_, weight)| weight * all.len() as u64 != total)
            {
                self.resolved.guess("up_thresh now counts its addresses, not their weights");
            }
        }
        all.into_iter().for_each(|(target, weight)| {
            self.resolved.add(region, target, Some(weight), &family.service)
        });
        Ok(())
    }
}
