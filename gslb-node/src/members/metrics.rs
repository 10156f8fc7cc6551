//! Metrics of Raft, replication to observers, and the format generation.

use crate::context::Context;
use crate::telemetry::{Exposition, by, dropped_log_lines};
use gslb_consensus::raft::{Cluster, Role};
use gslb_state::Generation;
use std::fmt;

pub(crate) fn write_raft(context: &Context, out: &mut Exposition<'_>) -> fmt::Result {
    let cluster = &context.cluster;
    let status = cluster.status();
    let voters = status.members.iter().filter(|member| member.voter).count();
    // After a restart, Raft reports the stored leader even if that leader is gone.
    let has_leader = status.leader.is_some() && status.quorum_age_ms.is_some();
    let is_halted = status.halted.is_some();
    for (name, help, value) in [
        ("raft_leader", "1 on the leader", f64::from(status.role == Role::Leader)),
        ("raft_leader_known", "1 while a leader is known", has_leader.into()),
        ("raft_term", "The current term", status.term as f64),
        ("raft_voters", "Voting members of the cluster", voters as f64),
        ("raft_members", "Members of the cluster", status.members.len() as f64),
        ("raft_witness", "1 on a witness, which only votes", context.identity.witness.into()),
        ("raft_halted", "1 if this node no longer stores updates", is_halted.into()),
    ] {
        out.gauge(name, help, value)?;
    }
    let free = status.space.free_bytes.map(|bytes| bytes as f64);
    out.gauge("data_free_bytes", "Free bytes on the disk of the data directory", free)?;
    let help = "0 enough space; 1 low: refuses configurations; 2 short: gives up leadership; 3 full: Raft stopped";
    out.gauge("data_space_level", help, f64::from(status.space.level as u8))?;
    let disk = status.disk;
    out.counter("log_commits", "Log writes that were synced to disk", disk.commits)?;
    let seconds = disk.total_us as f64 / 1e6;
    out.counter("log_commit_seconds", "Total time of all log writes", seconds)?;
    let help = "The old name of gslb_log_commit_seconds";
    out.gauge("log_commit_seconds_sum", help, seconds)?;
    let help = "Slowest log write of the last minute, including one in progress";
    out.gauge("log_commit_seconds_max", help, disk.slowest_ms as f64 / 1_000.0)?;
    let help = "1 while the log's disk is too slow for the timers of the cluster";
    out.gauge("log_slow", help, f64::from(disk.is_slow()))?;
    let help = "Lines of the node's own log that were dropped because standard error was blocked";
    out.counter("stderr_dropped_lines", help, dropped_log_lines())?;
    let state = cluster.state();
    let name =
        |id: &u64| state.nodes.get(id).map_or_else(|| id.to_string(), |record| record.name.clone());
    let skew = status.clocks_apart_s.iter().map(|(id, offset_s)| (name(id), *offset_s as f64));
    let help =
        "On the leader: how far ahead a node's clock is, if more than 2 s from the voters' median";
    out.gauges("clock_apart_seconds", help, by("node", skew))?;
    let help = "Observers that follow this node";
    out.gauge("feed_followers", help, cluster.followers() as f64)?;
    if let Some(feed) = cluster.feed_status() {
        let is_connected = f64::from(feed.upstream.is_some());
        out.gauge("feed_connected", "1 while this observer follows a node", is_connected)?;
        let help = "How often this observer had to fetch the whole state again";
        out.counter("feed_resyncs", help, feed.resyncs)?;
    }
    let age = status.quorum_age_ms.map(|ms| ms as f64 / 1_000.0);
    let age = age.unwrap_or_else(|| context.started.elapsed().as_secs_f64());
    let help = "Time since this node last saw a quorum, or since its start if it has seen none";
    out.gauge("raft_quorum_age_seconds", help, age)
}

pub(crate) fn write_generation(cluster: &Cluster, out: &mut Exposition<'_>) -> fmt::Result {
    let current = cluster.state().stored().generation.number();
    out.gauge("generation", "Format generation that the cluster writes", f64::from(current))?;
    let newest = f64::from(Generation::NEWEST.number());
    out.gauge("generation_read", "Newest format generation that this node reads", newest)
}
