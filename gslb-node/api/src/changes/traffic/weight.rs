//! Sets the weight of a region.

use crate::ErrorCode;
use crate::changes::app_without_pool;
use crate::changes::{RequestContext, RequestError, Result, duration, parse_expect};
use gslb_model::AppId;
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{PoolId, RegionId};
use gslb_state::command::{AfterExpiry, SetWeight, TimeLimit};
use gslb_state::{Command, Proposal, State};
use serde::{Deserialize, Serialize};

/// A request to set or clear the runtime weight of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct WeightRequest {
    /// The ID of the region.
    pub region: RegionId,
    /// Limits the weight to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the weight to the pools of this app, instead of `pool`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The weight, from 0 to 1000. If neither this field nor `percent` is set, the runtime weight is cleared, so the
    /// weight in the traffic file applies again. A weight above 0 is refused if every affected pool has its own
    /// `weights` or a split; use `percent` or a split there.
    pub weight: Option<u16>,
    /// The weight as a percentage of the region's weight in the traffic file, instead of `weight`. The result is rounded
    /// to a whole number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u16>,
    /// The time after which the previous weight returns, such as `2h`, at most 72h. By default, the weight does not
    /// expire.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// If set, the request is refused unless the runtime weight was set at this revision. The value `none` requires
    /// that no runtime weight is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a drill or safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// If the node has no quorum, serves the change on the reachable nodes and commits it later. Requires a reason,
    /// and `for` of at most 24h unless the weight is cleared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub emergency: bool,
}

impl WeightRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Proposal> {
        if self.percent.is_none() {
            self.check_meaning(context.state)?;
        }
        let Self {
            region, pool, app, weight, percent, lasts, reason, expect, override_safety, ..
        } = self;
        let weight = match (weight, percent) {
            (weight, None) => weight,
            (None, Some(percent)) => Some(percent_of_declared(context.state, &region, percent)?),
            (Some(_), Some(_)) => {
                return Err(RequestError::bad_request("set either `weight` or `percent`"));
            }
        };
        let for_ms = lasts.map(|text| duration("for", &text)).transpose()?;
        let limit = for_ms.map(|for_ms| TimeLimit { for_ms, then: AfterExpiry::Previous });
        let expect = parse_expect(expect.as_ref())?;
        let override_safety = override_safety.then(|| reason.clone());
        let app = app_without_pool(app, pool.as_ref())?;
        let command = Command::SetWeight(SetWeight {
            pool,
            app,
            reason,
            dial: true,
            limit,
            ..SetWeight::new(region, weight)
        });
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}

fn percent_of_declared(state: &State, region: &RegionId, percent: u16) -> Result<u16> {
    let Some(declared) = state.config.regions.get(region).map(|region| region.weight) else {
        return Err(RequestError::not_found(format!("there is no region {region}")));
    };
    scale(declared, percent).map_err(|problem| {
        let subject = format!("{percent}% of the declared weight {declared} of {region}");
        RequestError::new(422, ErrorCode::Invalid, format!("{subject} {problem}"))
    })
}

/// Returns `percent` of `declared`, rounded to the nearest whole number. Refuses a percentage that rounding would turn
/// into no traffic or into no change.
fn scale(declared: u16, percent: u16) -> Result<u16, String> {
    let rounded = (u32::from(declared) * u32::from(percent) + 50) / 100;
    let Some(weight) = u16::try_from(rounded).ok().filter(|weight| *weight <= WEIGHT_MAX) else {
        return Err(format!("is {rounded}, but a weight is at most {WEIGHT_MAX}"));
    };
    if percent > 0 && (weight == 0 || (weight == declared && percent != 100)) {
        return Err(format!(
            "rounds to {weight}: pass the weight as a number, or declare larger weights in the traffic file"
        ));
    }
    Ok(weight)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentage_is_rounded_unless_its_meaning_is_lost() {
        for (declared, percent, expected) in [
            (60, 50, Some(30)),
            (15, 50, Some(8)),
            (60, 0, Some(0)),
            (0, 0, Some(0)),
            (60, 100, Some(60)),
            (500, 200, Some(1_000)),
            (500, 201, None),
            (1_000, u16::MAX, None),
            (1, 50, None),
            (1, 49, None),
            (0, 100, None),
        ] {
            assert_eq!(scale(declared, percent).ok(), expected, "{percent}% of {declared}");
        }
    }
}
