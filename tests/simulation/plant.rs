//! Faults that are planted: what the nodes promise is broken on purpose, and the invariant that stands for
//! the promise must say so.
//!
//! An invariant that was never seen to fail may be one that cannot. Each of these is run over a few seeds
//! with every run of the simulation; the product has no part in it but the seam of `World`.

use crate::clock::pass_ms;
use crate::fault_injectors::{EndlessOverride, GoesBack, HealthWithoutVotes, LocalApply};
use crate::lab::Lab;
use clap::ValueEnum;
use gslb_consensus::raft::simulation::{FaultInjector, force_voters};
use gslb_test_traffic::{Monitor, Table, TrafficFile};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A fault that is planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Plant {
    /// A voter loses all that it wrote since a while, its vote too, and starts again as if nothing was.
    OldVoter,
    /// An entry is changed on its way to one node.
    AlteredEntry,
    /// A majority loses all that it wrote since a while.
    OldMajority,
    /// A node shows a committed index of a moment ago.
    CommitBack,
    /// The state of a node goes back to an earlier one.
    StateBack,
    /// A node applies an entry to something that only it has.
    LocalApply,
    /// A node publishes an earlier revision.
    RevisionBack,
    /// A node keeps overrides beyond their end.
    EndlessOverride,
    /// A node changes agreed health though nobody voted.
    HealthWithoutVotes,
    /// Voters are changed though too few of the new ones were heard.
    ForcedVoters,
    /// Most clocks are wrong.
    FastClocks,
    /// The first answer to each write is lost, and the client tries again under a new number.
    NewNumbers,
    /// A client reads what a node happens to have.
    StaleReads,
    /// An observer goes back to an earlier state.
    ObserverBack,
    /// An observer puts something together that no member ever had.
    ObserverDiffers,
    /// What was down once is held there for an hour.
    LongHold,
    /// Endpoints are hardly ever probed.
    RareProbes,
    /// One probing node is enough for an endpoint to be down.
    OneDecides,
    /// Each probe is a verdict, and nothing is held down.
    NoThresholds,
}

impl Plant {
    /// As it is typed.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// The invariant that must notice it.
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

    /// The monitor of all endpoints, which some of them declare in another way.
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

    /// What breaks a node with it: node 2, or the observer.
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

    /// Does what it takes, while the clients work.
    pub(crate) async fn act(self, lab: &Arc<Lab>) {
        match self {
            Self::OldVoter => old(lab, &[2]).await,
            Self::OldMajority => old(lab, &[1, 2]).await,
            Self::ForcedVoters => forced_voters(lab).await,
            Self::StaleReads => {
                pass_ms(2_000).await;
                for other in lab.all().map(|node| node.id).filter(|id| *id != 3) {
                    lab.network.cut(3, other, false);
                    lab.network.cut(other, 3, false);
                }
            }
            Self::FastClocks => {
                pass_ms(3_000).await;
                lab.nodes.values().for_each(|node| node.set_ahead(60_000));
            }
            _ => {}
        }
    }
}

/// Has some of three voters lose what they wrote for some seconds, while the third is cut off.
async fn old(lab: &Arc<Lab>, which: &[u64]) {
    pass_ms(1_000).await;
    let mut copies = Vec::new();
    for id in which {
        let node = &lab.nodes[id];
        node.stop().await;
        copies.push(node.copy());
        node.start().await;
    }
    pass_ms(3_000).await;
    for id in [1, 3, 1, 3] {
        // So that there are votes in between that are lost.
        if let Some((_, cluster)) = lab.leader() {
            let _ = cluster.transfer_leader(id).await;
        }
        pass_ms(1_500).await;
    }
    let rest = lab.all().filter(|node| !which.contains(&node.id)).map(|node| node.id);
    for (one, other) in rest.flat_map(|one| which.iter().map(move |other| (one, *other))) {
        lab.network.cut(one, other, false);
        lab.network.cut(other, one, false);
    }
    for (id, copy) in which.iter().zip(copies) {
        let node = &lab.nodes[id];
        node.crash().await;
        node.paste(copy);
    }
    for id in which {
        lab.nodes[id].start().await;
    }
}

/// Has the leader give the vote of all others to a node that has been gone for long.
async fn forced_voters(lab: &Arc<Lab>) {
    let gone = lab.plan.voters + 1;
    lab.nodes[&gone].crash().await;
    pass_ms(17_000).await;
    let Some((leader, cluster)) = lab.leader() else { return };

    tokio::spawn(async move { force_voters(&cluster, BTreeSet::from([leader, gone])).await });
}
