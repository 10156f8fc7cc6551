//! Records the result of a zone refresh that transferred nothing.

use super::Dnames;
use super::zone_map::Catalogs;
use crate::command::change::{Change, Sender};
use crate::{Generation, OldFeature, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The result of a zone refresh. The leader logs it when refreshes start or stop failing, and otherwise four times per
/// SOA `expire` interval. A new leader sees only logged refreshes, so it may expire a zone up to a quarter of that
/// interval early.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteRefresh {
    pub zone: DnsName,
    /// Time at which a primary last confirmed that the zone is current, in ms since 1970.
    pub confirmed_ms: u64,
    pub failure: Option<String>,
}

impl Change for NoteRefresh {
    fn summary(&self, _: Generation) -> String {
        format!("refresh of zone {}", self.zone)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(mut known) = state.secondary_zones.get(&self.zone).cloned() else {
            refuse!(NotFound, "{} is no secondary zone", self.zone);
        };
        known.confirmed_ms = known.confirmed_ms.max(self.confirmed_ms.min(state.time_ms));
        known.failure.clone_from(&self.failure);
        let zones = Arc::make_mut(&mut state.secondary_zones);
        let mut expired = None;
        if self.failure.is_some() && known.expires_ms().is_some_and(|at| at <= state.time_ms) {
            expired = Some(known.clone());
            (known.held, known.refuses_older_serial) = (None, false);
            known.dnames = Dnames::default();
            known.expired =
                known.zone.take().filter(|_| state.generation.has(OldFeature::GuardedTransfers));
            (known.needs_full_transfer, known.index) = (true, state.index);
            zones.catalogs = Catalogs::Unsettled;
        }
        zones.insert(self.zone.clone(), known);
        if let Some(previous) = expired {
            state.audit_end_of_hold(&self.zone, &previous);
        }
        Ok(None)
    }
}
