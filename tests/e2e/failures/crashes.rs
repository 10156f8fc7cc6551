//! Tests killing nodes at bad moments. No acknowledged change may be lost, and the other nodes must answer every query.

use crate::traffic;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::Cluster;
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::wait;
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// A continuous stream of queries to some servers, which runs until `finish` is called.
pub(crate) struct Load {
    end: Arc<AtomicBool>,
    threads: Vec<JoinHandle<(u64, Vec<String>)>>,
}

impl Load {
    /// Starts querying an A record, and expects exactly one address in each answer.
    pub(crate) fn start(servers: &[SocketAddr]) -> Self {
        let is_right =
            |_, answer: &Response| answer.rcode == "NOERROR" && answer.answers.len() == 1;
        // Retry once, as every resolver does, because a packet may be lost.
        Self::with_queries(servers, 2, |_| Query::new("www.shop.example.", "A"), is_right)
    }

    /// Starts sending the queries that `query` builds from a sequence number, with at most `attempts` attempts each.
    pub(crate) fn with_queries(
        servers: &[SocketAddr],
        attempts: u32,
        query: fn(u64) -> Query,
        is_right: fn(u64, &Response) -> bool,
    ) -> Self {
        let end = Arc::new(AtomicBool::new(false));
        let spawn_client = |server: &SocketAddr| {
            let (server, end) = (*server, Arc::clone(&end));
            std::thread::spawn(move || {
                let (mut sent, mut wrong) = (0, Vec::new());
                while !end.load(Ordering::Relaxed) {
                    sent += 1;
                    let query = query(sent);
                    let mut answers = (0..attempts).map(|_| query.send(server));
                    match answers.find(|result| result.is_ok()) {
                        Some(Ok(answer)) if is_right(sent, &answer) => {}
                        other => wrong.push(format!("{server}: {query:?}: {other:?}")),
                    }
                    // Pause between queries, because the test machine may have only two CPUs.
                    std::thread::park_timeout(Duration::from_millis(3));
                }
                (sent, wrong)
            })
        };
        let threads = servers.iter().map(spawn_client).collect();
        Self { end, threads }
    }

    /// Stops the load. Returns the number of queries sent, and a description of each failure.
    pub(crate) fn finish(self) -> (u64, Vec<String>) {
        self.end.store(true, Ordering::Relaxed);
        let results = self.threads.into_iter().map(|thread| thread.join().unwrap());
        results.fold((0, Vec::new()), |(all, wrong), (sent, more)| {
            (all + sent, [wrong, more].concat())
        })
    }

    /// Stops the load, and asserts that more than `minimum` queries were sent and that none failed.
    #[track_caller]
    pub(crate) fn assert_all_answered(self, minimum: u64) {
        let (sent, wrong) = self.finish();
        assert!(wrong.is_empty(), "{} of {sent} queries: {:?}", wrong.len(), wrong.first());
        assert!(sent > minimum, "only {sent} queries were sent");
    }
}

fn set_weight(cluster: &Cluster, weight: u16) {
    cluster.operator.retry(&format!("set-weight iad {weight}"), &[]);
}

/// Returns the committed weight of region `iad`. It uses a linearizable read, because a node that has just started may
/// lack the last change.
fn weight(cluster: &Cluster) -> u64 {
    let status = cluster.operator.retry("status --consistency linearizable --json", &[]).json();
    find(&status["regions"], "id", "iad")["weight"].as_u64().unwrap()
}

/// Waits until all nodes are reachable and serve the same revision.
pub(crate) fn wait_for_sync(cluster: &Cluster) {
    cluster.operator.until("all nodes to serve one revision", "status", |status| {
        let nodes = list(&status["nodes"]);
        let is_in_sync =
            |n: &Value| n["heard"] == true && n["report"]["served"] == status["revision"];
        nodes.len() >= 3 && nodes.iter().all(is_in_sync)
    });
}

fn state_survives_killing_all_nodes(cluster: &mut Cluster) {
    set_weight(cluster, 11);
    let before = cluster.operator.run("export --consistency linearizable", &[]).out;
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes.iter_mut().for_each(Node::start);
    wait_for_sync(cluster);
    assert_eq!(weight(cluster), 11);
    assert_eq!(cluster.operator.run("export", &[]).out, before);
    let www = Query::new("www.shop.example.", "A");
    cluster.wait_for_answer(&[0, 1, 2], &www, |answer| answer.answers.len() == 1);
    lone_node_answers_but_refuses_changes(cluster);
}

fn lone_node_answers_but_refuses_changes(cluster: &mut Cluster) {
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    let www = Query::new("www.shop.example.", "A");
    for _ in 0..20 {
        assert_eq!(www.ask(cluster.nodes[2].dns()).answers.len(), 1);
    }
    // An isolated node keeps answering, and marks its answers as stale (RFC 8914 4.4).
    wait::until("answers to be marked as stale", || {
        let answer = www.ask(cluster.nodes[2].dns());
        assert_eq!(answer.answers.len(), 1, "{answer:?}");
        if answer.extended_error == Some(3) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    let output = cluster.operator.attempt("set-weight iad 99", &[]);
    assert_eq!(output.code, 1, "{output:?}");
    assert!(!output.err.is_empty(), "{output:?}");
    assert_eq!(cluster.nodes[2].stop(), Some(0), "{}", cluster.nodes[2].log());
}

mod smoke {
    use super::*;

    #[test]
    fn killing_leader_under_load_loses_nothing() {
        let mut cluster = traffic::cluster(3);
        for weight in 1..=5 {
            set_weight(&cluster, weight);
        }
        let leader = cluster.leader();
        let others: Vec<usize> = (0..3).filter(|index| *index != leader).collect();
        let load = Load::start(&others.iter().map(|i| cluster.nodes[*i].dns()).collect::<Vec<_>>());
        cluster.nodes[leader].kill();
        for weight in 6..=10 {
            set_weight(&cluster, weight);
        }
        assert_eq!(weight(&cluster), 10);
        cluster.nodes[leader].start();
        wait_for_sync(&cluster);
        load.assert_all_answered(100);
        state_survives_killing_all_nodes(&mut cluster);
    }
}
