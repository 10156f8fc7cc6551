//! Finds the verdicts that may differ from this node's committed votes, without reading all others.

use super::board::{Board, OwnVerdict};
use gslb_model::{EndpointId, differing};
use gslb_state::{State, Subject};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) struct Unreported {
    node: u64,
    board: Arc<Board>,
    reader: usize,
    /// The state of the last read.
    known: Option<Arc<State>>,
}

impl Unreported {
    pub(crate) fn new(node: u64, board: &Arc<Board>) -> Self {
        Self { node, board: Arc::clone(board), reader: board.add_reader(), known: None }
    }

    /// Returns the verdicts on the endpoints in `open`, and on those whose verdicts, votes or committed health have
    /// changed since the last call.
    pub(crate) fn read(
        &mut self,
        state: &Arc<State>,
        mut open: BTreeSet<EndpointId>,
    ) -> Vec<(Subject, OwnVerdict)> {
        let standing = |state: &State| {
            let start =
                state.health.probing_nodes.get(&self.node).map(|it| (it.incarnation, it.live));
            let is_member = state.nodes.contains_key(&self.node);
            (start, is_member, state.generation, Arc::as_ptr(&state.config))
        };
        let known =
            self.known.replace(Arc::clone(state)).filter(|old| standing(old) == standing(state));
        if let Some(old) = known.as_ref().filter(|old| !Arc::ptr_eq(old, state)) {
            open.extend(old.health.votes.differing(&state.health.votes).map(|it| it.key.clone()));
            open.extend(old.health.agreed.differing(&state.health.agreed).map(|it| it.key.clone()));
            open.extend(differing(&old.address_health, &state.address_health).into_iter().cloned());
        }
        self.board.read(self.reader, known.map(|_| open))
    }
}
