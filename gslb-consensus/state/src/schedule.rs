//! The one schedule by which derived state follows a change.
//!
//! ```text
//! a command, or the clock --> Trigger --> passes, pool by pool --> active sites of all pools --> remaining passes
//! a command, an upgrade, or a lone node's facts --> Stage --> passes over the whole state, which report triggers
//! ```
//!
//! Code that changes a fact reports a [`Trigger`] to [`State::settle`]. A pass that needs a [`Scheduled`] can be called
//! only from this file. The clock also calls some of the passes over the whole state (`expiry.rs`).
//!
//! The order of the passes can change the result, so every row is part of the released behaviour of `State::apply`. A
//! new order needs a `Feature`.

use crate::addresses::AddressInputs;
use crate::command::change::Scope;
use crate::health::HealthTable;
use crate::sites::Voter;
use crate::{Command, OldFeature, State, SwitchCause};
use gslb_model::{Config, Pool, PoolId};
use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The proof that the schedule is the caller of a pass.
#[derive(Clone, Copy)]
pub(crate) struct Scheduled(());

/// What has happened to some pools.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Trigger {
    /// The votes on one pool were counted. Other pools may follow, so no site is chosen yet.
    HealthCommitted,
    /// All failures of the moment are known. This follows the last `HealthCommitted`, the end of a waiting time, and
    /// failovers that were made without a quorum.
    FailuresKnown,
    /// Votes were dropped, or count differently, without a new report on their endpoints.
    VotesChanged,
    /// A pass has itself changed the health of an endpoint, in these pools or behind their aliases.
    HealthChangedByPass,
    /// An operator has accepted the results that the mass-failure brake had frozen, before format generation 20.
    BrakeAcceptedBefore20,
    /// Addresses behind host names have failed or recovered.
    AddressHealthChanged,
    /// Addresses behind host names have become degraded or healthy.
    AddressesDegraded,
    /// A pool has started or stopped to avoid its slow endpoints.
    AvoidanceChanged,
    /// The configuration, a weight, an override, a drill or an uplink has changed.
    SettingsChanged,
    /// An operator has readmitted a region that awaited failback.
    FailedBack,
    /// An operator has chosen the active site.
    SwitchedOver,
    /// The cluster has a new format generation.
    Upgraded,
}

/// A recomputation for one pool.
#[derive(Clone, Copy)]
enum Pass {
    /// Which endpoints are up but degraded. Reads the votes.
    Degradations,
    /// Which failures the mass-failure brake holds back. Reads the votes and the brake.
    HeldFailures,
    /// Which failed endpoints still reply. Reads the votes, the health and the held failures.
    Replies,
    /// Which endpoint leads a pool with `expect = "one"`. Reads the votes, the health and `force down`.
    Election,
    /// Which new endpoints are needed before their first verdict. Changes their health to up.
    NeededEndpoints,
    /// Which new failures happened during a drain or a drill, and so cause no failover. Reads the health.
    PlannedFailures,
    /// Which regions await failback, before format generation 17. Reads the health and the planned failures.
    FailbackByOrder,
    /// Which regions are out of service or ramping up. Reads the health and the degradations.
    SlowStart,
}

/// The passes that follow one trigger.
struct Row {
    first: &'static [Pass],
    /// Whether the active sites are decided next, and the cause to record if the trigger itself has changed a site.
    /// Linked pools share one site, so this waits until the `first` passes have run for all pools.
    active_sites: Option<SwitchCause>,
    last: &'static [Pass],
}

impl Trigger {
    /// Returns whether the trigger needs [`OldFeature::CompleteSchedule`]. Without it, the pools wait for another trigger.
    fn needs_complete_schedule(self) -> bool {
        matches!(self, Self::VotesChanged | Self::HealthChangedByPass)
    }

    fn row(self) -> Row {
        use Pass::{
            Degradations, Election, FailbackByOrder, HeldFailures, NeededEndpoints,
            PlannedFailures, Replies, SlowStart,
        };

        let only_passes = |first| Row { first, active_sites: None, last: &[] };
        let only_sites = |cause| Row { first: &[], active_sites: Some(cause), last: &[] };
        match self {
            // First the passes that read votes. New endpoints then enter service, so that failback and slow start do
            // not count their region as down.
            Self::HealthCommitted => only_passes(&[
                Degradations,
                HeldFailures,
                Replies,
                Election,
                NeededEndpoints,
                PlannedFailures,
                FailbackByOrder,
                SlowStart,
            ]),
            Self::FailuresKnown => only_sites(SwitchCause::Failure),
            // The committed health stays, so there is no new failure to classify, and no endpoint becomes needed.
            Self::VotesChanged => Row {
                first: &[Degradations, HeldFailures, Replies, Election],
                active_sites: Some(SwitchCause::Failure),
                last: &[SlowStart],
            },
            // The site decision must see that the failures are no longer held.
            Self::BrakeAcceptedBefore20 => Row {
                first: &[HeldFailures, PlannedFailures, FailbackByOrder],
                active_sites: Some(SwitchCause::Failure),
                last: &[SlowStart],
            },
            // A site can lose an address family. Slow start counts only whole endpoints.
            Self::AddressHealthChanged => Row {
                first: &[FailbackByOrder],
                active_sites: Some(SwitchCause::Failure),
                last: &[],
            },
            // Slow start waits while a region is avoided, so it follows the degradations.
            Self::AddressesDegraded | Self::HealthChangedByPass => {
                only_passes(&[Degradations, SlowStart])
            }
            Self::AvoidanceChanged => only_passes(&[SlowStart]),
            // No vote has changed, so there is no new failure to classify as planned. A drain can make a new endpoint
            // needed, which all later passes must see.
            Self::SettingsChanged => Row {
                first: &[NeededEndpoints, FailbackByOrder, Election, SlowStart],
                active_sites: Some(SwitchCause::Configuration),
                last: &[],
            },
            Self::FailedBack => only_sites(SwitchCause::Failback),
            Self::SwitchedOver => only_sites(SwitchCause::Switchover),
            Self::Upgraded => only_sites(SwitchCause::Upgrade),
        }
    }
}

/// The inputs of the passes, as they were before a command.
pub(crate) struct BeforeCommand<'s> {
    /// The whole state. Only an audited command has it, because the copy would slow down the frequent reports.
    state: Option<&'s State>,
    address_inputs: Option<AddressInputs>,
    voters: Vec<Voter>,
}

impl<'s> BeforeCommand<'s> {
    /// Reads the inputs from `state`. `copy` is the copy that an audited command keeps.
    pub(crate) fn new(state: &State, copy: Option<&'s State>) -> Self {
        Self { state: copy, address_inputs: AddressInputs::of(state), voters: state.voters() }
    }
}

/// A point at which the whole state follows a change.
#[derive(Clone, Copy)]
pub(crate) enum Stage<'s> {
    /// A command has made its change. The safety rules judge the result of this stage.
    Changed { command: &'s Command, before: &'s BeforeCommand<'s> },
    /// A command was accepted, or refused and rolled back.
    Decided { command: &'s Command, config_before: &'s Arc<Config> },
    /// The state has a new format generation.
    Upgraded { before: &'s State },
    /// A node has applied its own clock, lookups and uplink to its copy of the state. Its votes follow.
    OwnInputs,
    /// A node has applied its own votes to its copy of the state.
    OwnVotes {
        /// The node itself, if it receives the votes of no other node.
        only_prober: Option<u64>,
        /// Whether the node may not return endpoints to the answers.
        only_removes: bool,
    },
}

/// A recomputation for the whole state.
#[derive(Clone, Copy)]
enum StatePass {
    /// The addresses of the host names in the cluster's own zones.
    OwnHosts,
    /// Which deleted addresses are still needed. Reads the host names and the health.
    KeptAddresses,
    /// Which addresses have a health of their own. Reads the host names and the kept addresses.
    Addresses,
    /// Which regions have lost their uplink.
    OfflineRegions,
    /// Which monitors have no live node at their `sites`.
    Unprobed,
    /// Which expired drains a node without a quorum ignores. Reads the health, the overrides and the drills.
    LastResort,
    /// The passes of the pools whose settings or votes have changed.
    ChangedPools,
    /// The passes of the pools that depend on all nodes.
    ChangedVoters,
    /// The salts of the sticky names that aliases link.
    StickySalts,
    /// The steps of drills that are due.
    DrillSteps,
    /// Which drills have become unsafe. Reads the states of all endpoints.
    DrillAborts,
    /// The passes of the pools with aliases to steered names. Reads the states of the pools behind them.
    OuterPools,
    /// The first active sites, which follow from the regions that await failback.
    FirstActiveSites,
    /// The health of all endpoints, if the new format generation counts votes differently.
    Recount,
    /// Which endpoints have a vote that differs from their health. Format generation 1 does not track them.
    Disputes,
}

const AFTER_CHANGE: &[StatePass] = &[
    StatePass::OwnHosts,
    StatePass::KeptAddresses,
    StatePass::Addresses,
    StatePass::OfflineRegions,
    StatePass::Unprobed,
    StatePass::LastResort,
    StatePass::ChangedPools,
    StatePass::ChangedVoters,
];

const AFTER_DECISION: &[StatePass] =
    &[StatePass::StickySalts, StatePass::DrillSteps, StatePass::DrillAborts, StatePass::OuterPools];

const AFTER_UPGRADE: &[StatePass] = &[
    StatePass::OwnHosts,
    StatePass::FirstActiveSites,
    StatePass::Recount,
    StatePass::StickySalts,
    StatePass::Disputes,
];

impl StatePass {
    /// Returns whether the pass can end a drain or a drill.
    fn ends_planned_work(self) -> bool {
        matches!(self, Self::LastResort | Self::DrillSteps | Self::DrillAborts)
    }
}

impl Stage<'_> {
    fn rows(self) -> &'static [&'static [StatePass]] {
        match self {
            Self::Changed { .. } => &[AFTER_CHANGE],
            Self::Decided { .. } => &[AFTER_DECISION],
            Self::Upgraded { .. } => &[AFTER_UPGRADE],
            Self::OwnInputs => &[&[StatePass::Addresses, StatePass::OfflineRegions]],
            // An aborted drill returns its region, so that no expired drain has to give way.
            Self::OwnVotes { .. } => &[&[StatePass::DrillAborts], AFTER_CHANGE, AFTER_DECISION],
        }
    }
}

impl State {
    /// Runs the passes of a stage.
    pub(crate) fn settle_stage(&mut self, stage: Stage<'_>) {
        let only_removes = matches!(stage, Stage::OwnVotes { only_removes: true, .. });
        for pass in stage.rows().iter().copied().flatten() {
            if only_removes && pass.ends_planned_work() {
                continue;
            }
            self.run_state_pass(*pass, stage);
        }
    }

    /// Runs a pass, unless the stage has left its inputs unchanged.
    fn run_state_pass(&mut self, pass: StatePass, stage: Stage<'_>) {
        let scheduled = Scheduled(());
        match pass {
            StatePass::OwnHosts => self.settle_own_hosts(stage),
            StatePass::KeptAddresses => {
                self.release_kept_addresses();
            }
            StatePass::Addresses => {
                if self.may_have_other_addresses(stage) {
                    self.reconcile_addresses();
                }
            }
            StatePass::OfflineRegions => self.update_offline_regions(scheduled),
            StatePass::Unprobed => self.settle_unprobed(stage),
            StatePass::LastResort => {
                if self.lone_voter.is_some() {
                    self.end_drains_as_last_resort();
                }
            }
            StatePass::ChangedPools => self.settle_changed_pools(stage),
            StatePass::ChangedVoters => {
                if let Stage::Changed { before, .. } = stage
                    && before.voters != self.voters()
                {
                    self.settle_changed_voters();
                }
            }
            StatePass::StickySalts => self.settle_sticky_salts(stage),
            StatePass::DrillSteps => self.advance_drills(),
            StatePass::DrillAborts => self.evaluate_drills(),
            StatePass::OuterPools => self.reconcile_outer_pools(),
            StatePass::FirstActiveSites => self.derive_active_sites(scheduled),
            StatePass::Recount => {
                if let Stage::Upgraded { before } = stage
                    && self.counts_votes_unlike(before)
                {
                    self.recount_votes();
                }
            }
            StatePass::Disputes => {
                for endpoint in Arc::clone(&self.health).votes.keys() {
                    self.update_dispute(endpoint);
                }
            }
        }
    }

    fn settle_own_hosts(&mut self, stage: Stage<'_>) {
        match stage {
            Stage::Changed { before: BeforeCommand { state: Some(before), .. }, .. } => {
                self.follow_own_hosts(Scheduled(()), before);
            }
            Stage::Upgraded { .. } => self.resolve_own_hosts(),
            _ => {}
        }
    }

    fn may_have_other_addresses(&self, stage: Stage<'_>) -> bool {
        let Stage::Changed { before, .. } = stage else { return true };
        before.address_inputs.as_ref().is_some_and(|inputs| inputs.differ_from(self))
    }

    fn settle_unprobed(&mut self, stage: Stage<'_>) {
        match stage {
            Stage::OwnVotes { only_prober, .. } => self.update_unprobed(Scheduled(()), only_prober),
            // A preview on a node without a quorum keeps the node's own result.
            _ if self.lone_voter.is_some() => {}
            _ => self.update_unprobed(Scheduled(()), None),
        }
    }

    fn settle_changed_pools(&mut self, stage: Stage<'_>) {
        match stage {
            Stage::Changed { command, before: BeforeCommand { state: Some(before), .. } } => {
                // Any audited command can change the votes that count, or the sites that confirm a failure.
                self.update_all_held(Scheduled(()));
                self.settle_settings_of(before, command);
                self.settle_changed_votes(&before.health);
            }
            // The emergency changes were merged with the committed health.
            Stage::OwnVotes { .. } => self.settle_settings(&Scope::Cluster),
            _ => {}
        }
    }

    fn settle_sticky_salts(&mut self, stage: Stage<'_>) {
        match stage {
            Stage::Decided { command, config_before } => {
                self.follow_sticky_chains(Scheduled(()), config_before, command);
            }
            Stage::Upgraded { .. } => self.update_sticky_salts(&Arc::clone(&self.config)),
            _ => {}
        }
    }

    /// Runs the passes that follow a trigger, for these pools.
    pub(crate) fn settle<'p, P: Borrow<Pool> + 'p>(
        &mut self,
        trigger: Trigger,
        pools: impl IntoIterator<Item = &'p P>,
    ) {
        if trigger.needs_complete_schedule() && !self.has(OldFeature::CompleteSchedule) {
            return;
        }
        let pools: Vec<&Pool> = pools.into_iter().map(P::borrow).collect();
        let row = trigger.row();

        self.run_passes(row.first, &pools);
        if let Some(cause) = row.active_sites {
            self.update_active_sites(Scheduled(()), &pools, cause);
        }
        self.run_passes(row.last, &pools);
    }

    /// Like [`Self::settle`], for the pools with these IDs. Skips the pools that no longer exist.
    pub(crate) fn settle_ids<'p>(
        &mut self,
        trigger: Trigger,
        ids: impl IntoIterator<Item = &'p PoolId>,
    ) {
        let config = Arc::clone(&self.config);
        let pools = ids.into_iter().filter_map(|id| config.pools.get(id));
        self.settle(trigger, pools);
    }

    fn run_passes(&mut self, passes: &[Pass], pools: &[&Pool]) {
        for pool in pools {
            for pass in passes {
                self.run_pass(*pass, pool);
            }
        }
    }

    fn run_pass(&mut self, pass: Pass, pool: &Pool) {
        let scheduled = Scheduled(());
        match pass {
            Pass::Degradations => self.update_degradations(scheduled, pool),
            Pass::HeldFailures => self.update_held(scheduled, pool),
            Pass::Replies => self.update_replies(scheduled, pool),
            Pass::Election => self.update_election(scheduled, pool),
            Pass::NeededEndpoints => self.release_needed(scheduled, pool),
            Pass::PlannedFailures => self.update_planned_failures(scheduled, pool),
            Pass::FailbackByOrder => self.update_failback_before_active_sites(scheduled, pool),
            Pass::SlowStart => self.update_slow_starts(scheduled, pool),
        }
    }

    /// Settles the pools whose votes differ from those in the table `before`.
    pub(crate) fn settle_changed_votes(&mut self, before: &HealthTable) {
        let config = Arc::clone(&self.config);
        let mut pools = BTreeSet::new();
        for changed in before.votes.differing(&self.health.votes) {
            pools.extend(config.endpoint(changed.key).map(|(pool, _)| &pool.id));
        }
        self.settle_ids(Trigger::VotesChanged, pools);
    }

    /// Settles the pools that depend on all nodes, after a node has gone silent, returned or moved. The nodes confirm
    /// the failures of frozen pools, and the loss of a site's nodes makes a failure during a drain count.
    fn settle_changed_voters(&mut self) {
        let pools: BTreeSet<PoolId> =
            self.brakes.pools.keys().chain(self.active_sites.keys()).cloned().collect();
        self.settle_ids(Trigger::VotesChanged, &pools);
    }

    /// Settles the pools whose settings `command` has changed since the state `before`.
    pub(crate) fn settle_settings_of(&mut self, before: &Self, command: &Command) {
        if !command.moves_traffic() {
            return;
        }
        match command {
            Command::PutConfig(_) if Arc::ptr_eq(&before.config, &self.config) => {}
            Command::PutConfig(_) => self.settle_settings(&Scope::Cluster),
            other => self.settle_settings(&other.scope(before)),
        }
    }

    /// Settles the pools in a scope, after their settings have changed.
    pub(crate) fn settle_settings(&mut self, scope: &Scope) {
        let config = Arc::clone(&self.config);
        let pools = if self.has(OldFeature::ScopedReconciliation) {
            scope.pools(&config)
        } else {
            // The first two format generations recompute every pool.
            Scope::Cluster.pools(&config)
        };

        self.prune_slow_starts(Scheduled(()));
        self.settle(Trigger::SettingsChanged, pools);
    }

    /// Recomputes the part of a decoded snapshot that its format generation does not store.
    pub(crate) fn settle_after_decoding(&mut self) {
        if !self.has(OldFeature::HeldInFeed) {
            self.update_all_held(Scheduled(()));
        }
    }

    /// Returns whether the derived state is fully up to date, which must be true after every command.
    pub fn is_up_to_date(&self) -> bool {
        self.outdated_sections().is_empty()
    }

    /// Returns the names of the fields that would change if every pass ran again for every pool.
    pub fn outdated_sections(&self) -> Vec<&'static str> {
        let mut settled = self.clone();
        settled.update_all_held(Scheduled(()));
        // `PlannedFailures` records an event instead of recomputing a value. The settings have the other passes.
        let pools = Vec::from_iter(self.config.pools.values().map(Arc::as_ref));
        settled.run_passes(&[Pass::Degradations], &pools);
        settled.settle_settings(&Scope::Cluster);
        settled.differing_sections(self)
    }
}
