//! Tests that a DNS worker thread makes no system calls except to receive and send datagrams, and that other
//! threads cannot keep it waiting.

use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// Returns the ID of the thread that answers UDP queries.
fn worker(process: u32) -> String {
    let tasks = std::fs::read_dir(format!("/proc/{process}/task")).unwrap();
    let mut tasks = tasks.map(|task| task.unwrap().path());
    let named = |task: &Path| std::fs::read_to_string(task.join("comm")).unwrap_or_default();
    let task = tasks.find(|task| named(task).trim() == "dns-udp-0").expect("a DNS thread");
    task.file_name().unwrap().to_str().unwrap().to_owned()
}

/// Counts the system calls in an strace log, by name.
fn calls(log: &str) -> BTreeMap<String, usize> {
    let mut calls = BTreeMap::new();
    for (name, _) in log.lines().filter_map(|line| line.split_once('(')) {
        // strace prints the continuation of an interrupted call with this prefix.
        let name = name.trim_start_matches("<... ").trim();
        *calls.entry(name.to_owned()).or_insert(0) += 1;
    }
    calls
}

#[test]
fn udp_worker_only_calls_recvmmsg_and_sendmmsg() {
    programs::need(&["strace"]);
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    // Enable the query logs, which must not add system calls either.
    cluster.nodes[0].edit_config(|text| format!("{text}\n[query_log]\n[dnstap]\n"));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let server = cluster.nodes[0].dns();
    let thread = worker(cluster.nodes[0].process().id());
    let log = cluster.directory().join("strace.log");
    let mut command = Command::new(programs::find("strace").unwrap());
    command.args(["-p", &thread]);
    let mut strace = Process::start("strace", &mut command, &log);
    let is_tried = |log: &String| log.contains("attached") || log.contains("not permitted");
    let log = wait::until_matches("strace to be attached", || strace.log(), is_tried);
    if log.contains("not permitted") {
        programs::lacking(&log);
    }
    let names = ["www.shop.example.", "ns1.shop.example.", "nothing.shop.example.", "other.test."];
    for (n, name) in names.iter().cycle().take(400).enumerate() {
        let query = Query::new(name, if n % 3 == 0 { "AAAA" } else { "A" });
        let query = if n % 2 == 0 { query.subnet("192.0.2.0/24") } else { query };
        let _ = query.ask(server);
    }
    // Kill strace before reading its log, which is complete only once strace has exited. This does not affect the node.
    strace.kill();
    let calls = calls(&strace.log());
    assert!(calls.get("sendmmsg").is_some_and(|n| *n >= 300), "{calls:?}");
    let others: Vec<_> =
        calls.keys().filter(|name| !["recvmmsg", "sendmmsg"].contains(&name.as_str())).collect();
    assert!(others.is_empty(), "{calls:?}");
}

/// The isolation of concurrent tests forbids real-time classes.
mod run_alone {
    use super::*;

    #[test]
    fn only_dns_threads_keep_a_real_time_class() {
        programs::need(&["chrt"]);
        if !Command::new("chrt").args(["--rr", "1", "true"]).status().unwrap().success() {
            programs::lacking("real-time classes are not allowed");
        }
        let cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
        let node = &cluster.nodes[0];
        node.edit_config(|text| format!("{text}\n[query_log]\n"));
        let mut command = Command::new("chrt");
        command.args(["--rr", "1"]).arg(&node.program).args(["--end-with-stdin", "--config"]);
        let process =
            Process::start("n1", command.arg(node.config()), &node.directory.join("log.txt"));
        let real_time_threads = || {
            let tasks =
                std::fs::read_dir(format!("/proc/{}/task", process.id())).unwrap().flatten();
            let stats =
                tasks.filter_map(|task| std::fs::read_to_string(task.path().join("stat")).ok());
            // The 2nd field is the thread's name, and the 41st is its scheduling class.
            let real_time = stats.filter(|stat| stat.split(' ').nth(40) != Some("0"));
            real_time
                .map(|stat| stat.split(' ').nth(1).unwrap().to_owned())
                .collect::<BTreeSet<_>>()
        };
        // The last two threads only wait for the end of the node.
        let expected = ["(dns-tcp)", "(dns-udp-0)", "(gslb-ending)", "(gslb-node)"];
        wait::until_matches("the DNS threads", real_time_threads, |names| {
            names.iter().eq(expected)
        });
    }
}
