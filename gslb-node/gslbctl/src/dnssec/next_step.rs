//! Determines the next DNSSEC step of a zone from its keys and from the DS records at its parent.

use crate::print::Tone;
use gslb_api::{DsValidation, ParentLine, RolloverStage, SignedZoneLine, ZoneKeyLine};

/// The action or event that a zone waits for. The slices hold the key tags of the parent's DS records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextStep<'z> {
    /// `is_checked` is true if a lookup has shown that the parent has no DS record.
    Unsigned {
        is_checked: bool,
    },
    /// The parent has DS records for an unsigned zone.
    RemoveStrayDs(&'z [u16]),
    /// Caches may still hold unsigned answers.
    AwaitCaches {
        until_ms: u64,
    },
    /// The parent should have the DS record, but no lookup has succeeded.
    CheckDs,
    AddDs,
    ReplaceWrongDs(&'z [u16]),
    Secure {
        tag: u16,
    },
    AwaitSigning {
        tag: u16,
        until_ms: u64,
    },
    AwaitPublication {
        tag: u16,
        until_ms: u64,
    },
    ReplacePreviousDs {
        tag: u16,
    },
    /// DNSSEC is being disabled.
    RemoveDs {
        tag: u16,
    },
    /// DNSSEC is being disabled, and resolvers reject the zone meanwhile.
    RemoveWrongDs(&'z [u16]),
    /// Resolvers ignore all DS records, for example because of an unknown digest type.
    RemoveIgnoredDs(&'z [u16]),
    AwaitDsExpiry,
    AwaitUnsigning {
        until_ms: u64,
    },
    /// The zone has a key, but is not in the traffic file.
    NotServed,
}

impl<'z> NextStep<'z> {
    pub(crate) fn of(line: &'z SignedZoneLine) -> Self {
        let parent = line.parent.as_ref().filter(|parent| parent.seen_ms > 0);
        let seen = parent.map(|parent| &parent.keys[..]);
        let Some(key) = &line.key else {
            return match seen {
                None | Some([]) => Self::Unsigned { is_checked: seen.is_some() },
                Some(keys) => Self::RemoveStrayDs(keys),
            };
        };

        if let Some(parent) = parent
            && line.is_served
            && is_bogus(parent, key)
        {
            return if key.disabling.is_some() {
                Self::RemoveWrongDs(&parent.keys)
            } else {
                Self::ReplaceWrongDs(&parent.keys)
            };
        }

        if let Some(disabling) = &key.disabling {
            return match (disabling.until_ms, seen) {
                (Some(until_ms), _) => Self::AwaitUnsigning { until_ms },
                (None, Some([])) => Self::AwaitDsExpiry,
                (None, _) => Self::RemoveDs { tag: key.tag },
            };
        }
        if let Some(rollover) = &key.rollover {
            let (tag, until_ms) = (rollover.tag, rollover.until_ms.unwrap_or(0));
            match rollover.stage {
                RolloverStage::Next => return Self::AwaitSigning { tag, until_ms },
                RolloverStage::Signing => return Self::AwaitPublication { tag, until_ms },
                RolloverStage::Previous => return Self::ReplacePreviousDs { tag },
                _ => {}
            }
        }

        if !line.is_served {
            return Self::NotServed;
        }
        if let Some(parent) = parent
            && parent.validation == Some(DsValidation::Insecure)
            && !parent.keys.is_empty()
        {
            return Self::RemoveIgnoredDs(&parent.keys);
        }

        let valid = parent.map(|parent| match parent.validation {
            Some(_) => &parent.valid_keys[..],
            None => &parent.keys[..],
        });
        match valid {
            Some(keys) if keys.contains(&key.tag) => Self::Secure { tag: key.tag },
            _ if !key.ds_allowed => Self::AwaitCaches { until_ms: key.ds_from_ms },
            None => Self::CheckDs,
            Some([]) => Self::AddDs,
            Some(keys) => Self::ReplaceWrongDs(keys),
        }
    }

    pub(crate) fn tone(self) -> Tone {
        match self {
            Self::Unsigned { is_checked: false } => Tone::Plain,
            Self::Unsigned { is_checked: true } | Self::Secure { .. } | Self::CheckDs => Tone::Good,
            Self::RemoveStrayDs(_)
            | Self::RemoveWrongDs(_)
            | Self::ReplaceWrongDs(_)
            | Self::NotServed => Tone::Bad,
            _ => Tone::Warn,
        }
    }
}

/// Returns whether resolvers reject a signed zone because of the parent's DS records.
fn is_bogus(parent: &ParentLine, key: &ZoneKeyLine) -> bool {
    if let Some(validation) = &parent.validation {
        return *validation == DsValidation::Bogus;
    }

    // A node of version 0.9 reports only the key tags.
    let mut signing = vec![key.tag];
    signing.extend(key.rollover.as_ref().map(|rollover| rollover.tag));
    signing.extend(&key.kept_signing_tags);
    !parent.keys.is_empty() && !parent.keys.iter().any(|tag| signing.contains(tag))
}

pub(crate) fn join_tags(tags: &[u16]) -> String {
    tags.iter().map(u16::to_string).collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// Returns a zone that is signed with key 7, and still waits for caches. `more` has further fields of its key.
    fn zone(parent: &Value, more: &Value) -> SignedZoneLine {
        let mut key = json!({
            "tag": 7, "algorithm": "ed25519", "since_ms": 1, "ds_from_ms": 9, "ds_allowed": false,
            "ds": "", "dnskey": "", "names_hidden": false,
        });
        key.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let line = json!({ "zone": "g.example.", "is_served": true, "key": key, "parent": parent });
        serde_json::from_value(line).unwrap()
    }

    #[test]
    fn wrong_ds_record_comes_before_every_wait() {
        let rolling = json!({ "rollover": { "tag": 8, "stage": "next", "since_ms": 1 } });
        let disabling = json!({ "disabling": { "since_ms": 1 } });
        for (parent, tag) in [
            (json!({ "keys": [7], "validation": "bogus", "ttl_s": 1, "seen_ms": 1 }), 7),
            (json!({ "keys": [5], "ttl_s": 1, "seen_ms": 1 }), 5),
        ] {
            let tags = [tag];
            assert_eq!(NextStep::of(&zone(&parent, &json!({}))), NextStep::ReplaceWrongDs(&tags));
            assert_eq!(NextStep::of(&zone(&parent, &rolling)), NextStep::ReplaceWrongDs(&tags));
            assert_eq!(NextStep::of(&zone(&parent, &disabling)), NextStep::RemoveWrongDs(&tags));
        }
    }

    #[test]
    fn ignored_ds_record_comes_before_the_wait_for_caches() {
        let parent = json!({ "keys": [7], "validation": "insecure", "ttl_s": 1, "seen_ms": 1 });
        assert_eq!(NextStep::of(&zone(&parent, &json!({}))), NextStep::RemoveIgnoredDs(&[7]));
    }
}
