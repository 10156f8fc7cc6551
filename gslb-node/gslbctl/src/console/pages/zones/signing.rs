//! Describes the DNSSEC state of a zone and its next step.

use crate::change::quoted;
use crate::console::widgets::link::label;
use crate::dnssec::next_step::{NextStep, join_tags};
use crate::dnssec::signed_zone::is_incoming;
use crate::print::{Tone, utc};
use gslb_api::{SignedZoneLine, ZoneKeyLine, ZoneLine};

pub(super) struct Signing<'r> {
    pub(super) key: Option<&'r ZoneKeyLine>,
    pub(super) state: &'static str,
    /// `Warn` or `Bad` only if an operator has to act.
    pub(super) tone: Tone,
    /// Empty if there is nothing to do or to wait for.
    pub(super) next_step: String,
    pub(super) command: Option<String>,
    has_wrong_ds: bool,
}

impl<'r> Signing<'r> {
    /// Returns the DS record of the zone, and when the parent may publish it.
    pub(super) fn ds(&self) -> Option<(&'r str, String)> {
        let key = self.key?;
        let advice = if key.disabling.is_some() {
            "Do not publish it: DNSSEC is being disabled.".to_owned()
        } else if self.has_wrong_ds {
            "Publish it now, in place of the parent's record.".to_owned()
        } else if !key.ds_allowed {
            format!(
                "Do not publish it before {}: caches may still have unsigned answers.",
                utc(key.ds_from_ms)
            )
        } else if key.rollover.as_ref().is_some_and(is_incoming) {
            "Another key is about to replace this one: leave the parent's record until the next step says so.".to_owned()
        } else {
            "The parent may publish it now.".to_owned()
        };
        Some((&key.ds, advice))
    }

    /// Describes `zone`. `line` is `None` for a member of a catalog.
    pub(super) fn new(zone: &ZoneLine, line: Option<&'r SignedZoneLine>) -> Self {
        let step = line.map_or(NextStep::Unsigned { is_checked: false }, NextStep::of);
        let key = line.and_then(|line| line.key.as_ref());
        let state = match key {
            None if zone.primary.is_some() => "not signed here",
            None => "unsigned",
            Some(key) if key.disabling.is_some() => "being disabled",
            Some(key) if key.rollover.is_some() => "KSK rollover",
            Some(key) if zsk_step_ms(key).is_some() => "ZSK rollover",
            Some(_) => "signed",
        };
        let tone = match step {
            NextStep::Unsigned { .. }
            | NextStep::CheckDs
            | NextStep::AwaitCaches { .. }
            | NextStep::AwaitSigning { .. }
            | NextStep::AwaitPublication { .. }
            | NextStep::AwaitDsExpiry
            | NextStep::AwaitUnsigning { .. } => Tone::Plain,
            _ => step.tone(),
        };
        let verb = match step {
            NextStep::Unsigned { .. } if zone.primary.is_none() => Some("enable"),
            NextStep::CheckDs | NextStep::AddDs | NextStep::ReplacePreviousDs { .. } => Some("ds"),
            NextStep::ReplaceWrongDs(_) => Some("ds --early"),
            _ => None,
        };
        let command =
            verb.map(|verb| format!("gslbctl dnssec {verb} {}", quoted(&label(&zone.zone))));
        let has_wrong_ds = matches!(step, NextStep::ReplaceWrongDs(_));
        Self { key, state, tone, next_step: describe(step, key), command, has_wrong_ds }
    }
}

fn zsk_step_ms(key: &ZoneKeyLine) -> Option<u64> {
    key.zone_key.as_ref()?.until_ms
}

fn describe(step: NextStep<'_>, key: Option<&ZoneKeyLine>) -> String {
    match step {
        NextStep::Unsigned { .. } => String::new(),
        NextStep::Secure { .. } => {
            let ksk_step_ms = key.and_then(|key| key.rollover.as_ref()?.until_ms);
            let step_ms = ksk_step_ms.or(key.and_then(zsk_step_ms));
            step_ms.map_or_else(String::new, |at| {
                format!("Wait: the rollover continues after {}", utc(at))
            })
        }
        NextStep::RemoveStrayDs(tags) => format!(
            "Remove the DS record of key {} at the parent, or import that key",
            join_tags(tags)
        ),
        NextStep::AwaitCaches { until_ms } => {
            format!("Add the DS record at the parent, but not before {}", utc(until_ms))
        }
        NextStep::CheckDs => "Check that the parent has the DS record".to_owned(),
        NextStep::AddDs => "Add the DS record at the parent".to_owned(),
        NextStep::ReplaceWrongDs(tags) => {
            format!("Replace the DS record of key {} at the parent", join_tags(tags))
        }
        NextStep::RemoveIgnoredDs(tags) => {
            format!("Remove the DS record of key {}, which resolvers ignore", join_tags(tags))
        }
        NextStep::ReplacePreviousDs { tag } => {
            format!("Replace the DS record of the previous key {tag} at the parent")
        }
        NextStep::AwaitSigning { tag, until_ms } => {
            format!("Wait: key {tag} signs after {}", utc(until_ms))
        }
        NextStep::AwaitPublication { tag, until_ms } => {
            format!("Wait: key {tag} is published after {}", utc(until_ms))
        }
        NextStep::RemoveDs { tag } => format!("Remove the DS record of key {tag} at the parent"),
        NextStep::RemoveWrongDs(tags) => {
            format!("Remove the DS record of key {} at the parent", join_tags(tags))
        }
        NextStep::AwaitDsExpiry => "Wait until the DS record expires from caches".to_owned(),
        NextStep::AwaitUnsigning { until_ms } => {
            format!("Wait: signing stops at {}", utc(until_ms))
        }
        NextStep::NotServed => {
            "Remove the DS record at the parent: the zone is not in the traffic file".to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn next_step_follows_the_keys_and_the_parent() {
        let zone =
            from_value(json!({ "zone": "a.", "is_signed": true, "name_servers": {} })).unwrap();
        let rollover = |stage| json!({ "rollover": { "tag": 9, "stage": stage, "since_ms": 0, "until_ms": 0 } });
        for (fields, parent, tone, expected) in [
            (
                json!({ "ds_allowed": false }),
                &[][..],
                Tone::Plain,
                "signed: Add the DS record at the parent, but not",
            ),
            (json!({}), &[], Tone::Warn, "signed: Add the DS record at the parent."),
            (json!({}), &[7], Tone::Good, "signed: ."),
            (json!({}), &[8], Tone::Bad, "signed: Replace the DS record of key 8"),
            (rollover("next"), &[7], Tone::Plain, "KSK rollover: Wait: key 9 signs"),
            (
                rollover("previous"),
                &[9],
                Tone::Warn,
                "KSK rollover: Replace the DS record of the previous key 9",
            ),
            (rollover("retired"), &[7], Tone::Good, "KSK rollover: Wait: the rollover"),
            (json!({ "disabling": { "since_ms": 0 } }), &[7], Tone::Warn, "being disabled: Remove"),
        ] {
            let mut key = json!({ "tag": 7, "algorithm": "ed25519", "since_ms": 0, "ds_from_ms": 0,
                "ds_allowed": true, "ds": "", "dnskey": "", "names_hidden": false });
            key.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            let parent = json!({ "keys": parent, "ttl_s": 1, "seen_ms": 1 });
            let line = from_value(
                json!({ "zone": "a.", "is_served": true, "key": key, "parent": parent }),
            )
            .unwrap();
            let signing = Signing::new(&zone, Some(&line));
            let text = format!("{}: {}.", signing.state, signing.next_step);
            assert!(
                text.starts_with(expected) && signing.tone == tone,
                "{text} {:?}",
                signing.tone
            );
        }
    }
}
