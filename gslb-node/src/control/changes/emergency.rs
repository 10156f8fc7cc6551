//! Makes and previews a change that has the field `emergency`, if the node has no quorum.

use super::address_overrides::covered_endpoints;
use super::already_removed::{AlreadyRemoved, already_cleared};
use super::effect::Summary;
use super::{Changes, make, plan};
use crate::context::{Operator, Principal, Result};
use crate::emergency::caveats;
use crate::emergency::submit::{api_error, delivery};
use gslb_api::{Applied, ErrorCode, PlanReply, StayingNames};
use gslb_consensus::raft::{EmergencyRequest, Origin};
use gslb_state::{Proposal, State};

const PREVIEW_NOTE: &str =
    "there is no quorum: the reachable nodes would serve this as an emergency change";

const NOTHING_TO_CLEAR_NOTE: &str = "there is no quorum: unreachable nodes may have an override that this node has not \
                                     seen, and this command does not clear it";

const CANCELS_NOTE: &str = "there is no quorum: this would cancel an unconfirmed change, and the answers would stay the same";

/// Stores a change, and passes it to the reachable nodes. Returns its effect and the nodes that serve it.
pub(super) async fn make(
    changes: &Changes,
    Operator { principal, origin }: Operator,
    proposal: Proposal,
) -> Result<Applied> {
    let cluster = &changes.context.cluster;
    let state = cluster.effective_state();
    state.authorize(&principal.name, &principal.grant, &proposal)?;
    if let Some(cleared) = nothing_to_clear(&state, &proposal)
        && already_cleared(&cluster.state_with_unconfirmed(), &proposal).is_some()
    {
        return Ok(cleared.into_applied());
    }
    changes.capacity.refuse_overload(&proposal).await?;
    let submitted = cluster.submit_emergency(request(changes, proposal.clone(), origin)).await;
    let receipt = submitted.map_err(api_error)?;
    let before = receipt.plan.before;
    let applied = Applied {
        endpoints: covered_endpoints(&before, &proposal.command),
        emergency: Some(delivery(receipt.plan.change.id, receipt.nodes)),
        ..Applied::new(before.revision(), proposal.summary())
    };
    let mut notes = make::notes(&before, &proposal.command);
    let Summary { effect, stays, .. } = changes.summary_on(before, proposal).await;
    notes.extend(StayingNames::describe(&stays));
    notes.extend(caveats::notes(&changes.context));
    Ok(Applied { effect, notes, stays, ..applied })
}

/// Previews a change with the checks of an emergency change, which include this node's own probe results.
pub(super) async fn preview(
    changes: &Changes,
    principal: &Principal,
    proposal: Proposal,
) -> Result<PlanReply> {
    let cluster = &changes.context.cluster;
    let cleared = nothing_to_clear(&cluster.effective_state(), &proposal);
    if let Some(mut plan) = cleared.map(AlreadyRemoved::into_plan) {
        if already_cleared(&cluster.state_with_unconfirmed(), &proposal).is_none() {
            (plan.change, plan.notes) = (proposal.summary(), vec![CANCELS_NOTE.to_owned()]);
        }
        plan.notes.extend(caveats::notes(&changes.context));
        return Ok(plan);
    }
    let origin = Origin { caller: principal.caller.clone(), ..Origin::new(&principal.name) };
    match cluster.plan_emergency(&request(changes, proposal.clone(), origin)).map_err(api_error) {
        // Every role may preview a change.
        Err(error) if error.body.code != ErrorCode::Forbidden => return Err(error),
        _ => {}
    }
    let mut plan = plan::forecast_with(changes, proposal, None).await?;
    plan.notes.push(PREVIEW_NOTE.to_owned());
    plan.notes.extend(caveats::notes(&changes.context));
    Ok(plan)
}

fn nothing_to_clear(state: &State, proposal: &Proposal) -> Option<AlreadyRemoved> {
    let mut cleared = already_cleared(state, proposal)?;
    cleared.notes.push(NOTHING_TO_CLEAR_NOTE.to_owned());
    Some(cleared)
}

fn request(changes: &Changes, proposal: Proposal, origin: Origin) -> EmergencyRequest {
    EmergencyRequest { proposal, origin, own_verdicts: changes.probes.board.verdicts() }
}
