//! Planted faults, which violate one of the cluster's guarantees on purpose. The invariant for that guarantee must
//! detect the violation.
//!
//! An invariant that has never failed might be unable to fail. Every default run of the simulation therefore includes
//! each planted fault. The product supports them only through the hooks in `World`.

use crate::clock::sleep_ms;
use crate::fault_injectors::{EndlessOverride, GoesBack, HealthWithoutVotes, LocalApply};
use crate::lab::Lab;
use clap::ValueEnum;
use gslb_consensus::raft::simulation::{FaultInjector, force_voters};
use gslb_test_traffic::{Monitor, Table, TrafficFile};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A fault that is planted to prove that an invariant detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Plant {
    /// A voter loses its recent writes, including its vote, and restarts without noticing.
    OldVoter,
    /// A log entry is corrupted on its way to one node.
    AlteredEntry,
    /// A majority of the voters loses its recent writes.
    OldMajority,
    /// A node reports an outdated commit index.
    CommitBack,
    /// A node's state reverts to an earlier state.
    StateBack,
    /// A node mixes local data into its replicated state.
    LocalApply,
    /// A node publishes an earlier revision.
    RevisionBack,
    /// A node keeps overrides after they have expired.
    EndlessOverride,
    /// A node changes the committed health without any vote.
    HealthWithoutVotes,
    /// The voters are changed although too few of the new voters are reachable.
    ForcedVoters,
    /// The clocks of all members jump one minute ahead.
    FastClocks,
    /// The first reply to each write is lost, and the client retries with a new sequence number.
    NewNumbers,
    /// A client reads a node's local state instead of making a linearizable read.
    StaleReads,
    /// An observer's state reverts to an earlier state.
    ObserverBack,
    /// An observer builds a state that no member ever had.
    ObserverDiffers,
    /// An endpoint that has failed is avoided for an hour.
    LongHold,
    /// Endpoints are probed only every ten minutes.
    RareProbes,
    /// A single probing node can mark an endpoint down.
    OneDecides,
    /// Every probe result changes the verdict immediately, without a hold-down.
    NoThresholds,
}

impl Plant {
    /// Returns the name of the invariant that must detect this fault.
    pub(crate) const fn caught_by(self) -> &'static str {
        match self {
            Self::OldVoter => "election safety",
            Self::AlteredEntry => "log matching",
            Self::OldMajority => "leader completeness",
            Self::CommitBack | Self::StateBack => "commit monotonic",
            Self::LocalApply => "equal state",
            Self::RevisionBack | Self::ObserverBack => "feed",
            Self::EndlessOverride | Self::ForcedVoters => "safety rules",
            Self::HealthWithoutVotes => "agreed health",
            Self::FastClocks => "agreed time",
            Self::NewNumbers | Self::StaleReads => "acknowledged writes",
            Self::ObserverDiffers => "observers",
            Self::LongHold => "true health",
            Self::RareProbes => "prompt fall",
            Self::OneDecides => "lone probing node",
            Self::NoThresholds => "flap storm",
        }
    }

    /// Returns the monitor declaration for all endpoints. Some planted faults work by changing its settings.
    pub(crate) fn monitor(plant: Option<Self>, file: &mut TrafficFile) -> Table<'_, Monitor> {
        let (interval, recheck, cooldown, hold, more) = match plant {
            Some(Self::LongHold) => ("2s", "200ms", "1h", "1h", ""),
            Some(Self::RareProbes) => ("10m", "200ms", "2s", "8s", ""),
            Some(Self::OneDecides) => ("2s", "200ms", "2s", "8s", "quorum = \"any\"\n"),
            Some(Self::NoThresholds) => ("200ms", "200ms", "0ms", "0ms", "rise = 1\nfall = 1\n"),
            _ => ("2s", "200ms", "2s", "8s", ""),
        };
        file.monitor("http", "http")
            .timeout("400ms")
            .interval(interval)
            .recheck(recheck)
            .cooldown(cooldown)
            .string("hold", hold)
            .raw(more)
    }

    /// Returns the fault injector that this planted fault needs on a node, if any. Only node 2 or the observer is
    /// affected.
    pub(crate) fn fault_injector(
        self,
        node: u64,
        observer: bool,
    ) -> Option<Arc<dyn FaultInjector>> {
        match (self, node, observer) {
            (Self::StateBack | Self::RevisionBack, 2, false) | (Self::ObserverBack, _, true) => {
                Some(Arc::new(GoesBack::default()))
            }
            (Self::LocalApply, 2, false) | (Self::ObserverDiffers, _, true) => {
                Some(Arc::new(LocalApply::default()))
            }
            (Self::HealthWithoutVotes, 2, false) => Some(Arc::new(HealthWithoutVotes)),
            (Self::EndlessOverride, 2, false) => Some(Arc::new(EndlessOverride::default())),
            _ => None,
        }
    }

    /// Performs the actions of this planted fault while the clients are running.
    pub(crate) async fn inject(self, lab: &Arc<Lab>) {
        match self {
            Self::OldVoter => roll_back_disks(lab, &[2]).await,
            Self::OldMajority => roll_back_disks(lab, &[1, 2]).await,
            Self::ForcedVoters => forced_voters(lab).await,
            Self::StaleReads => {
                sleep_ms(2_000).await;
                for other in lab.all().map(|node| node.id).filter(|id| *id != 3) {
                    lab.network.cut(3, other, false);
                    lab.network.cut(other, 3, false);
                }
            }
            Self::FastClocks => {
                sleep_ms(3_000).await;
                lab.nodes.values().for_each(|node| node.set_clock_offset(60_000));
            }
            _ => {}
        }
    }
}

/// Rolls back the disks of the voters in `which` by several seconds, and partitions those voters from all other nodes.
async fn roll_back_disks(lab: &Arc<Lab>, which: &[u64]) {
    sleep_ms(1_000).await;
    let mut copies = Vec::new();
    for id in which {
        let node = &lab.nodes[id];
        node.stop().await;
        copies.push(node.copy());
        node.start().await;
    }
    sleep_ms(3_000).await;
    for id in [1, 3, 1, 3] {
        // Transfer leadership several times, so that the disks hold new Raft votes that the rollback then loses.
        if let Some((_, cluster)) = lab.leader() {
            let _ = cluster.transfer_leader(id).await;
        }
        sleep_ms(1_500).await;
    }
    let rest = lab.all().filter(|node| !which.contains(&node.id)).map(|node| node.id);
    for (one, other) in rest.flat_map(|one| which.iter().map(move |other| (one, *other))) {
        lab.network.cut(one, other, false);
        lab.network.cut(other, one, false);
    }
    for (id, copy) in which.iter().zip(copies) {
        let node = &lab.nodes[id];
        node.crash().await;
        node.restore(copy);
    }
    for id in which {
        lab.nodes[id].start().await;
    }
}

/// Forces the leader to replace all other voters with a node that has been down for a long time.
async fn forced_voters(lab: &Arc<Lab>) {
    let gone = lab.plan.voters + 1;
    lab.nodes[&gone].crash().await;
    sleep_ms(17_000).await;
    let Some((leader, cluster)) = lab.leader() else { return };

    tokio::spawn(async move { force_voters(&cluster, BTreeSet::from([leader, gone])).await });
}
