//! Alarms about the members of the cluster, each with advice for the operator.

use super::Members;
use super::quorum::NO_MARGIN;
use super::upgrade::upgrade_alarms;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use gslb_api::{MemberKind, NodeStatus, WarningCode};
use gslb_state::Revision;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a note if cluster time is more than a minute ahead of the voters' clocks.
pub(crate) fn time_note(cluster_ms: u64, voters_ms: u64) -> Option<Finding> {
    let ahead_s = cluster_ms.saturating_sub(voters_ms) / 1_000;
    if ahead_s <= 60 {
        return None;
    }

    let behind = format_span(ahead_s);
    let problem = format!("the clocks are {behind} behind cluster time, which never goes back");
    let advice = "Until they meet, end times are ahead by that much, and durations such as --for last 5 % longer";
    Some(Finding::note(WarningCode::ClusterTime, "ahead", problem).advice(advice))
}

/// Returns a warning about one member.
pub(super) fn node_alarm(node: &str, topic: &'static str, problem: String) -> Finding {
    Finding::warning(WarningCode::Node, topic, problem).node(node)
}

impl Members<'_> {
    /// Returns the alarms about current and imminent problems of the members, the most urgent first. `revision` is
    /// the revision of the replicated state.
    pub(crate) fn alarms(&self, revision: Revision) -> Vec<Finding> {
        let mut alarms: Vec<Finding> = self.quorum().into_iter().collect();
        alarms.extend(self.connectivity_alarms());
        alarms.extend(upgrade_alarms(self.nodes, self.generation));
        alarms.extend(self.self_reported_alarms(revision));
        alarms.extend(self.lost_entries());
        alarms.extend(self.clones());
        alarms.extend(self.clocks());
        alarms.extend(self.node_roles());
        alarms
    }

    fn lost_entries(&self) -> Vec<Finding> {
        let lost: BTreeSet<u64> =
            self.reports().flat_map(|report| report.lost_entries.iter().copied()).collect();
        let mut alarms = Vec::new();
        for id in lost {
            let node = self.name(id);
            let problem = format!("node {node} lost changes that it had already confirmed");
            let advice = "The leader has sent them again, but the next loss could undo a change for the whole \
                          cluster. Either its disk loses writes when the power fails: turn off the write cache \
                          (hdparm -W 0) or use a disk with power-loss protection. Or an old copy of its data \
                          directory was restored: never do that";
            alarms.push(node_alarm(&node, "lost_entries", problem).advice(advice));
        }
        alarms
    }

    fn clones(&self) -> Vec<Finding> {
        let cloned: BTreeSet<u64> =
            self.reports().flat_map(|report| report.clones.iter().copied()).collect();
        let mut alarms = Vec::new();
        for id in cloned {
            let node = self.name(id);
            let address = self.address(id);
            let problem = format!(
                "several processes run as node {node}, probably because its machine or its directories were \
                 copied. They can vote twice and lose changes"
            );
            let advice =
                format!("Keep the one at {address}; stop the copy and empty its directories");
            alarms.push(node_alarm(&node, "cloned", problem).advice(advice));
        }
        alarms
    }

    fn clocks(&self) -> Vec<Finding> {
        let skewed = Vec::from_iter(self.reports().flat_map(|report| &report.clocks_apart_s));
        // The leader measures each of only two clocks against the other one.
        if let [(one, ahead_s), (other, behind_s)] = skewed[..]
            && self.reports().count() == 2
            && ahead_s.signum() != behind_s.signum()
        {
            let nodes = [one, other].map(|id| self.name(*id));
            let problem = format!(
                "the clocks of nodes {} are {} apart, and no third node shows which one is wrong",
                nodes.join(" and "),
                format_span(ahead_s.unsigned_abs())
            );
            let alarm = Finding::warning(WarningCode::Node, "clocks_apart", problem).nodes(nodes);
            return vec![alarm.advice("Check both clocks (chronyc tracking, timedatectl)")];
        }

        // A new leader and its predecessor can both report the same clock.
        let offsets_s: BTreeMap<_, _> = skewed.into_iter().collect();
        let mut alarms = Vec::new();
        for (id, offset_s) in offsets_s {
            let node = self.name(*id);
            let direction = if *offset_s > 0 { "ahead of" } else { "behind" };
            let span = format_span(offset_s.unsigned_abs());
            let problem = format!(
                "the clock of node {node} is {span} {direction} the others. The cluster uses the other clocks"
            );
            let advice = "Correct the clock (chronyc tracking, timedatectl), or the others if this one is right";
            alarms.push(node_alarm(&node, "clock", problem).advice(advice));
        }
        alarms
    }

    /// Returns an alarm for each node that is drained or is waiting to be replaced.
    fn node_roles(&self) -> Vec<Finding> {
        let mut alarms = Vec::new();
        for status in self.nodes {
            let (node, role) = (&status.node.name, status.node.seat);
            if self.in_maintenance.contains(&status.node.id) {
                alarms.push(self.maintenance_alarm(status));
            } else if role.drained {
                let problem =
                    format!("node {node} is drained: it cannot be leader, and /readyz answers 503");
                let command = format!("gslbctl node drain {node} --clear");
                alarms.push(node_alarm(node, "drained", problem).change("To end this", command));
            }
            if let Some(successor) = role.replaced_by
                && status.node.member == MemberKind::Voter
            {
                let successor = self.name(successor);
                let problem = format!(
                    "node {node} will be replaced by {successor} as soon as {successor} has caught up"
                );
                alarms.push(node_alarm(node, "being_replaced", problem));
            }
        }
        alarms
    }

    fn maintenance_alarm(&self, status: &NodeStatus) -> Finding {
        let node = &status.node.name;
        let mut problem = format!("node {node} is drained, and is out for planned work");
        if status.node.member == MemberKind::Voter && self.spare_voters() == Some(0) {
            problem += &format!(". {NO_MARGIN}");
        }

        let advice = format!("No action needed during the planned work. Once {node} runs again");
        let command = format!("gslbctl node drain {node} --clear");
        node_alarm(node, "maintenance", problem).change(advice, command)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::config::WhenStale;
    use crate::context::finding::texts;
    use gslb_api::{
        DiskPace, FindingSeverity, Miss, NodeLine, NodeReport, NodeStatus, SeatLine, Space,
        SpaceLevel, Way,
    };
    use gslb_consensus::raft::{Member, RaftStatus, Role, Timers};
    use gslb_state::Generation;

    const REVISION: Revision = Revision { history: 1, index: 40 };

    /// Test fixture: a cluster of voters as node 1 sees it, initially healthy.
    struct TestCluster {
        nodes: Vec<NodeStatus>,
        raft: RaftStatus,
        other_side: BTreeSet<u64>,
        in_maintenance: BTreeSet<u64>,
    }

    impl TestCluster {
        fn new(voters: u64) -> Self {
            let member = |id| Member { id, voter: true, raft: String::new() };
            let raft = RaftStatus {
                node_id: 1,
                leader: Some(1),
                role: Role::Leader,
                term: 1,
                last_log_index: 1,
                applied_index: 1,
                members: (1..=voters).map(member).collect(),
                joint_voters: Vec::new(),
                quorum_age_ms: Some(0),
                halted: None,
                is_stalled: false,
                has_wrong_data_folder: false,
                stray: None,
                lost_entries: BTreeSet::new(),
                clones: BTreeSet::new(),
                space: Space::default(),
                disk: DiskPace::default(),
                clocks_apart_s: BTreeMap::new(),
            };
            let link = Way { heard: true, rtt_ms: Some(1), ..Way::default() };
            let ways = |id| (1..=voters).filter(|o| *o != id).map(|o| (o, link.clone())).collect();
            let nodes = (1..=voters).map(|id| node(id, ways(id))).collect();
            Self { nodes, raft, other_side: BTreeSet::new(), in_maintenance: BTreeSet::new() }
        }

        fn report(&mut self, id: usize) -> &mut NodeReport {
            self.nodes[id - 1].report.as_mut().unwrap()
        }

        /// Makes the requests from node `from` to node `id` fail.
        fn with_failed_link(mut self, from: usize, id: usize, missed: Miss) -> Self {
            let link = Way { missed: Some(missed), ..Way::default() };
            self.report(from).ways.insert(id as u64, link);
            if from == 1 {
                let node = &mut self.nodes[id - 1];
                (node.heard, node.heard_ms_ago) = (false, Some(12_000));
            }
            self
        }

        /// Makes node `id` unreachable from all other nodes.
        fn with_unreachable(mut self, id: usize, missed: Miss) -> Self {
            for from in (1..=self.nodes.len()).filter(|from| *from != id) {
                self = self.with_failed_link(from, id, missed);
            }
            self
        }

        fn alarms(&self) -> Vec<String> {
            texts(&self.alarms_in(Generation::NEWEST))
        }

        fn alarms_in(&self, generation: Generation) -> Vec<Finding> {
            let timers = Timers::Region;
            let (nodes, raft, when_stale) = (&self.nodes, &self.raft, WhenStale::Serve);
            let former_names = &BTreeMap::from([(7, "old".to_owned())]);
            let other_side = &self.other_side;
            let in_maintenance = &self.in_maintenance;
            Members {
                nodes,
                former_names,
                raft,
                timers,
                when_stale,
                generation,
                supports_takeover: generation >= Generation::FIFTEENTH,
                other_side,
                in_maintenance,
            }
            .alarms(REVISION)
        }
    }

    pub(crate) fn node(id: u64, ways: BTreeMap<u64, Way>) -> NodeStatus {
        let name = format!("n{id}");
        let node = NodeLine {
            id,
            name: name.clone(),
            raft: format!("192.0.2.{id}:8054"),
            member: MemberKind::Voter,
            leads: id == 1,
            ..NodeLine::default()
        };
        let report = NodeReport {
            id,
            name,
            version: "1.0.0".into(),
            role: "follower".into(),
            leader: Some(1),
            term: 1,
            ways,
            reads_generation: Generation::NEWEST,
            revision: REVISION,
            served: REVISION,
            ..NodeReport::default()
        };
        NodeStatus { node, heard: true, heard_ms_ago: Some(0), report: Some(report) }
    }

    /// Asserts that there is one alarm for each expected text. In an expected text, `...` matches any omitted part.
    #[track_caller]
    fn assert_alarms(cluster: &TestCluster, expected: &[&str]) {
        let alarms = cluster.alarms();
        assert_eq!(alarms.len(), expected.len(), "{alarms:#?}");
        for (line, parts) in alarms.iter().zip(expected) {
            for part in parts.split(" ... ") {
                assert!(line.contains(part), "{part:?} is not in {line:?}");
            }
        }
    }

    #[test]
    fn healthy_cluster_has_no_alarms() {
        assert_alarms(&TestCluster::new(3), &[]);
    }

    #[test]
    fn member_that_is_too_old_has_an_alarm() {
        let (old, floor, newest) = (Generation::FIFTEENTH, Generation::FLOOR, Generation::NEWEST);
        let upgrade_alarms_for = |reads: [Option<u16>; 3], at| {
            let mut cluster = TestCluster::new(3);
            for (id, reads) in (1..).zip(reads) {
                match reads {
                    Some(reads) => {
                        cluster.report(id).reads_generation = reads.to_string().parse().unwrap();
                    }
                    None => cluster.nodes[id - 1].heard = false,
                }
            }
            texts(&upgrade_alarms(&cluster.nodes, at))
        };
        for generation in [old, floor] {
            assert_eq!(upgrade_alarms_for([Some(21), Some(20), None], generation), [""; 0]);
        }
        let blocked = upgrade_alarms_for([Some(21), Some(19), Some(19)], old);
        assert!(blocked[0].contains("members are older than 0.9: n2, n3"), "{blocked:?}");
        let lost = upgrade_alarms_for([Some(21), Some(20), Some(21)], newest);
        assert!(lost[0].starts_with("node n2 runs a version that is too old"), "{lost:?}");
        assert_eq!((blocked.len(), lost.len()), (1, 1));
    }

    #[test]
    fn unreachable_voter_alarm_gives_margin_and_cause() {
        let refused = TestCluster::new(3).with_unreachable(2, Miss::Refused);
        let stopped = "node n2 has been unreachable for 12 s: gslb-node is not running there. If one more fails \
                       ... Start it ... code 3";
        assert_alarms(&refused, &[stopped]);

        let frozen = TestCluster::new(5).with_unreachable(2, Miss::Silence);
        let down =
            "is down or hangs, or the network is broken. Check the machine ... 192.0.2.2:8054";
        assert_alarms(&frozen, &[down]);

        let other = TestCluster::new(5).with_unreachable(4, Miss::Distrust);
        assert_alarms(&other, &["node n4 ... certificates do not match ... clocks"]);
    }

    #[test]
    fn only_an_unreachable_voter_or_a_lost_quorum_is_critical() {
        let critical = |cluster: &TestCluster| {
            let mut alarms = cluster.alarms_in(Generation::NEWEST);
            alarms.retain(|alarm| alarm.severity == FindingSeverity::Critical);
            Vec::from_iter(
                alarms.iter().map(|it| format!("{} {}", it.topic, it.subject.nodes.join(","))),
            )
        };

        let mut dead = TestCluster::new(3).with_unreachable(2, Miss::Refused);
        assert_eq!(critical(&dead), ["unreachable n2"]);
        dead.raft.leader = None;
        assert_eq!(critical(&dead), ["no_quorum n2"]);

        let broken_link = TestCluster::new(3).with_failed_link(1, 2, Miss::Silence);
        assert_eq!(critical(&broken_link), ["voters_lost n2"]);

        let mut emptied = TestCluster::new(3);
        emptied.report(2).is_stranger = true;
        assert_eq!(critical(&emptied), [""; 0]);
    }

    #[test]
    fn lost_quorum_alarm_names_missing_nodes_and_remedy() {
        let mut cluster = TestCluster::new(3)
            .with_unreachable(2, Miss::Silence)
            .with_unreachable(3, Miss::Silence);
        cluster.raft.leader = None;
        let alarms = cluster.alarms();
        for part in [
            "no leader: changes are refused",
            "needs 2 of 3 voters; n1 reaches 1, including itself",
            "If n2, n3 are running, n1 is cut off",
            "new addresses, list these as `peers`",
            "add --emergency to drain",
            "gslbctl cluster take-over --plan",
        ] {
            assert!(alarms[0].contains(part), "{alarms:#?}");
        }
        let upgrading = cluster.alarms_in(Generation::FOURTEENTH)[0].text();
        assert!(upgrading.contains("restore a backup") && !upgrading.contains("take-over"));
        cluster.raft.leader = Some(1);
        let alarms = cluster.alarms();
        assert!(alarms[0].starts_with("changes may be refused. A quorum needs 2"), "{alarms:#?}");
        let mut election = TestCluster::new(3).with_unreachable(2, Miss::Refused);
        election.raft.leader = None;
        let alarms = election.alarms();
        assert!(
            alarms[0].contains("2 of 3 voters are reachable, so an election is in progress"),
            "{alarms:?}"
        );
        election.other_side = BTreeSet::from([3]);
        assert!(election.alarms()[0].contains("The cluster is split"), "{:?}", election.alarms());
        cluster.raft.quorum_age_ms = None;
        let alarms = cluster.alarms();
        assert!(alarms[0].starts_with("no quorum since this node started"), "{alarms:#?}");
        let mut old = TestCluster::new(3);
        old.raft.quorum_age_ms = Some(9_000);
        let alarms = old.alarms();
        assert!(alarms[0].starts_with("no quorum for 9 s, as seen from this node"), "{alarms:?}");
    }

    #[test]
    fn lost_quorum_alarm_names_a_voter_that_failed_while_joining() {
        let mut cluster = TestCluster::new(2).with_unreachable(2, Miss::Refused);
        cluster.raft.members[1].voter = false;
        cluster.raft.joint_voters = vec![BTreeSet::from([1]), BTreeSet::from([1, 2])];
        cluster.raft.quorum_age_ms = Some(45_000);
        let alarms = cluster.alarms();
        let advice = "needs 2 of 2 voters; n1 reaches 1, including itself. If n2 is running";
        assert!(alarms[0].contains(advice), "{alarms:#?}");
    }

    #[test]
    fn repair_of_a_disk_is_promised_to_help_only_if_it_restores_the_quorum() {
        let mut cluster = TestCluster::new(3).with_unreachable(2, Miss::Refused);
        cluster.raft.leader = None;
        cluster.report(1).disk.waiting_ms = 60_000;
        let advice = "n1 cannot write to disk. Repair the disks, and the nodes continue";
        assert!(cluster.alarms()[0].contains(advice), "{:#?}", cluster.alarms());
        let alarms = cluster.with_unreachable(3, Miss::Refused).alarms();
        let advice = "n1 cannot write to disk, and n2, n3 cannot be reached. Start";
        assert!(alarms[0].contains(advice), "{alarms:#?}");
    }

    #[test]
    fn voter_that_was_downgraded_too_far_has_no_disk_problem() {
        let mut cluster = TestCluster::new(3);
        cluster.report(3).role = "stopped".into();
        cluster.report(3).halted = Some("a log entry cannot be read".into());
        cluster.report(3).reads_generation = Generation::TWENTIETH;
        let alarms = cluster.alarms();
        assert!(alarms[0].starts_with("1 of 3 voters must be upgraded: n3"), "{alarms:#?}");
    }

    #[test]
    fn leader_behind_a_broken_link_is_not_reported_as_an_election() {
        let mut cluster = TestCluster::new(3).with_failed_link(1, 2, Miss::Silence);
        cluster.raft.quorum_age_ms = Some(45_000);
        cluster.report(3).leader = Some(2);
        for (age_ms, advice) in [(100, "Make changes through n2"), (45_000, "an election")] {
            cluster.report(3).quorum_age_ms = Some(age_ms);
            assert!(cluster.alarms()[0].contains(advice), "{:#?}", cluster.alarms());
        }
    }

    #[test]
    fn broken_link_is_not_reported_as_dead_node() {
        // Node 1, which handles the request, cannot reach node 2, but node 3 can.
        let cluster = TestCluster::new(3).with_failed_link(1, 2, Miss::Silence);
        assert_alarms(
            &cluster,
            &[
                "stopped: n2",
                "node n1 cannot reach n2 (192.0.2.2:8054), although other nodes can ... firewalls",
            ],
        );
        // The link between two other nodes is broken in one direction only.
        let cluster = TestCluster::new(3).with_failed_link(2, 3, Miss::Silence);
        assert_alarms(&cluster, &["node n2 cannot reach n3 ... between the two"]);
    }

    #[test]
    fn high_rtt_alarm_suggests_suitable_timers() {
        let mut cluster = TestCluster::new(3);
        for (by, to) in [(1, 3), (3, 1)] {
            cluster.report(by).ways.get_mut(&to).unwrap().rtt_ms = Some(80 + to);
        }
        assert_alarms(
            &cluster,
            &["between n1 and n3 83 ms: ... \"region\" allow at most 25 ms ... \"continent\""],
        );
        cluster.report(1).ways.get_mut(&2).unwrap().rtt_ms = Some(900);
        assert_alarms(&cluster, &["n1 and n2 900 ms, n1 and n3 83 ms ... gslbctl node demote"]);
    }

    #[test]
    fn self_reported_problems_alarm_with_advice() {
        let mut cluster = TestCluster::new(3);
        let slow = DiskPace {
            last_minute: 30,
            slow: 7,
            slowest_ms: 310,
            limit_ms: 50,
            ..DiskPace::default()
        };
        cluster.report(1).disk = slow;
        cluster.report(2).role = "stopped".into();
        cluster.report(2).halted = Some("Input/output error".into());
        cluster.report(2).served = Revision { history: 1, index: 3 };
        cluster.report(3).halted = Some("entry 7: unknown command".into());
        cluster.report(3).version = "0.9.0".into();
        assert_alarms(
            &cluster,
            &[
                "1 of 3 voters cannot write to disk: n2. If one more",
                "node n1: its disk is slow ... 7 of 30 log writes ... more than 50 ms ... iostat",
                "node n2 has stopped Raft, but still answers DNS queries: Input/output error ... smartctl",
                "node n3 gets no updates: entry 7 ... Upgrade it to the version of the others",
                "0.9.0 on n3; 1.0.0 on n1, n2 ... one at a time",
            ],
        );
        let mut cluster = TestCluster::new(3);
        let full = Space { level: SpaceLevel::Full, ..Space::default() };
        (cluster.report(2).space, cluster.report(2).halted) = (full, Some(full.to_string()));
        cluster.report(3).served = Revision { history: 1, index: 39 };
        cluster.report(3).subtracted = vec!["f1".into(), "f2".into()];
        cluster.report(3).backup_failed = Some("no room".into());
        cluster.report(3).sealed = Some("it has none".into());
        cluster.report(3).audit_missing = Some("records 3 to 9 are not here".into());
        assert_alarms(
            &cluster,
            &[
                "node n2: the disk is full ... Free up ",
                "node n3 removed f1, f2 from its answers without a quorum, because its own probes fail",
                "node n3 could not save its backup: no room",
                "node n3 cannot decrypt the cluster's keys: it has none. ... Copy cluster.key",
                "node n3 lacks part of the audit trail: records 3 to 9 ... gslbctl audit verify",
                "node n3 is behind: it serves revision 1.39, the cluster is at 1.40",
            ],
        );
    }

    #[test]
    fn wrong_data_directory_alarm() {
        let mut cluster = TestCluster::new(3);
        cluster.report(2).is_stranger = true;
        cluster.report(2).served = Revision::default();
        assert_alarms(
            &cluster,
            &[
                "1 of 3 voters unreachable or stopped: n2",
                "node n2 has the wrong data directory ... Put the right directory back ... gslbctl node readmit n2",
            ],
        );
    }

    #[test]
    fn removed_node_that_still_runs_is_reported_once_by_name() {
        let mut cluster = TestCluster::new(3);
        for (member, stray) in [(1, 7), (2, 8), (3, 7)] {
            cluster.report(member).stray = Some(stray);
        }
        assert_alarms(
            &cluster,
            &["node old (ID 7) still runs ... contacts n1, n3 ", "the node with ID 8 still runs"],
        );
    }

    #[test]
    fn lost_log_entries_are_reported_once() {
        let mut cluster = TestCluster::new(3);
        for id in [1, 3] {
            cluster.report(id).lost_entries = BTreeSet::from([2]);
        }
        assert_alarms(&cluster, &["node n2 lost changes ... hdparm -W 0"]);
    }

    #[test]
    fn clock_skew_alarm_gives_advice() {
        assert_eq!(format_span(400 * 86_400 + 7), "400 days");
        assert_eq!((format_span(3), format_span(7_200)), ("3 s".to_owned(), "2 hours".to_owned()));
        let mut cluster = TestCluster::new(3);
        cluster.report(1).clocks_apart_s = BTreeMap::from([(2, -34_560_000)]);
        assert_alarms(
            &cluster,
            &[
                "the clock of node n2 is 400 days behind the others ... Correct the clock (chronyc tracking",
            ],
        );
    }

    #[test]
    fn two_clocks_that_disagree_raise_one_alarm() {
        let mut cluster = TestCluster::new(2);
        cluster.report(1).clocks_apart_s = BTreeMap::from([(1, 7_200), (2, -7_200)]);
        assert_alarms(
            &cluster,
            &["the clocks of nodes n1 and n2 are 2 hours apart ... Check both"],
        );
    }

    #[test]
    fn drained_and_replaced_nodes_alarm() {
        let mut cluster = TestCluster::new(3);
        cluster.nodes[0].node.seat = SeatLine { drained: true, ..SeatLine::default() };
        cluster.nodes[1].node.seat = SeatLine { replaced_by: Some(1), ..SeatLine::default() };
        assert_alarms(
            &cluster,
            &[
                "gslbctl node drain n1 --clear",
                "node n2 will be replaced by n1 as soon as n1 has caught up",
            ],
        );
    }

    #[test]
    fn node_in_maintenance_excuses_no_other_node() {
        let mut cluster = TestCluster::new(5).with_unreachable(2, Miss::Refused);
        cluster.nodes[1].node.seat.drained = true;
        cluster.in_maintenance.insert(2);
        assert_alarms(&cluster, &["n2 is drained, and is out for planned work. No action needed"]);

        let cluster = cluster.with_unreachable(3, Miss::Refused);
        assert_alarms(&cluster, &["node n3 ... Start it", "planned work. If one more fails"]);
        let alarms = cluster.alarms_in(Generation::NEWEST);
        let severities = Vec::from_iter(alarms.into_iter().map(|alarm| alarm.severity));
        assert_eq!(severities, [FindingSeverity::Critical, FindingSeverity::Warning]);
    }
}
