//! Renews this node's certificate with a new key before it expires, if the cluster issued the certificate.

use gslb_identity::{Identity, NodeKey, Validity};
use gslb_state::State;
use std::time::Duration;
use tokio::time::sleep;

use super::issuing::new_certificate;
use crate::context::Context;
use gslb_clock as clock;
use std::sync::Arc;

/// Interval between checks of whether the certificate is due for renewal.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Time before its expiry at which a 90-day certificate is renewed, in seconds. `status` warns a day later.
const RENEW_BEFORE_S: i64 = 31 * 86_400;
/// Pause after each renewal attempt.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Requests a new certificate whenever one is due.
pub(crate) async fn run(context: Arc<Context>) {
    let identity = &context.identity;
    let mut ticks = clock::ticks(POLL_INTERVAL);
    loop {
        ticks.tick().await;
        let now_s = i64::try_from(context.cluster.voters_ms() / 1_000).unwrap_or(i64::MAX);
        if !identity.is_signed_by_nodes()
            || !is_due(identity.validity(), &context.cluster.state(), now_s)
        {
            continue;
        }
        match renew(&context, identity).await {
            // The file watcher validates and loads the new files, as if an operator had replaced them.
            Ok(()) => tracing::info!("certificate renewed"),
            Err(reason) => tracing::warn!(%reason, "cannot renew the certificate; retrying"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Returns whether a new certificate would last longer, and is either needed soon or would be the last one.
fn is_due(own: Validity, state: &State, now_s: i64) -> bool {
    let issuer_ends_s = state.joining.issuer.as_ref().map_or(0, |it| it.ends_s.cast_signed());
    // An issuer that outlasts this node's CAs belongs to a new CA, which the node does not trust yet.
    let is_last = issuer_ends_s <= own.authority_ends_s;
    issuer_ends_s > own.ends_s && (is_last || own.ends_s.saturating_sub(now_s) <= RENEW_BEFORE_S)
}

/// Generates a key, obtains a certificate for it from the cluster, and replaces the key and certificate files.
async fn renew(context: &Context, identity: &Identity) -> Result<(), String> {
    let text = |error: gslb_identity::IdentityError| error.to_string();
    let key = NodeKey::create().map_err(text)?;
    let certificate = new_certificate(context, &key.request().map_err(text)?).await?;
    key.replace(identity.dir(), &certificate).map_err(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::joining::SealedIssuer;

    #[test]
    fn renewal_needs_a_longer_certificate_from_a_trusted_ca() {
        let day = 86_400;
        let own = Validity { begins_s: -day, ends_s: 90 * day, authority_ends_s: 900 * day };
        for (issuer_days, today, due) in
            [(900, 0, true), (901, 58, false), (901, 59, true), (90, 89, false)]
        {
            let mut state = State::default();
            let issuer = SealedIssuer { sealed: Vec::new(), ends_s: issuer_days * 86_400 };
            Arc::make_mut(&mut state.joining).issuer = Some(issuer);
            assert_eq!(is_due(own, &state, today * day), due, "{issuer_days} {today}");
        }
    }
}
