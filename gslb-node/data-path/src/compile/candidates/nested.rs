//! Expands an endpoint into its candidates. An alias to a steered name expands to the candidates of that name.

use super::Decision;
use super::facts::{Candidate, Role, avoidance_for};
use crate::compile::Group;
use crate::compile::pool::rulings::Grade;
use crate::compile::prediction::Outlook;
use crate::steer::{Avoidance, TRIAL_PER_MILLE};
use gslb_model::limits::NESTED_ALIASES_MAX;
use gslb_model::{DnsName, Endpoint, Policy, Target};
use gslb_state::{Degradation, Dial, EndpointState, Feature, StateSource};
use std::collections::{BTreeMap, BTreeSet};

impl<'s> Decision<'s, '_> {
    /// Returns the candidates behind the endpoint of `own`. The list is never empty.
    pub(super) fn addresses(&mut self, own: Candidate<'s>, flattens: bool) -> Vec<Candidate<'s>> {
        let (state, Candidate { pool, entry, .. }) = (self.state, own);
        let at = |address| Candidate { address: Some(address), ..own };
        let (mut found, is_nested) = match state.steered_target(entry) {
            Some(name) => {
                let kept = state.kept_addresses.get(&entry.id).into_iter().flat_map(BTreeMap::keys);
                let inner = self.offered_by(name, &own, flattens).unwrap_or_default();
                let is_forced_up = state.is_forced_up(pool, entry);
                let inner = inner.into_iter().map(|it| it.behind(&own, is_forced_up));
                (Vec::from_iter(inner.chain(kept.copied().map(at))), !is_forced_up)
            }
            None if flattens || state.alias_of(entry).is_none() => {
                (state.answer_addresses(entry).into_iter().flatten().map(at).collect(), false)
            }
            None => return vec![self.with_path(own)],
        };
        // The probes of an alias only repeat those of its nested name.
        found
            .iter_mut()
            .filter(|it| {
                it.origin.id == entry.id || !state.health.agreed.contains_key(&it.origin.id)
            })
            .for_each(|it| *it = self.with_path(*it));
        for it in found.iter_mut().filter(|it| flattens && it.grade.state == EndpointState::Up) {
            let excludes =
                |target| state.exclusion(pool, &Endpoint { target, ..entry.clone() }).is_some();
            if state.excluded_addresses.contains_key(&entry.id)
                && it.address.map(Target::Address).is_some_and(excludes)
            {
                it.grade.state = EndpointState::Sick;
            }
        }
        if flattens
            && let Some(degraded) = state.degraded_addresses.get(&entry.id)
            && !state.is_forced_up(pool, entry)
        {
            for it in &mut found {
                let Some(&cause) = it.address.and_then(|at| degraded.get(&at)) else { continue };
                it.degraded = it.degraded.max(avoidance_for(state, pool, Some(cause)));
                it.severity = it.severity.max(Some(cause.severity()));
                it.passes &= cause != Degradation::NoVerdict;
                if !cause.may_be_overload() {
                    it.grade.avoidance = it.degraded;
                }
            }
        }
        if !found.iter().any(|it| it.is_offered) {
            let grade = Grade { state: own.entry_state.max(EndpointState::Sick), ..own.grade };
            found.insert(0, Candidate { grade, is_nested, unbraked_failure: None, ..own });
        }
        found
    }

    /// Adds the path to a candidate, and notes the continents that need a decision of their own for it.
    fn with_path(&mut self, mut own: Candidate<'s>) -> Candidate<'s> {
        let (state, id) = (self.state, &own.entry.id);
        if own.works() && !state.is_forced_up(own.pool, own.entry) {
            self.detours.extend(state.avoided_paths(id).map(|(from, _)| from));
            own.path =
                own.path.max(self.continent.and_then(|from| state.path(from, id, own.address)));
        }
        own
    }

    /// Decides the steered name behind `alias`, and marks the candidates that it gives to some client. Returns `None`
    /// for a loop, and if the alias must not reveal any address of the name.
    fn offered_by(
        &mut self,
        name: &'s DnsName,
        alias: &Candidate<'s>,
        flattens: bool,
    ) -> Option<Vec<Candidate<'s>>> {
        let (state, config) = (self.state, &*self.state.config);
        let steered = config.names.get(name).filter(|it| it.public_pools().next().is_some())?;
        let policy = steered.policy.as_ref().and_then(|id| config.policies.get(id));
        self.steps = if self.path.is_empty() { 0 } else { self.steps + 1 };
        // The state finds loops among regular pools. The path and the steps also limit those through fallback pools.
        if (flattens && policy.map(AsRef::as_ref).is_some_and(Policy::has_fence))
            || self.path.contains(&name)
            || self.steps > 2 * NESTED_ALIASES_MAX
            || state.nested_failure(alias.pool, alias.entry) == Some(StateSource::AliasLoop)
        {
            return None;
        }
        geo::checkpoint::step();
        let group = Group::all_of(steered, config.resolves_aliases(steered)).next()?;
        self.path.push(name);
        let decided = self.decide(group, flattens || group.is_resolved);
        self.path.pop();
        let (lineup, mut candidates) = decided?;
        let outlook = Outlook::new(state, group, lineup)?;
        let (shares, fallback) = outlook.largest_shares();
        let avoided =
            candidates.iter().filter(|it| flattens && it.grade.avoidance != Avoidance::None);
        let with_avoided = BTreeSet::from_iter(avoided.map(|it| it.home.0));
        for it in &mut candidates {
            let mut views = outlook.sources().map(|it| &it.view).chain(&outlook.source.fallback);
            let view = views.find(|view| view.pool.id == it.pool.id)?;
            let region = view
                .status
                .get(view.regions.binary_search_by_key(&&it.entry.region, |it| &it.id).ok()?)?;
            let share = [it.address, None]
                .iter()
                .find_map(|address| shares.get(&(&it.entry.id, *address)))
                .copied();
            it.role = if region.up { it.role } else { it.role.max(Role::Short) };
            // A canary replaces only the addresses of its own pool.
            it.grade.is_refuge = !it.is_canary || with_avoided.contains(it.home.0);
            let mut is_offered = share.is_some();
            if state.steers_with(Feature::WholeNames) {
                it.grade.kept = it.grade.kept.min(region.kept_per_mille.max(1));
                // A partial failure within the nested name must not split the clients of an active site.
                let capacity = if state.has_manual_failback(&alias.pool.id) {
                    Dial::WHOLE
                } else {
                    region.capacity
                };
                it.grade.dial = it.grade.dial.min(region.dial.times(capacity));
            } else if flattens {
                // Until the upgrade is finished, a healthy standby keeps the clients that flattening has given it.
                is_offered |= it.can_take_over() && it.grade.avoidance == Avoidance::None;
            }
            // A trial within the nested name is no reason to avoid its CNAME.
            let is_trial = it.grade.avoidance == Avoidance::Trial
                && share < Some(f64::from(TRIAL_PER_MILLE + 1) / 1e3);
            it.is_offered &= is_offered && (flattens || !is_trial);
        }
        // The dial of an alias covers both families, so it cannot move the clients of only one.
        if flattens && candidates.iter().any(|it| it.is_offered && !it.is_turned_off) {
            let turned_off = candidates.iter_mut().filter(|it| it.grade.dial == Dial::ZERO);
            turned_off.for_each(|it| it.withdrawal = Some((StateSource::SiteWeight, 0)));
        }
        let fixed = Candidate {
            grade: Grade::UP,
            role: Role::Fallback,
            check: None,
            passes: false,
            unconfirmed: None,
            ..*alias
        };
        candidates.extend(fallback.into_iter().map(|it| Candidate { address: Some(it), ..fixed }));
        Some(candidates)
    }
}

impl<'s> Candidate<'s> {
    /// Turns a candidate of a nested name into one of the name that has `alias`.
    fn behind(self, alias: &Self, is_forced_up: bool) -> Self {
        let Self { pool, entry, entry_state, .. } = *alias;
        // The probes of the alias do not reach the fallback of the nested name.
        let is_unprobed = self.role == Role::Fallback && entry_state <= EndpointState::Sick;
        let own = if is_unprobed { EndpointState::Up } else { entry_state };
        let grade = Grade {
            state: own.max(self.grade.state.min(EndpointState::Sick)),
            cause: Some(StateSource::SteeredName)
                .filter(|_| own == EndpointState::Up && !self.can_take_over()),
            avoidance: self.grade.avoidance.max(alias.grade.avoidance),

            is_reserve: self.role != Role::Regular,
            ..self.grade
        };
        if is_forced_up {
            let hides_failure = alias.hides_failure || self.hides_failure;
            return Self {
                address: self.address,
                hides_failure,
                is_offered: self.is_offered,
                ..*alias
            };
        }
        Self {
            pool,
            entry,
            entry_state,
            grade,
            setting: self.setting.into_iter().chain(alias.setting).min(),
            role: self.role.max(alias.role),
            check: self.check.or(alias.check),
            unbraked_failure: self.unbraked_failure.filter(|_| own == EndpointState::Up),
            unconfirmed: self.unconfirmed.or(alias.unconfirmed.filter(|_| !is_unprobed)),
            withdrawal: self.withdrawal.or(alias.withdrawal),
            degraded: self.degraded.max(alias.degraded),
            severity: self.severity.max(alias.severity),
            is_canary: self.is_canary || alias.is_canary,
            is_turned_off: self.is_turned_off || alias.is_turned_off,
            is_nested: true,
            stands_in: false,
            ..self
        }
    }
}
