//! Switches all nodes to the GeoIP database that they have loaded.

use crate::command::change::{Change, Sender};
use crate::{Generation, OldFeature, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsePlaces {
    /// Log index at which the rollout was requested.
    pub index: u64,
}

impl Change for UsePlaces {
    fn summary(&self, generation: Generation) -> String {
        let is_new = generation.has(OldFeature::GeoIpWording);
        if is_new { "activate the new GeoIP data" } else { "answer by the new place data" }
            .to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let at_ms = state.time_ms;
        let places = Arc::make_mut(&mut state.places);
        let Some(next) = places.next.take_if(|next| next.index == self.index) else {
            refuse!(NotFound, "this place data is no longer being rolled out");
        };
        let is_rollback = places.before.as_ref() == Some(&next.files);
        let files = std::mem::take(&mut places.active.files);
        places.before = (!is_rollback).then_some(files);
        places.active = crate::geoip::Rollout { at_ms, ..next };
        Ok(None)
    }
}
