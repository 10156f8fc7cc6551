//! Serves the held version of a zone.

use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::config::ChangedObject;
use crate::secondary_zones::SecondaryZone;
use crate::secondary_zones::put_transfer::Received;
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptTransfer {
    pub zone: DnsName,
    /// The held serial that the operator has seen. `None` stands for the first version that was held.
    pub serial: Option<u32>,
    pub reason: String,
}

/// Returns the shell command that accepts a held version.
pub fn accept_command(apex: &DnsName, serial: u32) -> String {
    zone_command("accept", apex, &format!(" --serial {serial}"))
}

/// Returns the shell command `gslbctl zone VERB` for a zone. `flags` is empty or starts with a space. A primary chooses
/// the names in its catalog, so a name with unusual characters is quoted.
pub fn zone_command(verb: &str, apex: &DnsName, flags: &str) -> String {
    let name = apex.to_string();
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    match is_plain && !name.starts_with('-') {
        true => format!("gslbctl zone {verb} {name}{flags}"),
        false => format!("gslbctl zone {verb}{flags} -- '{}'", name.replace('\'', "'\\''")),
    }
}

impl Change for AcceptTransfer {
    fn summary(&self, _: Generation) -> String {
        format!("accept the held transfer of zone {}", self.zone)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_secondary_zone(&self.zone))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let apex = &self.zone;
        let known = state.secondary_zones.get(apex).cloned().unwrap_or_default();
        let Some(held) = &known.held else {
            refuse!(NotFound, "no transfer of {apex} is held: see gslbctl zone list");
        };
        let problem = match self.serial {
            None if held.has_worsened => {
                Some("the primary has removed more since the transfer was first held".to_owned())
            }
            Some(seen) if !held.is_covered_by(seen) => {
                Some(format!("serial {seen} is not the held version"))
            }
            _ => None,
        };
        if let Some(problem) = problem {
            let (serial, loss) = (held.serial(), &held.loss.description);
            let command = accept_command(apex, serial);
            refuse!(
                Conflict,
                "{problem}. Serial {serial} would remove {loss}. To accept that: {command}"
            );
        }
        state.check_transfer(&held.zone)?;
        let received = Received::new(&known, Arc::clone(&held.zone));
        // The acceptance is no contact with a primary, so the status of the refreshes stays as it is.
        let entry = SecondaryZone { transferred_ms: state.time_ms, ..known.clone() };
        state.serve_transfer(entry, received);
        Ok(None)
    }
}

impl AcceptTransfer {
    /// Returns the zone as the scope. A catalog removes other zones, so it has the scope of the whole cluster.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        match state.is_catalog(&self.zone) {
            true => Scope::Cluster,
            false => Scope::Objects(vec![ChangedObject::Zone(self.zone.clone())]),
        }
    }
}
