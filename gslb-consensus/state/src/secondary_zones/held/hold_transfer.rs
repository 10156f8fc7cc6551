//! Stores a transferred version of a zone without serving it.

use super::{HeldTransfer, TransferLoss};
use crate::command::change::{Change, Sender};
use crate::secondary_zones::{PutTransfer, SecondaryZone};
use crate::{Generation, Reply, State};
use gslb_model::Zone;
use gslb_model::limits::{RECORDS_MAX, TRANSFER_BYTES_MAX};
use gslb_model::zone::is_newer;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldTransfer {
    /// The changes since [`SecondaryZone::last_received`].
    pub transfer: PutTransfer,
    pub loss: TransferLoss,
    /// Whether this version removes something that the previously held version has.
    pub is_worse: bool,
}

impl State {
    /// Checks that there is room to hold `zone`.
    ///
    /// # Errors
    /// Fails if the held versions of all zones together would exceed the size limits.
    pub fn check_room_to_hold(&self, zone: &Zone) -> Result<(), Reply> {
        if self.secondary_zones.held_with(&zone.name, Some(zone)).exceeds_limits() {
            let mib = TRANSFER_BYTES_MAX >> 20;
            refuse!(
                Limit,
                "all held transfers together have at most {RECORDS_MAX} records and {mib} MiB"
            );
        }
        Ok(())
    }
}

impl Change for HoldTransfer {
    fn summary(&self, _: Generation) -> String {
        format!("transfer of zone {} is held", self.transfer.zone)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (known, received) = self.transfer.receive(state, SecondaryZone::last_received)?;
        state.check_room_to_hold(&received.zone)?;
        let (apex, serial) = (&self.transfer.zone, received.zone.serial());
        let previous = known.held.as_deref();
        // Serials that went back cannot be compared, so such a version counts as a different loss.
        let same = previous.filter(|held| !self.is_worse && !is_newer(held.serial(), serial));
        let held = HeldTransfer {
            zone: received.zone,
            loss: self.loss.clone(),
            since_ms: previous.map_or(state.time_ms, |held| held.since_ms),
            same_since_serial: same.map_or(serial, |held| held.same_since_serial),
            has_worsened: previous.is_some_and(|held| held.has_worsened || self.is_worse),
        };
        let next = SecondaryZone {
            held: Some(Arc::new(held)),
            needs_full_transfer: false,
            refuses_older_serial: false,
            index: state.index,
            confirmed_ms: state.time_ms,
            failure: None,
            ..known.clone()
        };
        Arc::make_mut(&mut state.secondary_zones).insert(apex.clone(), next);
        // A primary may publish a new serial every second, so only a different loss is audited.
        if same.is_none() {
            state.audit_zone_action(self.summary(state.generation), apex, &known);
        }
        Ok(None)
    }
}
