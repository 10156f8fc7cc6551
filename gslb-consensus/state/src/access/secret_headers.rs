//! Decides which endpoints receive their monitor's secret headers in probes. An endpoint receives them only if the user
//! who configured it may also change the monitor. Otherwise an operator limited to one region could point an endpoint
//! at their own server and read the secrets.
//!
//! ```text
//!  an endpoint is added, or its address changes
//!    by a user who may change the monitor -> sent
//!    by an operator of some regions -------> withheld, until an unlimited user applies the endpoint
//! ```

use crate::command::PutConfig;
use crate::command::change::Sender;
use crate::{Grant, OldFeature, State};
use gslb_model::document::has_secrets;
use gslb_model::{Endpoint, EndpointId, MonitorId, differing};
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Returns the monitors whose secret headers are not sent to `endpoint`.
    pub fn withheld_from(&self, endpoint: &EndpointId) -> Vec<&MonitorId> {
        if !self.secrets_withheld.contains(endpoint) {
            return Vec::new();
        }
        let monitor = self.config.monitor_by_endpoint(endpoint);
        let leaves = monitor.map(|monitor| self.config.leaves(monitor)).unwrap_or_default();
        leaves.into_iter().filter(|leaf| has_secrets(leaf)).map(|leaf| &leaf.id).collect()
    }

    /// Returns a copy of the state as if a caller with `grant` had applied `put`. Updates only the configuration and
    /// the set of endpoints that receive no secret headers.
    pub fn with_config_put_by(&self, put: &PutConfig, grant: &Grant) -> Self {
        let secrets_withheld = Arc::new(self.withheld_after(put, grant.covers_whole_config()));
        Self { config: Arc::clone(&put.config), secrets_withheld, ..self.clone() }
    }

    /// Updates the set of endpoints whose probes omit the monitor's secret headers. An endpoint is in the set if the
    /// user who configured it lacks the right to change monitors. Call this before replacing the current configuration.
    pub(crate) fn update_withheld_secrets(&mut self, put: &PutConfig, by: Sender<'_>) {
        let caller = by.caller.filter(|caller| caller.is_operator());
        let is_for_all = caller.is_none_or(|caller| {
            self.grant_for(by.name, caller.proof).is_ok_and(|grant| grant.covers_whole_config())
        });
        let withheld = self.withheld_after(put, is_for_all);
        if withheld != *self.secrets_withheld {
            self.secrets_withheld = Arc::new(withheld);
        }
    }

    fn withheld_after(&self, put: &PutConfig, is_for_all: bool) -> BTreeSet<EndpointId> {
        // If a user with the right to change monitors applies a whole configuration, all endpoints receive secret
        // headers again. If such a user undoes a change, only the endpoints that the undo changes receive the headers
        // again.
        let confirms_all = is_for_all && put.past.is_none() && put.app().is_none();
        if confirms_all || !self.has(OldFeature::WithheldSecrets) {
            return BTreeSet::new();
        }
        let still_exists = |id: &&EndpointId| put.config.endpoint(id).is_some();
        let mut withheld: BTreeSet<EndpointId> =
            self.secrets_withheld.iter().filter(still_exists).cloned().collect();
        for id in differing(&self.config.pools, &put.config.pools) {
            let Some(pool) = put.config.pools.get(id) else { continue };
            for endpoint in &pool.endpoints {
                let before = self.config.endpoint(&endpoint.id).filter(|(was, _)| was.id == *id);
                if before.is_some_and(|(_, before)| has_same_probe(before, endpoint)) {
                    continue;
                }
                // An app can only use its own secrets, and those of monitors that list it.
                if is_for_all || put.app().is_some() {
                    withheld.remove(&endpoint.id);
                } else {
                    withheld.insert(endpoint.id.clone());
                }
            }
        }
        withheld
    }
}

fn has_same_probe(one: &Endpoint, other: &Endpoint) -> bool {
    one.target == other.target && one.probe == other.probe && one.monitor == other.monitor
}
