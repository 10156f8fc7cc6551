//! The demand that is assumed while there are no queries: every country counts equally.

use crate::context::consistency::config_revision;
use gslb_data_path::demand::Cells;
use gslb_state::{Revision, State};
use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};

/// Demand that is uniform across all names and countries, cached until the configuration changes.
#[derive(Default)]
pub(crate) struct Alike(Mutex<Option<(Revision, Arc<Cells>)>>);

impl Alike {
    pub(crate) fn of(&self, state: &State) -> Arc<Cells> {
        let at = config_revision(state);
        let mut kept = self.0.lock().ignore_poison();
        kept.take_if(|(of, _)| *of != at);
        let (_, cells) = kept.get_or_insert_with(|| (at, Arc::new(Cells::alike(state))));
        Arc::clone(cells)
    }
}
