//! The arguments that `drain`, `force`, `clear` and `set-weight` share.

use super::clear::Clear;
use crate::change::{Expect, PlanOrWait};
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, OverrideRequest, OverrideWord};
use gslb_model::{AppId, EndpointId, PoolId};
use gslb_state::AddressRange;

#[derive(Debug, Args)]
#[group(skip)]
pub struct Target {
    /// The region or endpoint, or an IP address or prefix, which stands for every endpoint that has it.
    #[arg(value_parser = id_or_range)]
    pub target: String,
    /// Limit the change of a region, address or prefix to this pool.
    #[arg(long)]
    pub pool: Option<PoolId>,
    /// Limit the change to the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    pub app: Option<AppId>,
}

/// Parses an ID, an address or a prefix, and returns its canonical form. An IPv4 address is also a valid ID, and is left
/// for the node to interpret.
fn id_or_range(text: &str) -> Result<String, String> {
    match text.parse::<EndpointId>() {
        Ok(id) => Ok(id.into()),
        Err(_) if AddressRange::resembles(text) => Ok(text.parse::<AddressRange>()?.0.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct OverrideArgs {
    /// The duration, such as 30m or 2h; at most 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    #[arg(required_unless_present_any = ["permanent", "clear"], conflicts_with = "permanent")]
    pub lasts: Option<String>,
    /// Keep the override until it is cleared.
    #[arg(long, conflicts_with = "emergency")]
    pub permanent: bool,
    /// Same as `gslbctl clear`.
    #[arg(long, hide = true, conflicts_with_all = ["lasts", "permanent"])]
    pub clear: bool,
    /// The reason, for `status` and the audit trail.
    #[arg(long, required_unless_present = "clear")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub steering: SteeringArgs,
}

/// The options of every change to an override or a weight.
#[derive(Debug, Args)]
#[group(skip)]
pub struct SteeringArgs {
    /// Ignore drills, safety rules and capacity limits (admins only; needs --reason).
    #[arg(long)]
    pub override_safety: bool,
    /// Without a quorum, serve the change on the reachable nodes and commit it later. Needs --reason and, except to
    /// clear something, --for of at most 24h.
    #[arg(long, requires = "reason")]
    pub emergency: bool,
    #[command(flatten)]
    pub expect: Expect,
    #[command(flatten)]
    pub how: PlanOrWait,
}

impl OverrideArgs {
    /// Sets an override, or clears the existing override if `kind` is `None`.
    pub(super) async fn set(
        self,
        session: &Session,
        target: Target,
        kind: Option<OverrideWord>,
    ) -> Result<()> {
        let Self { lasts, permanent, clear: _, reason, steering } = self;
        let reason = reason.unwrap_or_default();
        let Some(kind) = kind else {
            return Clear { target, reason, steering }.run(session).await;
        };
        let Target { target, pool, app } = target;
        let change = ChangeRequest::Override(OverrideRequest {
            target,
            pool,
            app,
            kind,
            reason,
            lasts,
            permanent,
            expect: steering.expect.expect,
            override_safety: steering.override_safety,
            emergency: steering.emergency,
        });
        session.change(&change, &steering.how).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_is_an_id_an_address_or_a_prefix() {
        for (text, expected) in [
            ("Web-FRA-1", "web-fra-1"),
            ("192.0.2.1", "192.0.2.1"),
            ("192.0.2.1/32", "192.0.2.1/32"),
            ("[2001:DB8::1]", "2001:db8::1/128"),
            ("2001:db8::/48", "2001:db8::/48"),
        ] {
            assert_eq!(id_or_range(text).as_deref(), Ok(expected));
        }
        assert!(id_or_range("192.0.2.1/24").unwrap_err().contains("did you mean 192.0.2.0/24"));
        assert!(id_or_range("a b").unwrap_err().contains("an identifier is"));
    }
}
