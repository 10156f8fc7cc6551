//! Applies the routing decisions: announces, drains and withdraws routes.

use super::announcer::Announcer;
use super::bgp::Level;
use super::decision::{RouteInputs, is_condition_committed};
use super::drain::{Drain, SAMPLE_INTERVAL};
use super::levels::{ByFamily, Levels};
use gslb_clock as clock;
use gslb_state::anycast::Route;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Minimum time that a node waits for the cluster to commit its changed condition, before it decides locally.
const MIN_COMMIT_WAIT: Duration = Duration::from_millis(500);

/// Keeps the node's routes in line with the committed state and the self-checks, until the node stops.
pub(super) async fn reconcile_routes(announcer: Announcer) {
    let (node, _, cluster) = announcer.node_info();
    let commit_wait = MIN_COMMIT_WAIT.max(4 * cluster.timers().longest_round_trip());
    let (mut own, mut states) = (announcer.watch_health(), cluster.watch());
    let mut promises = announcer.promises().subscribe();
    let mut traffic = Traffic::new(&announcer);
    let mut uncommitted_since: Option<Instant> = None;
    while !announcer.is_leaving() {
        let now = clock::now();
        let health = own.borrow_and_update().clone();
        let state = Arc::clone(&states.borrow_and_update());
        let committed = &state.anycast;
        let may_leave = {
            let promises = promises.borrow_and_update();
            ByFamily::from_fn(|family| promises.may_leave(family, now))
        };
        let is_committed = is_condition_committed(node, &health.condition(), committed);
        uncommitted_since = (!is_committed).then(|| uncommitted_since.unwrap_or(now));
        let waited = uncommitted_since.map(|since| now.duration_since(since));
        let has_waited = waited.is_some_and(|waited| waited >= commit_wait);
        let inputs = RouteInputs { node, own: &health, committed, has_waited, may_leave };
        let levels = if state.has_removed(node) {
            ByFamily { v4: Level::Withdrawn, v6: Level::Withdrawn }
        } else {
            traffic.levels(&announcer, &inputs)
        };
        announcer.set_levels(Levels { families: levels, absent: health.absent.clone() });
        traffic.sample_rate(&announcer);
        let left = waited.filter(|_| !has_waited).map(|waited| commit_wait.saturating_sub(waited));
        tokio::select! {
            () = sleep(left.unwrap_or(SAMPLE_INTERVAL).max(Duration::from_millis(10))) => {}
            changed = own.changed() => if changed.is_err() { return },
            changed = states.changed() => if changed.is_err() { return },
            changed = promises.changed() => if changed.is_err() { return },
        }
    }
}

/// The query rate at the anycast addresses, and the drain in progress, if any.
struct Traffic {
    drain: Option<Drain>,
    /// The last measured query rate, in queries per second.
    rate: f64,
    last: (Instant, u64),
}

impl Traffic {
    fn new(announcer: &Announcer) -> Self {
        Self { drain: None, rate: 0.0, last: (clock::now(), announcer.queries()) }
    }

    fn levels(&mut self, announcer: &Announcer, inputs: &RouteInputs<'_>) -> ByFamily<Level> {
        let routes = ByFamily::from_fn(|family| inputs.route(family));
        let is_drained = [routes.v4, routes.v6].contains(&Some(Route::Drained));
        let drained = self.drain_level(announcer, is_drained);
        let (before, has_lost_quorum) = (announcer.levels().families, announcer.has_lost_quorum());
        ByFamily::from_fn(|family| {
            let level = match *routes.get(family) {
                None => return *before.get(family),
                Some(Route::Drained) => drained,
                Some(route) if route.is_announced() => Level::Announced,
                Some(_) => Level::Withdrawn,
            };
            let is_needed =
                has_lost_quorum && level == Level::Withdrawn && inputs.is_needed(family);
            if is_needed { Level::Draining } else { level }
        })
    }

    fn drain_level(&mut self, announcer: &Announcer, is_drained: bool) -> Level {
        if !is_drained {
            self.drain = None;
            return Level::Withdrawn;
        }
        // A site that is already withdrawn has no clients to drain.
        if self.drain.is_none() && announcer.levels().best() == Level::Withdrawn {
            return Level::Withdrawn;
        }
        let (now, queries) = (clock::now(), announcer.queries());
        let begin = || announcer.drain(self.rate);
        let is_over = self.drain.get_or_insert_with(begin).is_over(now, queries);
        if is_over { Level::Withdrawn } else { Level::Draining }
    }

    fn sample_rate(&mut self, announcer: &Announcer) {
        let (now, queries) = (clock::now(), announcer.queries());
        let elapsed = now.duration_since(self.last.0);
        if elapsed >= SAMPLE_INTERVAL && self.drain.is_none() {
            self.rate = queries.saturating_sub(self.last.1) as f64 / elapsed.as_secs_f64();
            self.last = (now, queries);
        }
    }
}
