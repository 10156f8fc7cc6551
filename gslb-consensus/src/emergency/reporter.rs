//! Tracks which emergency changes are in a node's DNS answers.

use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::Delivery;
use gslb_state::emergency::{EmergencyId, EmergencyView, Outcome};

/// The handle through which the daemon reports what its DNS answers contain. Until the daemon reports a change, no
/// receipt lists the node as serving it.
#[derive(Clone, Debug, Default)]
pub struct ServingReporter(watch::Sender<Served>);

#[derive(Debug, Default)]
struct Served {
    view: Arc<EmergencyView>,
    is_closed: bool,
    answers_servfail: bool,
}

impl ServingReporter {
    /// Records that the answers of all names reflect `view`.
    pub fn set_served(&self, view: Arc<EmergencyView>) {
        self.0.send_modify(|served| served.view = view);
    }

    /// Records whether the DNS listeners are closed.
    pub fn set_closed(&self, is_closed: bool) {
        self.0.send_modify(|served| served.is_closed = is_closed);
    }

    /// Records whether the node answers only SERVFAIL, because its state is stale.
    pub fn set_servfail(&self, answers_servfail: bool) {
        self.0.send_if_modified(|served| {
            replace(&mut served.answers_servfail, answers_servfail) != answers_servfail
        });
    }

    /// Returns the effect of a change on the answers, or `None` if the change has not reached them yet.
    pub(crate) fn delivery(&self, id: EmergencyId) -> Option<Delivery> {
        self.0.borrow().delivery(id)
    }

    /// Waits until a change has reached the answers, for at most `within`.
    pub(crate) async fn wait_for(&self, id: EmergencyId, within: Duration) -> Delivery {
        let mut served = self.0.subscribe();
        let has_arrived = async { served.wait_for(|it| it.delivery(id).is_some()).await.is_ok() };
        let _ = timeout(within, has_arrived).await;
        self.delivery(id)
            .unwrap_or_else(|| Delivery::NotServing("it is still updating its answers".to_owned()))
    }
}

impl Served {
    fn delivery(&self, id: EmergencyId) -> Option<Delivery> {
        let reason = match self.view.pending(id) {
            _ if self.is_closed => "its DNS listeners are closed".to_owned(),
            _ if self.answers_servfail => "it answers SERVFAIL without a quorum".to_owned(),
            Some(pending) if pending.outcome == Outcome::Applied => return Some(Delivery::Serving),
            Some(pending) => pending.detail.clone(),
            None => match self.view.state.emergencies.outcome(id)? {
                Outcome::Applied => return Some(Delivery::Serving),
                outcome => format!("the leader has recorded the change as {outcome}"),
            },
        };
        Some(Delivery::NotServing(reason))
    }
}
