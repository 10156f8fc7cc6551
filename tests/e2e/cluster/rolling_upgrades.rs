//! Tests node-by-node upgrades under query load, and that a finished upgrade prevents downgrades.

use crate::failures::crashes::{Load, wait_for_sync};
use crate::traffic;
use gslb_state::Generation;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::old::RELEASED;
use gslb_tests::operator::Operator;
use gslb_tests::programs::Programs;
use gslb_tests::registers::only;
use gslb_tests::{old, programs, wait};
use serde_json::Value;
use std::fmt::Write as _;
use std::process::Command;

/// Record count and bytes per record of a 9 MB zone, which is large enough to trigger a snapshot immediately.
const LARGE_ZONE: (usize, usize) = (450, 20_000);

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A cluster whose nodes run two versions.
struct MixedCluster {
    cluster: Cluster,
    old: Programs,
    new: Programs,
    /// The last weight that the test set for region `iad` and that the cluster acknowledged.
    weight: u16,
    /// The format generation of the old version.
    generation: Value,
}

impl MixedCluster {
    /// Increases the weight of region `iad` by one, and retries until the change is acknowledged.
    fn write(&mut self) {
        self.weight += 1;
        let line = format!("set-weight iad {}", self.weight);
        wait::until("a change to be acknowledged", || {
            let output = self.cluster.operator.attempt(&line, &[]);
            if output.code == 0 { Ok(()) } else { Err(output) }
        });
    }

    /// Applies a change so large that the nodes immediately purge it from their logs, then makes `next_leader` the
    /// leader. A node that is stopped meanwhile must catch up from that leader's snapshot.
    fn write_large_change(&mut self, next_leader: usize) {
        let (records, bytes) = LARGE_ZONE;
        let mut lines =
            "@ 300 SOA ns1 host 1 7200 900 86400 60\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n"
                .to_owned();
        let content = format!("{:04x}", self.weight).repeat(bytes / 2);
        for record in 0..records {
            let _ = writeln!(lines, "x{record} 300 TYPE65280 \\# {bytes} {content}");
        }
        let mut zone = TrafficFile::default();
        zone.zone("large.example.").records(lines);
        let file = self.cluster.directory().join("large.toml");
        std::fs::write(&file, zone.finish() + &traffic::file(&[])).unwrap();
        let before = self.first_log_index(next_leader);
        assert_ne!(
            self.cluster.leader(),
            next_leader,
            "a leader does not purge entries that it still has to send"
        );
        // Ignore the exit code of `apply`, because on a busy machine the command may report an unknown outcome.
        let file = file.display().to_string();
        let output = self.cluster.operator.attempt("apply --timeout 60s -f", &[&file]);
        wait::until("the purge of the large change", || {
            if self.first_log_index(next_leader) > before { Ok(()) } else { Err(&output) }
        });
        self.make_lead(next_leader);
        self.write();
    }

    /// Returns the index below which a node has purged its log. A snapshot alone does not force a node to install it.
    fn first_log_index(&self, index: usize) -> i64 {
        let manifest = self.cluster.nodes[index].directory.join("data/data.toml");
        let manifest: toml::Table = std::fs::read_to_string(manifest).unwrap().parse().unwrap();
        manifest["purged_below"].as_integer().unwrap()
    }

    /// Restarts a node with another version, while the other nodes answer queries and accept changes.
    fn replace(&mut self, index: usize, with: &Programs, snapshot_leader: Option<usize>) {
        let others = (0..3).filter(|other| *other != index);
        let load = Load::start(&others.map(|i| self.cluster.nodes[i].dns()).collect::<Vec<_>>());
        assert_eq!(
            self.cluster.nodes[index].stop(),
            Some(0),
            "{}",
            self.cluster.nodes[index].log()
        );
        match snapshot_leader {
            Some(next_leader) => self.write_large_change(next_leader),
            None => self.write(),
        }
        self.cluster.nodes[index].program = with.node();
        self.cluster.nodes[index].start();
        wait_for_sync(&self.cluster);
        self.write();
        let (sent, wrong) = load.finish();
        assert!(wrong.is_empty(), "{} of {sent} queries: {:?}", wrong.len(), wrong.first());
        self.assert_no_change_lost();
    }

    /// Asserts that the cluster has the last acknowledged weight.
    fn assert_no_change_lost(&self) {
        let status = self.cluster.operator.json("status --consistency linearizable");
        let regions = status["regions"].as_array().unwrap();
        let iad = regions.iter().find(|region| region["id"] == "iad").unwrap();
        assert_eq!(iad["weight"], self.weight, "{status}");
    }

    /// Returns the cluster status from the node at `index`, which runs the new version.
    fn status(&self, index: usize) -> Value {
        only(&self.cluster, index).json("status")
    }

    /// Asserts that the cluster still writes the old format generation, and that `status` lists the nodes in `behind`
    /// as the cause.
    fn assert_upgrade_unfinished(&self, queried: usize, behind: &[usize]) {
        if !self.raises_generation() {
            return;
        }
        let status = wait::until("status to report the unfinished upgrade", || {
            let status = self.status(queried);
            let warnings = status["warnings"].to_string();
            let runs = |i: &usize| format!("{} runs an older version", self.cluster.nodes[*i].name);
            let all = behind.iter().all(|index| warnings.contains(&runs(index)));
            if all && warnings.contains("the upgrade is not finished") {
                Ok(status)
            } else {
                Err(warnings)
            }
        });
        assert_eq!(status["generation"], self.generation, "{status}");
    }

    /// Asserts that `node xdp` explains why it cannot switch a node that runs the old version.
    fn assert_xdp_needs_upgrade(&self, not_upgraded: usize) {
        let name = &self.cluster.nodes[not_upgraded].name;
        let mut operator = only(&self.cluster, not_upgraded);
        operator.program = self.new.ctl();
        let expected = format!("{name} uses sockets: AF_XDP needs version 0.4 or later");
        wait::until("`node xdp` to name the version that it needs", || {
            let output = operator.attempt("node xdp on", &[name]);
            if output.code == 1 && output.err.contains(&expected) { Ok(()) } else { Err(output) }
        });
        assert!(operator.retry("node xdp off", &[name]).out.contains("already uses sockets"));
    }

    /// Asserts that `status` and `node list` show the version of each node, and mark all nodes except `upgraded`. The
    /// commands are sent to the upgraded node and to `not_upgraded`, because old nodes return fewer fields.
    fn assert_versions_shown(&self, upgraded: usize, not_upgraded: usize, release: &str) {
        let is_old = |line: &&str| {
            line.contains(&format!("  {release}")) && line.ends_with(", not upgraded")
        };
        for queried in [upgraded, not_upgraded] {
            let mut operator = only(&self.cluster, queried);
            operator.program = self.new.ctl();
            for command in ["status", "node list"] {
                wait::until("the version of each node", || {
                    let text = operator.attempt(command, &[]).out;
                    let name = format!("{} ", self.cluster.nodes[upgraded].name);
                    let is_new = |line: &str| line.contains(&name) && line.ends_with(VERSION);
                    // Ignore the commit, which an old node does not pass on.
                    let mut lines = text.lines().filter_map(|line| line.split(" (").next());
                    // Two members and the observer run the old version.
                    let is_shown = lines.any(is_new) && text.lines().filter(is_old).count() == 3;
                    if is_shown { Ok(()) } else { Err(text) }
                });
            }
        }
    }

    /// Returns whether the leader will raise the format generation by itself. Only then does `status` warn about an
    /// unfinished upgrade.
    fn raises_generation(&self) -> bool {
        self.generation.as_u64() < Some(Generation::LAST_AUTOMATIC.number().into())
    }

    /// Returns whether the old version's format is too old for the change that `write_something_new` makes.
    fn old_version_lacks_feature(&self) -> bool {
        self.generation == 2
    }

    /// Sends a change that needs a newer format to a node of the new version, and returns the output.
    fn write_something_new(&self, index: usize) -> String {
        let output = only(&self.cluster, index)
            .attempt("rule add wipes max-removal --json", &["--reason", "CHG-1"]);
        format!("{}{}", output.out, output.err)
    }

    /// Makes a node the leader by briefly draining the other two.
    fn make_lead(&self, index: usize) {
        let name = |i: usize| self.cluster.nodes[i].name.as_str();
        let leader = self.cluster.leader();
        let third = (0..3).find(|other| ![index, leader].contains(other));
        for other in third.into_iter().chain([leader]).filter(|other| *other != index) {
            self.cluster.operator.run(&format!("node drain {} --reason test", name(other)), &[]);
        }
        wait::until_true("the node to lead", || self.cluster.leader() == index);
        for other in (0..3).filter(|other| *other != index) {
            self.cluster.operator.run(&format!("node drain {} --clear", name(other)), &[]);
        }
    }

    fn logged(&self, index: usize, text: &str) -> bool {
        self.cluster.nodes[index].log().contains(text)
    }
}

#[test]
fn rolling_upgrade_from_last_release() {
    upgrade_from(RELEASED[7], "0.8.0");
}

#[test]
fn version_and_commit_are_shown_everywhere() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let printed = cluster.operator.run("--version", &[]).out;
    let shown = printed.trim_end().strip_prefix("gslbctl ").unwrap();
    // A build without Git has no commit.
    let (version, commit) = shown.trim_end_matches(')').split_once(" (").unwrap_or((shown, ""));
    assert_eq!(version, VERSION);
    let node = Command::new(programs::gslb_node()).arg("--version").output().unwrap();
    assert_eq!(String::from_utf8_lossy(&node.stdout), format!("gslb-node {shown}\n"));
    for command in ["status", "node list"] {
        let text = cluster.operator.run(command, &[]).out;
        assert!(text.contains(&format!("  {shown}\n")), "{text}");
        let node = &cluster.operator.json(command)["nodes"][0];
        assert_eq!(node["version"], version);
        assert_eq!(node["commit"].as_str().unwrap_or_default(), commit);
    }
    let (_, metrics) = cluster.nodes[0].get("/metrics");
    let build = format!("gslb_build{{version=\"{version}\",commit=\"{commit}\"}} 1");
    assert!(metrics.contains(&build), "{metrics}");
    assert!(cluster.nodes[0].log().contains(shown));
}

/// Tests that only `cargo verify --released` runs.
mod older_releases {
    use super::*;

    #[test]
    fn rolling_upgrade_from_first_release() {
        upgrade_from(RELEASED[0], "0.1");
    }

    #[test]
    fn rolling_upgrade_from_second_release() {
        upgrade_from(RELEASED[1], "0.2");
    }

    #[test]
    fn rolling_upgrade_from_third_release() {
        upgrade_from(RELEASED[2], "0.3");
    }

    #[test]
    fn rolling_upgrade_from_fourth_release() {
        upgrade_from(RELEASED[3], "0.4.0");
    }

    #[test]
    fn rolling_upgrade_from_fifth_release() {
        upgrade_from(RELEASED[4], "0.5.0");
    }

    #[test]
    fn rolling_upgrade_from_sixth_release() {
        upgrade_from(RELEASED[5], "0.6.0");
    }

    #[test]
    fn rolling_upgrade_from_seventh_release() {
        upgrade_from(RELEASED[6], "0.7.0");
    }

    #[test]
    fn previous_gslbctl_saves_backups_until_format_changes() {
        let old = match old::release(RELEASED[2]) {
            Ok(programs) => programs,
            Err(reason) => return programs::skip(RELEASED[2], &reason),
        };
        let mut cluster =
            Cluster::form(&Setup { nodes: 1, programs: old.clone(), ..Setup::default() });
        cluster.apply(&traffic::file(&[]));
        cluster.nodes[0].program = Programs::built().node();
        cluster.nodes[0].kill();
        cluster.nodes[0].start();
        let new = Operator::new(cluster.operator.context());
        new.until("the generation to rise", "status", |status| {
            status["generation"] == Generation::LAST_AUTOMATIC.number()
        });
        let mut previous = new.clone();
        previous.program = old.ctl();
        let file = cluster.directory().join("lab.gslb").display().to_string();
        previous.run("snapshot save", &[&file]);
        new.run("audit retention --max-records 1000000 --reason CHG-1", &[]);
        let refused = previous.attempt("snapshot save", &[&file]);
        assert!(
            refused.code != 0 && refused.err.contains("the version that wrote it"),
            "{refused:?}"
        );
        new.run("snapshot inspect", &[&file]);
    }
}

/// Upgrades a cluster from the release at `commit`, and checks that new formats are written only once all nodes are
/// upgraded.
fn upgrade_from(commit: &str, release: &str) {
    let old = match old::release(commit) {
        Ok(programs) => programs,
        Err(reason) => return programs::skip(commit, &reason),
    };
    let setup = Setup { programs: old.clone(), ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let from = [cluster.nodes[0].raft(), cluster.nodes[1].raft()];
    let mut edge = cluster.add_observer("edge", &setup, &from, &setup.geoip_files);
    cluster.apply(&traffic::file(&[]));
    let leader = cluster.leader();
    let [first, second] = [(leader + 1) % 3, (leader + 2) % 3];
    let new = Programs::built();
    let generation = cluster.operator.json("status")["generation"].clone();
    let mut mixed = MixedCluster { cluster, old, new: new.clone(), weight: 100, generation };

    // Upgrade one node. It must catch up from the snapshot of a leader that runs the old version, and it can still be
    // downgraded afterwards.
    mixed.make_lead(leader);
    mixed.replace(first, &new, Some(second));
    assert!(mixed.logged(first, "installed a snapshot"));
    mixed.assert_upgrade_unfinished(first, &[leader, second]);
    mixed.assert_versions_shown(first, second, release);
    if mixed.raises_generation() {
        mixed.assert_xdp_needs_upgrade(second);
    }
    let old = mixed.old.clone();
    mixed.replace(first, &old, None);
    mixed.replace(first, &new, None);
    // A node that runs the old version must catch up from the snapshot of a leader that is already upgraded.
    mixed.make_lead(leader);
    mixed.replace(second, &old, Some(first));
    assert!(mixed.logged(first, "sent a snapshot"));
    wait::until("an upgraded leader to refuse the new feature with a reason", || {
        // Make the upgraded node the leader on every attempt, because leadership may have moved during the previous
        // writes.
        mixed.make_lead(first);
        if !mixed.old_version_lacks_feature() {
            return Ok(());
        }
        let refused = mixed.write_something_new(first);
        let expected = ["upgrade_unfinished", "runs an older version (format generation 2)"];
        if expected.iter().all(|part| refused.contains(part)) { Ok(()) } else { Err(refused) }
    });
    mixed.assert_upgrade_unfinished(first, &[leader, second]);
    mixed.replace(second, &new, None);
    mixed.assert_upgrade_unfinished(first, &[leader]);

    mixed.replace(leader, &new, None);
    wait::until("status to name the observer that cannot follow yet", || {
        let warnings = mixed.status(leader)["warnings"].to_string();
        let is_named = warnings.contains("observer edge runs an older version");
        if is_named == mixed.raises_generation() { Ok(()) } else { Err(warnings) }
    });
    // The observer still runs the old version, so changes that need a newer format generation must be refused. A member
    // announces support for a format generation only once all observers that follow it support that generation too.
    if mixed.old_version_lacks_feature() {
        let refused = mixed.write_something_new(first);
        assert!(refused.contains("upgrade_unfinished"), "{refused}");
    }
    assert_eq!(edge.stop(), Some(0), "{}", edge.log());
    edge.program = new.node();
    edge.start();
    wait::until("the generation to rise", || {
        let status = mixed.status(leader);
        if !mixed.raises_generation() || status["generation"] == Generation::LAST_AUTOMATIC.number()
        {
            Ok(())
        } else {
            Err(status["warnings"].to_string())
        }
    });
    mixed.write();
    let accepted = mixed.write_something_new(first);
    assert!(accepted.contains("\"revision\""), "{accepted}");
    assert!(!mixed.status(first)["warnings"].to_string().contains("upgrade"));
    only(&mixed.cluster, first).retry("cluster finish-upgrade", &[]);
    old_binary_refuses_new_format(&mut mixed, second);
    mixed.assert_no_change_lost();
}

fn old_binary_refuses_new_format(mixed: &mut MixedCluster, index: usize) {
    assert_eq!(mixed.cluster.nodes[index].stop(), Some(0));
    let before = mixed.cluster.nodes[index].log().len();
    mixed.cluster.nodes[index].program = mixed.old.node();
    mixed.cluster.nodes[index].start();
    wait::until("the old binary to refuse the new format", || {
        let log = mixed.cluster.nodes[index].log();
        let new_lines = log.get(before..).unwrap_or_default().to_owned();
        if new_lines.contains("must be upgraded before it can follow") {
            Ok(())
        } else {
            Err(new_lines)
        }
    });
    mixed.write();
    mixed.cluster.nodes[index].kill();
    mixed.cluster.nodes[index].program = mixed.new.node();
    mixed.cluster.nodes[index].start();
    wait_for_sync(&mixed.cluster);
}
