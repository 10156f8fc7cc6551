//! Parses the short forms of policies and health checks that users type into a table cell or at a prompt.

use crate::draft::{Filter, Monitor, Steered};
use crate::write::slug;
use gslb_model::DnsName;

/// Each policy name with its space-separated synonyms.
const POLICIES: [(&str, &str); 7] = [
    ("weighted", "weight ratio round-robin roundrobin random"),
    ("failover", "priority active-passive global-availability"),
    ("proximity", "nearest closest geoproximity distance"),
    ("latency", "fastest performance"),
    ("geo", "geolocation geographic topology"),
    ("sticky", "persistent hash"),
    ("all", "multivalue simple"),
];

pub fn parse_policy(text: &str) -> Result<&'static str, String> {
    let word = slug(text).replace('_', "-");
    let is_match = |(name, synonyms): &(&str, &str)| {
        *name == word || synonyms.split(' ').any(|synonym| synonym == word)
    };
    let known = || POLICIES.map(|(word, _)| word).join(", ");
    let found = POLICIES.into_iter().find(is_match).map(|(word, _)| word);
    found.ok_or_else(|| format!("the policy {text:?} is not one of {}", known()))
}

/// Adds the filter for a policy name returned by [`parse_policy`]. Failover uses the order of the endpoints.
pub fn add_policy(steered: &mut Steered, policy: &str) {
    let has = |kind| steered.filters.iter().any(|filter| filter.kind() == kind);
    let filter = match policy {
        "failover" if !has("failover") => {
            Filter::order(steered.endpoints.iter().map(|endpoint| endpoint.region.clone()))
        }
        "geo" if !has("geo") => Filter::Proximity,
        "proximity" => Filter::Proximity,
        "latency" => Filter::Latency,
        "sticky" => Filter::Sticky,
        "all" => Filter::All,
        _ => return,
    };
    steered.filters.push(filter);
}

/// Parses a health check: a path such as `/healthz` (checked over HTTPS), a URL such as `http://:8080/up`, `tcp:5432`,
/// a port number, `ping`, or `none`.
pub fn parse_monitor(text: &str, name: &DnsName) -> Result<Option<Monitor>, String> {
    let (kind, rest) =
        text.split_at(text.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(text.len()));
    let kind = kind.to_lowercase();
    let rest = rest
        .strip_prefix("://")
        .or(rest.strip_prefix("/").filter(|_| kind == "tcp"))
        .unwrap_or(rest)
        .trim();
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) => (host, Some(port)),
        None if authority.bytes().all(|byte| byte.is_ascii_digit()) => {
            ("", Some(authority).filter(|digits| !digits.is_empty()))
        }
        None => (authority, None),
    };
    let expected = || format!("the check {text:?} is not a path, a URL, tcp:PORT, ping or none");
    let port = port.map(|port| port.parse::<u16>().map_err(|_| expected())).transpose()?;
    let web = |kind| {
        let default_host = name.to_string().replace('*', "www");
        let host = if host.is_empty() { default_host.trim_end_matches('.') } else { host };
        Monitor::new(kind)
            .with("host", host)
            .with_some("path", Some(path).filter(|value| !value.is_empty()))
    };
    let monitor = match kind.as_str() {
        "" | "none" | "no" if rest.is_empty() => return Ok(None),
        "" if !path.is_empty() => web("https"),
        "https" => web("https"),
        "http" => web("http"),
        "" | "tcp" if port.is_some() => Monitor::new("tcp"),
        "ping" | "icmp" if rest.is_empty() => Monitor::new("icmp"),
        _ => return Err(expected()),
    };
    Ok(Some(monitor.with_some("port", port.map(i64::from))))
}
