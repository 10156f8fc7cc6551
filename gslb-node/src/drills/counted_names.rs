//! Selects the sampled answers that count for the drill of a pool or an app, so that each client counts once.

use gslb_data_path::compile::{Group, Steered, names_with_groups};
use gslb_model::{Endpoint, Pool, RegionId};
use gslb_state::State;
use gslb_state::drill::Drill;
use gslb_state::hosts::NestedPools;
use std::collections::{BTreeSet, HashMap};

/// The statistics key of each name that counts, with the regions in which its answers do not.
pub(super) struct CountedNames(HashMap<u64, BTreeSet<RegionId>>);

impl CountedNames {
    pub(super) fn of(drill: &Drill, state: &State) -> Self {
        let mut names = HashMap::new();
        for (name, at, group) in names_with_groups(&state.config) {
            let is_drilled = group.pools(state).any(|pool| drill.covers(pool));
            if is_drilled || flattens_only_drilled_pools(drill, state, group) {
                let key = Steered::key_of_group(Steered::key_of(name.name.wire()), at);
                names.insert(key, regions_counted_later(drill, state, group));
            }
        }
        Self(names)
    }

    /// Returns whether an answer counts that sent the clients of a name to a region.
    pub(super) fn counts(&self, name: u64, region: &str) -> bool {
        self.0.get(&name).is_some_and(|omitted| !omitted.contains(region))
    }
}

/// Returns whether all addresses of a group come from nested names with drilled pools. Its clients never query these names.
fn flattens_only_drilled_pools(drill: &Drill, state: &State, group: Group<'_>) -> bool {
    if !group.is_resolved {
        return false;
    }

    let pools = state.with_inner_pools(group.pools(state), NestedPools::Public);
    pools.into_iter().all(|pool| drill.covers(&pool.id) || has_only_nested_names(state, pool))
}

fn has_only_nested_names(state: &State, pool: &Pool) -> bool {
    pool.endpoints.iter().all(|endpoint| state.steered_target(endpoint).is_some())
}

/// Returns the regions in which a group has only CNAMEs to names whose answers count for the drill too.
fn regions_counted_later(drill: &Drill, state: &State, group: Group<'_>) -> BTreeSet<RegionId> {
    if group.is_resolved {
        return BTreeSet::new();
    }

    let mut later = BTreeSet::new();
    let mut here = BTreeSet::new();
    let pools = group.pools(state).filter_map(|id| state.config.pools.get(id));
    for endpoint in pools.flat_map(|pool| &pool.endpoints) {
        if leads_to_drilled_pool(drill, state, endpoint) {
            later.insert(&endpoint.region);
        } else {
            here.insert(&endpoint.region);
        }
    }
    later.difference(&here).copied().cloned().collect()
}

fn leads_to_drilled_pool(drill: &Drill, state: &State, endpoint: &Endpoint) -> bool {
    let target = state.steered_target(endpoint).and_then(|name| state.config.names.get(name));
    target.is_some_and(|name| name.pool_ids().any(|pool| drill.covers(pool)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_model::DnsName;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation};
    use gslb_test_traffic::TrafficFile;

    /// Returns a state in which `flat` and `cname` have an alias to `www`, which uses the pool `web`.
    fn nested() -> State {
        let mut file = TrafficFile::extending(traffic_file());
        for label in ["flat", "cname"] {
            file.pool(label).value("flatten", label == "flat");
            file.endpoint(label, "fra").alias("www.g.example");
            file.name(format!("{label}.g.example"), label);
        }

        let put = PutConfig::new(declared(&file.finish()).config);
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        empty.dry_run(Command::PutConfig(put)).unwrap()
    }

    /// Returns the names whose answers for `fra` count in the drill of an app with these pools.
    fn counted(pools: &[&str]) -> Vec<&'static str> {
        let mut drill = Drill::minimal(1, "fra".parse().unwrap(), None, 0);
        let pools = pools.iter().map(|pool| pool.parse().unwrap()).collect();
        drill.app = Some(("shop".parse().unwrap(), pools));
        let names = CountedNames::of(&drill, &nested());

        let mut labels = vec!["cname", "flat", "www"];
        labels.retain(|label| {
            let name: DnsName = format!("{label}.g.example").parse().unwrap();
            names.counts(Steered::key_of(name.wire()), "fra")
        });
        labels
    }

    #[test]
    fn each_client_of_a_nested_name_counts_once() {
        assert_eq!(counted(&["web"]), ["flat", "www"]);
        assert_eq!(counted(&["cname", "web"]), ["flat", "www"]);
        assert_eq!(counted(&["cname"]), ["cname"]);
    }
}
