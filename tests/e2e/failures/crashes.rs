//! Nodes that die at bad moments lose no acknowledged change, and no query on the others.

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

/// Queries that never cease, to some servers, until the value is asked for its count.
pub(crate) struct Load {
    end: Arc<AtomicBool>,
    threads: Vec<JoinHandle<(u64, Vec<String>)>>,
}

impl Load {
    /// Asks for an address, of which one is to come.
    pub(crate) fn start(servers: &[SocketAddr]) -> Self {
        let is_right =
            |_, answer: &Response| answer.rcode == "NOERROR" && answer.answers.len() == 1;
        // Once more, as every resolver does: a packet may be lost.
        Self::asking(servers, 2, |_| Query::new("www.shop.example.", "A"), is_right)
    }

    /// Asks what is given for the number of each query, so many times at most.
    pub(crate) fn asking(
        servers: &[SocketAddr],
        times: u32,
        query: fn(u64) -> Query,
        is_right: fn(u64, &Response) -> bool,
    ) -> Self {
        let end = Arc::new(AtomicBool::new(false));
        let ask = |server: &SocketAddr| {
            let (server, end) = (*server, Arc::clone(&end));
            std::thread::spawn(move || {
                let (mut asked, mut wrong) = (0, Vec::new());
                while !end.load(Ordering::Relaxed) {
                    asked += 1;
                    let query = query(asked);
                    let mut answers = (0..times).map(|_| query.send(server));
                    match answers.find(|of| of.is_ok()) {
                        Some(Ok(answer)) if is_right(asked, &answer) => {}
                        other => wrong.push(format!("{server}: {query:?}: {other:?}")),
                    }
                    // Gentle: two processors run everything here.
                    std::thread::park_timeout(Duration::from_millis(3));
                }
                (asked, wrong)
            })
        };
        let threads = servers.iter().map(ask).collect();
        Self { end, threads }
    }

    /// Ends it; how many were asked, and what went wrong.
    pub(crate) fn finish(self) -> (u64, Vec<String>) {
        self.end.store(true, Ordering::Relaxed);
        let of_each = self.threads.into_iter().map(|thread| thread.join().unwrap());
        of_each.fold((0, Vec::new()), |(all, wrong), (asked, more)| {
            (all + asked, [wrong, more].concat())
        })
    }

    /// Ends it; there were many queries, and nothing went wrong.
    #[track_caller]
    pub(crate) fn all_answered(self, least: u64) {
        let (asked, wrong) = self.finish();
        assert!(wrong.is_empty(), "{} of {asked} queries: {:?}", wrong.len(), wrong.first());
        assert!(asked > least, "{asked} queries were asked");
    }
}

fn set_weight(cluster: &Cluster, weight: u16) {
    cluster.operator.retry(&format!("set-weight iad {weight}"), &[]);
}

/// The weight that the cluster has agreed on: a node that was just started may not know the last one.
fn weight(cluster: &Cluster) -> u64 {
    let status = cluster.operator.retry("status --consistency linearizable --json", &[]).json();
    find(&status["regions"], "id", "iad")["weight"].as_u64().unwrap()
}

#[test]
fn the_leader_is_killed_under_load_and_nothing_is_lost() {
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
    load.all_answered(100);
    every_node_dies_and_the_state_is_still_there(&mut cluster);
}

/// Waits until every node is heard and serves the revision that the others do.
pub(crate) fn wait_for_sync(cluster: &Cluster) {
    cluster.operator.until("all nodes to serve one revision", "status", |status| {
        let nodes = list(&status["nodes"]);
        let is_in_sync =
            |n: &Value| n["heard"] == true && n["report"]["served"] == status["revision"];
        nodes.len() >= 3 && nodes.iter().all(is_in_sync)
    });
}

fn every_node_dies_and_the_state_is_still_there(cluster: &mut Cluster) {
    set_weight(cluster, 11);
    let before = cluster.operator.run("export --consistency linearizable", &[]).out;
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes.iter_mut().for_each(Node::start);
    wait_for_sync(cluster);
    assert_eq!(weight(cluster), 11);
    assert_eq!(cluster.operator.run("export", &[]).out, before);
    let www = Query::new("www.shop.example.", "A");
    cluster.wait_for_answer(&[0, 1, 2], &www, |answer| answer.answers.len() == 1);
    a_node_alone_answers_and_takes_no_change(cluster);
}

fn a_node_alone_answers_and_takes_no_change(cluster: &mut Cluster) {
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    let www = Query::new("www.shop.example.", "A");
    for _ in 0..20 {
        assert_eq!(www.ask(cluster.nodes[2].dns()).answers.len(), 1);
    }
    // Cut off, it answers on, and says that what it answers may be old (RFC 8914 4.4).
    wait::until("answers to be marked as stale", || {
        let answer = www.ask(cluster.nodes[2].dns());
        assert_eq!(answer.answers.len(), 1, "{answer:?}");
        if answer.extended_error == Some(3) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    let said = cluster.operator.attempt("set-weight iad 99", &[]);
    assert_eq!(said.code, 1, "{said:?}");
    assert!(!said.err.is_empty(), "{said:?}");
    assert_eq!(cluster.nodes[2].stop(), Some(0), "{}", cluster.nodes[2].log());
}
