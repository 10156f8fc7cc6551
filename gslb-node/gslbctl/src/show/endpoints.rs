//! The tables of `gslbctl health`: the endpoints, and the individual probe measurements.

use crate::print::{Cell, Output, Table, Tone, ago, count, plural};
use crate::traffic::describe_override;
use gslb_api::{
    EndpointCause, EndpointHealth, HealthReply, HealthState, OverrideLine, OverrideScope,
    ProbeLine, ProbePhase, RECOVERING, VoteLine,
};
use gslb_model::percent::format_per_mille;
use std::collections::{BTreeMap, HashMap};

/// The filter options that the footer of a truncated table suggests.
const FILTERS: &str = "--region, --pool or --state";

/// A health response with lookup indexes, which keep rendering fast for many endpoints.
pub(super) struct HealthView<'r> {
    reply: &'r HealthReply,
    names: HashMap<u64, &'r str>,
    probes: HashMap<(&'r str, u64), Vec<&'r ProbeLine>>,
    overrides: HashMap<(OverrideScope, &'r str, Option<&'r str>), &'r OverrideLine>,
}

impl<'r> HealthView<'r> {
    pub(super) fn new(reply: &'r HealthReply) -> Self {
        let mut probes: HashMap<(&str, u64), Vec<&ProbeLine>> = HashMap::new();
        for probe in &reply.probes {
            probes.entry((&probe.endpoint, probe.node)).or_default().push(probe);
        }
        let key = |entry: &'r OverrideLine| {
            (entry.scope.clone(), entry.target.as_str(), entry.pool.as_deref())
        };
        Self {
            reply,
            names: reply
                .vantages
                .iter()
                .map(|vantage| (vantage.node, vantage.name.as_str()))
                .collect(),
            probes,
            overrides: reply.overrides.iter().map(|entry| (key(entry), entry)).collect(),
        }
    }

    pub(super) fn print(&self, o: Output, is_filtered: bool) {
        let reply = self.reply;
        match (reply.endpoints.is_empty(), is_filtered) {
            (true, _) if !reply.disabled.is_empty() => {}
            (true, true) => o.line("no endpoint matches"),
            (true, false) => {
                o.line("no endpoints are declared; to add some: gslbctl apply -f traffic.toml")
            }
            (false, _) => o.paragraph(Tone::Strong, &summary(&reply.endpoints)),
        }
        for frozen in &reply.frozen {
            let (pool, since) = (&frozen.pool, ago(frozen.since_ms, reply.now_ms));
            let held = plural(frozen.held.len(), "endpoint");
            let explanation =
                "too many endpoints failed at once, so failed ones may stay in the answers";
            let text = format!(
                "! pool {pool} is frozen since {since}: {explanation} ({held}); see gslbctl unfreeze --help"
            );
            o.paragraph(Tone::Warn, &text);
        }
        let is_outdated = |endpoint: &'r EndpointHealth| {
            endpoint.votes.iter().any(|vote| self.is_outdated(endpoint, vote))
        };
        if reply.endpoints.iter().any(is_outdated) {
            let text = "! some probe results have not taken effect yet; without a quorum they cannot \
                        (see gslbctl status)";
            o.paragraph(Tone::Warn, text);
        }
        if !reply.endpoints.is_empty() {
            o.line("");
        }
        o.table(&self.endpoints());
        for it in &reply.disabled {
            o.line(&format!(
                "disabled: {} ({}, pool {}, region {})",
                it.id, it.target, it.pool, it.region
            ));
        }
    }

    /// Builds the table of endpoints. With `--wide`, it has a column for each probing node.
    fn endpoints(&self) -> Table {
        let name =
            |name: &str, live: bool| if live { name.to_owned() } else { format!("({name})") };
        let nodes: Vec<String> =
            self.reply.vantages.iter().map(|v| name(&v.name, v.live)).collect();
        let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
        let headings = ["ENDPOINT", "STATE", "SINCE", "WHY", "LATENCY", "REGION", "POOL", "TARGET"];
        let mut table = Table::new(&[&headings, nodes.as_slice()].concat())
            .optional(&["TARGET", "LATENCY", "POOL", "REGION"])
            .wide(&nodes)
            .worst_first()
            .filters(FILTERS);
        for endpoint in &self.reply.endpoints {
            let since_ms = endpoint.degraded.as_ref().map(|it| it.since_ms).or(endpoint.since_ms);
            let since = since_ms.map(|at| ago(at, self.reply.now_ms));
            let mut row: Vec<Cell> = vec![
                endpoint.id.as_str().into(),
                state(endpoint.condition()),
                since.unwrap_or_else(|| "-".to_owned()).into(),
                self.why_cell(endpoint),
                self.slowest(endpoint).map_or_else(|| "-".to_owned(), ms).into(),
                endpoint.region.as_str().into(),
                endpoint.pool.as_str().into(),
                endpoint.target.as_str().into(),
            ];
            let votes: BTreeMap<u64, &VoteLine> =
                endpoint.votes.iter().map(|vote| (vote.node, vote)).collect();
            row.extend(self.reply.vantages.iter().map(|line| match votes.get(&line.node) {
                Some(vote) if endpoint.is_standby_for(vote.node) => {
                    if self.is_outdated(endpoint, vote) {
                        Cell::new(Tone::Warn, "standby, probe: up")
                    } else {
                        Cell::new(Tone::Good, "standby")
                    }
                }
                Some(vote) if self.is_outdated(endpoint, vote) => Cell::new(
                    Tone::Warn,
                    if vote.up { "up, probe: down" } else { "down, probe: up" },
                ),
                Some(vote) if vote.degraded.is_some() => Cell::new(Tone::Warn, "degraded"),
                Some(vote) if vote.up => {
                    let latency = slowest(self.probes_of(&endpoint.id, line.node));
                    let latency = latency.map_or_else(String::new, |us| format!(" {}", ms(us)));
                    Cell::new(Tone::Good, format!("up{latency}"))
                }
                Some(_) => Cell::new(Tone::Bad, "down"),
                None => Cell::new(Tone::Faint, "-"),
            }));
            table.cells(row);
        }
        table
    }

    /// Builds the cell with an endpoint's part in an election, followed by the cause of its state.
    fn why_cell(&self, endpoint: &'r EndpointHealth) -> Cell {
        let cause = self.cause_cell(endpoint);
        let Some(role) = endpoint.role_with_reply() else { return cause };
        if cause.text().is_empty() {
            return role.into();
        }
        let text = format!("{role}; {}", cause.text());
        Cell::new(cause.tone(), text)
    }

    /// Builds the cell that explains an endpoint's state. The cell is empty if all nodes see the endpoint as up.
    fn cause_cell(&self, endpoint: &'r EndpointHealth) -> Cell {
        if let Some(degraded) = &endpoint.degraded {
            return Cell::new(Tone::Warn, degraded.reason.as_str());
        }
        let site = endpoint.site.as_deref().unwrap_or_default();
        let set = match endpoint.why {
            EndpointCause::OwnOverride => {
                self.overrides.get(&(OverrideScope::Endpoint, endpoint.id.as_str(), None))
            }
            EndpointCause::RegionOverride => {
                self.overrides.get(&(OverrideScope::Region, endpoint.region.as_str(), None))
            }
            EndpointCause::SiteOverride => self.overrides.get(&(OverrideScope::Region, site, None)),
            EndpointCause::SitePoolOverride => {
                self.overrides.get(&(OverrideScope::Pool, site, Some(endpoint.pool.as_str())))
            }
            EndpointCause::PoolOverride => {
                let pool = Some(endpoint.pool.as_str());
                self.overrides.get(&(OverrideScope::Pool, endpoint.region.as_str(), pool))
            }
            _ => None,
        };
        let probes = Some(self.failure_reason(endpoint)).filter(|reason| !reason.is_empty());
        let probes = probes.unwrap_or_else(|| failed_addresses(endpoint));
        if let Some(entry) = set {
            let probes = if probes.is_empty() { probes } else { format!("; probes: {probes}") };
            return format!("{}{probes}", describe_override(entry, self.reply.now_ms)).into();
        }
        match (&endpoint.why, endpoint.state) {
            (EndpointCause::Probes, HealthState::Up) if probes.is_empty() => "".into(),
            // A minority of the nodes sees the endpoint as down, or some of its addresses are down.
            (EndpointCause::Probes | EndpointCause::NoVerdictYet, HealthState::Up)
                if !probes.is_empty() =>
            {
                Cell::new(Tone::Warn, probes)
            }
            (EndpointCause::Probes, _) => probes.into(),
            (reason, _) if probes.is_empty() => reason.as_str().into(),
            (reason, _) => Cell::new(Tone::Warn, format!("{reason}: {probes}")),
        }
    }

    /// Returns the failure reason from the nodes that vote an endpoint down. Adds a note if the endpoint passes its
    /// probes again but is still held down.
    fn failure_reason(&self, endpoint: &'r EndpointHealth) -> String {
        let downs = || endpoint.votes.iter().filter(|vote| !vote.up);
        let phase = |vote: &VoteLine| {
            let probes = self.probes_of(&endpoint.id, vote.node);
            // Prefer the first failing probe, which is the most informative. A calculated monitor combines several
            // monitors and so has several probes.
            let first =
                probes.iter().find(|probe| probe.phase == ProbePhase::Down).or(probes.first());
            first.map(|probe| &probe.phase)
        };
        // If the response has no reason for the endpoint, use the reason of the first node that votes it down.
        let reason = match (endpoint.reason.as_str(), downs().next()) {
            ("", Some(vote)) => vote.reason.as_str(),
            (reason, _) => reason,
        };
        let is_recovering = !reason.is_empty()
            && downs().next().is_some()
            && downs().all(|vote| phase(vote) == Some(&ProbePhase::Rising));
        let recovery = if is_recovering { RECOVERING } else { "" };
        format!("{reason}{recovery}")
    }

    fn probes_of(&self, endpoint: &'r str, node: u64) -> &[&'r ProbeLine] {
        self.probes.get(&(endpoint, node)).map_or(&[], Vec::as_slice)
    }

    /// Returns the highest average response time among the nodes that vote up, in µs. `None` if no such node has a
    /// measurement. Only probes that pass are measured, so a standby has none.
    fn slowest(&self, endpoint: &'r EndpointHealth) -> Option<u32> {
        let ups =
            endpoint.votes.iter().filter(|vote| vote.up && !endpoint.is_standby_for(vote.node));
        ups.filter_map(|vote| slowest(self.probes_of(&endpoint.id, vote.node))).max()
    }

    /// Returns whether a node's current probe result differs from its committed vote. This happens when the new vote
    /// could not be committed, as without a quorum.
    fn is_outdated(&self, endpoint: &'r EndpointHealth, vote: &VoteLine) -> bool {
        // Compare the probe with the vote only if the node has exactly one probe for the endpoint. A calculated monitor
        // has several probes, and no single probe determines the vote.
        let [probe] = self.probes_of(&endpoint.id, vote.node) else { return false };
        // A standby is voted up although it fails the probe.
        let has_passed = vote.up && !endpoint.is_standby_for(vote.node);
        matches!((has_passed, &probe.phase), (true, ProbePhase::Down) | (false, ProbePhase::Up))
    }

    pub(super) fn probe_table(&self) -> Table {
        let headings = [
            "ENDPOINT",
            "SEEN BY",
            "PHASE",
            "AVERAGE",
            "P50",
            "P99",
            "LIMIT",
            "ERRORS",
            "FLAPS",
            "MONITOR",
            "LAST PROBE",
        ];
        let mut table = Table::new(&headings)
            .optional(&["P50", "FLAPS", "MONITOR", "P99"])
            .worst_first()
            .filters(FILTERS);
        let rows = self.reply.probes.iter().flat_map(|whole| {
            let addresses =
                whole.addresses.iter().map(|(at, it)| (format!("{} at {at}", it.endpoint), it));
            [(whole.endpoint.clone(), whole)].into_iter().chain(addresses)
        });
        for (id, probe) in rows {
            let name = self.names.get(&probe.node);
            let node = name.map_or_else(|| format!("node {}", probe.node), ToString::to_string);
            let tone = match probe.phase {
                ProbePhase::Up => Tone::Good,
                ProbePhase::Down => Tone::Bad,
                _ => Tone::Warn,
            };
            let phase = Cell::new(tone, probe.phase.as_str());
            let [mean, p50, p99] = [probe.rtt_us_ewma, probe.rtt_us_p50, probe.rtt_us_p99].map(ms);
            let errors = format!("{}.{}%", probe.errors_permille / 10, probe.errors_permille % 10);
            let last = last_probe(probe);
            let (id, flaps, monitor) = (&id, &probe.flaps, &probe.monitor);
            let limit = probe.slow_above_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms}ms"));
            table.row(&[
                id, &node, &phase, &mean, &p50, &p99, &limit, &errors, flaps, monitor, &last,
            ]);
        }
        table
    }
}

/// Describes the result of the last probe, with the requests that clients abandon and the probe's warning.
fn last_probe(probe: &ProbeLine) -> String {
    let mut reason = probe.reason.clone();
    let abandoned = probe.load.and_then(|load| load.abandoned);
    if let Some(abandoned) = abandoned.filter(|it| it.permille > 0) {
        let share = format_per_mille(abandoned.permille);
        reason.push_str(&format!(", {share} of the requests abandoned"));
    }
    match &probe.warning {
        None => reason,
        Some(warning) if reason.is_empty() => format!("no verdict: {warning}"),
        Some(warning) => format!("{reason}; warning: {warning}"),
    }
}

/// Lists the addresses behind an endpoint's host name that are down or degraded. The text is empty if there are none.
fn failed_addresses(endpoint: &EndpointHealth) -> String {
    let list = |state: HealthState| {
        let all = endpoint.addresses.iter().filter(|it| {
            if it.degraded.is_some() { state == HealthState::Degraded } else { it.state == state }
        });
        let all = Vec::from_iter(all.map(|line| line.with_reason()));
        (!all.is_empty()).then(|| format!("{} at {}", state.as_str(), all.join(", ")))
    };
    Vec::from_iter([HealthState::Down, HealthState::Degraded].into_iter().filter_map(list))
        .join("; ")
}

/// Summarizes the number of endpoints in each state, worst state first.
fn summary(endpoints: &[EndpointHealth]) -> String {
    let mut states: BTreeMap<(u8, &str), usize> = BTreeMap::new();
    for state in endpoints.iter().map(EndpointHealth::condition) {
        *states.entry((state.rank(), state.as_str())).or_default() += 1;
    }
    let parts = states.iter().map(|((_, word), number)| format!("{} {word}", count(*number)));
    format!("{}: {}", plural(endpoints.len(), "endpoint"), parts.collect::<Vec<_>>().join(", "))
}

/// Returns the highest average response time of `probes`, in µs.
fn slowest(probes: &[&ProbeLine]) -> Option<u32> {
    probes.iter().map(|probe| probe.rtt_us_ewma).max()
}

/// Formats a response time in ms, rounded up to a tenth.
fn ms(us: u32) -> String {
    let tenths = us.div_ceil(100);
    format!("{}.{}ms", tenths / 10, tenths % 10)
}

pub(super) fn state(state: HealthState) -> Cell {
    let tone = match state {
        HealthState::Up => Tone::Good,
        HealthState::Down | HealthState::Failing => Tone::Bad,
        _ => Tone::Warn,
    };
    Cell::new(tone, state.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{
        AbandonedRequests, BalancerLoad, Consistency, ElectionLine, ElectionRole, FrozenPool,
        ReadLabel, VantageLine,
    };

    fn probe(endpoint: &str, node: u64, phase: &str) -> ProbeLine {
        ProbeLine {
            node,
            endpoint: endpoint.into(),
            monitor: "http".into(),
            phase: phase.into(),
            flaps: 2,
            probes: 9,
            rtt_us_ewma: 900 + 100 * u32::try_from(node).unwrap(),
            rtt_us_p50: 900,
            rtt_us_p99: 900,
            errors_permille: 500,
            lapses_permille: 0,
            reason: "HTTP 200".into(),
            ..ProbeLine::default()
        }
    }

    fn endpoint(id: &str, state: HealthState, why: &str, reason: &str) -> EndpointHealth {
        let vote = |node| {
            let up = reason.is_empty() || (state == HealthState::Up && node != 3);
            VoteLine { node, up, degraded: None, since_ms: 1_000, reason: "as told".into() }
        };
        EndpointHealth {
            degraded: None,
            site: None,
            id: id.into(),
            pool: "web".into(),
            region: "fra".into(),
            target: "192.0.2.1".into(),
            state,
            why: why.into(),
            agreed_up: Some(state == HealthState::Up),
            since_ms: Some(1_000),
            reason: reason.into(),
            votes: (1..=3).map(vote).collect(),
            addresses: Vec::new(),
            election: None,
        }
    }

    fn reply(endpoints: Vec<EndpointHealth>) -> HealthReply {
        let phase = |vote: &VoteLine| if vote.up { "up" } else { "down" };
        let probes = endpoints.iter().flat_map(|endpoint| {
            endpoint.votes.iter().map(move |vote| probe(&endpoint.id, vote.node, phase(vote)))
        });
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"CHG-1","owner":"ann",
            "since_ms":1000,"expires_ms":121000,"changed":"1.41"}"#;
        HealthReply {
            pool_weights: None,
            revision: "1.42".parse().unwrap(),
            read: ReadLabel::new(Consistency::Local, Some(90)),
            time_ms: 61_000,
            now_ms: 61_000,
            vantages: (1..=3)
                .map(|node| VantageLine { node, name: format!("n{node}"), live: node != 3 })
                .collect(),
            overrides: vec![serde_json::from_str(drain).unwrap()],
            probes: probes.collect(),
            frozen: Vec::new(),
            disabled: Vec::new(),
            endpoints,
        }
    }

    fn printed(reply: &HealthReply, screen: Option<(usize, usize)>) -> String {
        let (o, page) = Output::on_page(screen);
        HealthView::new(reply).print(o, false);
        page.take()
    }

    #[test]
    fn last_probe_shows_abandoned_requests() {
        let described = |permille| {
            let abandoned = Some(AbandonedRequests { permille, ..AbandonedRequests::default() });
            let load = Some(BalancerLoad { abandoned, ..BalancerLoad::default() });
            let reason = "2 of 2 servers up".to_owned();
            last_probe(&ProbeLine { load, reason, ..ProbeLine::default() })
        };
        assert_eq!(described(0), "2 of 2 servers up");
        assert_eq!(described(600), "2 of 2 servers up, 60.0 % of the requests abandoned");
    }

    #[test]
    fn endpoint_table_lists_problems_first() {
        let reply = reply(vec![
            endpoint("web-1", HealthState::Up, "by probes", ""),
            endpoint("web-2", HealthState::Up, "by probes", "timed out (n3)"),
            endpoint("web-3", HealthState::Drained, "override of its region", ""),
            endpoint("web-4", HealthState::Down, "by probes", "connection refused"),
        ]);
        let expected = "\
4 endpoints: 1 down, 1 drained, 2 up

ENDPOINT  STATE    SINCE   WHY                              LATENCY  REGION  POOL
web-4     down     1m ago  connection refused               -        fra     web
web-2     up       1m ago  timed out (n3)                   1.1ms    fra     web
web-3     drained  1m ago  drained by ann (1m left): CHG-1  1.2ms    fra     web
web-1     up       1m ago                                   1.2ms    fra     web
... no room for TARGET: --wide shows all
";
        assert_eq!(printed(&reply, Some((85, 24))), expected);
        let whole = HealthView::new(&reply).endpoints().render(false);
        assert!(whole.contains("192.0.2.1") && !whole.contains("n1"), "{whole}");
    }

    #[test]
    fn long_table_is_truncated_only_on_terminals() {
        for count in [1, 100, 20_000] {
            let numbered = |n: usize| match n % 500 {
                0 => endpoint(
                    &format!("web-fra-{n}"),
                    HealthState::Down,
                    "by probes",
                    "connection refused by peer",
                ),
                _ => endpoint(&format!("web-fra-{n}"), HealthState::Up, "by probes", ""),
            };
            let reply = reply((0..count).map(numbered).collect());
            for (columns, lines) in [(80, 24), (120, 50)] {
                let text = printed(&reply, Some((columns, lines)));
                let widest = text.lines().map(|line| line.chars().count()).max().unwrap();
                assert!(widest <= columns && text.lines().count() < lines, "{text}");
                assert!(text.lines().nth(3).unwrap().contains("connection refused"), "{text}");
                assert_eq!(text.contains(" more"), count > 1, "{text}");
            }
            let whole = printed(&reply, None);
            assert_eq!(whole.lines().count(), count + 3);
            assert!(whole.contains(&format!("web-fra-{} ", count - 1)));
        }
    }

    #[test]
    fn leader_is_marked_and_standby_shows_its_reply() {
        let elected = |id: &str, role, reply: &str, standby_votes| EndpointHealth {
            election: Some(ElectionLine { role: Some(role), reply: reply.into(), standby_votes }),
            ..endpoint(id, HealthState::Up, "by probes", "")
        };
        let mut reply = reply(vec![
            elected("db-1", ElectionRole::Leader, "", Vec::new()),
            elected("db-2", ElectionRole::Standby, "HTTP 429", vec![1, 2, 3]),
        ]);
        let warning = "have not taken effect";
        assert!(printed(&reply, None).contains(warning), "the standby's probes pass");

        for probe in reply.probes.iter_mut().filter(|probe| probe.endpoint == "db-2") {
            probe.phase = ProbePhase::Down;
        }
        let text = printed(&reply, None);
        assert!(!text.contains(warning), "{text}");
        assert!(text.contains(" leader ") && text.contains(" standby: HTTP 429 "), "{text}");
    }

    #[test]
    fn recovering_endpoints_and_frozen_pools_are_flagged() {
        let mut reply = reply(vec![endpoint("web-1", HealthState::Down, "by probes", "HTTP 500")]);
        reply.probes.iter_mut().for_each(|probe| probe.phase = ProbePhase::Rising);
        assert!(printed(&reply, None).contains("HTTP 500; recovering"));
        reply.frozen.push(FrozenPool {
            pool: "web".into(),
            since_ms: 1_000,
            held: vec!["e".into()],
        });
        let text = printed(&reply, None);
        assert!(
            text.lines().nth(1).unwrap().starts_with("! pool web is frozen since 1m ago"),
            "{text}"
        );
    }
}
