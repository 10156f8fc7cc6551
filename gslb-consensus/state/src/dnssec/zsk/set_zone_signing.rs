//! Gives a zone a new zone-signing key, or goes back to a single key.

use crate::command::change::{Change, Sender, describe_both};
use crate::dnssec::ksk::plan_rollovers::check_interval;
use crate::dnssec::sign_zone::check_key;
use crate::dnssec::{ZoneSigning, Zsk};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Starts a rollover to a new ZSK, or removes the ZSK so that the KSK signs all records again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetZoneSigning {
    pub zone: DnsName,
    /// The new ZSK. `None` if the KSK should sign all records again.
    pub key: Option<Zsk>,
    /// Interval of automatic ZSK rollovers, in ms. `None` disables them.
    pub every_ms: Option<u64>,
    pub reason: String,
}

fn describe(signing: Option<&ZoneSigning>) -> String {
    match signing {
        None => "signed by the key of the zone".to_owned(),
        Some(signing) if signing.next.is_some() => "a new zone-signing key is published".to_owned(),
        Some(signing) if signing.current.is_some() => "signed by a zone-signing key".to_owned(),
        Some(_) => {
            "signed by the key of the zone; the zone-signing key is still published".to_owned()
        }
    }
}

impl Change for SetZoneSigning {
    fn summary(&self, _: Generation) -> String {
        let off = if self.key.is_some() { "" } else { " --off" };
        format!("dnssec zone-key {}{off}", self.zone)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            describe(state.dnssec.get(&self.zone).and_then(|signed| signed.zone_signing.as_ref()))
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (zone, now_ms) = (&self.zone, state.time_ms);
        let (keys_ttl_ms, longest_ms) = (state.keys_ttl_ms(zone), state.longest_ttl_ms(zone));
        let Some(signed) = state.signed_zone_mut(zone) else {
            refuse!(NotFound, "{zone} is not signed");
        };
        check_interval(self.every_ms)?;
        if signed.rollover.as_ref().is_some_and(|rollover| rollover.changes_algorithm(signed)) {
            refuse!(
                Conflict,
                "{zone} is getting a key of another algorithm: wait until that is over"
            );
        }
        let signing = signed.zone_signing.get_or_insert_default();
        if signing.is_changing() {
            refuse!(
                Conflict,
                "the zone-signing key of {zone} is being replaced already: gslbctl dnssec status"
            );
        }
        let duration_ms = if let Some(key) = &self.key {
            check_key(&key.public, &key.sealed)?;
            signing.next = Some(key.clone());
            keys_ttl_ms
        } else if signing.current.is_some() {
            signing.previous = signing.current.take();
            longest_ms
        } else {
            refuse!(NotFound, "{zone} has no zone-signing key");
        };
        signing.every_ms = self.every_ms.filter(|_| self.key.is_some());
        (signing.since_ms, signing.until_ms) = (now_ms, now_ms.saturating_add(duration_ms));
        Ok(None)
    }
}
