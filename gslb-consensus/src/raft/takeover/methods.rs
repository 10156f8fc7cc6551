//! The takeover methods of [`Cluster`].

use std::sync::Arc;

use super::choice::ChoiceRequest;
use super::coordinator::Mode;
use super::reports::{ChoicePlan, TakeoverError, TakeoverPlan, TakeoverStatus};
use crate::raft::changes::propose::Origin;
use crate::raft::cluster::Cluster;
use gslb_state::takeover::Author;

/// The reason in the state that a plan builds. That state is never stored.
const PLAN_REASON: &str = "plan";

impl Cluster {
    /// Returns the effect that [`Self::take_over`] would have now, or its refusal. Changes nothing.
    pub async fn plan_takeover(&self, origin: Origin) -> Result<TakeoverPlan, TakeoverError> {
        self.run_takeover(self.author(origin, PLAN_REASON.to_owned())?, Mode::Plan).await
    }

    /// Starts a new history from the newest log of the reachable members. Refused while a quorum is reachable.
    ///
    /// Returns once this node accepts changes and the other survivors have joined it, or have had ten seconds to do so.
    pub async fn take_over(
        &self,
        origin: Origin,
        reason: String,
    ) -> Result<TakeoverPlan, TakeoverError> {
        self.run_takeover(self.author(origin, reason)?, Mode::Execute).await
    }

    /// Returns the effect that [`Self::choose_side`] would have now, or its refusal. Changes nothing.
    pub async fn plan_choice(
        &self,
        node: String,
        origin: Origin,
    ) -> Result<ChoicePlan, TakeoverError> {
        let by = self.author(origin, PLAN_REASON.to_owned())?;
        self.run_choice(node, ChoiceRequest { by, mode: Mode::Plan }).await
    }

    /// Ends a conflict in favour of the side of the member with the name or ID `node`. The nodes of the other sides
    /// then save their changes and rejoin.
    pub async fn choose_side(
        &self,
        node: String,
        origin: Origin,
        reason: String,
    ) -> Result<ChoicePlan, TakeoverError> {
        let by = self.author(origin, reason)?;
        self.run_choice(node, ChoiceRequest { by, mode: Mode::Execute }).await
    }

    pub fn takeover_status(&self) -> TakeoverStatus {
        self.core.takeover_status()
    }

    fn author(&self, origin: Origin, reason: String) -> Result<Author, TakeoverError> {
        if self.is_observer() {
            return Err(TakeoverError::Observer);
        }
        // Use the wall clock, because cluster time lags on a node that has restarted without a quorum.
        let at_ms = self.core.time.clock.ms();
        Ok(Author { actor: origin.actor, caller: origin.caller, at_ms, reason })
    }

    async fn run_takeover(&self, by: Author, mode: Mode) -> Result<TakeoverPlan, TakeoverError> {
        let core = Arc::clone(&self.core);
        // Run on the cluster's runtime, so that the takeover is not cancelled if the caller drops this future.
        let task = self.core.runtime.spawn(async move { core.take_over(by, mode).await });
        task.await.map_err(TakeoverError::failed)?
    }

    async fn run_choice(
        &self,
        node: String,
        request: ChoiceRequest,
    ) -> Result<ChoicePlan, TakeoverError> {
        let core = Arc::clone(&self.core);
        let task = self.core.runtime.spawn(async move { core.choose_side(node, request).await });
        task.await.map_err(TakeoverError::failed)?
    }
}
