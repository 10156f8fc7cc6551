//! Simulated endpoints. The seed determines which nodes can reach each endpoint at each moment.
//!
//! ```text
//!            during faults                   after repair         last phase
//!  Steady    up                              up                   down
//!  Falls     down for a while                stays up or down     unchanged
//!  Flaps     alternates up and down          stays up or down     unchanged
//!  Hidden    unreachable from one node       up                   up
//! ```

use crate::lab::REGIONS;
use gslb_tests::load::random::Random;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Behavior {
    /// The endpoint is up until the last phase of the run, and then fails.
    Steady,
    Falls,
    Flaps,
    /// The endpoint is up, but unreachable from one node.
    Hidden,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Faults are being injected. The value is the time since this phase began, in ms.
    Faults(u64),
    Repaired,
    /// The last phase, in which the previously steady endpoint is down.
    Last,
}

#[derive(Clone, Debug)]
pub(crate) struct Endpoints {
    behaviors: [Behavior; REGIONS.len()],
    /// Times at which the `Falls` endpoint goes down and comes back up, in ms since the fault phase began.
    falls_ms: (u64, u64),
    /// Time between two health changes of the flapping endpoint, in ms.
    flaps_ms: u64,
    /// The node that cannot reach the `Hidden` endpoint, and the time at which that begins, in ms.
    misses: (u64, u64),
    /// Whether the `Falls` and the `Flaps` endpoint are up after the fault phase.
    ends_up: (bool, bool),
    /// Number of nodes that probe each endpoint. `None` means all nodes.
    pub(crate) vantages: Option<u64>,
}

impl Endpoints {
    /// Generates the endpoints for a seed, in a cluster with `members` members.
    pub(crate) fn generate(seed: u64, members: u64) -> Self {
        let mut random = Random::new(seed << 8 | 250);
        let mut draw = |limit: u64| random.below(limit as usize) as u64;
        let mut behaviors = [Behavior::Steady, Behavior::Falls, Behavior::Flaps, Behavior::Hidden];
        behaviors.rotate_left(draw(4) as usize);
        let falls = 1_000 + draw(4_000);
        Self {
            behaviors,
            falls_ms: (falls, falls + 3_000 + draw(9_000)),
            flaps_ms: 300 + draw(2_500),
            misses: (1 + draw(members), 1_000 + draw(4_000)),
            ends_up: (draw(2) == 0, draw(2) == 0),
            vantages: (draw(3) == 0).then_some(3),
        }
    }

    /// Adapts the endpoints for a run with a planted (deliberate) fault. Flapping is fast, all nodes probe, and the
    /// failed endpoints recover.
    pub(crate) fn for_a_plant(self) -> Self {
        Self { flaps_ms: 400, ends_up: (true, true), vantages: None, ..self }
    }

    pub(crate) fn id_of(&self, behavior: Behavior) -> String {
        let at = self.behaviors.iter().position(|candidate| *candidate == behavior).unwrap();
        format!("{}-1", REGIONS[at])
    }

    pub(crate) fn is_up(&self, endpoint: &str, phase: Phase) -> bool {
        let at = REGIONS.iter().position(|region| endpoint.starts_with(region)).unwrap();
        match (self.behaviors[at], phase) {
            (Behavior::Steady, phase) => phase != Phase::Last,
            (Behavior::Falls, Phase::Faults(ms)) => {
                !(self.falls_ms.0..self.falls_ms.1).contains(&ms)
            }
            (Behavior::Falls, _) => self.ends_up.0,
            (Behavior::Flaps, Phase::Faults(ms)) => (ms / self.flaps_ms).is_multiple_of(2),
            (Behavior::Flaps, _) => self.ends_up.1,
            (Behavior::Hidden, _) => true,
        }
    }

    /// Returns whether an endpoint that is up is unreachable from `node`.
    pub(crate) fn is_unreachable_from(&self, endpoint: &str, node: u64, phase: Phase) -> bool {
        let (affected, since) = self.misses;
        let misses = matches!(phase, Phase::Faults(ms) if ms >= since);
        misses && node == affected && endpoint == self.id_of(Behavior::Hidden)
    }
}
