//! Reads the `stub_status` page of nginx, and the upstreams in the API of NGINX Plus (`ngx_http_api_module`).

use gslb_api::BalancerLoad;
use jiff::Timestamp;
use serde_json::Value;

use super::counted::{BalancerCounters, Delivered};
use super::readings::Age;
use super::stats::Stats;
use super::upstreams::{Backups, ServerState, Servers, Tally, total};
use crate::probe::failure::Failure;
use crate::probe::target::LegacyFigures;

/// Returns the paths at which the API reports on clients, if `path` is a page of upstreams.
pub(super) fn supplements(path: &str, legacy: LegacyFigures) -> Vec<String> {
    let http = path.split_once("/http/upstreams");
    let any = http.or(path.split_once("/stream/upstreams")).filter(|_| !legacy.backend_connections);
    let connections = any.map(|(api, _)| format!("{api}/connections"));
    let zones = http.map(|(api, _)| format!("{api}/http/server_zones"));
    connections.into_iter().chain(zones).collect()
}

/// Returns the path of the page for [`parse_age`], if `path` is a page of HTTP upstreams.
pub(super) fn age_path(path: &str) -> Option<String> {
    path.split_once("/http/upstreams").map(|(api, _)| format!("{api}/nginx"))
}

/// Returns the time since the last reload, by the clock of NGINX alone.
pub(super) fn parse_age(page: &str) -> Option<Age> {
    let instance: Value = serde_json::from_str(page).ok()?;
    let now: Timestamp = instance.get("timestamp")?.as_str()?.parse().ok()?;
    let loaded: Timestamp = instance.get("load_timestamp")?.as_str()?.parse().ok()?;
    now.duration_since(loaded).try_into().ok().map(Age)
}

/// Evaluates a page of nginx. `others` are the pages of [`supplements`] that could be fetched.
pub(super) fn parse<'s>(
    page: &str,
    others: impl IntoIterator<Item = &'s str>,
    backend: Option<&str>,
    legacy: LegacyFigures,
) -> Result<Stats, Failure> {
    if !page.trim_start().starts_with(['{', '[']) {
        return parse_status(page);
    }
    let mut stats = parse_api(page, backend, legacy)?;
    let others: Vec<Value> = others.into_iter().flat_map(serde_json::from_str).collect();
    if let Some(clients) = others.iter().find_map(client_connections) {
        (stats.load.connections, stats.load.shared_connections) = (Some(clients), Some(clients));
    }
    stats.counters.delivered = others.iter().find_map(delivered_responses);
    Ok(stats)
}

/// Parses the `stub_status` page of nginx, which has no information about upstream servers.
fn parse_status(page: &str) -> Result<Stats, Failure> {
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

/// Parses one upstream, or all HTTP or stream upstreams.
fn parse_api(page: &str, backend: Option<&str>, legacy: LegacyFigures) -> Result<Stats, Failure> {
    let value: Value = serde_json::from_str(page)
        .map_err(|error| format!("the response of the NGINX API is not valid JSON: {error}"))?;
    let upstreams: Vec<&Value> = match (backend, &value) {
        _ if !peers(&value).is_empty() => vec![&value],
        (Some(name), _) => value.get(name).into_iter().collect(),
        (None, Value::Object(all)) => all.values().collect(),
        (None, _) => Vec::new(),
    };
    let mut tally = Tally::default();
    for upstream in &upstreams {
        let servers: Vec<Servers> = peers(upstream).iter().map(server).collect();
        tally.add(&servers, Backups::AfterLastPrimary);
    }
    if tally.is_empty() {
        let name = backend.map(|name| format!(" {name}")).unwrap_or_default();
        return Err(format!(
            "the NGINX API lists no upstream{name} with servers: is `path` right, and has the upstream a `zone`?"
        )
        .into());
    }
    let mut stats = tally.into_stats("draining or marked down")?;
    let all: Vec<&Value> = upstreams.iter().copied().flat_map(peers).collect();
    if legacy.counts_rows {
        let up = all.iter().filter(|peer| server(peer).state == ServerState::Up).count();
        stats.weights = Some((up as u64, all.len() as u64));
    }
    let sum = |pointer: &str| total(all.iter().filter_map(|peer| number(peer, pointer)));
    // The peers of a stream upstream have no requests. Their `response_time` is the length of a session, and is ignored.
    let time_ms = |peer: &&Value| {
        Some(number(peer, "/requests")?.saturating_mul(number(peer, "/response_time")?))
    };
    let requests = sum("/requests");
    let queues = upstreams.iter().filter_map(|upstream| number(upstream, "/queue/size"));
    stats.load = BalancerLoad {
        connections: Some(sum("/active")),
        queue: queues.reduce(u64::saturating_add),
        response_ms: total(all.iter().filter_map(time_ms))
            .checked_div(requests)
            .filter(|ms| *ms > 0),
        ..BalancerLoad::default()
    };
    stats.counts_errors = all.iter().any(|peer| peer.get("responses").is_some());
    // An attempt that times out or is reset has no response, and a request that finds the queue full has no attempt.
    let overflows = total(upstreams.iter().filter_map(|it| number(it, "/queue/overflows")));
    let [fails, overflows] = if stats.counts_errors { [sum("/fails"), overflows] } else { [0, 0] };
    stats.counters = BalancerCounters {
        requests: requests.saturating_add(overflows),
        errors: sum("/responses/5xx").saturating_add(fails).saturating_add(overflows),
        ..BalancerCounters::default()
    };
    Ok(stats)
}

fn peers(upstream: &Value) -> &[Value] {
    upstream.get("peers").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn number(object: &Value, pointer: &str) -> Option<u64> {
    object.pointer(pointer)?.as_u64()
}

fn server(peer: &Value) -> Servers {
    let state = match peer.get("state").and_then(Value::as_str) {
        Some("up") => ServerState::Up,
        // Only the configuration or the API sets `down`. A server that fails is `unavail` or `unhealthy`.
        Some("draining" | "down") => ServerState::Stopped,
        Some("checking") => ServerState::Unchecked,
        _ => ServerState::Failed,
    };
    let weight = number(peer, "/weight").map_or(1, |weight| weight.try_into().unwrap_or(u32::MAX));
    let is_backup = peer.get("backup").and_then(Value::as_bool).unwrap_or(false);
    Servers { count: 1, state, weight, priority: is_backup.into() }
}

fn client_connections(page: &Value) -> Option<u64> {
    Some(number(page, "/active")?.saturating_add(number(page, "/idle")?))
}

/// Sums the responses that the clients of all server zones got.
fn delivered_responses(page: &Value) -> Option<Delivered> {
    let zones = page.as_object()?.values();
    let sum =
        |pointer| zones.clone().filter_map(|it| number(it, pointer)).reduce(u64::saturating_add);
    Some(Delivered { responses: sum("/responses/total")?, errors: sum("/responses/5xx")? })
}

#[cfg(test)]
mod tests {
    use super::super::stats::testing::{describe, load_of};
    use super::*;
    use serde_json::json;

    const NEW: LegacyFigures = LegacyFigures { counts_rows: false, backend_connections: false };

    /// Builds an upstream from words such as `up`, `unhealthy*3` (a weight) and `+up` (a backup server).
    fn upstream(peers: &str) -> Value {
        let peer = |word: &str| {
            let (state, weight) = word.split_once('*').unwrap_or((word, "1"));
            json!({
                "server": "192.0.2.1:80", "backup": state.starts_with('+'), "active": 0,
                "weight": weight.parse::<u32>().unwrap(), "state": state.trim_start_matches('+'),
            })
        };
        let peers: Vec<Value> = peers.split_whitespace().map(peer).collect();
        json!({ "peers": peers, "keepalive": 0, "zombies": 0, "zone": "web" })
    }

    fn verdict(page: &Value, backend: Option<&str>, legacy: LegacyFigures) -> String {
        describe(parse(&page.to_string(), None, backend, legacy)).replace(", 0 connections", "")
    }

    #[test]
    fn peer_states_weights_and_backups_decide() {
        for (peers, expected) in [
            ("up draining down", "33 1 of 3 servers up"),
            ("up*3 unavail", "75 1 of 2 servers up"),
            ("up up +unhealthy", "100 2 of 2 servers up"),
            ("up unhealthy +up", "50 1 of 2 servers up"),
            ("unhealthy draining +up", "50 1 of 3 servers up, backup servers in use"),
            ("unavail +up +up", "100 2 of 3 servers up, backup servers in use"),
            ("unavail unhealthy +unavail", "ServerError 0 of 3 servers up"),
            ("draining draining", "Doubtful 2 of 2 servers draining or marked down, none up"),
            (
                "down unhealthy",
                "Doubtful 1 of 2 servers draining or marked down, 1 failed, none up",
            ),
            ("checking checking", "Doubtful 2 of 2 servers not checked yet, none up"),
        ] {
            assert_eq!(verdict(&upstream(peers), None, NEW), expected, "{peers}");
        }
    }

    #[test]
    fn weights_are_compared_only_within_an_upstream() {
        let all = json!({ "web": upstream("up*100"), "api": upstream("unhealthy"), "none": upstream("") });
        assert_eq!(verdict(&all, None, NEW), "50 1 of 2 servers up");
        assert_eq!(verdict(&all, Some("api"), NEW), "ServerError 0 of 1 servers up");
        for name in ["none", "x"] {
            assert!(verdict(&all, Some(name), NEW).contains(&format!("no upstream {name} with")));
        }
        assert!(verdict(&json!([1, 9]), None, NEW).contains("is `path` right"));
    }

    #[test]
    fn old_pools_count_every_peer_alike() {
        let old = LegacyFigures { counts_rows: true, ..NEW };
        assert_eq!(verdict(&upstream("up*9 +unhealthy"), None, old), "50 1 of 1 servers up");
    }

    #[test]
    fn reports_load() {
        let load = |page, connections| load_of(parse(page, connections, None, NEW));
        let status = "Active connections: 291 \nserver accepts handled requests\n 16 15 310 \n\
                      Reading: 6 Writing: 179 Waiting: 106 \n";
        assert_eq!(load(status, None), (Some(291), None, None, [310, 0, 0]));
        assert!(describe(parse("<html>", None, None, NEW)).contains("stub_status"));
        let http = r#"{"peers":[{"state":"up","active":3,"requests":100,"response_time":30,
            "responses":{"2xx":98,"5xx":2,"total":100}}],"queue":{"size":4,"max_size":9}}"#;
        assert_eq!(load(http, None), (Some(3), Some(4), Some(30), [100, 2, 0]));
        let clients = r#"{"accepted":900,"dropped":0,"active":5,"idle":117}"#;
        assert_eq!(load(http, Some(clients)).0, Some(122));
        let stream = r#"{"db":{"peers":[{"state":"up","active":7,"connections":50,"response_time":90000}]}}"#;
        assert_eq!(load(stream, Some("<html>")), (Some(7), None, None, [0, 0, 0]));
        let expected = ["/api/9/connections", "/api/9/http/server_zones"];
        assert_eq!(supplements("/api/9/http/upstreams", NEW), expected);
        assert_eq!(supplements("/api/9/stream/upstreams/db", NEW), expected[..1]);
        assert!(supplements("/nginx_status", NEW).is_empty());
    }

    #[test]
    fn age_is_the_time_since_the_last_reload() {
        let mut page = json!({ "generation": 4, "load_timestamp": "2026-03-01T11:59:58.250Z" });
        assert_eq!(parse_age(&page.to_string()), None);
        page["timestamp"] = "2026-03-01T12:00:01.250Z".into();
        assert_eq!(parse_age(&page.to_string()), Some(Age::exact(3)));
        page["timestamp"] = "2026-03-01T11:00:00.000Z".into();
        assert_eq!(parse_age(&page.to_string()), None, "the clock was set back");
        assert_eq!(parse_age("<html>"), None);

        assert_eq!(age_path("/api/9/http/upstreams/web").as_deref(), Some("/api/9/nginx"));
        assert_eq!(age_path("/api/9/stream/upstreams"), None);
        assert_eq!(age_path("/nginx_status"), None);
    }

    #[test]
    fn timeouts_and_full_queues_are_errors() {
        let page = r#"{"peers":[{"state":"up","requests":100,"fails":60,"responses":{"5xx":2,"total":40}}],
            "queue":{"size":0,"overflows":7}}"#;
        assert_eq!(load_of(parse(page, None, None, NEW)).3, [107, 69, 0]);
        let zones =
            r#"{"a":{"responses":{"5xx":1,"total":30}},"b":{"responses":{"5xx":2,"total":40}}}"#;
        let stats = parse(page, [zones], None, NEW).ok().unwrap();
        assert_eq!(stats.counters.delivered, Some(Delivered { responses: 70, errors: 3 }));
        let stream = r#"{"peers":[{"state":"up","connections":50,"fails":9}]}"#;
        let stats = parse(stream, None, None, NEW).ok().unwrap();
        assert_eq!((stats.counts_errors, stats.counters.errors), (false, 0));
    }
}
