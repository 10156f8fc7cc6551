//! Notes the new addresses that no probe tests, although their endpoints have a monitor.

use super::changed::{fallback_subjects, new_fallbacks};
use gslb_model::text::abbreviated_list;
use gslb_model::{Config, Endpoint, Pool, Target, differing};
use gslb_state::State;
use gslb_state::command::PutConfig;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of addresses that a note lists.
const LISTED_MAX: usize = 10;

/// Returns one note for each reason why new addresses are untested. A revert and the first apply get none, because
/// neither is judged by probes.
pub(crate) fn untested_notes(before: &State, put: &PutConfig) -> Vec<String> {
    let (old, next) = (&*before.config, &*put.config);
    if put.past.is_some() || old.pools.is_empty() {
        return Vec::new();
    }
    let mut untested = BTreeMap::<&str, Vec<String>>::new();
    for pool in differing(&old.pools, &next.pools).into_iter().filter_map(|id| next.pools.get(id)) {
        for endpoint in &pool.endpoints {
            let Endpoint { id, target, .. } = endpoint;
            if old.endpoint(id).is_none_or(|(_, old)| old.target != *target)
                && let Some(reason) = reason(next, pool, endpoint)
            {
                untested.entry(reason).or_default().push(format!("{target} of {id}"));
            }
        }
    }
    let mut fallbacks = new_fallbacks(old, next);
    fallbacks.retain(|(id, _)| {
        next.pools.get(id).is_some_and(|it| next.monitors_in(it).next().is_some())
    });
    if !fallbacks.is_empty() {
        let next = State { config: Arc::clone(&put.config), ..before.clone() };
        let probed = fallback_subjects(&next, &fallbacks).into_iter().map(|it| it.endpoint.target);
        let addresses = fallbacks.iter().map(|(_, address)| Target::Address(*address));
        for address in &BTreeSet::from_iter(addresses) - &BTreeSet::from_iter(probed) {
            let reason = "the monitor of the pool cannot check a fallback";
            untested.entry(reason).or_default().push(address.to_string());
        }
    }
    let note = |(reason, addresses): (&str, Vec<String>)| {
        let noun = if addresses.len() == 1 { "address" } else { "addresses" };
        let addresses = abbreviated_list(addresses, LISTED_MAX);
        format!("not tested: the new {noun} {addresses}, because {reason}")
    };
    untested.into_iter().map(note).collect()
}

/// Returns why a passing check does not show that an endpoint's address works. Returns `None` if it does, or if the
/// endpoint has no check.
fn reason(config: &Config, pool: &Pool, endpoint: &Endpoint) -> Option<&'static str> {
    let monitor = config.monitor_of(pool, endpoint)?;
    let leaves = config.leaves(monitor);
    if !leaves.iter().all(|leaf| leaf.check.sends_probes()) {
        Some("the monitor depends on pushed results")
    } else if endpoint.probe_target() != endpoint.target {
        Some("the probes go to a separate `probe` address")
    } else {
        let is_inverted = |invert: bool| invert != (monitor.invert && !leaves.contains(&monitor));
        let passes_in_silence = leaves.iter().all(|leaf| is_inverted(leaf.invert));
        passes_in_silence.then_some("an inverted check passes without a response")
    }
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, traffic_file};
    use gslb_test_traffic::TrafficFile;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn preview_and_reply_note_the_untested_addresses() {
        let file = |host: u8| {
            let mut file = TrafficFile::extending(traffic_file());
            file.monitor("tcp", "tcp").port(80);
            file.monitor("push", "push");
            file.monitor("inverted", "tcp").port(80).value("invert", true);
            let address = |net: u8| format!("127.0.{net}.{host}");
            file.pool("probed").monitor("tcp");
            file.endpoint("direct", "fra").address(address(1));
            file.endpoint("apart", "fra").address(address(2)).probe("127.0.9.1");
            file.endpoint("port", "fra").address(address(3)).probe(address(3) + ":81");
            file.endpoint("same", "fra").address("127.0.4.1").probe(address(9));
            file.pool("pushed").monitor("push");
            file.endpoint("pushed", "fra").address(address(5));
            file.pool("inverted").monitor("inverted");
            file.endpoint("inverted", "fra").address(address(6));
            file.finish()
        };
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config?no_probe=true", &file(1)).await;
        for path in ["/v1/config?dry_run=true", "/v1/config?no_probe=true"] {
            let reply = node.request_ok("PUT", path, &file(2)).await;
            let notes = reply["notes"].as_array().unwrap().iter().filter_map(|it| it.as_str());
            let untested = notes.filter_map(|it| it.strip_prefix("not tested: the new address "));
            let expected = [
                "127.0.6.2 of inverted, because an inverted check passes without a response",
                "127.0.5.2 of pushed, because the monitor depends on pushed results",
                "127.0.2.2 of apart, because the probes go to a separate `probe` address",
            ];
            assert_eq!(Vec::from_iter(untested), expected, "{reply}");
        }
    }
}
