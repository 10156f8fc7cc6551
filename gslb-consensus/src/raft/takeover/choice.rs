//! Carries out an admin's choice between the sides of a conflict.
//!
//! A choice is a takeover by the chosen node, whose first state also records that the other sides are discarded. The
//! chosen side therefore needs no quorum, and no node of another side returns to a log that it has left.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::branch::Branch;
use super::coordinator::{Mode, Start, Survey};
use super::reports::{ChoicePlan, TakeoverError};
use super::routes::{CHOOSE, REVIEW};
use super::standing::Standing;
use crate::raft::changes::propose::Origin;
use crate::raft::core::Core;
use gslb_state::takeover::{Author, ChooseSide, DiscardedChanges, Handover, Side};
use gslb_state::{Command, Envelope, RefusalCode, Reply, State};

const REVIEW_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a choice that is forwarded to the chosen node.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize)]
pub(super) struct ChoiceRequest {
    pub(super) by: Author,
    pub(super) mode: Mode,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ReviewRequest {
    by: Author,
    /// The branch that the receiver is expected to be on.
    branch: Branch,
    chosen: Side,
    /// Whether the receiver must save and hand over its changes now, because it is removed and will not rejoin.
    must_save: bool,
}

/// The contribution of a side that is about to be discarded.
#[derive(Serialize, Deserialize)]
pub(super) struct Review {
    handover: Handover,
    discarded: DiscardedChanges,
}

impl Core {
    /// Chooses the side of the member with the name or ID `node`, which may be on either side.
    pub(super) async fn choose_side(
        &self,
        node: String,
        request: ChoiceRequest,
    ) -> Result<ChoicePlan, TakeoverError> {
        let state = self.view.state();
        let mut members: Vec<(u64, String)> =
            state.nodes.iter().map(|(id, record)| (*id, record.name.clone())).collect();
        members.extend(self.takeover_status().conflicts.into_iter().flat_map(|other| other.nodes));
        members.extend(self.sightings().into_iter().map(|seen| (seen.node, seen.standing.name)));
        let found = members.into_iter().find(|(id, name)| *name == node || id.to_string() == node);
        match found {
            None => Err(TakeoverError::UnknownNode { node }),
            Some((id, name)) if state.has_removed(id) => Err(TakeoverError::Removed { node: name }),
            Some((id, _)) if id == self.identity.node_id => self.choose_own_side(request).await,
            Some((id, _)) => self.request(id, CHOOSE, &request, FORWARD_TIMEOUT).await,
        }
    }

    pub(super) async fn choose_own_side(
        &self,
        ChoiceRequest { by, mode }: ChoiceRequest,
    ) -> Result<ChoicePlan, TakeoverError> {
        let survey = self.survey().await?;
        let before = self.newest_state().await?;
        let opponents = self.opponents(&survey)?;
        let reviews = opponents.iter().map(|other| self.request_review(other, &by, &before, mode));
        let reviews: Vec<Review> = try_join_all(reviews).await?;
        let discarded = reviews.iter().map(|review| review.discarded.clone()).collect();
        // The command advances cluster time, so it must not carry the time of an unchecked wall clock.
        let author = Author { at_ms: self.now_ms(), ..by.clone() };
        let amend = move |start: &mut Start| {
            reviews.iter().try_for_each(|review| discard(start, &review.handover, &author))
        };
        let start = self.start_branch(survey, &by, mode, Arc::new(amend)).await?;
        if mode == Mode::Execute {
            self.wait_for_survivors(&start).await;
        }
        let (stays, removed): (BTreeMap<u64, String>, BTreeMap<u64, String>) = start
            .survivors
            .into_iter()
            .map(|survivor| (survivor.id, survivor.name))
            .partition(|(id, _)| start.state.nodes.contains_key(id));
        let others = opponents.into_iter().flat_map(|(_, standing)| standing.side.members);
        let is_other = |id: &u64| !stays.contains_key(id) && !removed.contains_key(id);
        let gives_way: BTreeMap<_, _> = others.filter(|(id, _)| is_other(id)).collect();
        let (revision, active_sites) =
            (start.state.revision(), start.state.describe_active_sites());
        Ok(ChoicePlan { stays, gives_way, removed, discarded, revision, active_sites })
    }

    /// Returns the reachable node with the newest log from each branch that has a conflict with this node.
    fn opponents(&self, survey: &Survey) -> Result<Vec<(u64, Standing)>, TakeoverError> {
        let sightings = self.sightings().into_iter().filter(|seen| seen.conflict().is_some());
        let ids = sightings.map(|seen| seen.node).chain(survey.diverged.iter().copied());
        let mut reachable =
            Vec::from_iter(ids.filter_map(|id| Some((id, survey.standings.get(&id)?.clone()))));
        reachable.sort_by_key(|(_, standing)| standing.log.as_ref().map(|log| log.end));
        let newest: BTreeMap<Branch, (u64, Standing)> =
            reachable.into_iter().map(|other| (other.1.branch, other)).collect();
        if !newest.is_empty() {
            return Ok(newest.into_values().collect());
        }
        let conflict = self.takeover_status().conflicts.into_iter().next();
        let names: Vec<String> =
            conflict.ok_or(TakeoverError::NoConflict)?.nodes.into_values().collect();
        Err(TakeoverError::Unreachable {
            node: names.join(", "),
            reason: "a choice needs a node of the other side; if none will return, remove them"
                .to_owned(),
        })
    }

    async fn request_review(
        &self,
        (node, standing): &(u64, Standing),
        by: &Author,
        chosen: &State,
        mode: Mode,
    ) -> Result<Review, TakeoverError> {
        let request = ReviewRequest {
            by: by.clone(),
            branch: standing.branch,
            chosen: chosen.side(),
            must_save: mode == Mode::Execute && chosen.has_removed(*node),
        };
        self.request(*node, REVIEW, &request, REVIEW_TIMEOUT).await
    }

    /// Returns what the chosen side must merge from this node's side, and the changes that this side would lose.
    pub(super) async fn review(&self, request: ReviewRequest) -> Result<Review, TakeoverError> {
        let own = self.newest_state().await?;
        self.check_branch(request.branch)?;
        let Author { actor, caller, .. } = &request.by;
        if !own.is_admin(actor, caller.proof) {
            let message = format!(
                "{actor} is not an admin on the side of {}: a choice needs an admin of both sides",
                self.identity.name
            );
            return Err(TakeoverError::Refused { code: RefusalCode::Forbidden, message });
        }
        let mut handover = own.handover();
        if request.must_save {
            let saved = self.save_changes(&own, &request.chosen).await?;
            handover.add_discarded(DiscardedChanges { at_ms: request.by.at_ms, ..saved });
        }
        let discarded =
            own.discarded_changes(self.identity.node_id, &request.chosen, String::new());
        Ok(Review { handover, discarded })
    }
}

/// Applies the choice against one other side to the first state of the new branch.
fn discard(start: &mut Start, other: &Handover, by: &Author) -> Result<(), TakeoverError> {
    let command =
        Command::ChooseSide(ChooseSide { other: other.clone(), reason: by.reason.clone() });
    let origin = Origin { caller: by.caller.clone(), ..Origin::new(by.actor.clone()) };
    let envelope = Envelope { stamp_ms: by.at_ms, ..origin.envelope(command) };
    start.log_index += 1;
    match start.state.apply(start.log_index, &envelope) {
        Reply::Done { .. } => Ok(()),
        refused => Err(TakeoverError::from_refusal(refused)),
    }
}
