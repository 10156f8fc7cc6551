//! Acknowledges dropped emergency changes, which ends their warnings.

use super::{DroppedChange, EmergencyId};
use crate::command::OverrideAddresses;
use crate::command::change::{Change, Scope, Sender, describe_both, or_none};
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcknowledgeEmergency {
    /// The dropped change. `None` for all dropped changes.
    pub id: Option<EmergencyId>,
    pub reason: String,
}

impl Change for AcknowledgeEmergency {
    fn summary(&self, _: Generation) -> String {
        match self.id {
            Some(id) => format!("acknowledge the dropped emergency change {id}"),
            None => "acknowledge all dropped emergency changes".to_owned(),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let describe =
                |it: &DroppedChange| format!("{} ({})", it.change.id, it.change.summary());
            let selected: Vec<String> = self.selected(state).map(describe).collect();
            or_none((!selected.is_empty()).then(|| OverrideAddresses::list(&selected)))
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }
        if self.selected(state).next().is_none() {
            let id = self.id.map_or_else(String::new, |id| format!(" {id}"));
            refuse!(
                NotFound,
                "there is no dropped emergency change{id}: see gslbctl emergency list"
            );
        }
        Arc::make_mut(&mut state.emergencies).dropped.retain(|dropped| !self.selects(dropped));
        Ok(None)
    }
}

impl AcknowledgeEmergency {
    /// Returns the regions of the selected changes, so that an operator of those regions can acknowledge them.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        let mut regions = Vec::new();
        for dropped in self.selected(state) {
            match dropped.change.proposal().command.scope(state) {
                Scope::Traffic(region, _) | Scope::Within(region, _) => regions.push(region),
                Scope::Pools(pools) if !pools.is_empty() => {
                    regions.extend(pools.into_iter().map(|(_, region)| region))
                }
                Scope::Regions(several) if !several.is_empty() => regions.extend(several),
                _ => return Scope::Cluster,
            }
        }
        Scope::Regions(regions)
    }

    fn selects(&self, dropped: &DroppedChange) -> bool {
        self.id.is_none_or(|id| id == dropped.change.id)
    }

    fn selected<'s>(&'s self, state: &'s State) -> impl Iterator<Item = &'s DroppedChange> {
        state.emergencies.dropped.iter().map(AsRef::as_ref).filter(|dropped| self.selects(dropped))
    }
}
