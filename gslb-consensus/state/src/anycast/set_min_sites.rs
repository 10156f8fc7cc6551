//! Sets how many sites stay announced, regardless of checks and overrides.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetMinSites {
    /// Minimum number of announced sites. `None` means half of the sites, rounded up.
    pub min_sites: Option<u16>,
    pub reason: String,
}

fn describe(min_sites: Option<u16>) -> String {
    min_sites.map_or_else(|| "half of the sites".to_owned(), |min_sites| min_sites.to_string())
}

impl Change for SetMinSites {
    fn summary(&self, _: Generation) -> String {
        format!("anycast min-sites {}", describe(self.min_sites))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| describe(state.anycast.min_sites))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.min_sites == Some(0) {
            refuse!(Invalid, "at least one site stays announced");
        }
        state.change_anycast(|anycast| anycast.min_sites = self.min_sites);
        Ok(None)
    }
}

impl SetMinSites {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let min_sites = before.anycast.min_sites;
        Some(Command::SetMinSites(Self { min_sites, reason: "undo".to_owned() }))
    }
}
