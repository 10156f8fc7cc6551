//! The list of faults that the test injects.

use crate::scene::Scene;
use crate::{clock, disk, network, nodes};

/// A fault scenario. Its function injects the fault, checks the cluster's behaviour, and reverts the fault.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) run: fn(&mut Scene<'_>),
}

const fn fault(name: &'static str, run: fn(&mut Scene<'_>)) -> Fault {
    Fault { name, run }
}

/// All faults, in the order in which they are injected.
pub(crate) static ALL: [Fault; 15] = [
    fault("leader-killed", nodes::leader_killed),
    fault("quorum-lost", nodes::quorum_lost),
    fault("leader-frozen", nodes::leader_frozen),
    fault("node-cut-off", network::node_cut_off),
    fault("leader-cut-off", network::leader_cut_off),
    fault("cut-one-way", network::cut_one_way),
    fault("slow-link", network::slow_link),
    fault("disk-full", disk::full),
    fault("disk-slow", disk::slow),
    fault("disk-failing", disk::failing),
    fault("clock-wrong", clock::wrong),
    fault("data-gone", nodes::data_gone),
    fault("data-foreign", nodes::data_foreign),
    fault("node-drained", nodes::node_drained),
    fault("rolling-restart", nodes::rolling_restart),
];
