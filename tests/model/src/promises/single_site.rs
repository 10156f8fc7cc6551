//! Draws names with `single_site`, and checks that only a failure or an explicit switch changes their site.
//!
//! The judge checks that all answers come from that site, including those of the names that nest it.

use super::active_site::{Sites, servers_in, sites};
use super::judge::Promise;
use super::plan::{Event, Mode, Plan, Scope};
use super::run::{Run, Violation, require};
use super::servers::Server;
use gslb_model::{DnsName, RegionId, SteeredName};
use gslb_state::{OverrideKind, State};
use gslb_tools::random::{Random, one_in, pick};
use serde_json::{Value, json};
use std::collections::BTreeSet;

impl Plan {
    /// Gives manual failback to the names with servers, and `single_site` to most of them. Adds events for their sites.
    pub(super) fn with_databases(mut self, random: &mut Random) -> Self {
        let old = self.service.clone();
        let regions_of = |entry: &Value| {
            let pool = old["pools"]
                .as_array()
                .unwrap()
                .iter()
                .find(|it| it["id"] == entry["pool"])
                .unwrap();
            let enabled =
                pool["endpoints"].as_array().unwrap().iter().filter(|it| it["enabled"] != false);
            let mut all = Vec::from_iter(enabled.map(|it| it["region"].as_str().unwrap()));
            all.dedup();
            all
        };
        for (at, name) in old["names"].as_array().unwrap().iter().enumerate() {
            let Some(entries) = name["pools"].as_array() else { continue };
            let order = regions_of(&entries[0]);
            let internal = entries[1..].iter().find(|it| regions_of(it) == order);
            let internal =
                internal.map(|it| json!({ "pool": it["pool"], "sources": [super::plan::OFFICE] }));
            self.service["names"][at]["pools"] =
                [entries[0].clone()].into_iter().chain(internal).collect();
            self.service["names"][at]["single_site"] = json!(!one_in(random, 5));
            self.service["policies"][at]["filters"] =
                json!([{ "kind": "failover", "order": order, "resume": "manual" }]);
            for _ in 0..order.len() * 2 {
                let site =
                    Scope { site: Some(pick(random, &order).to_owned()), ..Scope::default() };
                let event = match random.below(12) {
                    0..=2 => Event::Set(site, Mode::Refusing),
                    3 | 4 => Event::Set(Scope::default(), Mode::Healthy),
                    5 => Event::Override(site, Some(OverrideKind::Drain)),
                    6 => Event::Override(site, Some(OverrideKind::ForceDown)),
                    7 => Event::Override(site, None),
                    8 => Event::Readmit,
                    9 => Event::Override(site, Some(OverrideKind::ForceUp)),
                    _ => Event::Switchover(site),
                };
                self.events.insert(random.below(self.events.len() + 1), event);
            }
        }
        self
    }
}

/// Returns the active sites of a name and of its renamed copy in an edited file, unless they are among the `skipped`.
fn sites_of_successors(
    edited: &State,
    name: &SteeredName,
    skipped: &BTreeSet<DnsName>,
) -> BTreeSet<RegionId> {
    let names = [name.name.clone(), format!("new-{}", name.name).parse().unwrap()];
    let names = names.iter().filter(|it| !skipped.contains(it));
    let names = names.filter_map(|it| edited.config.names.get(it));
    names.filter_map(|it| edited.active_regions_of(it)).flatten().cloned().collect()
}

impl Run {
    /// Checks each change of a site since `before`.
    pub(super) fn check_single_sites(
        &mut self,
        before: &Sites,
        event: &Event,
    ) -> Result<(), Violation> {
        let (world, now) = (&self.world, sites(&self.world));
        let state = &*world.served();
        for steered in world.config.names.values().filter(|it| it.single_site) {
            let name = &steered.name;
            let check = |is_kept, rule: &str| {
                require(is_kept, Promise::SingleSite, || {
                    format!("{name}, from {:?} to {:?}: {rule}", before[name], now[name])
                })
            };
            check(now[name].len() == 1, "several sites")?;
            let stale = self.stale.entry(name.clone()).or_default();
            let (old, new) = (before[name].first().unwrap(), now[name].first().unwrap());
            if matches!(event, Event::Failback | Event::Readmit) {
                stale.retain(|id| state.awaits_failback(&steered.pool, id));
            }
            let edit = world.edited.as_ref().filter(|_| matches!(event, Event::Edit(..)));
            let sites_without = |skipped: &BTreeSet<DnsName>| {
                edit.map(|it| sites_of_successors(it, steered, skipped)).unwrap_or_default()
            };
            let meanwhile = sites_without(&BTreeSet::new());
            let unannounced = sites_without(&world.accepted_switches);
            let is_accepted = edit.is_some() && world.accepted_switches.contains(name);
            let pool = edit.and_then(|it| it.config.pools.get(&steered.pool));
            // If only stale sites are left, an accepted `switches-site` finding readmits the new site.
            if is_accepted
                && pool.is_some_and(|it| it.regions().into_iter().all(|id| stale.contains(id)))
            {
                stale.retain(|id| !meanwhile.contains(id));
            }
            check(
                stale.iter().all(|id| id != new && state.awaits_failback(&steered.pool, id)),
                "a stale site returns",
            )?;
            check(meanwhile.is_disjoint(stale), "an edit returns a stale site")?;
            check(
                is_accepted || unannounced.iter().all(|id| id == old),
                "an edit switches the site",
            )?;
            if old == new || is_accepted {
                continue;
            }
            // Without the field, the servers show their drains.
            let plain = &SteeredName { single_site: false, ..(**steered).clone() };
            let servers = |id| servers_in((world, state), plain, id);
            let is_planned = matches!(event, Event::Failback | Event::Switchover(_));
            let takes = |it: &Server<'_>| {
                // The admin of a plan accepts `failing-endpoints`.
                let is_accepted = is_planned
                    && (it.is_forced_up
                        || it.any(|step| state.held.contains_key(&step.endpoint.id)));
                !it.is_drained
                    && !it.is_drilled
                    && (it.mode < Mode::Missing || it.is_paused || is_accepted)
            };
            check(servers(new).iter().all(|pool| pool.iter().any(takes)), "the new site is out")?;
            if is_planned {
                check(!state.awaits_failback(&steered.pool, old), "a planned switch bars a site")?;
            } else {
                let fails = |it: &Server<'_>| {
                    it.is_dead() || it.is_forced_down || it.is_deleted || it.is_paused
                };
                check(servers(old).concat().iter().any(fails), "nothing has failed")?;
                stale.insert(old.clone());
            }
        }
        Ok(())
    }

    /// Returns whether a likely minority keeps a single site, because no operator has forced any of its servers down.
    fn must_stay(&self, servers: &[Server<'_>]) -> bool {
        let mut active = servers.iter().filter(|server| !server.is_other_site);
        self.world.is_likely_minority() && !active.all(|server| server.is_forced_down)
    }

    /// Checks that no name stays at a site with a confirmed failure while a flawless standby is left.
    pub(super) fn check_failovers(&mut self) -> Result<(), Violation> {
        let (world, now) = (&self.world, sites(&self.world));
        let state = &*world.served();
        for name in world.config.names.values().filter(|it| it.single_site) {
            let (servers, all) =
                (|id| servers_in((world, state), name, id), self.servers(state, &name.name));
            let is_lost = |it: &Server<'_>| {
                (it.is_forced_down && it.is_drained) || (it.is_dead() && it.mode > Mode::Missing)
            };
            let is_flawless = |it: &Server<'_>| {
                it.mode == Mode::Healthy
                    && !(it.is_offline
                        || it.is_drained
                        || it.has_expired_drain
                        || it.is_drilled
                        || it.is_deleted
                        || it.is_turned_off)
            };
            let mut standbys = world.config.pools[&name.pool]
                .regions()
                .into_iter()
                .filter(|id| !state.awaits_failback(&name.pool, id));
            if now[&name.name].iter().flat_map(servers).any(|pool| pool.iter().all(is_lost))
                && standbys.any(|id| servers(id).concat().iter().all(is_flawless))
                && !all.iter().any(|it| it.is_paused)
                && !self.must_stay(&all)
            {
                let exception = world.own_network();
                require(exception.is_some(), Promise::SingleSite, || {
                    format!("{} stays at a failed site", name.name)
                })?;
                self.exceptions.extend(exception);
            }
        }
        Ok(())
    }
}
