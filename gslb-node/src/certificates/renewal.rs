//! Renews this node's certificate with a new key before it expires, if the cluster issued the certificate.

use gslb_identity::{Identity, NodeKey, Validity};
use std::time::Duration;
use tokio::time::sleep;

use super::issuing::new_certificate;
use crate::context::Context;
use gslb_clock as clock;
use std::sync::Arc;

/// Interval between checks of whether the certificate is due for renewal.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Pause after each renewal attempt.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Requests a new certificate whenever two thirds of the current certificate's lifetime have passed.
pub(crate) async fn run(context: Arc<Context>) {
    let identity = &context.identity;
    let mut ticks = clock::ticks(POLL_INTERVAL);
    loop {
        ticks.tick().await;
        let now_s = i64::try_from(clock::unix_ms() / 1_000).unwrap_or(i64::MAX);
        if !identity.is_signed_by_nodes() || !is_due(identity.validity(), now_s) {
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

fn is_due(validity: Validity, now_s: i64) -> bool {
    let lifetime_s = validity.ends_s.saturating_sub(validity.begins_s);
    now_s.saturating_sub(validity.begins_s) >= lifetime_s / 3 * 2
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

    #[test]
    fn renewal_is_due_after_two_thirds_of_lifetime() {
        let validity = Validity { begins_s: 100, ends_s: 400, authority_ends_s: 9_000 };
        for (now_s, due) in [(0, false), (299, false), (300, true), (400, true), (9_000, true)] {
            assert_eq!(is_due(validity, now_s), due, "{now_s}");
        }
        // A certificate that the cluster issues is valid for 90 days. Its renewal is due 30 days before expiry, so it
        // is renewed before the status shows a warning.
        let day = 86_400;
        let granted = Validity { begins_s: -day, ends_s: 90 * day, authority_ends_s: 0 };
        assert!(!is_due(granted, 59 * day) && is_due(granted, 60 * day));
    }
}
