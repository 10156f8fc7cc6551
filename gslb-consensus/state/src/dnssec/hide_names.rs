//! Switches a signed zone to NSEC3, so that its names cannot be listed.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Maximum length of the name of an NSEC3 zone, in bytes. It leaves room for the hash label below the apex.
const ZONE_NAME_LEN_MAX: usize = 255 - 33;

/// Returns whether the name of a zone is short enough for NSEC3.
pub(super) fn can_hide_names(zone: &DnsName) -> bool {
    zone.wire().len() <= ZONE_NAME_LEN_MAX
}

/// Switches a signed zone to NSEC3, which hides its names, or back to NSEC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HideNames {
    pub zone: DnsName,
    pub hide: bool,
    pub reason: String,
}

impl Change for HideNames {
    fn summary(&self, _: Generation) -> String {
        let off = if self.hide { "" } else { " --off" };
        format!("dnssec hide-names {}{off}", self.zone)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            if self.is_hidden(state) {
                "names hidden (NSEC3)"
            } else {
                "names can be listed (NSEC)"
            }
            .to_owned()
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let zone = &self.zone;
        let Some(signed) = state.signed_zone_mut(zone) else {
            refuse!(NotFound, "{zone} is not signed: gslbctl dnssec enable {zone}");
        };
        if self.hide && !can_hide_names(zone) {
            refuse!(
                Invalid,
                "the name of the zone is too long: {ZONE_NAME_LEN_MAX} bytes are possible"
            );
        }
        signed.hides_names = self.hide;
        Ok(None)
    }
}

impl HideNames {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        Some(Command::HideNames(Self { hide: self.is_hidden(before), ..self.clone() }))
    }

    fn is_hidden(&self, state: &State) -> bool {
        state.dnssec.get(&self.zone).is_some_and(|signed| signed.hides_names)
    }
}
