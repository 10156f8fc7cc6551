//! Aborts the drills that push a region over its capacity.

use crate::capacity::Capacity;
use crate::capacity::loads::overload;
use crate::capacity::projection::with_region_out;
use gslb_data_path::demand::Cells;
use gslb_state::drill::{AbortDrill, Drill, Phase};
use gslb_state::{Command, State};
use std::sync::Arc;

/// Proposes to abort each abortable drill that overloads a region at its full effect. Returns whether there was such a
/// drill, even if the proposal has failed.
pub(super) async fn abort_overloading_drills(
    capacity: &Capacity,
    cells: &Cells,
    state: &State,
) -> bool {
    let mut found = false;
    for drill in state.drills.running.values() {
        if !is_abortable(drill) {
            continue;
        }
        let Some(reason) = overload_by(drill, cells, state) else { continue };

        let taken = u32::try_from(drill.taken.len()).unwrap_or(u32::MAX);
        let command = Command::AbortDrill(AbortDrill { id: drill.id, taken, reason });
        capacity.context.propose_automatic(command).await;
        found = true;
    }
    found
}

/// Returns whether a drill keeps traffic away from its region, and does not overrule the safety checks.
fn is_abortable(drill: &Drill) -> bool {
    !drill.overrules && matches!(drill.phase(), Phase::RampingDown | Phase::Holding)
}

/// Describes the regions that a drill overloads once its region is out. Returns `None` if there are none.
fn overload_by(drill: &Drill, cells: &Cells, state: &State) -> Option<String> {
    let mut without_drill = state.without_slow_starts();
    Arc::make_mut(&mut without_drill.drills).running.remove(&drill.id);
    let with_drill = with_region_out(&without_drill, drill.clone());
    overload((cells, &without_drill), (cells, &with_drill))
}
