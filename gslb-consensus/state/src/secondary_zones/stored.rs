//! The fields of secondary zones that snapshot format 13 adds. Older formats lack them, so they are stored separately.

use super::{Dnames, HeldTransfer, SecondaryZone, ServedLoss};
use crate::State;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct AddedFields {
    held: Option<Arc<HeldTransfer>>,
    served_loss: Option<Arc<ServedLoss>>,
    refuses_older_serial: bool,
    expired: Option<Arc<Zone>>,
    dnames: Dnames,
}

impl State {
    pub(crate) fn added_zone_fields(&self) -> BTreeMap<DnsName, AddedFields> {
        let stored = |(apex, known): &(DnsName, SecondaryZone)| {
            let fields = AddedFields {
                held: known.held.clone(),
                served_loss: known.served_loss.clone(),
                refuses_older_serial: known.refuses_older_serial,
                expired: known.expired.clone(),
                dnames: known.dnames.clone(),
            };
            (fields != AddedFields::default()).then(|| (apex.clone(), fields))
        };
        self.secondary_zones.iter().filter_map(stored).collect()
    }

    pub(crate) fn restore_added_zone_fields(&mut self, all: BTreeMap<DnsName, AddedFields>) {
        for (apex, AddedFields { held, served_loss, refuses_older_serial, expired, dnames }) in all
        {
            if let Some(known) = self.secondary_zones.get(&apex).cloned() {
                let known = SecondaryZone {
                    held,
                    served_loss,
                    refuses_older_serial,
                    expired,
                    dnames,
                    ..known
                };
                Arc::make_mut(&mut self.secondary_zones).insert(apex, known);
            }
        }
    }

    /// Returns whether an older snapshot format would lose a version of a secondary zone, let its serial go back, or
    /// change its answers.
    pub(crate) fn secondary_zones_need_format_13(&self) -> bool {
        self.secondary_zones.values().any(|known| {
            known.held.is_some()
                || known.expired.is_some()
                || known.refuses_older_serial
                || known.dnames.hide_names
        })
    }
}
