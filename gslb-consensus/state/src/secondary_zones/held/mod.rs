//! Zone transfers that would remove most zones of a catalog, or most answers in use.
//!
//! The leader judges each transfer, because query rates are not part of the state. The state keeps the held version
//! beside the served version, so an operator accepts exactly the records that were judged.
//!
//! ```text
//! served --HoldTransfer--> served and held --AcceptTransfer--> the held version is served
//!                           |  ^         `---PutTransfer-----> a repaired version is served
//!                           +--+ HoldTransfer: a newer serial that is still harmful
//! ```
//!
//! Without the safety rule `protect-answers`, the leader commits the transfer and adds a `NoteTransferLoss`.

mod accept_transfer;
mod hold_transfer;
mod note_loss;

#[cfg(test)]
mod tests;

pub use accept_transfer::{AcceptTransfer, accept_command, zone_command};
pub use hold_transfer::HoldTransfer;
pub use note_loss::{NoteTransferLoss, ServedLoss};

use super::SecondaryZone;
use crate::audit::cluster_action;
use crate::command::change::or_none;
use crate::{AuditEntry, State};
use gslb_model::zone::is_newer;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A version of a secondary zone that was transferred but is not served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldTransfer {
    pub zone: Arc<Zone>,
    pub loss: TransferLoss,
    /// Time at which the first version was held, in ms of cluster time.
    pub since_ms: u64,
    /// The oldest held serial after which no version has removed anything more.
    pub same_since_serial: u32,
    /// Whether a later version has removed more than the first held version.
    pub has_worsened: bool,
}

/// The answers that clients lose through a transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferLoss {
    /// The lost zones or answers, such as `20 of 20 zones (a.example. and 19 more)`.
    pub description: String,
    /// The names and types of the most queried lost answers. Query statistics do not survive a restart, so the leader
    /// also judges later versions by these answers.
    pub in_use: Vec<(DnsName, u16)>,
}

impl HeldTransfer {
    pub fn serial(&self) -> u32 {
        self.zone.serial()
    }

    /// Returns whether an operator who has seen the version `serial` has seen every loss of the held version.
    fn is_covered_by(&self, serial: u32) -> bool {
        let (first, last) = (self.same_since_serial, self.serial());
        serial == first || serial == last || (is_newer(serial, first) && is_newer(last, serial))
    }

    fn describe(&self) -> String {
        format!("serial {} is held: it would remove {}", self.serial(), self.loss.description)
    }
}

impl SecondaryZone {
    /// Returns the last version that was received from a primary, whether it is held or served.
    pub fn last_received(&self) -> Option<&Arc<Zone>> {
        self.held.as_ref().map(|held| &held.zone).or(self.zone.as_ref())
    }

    /// Describes the held version, or else the served version, for the audit trail.
    fn describe(&self) -> String {
        match (&self.held, &self.zone) {
            (Some(held), _) => held.describe(),
            (None, Some(zone)) => format!("serial {} is served", zone.serial()),
            (None, None) => "no records".to_owned(),
        }
    }
}

impl State {
    /// Returns each held transfer with the apex of its zone.
    pub fn held_transfers(&self) -> impl Iterator<Item = (&DnsName, &HeldTransfer)> {
        let zones = self.secondary_zones.iter();
        zones.filter_map(|(apex, known)| Some((apex, known.held.as_deref()?)))
    }

    /// Audits the end of a hold that no operator has accepted. `previous` is the zone's entry before the change. Does
    /// nothing if that entry has no held transfer.
    pub(super) fn audit_end_of_hold(&mut self, apex: &DnsName, previous: &SecondaryZone) {
        if previous.held.is_some() {
            let change = format!("transfer of zone {apex} is no longer held");
            self.audit_zone_action(change, apex, previous);
        }
    }

    fn audit_zone_action(&mut self, change: String, apex: &DnsName, previous: &SecondaryZone) {
        let after = self.describe_secondary_zone(apex);
        self.audit_action(AuditEntry { after, ..cluster_action(change, previous.describe()) });
    }

    fn describe_secondary_zone(&self, apex: &DnsName) -> String {
        or_none(self.secondary_zones.get(apex).map(SecondaryZone::describe))
    }
}
