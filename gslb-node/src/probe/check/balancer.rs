//! Load balancer checks. They read from a statistics page whether the balancer accepts clients, which share of its
//! servers is up, and how high its load is.

use gslb_api::BalancerLoad;
use gslb_clock as clock;
use gslb_model::monitor::{BalancerCheck, BalancerKind};
use serde_json::Value;
use std::net::SocketAddr;

use super::counted::{BalancerCounters, CounterHistory};
use super::http::HttpProbe;
use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::Passed;
use crate::probe::tls::TlsSettings;

pub(super) struct BalancerProbe {
    http: HttpProbe,
    program: BalancerKind,
    backend: Option<String>,
    history: CounterHistory,
}

/// The values parsed from a load balancer's statistics page.
#[derive(Default)]
struct Stats {
    /// Number of servers that are up, and total number of servers. `None` if the page does not list servers.
    servers: Option<(usize, usize)>,
    load: BalancerLoad,
    counters: BalancerCounters,
}

impl BalancerProbe {
    pub(super) fn new(
        check: &BalancerCheck,
        address: SocketAddr,
        tls: &TlsSettings,
    ) -> Result<Self, String> {
        let http = HttpProbe::new(&check.http, address, tls)?.with_full_body();
        let (program, backend) = (check.program, check.backend.clone());
        Ok(Self { http, program, backend, history: CounterHistory::default() })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let page = self.http.page().await?;
        let page = String::from_utf8_lossy(&page);
        let backend = self.backend.as_deref();
        let page = match self.program {
            BalancerKind::Haproxy => haproxy(&page, backend),
            BalancerKind::Nginx if page.trim_start().starts_with(['{', '[']) => {
                nginx_api(&page, backend)
            }
            BalancerKind::Nginx => nginx_status(&page),
            BalancerKind::Envoy if page.contains("envoy_") => envoy_stats(&page, backend),
            BalancerKind::Envoy => match page.trim() {
                // Envoy is ready, but this page has no load data.
                "LIVE" => {
                    let load = Some(BalancerLoad::default());
                    return Ok(Passed { load, ..Passed::with_reason("LIVE") });
                }
                state => Err(out_of_service(format!("Envoy is not LIVE: {state}"), false)),
            },
        };
        let mut page = page?;
        self.history.update_rates(clock::now(), page.counters, &mut page.load);
        page.evaluate()
    }
}

/// Builds the failure for a load balancer that must get no new clients.
///
/// `is_down` is false if an operator took the balancer out of service. Such a failure counts as weaker evidence,
/// because stopping all balancers at once is probably a mistake.
pub(super) fn out_of_service(reason: impl Into<String>, is_down: bool) -> Failure {
    let evidence = if is_down { Evidence::Refusal } else { Evidence::Doubtful };
    Failure { reason: reason.into(), evidence }
}

impl Stats {
    fn evaluate(self) -> Result<Passed, Failure> {
        let count = |number: usize| u64::try_from(number).ok();
        let load = Some(BalancerLoad {
            servers_up: self.servers.and_then(|(up, _)| count(up)),
            servers: self.servers.and_then(|(_, all)| count(all)),
            ..self.load
        });
        let connections = self.load.connections.map(|count| format!("{count} connections"));
        let Some((up, all)) = self.servers else {
            return Ok(Passed { load, ..Passed::with_reason(connections.unwrap_or_default()) });
        };
        let summary = format!("{up} of {all} servers up");
        if up == 0 {
            return Err(out_of_service(summary, true));
        }
        let percent = u8::try_from(up * 100 / all.max(1)).unwrap_or(100).max(1);
        let summary =
            connections.map_or(summary.clone(), |connections| format!("{summary}, {connections}"));
        Ok(Passed { level: Some(percent), load, ..Passed::with_reason(summary) })
    }
}

/// Parses HAProxy's CSV statistics (management guide, section 9.1).
fn haproxy(page: &str, backend: Option<&str>) -> Result<Stats, Failure> {
    let text = page.trim_start().trim_start_matches("# ");
    let mut reader = csv::ReaderBuilder::new().flexible(true).from_reader(text.as_bytes());
    let unreadable =
        || Failure::from("the response is not HAProxy statistics as CSV: is `path` right?");
    let headers = reader.headers().map_err(|_| unreadable())?.clone();
    let column =
        |name: &str| headers.iter().position(|header| header == name).ok_or_else(unreadable);
    let (proxy, server, status) = (column("pxname")?, column("svname")?, column("status")?);
    let sessions = column("scur")?;
    // These columns are optional: older versions lack them, and TCP proxies leave them empty.
    let optional =
        |name: &str| headers.iter().position(|header| header == name).unwrap_or(usize::MAX);
    let [queued, time, errors] = ["qcur", "rtime", "hrsp_5xx"].map(optional);
    let replies = ["1xx", "2xx", "3xx", "4xx", "5xx", "other"]
        .map(|class| optional(&format!("hrsp_{class}")));
    let (mut up, mut stopped, mut all) = (0, 0, 0);
    let (mut connections, mut queue, mut times, mut counters) =
        (0, 0, 0, BalancerCounters::default());
    for row in reader.records().map_while(Result::ok) {
        let cell = |at: usize| row.get(at).unwrap_or_default();
        if backend.is_some_and(|wanted| wanted != cell(proxy)) {
            continue;
        }
        match cell(server) {
            "FRONTEND" => {}
            "BACKEND" => {
                let number = |at: usize| cell(at).parse::<u64>().unwrap_or(0);
                connections += number(sessions);
                queue += number(queued);
                let requests = replies.into_iter().map(number).sum::<u64>();
                counters.requests += requests;
                counters.errors += number(errors);
                // `rtime` is the backend's average over its last 1,024 requests. Weight it by the backend's request
                // count.
                times += number(time) * requests;
            }
            _ => {
                all += 1;
                // A server in `UP 1/3` is failing checks but still gets clients. Servers in `DRAIN` or `MAINT` get no
                // clients.
                up += usize::from(cell(status).starts_with("UP") || cell(status) == "no check");
                stopped += usize::from(
                    ["DRAIN", "MAINT"].iter().any(|prefix| cell(status).starts_with(prefix)),
                );
            }
        }
    }
    match (all, backend) {
        (0, Some(backend)) => Err(format!("HAProxy has no backend {backend} with servers").into()),
        (0, None) => Err("HAProxy has no backend with servers".into()),
        _ if up == 0 && stopped > 0 => Err(out_of_service(
            format!("{stopped} of {all} servers in MAINT or DRAIN, none up"),
            false,
        )),
        _ => Ok(Stats {
            servers: Some((up, all)),
            load: BalancerLoad {
                connections: Some(connections),
                queue: Some(queue),
                response_ms: times.checked_div(counters.requests),
                ..BalancerLoad::default()
            },
            counters,
        }),
    }
}

/// Parses the `stub_status` page of nginx, which has no information about upstream servers.
fn nginx_status(page: &str) -> Result<Stats, Failure> {
    let count = page.trim_start().strip_prefix("Active connections:");
    let count = count.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
    if count.is_none() {
        return Err("this is not the page of stub_status: is `path` right?".into());
    }
    // The request count is the third number in the line below "accepts handled requests".
    let mut numbers =
        page.lines().skip(1).filter_map(|line| line.split_whitespace().nth(2)?.parse().ok());
    let counters =
        BalancerCounters { requests: numbers.next().unwrap_or(0), ..BalancerCounters::default() };
    let load = BalancerLoad { connections: count, ..BalancerLoad::default() };
    Ok(Stats { load, counters, ..Stats::default() })
}

/// Parses one upstream, or all upstreams, from the NGINX Plus API.
fn nginx_api(page: &str, backend: Option<&str>) -> Result<Stats, Failure> {
    let value: Value = serde_json::from_str(page).map_err(|error| error.to_string())?;
    let peers_of = |upstream: &Value| upstream.get("peers").and_then(Value::as_array).cloned();
    let peers: Vec<Value> = match (peers_of(&value), backend, &value) {
        (Some(peers), ..) => peers,
        (None, Some(name), _) => value.get(name).and_then(peers_of).unwrap_or_default(),
        (None, None, Value::Object(all)) => all.values().filter_map(peers_of).flatten().collect(),
        _ => Vec::new(),
    };
    if peers.is_empty() {
        return Err("the NGINX API reports no such upstream: is `path` right?".into());
    }
    let up = peers.iter().filter(|peer| peer.get("state").is_some_and(|state| state == "up"));
    let sum = |field: fn(&Value) -> Option<u64>| peers.iter().filter_map(field).sum::<u64>();
    let requests = sum(|peer| peer.get("requests")?.as_u64());
    let times =
        sum(|peer| Some(peer.get("requests")?.as_u64()? * peer.get("response_time")?.as_u64()?));
    Ok(Stats {
        servers: Some((up.count(), peers.len())),
        load: BalancerLoad {
            connections: Some(sum(|peer| peer.get("active")?.as_u64())),
            response_ms: times.checked_div(requests).filter(|ms| *ms > 0),
            ..BalancerLoad::default()
        },
        counters: BalancerCounters {
            requests,
            errors: sum(|peer| peer.get("responses")?.get("5xx")?.as_u64()),
            time_ms: 0,
        },
    })
}

/// Parses Envoy's statistics in Prometheus format.
fn envoy_stats(page: &str, cluster: Option<&str>) -> Result<Stats, Failure> {
    let cluster_label = |cluster: &str| format!("envoy_cluster_name=\"{cluster}\"");
    let sum_of = |metric: &str, label: &str| -> u64 {
        let lines = page.lines().filter_map(|line| line.strip_prefix(metric)?.strip_prefix('{'));
        let lines = lines.filter(|line| line.contains(label));
        let lines =
            lines.filter(|line| cluster.is_none_or(|name| line.contains(&cluster_label(name))));
        lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok()).sum::<f64>() as u64
    };
    let sum = |metric: &str| sum_of(metric, "");
    let servers =
        ["healthy", "total"].map(|suffix| sum(&format!("envoy_cluster_membership_{suffix}")));
    let [up, all] = servers.map(|count| usize::try_from(count).unwrap_or(usize::MAX));
    if all == 0 {
        return Err("Envoy reports no such cluster with members".into());
    }
    Ok(Stats {
        servers: Some((up, all)),
        load: BalancerLoad {
            connections: Some(sum("envoy_cluster_upstream_cx_active")),
            queue: Some(sum("envoy_cluster_upstream_rq_pending_active")),
            ..BalancerLoad::default()
        },
        counters: BalancerCounters {
            requests: sum("envoy_cluster_upstream_rq_completed"),
            errors: sum_of("envoy_cluster_upstream_rq_xx", "envoy_response_code_class=\"5\""),
            time_ms: sum("envoy_cluster_upstream_rq_time_sum"),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const HAPROXY: &str = "\
# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin,bout,dreq,dresp,ereq,econ,eresp,wretr,wredis,status,weight,act,bck,
web,FRONTEND,,,9,9,2000,9,0,0,0,0,0,,,,,OPEN,,,,
shop,s1,0,0,4,4,,9,0,0,,0,,0,0,0,0,UP,1,1,0,
shop,s2,0,0,3,4,,9,0,0,,0,,0,0,0,0,UP 1/3,1,1,0,
shop,s3,0,0,0,4,,9,0,0,,0,,0,0,0,0,DRAIN,1,1,0,
shop,s4,0,0,0,4,,9,0,0,,0,,0,0,0,0,DOWN,1,1,0,
shop,BACKEND,0,0,7,9,200,9,0,0,0,0,,0,0,0,0,UP,2,2,0,
api,a1,0,0,0,4,,9,0,0,,0,,0,0,0,0,MAINT,1,1,0,
api,BACKEND,0,0,0,9,200,9,0,0,0,0,,0,0,0,0,DOWN,0,0,0,
";

    fn describe(page: Result<Stats, Failure>) -> String {
        match page.and_then(Stats::evaluate) {
            Ok(Passed { reason, level, .. }) => format!("{:?} {reason}", level.unwrap_or(100)),
            Err(Failure { reason, evidence }) => format!("{evidence:?} {reason}"),
        }
    }

    #[test]
    fn stats_pages_report_share_of_servers_up() {
        assert_eq!(describe(haproxy(HAPROXY, Some("shop"))), "50 2 of 4 servers up, 7 connections");
        assert_eq!(
            describe(haproxy(HAPROXY, Some("api"))),
            "Doubtful 1 of 1 servers in MAINT or DRAIN, none up"
        );
        assert_eq!(describe(haproxy(HAPROXY, None)), "40 2 of 5 servers up, 7 connections");
        assert!(describe(haproxy(HAPROXY, Some("x"))).contains("no backend x"));
        assert!(describe(haproxy("<html>", None)).contains("is `path` right?"));
        let status = "Active connections: 291 \nserver accepts handled requests\n 1 1 1 \n";
        assert_eq!(describe(nginx_status(status)), "100 291 connections");
        assert!(describe(nginx_status("<html>")).contains("stub_status"));
        let peers = r#"{"peers":[{"state":"up","active":3},{"state":"draining","active":1}]}"#;
        assert_eq!(describe(nginx_api(peers, None)), "50 1 of 2 servers up, 4 connections");
        let all = format!("{{\"web\":{peers},\"api\":{{\"peers\":[{{\"state\":\"down\"}}]}}}}");
        assert_eq!(describe(nginx_api(&all, Some("api"))), "Refusal 0 of 1 servers up");
        assert!(describe(nginx_api(&all, Some("x"))).contains("no such upstream"));
        let envoy = "# TYPE envoy_cluster_membership_total gauge\n\
                     envoy_cluster_membership_total{envoy_cluster_name=\"web\"} 3\n\
                     envoy_cluster_membership_total{envoy_cluster_name=\"api\"} 1\n\
                     envoy_cluster_membership_healthy{envoy_cluster_name=\"web\"} 1\n\
                     envoy_cluster_upstream_cx_active{envoy_cluster_name=\"web\"} 12\n";
        assert_eq!(
            describe(envoy_stats(envoy, Some("web"))),
            "33 1 of 3 servers up, 12 connections"
        );
        assert!(describe(envoy_stats(envoy, Some("x"))).contains("no such cluster"));
    }
    #[test]
    fn stats_pages_report_load() {
        let load = |page: Result<Stats, Failure>| {
            let Stats { load, counters: counted, .. } = page.unwrap();
            let BalancerCounters { requests, errors, time_ms } = counted;
            (load.connections, load.queue, load.response_ms, [requests, errors, time_ms])
        };
        let haproxy_page = "# pxname,svname,qcur,scur,status,hrsp_1xx,hrsp_2xx,hrsp_3xx,hrsp_4xx,hrsp_5xx,\
                            hrsp_other,rtime,\n\
                            a,s1,0,4,UP,0,90,0,5,5,0,20,\na,BACKEND,3,4,UP,0,90,0,5,5,0,20,\n\
                            b,s1,0,1,UP,0,300,0,0,0,0,60,\nb,BACKEND,1,2,UP,0,300,0,0,0,0,60,\n";
        assert_eq!(load(haproxy(haproxy_page, None)), (Some(6), Some(4), Some(50), [400, 5, 0]));
        assert_eq!(load(haproxy(haproxy_page, Some("a"))).2, Some(20));
        let status = "Active connections: 291 \nserver accepts handled requests\n 16 15 310 \n\
                      Reading: 6 Writing: 179 Waiting: 106 \n";
        assert_eq!(load(nginx_status(status)), (Some(291), None, None, [310, 0, 0]));
        let api = r#"{"peers":[{"state":"up","active":3,"requests":100,"response_time":30,
            "responses":{"2xx":98,"5xx":2,"total":100}}]}"#;
        assert_eq!(load(nginx_api(api, None)), (Some(3), None, Some(30), [100, 2, 0]));
        let envoy = ["membership_total", "membership_healthy", "upstream_cx_active"]
            .into_iter()
            .chain(["upstream_rq_pending_active", "upstream_rq_completed", "upstream_rq_time_sum"])
            .zip(2..)
            .map(|(name, n)| format!("envoy_cluster_{name}{{envoy_cluster_name=\"web\"}} {n}\n"))
            .collect::<String>()
            + "envoy_cluster_upstream_rq_xx{envoy_response_code_class=\"2\",envoy_cluster_name=\"web\"} 9\n\
               envoy_cluster_upstream_rq_xx{envoy_response_code_class=\"5\",envoy_cluster_name=\"web\"} 1\n";
        assert_eq!(load(envoy_stats(&envoy, Some("web"))), (Some(4), Some(5), None, [6, 1, 7]));
    }
}
