//! The leader adds the result of a step to a drill's report.

use super::record::Note;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteDrill {
    pub id: u64,
    /// Index of the step, starting at 0.
    pub step: u32,
    /// For each node ID, the delay in ms until that node's DNS answers reflected the step.
    pub served_ms: BTreeMap<u64, u32>,
    /// The forecast of each region's share of all answers, per mille.
    pub shares: BTreeMap<RegionId, u16>,
}

impl Change for NoteDrill {
    fn summary(&self, _: Generation) -> String {
        format!("drill {}: what became of a step", self.id)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let position = self.step as usize;
        let step = state.drills.find(self.id).and_then(|drill| drill.taken.get(position));
        if step.is_none_or(|step| step.note.is_some()) {
            refuse!(Conflict, "drill {} has no step {} without a note", self.id, self.step);
        }

        let note = Note { served_ms: self.served_ms.clone(), shares: self.shares.clone() };
        state.amend_report(self.id, |drill| {
            if let Some(step) = drill.taken.get_mut(position) {
                step.note = Some(note);
            }
        });
        Ok(None)
    }
}
