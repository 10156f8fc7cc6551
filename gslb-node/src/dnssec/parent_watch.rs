//! Looks up the DS records at the parent zones. A wrong DS record makes validating resolvers reject every answer.

use futures::stream::{self, StreamExt};
use gslb_api::ParentLine;
use gslb_dns_client::parent::ds_at_parent;
use gslb_model::DnsName;
use gslb_state::State;
use gslb_state::dnssec::Stage;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::config::DnsServer;
use crate::context::now_ms;

/// The two intervals between DS lookups. The first is the normal interval, and the second applies while a DS record is
/// expected to change.
const POLL_INTERVALS: (Duration, Duration) = (Duration::from_secs(300), Duration::from_secs(10));
/// Maximum number of concurrent lookups.
const CONCURRENT_LOOKUPS: usize = 8;

/// The DS records at the parents, by zone.
pub(crate) type ParentRecords = Arc<BTreeMap<DnsName, ParentLine>>;

pub(crate) async fn run(
    servers: Vec<DnsServer>,
    mut states: watch::Receiver<Arc<State>>,
    records: watch::Sender<ParentRecords>,
) {
    let fixed_address = |server: &DnsServer| match server {
        DnsServer::At(address) => Some(*address),
        DnsServer::System => None,
    };
    let fixed: Vec<SocketAddr> = servers.iter().filter_map(fixed_address).collect();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let before = Arc::clone(&records.borrow());
        let lookups = zones(&state).into_iter().map(async |zone| {
            let found = ds_at_parent(&zone.to_string(), &fixed).await;
            let last = before.get(&zone).cloned().unwrap_or_default();
            (zone, merge_lookup(last, found, now_ms(&state)))
        });
        let found =
            stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS).collect::<BTreeMap<_, _>>();
        records.send_replace(Arc::new(found.await));
        let is_awaited = state.dnssec.values().any(|signed| {
            signed.rollover.as_ref().is_some_and(|rollover| rollover.stage == Stage::Previous)
                || signed.disabling.is_some_and(|disabling| disabling.until_ms.is_none())
        });
        let pause = if is_awaited { POLL_INTERVALS.1 } else { POLL_INTERVALS.0 };
        let (keys, known) = (Arc::clone(&state.dnssec), zones(&state));
        drop(state);
        let has_changed =
            |now: &Arc<State>| !Arc::ptr_eq(&now.dnssec, &keys) || zones(now) != known;
        if let Ok(Err(_)) = timeout(pause, states.wait_for(has_changed)).await {
            return;
        }
    }
}

/// Returns the served zones, and the removed zones that still have a key.
fn zones(state: &State) -> BTreeSet<DnsName> {
    state.config.zones.keys().chain(state.dnssec.keys()).cloned().collect()
}

/// Merges the result of a lookup into `last`, the previous observation.
fn merge_lookup(
    last: ParentLine,
    found: Result<(BTreeSet<u16>, u32), String>,
    seen_ms: u64,
) -> ParentLine {
    match found {
        // Keep the longest TTL seen, because caches may still hold an earlier record with that TTL.
        Ok((keys, ttl_s)) => ParentLine {
            keys: keys.into_iter().collect(),
            ttl_s: ttl_s.max(last.ttl_s),
            seen_ms,
            failed: None,
        },
        Err(reason) => ParentLine { failed: Some(reason), ..last },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_lookup_keeps_records_and_longest_ttl() {
        let first = merge_lookup(ParentLine::default(), Ok((BTreeSet::from([7]), 3_600)), 1);
        assert_eq!((&first.keys[..], first.ttl_s, &first.failed), (&[7][..], 3_600, &None));
        let silent = merge_lookup(first.clone(), Err("no answer".to_owned()), 2);
        assert_eq!((&silent.keys, silent.seen_ms), (&first.keys, first.seen_ms));
        assert_eq!(silent.failed.as_deref(), Some("no answer"));
        let gone = merge_lookup(silent, Ok((BTreeSet::new(), 0)), 3);
        assert_eq!((gone.keys.len(), gone.ttl_s, gone.failed), (0, 3_600, None));
    }
}
