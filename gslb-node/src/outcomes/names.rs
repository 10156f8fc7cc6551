//! Says how the clients of each name are doing, with the share, the cause, and whether it is planned.

use super::Evidence;
use super::conditions::Conditions;
use super::effect::Effect;
use super::requests::NameRequests;
use geo::Continent;
use gslb_api::{AddressFamily, ClientOutcome, OutcomeCause, OutcomeState};
use gslb_data_path::compile::{Group, Reason};
use gslb_data_path::demand::{AffectedNames, ClientShares};
use gslb_model::{DnsName, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The share of the queries that ask for IPv4. The predictions count both families equally.
const IPV4_SHARE: f64 = 0.5;

/// The outcomes of the names that are harmed or moved, have lost an address family, or whose requests are counted. All
/// other names are well.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Outcomes(BTreeMap<DnsName, ClientOutcome>);

/// The shares of the names whose clients are not all well.
#[derive(Clone, Copy)]
pub(crate) struct Shares<'s> {
    /// The shares of the recent queries.
    pub(crate) measured: &'s AffectedNames,
    /// The shares if every country sends equally many queries. They count for a name that `measured` lacks.
    pub(crate) assumed: &'s AffectedNames,
}

impl Outcomes {
    /// Judges all names. `conditions` must have at least the [troubled](Evidence::troubled_conditions) ones.
    pub(crate) fn new(evidence: Evidence<'_>, conditions: &Conditions, shares: Shares<'_>) -> Self {
        let mut names: BTreeSet<&DnsName> = conditions.keys().collect();
        names.extend(shares.measured.keys().chain(shares.assumed.keys()));
        names.extend(evidence.requests.names.keys());

        let mut reasons = Reasons::new(evidence.state);
        let mut outcomes = BTreeMap::new();
        for name in names.into_iter().filter(|name| evidence.state.config.names.contains_key(*name))
        {
            let mut effect =
                conditions.get(name).map_or(Effect::Served, |condition| condition.effect());
            let affected = shares.measured.get(name).or(shares.assumed.get(name));
            let mut answers = affected.map(|affected| affected.shares).unwrap_or_default();
            let reason = affected.and_then(|affected| reasons.worst(name, &affected.left));
            let requests = evidence.requests.names.get(name);
            let failed_ratio = requests.and_then(|requests| requests.rate.failed_ratio());
            let failing_ratio = requests.and_then(NameRequests::failing_ratio);

            // The recent queries may come from only some of the clients.
            let lost_family =
                shares.assumed.get(name).and_then(|affected| affected.lost_family.clone());
            // A CNAME counts as a working answer even if only the IPv6 addresses of its target work.
            if lost_family == Some(AddressFamily::Ipv4) && !effect.is_harm() {
                effect = Effect::FailingEndpoints;
                answers.failing = IPV4_SHARE;
            }

            let outcome = ClientOutcome {
                requests_fail: requests.is_some_and(NameRequests::fail_now),
                failed_requests: failed_ratio.map(to_percent),
                lost_family,
                ..outcome(effect, answers, reason, failing_ratio)
            };
            if outcome != ClientOutcome::WELL {
                outcomes.insert(name.clone(), outcome);
            }
        }
        Self(outcomes)
    }

    pub(crate) fn of(&self, name: &DnsName) -> ClientOutcome {
        self.0.get(name).cloned().unwrap_or(ClientOutcome::WELL)
    }

    pub(crate) fn harmed(&self) -> impl Iterator<Item = (&DnsName, &ClientOutcome)> {
        self.0.iter().filter(|(_, outcome)| outcome.is_harmed())
    }

    /// Returns the names that have lost an address family, each with that family.
    pub(crate) fn lost_families(&self) -> impl Iterator<Item = (&DnsName, &AddressFamily)> {
        self.0.iter().filter_map(|(name, outcome)| Some((name, outcome.lost_family.as_ref()?)))
    }

    /// Returns the outcomes of the names in `state`, which is a part of the judged state.
    pub(crate) fn within(&self, state: &State) -> Self {
        let mut outcomes = self.0.clone();
        outcomes.retain(|name, _| state.config.names.contains_key(name));
        Self(outcomes)
    }
}

/// Returns the outcome of one name. `reason` is the worst one for which its clients have left their usual regions.
fn outcome(
    effect: Effect,
    answers: ClientShares,
    reason: Option<OutcomeCause>,
    failing_ratio: Option<f64>,
) -> ClientOutcome {
    let is_planned =
        matches!(reason, Some(OutcomeCause::Override | OutcomeCause::Drill | OutcomeCause::Weight));
    let (state, share, planned) = match effect {
        Effect::Served if answers.away > 0.0 => (OutcomeState::Moved, answers.away, is_planned),
        Effect::Served => (OutcomeState::Well, 0.0, false),
        Effect::FailingRequests => (OutcomeState::Harmed, failing_ratio.unwrap_or(0.0), false),
        Effect::NoLeader => (OutcomeState::Harmed, 1.0, false),
        Effect::FailingEndpoints => (OutcomeState::Harmed, answers.harmed(), false),
        Effect::Servfail | Effect::NoAddress | Effect::Fallback => {
            (OutcomeState::Harmed, answers.harmed(), is_planned)
        }
    };

    let cause = if state == OutcomeState::Moved { reason } else { effect.harm() };
    let percent = to_percent(share);
    ClientOutcome { state, percent, cause, planned, ..ClientOutcome::WELL }
}

/// Finds the reasons for moves. Names with the same pools and policy share the result.
struct Reasons<'s> {
    state: &'s State,
    /// The continents whose clients may get answers of their own.
    detours: BTreeSet<Continent>,
    known: BTreeMap<Group<'s>, BTreeSet<Reason>>,
}

impl<'s> Reasons<'s> {
    fn new(state: &'s State) -> Self {
        Self { state, detours: state.continents_with_detours(), known: BTreeMap::new() }
    }

    /// Returns the worst reason for which the clients of a name have `left` their usual regions.
    fn worst(&mut self, name: &DnsName, left: &BTreeSet<RegionId>) -> Option<OutcomeCause> {
        let state = self.state;
        let steered = state.config.names.get(name)?;
        let mut reasons = BTreeSet::new();
        for group in Group::all_of(steered, state.config.resolves_aliases(steered)) {
            let of_group = self
                .known
                .entry(group)
                .or_insert_with(|| reasons_in(state, &self.detours, group, left));
            reasons.extend(of_group.iter().copied());
        }

        // A lowered weight takes no endpoint out, so it is the only move without a reason.
        let worst = reasons.into_iter().min_by_key(|reason| (is_planned(*reason), *reason));
        Some(worst.map_or(OutcomeCause::Weight, cause_of_move))
    }
}

/// Returns the reasons in the regions that clients have `left`. A failed standby has lost no clients, so the other
/// regions count only if these have no reason, as when they take a tier below its `min_healthy`.
fn reasons_in(
    state: &State,
    detours: &BTreeSet<Continent>,
    group: Group<'_>,
    left: &BTreeSet<RegionId>,
) -> BTreeSet<Reason> {
    let mut own = BTreeSet::new();
    let mut others = BTreeSet::new();
    let continents = detours.iter().copied().map(Some);
    for continent in continents.chain([None]) {
        for ((_, region), causes) in group.causes_in(state, continent) {
            for cause in causes {
                if left.contains(region) || left.contains(cause.region) {
                    own.insert(cause.reason);
                } else {
                    others.insert(cause.reason);
                }
            }
        }
    }
    if own.is_empty() { others } else { own }
}

fn is_planned(reason: Reason) -> bool {
    matches!(reason, Reason::TakenOut | Reason::Drill | Reason::DrillRamp | Reason::ZeroWeight)
}

fn cause_of_move(reason: Reason) -> OutcomeCause {
    match reason {
        Reason::TakenOut => OutcomeCause::Override,
        Reason::Drill | Reason::DrillRamp => OutcomeCause::Drill,
        Reason::ZeroWeight => OutcomeCause::Weight,
        Reason::Failed
        | Reason::Uplink
        | Reason::NoVerdictYet
        | Reason::AliasLoop
        | Reason::NoAddress
        | Reason::HeldBack => OutcomeCause::Failure,
        Reason::AwaitsFailback => OutcomeCause::Failback,
        Reason::Unreachable(_)
        | Reason::PathCooldown(_)
        | Reason::Degraded
        | Reason::FailedRequests => OutcomeCause::Degradation,
        Reason::Capacity => OutcomeCause::Load,
        Reason::SlowStart => OutcomeCause::SlowStart,
    }
}

/// Converts a share to a percentage with one decimal. Never rounds to 0 or 100 unless the share is 0 or 1.
pub(crate) fn to_percent(share: f64) -> f64 {
    /// Tolerance for floating-point error in sums of shares.
    const EPSILON: f64 = 1e-9;
    match (share * 1_000.0).round() / 10.0 {
        _ if share < EPSILON => 0.0,
        _ if share > 1.0 - EPSILON => 100.0,
        percent => percent.clamp(0.1, 99.9),
    }
}
