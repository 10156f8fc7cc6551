//! Remembers the last request of each secondary server that this node refused, as the cause of a warning.
//!
//! A key name is not secret, so a request is attributed to a secondary only if it comes from one of its addresses.

use crate::zones::refusals::Cause;
use gslb_model::DnsName;
use gslb_state::secondaries::{Secondaries, Secondary};
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Number of source addresses of accepted transfers that are kept for each secondary.
const ADDRESSES_MAX: usize = 16;
/// How long a refusal is reported. The secondary may since have been repaired, and use another node.
const REPORTED_FOR: Duration = Duration::from_secs(3_600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RefusedRequest {
    pub(super) cause: Cause,
    pub(super) source: IpAddr,
    /// Whether the request named the secondary's key, and failed the TSIG verification.
    pub(super) has_wrong_key: bool,
    at: Instant,
}

#[derive(Default)]
struct History {
    addresses: VecDeque<IpAddr>,
    refused: Option<RefusedRequest>,
}

#[derive(Default)]
pub(in crate::zones) struct SecondaryRequests(BTreeMap<String, History>);

impl SecondaryRequests {
    /// Records that a transfer request of the secondary `name` was authorized.
    pub(in crate::zones) fn note_authorized(&mut self, name: &str, source: IpAddr) {
        let history = self.0.entry(name.to_owned()).or_default();
        history.refused = None;
        history.addresses.retain(|known| *known != source);
        history.addresses.push_front(source);
        history.addresses.truncate(ADDRESSES_MAX);
    }

    /// Ends the key errors of the secondaries with `key`, because a request from `source` had a valid signature.
    pub(in crate::zones) fn note_verified(
        &mut self,
        all: &Secondaries,
        key: &DnsName,
        source: IpAddr,
    ) {
        for (name, history) in &mut self.0 {
            if all.get(name).is_some_and(|secondary| secondary.key.as_ref() == Some(key)) {
                history.refused.take_if(|last| last.source == source && last.cause.is_key_error());
            }
        }
    }

    pub(in crate::zones) fn note_refused(
        &mut self,
        all: &Secondaries,
        key: Option<&DnsName>,
        source: IpAddr,
        cause: Cause,
        at: Instant,
    ) {
        // A request for an unknown zone does not explain why a known zone is behind.
        if cause == Cause::NoZone {
            return;
        }
        // Secondaries may share an address, so a key in the request selects among them.
        let is_key_in_use = key.is_some() && all.values().any(|known| known.key.as_ref() == key);
        for (name, secondary) in all {
            let has_key = is_key_in_use && key == secondary.key.as_ref();
            if (has_key || !is_key_in_use) && self.is_address_of(name, secondary, source) {
                let has_wrong_key = has_key && cause.is_key_error();
                let refused = RefusedRequest { cause, source, has_wrong_key, at };
                self.0.entry(name.clone()).or_default().refused = Some(refused);
            }
        }
    }

    fn is_address_of(&self, name: &str, secondary: &Secondary, source: IpAddr) -> bool {
        secondary.from.iter().any(|prefix| prefix.contains(source))
            || secondary.notify.iter().any(|address| address.ip() == source)
            || self.0.get(name).is_some_and(|history| history.addresses.contains(&source))
    }

    pub(super) fn last_refused(&self, name: &str, now: Instant) -> Option<RefusedRequest> {
        self.0.get(name)?.refused.filter(|last| now.duration_since(last.at) < REPORTED_FOR)
    }

    pub(super) fn forget_removed(&mut self, all: &Secondaries) {
        self.0.retain(|name, _| all.contains_key(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_is_attributed_by_a_recent_address_until_the_key_works() {
        let (key, now): (DnsName, _) = ("k.".parse().unwrap(), Instant::now());
        let secondary = Secondary { key: Some(key.clone()), ..Secondary::default() };
        let all = Secondaries::from([("ns2".to_owned(), secondary)]);
        let address = |last: usize| IpAddr::from([192, 0, 2, last as u8]);
        let mut requests = SecondaryRequests::default();
        (0..=ADDRESSES_MAX).for_each(|last| requests.note_authorized("ns2", address(last)));

        requests.note_refused(&all, Some(&key), address(0), Cause::BadSignature, now);
        assert_eq!(requests.last_refused("ns2", now), None);
        requests.note_refused(&all, Some(&key), address(1), Cause::BadSignature, now);
        assert!(requests.last_refused("ns2", now).unwrap().has_wrong_key);
        assert_eq!(requests.last_refused("ns2", now + REPORTED_FOR), None);
        requests.note_verified(&all, &key, address(2));
        assert!(requests.last_refused("ns2", now).is_some(), "another server has the key");
        requests.note_verified(&all, &key, address(1));
        assert_eq!(requests.last_refused("ns2", now), None);

        requests.note_refused(&all, None, address(1), Cause::NotAllowed, now);
        assert!(!requests.last_refused("ns2", now).unwrap().has_wrong_key);
    }

    #[test]
    fn key_selects_among_secondaries_with_the_same_address() {
        let (key, now): (DnsName, _) = ("k.".parse().unwrap(), Instant::now());
        let plain =
            Secondary { from: vec!["192.0.2.0/24".parse().unwrap()], ..Secondary::default() };
        let keyed = Secondary { key: Some(key.clone()), ..plain.clone() };
        let all = Secondaries::from([("keyed".to_owned(), keyed), ("plain".to_owned(), plain)]);
        let mut requests = SecondaryRequests::default();
        requests.note_refused(&all, Some(&key), [192, 0, 2, 1].into(), Cause::NeedsTls, now);
        assert!(requests.last_refused("keyed", now).is_some());
        assert_eq!(requests.last_refused("plain", now), None);
    }
}
