//! The metrics of the DNS listeners.

use super::server::Dns;
use crate::telemetry::{Exposition, Labels, by};
use gslb_data_path::answer::Counters;
use gslb_data_path::answer::counters::Count;
use std::collections::BTreeMap;
use std::fmt;

/// Reads labelled counts from a thread's counters, as pairs of label value and count.
type LabelledCounts = fn(&Counters) -> Vec<(&'static str, u64)>;

pub(crate) fn write(dns: &Dns, out: &mut Exposition<'_>) -> fmt::Result {
    let workers = dns.counters();
    let sum = |label, by: LabelledCounts| {
        let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
        for (transport, counters) in &workers {
            for (value, count) in by(counters) {
                let transport = ("transport", (*transport).to_owned());
                *sums.entry(vec![(label, value.to_owned()), transport]).or_default() += count;
            }
        }
        sums
    };
    let by_type = sum("type", |counters| counters.by_type().collect());
    out.counters("dns_queries", "Queries, by type and transport", by_type)?;
    let by_code = sum("rcode", |counters| counters.by_code().collect());
    out.counters("dns_answers", "Answers, by response code and transport", by_code)?;
    let mut by_cookie = BTreeMap::new();
    for (result, count) in workers.iter().flat_map(|(_, c)| c.by_cookie()) {
        *by_cookie.entry(result).or_insert(0) += count;
    }
    let help = "Queries with a DNS cookie: only a client cookie, a valid server cookie of this cluster, or any other";
    out.counters("dns_cookies", help, by("result", by_cookie))?;
    let by_region = by("region", dns.answers());
    out.counters("dns_steered", "Steered answers, by region", by_region)?;
    let by_pool = by("pool", dns.pool_answers.lock().counts());
    out.counters(
        "dns_pool_answers",
        "Steered answers, by pool, estimated from sampled queries",
        by_pool,
    )?;
    type Pick = fn(&Counters) -> &Count;
    let totals: [(&str, &str, Pick); 10] = [
        ("truncated", "Truncated answers (TC)", |c| &c.truncated),
        ("subnet", "Queries with a client subnet (ECS)", |c| &c.subnet),
        ("slow", "Queries handled by the slow path", |c| &c.slow),
        ("slow_full", "Queries dropped because the slow path was full", |c| &c.slow_full),
        ("dropped", "Packets that are not queries", |c| &c.dropped),
        ("above_rate_limit", "Answers above the rate limit of a network", |c| &c.above_limit),
        ("rate_limited", "Answers that were truncated or dropped by the rate limit", |c| {
            &c.limited
        }),
        (
            "bad_proxy_headers",
            "Datagrams and connections from listed proxies without a valid PROXY header",
            |c| &c.bad_proxy_header,
        ),
        ("unsent", "Answers that the kernel did not send", |c| &c.unsent),
        ("panics", "Queries whose handling failed: a bug", |c| &c.panics),
    ];
    for (name, help, pick) in totals {
        let total = workers.iter().map(|(_, counters)| pick(counters).get()).sum::<u64>();
        out.counter(&format!("dns_{name}"), help, total)?;
    }
    let help = "UDP datagrams that the kernel dropped because no thread was fast enough";
    out.counter("dns_receive_drops", help, dns.receive_drops())?;
    let logs = || dns.logs.all.iter();
    let written = by("log", logs().map(|(name, log)| (name, log.written())));
    out.counters("dns_logged", "Queries written to the query log or to dnstap", written)?;
    let dropped = by("log", logs().map(|(name, log)| (name, log.dropped())));
    let help = "Sampled queries that were not logged, because the log was too slow or could not be written";
    out.counters("dns_log_dropped", help, dropped)?;
    write_servfail(dns, out)?;
    super::xdp::write_metrics(dns, out)?;
    write_streams(dns, out)
}

fn write_servfail(dns: &Dns, out: &mut Exposition<'_>) -> fmt::Result {
    // The series with an empty label is always 0. It shows that the node exports the metric while no zone fails.
    let mut zones = BTreeMap::from([(String::new(), 0.0)]);
    for line in dns.servfail() {
        *zones.entry(line.zone.to_string()).or_default() += line.queries as f64;
    }
    let help = "Queries of clients that got SERVFAIL in the last 2 minutes for a cause that still exists, by zone";
    out.gauges("dns_failed_queries", help, by("zone", zones))
}

fn write_streams(dns: &Dns, out: &mut Exposition<'_>) -> fmt::Result {
    let Some(streams) = dns.streams() else { return Ok(()) };
    let results = [
        ("accepted", streams.accepted.get()),
        ("refused", streams.refused.get()),
        ("timed_out", streams.timed_out.get()),
        ("displaced", streams.displaced.get()),
    ];
    let help = "TCP connections: accepted, refused, closed when idle, closed while idle to make room for others";
    out.counters("dns_tcp_connections", help, by("result", results))?;
    let help =
        "Failed attempts to accept a TCP connection, for example for lack of file descriptors";
    out.counter("dns_tcp_accepts_failed", help, streams.accept_failed.get())?;
    let failed = streams.handshake_failed.get();
    out.counter("dns_tls_handshakes_failed", "Handshakes of DNS over TLS that failed", failed)
}
