//! The `gslbctl set-weight` command.

use super::target::SteeringArgs;
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, SplitRequest, WeightRequest};
use gslb_model::AppId;
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{PoolId, RegionId};
use std::collections::BTreeMap;

/// Take some traffic off a region, or split the traffic of a pool.
#[derive(Debug, Args)]
#[command(
    override_usage = "gslbctl set-weight REGION WEIGHT [OPTIONS]
       gslbctl set-weight --pool POOL REGION=WEIGHT... [OPTIONS]",
    after_help = "\
To split traffic, as with weighted records, list every region of a pool as REGION=WEIGHT. Each region gets its weight's \
part of the sum, and one with 0 is a standby. The split replaces the pool's `weights` until you clear it, or until an \
apply changes one of them or removes a region with a share. To make it permanent, put it into the traffic file. It \
divides the clients for which the policy ranks regions equally, which are all clients under the filter `weighted`.

To take traffic off a region under any policy, give REGION WEIGHT. If the region declares the weight 100, then 20 or 20% \
leaves it a fifth of its traffic, and sends the rest to the next regions. Among equally ranked regions, this multiplies \
the region's weight instead. With 0, a region gets traffic only if no other region is up. A weight set with --pool \
overrides the region's weight, unless that is 0. The weight stays until you clear it or the traffic file declares \
another one. If every affected pool has `weights` or a split, give a percentage or 0.

With --for, the previous weight or split returns after that time, even if you have repeated the command with --for. A \
command without --for cancels the expiry. `gslbctl weights` lists both kinds, and `gslbctl undo REVISION` reverts one.

Examples:
  gslbctl set-weight --pool web old=95 new=5 --for 2h --wait  # 5 % go to new
  gslbctl set-weight --pool web --clear       # return to the file's weights
  gslbctl set-weight fra 50% --for 2h --wait  # half of its traffic for 2 hours
  gslbctl set-weight fra 0 --plan             # preview where its traffic goes
  gslbctl set-weight fra 20% --pool web --reason \"web release\"
  gslbctl set-weight fra --clear              # return to the declared weight
  gslbctl set-weight fra 20% --expect 1.42    # only if last set at 1.42"
)]
pub struct SetWeight {
    /// REGION WEIGHT, or REGION=WEIGHT for each region of --pool. A weight is 0 to 1000. The first form also takes a
    /// percentage of the declared weight, such as 50% (rounded to a whole weight).
    #[arg(value_name = "WEIGHTS", allow_negative_numbers = true)]
    #[arg(required_unless_present = "pool")]
    pub words: Vec<String>,
    /// Return to the previous weight after this time, such as 30m or 2h; at most 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration, conflicts_with = "clear")]
    pub lasts: Option<String>,
    /// Return to the declared weight of the region. Without a region, end the split of --pool.
    #[arg(long)]
    pub clear: bool,
    /// The pool to split, or the only pool in which to set the weight.
    #[arg(long)]
    pub pool: Option<PoolId>,
    /// Set the weight only in the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    pub app: Option<AppId>,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    pub reason: String,
    #[command(flatten)]
    pub steering: SteeringArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NewWeight {
    Absolute(u16),
    /// A percentage of the region's declared weight.
    Percent(u16),
}

impl NewWeight {
    pub(crate) fn absolute(self) -> Option<u16> {
        if let Self::Absolute(weight) = self { Some(weight) } else { None }
    }

    pub(crate) fn percent(self) -> Option<u16> {
        if let Self::Percent(percent) = self { Some(percent) } else { None }
    }
}

/// Parses a weight. A leading sign is rejected, because the user may mean a relative change, which is not supported.
pub(crate) fn weight(text: &str) -> Result<NewWeight, String> {
    let number = |digits: &str| {
        digits.parse::<u16>().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let weight = match text.strip_suffix('%') {
        Some(percent) => number(percent.trim_end()).map(NewWeight::Percent),
        None => number(text).filter(|weight| *weight <= WEIGHT_MAX).map(NewWeight::Absolute),
    };
    weight.ok_or_else(|| {
        format!(
            "expected the new weight, 0 to {WEIGHT_MAX}, or a whole percentage such as 50%; steps such as +10 \
             are not supported"
        )
    })
}

/// Parses the weights of a split, such as `old=95 new=5`. Commas between them and a percent sign are allowed.
pub(crate) fn split_weights(text: &str) -> Result<BTreeMap<RegionId, u16>, String> {
    let mut weights = BTreeMap::new();
    let mut percentages = Vec::new();
    for word in text.split([' ', ',']).filter(|word| !word.is_empty()) {
        let Some((region, number)) = word.split_once('=') else {
            return Err(format!("{word:?} is not REGION=WEIGHT, such as fra=70"));
        };
        let region: RegionId = region.parse().map_err(|error| format!("{word:?}: {error}"))?;
        let number = match weight(number) {
            Ok(NewWeight::Absolute(number)) => number,
            Ok(NewWeight::Percent(number)) => {
                percentages.push(u32::from(number));
                number
            }
            Err(_) => {
                return Err(format!("{word:?}: a weight is a whole number, 0 to {WEIGHT_MAX}"));
            }
        };
        if weights.insert(region.clone(), number).is_some() {
            return Err(format!("region {region} has two weights"));
        }
    }

    let is_whole = percentages.len() == weights.len() && percentages.iter().sum::<u32>() == 100;
    if !percentages.is_empty() && !is_whole {
        return Err(
            "the percentages of a split must add up to 100%; or use plain weights".to_owned()
        );
    }
    Ok(weights)
}

impl SetWeight {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        session.change(&self.request().map_err(CtlError::Usage)?, &self.steering.how).await
    }

    /// Returns the request for the form that the arguments have.
    pub(crate) fn request(&self) -> Result<ChangeRequest, String> {
        let is_split = self.words.is_empty() || self.words.iter().any(|word| word.contains('='));
        if is_split { self.split_request() } else { self.weight_request() }
    }

    fn split_request(&self) -> Result<ChangeRequest, String> {
        let words = self.words.join(" ");
        let Some(pool) = self.pool.clone() else {
            return Err(format!(
                "a split belongs to one pool, which `gslbctl names` shows: gslbctl set-weight --pool POOL {words}"
            ));
        };
        if self.steering.emergency {
            return Err(format!(
                "a split needs a quorum. Without one, take the traffic off a region: gslbctl set-weight REGION 0 \
                 --pool {pool} --for 1h --reason TEXT --emergency"
            ));
        }
        let weights = match (self.clear, words.is_empty()) {
            (false, false) => Some(split_weights(&words)?),
            (true, true) => None,
            (true, false) => return Err("--clear takes no weights".to_owned()),
            (false, true) => {
                return Err(
                    "give each region of the pool a weight, such as old=95 new=5".to_owned()
                );
            }
        };
        Ok(ChangeRequest::Split(SplitRequest {
            pool,
            weights,
            lasts: self.lasts.clone(),
            reason: self.reason.clone(),
            expect: self.steering.expect.expect.clone(),
            override_safety: self.steering.override_safety,
        }))
    }

    fn weight_request(&self) -> Result<ChangeRequest, String> {
        let SteeringArgs { override_safety, emergency, ref expect, .. } = self.steering;
        if emergency && !self.clear && self.lasts.is_none() {
            return Err("an emergency weight must expire: add --for, such as --for 4h".to_owned());
        }
        let (region, new_weight) = match (self.words.as_slice(), self.clear) {
            ([region], true) => (region, None),
            ([region, text], false) => {
                (region, Some(weight(text).map_err(|error| format!("{text:?}: {error}"))?))
            }
            (_, true) => return Err("--clear takes one region and no weight".to_owned()),
            (_, false) => {
                let forms = "expected REGION WEIGHT, such as fra 50%, or --pool POOL with REGION=WEIGHT for each region";
                return Err(forms.to_owned());
            }
        };

        Ok(ChangeRequest::Weight(WeightRequest {
            region: region.parse().map_err(|error| format!("region {region:?}: {error}"))?,
            pool: self.pool.clone(),
            app: self.app.clone(),
            weight: new_weight.and_then(NewWeight::absolute),
            percent: new_weight.and_then(NewWeight::percent),
            lasts: self.lasts.clone(),
            reason: self.reason.clone(),
            expect: expect.expect.clone(),
            override_safety,
            emergency,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_is_a_number_or_a_whole_percentage() {
        assert_eq!(weight("1000"), Ok(NewWeight::Absolute(1_000)));
        assert_eq!(weight("50%"), Ok(NewWeight::Percent(50)));
        assert_eq!(weight("150 %"), Ok(NewWeight::Percent(150)));
        for text in ["1001", "+10", "+10%", "-10%", "12.5%", "%", "50%%"] {
            assert!(weight(text).is_err(), "{text}");
        }
    }

    #[test]
    fn split_has_one_whole_weight_for_each_region() {
        for text in ["old=95 new=5", "old=95, new=5", "new=5%,old=95%"] {
            let weights = split_weights(text).unwrap();
            assert_eq!(gslb_state::format_weights(&weights), "new=5 old=95", "{text}");
        }
        for text in ["old=95 new", "old=1 old=2", "old=9.5", "old=-1", "=5", "old=50% new=5"] {
            assert!(split_weights(text).is_err(), "{text}");
        }
    }
}
