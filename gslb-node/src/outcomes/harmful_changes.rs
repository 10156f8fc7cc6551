//! Finds the operator's change that harms a name, by comparing the answers with and without that change.

use super::Evidence;
use super::advice::Advisor;
use super::conditions::with_only;
use super::effect::Effect;
use crate::context::text::without_dot;
use gslb_data_path::outlook::receivers;
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId};
use gslb_state::command::{ClearOverride, SetWeight, ShiftPool, ShiftTo, SplitPool, SplitTo};
use gslb_state::drill::StopDrill;
use gslb_state::{Command, OverrideKind, OverrideTarget, ServedState, State};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A drain, forced state, weight, split, shift or drill that is in force.
pub(crate) struct ActiveChange {
    /// The name of the change in a sentence, such as `the drain of region fra`.
    pub(crate) description: String,
    /// The arguments of the `gslbctl` command that ends the change.
    pub(crate) arguments: String,
    end: Command,
    since_ms: u64,
}

/// The harm that a change does to a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CausedHarm {
    /// Requests fail in this region, which the change has given clients.
    Requests(RegionId),
    Answers(Effect),
}

impl Advisor<'_> {
    /// Returns the newest change whose end would give the harmed clients of a name working endpoints.
    pub(crate) fn harmful_change(&self, name: &DnsName) -> Option<ActiveChange> {
        let state = self.evidence.state;
        let mut changes = active_changes(&with_only(state, [name]));
        changes.sort_by_key(|change| Reverse(change.since_ms));
        changes.into_iter().find(|change| {
            let ended = state.try_derive(|state| state.dry_run(change.end.clone()));
            ended.is_ok_and(|ended| {
                self.caused_harm(name, &ended, change.since_ms).is_some()
                    || self.prevents_shedding(name, &ended)
            })
        })
    }

    /// Returns the harm that a change made at `since_ms` does to a name. `ended` is the state without that change.
    /// Returns `None` if the harm is older or elsewhere, or if an endpoint that would regain clients does not work.
    pub(crate) fn caused_harm(
        &self,
        name: &DnsName,
        ended: &ServedState,
        since_ms: u64,
    ) -> Option<CausedHarm> {
        let [with, without] = [self.evidence.state, ended]
            .map(|state| with_only(state, [name]).derive(|state| state.without_slow_starts()));
        let regaining = gaining(&with, &without);
        if !regaining.iter().all(|&(pool, endpoint)| self.works(pool, endpoint)) {
            return None;
        }

        let effect_in = |state: &ServedState| {
            let conditions = Evidence { state, ..self.evidence }.conditions([name]);
            conditions.get(name).map_or(Effect::Served, |condition| condition.effect())
        };
        match effect_in(self.evidence.state) {
            Effect::Served | Effect::NoLeader => None,
            Effect::FailingRequests => {
                let requests = self.evidence.requests.names.get(name)?;
                let errors = requests.errors.as_ref()?;
                if regaining.is_empty() || !errors.continues() || errors.since_ms < since_ms {
                    return None;
                }
                let (_, failing) =
                    gaining(&without, &with).into_iter().find(|(pool, endpoint)| {
                        requests.harmed_in.contains(&(pool.id.clone(), endpoint.region.clone()))
                    })?;
                Some(CausedHarm::Requests(failing.region.clone()))
            }
            effect => {
                // The requests stay as they were measured, so only the answers can differ without the change.
                let has_good_answers = effect_in(&without) >= Effect::FailingRequests;
                has_good_answers.then_some(CausedHarm::Answers(effect))
            }
        }
    }

    /// Returns whether a forced state, which `ended` lacks, keeps `degrade = "auto"` from moving harmed clients.
    fn prevents_shedding(&self, name: &DnsName, ended: &State) -> bool {
        let Evidence { state, requests, .. } = self.evidence;
        let is_prevented = |(pool, region): &(PoolId, RegionId)| {
            let Some(pool) = state.config.pools.get(pool) else { return false };
            let released = pool.endpoints.iter().filter(|endpoint| {
                endpoint.region == *region
                    && state.is_forced_up(pool, endpoint)
                    && !ended.is_forced_up(pool, endpoint)
            });
            let monitors = released.filter_map(|endpoint| state.config.monitor_of(pool, endpoint));
            let mut leaves = monitors.flat_map(|monitor| state.config.leaves(monitor));
            leaves.any(|leaf| leaf.sheds_errors())
                && !state.has_manual_failback(&pool.id)
                && self.other_regions_work(&pool.id, region)
        };
        let Some(requests) = requests.names.get(name) else { return false };
        requests.fail_now() && requests.harmed_in.iter().any(is_prevented)
    }
}

/// Returns the endpoints that gain clients of any name if `after` replaces `before`.
fn gaining<'s>(before: &State, after: &'s State) -> Vec<(&'s Pool, &'s Endpoint)> {
    let mut ids = BTreeSet::new();
    for pool in after.config.pools.keys() {
        ids.extend(receivers(before, after, pool));
    }

    let mut endpoints: Vec<(&Pool, &Endpoint)> = Vec::new();
    for id in &ids {
        let Some((pool, endpoint)) = after.config.endpoint(id) else { continue };
        endpoints.push((pool, endpoint));
    }
    endpoints
}

/// Returns the changes that apply to the pools and names in `state`.
fn active_changes(state: &State) -> Vec<ActiveChange> {
    let mut changes = active_overrides(state);
    for ((pool, region), weight) in state.weights.iter() {
        let mut pools = state.config.pools.values();
        if pools.any(|it| it.reaches(&region) && pool.as_ref().is_none_or(|id| *id == it.id)) {
            let option = pool.as_ref().map_or_else(String::new, |id| format!(" --pool {id}"));
            changes.push(ActiveChange {
                description: format!("the runtime weight of {region}"),
                arguments: format!("set-weight {region} --clear{option}"),
                end: Command::SetWeight(SetWeight { pool, ..SetWeight::new(region, None) }),
                since_ms: weight.at_ms,
            });
        }
    }

    for pool in state.config.pools.keys() {
        let Some(split) = state.split_of(pool) else { continue };
        let end = SplitPool { pool: pool.clone(), to: SplitTo::Declared, reason: String::new() };
        changes.push(ActiveChange {
            description: format!("the split of pool {pool}"),
            arguments: format!("set-weight --pool {pool} --clear"),
            end: Command::SplitPool(end),
            since_ms: split.at_ms,
        });
    }

    for name in state.config.names.keys() {
        for shift in state.shifts_of(name) {
            let (pool, reason) = (shift.pool.clone(), String::new());
            changes.push(ActiveChange {
                description: format!("the shift of pool {pool}"),
                arguments: format!("shift {} {pool} --clear", without_dot(name)),
                end: Command::ShiftPool(ShiftPool {
                    name: name.clone(),
                    pool,
                    to: ShiftTo::Declared,
                    reason,
                }),
                since_ms: shift.at_ms,
            });
        }
    }

    for drill in state.drills.running.values() {
        if drill.pools(&state.config).next().is_some() {
            let id = drill.id;
            changes.push(ActiveChange {
                description: format!("drill {id}"),
                arguments: format!("drill stop {id}"),
                end: Command::StopDrill(StopDrill { id, ramp: false, reason: String::new() }),
                since_ms: drill.started_ms,
            });
        }
    }
    changes
}

fn active_overrides(state: &State) -> Vec<ActiveChange> {
    let mut targets = BTreeSet::new();
    for (pool, endpoint) in state.config.endpoints() {
        targets.extend(OverrideTarget::covering(pool, endpoint).map(|(target, _)| target));
    }

    let mut changes = Vec::new();
    for target in targets {
        let Some(set) = state.overrides.get(&target) else { continue };
        let description = match set.kind {
            OverrideKind::Drain => format!("the drain of {target}"),
            OverrideKind::ForceUp | OverrideKind::ForceDown => {
                format!("the forced state of {target}")
            }
        };
        let arguments = match &target {
            OverrideTarget::Region(region) => format!("clear {region}"),
            OverrideTarget::Endpoint(endpoint) => format!("clear {endpoint}"),
            OverrideTarget::Pool(pool, region) => format!("clear {region} --pool {pool}"),
        };
        let end = Command::ClearOverride(ClearOverride { target, reason: String::new() });
        changes.push(ActiveChange { description, arguments, end, since_ms: set.since_ms });
    }
    changes
}
