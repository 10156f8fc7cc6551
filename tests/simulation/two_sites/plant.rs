//! Planted faults, which prove that each check of the two-site simulation can fail. They share one plan, in which node 3
//! is cut off, drains a region and takes over.

use super::change::{Change, Credential, LONG_MS, admin};
use super::lab::SiteLab;
use super::layout::Layout;
use super::ledger::request_number;
use super::plan::{Link, Order, SitePlan, Step};
use super::{Check, operator};
use crate::network::NetworkConditions;
use clap::ValueEnum;
use gslb_consensus::raft::Timers;
use gslb_consensus::raft::simulation::FaultInjector;
use gslb_state::{Proposal, State};
use parking_lot::Mutex;
use std::sync::Arc;

const SURVIVOR: u64 = 3;
const STANDBY: u64 = 4;

/// The first change of the plan.
const WEIGHT: Change = Change::Weight { region: "sin", weight: 7, for_ms: LONG_MS };

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SitePlant {
    /// The takeover forgets a change, without listing it.
    ForgottenChange,
    /// A change is sent a second time, as a new request.
    RepeatedChange,
    /// A lost node never returns.
    AbsentNode,
    /// A node mixes local data into its state after the takeover.
    DifferentState,
    /// The nodes report a conflict that no operator's request explains.
    NeedlessConflict,
    /// All regions of a pool are drained.
    EmptyPool,
    /// The takeover restores a revoked token.
    RevivedToken,
    /// The takeover restores a removed node.
    RevivedNode,
    /// The takeover continues with an earlier revision.
    EarlierRevision,
    /// The takeover continues with an earlier SOA serial.
    EarlierSerial,
    /// A node loses a confirmed emergency change in a crash.
    UnsavedEmergency,
}

fn order(node: u64, change: Change) -> Order {
    Order { node, change, author: None, allows_emergency: node == SURVIVOR }
}

impl SitePlant {
    pub(super) const fn caught_by(self) -> Check {
        match self {
            Self::ForgottenChange => Check::NoSilentLoss,
            Self::RepeatedChange => Check::AtMostOnce,
            Self::AbsentNode | Self::DifferentState => Check::OneCluster,
            Self::NeedlessConflict => Check::NeededConflict,
            Self::EmptyPool => Check::RegionRemains,
            Self::RevivedToken => Check::StaysRevoked,
            Self::RevivedNode => Check::StaysRemoved,
            Self::EarlierRevision => Check::RevisionRises,
            Self::EarlierSerial => Check::SerialRises,
            Self::UnsavedEmergency => Check::NoGap,
        }
    }

    pub(super) fn plan(self) -> SitePlan {
        let send = |node, change| [Step::Send(order(node, change)), Step::AwaitReplies];
        let links: Vec<Link> =
            [1, 2].iter().flat_map(|id| [(*id, SURVIVOR), (SURVIVOR, *id)]).collect();
        let revoke = Change::Revoke(Credential::Token);
        let first = [WEIGHT, Change::DnsUpdate, revoke, Change::RemoveNode(STANDBY)];
        let mut steps: Vec<Step> = first.into_iter().flat_map(|change| send(1, change)).collect();
        steps.extend([Step::Pause { ms: 1_000 }, Step::Cut { links, refuses: false }]);
        steps.extend(send(SURVIVOR, Change::drain("fra")));
        steps.extend([Step::Inject(self), Step::TakeOver { node: SURVIVOR, author: None }]);
        steps.extend([Step::AwaitReplies, Step::Pause { ms: 5_000 }]);
        let sites = [vec![1, 2, STANDBY], vec![SURVIVOR]];
        SitePlan {
            seed: 0,
            layout: Layout { sites, standby: Some(STANDBY), witness: None, observer: None },
            timers: Timers::Global,
            conditions: NetworkConditions { delay_ms: (1, 5), lost: 0, duplicated: 0 },
            log_entries: 2_000,
            steps,
            preference: vec![1, 2, SURVIVOR],
            plant: Some(self),
        }
    }

    pub(super) fn fault_injector(self, node: u64) -> Option<Arc<dyn FaultInjector>> {
        if self == Self::DifferentState && node != SURVIVOR {
            return None;
        }
        Some(Arc::new(AfterTakeover { plant: self, first: Mutex::default() }))
    }

    /// Performs the actions of this planted fault, between the emergency change and the takeover.
    pub(super) async fn inject(self, lab: &SiteLab) {
        match self {
            Self::RepeatedChange => {
                propose_unrecorded(lab, WEIGHT.command("change-0").into()).await
            }
            Self::NeedlessConflict => propose_unrecorded(lab, WEIGHT.command("plant").into()).await,
            Self::EmptyPool => {
                for region in ["fra", "iad"] {
                    let drain: Proposal = Change::drain(region).command("plant").into();
                    let override_safety = Some("plant".to_owned());
                    propose_unrecorded(lab, Proposal { override_safety, ..drain }).await;
                }
            }
            Self::AbsentNode => {
                lab.nodes[&2].set_enabled(false);
                lab.nodes[&2].crash().await;
            }
            Self::UnsavedEmergency => {
                let node = &lab.nodes[&SURVIVOR];
                node.stop().await;
                let copy = node.copy();
                node.start().await;
                operator::send(lab, order(SURVIVOR, Change::drain("sin"))).await;
                node.crash().await;
                node.restore(copy);
                node.start().await;
            }
            _ => {}
        }
    }
}

/// Commits a change on the side of node 1, without adding it to the ledger.
async fn propose_unrecorded(lab: &SiteLab, proposal: Proposal) {
    let (_, cluster) = lab.nodes[&1].running().unwrap();
    let reply = cluster.propose(proposal, admin("ann")).await;
    lab.journal.log(format_args!("planted change: {reply:?}"));
}

/// A fault injector that corrupts every state after a takeover, mostly with parts of the first configured state.
struct AfterTakeover {
    plant: SitePlant,
    first: Mutex<Option<State>>,
}

impl FaultInjector for AfterTakeover {
    fn corrupt(&self, state: &mut State) {
        if state.config.regions.is_empty() {
            return;
        }
        let mut first = self.first.lock();
        let first = first.get_or_insert_with(|| state.clone());
        if state.takeovers.records.is_empty() {
            return;
        }
        match self.plant {
            SitePlant::ForgottenChange => {
                let entries = &mut Arc::make_mut(&mut state.audit).entries;
                entries.retain(|entry| request_number(&entry.reason, &entry.actor) != Some(0));
            }
            SitePlant::DifferentState => state.config_index += 1,
            SitePlant::RevivedToken => state.access = Arc::clone(&first.access),
            SitePlant::RevivedNode => state.nodes = Arc::clone(&first.nodes),
            SitePlant::EarlierRevision => state.index = first.index,
            SitePlant::EarlierSerial => state.serials = Arc::clone(&first.serials),
            _ => {}
        }
    }
}
