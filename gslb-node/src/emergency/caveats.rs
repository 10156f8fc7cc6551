//! Notes about servers that do not follow a change during an outage, and about changes that may still take effect.

use crate::context::Context;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::Finding;
use gslb_api::{EmergencyLine, WarningCode};
use gslb_state::State;

/// Returns the note for an emergency change that is on no disk.
pub(crate) fn not_stored() -> Finding {
    let advice =
        "The nodes serve it from memory, and a restart loses it unless another node still runs";
    Finding::reply("no node could write this change to its disk").advice(advice)
}

/// Returns the notes for the reply to an emergency change, and for its preview.
pub(crate) fn notes(context: &Context) -> Vec<Finding> {
    let findings = [unconfirmed(context), secondaries(&context.cluster.state())];
    findings.into_iter().flatten().collect()
}

/// Returns the same notes as warnings of `status`, while they apply.
pub(super) fn warnings(context: &Context, lines: &[EmergencyLine]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if has_lost_quorum(&context.cluster.status()) {
        warnings.extend(unconfirmed(context));
    }
    if lines.iter().any(EmergencyLine::is_active) {
        warnings.extend(secondaries(&context.cluster.state()));
    }
    warnings
}

/// Names the members that lack a change which had `--emergency`, but was committed by a quorum.
pub(crate) fn unreachable_members(context: &Context) -> Option<Finding> {
    let state = context.cluster.state();
    let silent = state
        .nodes
        .iter()
        .filter(|(id, _)| !state.is_witness(**id) && context.heartbeats.is_silent(**id));
    let names: Vec<&str> = silent.map(|(_, record)| record.name.as_str()).collect();
    if names.is_empty() {
        return None;
    }

    let problem = format!("unreachable, may give other answers: {}", names.join(", "));
    let advice = "To change a node that runs but is cut off, repeat the command with a context file that lists only \
                  that node";
    Some(Finding::reply(problem).advice(advice))
}

fn unconfirmed(context: &Context) -> Option<Finding> {
    let changes = context.cluster.unconfirmed_changes();
    let listed: Vec<String> = changes
        .iter()
        .map(|change| format!("{} (by {})", change.proposal.summary(), change.actor))
        .collect();
    if listed.is_empty() {
        return None;
    }

    let problem = format!(
        "this node does not serve these unconfirmed changes, but they can take effect in a takeover or when the \
         quorum returns: {}",
        listed.join(", ")
    );
    let advice = "A later emergency change to the same target, such as a clear, takes precedence";
    Some(Finding::warning(WarningCode::Emergency, "unconfirmed", problem).advice(advice))
}

/// Names the secondary servers that keep their answers. A transfer needs a new serial, and without a quorum two nodes
/// could give one serial to different versions of a zone.
fn secondaries(state: &State) -> Option<Finding> {
    let steered = state.secondaries.iter().filter(|(_, secondary)| secondary.steered.is_some());
    let names: Vec<&str> = steered.map(|(name, _)| name.as_str()).collect();
    if names.is_empty() {
        return None;
    }

    let problem = format!(
        "secondary servers keep their old answers until emergency changes are committed: {}",
        names.join(", ")
    );
    let warning = Finding::warning(WarningCode::Emergency, "secondaries", problem);
    Some(warning.command("If the quorum will not return soon", "gslbctl cluster take-over --plan"))
}
