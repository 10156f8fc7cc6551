//! Decides when to remove the keys of another side, which stay published after that side has rejoined.

use gslb_api::ParentLine;
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use gslb_state::dnssec::{KeptKey, ReleaseKeptKeys, SignedZone};
use gslb_state::{Command, State};
use std::collections::{BTreeMap, BTreeSet};

/// Returns a command for each zone with a kept key that has expired, or that the parent zone no longer refers to.
pub(super) fn releases(
    state: &State,
    parents: &BTreeMap<DnsName, ParentLine>,
    now_ms: u64,
    steady_ms: u64,
) -> Vec<Command> {
    let release = |(zone, signed): (&DnsName, &SignedZone)| {
        let parent = parents.get(zone).filter(|parent| parent.failed.is_none());
        let has_no_ds = |key: &&KeptKey| {
            // The other side's rollover may have asked for a DS record that the parent has yet to publish, so an
            // absent record counts only once the key's answers have expired.
            key.awaits_parent
                && key.until_ms <= now_ms
                && parent.is_some_and(|parent| !parent.keys.contains(&key_tag(&key.dnskey())))
        };
        let without_ds: BTreeSet<Vec<u8>> =
            signed.kept_keys.iter().filter(has_no_ds).map(|key| key.public.clone()).collect();
        let is_due =
            !without_ds.is_empty() || signed.kept_keys.iter().any(|key| key.has_expired(now_ms));
        let ds_ttl_ms = parent.map_or(0, |parent| u64::from(parent.ttl_s) * 1_000);
        (is_due && state.longest_ttl_ms(zone).max(ds_ttl_ms).min(CACHED_MS_MAX) <= steady_ms)
            .then(|| ReleaseKeptKeys { zone: zone.clone(), without_ds, ds_ttl_ms })
    };
    state.dnssec.iter().filter_map(release).map(Command::ReleaseKeptKeys).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::warnings::tests::signed;
    use std::sync::Arc;

    #[test]
    fn kept_ksk_stays_while_the_parent_may_refer_to_it() {
        let (zone, mut state) = signed(true);
        let public = vec![9; 32];
        let key = KeptKey { public, is_ksk: true, sealed: None, awaits_parent: true, until_ms: 5 };
        let tag = key_tag(&key.dnskey());
        let mut released = |key: &KeptKey, tags: &[u16], failed: Option<&str>, now_ms| {
            Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().kept_keys = vec![key.clone()];
            let failed_lookup = failed.is_some();
            let (keys, failed) = (tags.to_vec(), failed.map(str::to_owned));
            let parent =
                ParentLine { keys, ttl_s: 60, seen_ms: 1, failed, ..ParentLine::default() };
            let parents = [(zone.clone(), parent)].into();
            assert!(failed_lookup || releases(&state, &parents, now_ms, 59_999).is_empty());
            match releases(&state, &parents, now_ms, u64::MAX).pop()? {
                Command::ReleaseKeptKeys(release) => {
                    Some((release.without_ds.len(), release.ds_ttl_ms))
                }
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(released(&key, &[tag], None, 5), None);
        assert_eq!(released(&key, &[], Some("timed out"), 5), None);
        assert_eq!(released(&key, &[], None, 4), None);
        assert_eq!(released(&key, &[], None, 5), Some((1, 60_000)));
        let waiting = KeptKey { awaits_parent: false, ..key };
        assert_eq!(released(&waiting, &[], Some("timed out"), 4), None);
        assert_eq!(released(&waiting, &[], Some("timed out"), 5), Some((0, 0)));
    }
}
