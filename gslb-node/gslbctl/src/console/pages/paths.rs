//! The paths page: a grid with the health checks from each probing site to each region.

use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::condition::Condition;
use crate::console::widgets::figures::response_time;
use crate::console::widgets::mark::Mark;
use askama::Template;
use gslb_api::operations::GetHealth;
use gslb_api::{EndpointHealth, HealthParams, ProbeLine, StatusReply, VantageLine, VoteLine};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the measurements are cached. The response has an entry for each pair of endpoint and node.
const CACHE_TTL: Duration = Duration::from_secs(4);

#[derive(Template)]
#[template(path = "paths.html")]
struct PathsPage<'s> {
    frame: Frame<'s>,
    headline: String,
    sites: BTreeSet<&'s str>,
    /// The ID of each region, with one cell for each site.
    rows: Vec<(&'s str, Vec<Cell<'s>>)>,
}

struct Cell<'s> {
    mark: Mark,
    text: String,
    /// The result of a failed or degraded check.
    reason: &'s str,
}

/// A probing node.
struct Prober<'s> {
    node: u64,
    site: &'s str,
    /// Whether the node's votes are current.
    is_live: bool,
}

/// One node's health check of one endpoint.
struct Check<'s> {
    /// `None` if the check has no current result.
    vote: Option<&'s VoteLine>,
    time_us: Option<u32>,
}

pub(in crate::console) async fn paths(visit: Visit) -> Page {
    let params = HealthParams { probes: true, ..HealthParams::default() };
    let health = visit.console.last_probes.get(visit.client(), GetHealth, params, CACHE_TTL);
    let (status, health) = tokio::join!(visit.status(), health);
    let (status, health) = (status?, health?);
    let probers = Vec::from_iter(health.vantages.iter().map(|line| prober(line, &status)));
    let mut sites = BTreeSet::new();
    sites.extend(probers.iter().map(|prober| prober.site));
    let checks = checks_by_path(&probers, &health.endpoints, &health.probes);
    let (mut rows, mut working, mut probed) = (Vec::new(), 0, 0);
    for region in &status.regions {
        let id = region.id.as_str();
        let of_site = |site| cell(checks.get(&(id, site)).map_or(&[][..], Vec::as_slice));
        let cells = Vec::from_iter(sites.iter().copied().map(of_site));
        working += cells.iter().filter(|cell| cell.mark == Mark::Up).count();
        probed += cells.iter().filter(|cell| cell.mark != Mark::Plain).count();
        if Condition::of(region).matches(&visit.filter) {
            rows.push((id, cells));
        }
    }
    let headline = match probed {
        0 => "No path is probed".to_owned(),
        _ => format!("{working} of {probed} paths are healthy"),
    };
    render(&PathsPage { frame: visit.frame("nodes", &status), headline, sites, rows })
}

/// Looks up the site of a node. A node without a `site` counts as a site of its own.
fn prober<'s>(line: &'s VantageLine, status: &'s StatusReply) -> Prober<'s> {
    let node = status.nodes.iter().find(|node| node.node.id == line.node);
    let settings = node.and_then(|node| node.report.as_ref()).map(|report| &report.settings);
    let site = settings.map(|settings| settings.site.as_str()).filter(|site| !site.is_empty());
    // Without a quorum, `live` stays true for a node that has stopped.
    let is_live = line.live && node.is_some_and(|node| node.heard);
    Prober { node: line.node, site: site.unwrap_or(&line.name), is_live }
}

/// Groups the checks by region and site. Omits a stopped node if another node of its site is live.
fn checks_by_path<'s>(
    probers: &[Prober<'s>],
    endpoints: &'s [EndpointHealth],
    probes: &[ProbeLine],
) -> BTreeMap<(&'s str, &'s str), Vec<Check<'s>>> {
    let times = probes.iter().map(|line| ((line.node, line.endpoint.as_str()), line.rtt_us_ewma));
    let times: BTreeMap<_, _> = times.collect();
    let has_live_node = |site| probers.iter().any(|other| other.site == site && other.is_live);
    let mut paths: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for prober in probers.iter().filter(|prober| prober.is_live || !has_live_node(prober.site)) {
        for endpoint in endpoints {
            let vote = endpoint.votes.iter().find(|vote| vote.node == prober.node);
            let time_us = times.get(&(prober.node, endpoint.id.as_str())).copied();
            if vote.is_some() || time_us.is_some() || !prober.is_live {
                paths.entry((endpoint.region.as_str(), prober.site)).or_default().push(Check {
                    vote: vote.filter(|_| prober.is_live),
                    time_us: time_us.filter(|us| *us > 0),
                });
            }
        }
    }
    paths
}

fn cell<'s>(checks: &[Check<'s>]) -> Cell<'s> {
    let votes = || checks.iter().filter_map(|check| check.vote);
    let passing = || checks.iter().filter(|check| check.vote.is_some_and(|vote| vote.up));
    let mut times = Vec::from_iter(passing().filter_map(|check| check.time_us));
    times.sort_by(Ord::cmp);
    let time = times.get(times.len() / 2).map_or_else(|| "up".to_owned(), |us| response_time(*us));
    let failed = votes().find(|vote| !vote.up);
    let degraded = votes().find(|vote| vote.degraded.is_some());
    let (mark, text) = match (passing().count(), checks.len()) {
        (_, 0) => (Mark::Plain, "not probed".to_owned()),
        (0, _) if failed.is_some() => (Mark::Down, "fails".to_owned()),
        (0, _) => (Mark::Unknown, "unknown".to_owned()),
        (passed, all) if passed < all => {
            let mark = if failed.is_some() { Mark::Warn } else { Mark::Unknown };
            (mark, format!("{passed} of {all} pass, {time}"))
        }
        _ if degraded.is_some() => (Mark::Warn, format!("degraded, {time}")),
        _ => (Mark::Up, time),
    };
    Cell { mark, text, reason: failed.or(degraded).map_or("", |vote| &vote.reason) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{EndpointCause, HealthState};

    /// Returns the cell for one endpoint and one site. Each node has its liveness, its vote and its time in ms.
    fn shown(nodes: &[(bool, Option<bool>, u32)]) -> (Mark, String) {
        let (mut probers, mut votes, mut probes) = (Vec::new(), Vec::new(), Vec::new());
        for (node, &(is_live, up, ms)) in (1..).zip(nodes) {
            probers.push(Prober { node, site: "ams", is_live });
            let vote = |up| VoteLine { node, up, degraded: None, since_ms: 0, reason: "".into() };
            votes.extend(up.map(vote));
            let (endpoint, rtt_us_ewma) = ("web-1".to_owned(), ms * 1_000);
            probes.push(ProbeLine { node, endpoint, rtt_us_ewma, ..ProbeLine::default() });
        }
        let endpoints = [EndpointHealth {
            id: "web-1".into(),
            pool: "web".into(),
            region: "fra".into(),
            site: None,
            target: "192.0.2.1".into(),
            state: HealthState::Up,
            degraded: None,
            why: EndpointCause::Frozen,
            agreed_up: None,
            since_ms: None,
            reason: String::new(),
            votes,
            addresses: Vec::new(),
            election: None,
        }];
        let paths = checks_by_path(&probers, &endpoints, &probes);
        let cell = cell(paths.get(&("fra", "ams")).map_or(&[][..], Vec::as_slice));
        (cell.mark, cell.text)
    }

    #[test]
    fn time_is_the_median_of_the_checks_that_pass() {
        let (up, down) = (|ms| (true, Some(true), ms), (true, Some(false), 900));
        assert_eq!(shown(&[up(80), up(7), up(9)]), (Mark::Up, "9 ms".into()));
        assert_eq!(shown(&[up(7), down]), (Mark::Warn, "1 of 2 pass, 7 ms".into()));
        assert_eq!(shown(&[down]), (Mark::Down, "fails".into()));
    }

    #[test]
    fn missing_or_outdated_result_never_counts_as_up() {
        let (up, pending, stopped) =
            ((true, Some(true), 7), (true, None, 0), (false, Some(true), 90));
        assert_eq!(shown(&[stopped]), (Mark::Unknown, "unknown".into()));
        assert_eq!(shown(&[up, pending]), (Mark::Unknown, "1 of 2 pass, 7 ms".into()));
        assert_eq!(shown(&[up, stopped]), (Mark::Up, "7 ms".into()));
        assert_eq!(shown(&[]), (Mark::Plain, "not probed".into()));
    }
}
