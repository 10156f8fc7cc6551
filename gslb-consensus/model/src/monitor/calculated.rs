//! The `calculated` check: derives a verdict from the verdicts of other monitors.

use super::fields::{field, list};
use super::table::{CheckInfo, Kind};
use crate::document::input::Fields;
use crate::id::MonitorId;
use crate::limits;
use serde::{Deserialize, Serialize};

/// A check that combines the verdicts of other monitors for the same endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Calculated {
    /// The monitors to combine. None of them may be calculated itself.
    pub of: Vec<MonitorId>,
    pub need: Need,
}

/// How many of the combined monitors must report up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Need {
    All,
    Any,
    /// At least this many monitors.
    Count(u16),
}

impl Need {
    /// Returns whether the endpoint is up, or `None` while the missing verdicts could still change the result.
    ///
    /// `ups` and `downs` count the known verdicts, out of `total`.
    pub fn decides(self, ups: usize, downs: usize, total: usize) -> Option<bool> {
        let need = match self {
            Self::All => total,
            Self::Any => 1,
            Self::Count(count) => usize::from(count),
        };
        if ups >= need {
            Some(true)
        } else if total.saturating_sub(downs) < need {
            Some(false)
        } else {
            None
        }
    }
}

pub(super) const FIELDS: &[&str] = &["of", "need"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Calculated {
    let of: Vec<MonitorId> = fields.list("of");
    if of.is_empty() || of.len() > limits::CALCULATED_MAX {
        let message = format!("expected the ids of 1 to {} monitors", limits::CALCULATED_MAX);
        fields.error("of", message);
    }
    let need = match fields.text("need").map(|text| text.trim().to_ascii_lowercase()).as_deref() {
        None | Some("all") => Need::All,
        Some("any") => Need::Any,
        Some(text) => match text.parse() {
            Ok(count) if (1..=of.len()).contains(&usize::from(count)) => Need::Count(count),
            _ => {
                let message = format!("expected \"all\", \"any\" or \"1\" to \"{}\"", of.len());
                fields.error("need", message);
                Need::All
            }
        },
    };
    Calculated { of, need }
}

impl Kind for Calculated {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "calculated", port: None, tls: None, sends_probes: false }
    }

    fn write(&self, out: &mut String) {
        list(out, "of", self.of.iter());
        match self.need {
            Need::All => field(out, "need", &"all"),
            Need::Any => field(out, "need", &"any"),
            Need::Count(count) => field(out, "need", &count),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decides_once_missing_verdicts_cannot_matter() {
        for (need, ups, downs, verdict) in [
            (Need::All, 3, 0, Some(true)),
            (Need::All, 2, 0, None),
            (Need::All, 0, 1, Some(false)),
            (Need::Any, 0, 0, None),
            (Need::Any, 1, 0, Some(true)),
            (Need::Any, 0, 2, None),
            (Need::Any, 0, 3, Some(false)),
            (Need::Count(2), 1, 1, None),
            (Need::Count(2), 2, 1, Some(true)),
            (Need::Count(2), 0, 2, Some(false)),
        ] {
            assert_eq!(need.decides(ups, downs, 3), verdict, "{need:?} {ups} {downs}");
        }
    }
}
