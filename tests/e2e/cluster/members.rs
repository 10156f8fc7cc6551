//! Tests adding, removing, replacing and draining members.

use crate::failures::crashes::wait_for_sync;
use crate::traffic::{self, steers_to, www};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::registers::{first, only};
use gslb_tests::wait;

/// Checks that the leader can be replaced by another voter, and that `gslbctl` then adds that voter to its context.
fn leader_is_replaced_by_voter(cluster: &Cluster) {
    let leader = cluster.leader();
    let [old, by, other] = [0, 1, 2].map(|next| &cluster.nodes[(leader + next) % 3]);
    let context = cluster.operator.context();
    let text = std::fs::read_to_string(context).unwrap();
    std::fs::write(context, text.replace(&by.api(), &old.api())).unwrap();
    cluster.operator.run(&format!("node replace {} --by {}", old.name, by.name), &[]);
    let text = std::fs::read_to_string(context).unwrap();
    assert!(text.contains(&by.api()) && !text.contains(&old.api()), "{text}");
    let mut wanted = [(&*by.name, "voter"), (&*other.name, "voter")];
    wanted.sort_unstable();
    wait_for(&cluster.operator, &wanted);
}

fn wait_for(operator: &Operator, wanted: &[(&str, &str)]) {
    operator.until(&format!("the members to be {wanted:?}"), "node list", |listed| {
        let members =
            list(&listed["nodes"]).iter().map(|n| (n["name"].as_str(), n["member"].as_str()));
        members.eq(wanted.iter().map(|(name, member)| (Some(*name), Some(*member))))
    });
}

#[test]
fn drain_replace_and_autopilot_change_voters() {
    let setup = Setup::default();
    let mut cluster = Cluster::form(&setup);
    let operator = cluster.operator.clone();
    // A drained leader hands over leadership and reports that it is not ready.
    let leader = cluster.leader();
    let name = cluster.nodes[leader].name.clone();
    operator.run(&format!("node drain {name} --reason test"), &[]);
    wait::until_true("another node to become leader", || cluster.leader() != leader);
    assert!(cluster.nodes[leader].get("/readyz").0.contains("503"));
    let status = operator.run("status --wide", &[]).out;
    assert!(status.contains(&format!("node {name} is drained")), "{status}");
    operator.run(&format!("node drain {name} --clear"), &[]);

    // A fourth node replaces the leader.
    cluster.add("n4", &setup);
    cluster.wait_for_voters();
    operator.run("node demote n4", &[]);
    wait_for(&operator, &[("n1", "voter"), ("n2", "voter"), ("n3", "voter"), ("n4", "learner")]);
    let leader = cluster.leader();
    let old = cluster.nodes[leader].name.clone();
    operator.run(&format!("node replace {old} --by n4 --reason test"), &[]);
    let left: Vec<&str> = ["n1", "n2", "n3", "n4"].into_iter().filter(|n| *n != old).collect();
    let wanted: Vec<(&str, &str)> = left.iter().map(|name| (*name, "voter")).collect();
    // Query another node, because the replaced node may never learn of its removal.
    wait_for(&only(&cluster, (leader + 1) % 3), &wanted);
    let gone = cluster.nodes.iter().position(|node| node.name == old).unwrap();
    cluster.nodes[gone].kill();
    cluster.nodes.remove(gone);

    // Autopilot promotes a standby when a voter dies.
    cluster.add("n5", &setup);
    cluster.wait_for_voters();
    operator.run("node demote n5", &[]);
    operator.run("node autopilot on --dead-after 6s", &[]);
    let mut wanted = wanted;
    wanted.push(("n5", "learner"));
    wait_for(&operator, &wanted);
    let leader = cluster.nodes[cluster.leader()].name.clone();
    let dead = cluster.nodes.iter().position(|n| n.name != leader && n.name != "n5").unwrap();
    let name = cluster.nodes[dead].name.clone();
    cluster.nodes[dead].kill();
    let after_promotion: Vec<(&str, &str)> =
        wanted.iter().map(|(n, _)| (*n, if *n == name { "learner" } else { "voter" })).collect();
    wait_for(&operator, &after_promotion);
    let audit = operator.run("audit", &[]).out;
    assert!(audit.contains("autopilot"), "{audit}");
}

#[test]
fn demotion_that_would_lose_quorum_is_refused() {
    let mut cluster = Cluster::form(&Setup::default());
    let leader = cluster.leader();
    let others: Vec<usize> = (0..3).filter(|index| *index != leader).collect();
    // Wait until the leader has heard from all nodes, because only then can it report a node as silent.
    wait_for_sync(&cluster);
    cluster.nodes[others[0]].kill();
    let silent = cluster.nodes[others[0]].name.clone();
    let needed = cluster.nodes[others[1]].name.clone();
    // Wait until the leader considers the killed node unreachable, which happens several seconds after the node's last
    // message. That message may be newer than the node's last status report, so wait until the report is 9 s old.
    // The leader's limit grows with the Raft timers on a slow machine.
    let silence_ms = gslb_slowdown::scaled_count(9_000);
    cluster.operator.until("the silence to be noticed", "status", |status| {
        find(&status["nodes"], "name", &silent)["heard_ms_ago"].as_u64() > Some(silence_ms)
    });
    let refused = cluster.operator.attempt(&format!("node demote {needed}"), &[]);
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(refused.err.contains(&format!("unreachable: {silent}")), "{refused:?}");
    // The unreachable voter can be removed without losing the quorum.
    cluster.operator.run(&format!("node remove {silent}"), &[]);
    cluster.operator.until("the cluster to have two nodes", "node list", |listed| {
        list(&listed["nodes"]).len() == 2
    });
}

mod smoke {
    use super::*;

    #[test]
    fn removed_node_is_replaced_by_new_node() {
        let setup = Setup::default();
        let mut cluster = Cluster::form(&setup);
        cluster.apply(&traffic::file(&[]));
        let gone = (0..3).find(|index| *index != cluster.leader()).unwrap();
        let name = cluster.nodes[gone].name.clone();
        cluster.operator.run(&format!("node remove {name}"), &[]);
        // While the removed node still runs, both it and the other nodes warn about it.
        let others = only(&cluster, (gone + 1) % 3);
        for (operator, warning) in
            [(&only(&cluster, gone), "was removed from the cluster"), (&others, "still runs")]
        {
            operator.until("status to warn about the removed node", "status", |status| {
                status["warnings"].to_string().contains(warning)
            });
        }
        // The warning persists after a restart. A client that contacts the removed node first moves on to another node.
        cluster.nodes[gone].kill();
        cluster.nodes[gone].start();
        let removed = only(&cluster, gone);
        removed.wait_for("status --wide", "was removed from the cluster");
        let refused = removed.attempt("set-weight iad 9", &[]);
        assert!(refused.err.contains("this node was removed from the cluster"), "{refused:?}");
        // The removed node does not answer DNS queries from its outdated state, and logs the reason.
        let www = www();
        wait::until("a node that was removed to close its DNS port", || {
            let (log, answer) = (cluster.nodes[gone].log(), www.send(cluster.nodes[gone].dns()));
            let is_logged = log.contains("outdated, so it does not answer DNS queries");
            if is_logged && answer.is_err() { Ok(()) } else { Err(format!("{answer:?}\n{log}")) }
        });
        let all = first(&cluster, gone);
        all.run("set-weight iad 9 --wait", &[]);
        assert!(!all.json("status")["warnings"].to_string().contains("Use another node"));
        cluster.nodes[gone].kill();
        cluster.nodes.remove(gone);
        let left: Vec<(&str, &str)> =
            cluster.nodes.iter().map(|node| (&*node.name, "voter")).collect();
        wait_for(&cluster.operator, &left);
        let again = cluster.operator.retry(&format!("node remove {name}"), &[]);
        assert!(again.out.starts_with("no changes"), "{again:?}");

        // The new node gets an ID that was never used, and all committed state.
        cluster.add("n4", &setup);
        cluster.wait_for_voters();
        let listed = cluster.operator.json("node list");
        assert_eq!(find(&listed["nodes"], "name", "n4")["id"], 4, "{listed}");
        cluster.wait_for_answer(&[2], &www, steers_to(0));
        cluster.operator.run("force fra down --for 5m --reason test --wait", &[]);
        // The weight of region `iad` was lowered earlier, so some of its clients are routed to region `sin` instead.
        cluster.wait_for_answer(&[0, 1, 2], &www, |answer| {
            steers_to(1)(answer) || steers_to(2)(answer)
        });
        let twice = cluster.operator.attempt(
            "node add n4 --raft 127.0.0.1:1 --api 127.0.0.1:2 --out",
            &[&cluster.directory().join("twice").display().to_string()],
        );
        assert_eq!(twice.code, 1, "{twice:?}");
        leader_is_replaced_by_voter(&cluster);
    }
}
