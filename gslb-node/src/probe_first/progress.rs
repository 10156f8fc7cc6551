//! Tracks the rounds of probes that this node is running, so that their callers can show progress.

use super::ProbeFirst;
use crate::context::reads::WAITING_PREVIEWS_MAX;
use crate::context::{ApiError, Principal, Result};
use axum::{Extension, Json};
use gslb_api::{ErrorCode, ProbeProgress};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// Maximum number of changes and previews for which a node runs probes at the same time. Previews alone cannot
/// reach it, so they never cause the refusal of a change.
const ROUNDS_MAX: usize = WAITING_PREVIEWS_MAX + 12;

/// A round of probes. It is listed until it is dropped.
pub(super) struct Running {
    caller: String,
    progress: Mutex<ProbeProgress>,
}

impl Running {
    pub(super) fn note_node_done(&self) {
        self.progress.lock().nodes_done += 1;
    }
}

#[derive(Default)]
pub(super) struct Rounds(Mutex<Vec<Weak<Running>>>);

impl Rounds {
    /// Registers a round of `caller`. Fails with a 429 error if too many rounds are running.
    pub(super) fn start(&self, caller: String, progress: ProbeProgress) -> Result<Arc<Running>> {
        let mut rounds = self.0.lock();
        rounds.retain(|round| round.strong_count() > 0);
        if rounds.len() >= ROUNDS_MAX {
            let message = "this node is probing the endpoints of too many changes; nothing was changed: try again \
                           in a second";
            return Err(ApiError::too_many_requests(ErrorCode::Busy, message, 1.0));
        }
        let round = Arc::new(Running { caller, progress: Mutex::new(progress) });
        rounds.push(Arc::downgrade(&round));
        Ok(round)
    }

    fn of(&self, caller: &str) -> Vec<ProbeProgress> {
        let rounds = self.0.lock();
        let own = rounds.iter().filter_map(Weak::upgrade).filter(|round| round.caller == caller);
        own.map(|round| round.progress.lock().clone()).collect()
    }
}

/// Handles the operation `ListProbeRounds`.
pub(crate) async fn list(
    probe_first: Arc<ProbeFirst>,
    Extension(principal): Extension<Principal>,
) -> Json<Vec<ProbeProgress>> {
    Json(probe_first.rounds.of(&principal.key()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_are_bounded_and_private() {
        let rounds = Rounds::default();
        let start = || rounds.start("ann".to_owned(), ProbeProgress::default());
        let mut running: Vec<_> = (0..ROUNDS_MAX).map(|_| start().unwrap()).collect();
        assert_eq!(start().err().map(|error| error.body.code), Some(ErrorCode::Busy));
        running.truncate(1);
        running[0].note_node_done();
        assert_eq!(rounds.of("ann"), [ProbeProgress { nodes_done: 1, ..ProbeProgress::default() }]);
        assert_eq!(rounds.of("bob"), []);
        assert!(start().is_ok());
    }
}
