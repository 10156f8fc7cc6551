//! Tests of probes that read the age of a process from a further page.

use crate::probe::check::prober::Prober;
use crate::probe::observation::Observation;
use gslb_model::Check;
use gslb_model::monitor::HttpCheck;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::super::http_live::{get, prober};
use super::*;

/// The pages of one kind of load balancer.
struct Pages {
    program: BalancerKind,
    path: &'static str,
    /// Returns the page at `path` for a number of requests, all of which have failed.
    counters: fn(u64) -> String,
    age_path: &'static str,
    age: String,
}

fn nginx_plus() -> Pages {
    let now = "2026-03-01T12:00:00.000Z";
    Pages {
        program: BalancerKind::Nginx,
        path: "/api/9/http/upstreams",
        counters: |count| {
            let peer = json!({ "state": "up", "requests": count, "responses": { "5xx": count } });
            json!({ "web": { "peers": [peer] } }).to_string()
        },
        age_path: "/api/9/nginx",
        age: json!({ "load_timestamp": now, "timestamp": now }).to_string(),
    }
}

fn envoy() -> Pages {
    Pages {
        program: BalancerKind::Envoy,
        path: "/stats",
        counters: |count| {
            format!(
                "cluster.web.membership_total: 1\ncluster.web.membership_healthy: 1\n\
                 cluster.web.upstream_rq_completed: {count}\ncluster.web.upstream_rq_5xx: {count}\n"
            )
        },
        age_path: "/server_info",
        age: json!({ "state": "LIVE", "uptime_current_epoch": "0s" }).to_string(),
    }
}

/// Answers requests for `pages`, which are pairs of path and body, and all other requests with the status 403.
async fn serve(listener: &TcpListener, pages: &[(&str, &str)]) {
    loop {
        let mut stream = BufReader::new(listener.accept().await.unwrap().0);
        let mut request = String::new();
        while stream.read_line(&mut request).await.unwrap() > "\r\n".len() {}

        let path = request.split([' ', '?']).nth(1).unwrap();
        let response = match pages.iter().find(|(known, _)| *known == path) {
            Some((_, body)) => {
                format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())
            }
            None => "HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n".to_owned(),
        };
        stream.write_all(response.as_bytes()).await.unwrap();
    }
}

/// Probes a load balancer before and after a reload, and returns the errors that count.
async fn errors_after_reload(pages: &Pages, allows_age_page: bool) -> u64 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let check = BalancerCheck {
        program: pages.program,
        http: HttpCheck { path: pages.path.to_owned(), ..get(None) },
        backend: None,
        frontends: Vec::new(),
        adds_stats: false,
    };
    let prober = prober(listener.local_addr().unwrap(), Check::Balancer(check));

    let mut errors = 0;
    for count in [900, 7] {
        let counters = (pages.counters)(count);
        let mut served = vec![(pages.path, counters.as_str())];
        if allows_age_page {
            served.push((pages.age_path, pages.age.as_str()));
        }
        let observation = tokio::select! {
            observation = prober.probe() => observation,
            () = serve(&listener, &served) => unreachable!(),
        };
        assert!(observation.ok, "{}", observation.reason);
        errors = observation.load.unwrap().latest_errors.unwrap().total.errors;
    }
    errors
}

#[tokio::test]
async fn errors_count_after_a_reload_and_the_page_with_the_age_is_optional() {
    for pages in [nginx_plus(), envoy()] {
        assert_eq!(errors_after_reload(&pages, true).await, 7, "{}", pages.path);
        assert_eq!(errors_after_reload(&pages, false).await, 0, "{}", pages.path);
    }
}

fn envoy_hosts(healthy: u8) -> String {
    format!("cluster.web.membership_total: 2\ncluster.web.membership_healthy: {healthy}\n")
}

fn ready_prober(listener: &TcpListener, adds_stats: bool) -> Prober {
    let check = BalancerCheck {
        program: BalancerKind::Envoy,
        http: HttpCheck { path: "/ready".to_owned(), ..get(None) },
        backend: None,
        frontends: Vec::new(),
        adds_stats,
    };
    prober(listener.local_addr().unwrap(), Check::Balancer(check))
}

/// Probes a live Envoy that has these statistics, or denies them.
async fn probe_ready(prober: &Prober, listener: &TcpListener, stats: Option<&str>) -> Observation {
    let mut served = vec![("/ready", "LIVE\n")];
    served.extend(stats.map(|page| ("/stats", page)));
    tokio::select! {
        observation = prober.probe() => observation,
        () = serve(listener, &served) => unreachable!(),
    }
}

#[tokio::test]
async fn envoy_without_a_path_needs_a_working_server_where_it_offers_its_statistics() {
    let (working, failed) = (envoy_hosts(1), envoy_hosts(0));
    for (adds_stats, stats, passes) in [
        (true, Some(working.as_str()), true),
        (true, Some(failed.as_str()), false),
        (true, Some("server.state: 0\n"), true),
        (true, Some("<html>Sign in</html>"), true),
        (true, None, true),
        (false, Some(failed.as_str()), true),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let observation = probe_ready(&ready_prober(&listener, adds_stats), &listener, stats).await;
        assert_eq!(observation.ok, passes, "{stats:?}: {}", observation.reason);
    }
}

#[tokio::test]
async fn envoy_stays_down_while_its_statistics_are_unavailable() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = ready_prober(&listener, true);
    let (working, failed) = (envoy_hosts(1), envoy_hosts(0));
    for (stats, passes) in
        [(Some(&failed), false), (None, false), (Some(&working), true), (None, true)]
    {
        let observation = probe_ready(&prober, &listener, stats.map(String::as_str)).await;
        assert_eq!(observation.ok, passes, "{stats:?}: {}", observation.reason);
    }
}

#[tokio::test]
async fn hanging_optional_page_is_no_part_of_the_response_time() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = ready_prober(&listener, true);
    let serve_only_ready = async {
        let mut unanswered = Vec::new();
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut request = String::new();
            while stream.read_line(&mut request).await.unwrap() > "\r\n".len() {}
            if request.starts_with("GET /ready ") {
                let response = "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nLIVE";
                stream.write_all(response.as_bytes()).await.unwrap();
            } else {
                unanswered.push(stream);
            }
        }
    };
    let observation = tokio::select! {
        observation = prober.probe() => observation,
        () = serve_only_ready => unreachable!(),
    };
    // The probe waits for `/stats` for half of its timeout of 5 s.
    assert!(observation.ok && observation.took.as_millis() < 2_500, "{observation:?}");
}
