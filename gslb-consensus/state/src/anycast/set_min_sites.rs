//! Sets how many sites stay announced, regardless of checks and overrides.

use crate::command::change::{Change, Sender, both};
use crate::{Command, Generation, Reply, State};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetMinSites {
    /// Minimum number of announced sites. `None` means half of the sites, rounded up.
    pub least: Option<u16>,
    pub reason: String,
}

fn told(least: Option<u16>) -> String {
    least.map_or_else(|| "half of the sites".to_owned(), |least| least.to_string())
}

impl Change for SetMinSites {
    fn summary(&self, _: Generation) -> String {
        format!("anycast min-sites {}", told(self.least))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        both(before, after, |state| told(state.anycast.min_sites))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.least == Some(0) {
            refuse!(Invalid, "at least one site stays announced");
        }
        state.change_anycast(|anycast| anycast.min_sites = self.least);
        Ok(None)
    }
}

impl SetMinSites {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let least = before.anycast.min_sites;
        Some(Command::SetMinSites(Self { least, reason: "undo".to_owned() }))
    }
}
