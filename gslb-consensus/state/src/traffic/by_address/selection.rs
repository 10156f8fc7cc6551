//! The addresses that an override has taken out, and the endpoints that a new configuration adds to them.

use super::range::{AddressMatch, AddressRange};
use crate::{Feature, Override, OverrideKind, OverrideTarget, State};
use gslb_model::{AppId, EndpointId, PoolId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An address range, and the pools in which it applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressSelection {
    pub range: AddressRange,
    /// The only pool to search. `None` for all pools.
    pub pool: Option<PoolId>,
    /// Limits the search to the pools of this app.
    pub app: Option<AppId>,
}

impl AddressSelection {
    /// Returns the endpoints that have an address within the range, whether or not an override covers them.
    pub(super) fn matches<'s>(&self, state: &'s State) -> Vec<AddressMatch<'s>> {
        let mut matches = state.endpoints_at(self.range, self.pool.as_ref());
        if let Some(app) = &self.app {
            matches.retain(|found| state.apps.owner_of_pool(&found.pool.id) == Some(app));
        }
        matches
    }

    /// Returns the selection as an override of `kind` records it. A `force up` records none.
    pub(crate) fn recorded_for(self, kind: OverrideKind, state: &State) -> Option<Self> {
        (kind != OverrideKind::ForceUp && state.has(Feature::RecordedRanges)).then_some(self)
    }
}

impl State {
    /// Returns the first override of an address range that misses endpoints of the state `after`, together with these
    /// endpoints. An address whose own override an operator has cleared is not missed.
    pub fn missed_by_address_override(&self, after: &Self) -> Option<(&Override, Vec<EndpointId>)> {
        let mut checked = Vec::new();
        for (_, entry) in self.all_overrides() {
            let Some(selection) = &entry.for_addresses else { continue };
            // An override that was set by the rights of an app must not block the files of other apps.
            let app = selection.app.clone().or_else(|| entry.app.clone());
            let selection = AddressSelection { app, ..selection.clone() };
            if checked.contains(&selection) {
                continue;
            }

            let open = self.without_drain(&selection);
            let open_targets: BTreeSet<String> =
                open.iter().map(|found| found.endpoint.target.to_string()).collect();
            let mut missed = Vec::new();
            for found in after.without_drain(&selection) {
                if !open_targets.contains(&found.endpoint.target.to_string()) {
                    missed.push(found.endpoint.id.clone());
                }
            }

            if !missed.is_empty() {
                return Some((entry, missed));
            }
            checked.push(selection);
        }
        None
    }

    /// Returns the endpoints that a selection covers, and that have no drain or `force down` of their own.
    fn without_drain(&self, selection: &AddressSelection) -> Vec<AddressMatch<'_>> {
        let mut matches = selection.matches(self);
        matches.retain(|found| {
            let own = self.overrides.get(&OverrideTarget::Endpoint(found.endpoint.id.clone()));
            found.is_covered() && own.is_none_or(|own| own.kind == OverrideKind::ForceUp)
        });
        matches
    }
}
