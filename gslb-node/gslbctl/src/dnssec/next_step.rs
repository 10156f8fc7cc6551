//! Determines the next DNSSEC step of a zone from its keys and from the DS records at its parent.

use crate::print::Tone;
use gslb_api::{RolloverStage, SignedZoneLine};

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
    AwaitDsExpiry,
    AwaitUnsigning {
        until_ms: u64,
    },
    /// The zone has a key, but is not in the traffic file.
    NotServed,
}

impl<'z> NextStep<'z> {
    pub(crate) fn of(line: &'z SignedZoneLine) -> Self {
        let seen =
            line.parent.as_ref().filter(|parent| parent.seen_ms > 0).map(|parent| &parent.keys[..]);
        let Some(key) = &line.key else {
            return match seen {
                None | Some([]) => Self::Unsigned { is_checked: seen.is_some() },
                Some(keys) => Self::RemoveStrayDs(keys),
            };
        };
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
        match seen {
            _ if !line.is_served => Self::NotServed,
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
            Self::RemoveStrayDs(_) | Self::ReplaceWrongDs(_) | Self::NotServed => Tone::Bad,
            _ => Tone::Warn,
        }
    }
}

pub(crate) fn join_tags(tags: &[u16]) -> String {
    tags.iter().map(u16::to_string).collect::<Vec<_>>().join(" and ")
}
