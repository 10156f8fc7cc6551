//! Expands an endpoint into its candidates: its address, its CNAME target, or the addresses behind its host name.

use super::endpoint::avoidance;
use super::{Facts, UnconfirmedFailure};
use crate::compile::candidates::evaluation::Evaluation;
use crate::compile::pool::rulings::Grade;
use gslb_model::{Endpoint, Target};
use gslb_state::served::CommittedHealth;
use gslb_state::{Degradation, EndpointState, State, StateSource};
use std::net::IpAddr;

impl<'s> Evaluation<'s, '_> {
    /// Returns the candidates behind the endpoint of `own`. The list is never empty. `flattens` is set if the client
    /// gets addresses instead of a CNAME.
    ///
    /// An alias to a steered name yields the candidates of that name, even if the client gets a CNAME. If no candidate
    /// is offered, the first entry is the endpoint itself, which is then not up. Also adds to `self.detours`.
    pub(in crate::compile::candidates) fn addresses(
        &mut self,
        own: Facts<'s>,
        flattens: bool,
    ) -> Vec<Facts<'s>> {
        let state = self.state;
        let entry = own.entry;

        let mut found = Vec::new();
        let mut is_nested = false;
        if let Some(name) = state.steered_target(entry) {
            is_nested = !state.is_forced_up(own.pool, entry);
            for inner in self.nested_candidates(name, &own, flattens).unwrap_or_default() {
                found.push(if is_nested {
                    inner.behind(&own)
                } else {
                    inner.behind_forced_up(&own)
                });
            }
            // Addresses that the name had before a change stay for a while.
            if let Some(kept) = state.kept_addresses.get(&entry.id) {
                found.extend(kept.keys().map(|address| own.at(*address)));
            }
        } else if flattens || state.alias_of(entry).is_none() {
            let addresses = state.answer_addresses(entry).unwrap_or_default();
            found.extend(addresses.into_iter().map(|address| own.at(address)));
        } else {
            // The client gets a CNAME to an external host name.
            let is_held = self.holds.health_of(&entry.id).is_some();
            return vec![self.with_path(own.with_lost_ipv4(state, is_held))];
        }

        for facts in &mut found {
            // The probes of an alias only repeat those of the endpoints in its nested name.
            let has_inner_probes =
                facts.origin.id != entry.id && state.health.agreed.contains_key(&facts.origin.id);
            if !has_inner_probes {
                *facts = self.with_path(*facts);
            }
            if flattens {
                let committed = self.holds.health_of(&entry.id);
                *facts = facts.with_failed_address(state, committed).with_degraded_address(state);
            }
        }

        // An endpoint that offers nothing is down, and needs a candidate that records this.
        if !found.iter().any(|facts| facts.is_offered) {
            let grade = Grade { state: own.entry_state.max(EndpointState::Sick), ..own.grade };
            found.insert(
                0,
                Facts { is_nested, failure: None, unbraked_failure: None, grade, ..own },
            );
        }
        found
    }

    /// Adds the path from the clients' continent to a candidate that works and is not forced up. Also adds the
    /// continents that avoid its endpoint to `self.detours`, because these need a decision of their own.
    fn with_path(&mut self, facts: Facts<'s>) -> Facts<'s> {
        let state = self.state;
        if !facts.works() || state.is_forced_up(facts.pool, facts.entry) {
            return facts;
        }

        let id = &facts.entry.id;
        self.detours.extend(state.avoided_paths(id).map(|(continent, _)| continent));
        let path = self.continent.and_then(|continent| state.path(continent, id, facts.address));
        Facts { path: facts.path.max(path), ..facts }
    }
}

impl Facts<'_> {
    pub(super) fn at(self, address: IpAddr) -> Self {
        Self { address: Some(address), ..self }
    }

    /// Marks a CNAME as down if all IPv4 addresses behind it have failed. Addresses have their own probes if another
    /// name of the pool returns them.
    fn with_lost_ipv4(self, state: &State, is_held: bool) -> Self {
        if self.grade.state != EndpointState::Up || !state.has_lost_ipv4(self.pool, self.entry) {
            return self;
        }
        if is_held {
            return Self { unconfirmed: Some(UnconfirmedFailure::HeldByName), ..self };
        }
        let cause = Some(StateSource::Probes);
        Self { grade: Grade { state: EndpointState::Sick, cause, ..self.grade }, ..self }
    }

    /// Marks the candidate as down if the probes of its single address exclude it from the answers. A held name
    /// keeps an address that its `committed` health includes.
    fn with_failed_address(self, state: &State, committed: Option<&CommittedHealth>) -> Self {
        let Some(address) = self.address else { return self };
        if self.grade.state != EndpointState::Up
            || self.grade.overrules_probes
            || !state.excluded_addresses.contains_key(&self.entry.id)
        {
            return self;
        }

        let endpoint = Endpoint { target: Target::Address(address), ..self.entry.clone() };
        if state.exclusion(self.pool, &endpoint).is_none() {
            return self;
        }
        if committed.is_some_and(|health| !health.excluded_addresses.contains(&address)) {
            let grade = Grade { overrules_probes: true, ..self.grade };
            return Self { unconfirmed: Some(UnconfirmedFailure::HeldByName), grade, ..self };
        }
        Self { grade: Grade { state: EndpointState::Sick, ..self.grade }, ..self }
    }

    /// Adds the degradation of the candidate's single address, unless its endpoint is forced up. A cause that cannot be
    /// load makes clients avoid the address at once.
    fn with_degraded_address(self, state: &State) -> Self {
        let Some(address) = self.address else { return self };
        let of_endpoint = state.degraded_addresses.get(&self.entry.id);
        let Some(&cause) = of_endpoint.and_then(|addresses| addresses.get(&address)) else {
            return self;
        };
        if state.is_forced_up(self.pool, self.entry) {
            return self;
        }

        // If load may be the cause, the name must first check that enough healthy candidates remain.
        let degraded = self.degraded.max(avoidance(state, self.pool, cause));
        let avoidance = if cause.may_be_overload() { self.grade.avoidance } else { degraded };
        Self {
            passes: self.passes && cause != Degradation::NoVerdict,
            degraded,
            severity: self.severity.max(Some(cause.severity())),
            grade: Grade { avoidance, ..self.grade },
            ..self
        }
    }
}
