//! The demand that is assumed while there are no queries: every country counts equally.

use geo::Continent;
use gslb_data_path::demand::Cells;
use gslb_state::{Revision, State};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Demand that is uniform across all names and countries, cached until the configuration changes. The key also
/// has the format generation and the broken paths, on which the classes of the clients depend.
#[derive(Default)]
pub(crate) struct UniformDemand(Mutex<Option<(Key, Arc<Cells>)>>);

type Key = (Revision, BTreeSet<Continent>);

impl UniformDemand {
    pub(crate) fn cells(&self, state: &State) -> Arc<Cells> {
        let key = (state.config_revision(), state.continents_with_detours());
        let mut cached = self.0.lock();
        cached.take_if(|(cached_key, _)| *cached_key != key);
        let (_, cells) = cached.get_or_insert_with(|| (key, Arc::new(Cells::uniform(state))));
        Arc::clone(cells)
    }
}
