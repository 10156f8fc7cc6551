//! The place data that this node has loaded.

use geo::PlaceTable;
use gslb_state::State;
use gslb_state::feed::PlaceFile;
use std::path::PathBuf;
use std::sync::Arc;

/// That of its own files, and what is rolled out to all nodes: active, or to come next.
#[derive(Clone, Debug)]
pub(crate) struct PlaceTables {
    pub(crate) own: Arc<PlaceTable>,
    rolled_out: Vec<RolledOut>,
    /// Loaded by the trial of a rollout, and not in use yet.
    pub(crate) tried: Option<RolledOut>,
    /// Whether rolled-out files could not be fetched or loaded at some time since the start.
    pub(crate) has_load_failed: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct RolledOut {
    pub(crate) files: Vec<PlaceFile>,
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) table: Arc<PlaceTable>,
}

impl PlaceTables {
    pub(crate) fn new(own: PlaceTable) -> Self {
        Self { own: Arc::new(own), rolled_out: Vec::new(), tried: None, has_load_failed: false }
    }

    /// What a state is answered by. As long as its data is not loaded, that is what was used before.
    pub(crate) fn of(&self, state: &State) -> &Arc<PlaceTable> {
        let files = &state.places.active.files;
        match self.rolled_out(files).or(self.rolled_out.first()) {
            Some(of) if !files.is_empty() => &of.table,
            _ => &self.own,
        }
    }

    pub(crate) fn rolled_out(&self, files: &[PlaceFile]) -> Option<&RolledOut> {
        self.rolled_out.iter().find(|of| of.files == files)
    }

    /// Whether these files are loaded; none: the node's own.
    pub(crate) fn has(&self, files: &[PlaceFile]) -> bool {
        files.is_empty() || self.rolled_out(files).is_some()
    }

    pub(crate) fn add(&mut self, loaded: RolledOut) {
        self.tried.take_if(|tried| tried.files == loaded.files);
        self.rolled_out.push(loaded);
    }

    /// Forgets what is neither active nor to come next; tells whether there was such data.
    pub(crate) fn keep(&mut self, is_needed: impl Fn(&[PlaceFile]) -> bool) -> bool {
        let before = self.rolled_out.len();
        self.rolled_out.retain(|of| is_needed(&of.files));
        self.rolled_out.len() < before
    }
}
