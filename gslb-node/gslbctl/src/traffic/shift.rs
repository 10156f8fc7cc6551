//! The `gslbctl shift` command.

use crate::app::InApp;
use crate::change::{Expect, PlanOrWait};
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ShiftRequest};
use gslb_model::{DnsName, PoolId};

/// Give one of a name's pools a share of its answers.
#[derive(Debug, Args)]
#[command(after_help = "\
The name must list several `pools` for the same clients. The other pools divide the rest by their declared weights. If \
several pools are shifted, the newest shift gets its share first. A pool with 0% is a standby, and a pool without a \
healthy endpoint passes its share on. The share stays until you clear it or the traffic file changes the shares of \
these pools. `gslbctl weights` lists the shifts, and `gslbctl undo REVISION` reverts one.

Examples:
  gslbctl shift www.shop.example web-green 10% --plan    # preview a canary
  gslbctl shift www.shop.example web-green 10% --for 1h  # ends by itself
  gslbctl shift www.shop.example web-green 100% --wait   # switch over
  gslbctl shift www.shop.example web-green --clear       # the file's weights")]
pub struct Shift {
    /// The steered name.
    pub name: DnsName,
    /// The pool.
    pub pool: PoolId,
    /// The pool's share of the answers, from 0% to 100%, such as 10% or 0.5%.
    #[arg(value_name = "SHARE", value_parser = per_mille, allow_negative_numbers = true)]
    #[arg(required_unless_present = "clear", conflicts_with = "clear")]
    pub per_mille: Option<u16>,
    /// Return to the previous share after this time, such as 30m or 2h; at most 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration, conflicts_with = "clear")]
    pub lasts: Option<String>,
    /// End the shift of this pool.
    #[arg(long)]
    pub clear: bool,
    #[command(flatten)]
    app: InApp,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    pub reason: String,
    /// Ignore safety rules and capacity limits (admins only; needs --reason).
    #[arg(long)]
    pub override_safety: bool,
    #[command(flatten)]
    pub expect: Expect,
    #[command(flatten)]
    pub how: PlanOrWait,
}

/// Parses a percentage with at most one decimal. A plain number is rejected, because it could be meant as a weight.
pub(crate) fn per_mille(text: &str) -> Result<u16, String> {
    let parse = || {
        let number = text.trim().strip_suffix('%')?.trim_end();
        let (whole, tenth) = number.split_once('.').unwrap_or((number, "0"));
        let digits = format!("{whole}{tenth}");
        let is_plain =
            tenth.len() == 1 && !number.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
        digits.parse().ok().filter(|share| is_plain && *share <= 1000)
    };
    parse()
        .ok_or_else(|| "expected a share from 0% to 100% in steps of 0.1%, such as 10%".to_owned())
}

impl Shift {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.app.check_pool(session, &self.pool).await?;
        let Self { name, pool, per_mille, lasts, reason, override_safety, expect, how, .. } = self;
        let expect = expect.expect;
        let request =
            ShiftRequest { name, pool, per_mille, lasts, reason, expect, override_safety };
        session.change(&ChangeRequest::Shift(request), &how).await
    }
}

#[cfg(test)]
mod tests {
    use super::per_mille;

    #[test]
    fn share_is_a_percentage_with_one_decimal() {
        for (text, share) in [("10%", 100), ("0%", 0), ("0.5 %", 5), (".5%", 5), ("100.0%", 1000)] {
            assert_eq!(per_mille(text), Ok(share), "{text}");
        }
        for text in ["10", "%", "100.1%", "0.05%", "+5%", "-5%", "5.%", "1e1%", "99999%"] {
            assert!(per_mille(text).is_err(), "{text}");
        }
    }
}
