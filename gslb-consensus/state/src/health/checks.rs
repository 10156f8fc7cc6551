//! The results of health checks, before overrides and the mass-failure brake are applied.

use crate::shared_map::SharedMap;
use crate::{Health, State, Subject};
use gslb_model::{Endpoint, EndpointId, Pool};
use std::collections::{BTreeMap, BTreeSet};

/// The health check result of one endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckResult {
    Passing,
    Failing,
    /// No node has a result yet.
    NoResult,
    /// The endpoint has no monitor.
    Unchecked,
}

/// The health check results of all endpoints.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checks {
    committed: SharedMap<EndpointId, Health>,
    /// The results that replace the committed health. An endpoint that awaits its first result has `None`.
    replaced: BTreeMap<EndpointId, Option<bool>>,
    /// The aliases that are down because their steered name has no healthy endpoint, regardless of their own probes.
    nested_failures: BTreeSet<EndpointId>,
}

impl Checks {
    /// Returns the committed results, including the failures that the mass-failure brake or a safeguard suppresses.
    pub fn from_state(state: &State) -> Self {
        let mut checks = Self {
            committed: state.health.agreed.clone(),
            replaced: state.awaiting_verdict.iter().map(|id| (id.clone(), None)).collect(),
            nested_failures: state.nested_failures(),
        };
        let guarded = state.health.agreed.keys().take_while(|_| state.lone_voter.is_some());
        checks.note(guarded.filter(|id| state.is_guarded(id)).map(|id| (id, false)));
        for pool in state.brakes.pools.keys() {
            checks.note(state.held_by_brake(pool).into_iter().map(|id| (id, false)));
        }
        checks
    }

    /// Replaces committed results with one node's local results, which may be newer.
    pub fn with_local(mut self, own: &BTreeMap<Subject, bool>) -> Self {
        let endpoints = own.iter().filter(|(subject, _)| subject.address.is_none());
        self.note(endpoints.map(|(subject, up)| (&subject.endpoint, *up)));
        self
    }

    fn note<'i>(&mut self, results: impl Iterator<Item = (&'i EndpointId, bool)>) {
        self.replaced.extend(results.map(|(id, up)| (id.clone(), Some(up))));
    }

    /// Iterates over the endpoints with a failed check. An alias can occur twice.
    pub fn failing(&self) -> impl Iterator<Item = &EndpointId> {
        let committed =
            self.committed.iter().filter(|(id, it)| !it.up && !self.replaced.contains_key(id));
        let replaced = self.replaced.iter().filter(|(_, up)| **up == Some(false));
        committed.map(|(id, _)| id).chain(replaced.map(|(id, _)| id)).chain(&self.nested_failures)
    }

    pub fn have_failures(&self) -> bool {
        self.failing().next().is_some()
    }

    pub fn result(&self, pool: &Pool, endpoint: &Endpoint) -> CheckResult {
        let committed =
            || self.committed.get(&endpoint.id).filter(|it| it.has_verdict()).map(|it| it.up);
        match self.replaced.get(&endpoint.id).copied().unwrap_or_else(committed) {
            _ if self.nested_failures.contains(&endpoint.id) => CheckResult::Failing,
            _ if !pool.is_monitored(endpoint) => CheckResult::Unchecked,
            Some(false) => CheckResult::Failing,
            Some(true) => CheckResult::Passing,
            None => CheckResult::NoResult,
        }
    }
}
