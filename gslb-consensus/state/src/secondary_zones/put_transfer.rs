//! Applies the changes of a zone transfer.

use super::{Dnames, SecondaryZone, catalog};
use crate::command::change::{Change, Sender};
use crate::config::serials::next_serial;
use crate::{ChunkBytes, ChunkName, Generation, OldFeature, Reply, State};
use gslb_model::limits::{CHUNK_BYTES_MAX, RECORDS_MAX, TRANSFER_BYTES_MAX};
use gslb_model::record::rtype;
use gslb_model::zone::Records;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The changes of one zone transfer. The payload is the staged chunks followed by the field `rest`. It has three
/// sections: the byte length of the removed records, the removed records, and the added records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutTransfer {
    pub zone: DnsName,
    /// The log index of the zone version that the changes are based on (the secondary zone's `index` field).
    pub base: u64,
    pub chunks: Vec<ChunkName>,
    pub rest: ChunkBytes,
}

/// A transferred version of a zone, with its differences from the previous version.
pub(super) struct Received {
    pub(super) zone: Arc<Zone>,
    removed: Records,
    added: Records,
}

impl Received {
    /// Compares `zone` with the served version in `known`.
    pub(super) fn new(known: &SecondaryZone, zone: Arc<Zone>) -> Self {
        let (removed, added) = removed_and_added(known.zone.as_ref(), &zone);
        Self { zone, removed, added }
    }
}

fn removed_and_added(old: Option<&Arc<Zone>>, next: &Zone) -> (Records, Records) {
    let none = Records::default();
    let old = old.map_or(&none, |zone| &zone.records);
    (old.without(&next.records), next.records.without(old))
}

impl PutTransfer {
    /// Computes the changes from `known` to `next`. Returns the chunks to stage and the command.
    pub fn with_chunks(known: &SecondaryZone, next: &Zone) -> (Vec<ChunkBytes>, Self) {
        Self::between(known.index, known.zone.as_ref(), next)
    }

    /// Like `with_chunks`, but computes the changes for a `HoldTransfer`, which builds on the previously held version.
    pub fn for_hold(known: &SecondaryZone, next: &Zone) -> (Vec<ChunkBytes>, Self) {
        Self::between(known.index, known.last_received(), next)
    }

    fn between(base: u64, old: Option<&Arc<Zone>>, next: &Zone) -> (Vec<ChunkBytes>, Self) {
        let (removed, new) = removed_and_added(old, next);
        let length = (removed.packed().len() as u64).to_be_bytes();
        let bytes = [&length, removed.packed(), new.packed()].concat();
        let mut chunks: Vec<ChunkBytes> = bytes.chunks(CHUNK_BYTES_MAX).map(Into::into).collect();
        let rest = chunks.pop().unwrap_or_default();
        let names = chunks.iter().map(ChunkBytes::name).collect();
        (chunks, Self { zone: next.name.clone(), base, chunks: names, rest })
    }

    /// Applies the changes to the version that `base` selects, and checks the result. Returns the zone's current entry
    /// and the new version.
    pub(super) fn receive(
        &self,
        state: &State,
        base: fn(&SecondaryZone) -> Option<&Arc<Zone>>,
    ) -> Result<(SecondaryZone, Received), Reply> {
        let apex = &self.zone;
        let Some(known) =
            state.secondary_zones.get(apex).filter(|secondary| secondary.index == self.base)
        else {
            refuse!(Conflict, "the zone {apex} was changed during its transfer");
        };
        let Some((removed, added)) = self.difference(state) else {
            refuse!(NotStaged, "chunks of the transfer of {apex} are not staged");
        };
        let kept = base(known).map(|zone| zone.records.without(&removed)).unwrap_or_default();
        let Ok(records) = kept.with(&added) else {
            refuse!(Limit, "the zone {apex} is too large");
        };
        let zone = Zone::new(apex.clone(), records);
        state.check_transfer(&zone)?;
        Ok((known.clone(), Received { zone: Arc::new(zone), removed, added }))
    }

    /// Decodes the removed records and the added records.
    fn difference(&self, state: &State) -> Option<(Records, Records)> {
        let mut bytes = state.staged.joined(&self.chunks)?;
        bytes.extend(self.rest.as_slice());
        let (length, rest) = bytes.split_first_chunk()?;
        let (removed, new) = rest.split_at_checked(u64::from_be_bytes(*length).try_into().ok()?)?;
        Records::from_packed(removed.to_vec()).ok().zip(Records::from_packed(new.to_vec()).ok())
    }
}

impl State {
    /// Checks that a transferred zone can be accepted.
    ///
    /// # Errors
    /// Fails if the zone exceeds the size limits, cannot be served or is a broken catalog.
    pub fn check_transfer(&self, zone: &Zone) -> Result<(), Reply> {
        if self.secondary_zones.total_with(&zone.name, Some(zone)).exceeds_limits() {
            let mib = TRANSFER_BYTES_MAX >> 20;
            refuse!(
                Limit,
                "all secondary zones together have at most {RECORDS_MAX} records and {mib} MiB"
            );
        }
        if let Some(error) = zone.errors().0.first() {
            refuse!(Invalid, "the zone of the primary cannot be served: {error}");
        }
        if self.is_catalog(&zone.name)
            && let Err(reason) = catalog::members(zone)
        {
            refuse!(Invalid, reason);
        }
        Ok(())
    }

    /// Returns the state in which `zone` is the served version of its secondary zone. Does not check `zone`.
    pub fn with_transferred(&self, zone: &Arc<Zone>) -> Self {
        let mut next = self.clone();
        if let Some(known) = self.secondary_zones.get(&zone.name) {
            next.serve_transfer(known.clone(), Received::new(known, Arc::clone(zone)));
        }
        next
    }

    /// Serves a version of a zone and drops the held version. The other fields of the zone's entry come from `entry`.
    pub(super) fn serve_transfer(&mut self, entry: SecondaryZone, received: Received) {
        let Received { zone, removed, added } = received;
        let (apex, theirs) = (zone.name.clone(), zone.serial());
        let serial = match self.serials.get(&apex) {
            Some(own) if removed.is_empty() && added.is_empty() => *own,
            Some(own) => next_serial(*own, theirs),
            None => theirs,
        };
        // A changed delegation in a configured zone can change which zones a catalog may add.
        let changes_delegation = entry.member_of.is_none()
            && removed.iter().chain(added.iter()).any(|record| record.rtype == rtype::NS);
        let dnames = match self.has(OldFeature::Dnames) {
            true => Dnames::new(&zone, &self.config),
            false => Dnames::default(),
        };
        let next = SecondaryZone {
            zone: Some(zone),
            dnames,
            held: None,
            expired: None,
            index: self.index,
            ..entry
        };
        Arc::make_mut(&mut self.secondary_zones).insert(apex.clone(), next);
        Arc::make_mut(&mut self.serials).insert(apex.clone(), serial);
        self.note_cached(&apex, removed.iter().map(|record| record.ttl).max().unwrap_or(0));
        if self.is_catalog(&apex) {
            self.reconcile_secondary_zones(&Arc::clone(&self.config));
        } else if changes_delegation {
            self.reconcile_delegations(&apex);
        }
    }
}

impl Change for PutTransfer {
    fn summary(&self, _: Generation) -> String {
        format!("transfer of zone {}", self.zone)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (known, received) = self.receive(state, |known| known.zone.as_ref())?;
        let entry = SecondaryZone {
            needs_full_transfer: false,
            refuses_older_serial: false,
            transferred_ms: state.time_ms,
            confirmed_ms: state.time_ms,
            failure: None,
            ..known.clone()
        };
        state.serve_transfer(entry, received);
        state.audit_end_of_hold(&self.zone, &known);
        Ok(None)
    }
}
