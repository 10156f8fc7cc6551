//! The `gslbctl set-weight` command.

use super::target::SteeringArgs;
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, WeightRequest};
use gslb_model::AppId;
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{PoolId, RegionId};

/// Set the runtime weight of a region.
#[derive(Debug, Args)]
#[command(after_help = "\
A runtime weight works under every policy. If the region declares the weight 100, then 20 or 20% leaves it \
a fifth of its traffic and sends the rest to the next regions. Tied regions share traffic by weight instead: 20 \
beside 100 gets a sixth. If a pool declares its own `weights`, 20% multiplies the region's entry by 0.2. A region with weight 0 gets traffic only if no other \
region is up. A weight set with --pool overrides the region's weight in that pool. \
The weight stays until you clear it or the traffic file declares another weight.

With --for, the previous weight returns after that time. A second set-weight with --for replaces the weight and \
its expiry, and the same previous weight returns. A set-weight without --for, or with --clear, cancels the expiry.

Examples:
  gslbctl set-weight fra 50% --for 2h --wait  # half of its traffic for 2 hours
  gslbctl set-weight fra 0 --plan             # preview where its traffic goes
  gslbctl set-weight fra 20 --pool web --reason \"web release\"
  gslbctl set-weight fra --clear              # return to the declared weight
  gslbctl set-weight fra 20 --expect 1.42     # only if last set at 1.42")]
pub struct SetWeight {
    /// The region.
    pub region: RegionId,
    /// The new weight: 0 to 1000, or a percentage of the declared weight such as 50% (rounded to a whole weight).
    #[arg(value_parser = weight, allow_negative_numbers = true)]
    #[arg(required_unless_present = "clear", conflicts_with = "clear")]
    pub weight: Option<NewWeight>,
    /// Return to the previous weight after this time, such as 30m or 2h; at most 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration, conflicts_with = "clear")]
    pub lasts: Option<String>,
    /// Return to the declared weight.
    #[arg(long)]
    pub clear: bool,
    /// Set the weight only in this pool.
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
pub enum NewWeight {
    Absolute(u16),
    /// A percentage of the region's declared weight.
    Percent(u16),
}

/// Parses a weight. A leading sign is rejected, because the user may mean a relative change, which is not supported.
fn weight(text: &str) -> Result<NewWeight, String> {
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

impl SetWeight {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let SteeringArgs { override_safety, emergency, expect, how } = self.steering;
        if emergency && !self.clear && self.lasts.is_none() {
            let message = "an emergency weight must expire: add --for, such as --for 4h";
            return Err(CtlError::Usage(message.to_owned()));
        }
        let (weight, percent) = match self.weight {
            Some(NewWeight::Absolute(weight)) => (Some(weight), None),
            Some(NewWeight::Percent(percent)) => (None, Some(percent)),
            None => (None, None),
        };
        let change = ChangeRequest::Weight(WeightRequest {
            region: self.region,
            pool: self.pool,
            app: self.app,
            weight,
            percent,
            lasts: self.lasts,
            reason: self.reason,
            expect: expect.expect,
            override_safety,
            emergency,
        });
        session.change(&change, &how).await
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
}
