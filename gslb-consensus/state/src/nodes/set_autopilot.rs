//! Switches autopilot on or off.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{DEAD_MS_MAX, DEAD_MS_MIN};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAutopilot {
    pub on: bool,
    /// Time for which a voter must be silent before it is considered dead, in ms. `None` keeps the current value.
    pub dead_ms: Option<u64>,
    pub reason: String,
}

impl Change for SetAutopilot {
    fn summary(&self, _: Generation) -> String {
        format!("autopilot {}", if self.on { "on" } else { "off" })
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            let switch = if state.desired_roles.autopilot_off { "off" } else { "on" };
            format!("autopilot {switch}, dead after {} s", state.desired_roles.dead_ms() / 1000)
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.dead_ms.is_some_and(|ms| !(DEAD_MS_MIN..=DEAD_MS_MAX).contains(&ms)) {
            refuse!(
                Invalid,
                state.generation,
                "--dead-after is 1s to 24h",
                "a voter is taken for dead after 1s at least and 24h at most: --dead-after"
            );
        }
        let desired_roles = Arc::make_mut(&mut state.desired_roles);
        desired_roles.autopilot_off = !self.on;
        desired_roles.dead_ms = self.dead_ms.or(desired_roles.dead_ms);
        Ok(None)
    }
}

impl SetAutopilot {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let (on, dead_ms) =
            (!before.desired_roles.autopilot_off, Some(before.desired_roles.dead_ms()));
        Some(Command::SetAutopilot(Self { on, dead_ms, reason: String::new() }))
    }
}
