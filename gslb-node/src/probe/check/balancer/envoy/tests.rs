//! Tests with pages in the formats that the handlers of Envoy's admin interface write.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::super::stats::testing::{describe, load_of};
use super::super::unanswered::testing::abandoned_between;
use super::{Age, age_path, not_ready, parse, parse_age, paths};
use crate::probe::failure::Evidence;
use crate::probe::target::LegacyFigures;

const NEW: LegacyFigures = LegacyFigures { counts_rows: false, backend_connections: false };
const OLD: LegacyFigures = LegacyFigures { counts_rows: true, backend_connections: true };

/// A cluster's name, and its healthy, degraded, excluded and failed hosts.
type Members<'n> = (&'n str, [u64; 4]);

/// A host's health flags, weight and priority.
type Host<'f> = (&'f str, u32, u32);

fn verdict(page: &str, backend: Option<&str>) -> String {
    describe(parse(page, None, backend, NEW)).replace(", 0 connections", "")
}

/// Returns `/stats` in the format of Prometheus, as text and as JSON.
fn statistics(server: &[(&str, u64)], clusters: &[Members<'_>]) -> [String; 3] {
    let mut all: Vec<(String, String, u64)> = Vec::new();
    for (name, hosts) in clusters {
        let counts = [hosts[0], hosts[1], hosts[2], hosts.iter().sum()];
        for (gauge, count) in ["healthy", "degraded", "excluded", "total"].into_iter().zip(counts) {
            let dotted = format!("cluster.{name}.membership_{gauge}");
            let (tag, rest) = dotted["cluster.".len()..].split_once('.').unwrap();
            let rest = rest.replace(['.', '-'], "_");
            let tagged = format!("cluster_{rest}{{envoy_cluster_name=\"{tag}\"}}");
            all.push((dotted, tagged, count));
        }
    }
    for (name, value) in server {
        all.push((format!("server.{name}"), format!("server_{name}{{}}"), *value));
    }
    let (mut prometheus, mut text, mut items) = (String::new(), String::new(), Vec::new());
    for (dotted, tagged, value) in all {
        prometheus += &format!("# TYPE envoy_x gauge\nenvoy_{tagged} {value}\n");
        text += &format!("{dotted}: {value}\n");
        items.push(json!({ "name": dotted, "value": value }));
    }
    [prometheus, text, json!({ "stats": items }).to_string()]
}

/// Returns `/clusters` as text and as JSON, for one cluster `web`.
fn cluster_pages(hosts: &[Host<'_>]) -> [String; 2] {
    let mut text =
        "web::default_priority::max_connections::1024\nweb::added_via_api::false\n".to_owned();
    let mut statuses = Vec::new();
    for (number, (flags, weight, priority)) in hosts.iter().enumerate() {
        let prefix = format!("web::[2001:db8::{number}]:80");
        text += &format!(
            "{prefix}::cx_active::0\n{prefix}::hostname::\n{prefix}::health_flags::{flags}\n\
             {prefix}::weight::{weight}\n{prefix}::region::\n{prefix}::priority::{priority}\n\
             {prefix}::success_rate::-1\n"
        );
        let mut health = json!({ "eds_health_status": "HEALTHY" });
        for flag in flags.split('/').skip(1) {
            let (key, value): (&str, Value) = match flag {
                "failed_eds_health" => ("eds_health_status", "UNHEALTHY".into()),
                "degraded_eds_health" => ("eds_health_status", "DEGRADED".into()),
                "eds_status_draining" => ("eds_health_status", "DRAINING".into()),
                "degraded_active_hc" => ("failed_active_degraded_check", true.into()),
                "failed_active_hc" => ("failed_active_health_check", true.into()),
                same => (same, true.into()),
            };
            health[key] = value;
        }
        let stats = json!([{ "type": "GAUGE", "name": "cx_active" }]);
        statuses.push(json!({ "stats": stats, "health_status": health, "weight": weight, "priority": priority }));
    }
    [
        text,
        json!({ "cluster_statuses": [{ "name": "web", "host_statuses": statuses }] }).to_string(),
    ]
}

#[test]
fn no_server_state_confirms_a_failure() {
    let web = [("web", [3, 0, 0, 0])];
    for (name, number) in [("DRAINING", 1), ("PRE_INITIALIZING", 2), ("INITIALIZING", 3)] {
        let expected = format!("Doubtful Envoy is {name}");
        assert_eq!(describe(Err(not_ready(&format!("{name}\n")))), expected);
        assert_eq!(verdict(&json!({ "version": "1", "state": name }).to_string(), None), expected);
        for page in statistics(&[("state", number), ("live", 0)], &web) {
            assert_eq!(verdict(&page, Some("web")), expected);
        }
        let [clusters, _] = cluster_pages(&[("healthy", 1, 0)]);
        assert_eq!(describe(parse(&clusters, Some(name), None, NEW)), expected);
    }
    for page in statistics(&[("state", 0), ("live", 0)], &web) {
        assert_eq!(verdict(&page, None), "Doubtful Envoy is DRAINING");
    }
    for page in ["LIVE\n", r#"{"state":"LIVE"}"#, "server.live: 1\n"] {
        assert_eq!(verdict(page, None), "100 LIVE");
    }
    assert_eq!(not_ready("no healthy upstream").evidence, Evidence::ServerError);
    assert!(verdict("<html>", None).contains("is `path` right?"));
}

#[test]
fn stopped_listeners_are_a_planned_stop() {
    let drained = "Doubtful Envoy has stopped its listeners";
    for (stopped, active, epoch, expected) in [
        (0, 0, 0, "100 1 of 1 servers up"),
        (1, 2, 0, "100 1 of 1 servers up"),
        (2, 2, 0, drained),
        (2, 2, 1, "100 1 of 1 servers up"),
    ] {
        let [prometheus, text, _] =
            statistics(&[("live", 1), ("hot_restart_epoch", epoch)], &[("web", [1, 0, 0, 0])]);
        let lines = format!(
            "listener_manager.listener_stopped: {stopped}\nlistener_manager.total_listeners_active: {active}\n"
        );
        let samples = lines.replace("listener_manager.", "envoy_listener_manager_");
        let (prometheus, text) = (prometheus + &samples.replace(':', "{}"), text + &lines);
        assert_eq!([verdict(&prometheus, None), verdict(&text, Some("web"))], [expected; 2]);
        let [clusters, _] = cluster_pages(&[("healthy", 1, 0)]);
        for page in ["LIVE\n", &clusters] {
            assert_eq!(parse(page, ["LIVE\n", &text], None, NEW).is_err(), expected == drained);
        }
    }
}

#[test]
fn only_the_needed_statistics_are_requested() {
    let is_requested = |path: &str, name: &str| {
        let filter = path.split_once("filter=").unwrap().1;
        let filter = percent_encoding::percent_decode_str(filter).decode_utf8().unwrap();
        regex::Regex::new(&filter).unwrap().is_match(name)
    };
    let (one, _) = paths("/stats?format=json", Some("outbound|80||web"));
    let ((all, _), (ready, more)) = (paths("/stats/prometheus", None), paths("/ready", None));
    assert!(one.starts_with("/stats?format=json&filter=") && ready == "/ready", "{one}");
    for (name, expected) in [
        ("server.live", [true, true, true]),
        ("server.uptime", [true, true, true]),
        ("server.hot_restart_epoch", [true, true, true]),
        ("listener_manager.listener_stopped", [true, true, true]),
        ("listener_manager.total_listeners_active", [true, true, true]),
        ("server.total_connections", [true, true, false]),
        ("listener.0.0.0.0_80.downstream_cx_active", [true, true, false]),
        ("cluster.outbound|80||web;.membership_healthy", [true, true, false]),
        ("cluster.outbound|80||web.upstream_rq_5xx", [true, true, false]),
        ("cluster.outbound|80||web.upstream_rq_time", [true, true, false]),
        ("cluster.outbound|80||web.upstream_rq_retry", [true, true, false]),
        ("cluster.outbound|80||web.upstream_rq_retry_overflow", [false, false, false]),
        ("cluster.api.membership_total", [false, true, false]),
        ("cluster.outbound|80||web.upstream_rq_timeout", [false, false, false]),
    ] {
        assert_eq!([&one, &all, &more[0]].map(|path| is_requested(path, name)), expected, "{name}");
    }
    for path in ["/stats?filter=web", "/metrics"] {
        assert_eq!(paths(path, None), (path.to_owned(), Vec::new()));
    }
    assert_eq!(paths("/admin/clusters?format=json", None).1[0], "/admin/ready");
    assert!(paths("/admin/clusters", None).1[1].starts_with("/admin/stats?filter="));
}

#[test]
fn age_is_that_of_the_current_process() {
    // Envoy 1.40 reports this two seconds after a hot restart.
    let info = json!({ "state": "LIVE", "uptime_current_epoch": "2s", "uptime_all_epochs": "15s" });
    assert_eq!(parse_age(&info.to_string()), Some(Age::exact(2)));
    assert_eq!(parse_age("<html>"), None);

    for path in ["/admin/stats/prometheus", "/admin/stats?filter=a/b", "/admin/clusters"] {
        assert_eq!(age_path(path).as_deref(), Some("/admin/server_info"), "{path}");
    }
    assert_eq!(age_path("/ready"), None);

    for page in statistics(&[("uptime", 10)], &[("web", [1, 0, 0, 0])]) {
        assert_eq!(parse(&page, None, None, NEW).ok().unwrap().age, Some(Age::exact(15)));
    }
}

#[test]
fn statistics_count_degraded_hosts_but_no_internal_clusters() {
    let (one, dead) = ([1, 0, 0, 0], [0, 0, 0, 3]);
    let cases: [(&[Members<'_>], Option<&str>, &str); 11] = [
        (&[("web", [1, 0, 1, 1])], None, "33 1 of 3 servers up"),
        (&[("web", [0, 3, 0, 0])], None, "100 3 of 3 servers up, 3 degraded"),
        (
            &[("web", [0, 0, 2, 0])],
            None,
            "Doubtful 2 of 2 servers draining or not checked yet, none up",
        ),
        (&[("web", dead), ("xds_cluster", one)], None, "ServerError 0 of 3 servers up"),
        (
            &[("web", dead), ("xds-grpc", one), ("agent", one)],
            None,
            "ServerError 0 of 3 servers up",
        ),
        (&[("web", dead), ("agent", one)], None, "25 1 of 4 servers up"),
        (
            &[("web", [0; 4]), ("xds_cluster", one)],
            None,
            "Doubtful Envoy has no cluster with hosts",
        ),
        (&[("jaeger", dead)], None, "ServerError 0 of 3 servers up"),
        (&[("web", dead), ("zipkin", one)], Some("zipkin"), "100 1 of 1 servers up"),
        (
            &[("web", dead), ("web.my-shop.svc", one)],
            Some("web.my-shop.svc"),
            "100 1 of 1 servers up",
        ),
        (&[("web", one)], Some("we"), "Doubtful Envoy has no cluster we"),
    ];
    for (clusters, backend, expected) in cases {
        for page in statistics(&[("state", 0), ("live", 1)], clusters) {
            assert_eq!(verdict(&page, backend), expected, "{page}");
        }
    }
    let istio = "envoy_cluster_membership_total{cluster_name=\"outbound|80||a.b\"} 2\n\
                 envoy_cluster_membership_healthy{cluster_name=\"outbound|80||a.b\"} 1\n";
    assert_eq!(verdict(istio, Some("outbound|80||a.b")), "50 1 of 2 servers up");
}

#[test]
fn hosts_count_by_flags_weights_and_priorities() {
    let (up, failed) = (("healthy", 1, 0), ("/failed_active_hc/active_hc_timeout", 1, 0));
    let flagged = |flags: &'static str| (flags, 1, 0);
    let drained = "Doubtful 1 of 1 servers draining or not checked yet, none up";
    let cases: [(&[Host<'_>], &str); 10] = [
        (&[("healthy", 3, 0), flagged("/failed_outlier_check")], "75 1 of 2 servers up"),
        (&[flagged("/pending_dynamic_removal")], "100 1 of 1 servers up"),
        (
            &[flagged("/degraded_active_hc"), flagged("/degraded_eds_health")],
            "100 2 of 2 servers up, 2 degraded",
        ),
        (&[failed, flagged("/failed_eds_health")], "ServerError 0 of 2 servers up"),
        (&[flagged("/eds_status_draining")], drained),
        (&[flagged("/failed_active_hc/excluded_via_immediate_hc_fail")], drained),
        (
            &[flagged("/failed_active_hc/pending_active_hc")],
            "Doubtful 1 of 1 servers not checked yet, none up",
        ),
        (&[up, ("/failed_active_hc", 1, 1)], "100 1 of 1 servers up"),
        (&[up, up, up, failed, ("healthy", 1, 1)], "75 3 of 4 servers up"),
        (&[up, failed, failed, ("healthy", 1, 1)], "66 2 of 4 servers up, backup servers in use"),
    ];
    for (hosts, expected) in cases {
        for page in cluster_pages(hosts) {
            assert_eq!(verdict(&page, None), expected, "{page}");
        }
    }
    let managed = "manager::added_via_api::false\nmanager::192.0.2.1:80::health_flags::healthy\n\
                   web::added_via_api::true\nweb::192.0.2.2:80::health_flags::/failed_active_hc\n";
    assert_eq!(verdict(managed, None), "ServerError 0 of 1 servers up");
}

#[test]
fn every_field_of_host_health_status_is_understood() {
    for (field, expected) in [
        ("failed_active_health_check", "ServerError"),
        ("failed_outlier_check", "ServerError"),
        ("failed_active_degraded_check", "100 1 of 1 servers up, 1 degraded"),
        ("pending_dynamic_removal", "100 1 of 1 servers up"),
        ("pending_active_hc", "Doubtful"),
        ("excluded_via_immediate_hc_fail", "Doubtful"),
    ] {
        let host = json!({ "health_status": { field: true, "eds_health_status": "HEALTHY" } });
        let page = json!({ "cluster_statuses": [{ "name": "web", "host_statuses": [host] }] });
        assert!(verdict(&page.to_string(), None).starts_with(expected), "{field}");
    }
}

#[test]
fn load_counts_clients_unless_the_old_meaning_applies() {
    let [mut page, ..] = statistics(
        &[("total_connections", 90)],
        &[("web", [1, 1, 0, 0]), ("xds_cluster", [2, 0, 0, 0])],
    );
    for (metric, labels, value) in [
        ("upstream_cx_active", "", 4),
        ("upstream_rq_pending_active", "", 5),
        ("upstream_rq_completed", "", 6),
        ("external_upstream_rq_completed", "", 6),
        ("upstream_rq_time_sum", "", 7),
        ("upstream_rq_xx", "envoy_response_code_class=\"2\",", 5),
        ("upstream_rq_xx", "envoy_response_code_class=\"5\",", 1),
    ] {
        for name in ["web", "xds_cluster"] {
            page += &format!(
                "envoy_cluster_{metric}{{{labels}envoy_cluster_name=\"{name}\"}} {value}\n"
            );
        }
    }
    assert_eq!(load_of(parse(&page, None, None, NEW)), (Some(90), Some(5), None, [6, 1, 7]));
    let old = describe(parse(&page, None, None, OLD));
    assert_eq!(old, "75 2 of 2 servers up, 1 degraded, 8 connections");
    let listeners = "server.live: 1\nlistener.0.0.0.0_80.downstream_cx_active: 3\n\
                     listener.0.0.0.0_80.worker_0.downstream_cx_active: 3\n\
                     listener.admin.downstream_cx_active: 1\n";
    assert_eq!(verdict(listeners, None), "100 LIVE, 3 connections");
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(9_901),
        failure_persistence: None,
        ..ProptestConfig::with_cases(200)
    })]

    #[test]
    fn all_formats_give_the_same_verdict(counts in prop::array::uniform4(0..3_u64)) {
        let flags = ["healthy", "/degraded_active_hc", "/eds_status_draining", "/failed_active_hc"];
        let hosts = flags.into_iter().zip(counts).flat_map(|(flags, count)| vec![(flags, 1, 0); count as usize]);
        let hosts: Vec<Host<'_>> = hosts.collect();
        let pages = statistics(&[], &[("web", counts)]).into_iter().chain(cluster_pages(&hosts));
        let verdicts: Vec<String> = pages.map(|page| verdict(&page, Some("web"))).collect();
        prop_assert!(verdicts.iter().all(|other| *other == verdicts[0]), "{:?}", verdicts);
        prop_assert_eq!(verdicts[0].contains(" servers up") && !verdicts[0].starts_with("ServerError"), counts[0] + counts[1] > 0);
    }

    #[test]
    fn cut_pages_with_any_numbers_give_a_valid_share(counts in prop::array::uniform4(0..u64::MAX / 4), cut in 0..600_usize) {
        let pages = statistics(&[("live", 1)], &[("web", counts)]);
        for page in pages.into_iter().chain(cluster_pages(&[("healthy", u32::MAX, u32::MAX)])) {
            let stats = parse(&page[..cut.min(page.len())], None, None, NEW);
            if let Some((part, whole)) = stats.ok().and_then(|stats| stats.weights) {
                prop_assert!(part <= whole && whole > 0);
            }
        }
    }
}

#[test]
fn clusters_page_takes_the_final_responses_from_the_statistics() {
    // Envoy 1.40 counts this after five requests that a retry has rescued, and five that a circuit breaker has rejected.
    let clusters = "web::192.0.2.1:80::rq_error::5\nweb::192.0.2.1:80::rq_total::10\n\
                    web::192.0.2.1:80::health_flags::healthy\nfull:1::192.0.2.1:80::rq_total::0\n\
                    full:1::192.0.2.1:80::health_flags::healthy\n";
    let statistics = "cluster.web.membership_total: 1\ncluster.web.retry.upstream_rq_5xx: 5\n\
                      cluster.web.upstream_rq_completed: 5\ncluster.full_1.membership_total: 1\n\
                      cluster.full_1.upstream_rq_5xx: 5\ncluster.full_1.upstream_rq_completed: 5\n";
    for (backend, expected) in [("web", (5, 0)), ("full:1", (5, 5))] {
        let counters = parse(clusters, [statistics], Some(backend), NEW).ok().unwrap().counters;
        assert_eq!((counters.requests, counters.errors), expected, "{backend}");
    }
    assert!(paths("/clusters", Some("web")).1[2].contains("upstream_rq_5xx"));
}

/// Returns `/stats` as text and in the format of Prometheus, for a cluster `web` with the given request counters.
fn request_pages([total, completed, active, retries, redirects]: [u64; 5]) -> [String; 2] {
    let [mut prometheus, mut text, _] = statistics(&[], &[("web", [1, 0, 0, 0])]);
    for (name, value) in [
        ("upstream_rq_total", total),
        ("upstream_rq_completed", completed),
        ("upstream_rq_active", active),
        ("upstream_rq_retry", retries),
        ("upstream_internal_redirect_succeeded_total", redirects),
    ] {
        text += &format!("cluster.web.{name}: {value}\n");
        prometheus += &format!("envoy_cluster_{name}{{envoy_cluster_name=\"web\"}} {value}\n");
    }
    [text, prometheus]
}

#[test]
fn only_requests_that_end_without_a_response_are_abandoned() {
    // Envoy 1.40 counts this for ten requests of each kind. Thirty ordinary requests are added.
    let idle = [1, 1, 0, 0, 0];
    let none = Some((0, 0));
    let [clusters, _] = cluster_pages(&[("healthy", 1, 0)]);
    for (kind, earlier, later, expected) in [
        ("client gives up", idle, [41, 31, 0, 0, 0], Some((10, 250))),
        ("response, or aborted download", idle, [41, 41, 0, 0, 0], none),
        ("retry", idle, [47, 41, 0, 6, 0], none),
        ("internal redirect", idle, [51, 41, 0, 0, 10], none),
        ("request waits", idle, [41, 31, 10, 0, 0], none),
        ("waiting request is answered", [11, 1, 10, 0, 0], [41, 41, 0, 0, 0], none),
        ("download runs", idle, [41, 41, 10, 0, 0], none),
        ("download ends", [11, 11, 10, 0, 0], [41, 41, 0, 0, 0], none),
        ("TCP proxy", [0; 5], [40, 0, 0, 0, 0], None),
    ] {
        for (earlier, later) in request_pages(earlier).into_iter().zip(request_pages(later)) {
            let direct = |page: &str| parse(page, None, None, NEW);
            assert_eq!(abandoned_between(direct(&earlier), direct(&later)), expected, "{kind}");

            let added = |page: &str| parse(&clusters, [page], None, NEW);
            assert_eq!(abandoned_between(added(&earlier), added(&later)), expected, "{kind}");
        }
    }
    assert!(paths("/clusters", Some("web")).1[2].contains("upstream_rq_active"));
}
