//! The demand that is assumed while there are no queries: every country counts equally.

use crate::context::consistency::config_revision;
use gslb_data_path::demand::Cells;
use gslb_state::{Revision, State};
use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};

/// Demand that is uniform across all names and countries, cached until the configuration changes.
#[derive(Default)]
pub(crate) struct UniformDemand(Mutex<Option<(Revision, Arc<Cells>)>>);

impl UniformDemand {
    pub(crate) fn cells(&self, state: &State) -> Arc<Cells> {
        let revision = config_revision(state);
        let mut cached = self.0.lock().ignore_poison();
        cached.take_if(|(cached_revision, _)| *cached_revision != revision);
        let (_, cells) = cached.get_or_insert_with(|| (revision, Arc::new(Cells::uniform(state))));
        Arc::clone(cells)
    }
}
