//! The tables of `gslbctl status`.

use super::endpoints::state;
use crate::node::versions::version_cell;
use crate::print::{Cell, Table, Tone, ago, plural, span};
use crate::traffic::describe_override;
use gslb_api::{
    Answers, DownEndpoint, HealthState, MemberKind, NodeLine, NodeRole, NodeStatus, RegionPool,
    RegionStatus, RuntimeWeightLine,
};
use gslb_model::percent::format_per_mille;

/// A node that was last seen longer ago than this, in ms, has missed a heartbeat.
const LATE_MS: u64 = 2_500;
/// Maximum number of nodes in the table on a terminal.
const NODE_ROWS_MAX: usize = 8;
/// Maximum number of regions in the table on a terminal.
const REGION_ROWS_MAX: usize = 16;
/// Maximum number of a region's pools that are listed by name without `--wide`.
const NAMED_POOLS_MAX: usize = 2;

/// Builds the table of down endpoints with their reasons, most recent failure first.
pub(super) fn down(down: &[DownEndpoint], now_ms: u64) -> Table {
    let headings = ["DOWN", "SINCE", "WHY", "REGION", "POOL", "TARGET"];
    let mut table = Table::new(&headings);
    let mut newest: Vec<&DownEndpoint> = down.iter().collect();
    newest.sort_by_key(|endpoint| std::cmp::Reverse(endpoint.since_ms));
    for endpoint in newest {
        let id = Cell::new(Tone::Bad, endpoint.id.as_str());
        let since = endpoint.since_ms.map_or_else(|| "-".to_owned(), |at| ago(at, now_ms));
        table.row(&[
            &id,
            &since,
            &endpoint.reason,
            &endpoint.region,
            &endpoint.pool,
            &endpoint.target,
        ]);
    }
    table
}

/// Builds the table of the nodes for which `is_listed` holds. Returns `None` if there are no such nodes.
pub(super) fn nodes(
    nodes: &[NodeStatus],
    is_listed: impl Fn(&NodeStatus) -> bool,
) -> Option<Table> {
    let listed: Vec<&NodeStatus> = nodes.iter().filter(|status| is_listed(status)).collect();
    if listed.is_empty() {
        return None;
    }

    let headings = [
        "NODE",
        "ROLE",
        "LAST SEEN",
        "ANSWERS/S",
        "UPTIME",
        "REVISION",
        "SERVES",
        "PLACE DATA",
        "VERSION",
    ];
    let mut table = Table::new(&headings)
        .wide(&["REVISION", "SERVES", "PLACE DATA"])
        .worst_first()
        .at_most(NODE_ROWS_MAX);
    let lines: Vec<NodeLine> = nodes.iter().map(|status| status.node.clone()).collect();
    for status in listed {
        let line = &status.node;
        let name = &line.name;
        let last_seen = match (status.heard, status.heard_ms_ago) {
            (true, Some(ms)) if ms > LATE_MS => Cell::new(Tone::Warn, format!("{} ago", span(ms))),
            (true, _) => Cell::new(Tone::Good, "now"),
            (false, Some(ms)) => Cell::new(Tone::Bad, format!("{} ago", span(ms))),
            (false, None) => Cell::new(Tone::Bad, "never"),
        };
        let version = version_cell(line, &lines);
        let is_lost = status.node.member == MemberKind::Lost;
        // The last report of a node that has stopped says nothing about its present role or rate.
        let (Some(report), true) = (&status.report, status.heard) else {
            let role = if is_lost || line.too_old { line.member.as_str() } else { "-" };
            table.row(&[name, &role, &last_seen, &"-", &"-", &"-", &"-", &"-", &version]);
            continue;
        };
        let served = if report.served < report.revision { Tone::Warn } else { Tone::Plain };
        let served = Cell::new(served, report.served.to_string());
        let id: String = report.places.id.chars().take(8).collect();
        // Shorten the label of the GeoIP data by dropping the details after the colon.
        let label = report.places.label.split(':').next().unwrap_or_default();
        let places = format!("{label} [{id}]");
        let answers = report.answers.values().map(Answers::per_second).sum::<f64>() + 0.0;
        let (answers, uptime) = (format!("{answers:.1}"), span(report.uptime_ms));
        let role = role(status, &report.role);
        let revision = &report.revision;
        if !line.serves() {
            let role = format!("{role}, witness");
            table.row(&[name, &role, &last_seen, &"-", &uptime, revision, &"-", &"-", &version]);
            continue;
        }
        table.row(&[
            name, &role, &last_seen, &answers, &uptime, revision, &served, &places, &version,
        ]);
    }
    Some(table.without_empty_columns())
}

/// Returns the role of a node. A node that reported leadership but no longer leads "was leader". An unreachable node
/// does not count as the leader, even if no other node has taken over.
pub(crate) fn role<'r>(status: &NodeStatus, reported: &'r NodeRole) -> &'r str {
    match reported {
        _ if status.node.member == MemberKind::Lost => MemberKind::Lost.as_str(),
        NodeRole::Leader if !(status.node.leads && status.heard) => "was leader",
        role => role.as_str(),
    }
}

/// Builds the cell that shows a region's load as a percentage of its capacity or limit.
fn load(percent: Option<f64>) -> Cell {
    let Some(percent) = percent else { return "-".into() };
    let tone = if percent > 100.0 { Tone::Bad } else { Tone::Plain };
    Cell::new(tone, format!("{percent:.0} %"))
}

/// Builds the table with one row for each region.
pub(super) fn regions(regions: &[RegionStatus], now_ms: u64, is_wide: bool) -> Table {
    let headings = [
        "REGION",
        "STATE",
        "MEASURED SHARE",
        "ERRORS",
        "RESPONSE",
        "ANSWERS/S",
        "USED",
        "LIMIT",
        "WEIGHT",
        "OVERRIDE",
        "IN USE",
    ];
    let mut table = Table::new(&headings)
        .optional(&["LIMIT", "USED"])
        .wide(&["ANSWERS/S"])
        .worst_first()
        .at_most(REGION_ROWS_MAX);
    if !regions.iter().any(has_runtime_weight) {
        table = table.wide(&["WEIGHT"]);
    }

    for region in regions {
        let overridden = region.overridden.as_ref().map(|entry| describe_override(entry, now_ms));
        let share = region.share_percent.map(|percent| format!("{percent:.1} %"));
        let in_use = if is_wide {
            region.pools.iter().map(describe_pool).collect::<Vec<_>>().join(", ")
        } else {
            describe_troubled_pools(region)
        };
        table.cells([
            region.id.as_str().into(),
            state(region.condition()),
            share.as_deref().unwrap_or("-").into(),
            errors(region),
            response_time(region),
            format!("{:.1}", region.answers_per_second).into(),
            load(region.used_percent),
            load(region.limit_percent.map(f64::from)),
            weight(region, now_ms).into(),
            Cell::new(Tone::Warn, overridden.unwrap_or_default()),
            in_use.into(),
        ]);
    }
    table.without_empty_columns()
}

fn has_runtime_weight(region: &RegionStatus) -> bool {
    region.runtime.is_some() || region.pools.iter().any(|pool| pool.runtime.is_some())
}

/// Builds the cell with the share of the requests that fail in the region's worst pool.
fn errors(region: &RegionStatus) -> Cell {
    let tone = if region.failing_requests.is_some() { Tone::Bad } else { Tone::Plain };
    match (region.errors_permille().map(format_per_mille), &region.worst_pool) {
        (Some(rate), Some(pool)) => Cell::new(tone, format!("{rate} in {pool}")),
        (Some(rate), None) => Cell::new(tone, rate),
        (None, _) => "-".into(),
    }
}

/// Builds the cell with the response time of a region's requests, or else of its health checks.
fn response_time(region: &RegionStatus) -> Cell {
    let of_requests = region.balancers.and_then(|load| load.response_ms);
    match of_requests.or(region.response_ms) {
        Some(ms) if region.state != HealthState::Down => format!("{ms} ms").into(),
        _ => "-".into(),
    }
}

/// Builds the table of the further metrics that the regions' load balancers report. Returns `None` if no load balancer
/// is polled.
pub(super) fn balancers(regions: &[RegionStatus]) -> Option<Table> {
    let headings = ["REGION", "SERVERS UP", "CONNECTIONS", "QUEUE", "REQUESTS/S", "ABANDONED"];
    let mut table = Table::new(&headings);
    for region in regions {
        let Some(load) = region.balancers else { continue };
        let servers = load.servers_up.zip(load.servers);
        let figures = [
            servers.map(|(up, all)| format!("{up} of {all}")),
            load.connections.map(|connections| connections.to_string()),
            load.queue.map(|queue| queue.to_string()),
            load.requests_per_second.map(|rate| rate.to_string()),
            load.abandoned.map(|abandoned| format_per_mille(abandoned.permille)),
        ];
        let figures = figures.iter().map(|figure| figure.as_deref().unwrap_or("-"));
        table.cells(std::iter::once(region.id.as_str()).chain(figures).map(Cell::from));
    }
    regions.iter().any(|region| region.balancers.is_some()).then_some(table)
}

/// Formats a region's effective weight. If a runtime weight is set, appends the weight from the traffic file. Then
/// appends the runtime weights that are set for individual pools. A temporary weight is followed by its remaining time.
fn weight(region: &RegionStatus, now_ms: u64) -> String {
    let left = |runtime: Option<&RuntimeWeightLine>| {
        let expires_ms = runtime.and_then(|runtime| runtime.expires_ms);
        expires_ms
            .map_or_else(String::new, |at| format!(" for {}", span(at.saturating_sub(now_ms))))
    };
    let mut text = format!("{}{}", region.weight, left(region.runtime.as_ref()));
    if region.runtime.is_some() {
        text.push_str(&format!(" (file {})", region.declared));
    }
    for pool in &region.pools {
        let Some(runtime) = &pool.runtime else { continue };
        text.push_str(&format!(", {} in {}{}", runtime.weight, pool.pool, left(Some(runtime))));
    }
    text
}

/// Formats the number of a pool's endpoints that are in use, and the number of healthy endpoints if that differs.
fn describe_pool(pool: &RegionPool) -> String {
    let in_use = pool.up.max(pool.failing);
    let mut text = format!("{} {in_use} of {}", pool.pool, pool.of);
    if let Some(kept) = pool.started_per_mille {
        // The region is in slow start and gets its traffic back gradually.
        text.push_str(&format!(" at {} %", kept / 10));
    }
    if pool.degraded > 0 {
        text.push_str(&format!(" ({} degraded)", pool.degraded));
    }
    if pool.sound != in_use {
        text.push_str(&format!(" ({} healthy)", pool.sound.saturating_sub(pool.degraded)));
    }
    text
}

/// Describes the first pools of a region that are not fully up, and counts the other such pools. Returns an empty text
/// if the region is down in all pools, which its state shows.
fn describe_troubled_pools(region: &RegionStatus) -> String {
    if region.pools.iter().all(|pool| pool.up + pool.sound + pool.failing == 0) {
        return String::new();
    }

    let mut troubled = region.pools.iter().filter(|pool| !is_fully_up(pool));
    let mut parts: Vec<String> =
        troubled.by_ref().take(NAMED_POOLS_MAX).map(describe_pool).collect();
    let more = troubled.count();
    if more > 0 {
        parts.push(plural(more, "more pool"));
    }
    parts.join(", ")
}

fn is_fully_up(pool: &RegionPool) -> bool {
    pool.up == pool.of
        && pool.sound == pool.of
        && pool.degraded == 0
        && pool.started_per_mille.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{NodeReport, PlaceEdition};

    fn report() -> NodeReport {
        NodeReport {
            version: "0.4.0".into(),
            commit: Some("1a2b3c4".into()),
            role: "leader".into(),
            revision: "1.42".parse().unwrap(),
            served: "1.42".parse().unwrap(),
            places: PlaceEdition {
                label: "built-in, coarse: countries".into(),
                id: "0123456789".into(),
                ..PlaceEdition::default()
            },
            uptime_ms: 61_000,
            ..NodeReport::default()
        }
    }

    fn status(id: u64, heard: bool, heard_ms_ago: Option<u64>) -> NodeStatus {
        let node = NodeLine { id, name: format!("n{id}"), leads: id == 1, ..NodeLine::default() };
        let report = heard_ms_ago.map(|_| report());
        NodeStatus { node: node.with_version(report.as_ref()), heard, heard_ms_ago, report }
    }

    #[test]
    fn stopped_nodes_come_first_and_have_no_role_or_rate() {
        let all =
            [status(1, true, Some(0)), status(2, false, Some(12_000)), status(3, false, None)];
        let expected = "\
NODE  ROLE    LAST SEEN  ANSWERS/S  UPTIME  VERSION
n2    -       12s ago    -          -       0.4.0 (1a2b3c4)
n3    -       never      -          -       -
n1    leader  now        0.0        1m 1s   0.4.0 (1a2b3c4)
";
        assert_eq!(nodes(&all, |_| true).unwrap().render(false), expected);
    }

    #[test]
    fn degraded_endpoints_are_not_healthy() {
        let frozen = r#"{"pool":"web","weight":1,"up":4,"sound":2,"degraded":1,"failing":0,"unknown":0,
            "of":4,"min_healthy":1,"is_up":true}"#;
        let text = describe_pool(&serde_json::from_str(frozen).unwrap());
        assert_eq!(text, "web 4 of 4 (1 degraded) (1 healthy)");
    }

    #[test]
    fn a_region_shows_both_weights_and_its_override() {
        let runtime = RuntimeWeightLine {
            weight: 20,
            actor: "ann".into(),
            at_ms: 0,
            changed: "1.40".parse().unwrap(),
            expires_ms: None,
            returns_to: None,
        };
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"CHG-1","owner":"ann",
            "since_ms":0,"expires_ms":60000,"changed":"1.41"}"#;
        let region = RegionStatus {
            site_state: None,
            level: None,
            failed_requests: None,
            failing_requests: None,
            worst_pool: None,
            id: "fra".into(),
            state: HealthState::Up,
            weight: 20,
            declared: 100,
            runtime: Some(runtime.clone()),
            overridden: Some(serde_json::from_str(drain).unwrap()),
            pools: vec![RegionPool {
                degraded: 0,
                pool: "web".into(),
                weight: 490,
                runtime: Some(RuntimeWeightLine { weight: 5, ..runtime }),
                up: 0,
                sound: 2,
                failing: 0,
                unknown: 0,
                of: 2,
                min_healthy: 1,
                is_up: false,
                started_per_mille: Some(190),
            }],
            answers_last_minute: 120,
            answers_per_second: 2.0,
            share_percent: Some(33.3),
            capacity: Some(2),
            used_percent: Some(100.2),
            kept_per_mille: None,
            balancers: None,
            limit_percent: None,
            response_ms: None,
        };
        let expected = "\
REGION  STATE  MEASURED SHARE  USED   WEIGHT                   OVERRIDE                         IN USE
fra     up     33.3 %          100 %  20 (file 100), 5 in web  drained by ann (1m left): CHG-1  web 0 of 2 at 19 % (2 healthy)
";
        let mut failing = RegionStatus { failing_requests: Some(30.0), ..region.clone() };
        assert_eq!(errors(&failing).text(), "30.0 %");
        failing.worst_pool = Some("api".into());
        assert_eq!(errors(&failing).text(), "30.0 % in api");

        let mut temporary = region.clone();
        temporary.runtime.as_mut().unwrap().expires_ms = Some(60_000);
        assert_eq!(weight(&temporary, 0), "20 for 1m (file 100), 5 in web");
        assert_eq!(regions(&[region], 0, false).render(false), expected);
    }
}
