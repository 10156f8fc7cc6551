//! Applies the changes of a zone transfer.

use super::zone_map::Size;
use super::{SecondaryZone, catalog};
use crate::command::change::{Change, Sender};
use crate::config::serials::next_serial;
use crate::{ChunkBytes, ChunkName, Generation, Reply, State};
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

impl PutTransfer {
    /// Computes the changes from `known` to `next`. Returns the chunks to stage and the command.
    pub fn with_chunks(known: &SecondaryZone, next: &Zone) -> (Vec<ChunkBytes>, Self) {
        let none = Records::default();
        let old = known.zone.as_ref().map_or(&none, |zone| &zone.records);
        let (removed, new) = (old.without(&next.records), next.records.without(old));
        let length = (removed.packed().len() as u64).to_be_bytes();
        let bytes = [&length, removed.packed(), new.packed()].concat();
        let mut chunks: Vec<ChunkBytes> = bytes.chunks(CHUNK_BYTES_MAX).map(Into::into).collect();
        let rest = chunks.pop().unwrap_or_default();
        let names = chunks.iter().map(ChunkBytes::name).collect();
        (chunks, Self { zone: next.name.clone(), base: known.index, chunks: names, rest })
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
        let Size { records, bytes } = self.secondary_zones.total_with(&zone.name, Some(zone));
        if records > RECORDS_MAX || bytes > TRANSFER_BYTES_MAX {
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
}

impl Change for PutTransfer {
    fn summary(&self, _: Generation) -> String {
        format!("transfer of zone {}", self.zone)
    }

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        Default::default()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let apex = &self.zone;
        let Some(known) =
            state.secondary_zones.get(apex).filter(|secondary| secondary.index == self.base)
        else {
            refuse!(Conflict, "the zone {apex} was changed during its transfer");
        };
        let Some((removed, new)) = self.difference(state) else {
            refuse!(NotStaged, "chunks of the transfer of {apex} are not staged");
        };
        let kept =
            known.zone.as_ref().map(|zone| zone.records.without(&removed)).unwrap_or_default();
        let Ok(records) = kept.with(&new) else {
            refuse!(Limit, "the zone {apex} is too large");
        };
        let zone = Zone { name: apex.clone(), records };
        state.check_transfer(&zone)?;
        let theirs = zone.soa().map_or(0, |soa| soa.serial);
        let serial = match state.serials.get(apex) {
            Some(own) if removed.is_empty() && new.is_empty() => *own,
            Some(own) => next_serial(*own, theirs),
            None => theirs,
        };
        // A changed delegation in a configured zone can change which zones a catalog may add.
        let changes_delegation = known.member_of.is_none()
            && removed.iter().chain(new.iter()).any(|record| record.rtype == rtype::NS);
        let next = SecondaryZone {
            zone: Some(Arc::new(zone)),
            needs_full_transfer: false,
            index: state.index,
            transferred_ms: state.time_ms,
            confirmed_ms: state.time_ms,
            failure: None,
            member_of: known.member_of.clone(),
        };
        Arc::make_mut(&mut state.secondary_zones).insert(apex.clone(), next);
        Arc::make_mut(&mut state.serials).insert(apex.clone(), serial);
        state.note_cached(apex, removed.iter().map(|record| record.ttl).max().unwrap_or(0));
        if state.is_catalog(apex) {
            state.reconcile_secondary_zones(&Arc::clone(&state.config));
        } else if changes_delegation {
            state.reconcile_delegations(apex);
        }
        Ok(None)
    }
}
