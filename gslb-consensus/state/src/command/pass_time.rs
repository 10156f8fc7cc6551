//! Advances cluster time while no other commands are written.

use super::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};

/// A command that carries only the leader's timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassTime {}

impl Change for PassTime {
    fn summary(&self, _: Generation) -> String {
        "time passes".to_owned()
    }

    fn apply(&self, _: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        Ok(None)
    }
}
