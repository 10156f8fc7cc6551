//! Tracks the revision that a node serves, as reported by the node's own API.

use crate::board::Board;
use crate::revision::served_after;
use crate::stage::Stage;
use std::time::Duration;

/// Pause before retrying when a node is down or has not answered.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) fn run(stage: &Stage, board: &Board, node: usize) {
    while !board.is_over() {
        let epoch = board.epoch(node);
        if epoch.is_multiple_of(2) {
            std::thread::park_timeout(RETRY_INTERVAL);
            continue;
        }
        match served_after(&stage.apis[node], board.served(node, epoch)) {
            Ok(revision) => board.note_served(node, epoch, revision),
            Err(_) => std::thread::park_timeout(RETRY_INTERVAL),
        }
    }
}
