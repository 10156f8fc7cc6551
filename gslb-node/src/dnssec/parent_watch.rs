//! Looks up the DS records at the parent zones. A wrong DS record makes validating resolvers reject every answer.

use futures::stream::{self, StreamExt};
use gslb_api::{DsValidation, ParentLine};
use gslb_dns_client::keys::{Dnskey, Validation};
use gslb_dns_client::parent::{ParentDs, ds_at_parent};
use gslb_model::DnsName;
use gslb_state::State;
use gslb_state::dnssec::{SignedZone, Stage};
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

/// The results of the lookups for one zone.
#[derive(Clone, Default)]
struct Observation {
    /// The records of the last successful lookup.
    ds: ParentDs,
    seen_ms: u64,
    failed: Option<String>,
}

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
    let mut observed: BTreeMap<DnsName, Observation> = BTreeMap::new();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        // The keys may have changed, and the lookups can take long.
        records.send_replace(judge_all(&state, &observed));

        let lookups = zones(&state).into_iter().map(async |zone| {
            let found = ds_at_parent(&zone.to_string(), &fixed).await;
            let last = observed.get(&zone).cloned().unwrap_or_default();
            (zone, merge_lookup(last, found, now_ms(&state)))
        });
        let found =
            stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS).collect::<BTreeMap<_, _>>();
        observed = found.await;
        records.send_replace(judge_all(&state, &observed));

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
fn merge_lookup(last: Observation, found: Result<ParentDs, String>, seen_ms: u64) -> Observation {
    match found {
        Ok(mut ds) => {
            // Keep the longest TTL seen, because caches may still hold an earlier record with that TTL.
            ds.ttl_s = ds.ttl_s.max(last.ds.ttl_s);
            Observation { ds, seen_ms, failed: None }
        }
        Err(reason) => Observation { failed: Some(reason), ..last },
    }
}

fn judge_all(state: &State, observed: &BTreeMap<DnsName, Observation>) -> ParentRecords {
    let lines = observed.iter().map(|(zone, seen)| (zone.clone(), judge(state, zone, seen)));
    Arc::new(lines.collect())
}

/// Validates the keys of a zone with the observed DS records.
fn judge(state: &State, zone: &DnsName, seen: &Observation) -> ParentLine {
    let keys = state.dnssec.get(zone).map(signing_keys).unwrap_or_default();
    let mut valid_keys = Vec::new();
    let validation = match seen.ds.validate(zone, &keys) {
        Validation::Insecure => DsValidation::Insecure,
        Validation::Bogus => DsValidation::Bogus,
        Validation::Secure(tags) => {
            valid_keys.extend(tags);
            DsValidation::Secure
        }
    };

    ParentLine {
        keys: seen.ds.tags().into_iter().collect(),
        validation: (seen.seen_ms > 0).then_some(validation),
        valid_keys,
        ttl_s: seen.ds.ttl_s,
        seen_ms: seen.seen_ms,
        failed: seen.failed.clone(),
    }
}

/// Returns the published keys that sign the DNSKEY RRset.
fn signing_keys(signed: &SignedZone) -> Vec<Dnskey> {
    let second = signed.rollover.iter().filter(|rollover| rollover.is_published());
    let kept = signed.kept_keys.iter().filter(|key| key.sealed.is_some());

    let mut keys = vec![signed.dnskey()];
    keys.extend(second.map(|rollover| rollover.dnskey()));
    keys.extend(kept.map(|key| key.dnskey()));
    keys.into_iter().map(|rdata| Dnskey { rdata, is_signing: true }).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::dnssec::warnings::tests::signed;
    use gslb_data_path::compile::built_names::ds_rdata;
    use gslb_dns_client::keys::Ds;

    pub(in crate::dnssec) fn right_ds(zone: &DnsName, dnskey: &[u8]) -> Ds {
        Ds(ds_rdata(zone.wire(), dnskey))
    }

    /// Returns a DS record with the tag of a key, and another digest.
    pub(in crate::dnssec) fn mistyped_ds(zone: &DnsName, dnskey: &[u8]) -> Ds {
        let mut record = right_ds(zone, dnskey);
        record.0[4] ^= 1;
        record
    }

    /// Returns the line for a zone whose parent has `records`, with a TTL of 60 s.
    pub(in crate::dnssec) fn line(state: &State, zone: &DnsName, records: &[Ds]) -> ParentLine {
        let ds = ParentDs { rrsets: [records.to_vec()].into(), ttl_s: 60 };
        judge(state, zone, &Observation { ds, seen_ms: 1, failed: None })
    }

    #[test]
    fn failed_lookup_keeps_records_and_longest_ttl() {
        let found = ParentDs { rrsets: [vec![Ds(vec![0, 7])]].into(), ttl_s: 3_600 };
        let first = merge_lookup(Observation::default(), Ok(found.clone()), 1);

        let silent = merge_lookup(first, Err("no answer".to_owned()), 2);
        assert_eq!(silent.ds, found);
        assert_eq!(silent.seen_ms, 1);
        assert_eq!(silent.failed.as_deref(), Some("no answer"));

        let gone = merge_lookup(silent, Ok(ParentDs::default()), 3);
        assert_eq!(gone.ds, ParentDs { rrsets: BTreeSet::new(), ttl_s: 3_600 });
        assert_eq!(gone.failed, None);
    }

    #[test]
    fn one_server_with_a_wrong_record_makes_the_zone_bogus() {
        let (zone, state) = signed(true);
        let dnskey = state.dnssec[&zone].dnskey();
        let right = vec![right_ds(&zone, &dnskey)];
        for (other_server, expected) in [
            (vec![], DsValidation::Secure),
            (vec![mistyped_ds(&zone, &dnskey)], DsValidation::Bogus),
        ] {
            let ds = ParentDs { rrsets: [right.clone(), other_server].into(), ttl_s: 60 };
            let seen = Observation { ds, seen_ms: 1, failed: None };
            assert_eq!(judge(&state, &zone, &seen).validation, Some(expected));
        }
    }
}
