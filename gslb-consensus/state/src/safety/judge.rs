//! Checks whether a command makes the violation of a safety rule worse.

use super::remaining::{Remaining, has_single_region};
use super::rule::Rule;
use super::{Risk, Violation};
use crate::command::change::Scope;
use crate::{Command, OldFeature, Proposal, SafetyRule, State, WeightKey};
use gslb_model::{DnsName, Pool, PoolId, RegionId};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl State {
    /// Returns the name and the entry of a safety rule, or `None` if the rule is not set.
    pub fn rule(&self, rule: &Rule) -> Option<(&String, &SafetyRule)> {
        self.rules.iter().find(|(_, entry)| entry.rule == *rule)
    }

    /// Returns the violations of a command that has turned `before` into this state.
    ///
    /// Only commands from operators and schedules are checked, never health reports.
    pub(crate) fn violations(&self, before: &Self, proposal: &Proposal) -> Vec<Violation> {
        if proposal.overrides_safety() || !proposal.command.moves_traffic() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for (name, SafetyRule { rule, owner, reason, .. }) in before.rules.iter() {
            found.extend(self.rule_violation(before, rule).map(|(risk, violation)| Violation {
                risk,
                problem: format!("safety rule {name} ({rule}, by {owner}: {reason}): {violation}"),
                released_advice: worded!(
                    self.generation,
                    ". An admin can override it: --override-safety --reason",
                    ". An admin may overrule it: --override-safety --reason"
                ),
            }));
        }
        let lost = self.lost_regions(before, proposal);
        // Only the rule `probe-first` refuses a change because its new endpoints fail, and needs no admin.
        let unprobed = lost.first().and_then(|_| self.without_first_verdicts(before, proposal));
        found.extend(unprobed.map_or(lost, |state| state.lost_regions(before, proposal)));
        found.extend(self.other_region_out(&proposal.command));
        found.extend(self.other_site_out(&proposal.command));
        found
    }

    /// Describes how `rule` is newly or more severely violated, or returns `None` if it is not.
    fn rule_violation(&self, before: &Self, rule: &Rule) -> Option<(Risk, String)> {
        let risk = match rule {
            Rule::AtLeast(..) | Rule::SitesAtLeast(..) => Risk::AtLeast,
            Rule::NeverTogether(_) | Rule::SitesNeverTogether(_) => Risk::NeverTogether,
            Rule::WeightStep(..) => Risk::WeightStep,
            _ => Risk::Freeze,
        };
        let violation = match rule {
            Rule::AtLeast(count, regions) => {
                self.too_few_regions(before, regions, usize::from(*count))
            }
            Rule::NeverTogether(regions) => {
                self.too_few_regions(before, regions, regions.len().saturating_sub(1))
            }
            Rule::WeightStep(max_step, regions) => {
                let (was, is) = (before.all_weights(), self.all_weights());
                let watched = |id: &RegionId| regions.is_empty() || regions.contains(id);
                let step = |(key, is): (&(Option<PoolId>, RegionId), &u16)| {
                    let was = was.get(key)?;
                    let too_far = watched(&key.1) && was.abs_diff(*is) > *max_step;
                    too_far.then(|| format!("the weight of {} would go from {was} to {is}", key.1))
                };
                is.iter()
                    .find_map(step)
                    .or_else(|| self.expiry_step(before, *max_step, watched))
                    .or_else(|| self.split_step(before, *max_step, watched))
                    .or_else(|| self.shift_step(before, *max_step).filter(|_| regions.is_empty()))
            }
            Rule::SitesAtLeast(count, sites) => {
                self.too_few_sites(before, sites, usize::from(*count))
            }
            Rule::SitesNeverTogether(sites) => {
                self.too_few_sites(before, sites, sites.len().saturating_sub(1))
            }
            // These rules depend on queries and probes, which are not in the state. The node that handles the request
            // checks them.
            Rule::MaxRemoval | Rule::ProtectAnswers | Rule::ProbeFirst | Rule::ProtectRegions => {
                None
            }
            Rule::Freeze(freeze) => {
                freeze.is_active_at(self.calendar_ms(self.time_ms)).then(|| {
                    worded!(
                        self.generation,
                        "changes are frozen at this time",
                        "nothing is changed by hand in this time"
                    )
                })
            }
        };
        Some((risk, violation?))
    }

    /// Describes the violation if a new temporary weight would change by more than `max_step` when it expires.
    fn expiry_step(
        &self,
        before: &Self,
        max_step: u16,
        watched: impl Fn(&RegionId) -> bool,
    ) -> Option<String> {
        let step = |state: &Self, key: &WeightKey| {
            Some((state.weights.get(key)?.weight, state.weight_after_expiry(key)?))
        };
        self.weights.expiries().filter(|(key, _)| watched(&key.1)).find_map(|(ref key, _)| {
            let (during, after) = step(self, key)?;
            let existing = step(before, key).map_or(0, |(during, after)| during.abs_diff(after));
            (during.abs_diff(after) > max_step.max(existing)).then(|| {
                format!("the weight of {} would go from {during} to {after} when it expires", key.1)
            })
        })
    }

    /// Describes the violation if too few of `regions` remain enabled, either overall or in one pool.
    fn too_few_regions(
        &self,
        before: &Self,
        regions: &BTreeSet<RegionId>,
        required: usize,
    ) -> Option<String> {
        let may_be_out = regions.len().saturating_sub(required);
        let all: Vec<&RegionId> = regions.iter().collect();
        let whole = self.too_many_out(before, &all, may_be_out, |state, id| state.is_enabled(id));
        whole.or_else(|| {
            // Check each pool too, because a region that is enabled in other pools does not help this pool's clients.
            self.config.pools.values().find_map(|pool| {
                let here: Vec<&RegionId> = regions.iter().filter(|id| pool.reaches(id)).collect();
                let is_in = |state: &Self, id: &RegionId| state.is_enabled_in(pool, id);
                let violation = self.too_many_out(before, &here, may_be_out, is_in)?;
                Some(format!("in pool {} {violation}", pool.id))
            })
        })
    }

    /// Describes the violation if too few of the anycast `sites` remain announced.
    fn too_few_sites(
        &self,
        before: &Self,
        sites: &BTreeSet<String>,
        required: usize,
    ) -> Option<String> {
        let announced = |state: &Self| -> Vec<&str> {
            let is_announced = |site: &&String| {
                state.anycast.sites.get(*site).is_some_and(|status| status.route.is_announced())
            };
            sites.iter().filter(is_announced).map(String::as_str).collect()
        };
        let (was, is) = (announced(before).len(), announced(self));
        (is.len() < required && is.len() < was).then(|| {
            let left = if is.is_empty() { "none".to_owned() } else { is.join(", ") };
            format!("{} of {} sites would be left announced ({left})", is.len(), sites.len())
        })
    }

    fn too_many_out(
        &self,
        before: &Self,
        regions: &[&RegionId],
        may_be_out: usize,
        is_in: impl Fn(&Self, &RegionId) -> bool,
    ) -> Option<String> {
        let enabled_in = |state| -> Vec<&str> {
            regions.iter().filter(|id| is_in(state, id)).map(|id| id.as_str()).collect()
        };
        let (was, is) = (enabled_in(before), enabled_in(self));
        let is_worse = regions.len() - is.len() > may_be_out && is.len() < was.len();
        is_worse.then(|| {
            let left = if is.is_empty() { "none".to_owned() } else { is.join(", ") };
            format!("{} of {} regions would be left enabled ({left})", is.len(), regions.len())
        })
    }

    /// Returns whether a region can receive traffic in at least one pool, even if only as a standby.
    pub fn is_enabled(&self, region: &RegionId) -> bool {
        self.config.pools.values().any(|pool| self.is_enabled_in(pool, region))
    }

    /// Returns whether a region is enabled in one pool: it has a weight, has an endpoint that is up, and is not being
    /// drilled. The endpoints that have the region as their site count too.
    fn is_enabled_in(&self, pool: &Pool, region: &RegionId) -> bool {
        let is_enabled_as_site =
            || !self.has_runtime_weight_0(&pool.id, region) && self.site_in(pool, region).up > 0;
        self.drill_on(&pool.id, region).is_none()
            && ((self.share(pool, region) > 0 && self.region_in(pool, region).up > 0)
                || is_enabled_as_site())
    }

    /// Reports a command that takes away the last working region of a pool that a steered name uses, since that would
    /// be a self-inflicted outage. Also reports a command that leaves only regions of weight 0, which were deliberately
    /// given no traffic.
    ///
    /// Pools with one region are exempt, because their clients stay on that region.
    pub(super) fn lost_regions(&self, before: &Self, proposal: &Proposal) -> Vec<Violation> {
        let command = &proposal.command;
        // In older format generations, check only the commands that older members check, so that all members reach the
        // same result.
        let is_checked = match self.generation {
            generation if !generation.has(OldFeature::LastRegionCheck) => false,
            // Do not check a command that clears an override. It only lets probe results apply again, and probe results
            // are never refused.
            generation if generation.has(OldFeature::StrictLastRegionCheck) => match command {
                // A shift never sends clients to a pool that is down.
                Command::ClearOverride(_) | Command::ShiftPool(_) => false,
                Command::OverrideAddresses(change) => !change.only_clears(),
                Command::OverrideApp(change) => change.kind.is_some(),
                Command::RestoreOverrides(restore) => !restore.only_clears(),
                other => other.moves_traffic(),
            },
            _ => matches!(
                command,
                Command::SetOverride(_) | Command::SetWeight(_) | Command::PutConfig(_)
            ),
        };
        if proposal.overrides_safety() || !is_checked {
            return Vec::new();
        }
        let scope = match command {
            // A new configuration may change any pool.
            Command::PutConfig(_) => Scope::Cluster,
            other => other.scope(before),
        };
        // Regions that are down and regions that were taken out are treated alike here.
        let remaining =
            |state: &Self, pool: &Pool| state.remaining(pool, None).max(Remaining::Down);
        let used: LazyCell<BTreeSet<&PoolId>, _> = LazyCell::new(|| {
            let groups = self.config.names.values().flat_map(|name| name.pools_by_group());
            groups.filter(|group| group.len() == 1).flatten().collect()
        });
        // Returns the pool's ID and the status of its best remaining region, if the command made that status worse.
        let worse = |pool: &Arc<Pool>| {
            let was = before.config.pools.get(&pool.id).filter(|was| !has_single_region(was))?;
            if self.first_region_takes_traffic(pool) {
                return None;
            }
            let now = remaining(self, pool);
            (now < remaining(before, was) && used.contains(&pool.id))
                .then(|| (pool.id.clone(), now))
        };
        let pools = scope.pools(&self.config);
        let groups = self.lost_groups(before, &pools.iter().map(|pool| &pool.id).collect());
        let groups = groups.into_iter().map(|(name, left)| self.lost_group(name, left, command));
        let pools = pools.into_iter().filter_map(worse);
        pools.map(|(pool, left)| self.lost_region(&pool, left, command)).chain(groups).collect()
    }

    fn lost_group(&self, name: &DnsName, left: Remaining, command: &Command) -> Violation {
        let problem = match left {
            Remaining::Down => format!(
                "no pool of {name} would have a region left that is up, and its clients would be sent to endpoints \
                 that are down"
            ),
            _ => format!(
                "{name} would have only pools or regions of weight 0 left, and they would get all of its clients"
            ),
        };
        self.loss(problem, left, command)
    }

    fn lost_region(&self, pool: &PoolId, left: Remaining, command: &Command) -> Violation {
        let problem = match left {
            Remaining::Down => worded!(
                self.generation,
                "pool {pool} would have no region left that is up, and its clients would be sent to endpoints that \
                 are down",
                "no region of pool {pool} would be left up, and its clients would be led to what is down"
            ),
            _ => worded!(
                self.generation,
                "pool {pool} would have only regions of weight 0 left, and they would get all of its clients",
                "of pool {pool} only regions of weight 0 would be left up, and they would get all clients"
            ),
        };
        self.loss(problem, left, command)
    }

    fn loss(&self, problem: String, left: Remaining, command: &Command) -> Violation {
        let released_advice = worded!(
            self.generation,
            ". If that is intended, an admin can use --override-safety --reason",
            ". If that is meant, an admin goes on with --override-safety --reason"
        );
        let is_override = command.changes_overrides();
        let risk = if is_override && left != Remaining::Down {
            Risk::StandbyOnly
        } else {
            Risk::LastRegion
        };
        Violation { risk, problem, released_advice }
    }

    /// Returns whether the first region of a pool is up and has a weight. This shortcut avoids a full evaluation for
    /// most pools.
    fn first_region_takes_traffic(&self, pool: &Pool) -> bool {
        // Skip the shortcut before format generation 13. The shortcut counts every forced-up endpoint as up, but older
        // generations count it only if it also passes its probes.
        let first = pool.endpoints.first().filter(|_| {
            self.has(OldFeature::StrictLastRegionCheck) && self.offline_regions.is_empty()
        });
        let region = first.map(|endpoint| self.region_in(pool, &endpoint.region));
        region.is_some_and(|region| region.is_up() && region.weight > 0)
    }

    /// Returns the effective weight of every region, both overall and in each of its pools.
    fn all_weights(&self) -> BTreeMap<(Option<PoolId>, RegionId), u16> {
        let regions = self.config.regions.keys();
        let of_regions = regions.map(|id| ((None, id.clone()), self.region_weight(id)));
        let pairs = self.config.pools.values().flat_map(|pool| {
            pool.regions()
                .into_iter()
                .chain(pool.sites())
                .map(move |region| (pool.id.clone(), region.clone()))
        });
        let of_pools = pairs.map(|(pool, region)| {
            let weight = self.weight(&pool, &region);
            ((Some(pool), region), weight)
        });
        of_regions.chain(of_pools).collect()
    }
}
