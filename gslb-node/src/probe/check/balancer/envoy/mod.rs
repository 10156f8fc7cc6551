//! Evaluates the pages of Envoy's admin interface.
//!
//! ```text
//! /ready, /server_info -----------> server state
//! /stats (three formats) --> metrics --> server state, clusters --\
//! /clusters (two formats) --> hosts ---> clusters ------------------> without internal clusters --> verdict and share
//! ```

mod hosts;
mod internal;
mod metrics;
mod requests;
#[cfg(test)]
mod tests;

use gslb_api::BalancerLoad;
use serde_json::Value;
use std::collections::BTreeMap;

use super::counted::BalancerCounters;
use super::readings::Age;
use super::stats::{Stats, out_of_service};
use super::unanswered::Unanswered;
use super::upstreams::{Backups, Servers, Tally, total};
use crate::probe::failure::Failure;
use crate::probe::target::LegacyFigures;
pub(super) use requests::{age_path, paths};

/// The status of `/ready` in every state but `LIVE`.
pub(super) const NOT_READY: u16 = 503;

/// The page that a monitor without a `path` reads beside `/ready`.
pub(super) const STATS: &str = "/stats";

/// The states of `ServerInfo.State`, in the order of their numbers in the gauge `server.state`.
const STATES: [(&str, State); 4] = [
    ("LIVE", State::Live),
    ("DRAINING", State::Draining),
    ("PRE_INITIALIZING", State::PreInitializing),
    ("INITIALIZING", State::Initializing),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Live,
    Draining,
    PreInitializing,
    Initializing,
}

/// The contents of an admin page. No page has all of them.
#[derive(Default)]
struct Page {
    state: Option<State>,
    /// Whether the page is `/ready` or `/server_info`, which never have clusters.
    has_only_state: bool,
    /// Whether `/drain_listeners` has stopped all listeners. The state stays `LIVE` meanwhile.
    is_drained: bool,
    client_connections: Option<u64>,
    /// An upper bound of the age of the process.
    age: Option<Age>,
    clusters: BTreeMap<String, Cluster>,
}

#[derive(Default)]
struct Cluster {
    hosts: Vec<Servers>,
    /// Whether the control plane added the cluster. Only `/clusters` shows this.
    is_dynamic: bool,
    /// The healthy hosts and all hosts that pools with the old meaning of `partial_weight` count.
    legacy_share: (u64, u64),
    connections: u64,
    queue: u64,
    counters: BalancerCounters,
}

impl State {
    fn from_name(name: &str) -> Option<Self> {
        STATES.iter().find(|(known, _)| *known == name.trim()).map(|(_, state)| *state)
    }

    /// Returns the failure of a state other than `LIVE`. No state confirms a failure: a draining Envoy still serves its
    /// clients, and so does the old process while the new one of a hot restart initializes.
    fn failure(self) -> Option<Failure> {
        let (name, _) = STATES.iter().find(|(_, state)| *state == self && self != Self::Live)?;
        Some(out_of_service(format!("Envoy is {name}"), false))
    }
}

/// Returns the failure for a response with the status [`NOT_READY`].
pub(super) fn not_ready(page: &str) -> Failure {
    let failure = State::from_name(page).and_then(State::failure);
    failure.unwrap_or_else(|| Failure::status(NOT_READY, format!("HTTP {NOT_READY}")))
}

/// Evaluates an admin page. `supplements` are the other pages of [`paths`] that could be fetched.
pub(super) fn parse<'s>(
    text: &str,
    supplements: impl IntoIterator<Item = &'s str>,
    backend: Option<&str>,
    legacy: LegacyFigures,
) -> Result<Stats, Failure> {
    evaluate(read(text), &Vec::from_iter(supplements.into_iter().map(read)), backend, legacy)
}

/// Evaluates `/ready` together with [`STATS`]. Only the state counts if that page is missing or has no clusters, as
/// behind a proxy that allows only `/ready`.
pub(super) fn parse_with_stats(
    ready: &str,
    stats: Option<&str>,
    legacy: LegacyFigures,
) -> Result<Stats, Failure> {
    match (read(ready), stats.map(read)) {
        (ready, Some(stats)) if ready.has_only_state && !stats.clusters.is_empty() => {
            evaluate(stats, &[ready], None, legacy)
        }
        (ready, stats) => evaluate(ready, stats.as_slice(), None, legacy),
    }
}

fn evaluate(
    mut page: Page,
    supplements: &[Page],
    backend: Option<&str>,
    legacy: LegacyFigures,
) -> Result<Stats, Failure> {
    // `/clusters` counts attempts, and only `/stats` has the final responses.
    let others = supplements.iter().flat_map(|it| &it.clusters);
    let responses = BTreeMap::from_iter(others.map(|(name, it)| (plain(name), it.counters)));
    for (name, cluster) in page.clusters.iter_mut().filter(|_| !responses.is_empty()) {
        cluster.counters = responses.get(&plain(name)).copied().unwrap_or(cluster.counters);
    }
    let pages = || std::iter::once(&page).chain(supplements);
    if let Some(failure) = pages().find_map(|page| page.state).and_then(State::failure) {
        return Err(failure);
    }
    if pages().any(|page| page.is_drained) {
        return Err(out_of_service("Envoy has stopped its listeners", false));
    }
    // Statistics without the wanted cluster are an error.
    let has_no_clusters = page.clusters.is_empty() && backend.is_none();
    let mut stats = match page.state {
        Some(_) if has_no_clusters || page.has_only_state => {
            Stats { note: Some("LIVE".to_owned()), ..Stats::default() }
        }
        None if page.clusters.is_empty() => {
            return Err(
                "the response has neither the state nor a cluster of Envoy: is `path` right?"
                    .into(),
            );
        }
        _ => evaluate_clusters(&page, backend, legacy)?,
    };
    stats.age = pages().find_map(|page| page.age);
    if let Some(clients) = page.client_connections.filter(|_| !legacy.backend_connections) {
        (stats.load.connections, stats.load.shared_connections) = (Some(clients), Some(clients));
    }
    Ok(stats)
}

/// Returns the age of the process from `/server_info`. Only this page shows a hot restart, which resets the counters.
pub(super) fn parse_age(text: &str) -> Option<Age> {
    let info: Value = serde_json::from_str(text).ok()?;
    let seconds = info.get("uptime_current_epoch")?.as_str()?.strip_suffix('s')?;
    seconds.parse().ok().map(Age::exact)
}

/// Parses `/ready` or `/server_info`.
fn server_state(text: &str) -> Option<State> {
    #[derive(serde::Deserialize)]
    struct ServerInfo {
        state: String,
    }
    State::from_name(text)
        .or_else(|| State::from_name(&serde_json::from_str::<ServerInfo>(text).ok()?.state))
}

/// Recognizes a page by its contents, because a proxy in front of the admin interface can change the paths.
fn read(text: &str) -> Page {
    if let Some(state) = server_state(text) {
        return Page { state: Some(state), has_only_state: true, ..Page::default() };
    }
    match serde_json::from_str::<Value>(text) {
        Ok(json) if json.get("stats").is_some() => metrics::from_json(&json),
        Ok(json) => hosts::from_json(&json),
        Err(_) if text.contains("::health_flags::") || text.contains("::added_via_api::") => {
            hosts::from_text(text)
        }
        Err(_) => metrics::from_text(text),
    }
}

/// Returns the items of the array `key`. Envoy omits empty arrays.
fn items<'v>(object: &'v Value, key: &str) -> &'v [Value] {
    object.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Returns a name without its punctuation, some of which statistics replace with underscores.
fn plain(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

fn find<'p>(page: &'p Page, name: &str) -> Option<&'p Cluster> {
    let mut similar = page.clusters.iter().filter(|(other, _)| plain(other) == plain(name));
    page.clusters.get(name).or_else(|| Some(similar.next()?.1))
}

fn evaluate_clusters(
    page: &Page,
    backend: Option<&str>,
    legacy: LegacyFigures,
) -> Result<Stats, Failure> {
    // The old figures include the internal clusters.
    let (counted, with_internal) = match backend {
        Some(name) => {
            let cluster = find(page, name).ok_or_else(|| format!("Envoy has no cluster {name}"))?;
            (vec![cluster], vec![cluster])
        }
        None => (internal::exclude(&page.clusters), page.clusters.values().collect()),
    };
    let mut tally = Tally::default();
    for cluster in &counted {
        tally.add(&cluster.hosts, Backups::BelowOverprovisioning);
    }
    if tally.is_empty() {
        let name = backend.map(|name| format!(" {name}")).unwrap_or_default();
        return Err(format!("Envoy has no cluster{name} with hosts").into());
    }
    let mut stats = tally.into_stats("draining or not checked yet")?;
    let sum = |clusters: &[&Cluster], figure: fn(&Cluster) -> u64| {
        total(clusters.iter().copied().map(figure))
    };
    let healthy = sum(&with_internal, |cluster| cluster.legacy_share.0);
    if legacy.counts_rows && healthy > 0 {
        stats.weights = Some((healthy, sum(&with_internal, |cluster| cluster.legacy_share.1)));
    }
    let connected = if legacy.backend_connections { &with_internal } else { &counted };
    stats.load = BalancerLoad {
        connections: Some(sum(connected, |cluster| cluster.connections)),
        queue: Some(sum(&counted, |cluster| cluster.queue)),
        ..BalancerLoad::default()
    };
    let unanswered = counted.iter().filter_map(|cluster| cluster.counters.unanswered);
    stats.counters = BalancerCounters {
        requests: sum(&counted, |cluster| cluster.counters.requests),
        errors: sum(&counted, |cluster| cluster.counters.errors),
        time_ms: sum(&counted, |cluster| cluster.counters.time_ms),
        delivered: None,
        unanswered: unanswered.reduce(Unanswered::plus),
    };
    stats.counts_errors = true;
    Ok(stats)
}
