//! Upgrades a cluster from a release, works with it, downgrades it, upgrades it again and finishes.

use crate::failures::crashes::{Load, wait_for_sync};
use crate::failures::takeover::{
    STUB_ATTEMPTS, assert_refused, is_signed_answer, lookup, validating_resolver,
};
use crate::traffic::{self, steers_to, www};
use gslb_state::Generation;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::node::Node;
use gslb_tests::old::RELEASED;
use gslb_tests::operator::{Operator, find};
use gslb_tests::programs::Programs;
use gslb_tests::registers::only;
use gslb_tests::{loopback, old, programs, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;

const FINISH: &str = "cluster finish-upgrade --reason CHG-7 --json";

const PREVIOUS_DEFAULTS: [&str; 3] =
    ["degrade = \"20%\"", "redirects = 0", "families = \"separate\""];

/// The entries of a data directory that 0.4 knows. A new entry needs a check that a downgrade loses nothing with it.
/// 0.4 ignores `events`, `cache` and `served-revision`, which hold nothing that it serves.
const RELEASED_FILES: &str = "LOCK audit backups builds cache data.toml emergency events failovers feed-deaths load \
                              log.redb places served-revision serving serving-traffic serving.gslb \
                              signatures snapshots";

struct Lab {
    cluster: Cluster,
    edge: Node,
    servers: [Endpoint; 3],
    /// The `gslbctl` of the old release, as in a pipeline that has not been upgraded.
    old_ctl: Operator,
    new_ctl: Operator,
    /// The number of acknowledged records.
    records: usize,
}

fn restart(node: &mut Node, programs: &Programs) {
    assert_eq!(node.stop(), Some(0), "{}", node.log());
    let verified = Command::new(programs.node())
        .args(["data", "verify", "--config"])
        .arg(node.config())
        .output()
        .unwrap();
    // An observer has no Raft log to verify.
    assert!(verified.status.success() || node.name == "edge", "{verified:?}");
    node.program = programs.node();
    node.start();
}

impl Lab {
    fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.cluster.nodes.iter().chain([&self.edge])
    }

    fn add_record(&mut self) {
        self.records += 1;
        self.old_ctl
            .retry(&format!("record set r{0}.shop.example A 192.0.2.{0}", self.records), &[]);
    }

    fn restart_members(&mut self, programs: &Programs) {
        for index in 0..self.cluster.nodes.len() {
            restart(&mut self.cluster.nodes[index], programs);
            self.add_record();
            wait_for_sync(&self.cluster);
        }
    }

    fn assert_all_steer_to(&self, region: usize) {
        self.nodes().for_each(|node| drop(www().until(node.dns(), steers_to(region))));
    }

    /// Asserts that every node serves every acknowledged record, and fails over and back.
    fn assert_works(&self, generation: Generation) {
        for (node, number) in
            self.nodes().flat_map(|node| (1..=self.records).map(move |it| (node, it)))
        {
            let query = Query::new(&format!("r{number}.shop.example."), "A");
            query.until(node.dns(), |answer| answer.data() == [format!("192.0.2.{number}")]);
        }
        for (status, region) in [(500, 1), (200, 0)] {
            self.servers[0].answer_with(status);
            self.assert_all_steer_to(region);
        }
        assert_eq!(
            self.old_ctl.json("status --consistency linearizable")["generation"],
            generation.number()
        );
    }

    /// Loses the quorum and takes over, so that the nodes write emergency changes, snapshots and a new log.
    fn work_through_an_outage(&mut self) {
        self.cluster.apply(&traffic::file(&self.servers).replace("192.0.2.80", "192.0.2.81"));
        self.old_ctl.run("set-weight iad 20 --for 1h --wait", &[]);
        // The old release must be able to replay a change with an accepted finding.
        self.old_ctl.run("rule add slowly --reason x", &["max-weight-step 20"]);
        let refusal = self.new_ctl.attempt("set-weight sin 50 --reason x", &[]).err;
        let (_, command) = refusal.trim().rsplit_once("gslbctl ").unwrap();
        assert!(
            command.ends_with("set-weight sin 50 --reason x --accept max-weight-step"),
            "{refusal}"
        );
        self.new_ctl.run("set-weight sin 50 --reason x --accept max-weight-step", &[]);
        self.old_ctl.run("rule remove slowly --reason x", &[]);
        wait_for_sync(&self.cluster);
        let direct = Load::start(&[self.cluster.nodes[2].dns()]);
        self.cluster.nodes[..2].iter_mut().for_each(Node::kill);
        let survivor = only(&self.cluster, 2);
        survivor.retry("drain sin --emergency --for 1h --reason INC-1", &[]);
        survivor.retry("cluster take-over --reason INC-1 --confirm lab", &[]);
        self.add_record();
        self.cluster.nodes[..2].iter_mut().for_each(Node::start);
        self.cluster.wait_for_voters();
        direct.assert_all_answered(10);
    }

    fn settings(&self) -> [Value; 4] {
        let read = |command| self.old_ctl.json(&format!("{command} --consistency linearizable"));
        let (overrides, takeovers) = (read("overrides"), self.old_ctl.json("cluster takeovers"));
        let expiry = find(&overrides, "target", "sin")["expires_ms"].clone();
        // Only the new release writes the previous defaults out.
        let is_setting = |line: &&str| !line.starts_with('#') && !PREVIOUS_DEFAULTS.contains(line);
        [
            expiry,
            read("weights")["weights"].take(),
            takeovers["takeovers"].clone(),
            self.old_ctl.export().lines().filter(is_setting).collect(),
        ]
    }

    /// Checks the files for which an old node would silently use a default if it could not read them.
    fn assert_files_have_released_formats(&self) {
        let known = BTreeSet::from_iter(
            RELEASED_FILES.split(' ').filter_map(|name| name.split('.').next()),
        );
        for data in self.nodes().map(|node| node.directory.join("data")) {
            for entry in data.read_dir().unwrap().flatten() {
                let name = entry.file_name().into_string().unwrap();
                assert!(name.split('.').any(|part| known.contains(part)), "{name}");
            }
            let read = |name| std::fs::read(data.join(name)).unwrap();
            // The state in `serving` follows its format, a revision and five versions, which are eight varints.
            let structure = read("serving");
            let format = structure.split_inclusive(|byte| *byte < 0x80).nth(8).unwrap();
            let state = Generation::FLOOR.formats().state;
            assert_eq!(format[0], state);
            assert_eq!(
                [structure[0], read("builds")[0], read("serving-traffic")[0]],
                [1, 1, state]
            );
        }
    }

    /// Downgrades the observer while it is cut off, so that it has to answer from its own files.
    fn downgrade_observer(&mut self, old: &Programs) {
        let config = std::fs::read_to_string(self.edge.config()).unwrap();
        let nowhere = format!("{}:9", loopback::fresh());
        let members = self.cluster.nodes.iter();
        self.edge.edit_config(|text| {
            members.fold(text.to_owned(), |text, node| text.replace(&node.raft(), &nowhere))
        });
        restart(&mut self.edge, old);
        www().dnssec().until(self.edge.dns(), |answer| is_signed_answer(0, answer));
        self.edge.restart_with(|_| config);
    }

    /// Asserts that both versions of `gslbctl` save a backup, and that `reader` can list each backup.
    fn assert_backups_open_with(&self, reader: &Operator) {
        let file = self.cluster.directory().join("lab.gslb").display().to_string();
        for ctl in [&self.old_ctl, &self.new_ctl] {
            ctl.run("snapshot save --consistency linearizable", &[&file]);
            reader.run("snapshot inspect", &[&file]);
        }
    }

    /// Finishes the upgrade while the observer still runs the old release.
    fn finish_without_observer(&self, release: &str) {
        wait::until("the plan to list only the observer", || {
            let output = self.new_ctl.attempt(FINISH, &["--plan"]);
            let plan: Value = serde_json::from_str(&output.out).unwrap_or_default();
            let first = &plan["left_behind"][0];
            let is_listed = first["name"] == "edge" && first["version"].is_string();
            if output.code == 1 && is_listed && plan["answers"].is_null() {
                assert!(output.out.contains("From their next apply on"), "{output:?}");
                Ok(())
            } else {
                Err(output)
            }
        });
        assert_refused(&self.new_ctl.attempt(FINISH, &[]), "upgrade_unfinished");
        assert_eq!(self.new_ctl.retry(FINISH, &["--leave-behind"]).json()["done"], true);
        // The version without a patch number comes from a refused request for the feed.
        let status = self.new_ctl.until("the feed to refuse the observer", "status", |status| {
            find(&status["nodes"], "name", "edge")["version"] == release
        });
        assert_eq!(find(&status["nodes"], "name", "edge")["too_old"], true);
        let warning = find(&status["findings"], "code", "observer")["text"].to_string();
        assert!(warning.contains("too old") && !warning.contains("unreachable"), "{warning}");
        www().until(self.edge.dns(), steers_to(0));
    }

    /// Asserts that the objects keep their previous defaults through an export, and get the new ones from their file.
    fn assert_next_apply_changes_the_defaults(&self) {
        let path = self.cluster.directory().join("defaults.toml");
        let previous_lines_after = |text: &str| {
            std::fs::write(&path, text).unwrap();
            self.new_ctl.run("apply --wait -f", &[&path.display().to_string()]);
            let export = self.new_ctl.export();
            PREVIOUS_DEFAULTS.map(|line| export.contains(line))
        };
        assert_eq!(previous_lines_after(&self.new_ctl.export()), [true; 3]);
        assert_eq!(previous_lines_after(&traffic::file(&self.servers)), [false; 3]);
    }
}

#[test]
fn upgrade_is_rolled_back_and_finished_without_a_lost_change_or_lookup() {
    upgrade_and_downgrade([RELEASED[8]; 2], "0.9");
}

/// Tests that only `cargo verify --released` runs.
mod older_releases {
    use super::*;

    #[test]
    fn unfinished_upgrade_from_fourth_release_is_continued() {
        upgrade_and_downgrade([RELEASED[3], RELEASED[8]], "0.9");
    }

    #[test]
    fn unfinished_upgrade_from_eighth_release_is_continued() {
        upgrade_and_downgrade([RELEASED[7], RELEASED[8]], "0.9");
    }
}

/// Runs the scenario on a cluster that the first of `commits` has created, and that runs the second, which is `release`.
fn upgrade_and_downgrade(commits: [&str; 2], release: &str) {
    programs::need(&["unbound"]);
    let new = Programs::built();
    let [first, old] = commits.map(old::release);
    let setup = Setup { programs: first, ..Setup::default() };
    let (mut cluster, servers) = (Cluster::form(&setup), traffic::servers());
    let members = Vec::from_iter(cluster.nodes.iter().map(Node::raft));
    let edge = cluster.add_observer("edge", &setup, &members, &setup.geoip_files);
    cluster.apply(&traffic::file(&servers));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let (_unbound, resolver) = validating_resolver(&cluster);
    lookup(0).until(resolver, |response| is_signed_answer(0, response));
    let lookups = Load::with_queries(&[resolver], STUB_ATTEMPTS, lookup, is_signed_answer);
    let new_ctl = Operator::new(cluster.operator.context());
    let mut old_ctl = new_ctl.clone();
    old_ctl.program = old.ctl();
    let mut lab = Lab { cluster, edge, servers, old_ctl, new_ctl, records: 0 };
    if commits[0] != commits[1] {
        lab.restart_members(&old);
        restart(&mut lab.edge, &old);
    }
    lab.assert_backups_open_with(&lab.old_ctl);

    lab.restart_members(&new);
    restart(&mut lab.edge, &new);
    for ctl in [&lab.old_ctl, &lab.new_ctl] {
        ctl.retry("status --check", &[]);
    }
    assert_eq!(
        find(&lab.new_ctl.json("status")["findings"], "code", "upgrade_unfinished")["severity"],
        "note"
    );
    lab.work_through_an_outage();
    lab.assert_works(Generation::FLOOR);
    lab.assert_files_have_released_formats();
    lab.assert_backups_open_with(&lab.old_ctl);
    let settings = lab.settings();

    lab.downgrade_observer(&old);
    lab.restart_members(&old);
    lab.assert_works(Generation::FLOOR);
    assert_eq!(lab.settings(), settings);

    lab.restart_members(&new);
    lab.finish_without_observer(release);
    lab.add_record();
    restart(&mut lab.edge, &new);
    lab.assert_works(Generation::NEWEST);
    assert_eq!(lab.settings(), settings);
    lab.assert_next_apply_changes_the_defaults();
    lab.assert_backups_open_with(&lab.new_ctl);
    assert_eq!(lab.new_ctl.run(FINISH, &[]).json()["from"], Generation::NEWEST.number());
    lab.new_ctl.retry("audit verify", &[]);
    lookups.assert_all_answered(100);
}
