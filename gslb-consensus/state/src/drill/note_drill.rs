//! The leader adds the result of a step to a drill's report.

use super::record::Note;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteDrill {
    pub id: u64,
    /// Index of the step, starting at 0.
    pub step: u32,
    /// For each node ID, the delay in ms until that node's DNS answers reflected the step.
    pub served_ms: BTreeMap<u64, u32>,
    /// Each region's share of the answers in the drilled pools, per mille.
    pub shares: BTreeMap<RegionId, u16>,
}

impl Change for NoteDrill {
    fn summary(&self, _: Generation) -> String {
        format!("drill {}: what became of a step", self.id)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let drills = Arc::make_mut(&mut state.drills);
        let ended = drills.ended.iter_mut().find(|drill| drill.id == self.id).map(Arc::make_mut);
        let drill = drills.running.get_mut(&self.id).or(ended);
        let noted = drill.and_then(|drill| {
            let step = drill.taken.get_mut(self.step as usize)?;
            let (served_ms, shares) = (self.served_ms.clone(), self.shares.clone());
            step.note.is_none().then(|| step.note = Some(Note { served_ms, shares }))?;
            Some(drill)
        });
        let Some(drill) = noted else {
            refuse!(Conflict, "drill {} has no step {} without a note", self.id, self.step)
        };
        if drill.ended.is_some() {
            drill.record = state.audit.count + 1;
            let report = drill.clone();
            state.audit_report(&report, false);
        }
        Ok(None)
    }
}
