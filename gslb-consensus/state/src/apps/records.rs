//! Hands static names of the main file to apps, and back.
//!
//! An adoption removes the records from their zones, and keeps them in [`super::Apps::adopted_records`]. An undo then
//! restores the records, and an apply of the main file ignores identical copies of them.

use crate::command::PutConfig;
use crate::{ApplyDetails, OldFeature, State};
use gslb_model::apps::{Merged, records};
use gslb_model::zone::Records;
use gslb_model::{Config, Faults, RecordRef};

impl State {
    /// Merges one owner's objects. With `--adopt`, the main file first takes back the names whose records it still has.
    pub(super) fn merge_objects(
        &self,
        declared: &Config,
        details: &ApplyDetails,
    ) -> Result<Merged, Faults> {
        let (app, owners) = (details.app.as_ref(), &*self.apps.owners);
        let is_declared = |record: &RecordRef<'_>| {
            let name = record.owner_name();
            declared.zone_of(&name).is_some_and(|it| it.records_of(&name).any(|it| it == *record))
        };
        let copies = records::pack(self.apps.adopted_records.iter().filter(is_declared));
        if copies.is_empty() || !details.adopts {
            let mut merged = owners.merge(&self.config, app, declared, details.adopts)?;
            records::remove(&mut merged.config, &copies);
            return Ok(merged);
        }
        let (mut config, mut owners) = (Config::clone(&self.config), owners.clone());
        let mut previous = Vec::new();
        for name in copies.iter().map(|record| record.owner_name()) {
            config.names.remove(&name);
            previous.extend(owners.names.remove(&name).map(Some));
        }
        let mut merged = owners.merge(&config, app, declared, true)?;
        merged.adopted_from.extend(previous);
        Ok(merged)
    }

    /// Removes the static records that an app adopts from their zones, and restores those that an app's revert
    /// releases. Returns all adopted records after the change.
    pub(super) fn move_records(
        &self,
        merged: &mut Merged,
        put: &PutConfig,
        details: &ApplyDetails,
    ) -> Records {
        let is_kept = |record: &RecordRef<'_>| {
            merged.owners.names.contains_key(&record.owner_name())
                && records::is_replaced(&merged.config, *record)
        };
        let (kept, released): (Vec<_>, Vec<_>) =
            self.apps.adopted_records.iter().partition(is_kept);
        let (mut taken, may_move) =
            (Records::default(), details.app.is_some() && self.has(OldFeature::AdoptedRecords));
        if may_move && details.adopts {
            taken = records::conflicting(&merged.config, put.config.names.keys());
            records::remove(&mut merged.config, &taken);
            merged.adopted_from.extend((!taken.is_empty()).then_some(None));
        }
        if may_move && put.past.is_some() && !released.is_empty() {
            records::add(&mut merged.config, &records::pack(released.into_iter()));
            merged.adopted_from.insert(None);
        }
        records::pack(kept.into_iter().chain(taken.iter()))
    }
}
