//! Keeps the clients of names with `single_site` from sites that may have stale data.

use super::linked_pools::LinkedPools;
use crate::is_nonempty_and_all;
use crate::{ActiveSite, Degradation, Feature, State};
use gslb_model::{Check, DnsName, PoolId, RegionId, SteeredName, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of sites that are remembered while the file lacks them. The oldest are forgotten first.
const ABSENT_SITES_MAX: usize = 10_000;

/// The earlier name that each new name renames or copies.
pub(crate) type Origins<'s> = BTreeMap<DnsName, &'s SteeredName>;

/// Keeps the [`ABSENT_SITES_MAX`] newest entries.
fn newest<K: Ord, V>(mut all: BTreeMap<K, V>, time_ms: fn(&V) -> u64) -> Arc<BTreeMap<K, V>> {
    let mut times = Vec::from_iter(all.values().map(time_ms));
    times.sort_unstable();
    let oldest_kept_ms = times.iter().rev().nth(ABSENT_SITES_MAX - 1).copied().unwrap_or(0);
    all.retain(|_, it| time_ms(it) >= oldest_kept_ms);
    Arc::new(all)
}

impl State {
    /// Lets the sites that awaited failback under an earlier configuration wait again. They are remembered by name,
    /// because a file can disable their endpoints, rename their pool, or lack the name for a while.
    pub(crate) fn keep_stale_sites(&mut self, before: &Self, origins: &Origins<'_>) {
        if !self.has(Feature::StaleSites)
            || (before.awaiting_failback.is_empty() && self.absent_stale_sites.is_empty())
        {
            return;
        }
        let mut all = BTreeMap::clone(&self.absent_stale_sites);
        for name in before.config.names.values().filter(|it| it.single_site) {
            for region in before.config.pools_of(name).flat_map(|it| it.regions()) {
                let at_ms = before.awaiting_failback.get(&(name.pool.clone(), region.clone()));
                all.extend(at_ms.map(|at_ms| ((name.name.clone(), region.clone()), *at_ms)));
            }
        }
        let mut renamed = BTreeSet::new();
        for (name, old) in origins {
            for region in before.config.regions.keys() {
                let at_ms = all.get(&(old.name.clone(), region.clone())).copied();
                all.extend(at_ms.map(|at_ms| ((name.clone(), region.clone()), at_ms)));
            }
            renamed.extend(Some(&old.name).filter(|it| !self.config.names.contains_key(*it)));
        }
        all.retain(|(name, region), at_ms| {
            !renamed.contains(name) && !self.bar_again(name, region, *at_ms)
        });
        self.absent_stale_sites = newest(all, |at_ms| *at_ms);
    }

    /// Lets a name with `single_site` that has left its first site return to its active one, after the file has lacked the name.
    pub(crate) fn keep_absent_active_sites(&mut self, before: &Self, origins: &Origins<'_>) {
        if !self.has(Feature::StaleSites)
            || (before.active_sites.is_empty() && self.absent_active_sites.is_empty())
        {
            return;
        }
        let mut all = BTreeMap::clone(&self.absent_active_sites);
        let continued = BTreeSet::from_iter(origins.values().map(|it| &it.pool));
        for name in before.config.names.values().filter(|it| it.single_site) {
            let first = before.config.manual_order(name).and_then(|it| it.regions().next());
            let site = before.active_sites.get(&name.pool).filter(|site| {
                site.chosen.as_ref() != first
                    && !self.has_manual_failback(&name.pool)
                    && !continued.contains(&name.pool)
            });
            all.extend(
                site.map(|it| (name.name.clone(), ActiveSite { outage: None, ..it.clone() })),
            );
        }
        all.retain(|name, site| {
            let Some(name) = self.config.names.get(name) else { return true };
            if name.single_site && !before.active_sites.contains_key(&name.pool) {
                Arc::make_mut(&mut self.active_sites).insert(name.pool.clone(), site.clone());
            }
            false
        });
        self.absent_active_sites = newest(all, |site| site.since_ms);
    }

    /// Returns the new names with `single_site` that rename or copy such a name of `before`, each with that name. Both
    /// have the same servers. Several databases can share their servers, so a copy also has the same pool or check.
    pub(crate) fn origins<'b>(&self, before: &'b Self) -> Origins<'b> {
        let names = self.config.names.values().take_while(|_| self.has(Feature::StaleSites));
        let new = names.filter(|it| it.single_site && !before.config.names.contains_key(&it.name));
        let new = Vec::from_iter(new);
        let is_gone = |old: &SteeredName| !self.config.names.contains_key(&old.name);
        // The names of one pool have the same sites, so one of them stands for the others.
        let mut by_servers = BTreeMap::<_, BTreeMap<_, &SteeredName>>::new();
        let names = before.config.names.values().take_while(|_| !new.is_empty());
        for old in names.filter(|it| it.single_site) {
            let key = (&old.pool, is_gone(old));
            by_servers.entry(before.servers_of(old)).or_default().insert(key, old);
        }
        let origin = |name: &SteeredName| {
            let likeness = |old: &SteeredName| {
                [old.pool == name.pool, is_gone(old), before.check_of(old) == self.check_of(name)]
            };
            let all = by_servers.get(&self.servers_of(name))?.values().copied();
            all.max_by_key(|it| likeness(it)).filter(|it| likeness(it).contains(&true))
        };
        new.into_iter().filter_map(|it| Some((it.name.clone(), origin(it)?))).collect()
    }

    fn servers_of(&self, name: &SteeredName) -> BTreeSet<&Target> {
        let pool = self.config.pools.get(&name.pool);
        pool.into_iter().flat_map(|it| it.declared()).map(|it| &it.target).collect()
    }

    fn check_of(&self, name: &SteeredName) -> Option<&Check> {
        let pool = self.config.pools.get(&name.pool)?;
        Some(&self.config.monitor_of(pool, pool.declared().next()?)?.check)
    }

    /// Returns false if the file lacks the name or its site, so that the site must be remembered.
    fn bar_again(&mut self, name: &DnsName, region: &RegionId, at_ms: u64) -> bool {
        let Some(name) = self.config.names.get(name).cloned() else { return false };
        if name.single_site && !self.can_await_failback(&name.pool, region) {
            return false;
        }
        if name.single_site && self.chosen_site(&name.pool) != Some(region) {
            for pool in name.pool_ids() {
                Arc::make_mut(&mut self.awaiting_failback)
                    .entry((pool.clone(), region.clone()))
                    .or_insert(at_ms);
            }
        }
        true
    }

    /// Returns whether a pool with `single_site` stays at a failed site, because no node has reached it since its start.
    pub fn is_active_site_unseen(&self, pool: &PoolId) -> bool {
        let linked = self.linked_pools(pool);
        linked.is_single_site()
            && linked.chosen.is_some_and(|id| linked.has_failed(id) && linked.is_unseen(id))
    }

    /// Describes the active sites of the names with manual failback, as in `iad: db.example, wiki.example`.
    pub fn describe_active_sites(&self) -> Vec<String> {
        let mut sites = BTreeMap::<_, Vec<_>>::new();
        for name in self.config.names.values() {
            if let Some(regions) = self.active_regions_of(name) {
                sites
                    .entry(regions)
                    .or_default()
                    .push(name.name.to_string().trim_end_matches('.').to_owned());
            }
        }
        let line = |(regions, names): (Vec<&RegionId>, Vec<String>)| {
            format!(
                "{}: {}",
                Vec::from_iter(regions.iter().map(|it| it.as_str())).join(" and "),
                names.join(", ")
            )
        };
        sites.into_iter().map(line).collect()
    }
}

impl LinkedPools<'_> {
    /// Returns whether a failed site has been silent for all live nodes since they started. These nodes may have been
    /// switched off with the standby, while the site kept serving.
    pub(super) fn is_unseen(&self, region: &RegionId) -> bool {
        let state = self.state;
        let failed =
            self.pools.iter().map(|pool| state.site(pool, region)).filter(|it| it.has_failed());
        let causes = failed.flat_map(|site| {
            site.endpoints()
                .filter(move |it| site.is_forced_down(it) || !state.health.is_up(&it.id))
                .map(move |it| {
                    let votes = state.live_votes(&it.id).filter(|(_, vote)| !vote.up);
                    let are_unseen =
                        votes.map(|(_, vote)| vote.degraded == Some(Degradation::NeverReached));
                    !site.is_forced_down(it) && is_nonempty_and_all(are_unseen)
                })
        });
        is_nonempty_and_all(causes)
    }
}

#[cfg(test)]
mod tests {
    use crate::bench::{Bench, region, set_override};
    use crate::command::ReportProbes;
    use crate::sites::tests::{TRAFFIC, two_and_one};
    use crate::sites::{LocalFailover, RecordFailovers};
    use crate::{Command, Degradation, Generation, OverrideKind, Report};

    fn file() -> String {
        TRAFFIC.replace("policy = ", "single_site = true, policy = ")
    }

    fn active(bench: &Bench) -> String {
        bench.state.describe_active_sites().concat()
    }

    #[test]
    fn no_edit_of_the_file_readmits_a_site() {
        let edits = [
            file().replace("192.0.2.80\"", "192.0.2.80\", enabled = false"),
            file().replace("\"db\"", "\"renamed\""),
            file().replace("\"db", "\"renamed"),
            file().replace("names = ", "# names = "),
        ];
        for edited in edits {
            let mut bench = two_and_one(Generation::NEWEST, &file());
            (1..=3).for_each(|node| bench.vote(node, false, &["f"]));
            bench.put(&edited);
            bench.put(&file());
            bench.pass(600_000);
            (1..=3).for_each(|node| bench.vote(node, true, &["f", "i"]));
            bench.pass(600_000);
            (1..=3).for_each(|node| bench.vote(node, false, &["i"]));
            assert_eq!(active(&bench), "iad: db.shop.example", "{edited}");
            assert!(bench.state.absent_stale_sites.is_empty());
        }
    }

    #[test]
    fn name_leaves_an_unseen_site_only_for_a_witness_of_its_failure_or_an_operator() {
        let endings: [fn(&mut Bench); 2] = [
            |bench| bench.vote(3, false, &["f"]),
            |bench| _ = bench.done(set_override(region("fra"), OverrideKind::ForceDown, None)),
        ];
        for ending in endings {
            let mut bench = two_and_one(Generation::NEWEST, &file());
            for node in [1, 2] {
                let (changes, seq) =
                    (vec![("f".parse().unwrap(), false, String::new())], bench.state.index + 1);
                let report = Report { node, incarnation: 1, seq, changes };
                let report = ReportProbes::new(&bench.state, report, [].into(), Vec::new());
                let degraded = [("f".parse().unwrap(), Degradation::NeverReached)].into();
                bench.done(Command::ReportProbes(ReportProbes { degraded, ..report }));
            }
            bench.done(Command::ExpireProbingNode(crate::command::ExpireProbingNode {
                node: 3,
                incarnation: 1,
                seq: bench.state.health.probing_nodes[&3].seq,
            }));
            bench.pass(600_000);
            assert!(bench.state.is_active_site_unseen(&"db".parse().unwrap()));
            assert_eq!(active(&bench), "fra: db.shop.example");
            ending(&mut bench);
            assert_eq!(active(&bench), "iad: db.shop.example");
        }
    }

    #[test]
    fn site_that_was_served_after_its_failover_is_recorded_once() {
        let mut bench = two_and_one(Generation::NEWEST, &file());
        let left =
            LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), bench.now_ms);
        bench.pass(60_000);
        let served = LocalFailover { at_ms: left.at_ms + 30_000, is_return: true, ..left.clone() };
        assert!(!bench.state.is_unrecorded_split(&served));
        let (kept, overruled) = (vec![left.clone()], vec![served.clone()]);
        bench.done(Command::RecordFailovers(RecordFailovers { node: 3, kept, overruled }));
        let settled = bench.state.settled_failovers[&left.key];
        assert_eq!((settled.overruled, settled.split_since_ms), (Some(3), left.at_ms));
        assert_eq!(active(&bench), "iad: db.shop.example");
        assert!(!bench.state.is_unrecorded_split(&served));
    }
}
