//! The order in which upstream nodes are tried, and the backoff between rounds.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

/// Delay after the first round of connection attempts in which every upstream node failed.
const PAUSE: Duration = Duration::from_millis(200);

const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Retry state for connecting to upstream nodes. A round tries the configured nodes in order, then the members recorded
/// in the state. The backoff doubles after each failed round, up to a limit. Jitter shortens it by up to half, so that
/// observers do not all reconnect at once.
#[derive(Debug, Default)]
pub(super) struct Round {
    failed: u32,
}

impl Round {
    pub(super) fn order(declared: &[String], members: &[String]) -> Vec<String> {
        let mut order: Vec<String> = Vec::new();
        for address in declared.iter().chain(members) {
            if !order.contains(address) {
                order.push(address.clone());
            }
        }
        order
    }

    pub(super) fn succeeded(&mut self) {
        self.failed = 0;
    }

    pub(super) fn pause(&mut self) -> Duration {
        let whole = PAUSE.saturating_mul(1 << self.failed.min(10)).min(PAUSE_MAX);
        self.failed = self.failed.saturating_add(1);
        // `RandomState` is randomly seeded, which is enough for jitter.
        let part = RandomState::new().hash_one(self.failed) % 512;
        whole - whole * u32::try_from(part).unwrap_or(0) / 1024
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_nodes_come_first_and_backoff_is_capped() {
        let text = |list: &[&str]| list.iter().map(|t| (*t).to_owned()).collect::<Vec<_>>();
        assert_eq!(
            Round::order(&text(&["b:1", "a:1"]), &text(&["a:1", "c:1"])),
            text(&["b:1", "a:1", "c:1"])
        );
        let mut round = Round::default();
        let mut whole = PAUSE;
        for _ in 0..20 {
            let pause = round.pause();
            assert!(pause <= whole && pause >= whole / 2, "{pause:?} of {whole:?}");
            whole = (whole * 2).min(PAUSE_MAX);
        }
        round.succeeded();
        assert!(round.pause() <= PAUSE);
    }
}
