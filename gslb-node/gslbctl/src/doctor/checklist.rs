//! Checks the items of docs/production-checklist.md.
//!
//! A cluster that misses an item still works, so every finding here is `ok` or a warning and leaves the exit code
//! unchanged. That includes an item that cannot be checked.

use super::reports::steers_by_location;
use crate::delegation::Findings;
use crate::print::plural;
use gslb_api::{CriticalSite, MemberKind, NodeReport, NodeSettings, NodeStatus};
use gslb_model::Config;
use gslb_model::text::abbreviated_list;
use std::collections::BTreeSet;
use std::fmt::Display;

/// The number of voters that survives the loss of one.
const VOTERS_MIN: usize = 3;
/// The number of name servers that RFC 1034 section 4.1 requires for a zone.
const NAME_SERVERS_MIN: usize = 2;
/// The highest TTL of a name that fails over, in seconds.
const TTL_MAX_S: u32 = 60;
/// Maximum number of nodes, zones, pools or names that one finding lists.
const LISTED_MAX: usize = 5;

struct Item {
    name: &'static str,
    /// Returns a description of the cluster if it meets the item.
    check: fn(&Cluster<'_>) -> Outcome,
    advice: &'static str,
}

/// The items, in the order of the manual.
const ITEMS: [Item; 8] = [
    Item { name: "checklist/voters", check: voters, advice: "add nodes with gslbctl node invite" },
    Item {
        name: "checklist/sites",
        check: sites,
        advice: "set `site` in node.toml, and spread the voters over at least three sites; a witness is enough for \
                 the third (gslbctl node add --witness)",
    },
    Item {
        name: "checklist/continents",
        check: continents,
        advice: "set `continent` in node.toml, such as \"EU\", so that a broken path moves the clients behind it",
    },
    Item {
        name: "checklist/timers",
        check: timers,
        advice: "set the same `timers` under [raft] on all members: \"region\" up to 25 ms, \"continent\" up to \
                 100 ms, \"global\" up to 300 ms",
    },
    Item {
        name: "checklist/geoip",
        check: geoip,
        advice: "install a database with gslbctl geo rollout",
    },
    Item {
        name: "checklist/name-servers",
        check: name_servers,
        advice: "name at least two nodes in the NS records of the zone and of its parent",
    },
    Item {
        name: "checklist/monitors",
        check: monitors,
        advice: "set `monitor` of the pool, so that failed endpoints leave the answers",
    },
    Item {
        name: "checklist/ttl",
        check: ttl,
        advice: "lower `ttl` of the name: resolvers return a failed endpoint until the TTL ends",
    },
];

type Outcome = Result<String, Gap>;

/// The reason why an item is not confirmed.
enum Gap {
    /// The cluster misses the item, as described.
    Missed(String),
    /// The listed nodes have not reported their settings.
    Unreported(String),
}

pub(super) struct Cluster<'c> {
    pub(super) config: &'c Config,
    pub(super) nodes: &'c [NodeStatus],
}

/// A node that has reported its settings.
struct Node<'c> {
    name: &'c str,
    is_voter: bool,
    report: &'c NodeReport,
    settings: &'c NodeSettings,
}

pub(super) fn check(cluster: &Cluster<'_>, findings: &mut Findings) {
    for item in &ITEMS {
        let mut check = findings.check(item.name);
        match (item.check)(cluster) {
            Ok(found) => check.ok(found),
            Err(Gap::Missed(found)) => check.warn(found, item.advice),
            Err(Gap::Unreported(nodes)) => check.warn(
                format!("not checked: no settings were reported by {nodes}"),
                "start the node",
            ),
        }
    }
}

fn is_member(status: &NodeStatus) -> bool {
    matches!(status.node.member, MemberKind::Voter | MemberKind::Learner)
}

impl<'c> Cluster<'c> {
    fn members(&self) -> Result<Vec<Node<'c>>, Gap> {
        self.select(is_member)
    }

    /// Returns the serving members and the reachable observers.
    fn answering_nodes(&self) -> Result<Vec<Node<'c>>, Gap> {
        self.select(|status| status.node.serves() && (is_member(status) || status.heard))
    }

    fn select(&self, is_wanted: fn(&NodeStatus) -> bool) -> Result<Vec<Node<'c>>, Gap> {
        let (mut nodes, mut unreported) = (Vec::new(), Vec::new());
        for status in self.nodes.iter().filter(|status| is_wanted(status)) {
            let (name, is_voter) =
                (status.node.name.as_str(), status.node.member == MemberKind::Voter);
            match &status.report {
                Some(report) => {
                    nodes.push(Node { name, is_voter, report, settings: &report.settings })
                }
                None => unreported.push(name),
            }
        }
        list(unreported).map_or(Ok(nodes), |names| Err(Gap::Unreported(names)))
    }
}

/// Formats the first few names, and the number of the others. Returns `None` if there are no names.
fn list(names: impl IntoIterator<Item: Display>) -> Option<String> {
    Some(abbreviated_list(names, LISTED_MAX)).filter(|list| !list.is_empty())
}

/// Returns `problem`, followed by the names, as an error. Succeeds if there are no names.
fn require_none(problem: &str, names: impl IntoIterator<Item: Display>) -> Result<(), Gap> {
    list(names).map_or(Ok(()), |names| Err(Gap::Missed(format!("{problem} {names}"))))
}

/// Returns `problem`, followed by the nodes that do not satisfy `is_met`, as an error.
fn require_all(
    nodes: &[Node<'_>],
    is_met: fn(&Node<'_>) -> bool,
    problem: &str,
) -> Result<(), Gap> {
    require_none(problem, nodes.iter().filter(|node| !is_met(node)).map(|node| node.name))
}

fn voters(cluster: &Cluster<'_>) -> Outcome {
    let voters =
        cluster.nodes.iter().filter(|status| status.node.member == MemberKind::Voter).count();
    let found = plural(voters, "voter");
    if voters < VOTERS_MIN {
        return Err(Gap::Missed(format!("{found}: the loss of one node stops all changes")));
    }
    Ok(found)
}

fn sites(cluster: &Cluster<'_>) -> Outcome {
    let members = cluster.members()?;
    require_all(&members, |node| !node.settings.site.is_empty(), "`site` is not set on")?;
    let voters = members.iter().filter(|node| node.is_voter);
    let sites: Vec<&str> = voters.map(|voter| voter.settings.site.as_str()).collect();
    if let Some(risk) = CriticalSite::describe(&CriticalSite::find(sites.iter().copied())) {
        return Err(Gap::Missed(risk));
    }
    let sites = BTreeSet::from_iter(sites).len();
    Ok(format!("the quorum survives the loss of any of the {}", plural(sites, "site")))
}

fn continents(cluster: &Cluster<'_>) -> Outcome {
    if !cluster.config.monitors.values().any(|monitor| monitor.degrade.is_auto) {
        return Ok("not needed: no monitor detects broken paths".to_owned());
    }
    let members = cluster.select(|status| is_member(status) && status.node.serves())?;
    if members.len() < 2 {
        return Ok("not needed: only one member sends probes".to_owned());
    }
    require_all(&members, |node| node.settings.continent.is_some(), "`continent` is not set on")?;
    Ok("every member declares its continent".to_owned())
}

fn timers(cluster: &Cluster<'_>) -> Outcome {
    let members = cluster.members()?;
    let profiles: BTreeSet<&str> =
        members.iter().map(|node| node.settings.timers.as_str()).collect();
    if profiles.len() > 1 {
        let each = members.iter().map(|node| format!("{} on {}", node.settings.timers, node.name));
        require_none("the timers differ:", each)?;
    }
    let is_member = |id: u64| members.iter().any(|node| node.report.id == id);
    let links = members.iter().flat_map(|node| &node.report.ways);
    let links = links.filter(|(id, link)| link.heard && is_member(**id));
    let rtt_ms = links.filter_map(|(_, link)| link.rtt_ms).max().unwrap_or(0);
    let profile = Vec::from_iter(profiles).concat();
    if members.iter().any(|node| rtt_ms > node.settings.rtt_max_ms) {
        return Err(Gap::Missed(format!(
            "an RTT of {rtt_ms} ms is too high for the timers \"{profile}\""
        )));
    }
    Ok(format!("\"{profile}\" on every member; the highest RTT is {rtt_ms} ms"))
}

fn geoip(cluster: &Cluster<'_>) -> Outcome {
    if !steers_by_location(cluster.config) {
        return Ok("no name is steered by location".to_owned());
    }
    let nodes = cluster.answering_nodes()?;
    require_all(&nodes, |node| !node.report.places.coarse, "no GeoIP database is loaded on")?;
    Ok("every node has a GeoIP database".to_owned())
}

fn name_servers(cluster: &Cluster<'_>) -> Outcome {
    // The records of a secondary zone are not part of the configuration.
    let zones = || cluster.config.zones.values().filter(|zone| !zone.is_secondary());
    let unfinished = zones().filter(|zone| zone.placeholder_server().is_some());
    require_none("an NS record is a placeholder in zone", unfinished.map(|zone| &zone.name))?;
    let single = zones().filter(|zone| zone.name_servers().len() < NAME_SERVERS_MIN);
    require_none("there is only one NS record in zone", single.map(|zone| &zone.name))?;
    Ok(format!("every zone has at least {NAME_SERVERS_MIN} name servers"))
}

fn monitors(cluster: &Cluster<'_>) -> Outcome {
    let pools = cluster.config.pools.values();
    let unchecked = pools.filter(|pool| {
        let needs_one = pool.endpoints.iter().any(|endpoint| endpoint.monitor.is_inherited());
        pool.endpoints.len() > 1 && pool.monitor.is_none() && needs_one
    });
    require_none("there is no monitor for pool", unchecked.map(|pool| &pool.id))?;
    Ok("every pool with several endpoints has a monitor".to_owned())
}

fn ttl(cluster: &Cluster<'_>) -> Outcome {
    let config = cluster.config;
    let slow = config.names.values().filter(|name| {
        name.ttl > TTL_MAX_S && config.pools_of(name).any(|pool| pool.monitor.is_some())
    });
    require_none(&format!("the TTL exceeds {TTL_MAX_S} s for"), slow.map(|name| &name.name))?;
    Ok(format!("every health-checked name has a TTL of at most {TTL_MAX_S} s"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delegation::{Finding, Level};
    use gslb_api::{NodeLine, TimerProfile, Way};
    use gslb_model::document;
    use gslb_test_traffic::TrafficFile;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("x.example").records(
            "@ 60 SOA ns1.example.net. h 1 60 60 60 60\n\
             @ 60 NS ns1.example.net.\n\
             @ 60 NS ns2.example.net.\n",
        );
        file.region("fra").location(50.11, 8.68);
        file.region("iad").location(39.04, -77.49);
        file.monitor("ping", "icmp").value("degrade", "\"auto\"");
        file.pool("web").monitor("ping");
        file.endpoint("w1", "fra").address("192.0.2.1");
        file.endpoint("w2", "iad").address("192.0.2.2");
        file.policy("near");
        file.filter("proximity");
        file.name("www.x.example", "web").policy("near").ttl(60);
        file.finish()
    }

    /// A cluster that meets every item: the voters n1 to n3 and the observer n4.
    struct Bench {
        traffic: String,
        nodes: Vec<NodeStatus>,
    }

    impl Bench {
        fn new() -> Self {
            let node = |id: u64| {
                let is_voter = id <= 3;
                let settings = NodeSettings {
                    site: format!("site-{id}"),
                    continent: is_voter.then(|| "EU".to_owned()),
                    timers: TimerProfile::Region,
                    rtt_max_ms: 25,
                    ..NodeSettings::default()
                };
                let member = if is_voter { MemberKind::Voter } else { MemberKind::Observer };
                let report = NodeReport { id, settings, ..NodeReport::default() };
                let node = NodeLine { id, name: format!("n{id}"), member, ..NodeLine::default() };
                NodeStatus { node, heard: true, heard_ms_ago: Some(0), report: Some(report) }
            };
            Self { traffic: traffic_file(), nodes: (1..=4).map(node).collect() }
        }

        fn report(&mut self, id: usize) -> &mut NodeReport {
            self.nodes[id - 1].report.as_mut().unwrap()
        }

        fn settings(&mut self, id: usize) -> &mut NodeSettings {
            &mut self.report(id).settings
        }

        fn set_rtt(&mut self, to: u64, ms: u64) {
            self.report(1).ways.insert(to, Way { heard: true, rtt_ms: Some(ms), ..Way::default() });
        }

        fn edit(&mut self, from: &str, to: &str) {
            assert!(self.traffic.contains(from), "{from}");
            self.traffic = self.traffic.replace(from, to);
        }

        /// Returns the warnings, and asserts that each item has one finding that leaves the exit code unchanged.
        fn warnings(&self) -> Vec<Finding> {
            let config = document::read(&self.traffic, None, &|_| Err(String::new())).unwrap();
            let mut findings = Findings::default();
            check(&Cluster { config: &config, nodes: &self.nodes }, &mut findings);
            assert_eq!(findings.0.len(), ITEMS.len());
            assert!(findings.0.iter().all(|finding| finding.level <= Level::Warn));
            findings.0.into_iter().filter(|finding| finding.level == Level::Warn).collect()
        }
    }

    /// The name of an item, a mistake that misses the item, and the end of the resulting warning.
    type Mistake = (&'static str, fn(&mut Bench), &'static str);

    const MISTAKES: [Mistake; 11] = [
        ("voters", |b| b.nodes[2].node.member = MemberKind::Learner, "stops all changes"),
        ("sites", |b| b.settings(2).site.clear(), "not set on n2"),
        ("sites", |b| b.settings(2).site = "site-1".to_owned(), "with site site-1 (2 of 3 voters)"),
        ("continents", |b| b.settings(3).continent = None, "not set on n3"),
        ("timers", |b| b.settings(3).timers = TimerProfile::Global, "region on n2, global on n3"),
        ("timers", |b| b.set_rtt(2, 26), "26 ms is too high for the timers \"region\""),
        ("geoip", |b| b.report(4).places.coarse = true, "is loaded on n4"),
        (
            "name-servers",
            |b| b.edit("ns2.example.net", "ns1.invalid"),
            "placeholder in zone x.example.",
        ),
        (
            "name-servers",
            |b| b.edit("@ 60 NS ns2.example.net.", ""),
            "one NS record in zone x.example.",
        ),
        ("monitors", |b| b.edit("monitor = \"ping\"", ""), "for pool web"),
        ("ttl", |b| b.edit("ttl = 60", "ttl = 61"), "for www.x.example."),
    ];

    #[test]
    fn witness_needs_only_a_site_and_timers() {
        let mut bench = Bench::new();
        let NodeSettings { site, timers, rtt_max_ms, .. } = bench.settings(3).clone();
        *bench.settings(3) = NodeSettings { site, timers, rtt_max_ms, ..NodeSettings::default() };
        assert_eq!(bench.warnings().len(), 1);
        bench.nodes[2].node.witness = true;
        assert!(bench.warnings().is_empty());
    }

    #[test]
    fn manual_lists_exactly_the_checked_items() {
        let page = include_str!("../../../../docs/production-checklist.md");
        let rows = page.lines().filter(|line| line.starts_with('|')).skip(2);
        let documented: Vec<&str> = rows.map(|row| row.split('`').nth(1).unwrap()).collect();
        assert_eq!(documented, ITEMS.map(|item| item.name));
        let mut provoked = MISTAKES.map(|(name, ..)| format!("checklist/{name}")).to_vec();
        provoked.dedup();
        assert_eq!(documented, provoked);
    }

    #[test]
    fn each_mistake_causes_the_warning_of_its_item() {
        for (name, make_mistake, end) in MISTAKES {
            let mut bench = Bench::new();
            make_mistake(&mut bench);
            let mut warnings = bench.warnings();
            // Two voters cannot survive the loss of a site either.
            warnings.retain(|warning| name != "voters" || warning.what != "checklist/sites");
            let [warning] = &warnings[..] else { panic!("{name}: {warnings:?}") };
            assert_eq!(warning.what, format!("checklist/{name}"));
            assert!(warning.found.ends_with(end) && !warning.advice.is_empty(), "{warning:?}");
        }
    }

    #[test]
    fn prepared_cluster_has_no_warnings() {
        let mut bench = Bench::new();
        bench.set_rtt(2, 25);
        // The timers do not limit the RTT to an observer.
        bench.set_rtt(4, 400);
        assert_eq!(bench.warnings(), []);
        bench.edit("policy = \"near\"", "");
        bench.report(1).places.coarse = true;
        assert_eq!(bench.warnings(), []);
    }

    #[test]
    fn lone_member_needs_no_continent() {
        let mut bench = Bench::new();
        bench.nodes.truncate(1);
        bench.settings(1).continent = None;
        assert!(bench.warnings().iter().all(|warning| warning.what != "checklist/continents"));
    }

    #[test]
    fn member_without_a_report_causes_only_warnings() {
        let mut bench = Bench::new();
        bench.nodes[1].report = None;
        let warnings = bench.warnings();
        assert_eq!(warnings.len(), 4, "{warnings:?}");
        assert!(warnings.iter().all(|warning| warning.found.ends_with("were reported by n2")));
    }

    #[test]
    fn long_lists_are_shortened() {
        assert_eq!(list(1..=5).unwrap(), "1, 2, 3, 4, 5");
        assert_eq!(list(1..=6).unwrap(), "1, 2, 3, 4, 5 and 1 more");
    }
}
