//! The list of faults that the test injects.

use crate::scene::Scene;
use crate::{clock, disk, network, nodes};
use gslb_tests::programs;

/// A fault scenario. Its function injects the fault, checks the cluster's behaviour, and reverts the fault.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) run: fn(&mut Scene<'_>),
    needs: Needs,
}

/// The tool that a fault requires, in addition to network namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needs {
    Nothing,
    Strace,
    WrongClock,
}

impl Fault {
    /// Returns the reason why the fault cannot be injected on this machine, or `None` if it can.
    pub(crate) fn missing(&self) -> Option<String> {
        match self.needs {
            Needs::Nothing => None,
            Needs::Strace => programs::missing(&["strace"]),
            Needs::WrongClock if programs::libfaketime().is_some() => None,
            Needs::WrongClock => Some("not installed: faketime".to_owned()),
        }
    }
}

const fn fault(name: &'static str, run: fn(&mut Scene<'_>)) -> Fault {
    Fault { name, run, needs: Needs::Nothing }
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
    Fault { name: "disk-slow", run: disk::slow, needs: Needs::Strace },
    Fault { name: "disk-failing", run: disk::failing, needs: Needs::Strace },
    Fault { name: "clock-wrong", run: clock::wrong, needs: Needs::WrongClock },
    fault("data-gone", nodes::data_gone),
    fault("data-foreign", nodes::data_foreign),
    fault("node-drained", nodes::node_drained),
    fault("rolling-restart", nodes::rolling_restart),
];
