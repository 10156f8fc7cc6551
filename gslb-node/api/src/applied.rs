//! The response to a change request.

use super::{EmergencyDelivery, RevisionText, StayingNames};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The effect of a change on the DNS answers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Effect {
    /// A one-sentence summary of the effect.
    pub summary: String,
    /// The fraction of all answers that moves to another region, from 0 to 1.
    pub moved: f64,
    /// The fraction of all answers that will contain failing endpoints, a fallback or no address after the change, from
    /// 0 to 1.
    pub failing: f64,
    /// True if no queries have been observed yet, so the estimate gives every country the same weight.
    #[serde(rename = "assumed", with = "crate::traffic::basis::as_assumed")]
    #[cfg_attr(feature = "schema", schemars(with = "bool"))]
    pub basis: crate::Basis,
    /// Each region's share of all answers, from 0 to 1.
    pub shares: BTreeMap<RegionId, RegionShare>,
}

/// A region's share of all answers before and after a change, from 0 to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionShare {
    /// The region's share before the change.
    pub before: f64,
    /// The region's share after the change.
    pub after: f64,
}

/// The result of a change. The change is committed unless `emergency` is present.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Applied {
    /// The revision of the change. The change is in effect on nodes that serve this revision or a later one.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// A human-readable description of the change.
    pub change: String,
    /// The ID assigned to a new node or drill. Absent for other changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// The effect on the DNS answers. Present only for changes that concern a region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
    /// Human-readable notes about the change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The names whose clients stay on a region that is taken out of service, because no other region can serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// A warning that the change sends clients to an address that is known to fail, or to a name that is known not to
    /// exist. `notes` starts with this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    /// The resulting shares of a pool's regions, for a split and for a runtime weight that multiplies the weights of a
    /// pool. `notes` has this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<String>,
    /// The IDs of the endpoints that the change covers. Present only if its target is an address or prefix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
    /// The nodes that serve an emergency change. Present only if there was no quorum. The change then has no revision
    /// yet, and `revision` is the revision on top of which it is served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emergency: Option<EmergencyDelivery>,
}

impl Applied {
    /// Creates a result that has only a revision and a description.
    pub fn new(revision: Revision, change: String) -> Self {
        Self {
            revision,
            change,
            id: None,
            effect: None,
            notes: Vec::new(),
            stays: Vec::new(),
            harm: None,
            split: None,
            endpoints: Vec::new(),
            emergency: None,
        }
    }
}
