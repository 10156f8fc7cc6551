//! Notes about servers that do not follow a change during an outage, and about changes that may still take effect.

use crate::context::Context;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::Finding;
use gslb_api::EmergencyLine;
use gslb_state::State;

pub(crate) const NOT_STORED: &str = "no node could write this change to its disk. The nodes serve it from memory, \
                                     and a restart loses it unless another node still runs";

/// Returns the notes for the reply to an emergency change, and for its preview.
pub(crate) fn notes(context: &Context) -> Vec<String> {
    unconfirmed(context)
        .into_iter()
        .chain(secondaries(&context.cluster.state()).map(|it| it.text))
        .collect()
}

/// Returns the same notes as warnings of `status`, while they apply.
pub(crate) fn warnings(context: &Context, lines: &[EmergencyLine]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if has_lost_quorum(&context.cluster.status()) {
        warnings.extend(unconfirmed(context).map(Finding::from));
    }
    if lines.iter().any(EmergencyLine::is_active) {
        warnings.extend(secondaries(&context.cluster.state()));
    }
    warnings
}

/// Names the members that lack a change which had `--emergency`, but was committed by a quorum.
pub(crate) fn unreachable_members(context: &Context) -> Option<String> {
    let state = context.cluster.state();
    let silent = state
        .nodes
        .iter()
        .filter(|(id, _)| !state.is_witness(**id) && context.heartbeats.is_silent(**id));
    let names: Vec<&str> = silent.map(|(_, record)| record.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "unreachable, may give other answers: {}. To change a node that runs but is cut off, repeat the \
             command with a context file that lists only that node",
            names.join(", ")
        )
    })
}

fn unconfirmed(context: &Context) -> Option<String> {
    let changes = context.cluster.unconfirmed_changes();
    let listed: Vec<String> = changes
        .iter()
        .map(|change| format!("{} (by {})", change.proposal.summary(), change.actor))
        .collect();
    (!listed.is_empty()).then(|| {
        format!(
            "this node does not serve these unconfirmed changes, but they can take effect in a takeover or when the \
             quorum returns: {}. A later emergency change to the same target, such as a clear, takes precedence",
            listed.join(", ")
        )
    })
}

/// Names the secondary servers that keep their answers. A transfer needs a new serial, and without a quorum two nodes
/// could give one serial to different versions of a zone.
fn secondaries(state: &State) -> Option<Finding> {
    let steered = state.secondaries.iter().filter(|(_, secondary)| secondary.steered.is_some());
    let names: Vec<&str> = steered.map(|(name, _)| name.as_str()).collect();
    (!names.is_empty()).then(|| {
        Finding::with_command(format!(
            "secondary servers keep their old answers until emergency changes are committed: {}. If the quorum will \
             not return soon:",
            names.join(", ")
        ), "cluster take-over --plan")
    })
}
