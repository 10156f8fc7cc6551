//! The leader's task that undoes the moves that spread a problem. [`MoveWatch`] has the rules.

use crate::context::Context;
use gslb_data_path::outlook::MoveWatch;
use gslb_state::Command;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn watch(context: &Context) {
    let mut watch = MoveWatch::default();
    loop {
        let state = context.cluster.state();
        let now_ms = context.cluster.time_ms();
        // The blocking task owns the watch, and returns it with its decision.
        let decided = spawn_blocking(move || (watch.decide(&state, now_ms), watch)).await;
        let (moves, returned_watch) = decided.unwrap_or_default();
        watch = returned_watch;

        if let Some(moves) = moves {
            let count = moves.pools.len();
            let first = moves.pools.first_key_value();
            tracing::warn!(count, ?first, "the pools that tolerate slow endpoints change");
            context.propose_automatic(Command::UndoMoves(moves)).await;
        }
        sleep(POLL_INTERVAL).await;
    }
}
