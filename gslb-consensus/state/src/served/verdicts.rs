//! Converts between local changes and plain verdicts (`true` for up), which version 1 of `failovers` stores.

use super::LocalChanges;
use crate::addresses::Exclusion;
use crate::{Health, State, Subject};
use std::collections::BTreeMap;

impl LocalChanges {
    /// Returns the endpoints and addresses that the node removes from the answers of `base`, or returns to them.
    pub fn verdicts(&self, base: &State) -> BTreeMap<Subject, bool> {
        let health = self.health.iter().filter_map(|(id, it)| Some((id, it.as_ref()?.up)));
        let changed = health.filter(|(id, up)| base.health.is_up(id) != *up);
        let endpoints = changed.chain(self.rescued.keys().map(|id| (id, true)));
        let mut verdicts = BTreeMap::from_iter(endpoints.map(|(id, up)| (id.into(), up)));
        for (id, all) in &self.excluded_addresses {
            let down = all.iter().flatten().filter(|(_, cause)| **cause == Exclusion::Down);
            let subjects = down.map(|(address, _)| Subject::at(id, *address));
            verdicts
                .extend(subjects.filter(|it| !base.is_committed_down(it)).map(|it| (it, false)));
        }
        verdicts
    }

    /// Adds the endpoints and addresses that take over. Releases before 0.7 ignore a stored failure without them.
    pub fn verdicts_with_alternatives(&self, base: &State) -> BTreeMap<Subject, bool> {
        if self.is_empty() {
            return BTreeMap::new();
        }
        let (mut verdicts, served) = (self.verdicts(base), self.applied_to(base));
        let pool_of = |it: &Subject| Some(base.config.endpoint(&it.endpoint)?.0.id.clone());
        let pools = served.with_alternatives(verdicts.keys().filter_map(pool_of).collect());
        for endpoint in pools.into_iter().flat_map(|pool| served.in_service(pool)) {
            let addresses = served.alias_of(endpoint).and_then(|host| served.addresses_of(host));
            let subjects = addresses.into_iter().flatten().map(|it| Subject::at(&endpoint.id, it));
            subjects
                .chain([(&endpoint.id).into()])
                .for_each(|it| _ = verdicts.entry(it).or_insert(true));
        }
        verdicts
    }

    /// Converts verdicts to changes. Those that 0.6 stored have not passed the mass-failure brake, so a failure that
    /// the brake holds back changes nothing.
    pub fn from_verdicts(
        base: &State,
        verdicts: impl IntoIterator<Item = (Subject, bool)>,
    ) -> Self {
        let mut changes = Self::default();
        for (Subject { endpoint, address }, up) in verdicts {
            if let Some(address) = address.filter(|_| !up) {
                let known = base.excluded_addresses.get(&endpoint).cloned();
                let all = changes.excluded_addresses.entry(endpoint).or_insert(known);
                all.get_or_insert_default().insert(address, Exclusion::Down);
            } else if address.is_none()
                && base.health.is_up(&endpoint) != up
                && !base.held.contains_key(&endpoint)
            {
                changes.health.insert(endpoint, Some(Health::new(up, base.time_ms)));
            }
        }
        changes
    }
}
