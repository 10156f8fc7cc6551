//! Checks a new configuration, commits it, and describes the result.

use super::reply::{Description, base_reply, consequences, diff_reply};
use super::{Candidate, probes, rollback};
use crate::context::{Operator, Result};
use crate::control::changes::make::propose;
use crate::control::changes::summaries::OMITTED;
use crate::control::changes::{Changes, Turn};
use crate::control::config::{guard, host_names};
use axum::Json;
use gslb_api::{ConfigApplied, ConfigParams, RollbackLine};

/// Runs the checks that precede a commit, and then commits the configuration. A check can refuse the change, add notes,
/// and fill in `candidate.proposal.details`.
pub(super) async fn check_and_commit(
    changes: &Changes,
    operator: Operator,
    mut candidate: Candidate,
    params: &ConfigParams,
    turn: Option<Turn>,
) -> Result<Json<ConfigApplied>> {
    let principal = &operator.principal;
    candidate.before.authorize(&principal.name, &principal.grant, &candidate.proposal)?;
    rollback::check(&candidate, &operator)?;

    let mut losses = guard::check(changes, &mut candidate, params).await?;

    // Checks that wait for the network run after the turn has ended, so that they delay no other request.
    drop(turn);

    let lookups = host_names::resolve(changes, &mut candidate, params).await;
    if guard::has_new_addresses(&candidate) {
        losses = guard::check(changes, &mut candidate, params).await?;
    }
    let probes = probes::check(changes, principal, &mut candidate, lookups, params).await?;
    // Another apply may have been committed during the lookups and probes. This one replaces it, and must be checked
    // against it.
    let now = changes.context.cluster.state();
    if !candidate.is_revert() && now.config_index != candidate.before.config_index {
        let _turn = changes.turn(principal).await;
        candidate.before = now;
        losses = guard::check(changes, &mut candidate, params).await?;
    }
    candidate.notes.extend(losses);

    let earlier = RollbackLine::from_state(&candidate.before);
    let Json(mut reply) = commit(changes, operator, candidate, params).await?;
    reply.probes = probes;
    rollback::report(&changes.context, earlier, params, &mut reply).await;
    Ok(Json(reply))
}

/// Commits a configuration, and then builds the reply that describes it.
async fn commit(
    changes: &Changes,
    operator: Operator,
    Candidate { before, proposal, put, notes }: Candidate,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    let actor = operator.principal.name.clone();
    let committed = match propose(changes, proposal, operator).await {
        Err(error) if !error.is_safety_refusal() => return Err(error),
        committed => committed,
    };
    // Always compare the old and the new configuration, without a timeout. Without the comparison, the reply would have
    // an empty list of changes and would wrongly suggest that nothing changed.
    let compared = diff_reply(&before, &put, params, notes).await;
    let mut reply = match (committed, compared) {
        (Ok((revision, _)), Ok(reply)) => ConfigApplied { revision, ..reply },
        (Ok((revision, _)), Err(_)) => {
            let omitted = Description { notes: vec![OMITTED.into()], ..Description::default() };
            let reply = base_reply(&before, params, omitted);
            return Ok(Json(ConfigApplied { revision, ..reply }));
        }
        // Ignore the refusal by a safety rule if the configuration changes nothing.
        (Err(_), Ok(reply)) if reply.changes.is_empty() => reply,
        (Err(refusal), _) => return Err(refusal),
    };
    match changes
        .summaries
        .compute(consequences(&before, &put, &actor, params, &reply.changes))
        .await
    {
        Some(consequences) => consequences.add_to(&mut reply),
        None => reply.notes.push(OMITTED.to_owned()),
    }
    Ok(Json(reply))
}
