//! Tests for endpoints that have their own `monitor` setting.

use super::fallback_tests::fails;
use super::verdict_tests::{ALL, traffic};
use crate::bench::{Bench, read};
use crate::{EndpointState, Generation, StateSource};
use gslb_model::document;
use gslb_test_traffic::TrafficFile;

/// Returns a traffic file in which the endpoints of region `sin` have the given `monitor` setting.
fn with_setting(setting: &str) -> String {
    let mut file = TrafficFile::extending(traffic("", ""));
    file.monitor("strict", "icmp").string("quorum", "any");
    file.finish().replace("region = \"sin\"", &format!("region = \"sin\"\nmonitor = {setting}"))
}

fn all_up(text: &str) -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 3, text);
    (1..=3).for_each(|node| bench.vote(node, true, &ALL));
    bench.pass(3_600_000);
    bench
}

#[test]
fn own_monitor_decides_with_its_quorum() {
    let mut bench = all_up(&with_setting("\"strict\""));
    bench.vote(1, false, &["fra-1", "sin-1"]);
    assert_eq!(bench.down(), ["sin-1"]);
}

#[test]
fn turning_monitor_off_drops_health_and_later_votes() {
    let mut bench = all_up(&traffic("", ""));
    (1..=3).for_each(|node| bench.vote(node, false, &["sin-1"]));
    assert_eq!(bench.down(), ["sin-1"]);
    bench.put(&with_setting("false"));
    (1..=3).for_each(|node| bench.vote(node, false, &["sin-1", "sin-2", "fra-1"]));
    assert_eq!(bench.down(), ["fra-1"]);
    assert_eq!(bench.state_of("sin-1"), (EndpointState::Up, StateSource::NoMonitor));
}

#[test]
fn confirmed_outage_moves_clients_to_unmonitored_endpoints() {
    for (confirmed, down) in [(&ALL[..4], &ALL[..4]), (&ALL[..0], &ALL[..0])] {
        let mut bench = all_up(&with_setting("false"));
        (1..=3).for_each(|node| fails(&mut bench, node, confirmed));
        assert_eq!(bench.down(), down);
    }
}

#[test]
fn setting_needs_generation_15_and_survives_export() {
    for setting in ["false", "\"strict\""] {
        let config = read(&with_setting(setting));
        assert_eq!(read(&document::write(&config)), config);
    }
}

#[test]
fn own_monitor_must_exist_and_needs_monitor_of_pool() {
    let errors =
        |text: &str| document::read(text, None, &|_| Err(String::new())).unwrap_err().to_string();
    let unknown = errors(&with_setting("\"strikt\""));
    assert!(unknown.contains("[sin-1].monitor: there is no monitor strikt"), "{unknown}");
    let alone = errors(&with_setting("\"strict\"").replace("monitor = \"m\"\n", ""));
    assert!(alone.contains("the pool has no monitor to replace"), "{alone}");
}
