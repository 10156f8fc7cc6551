//! Decides which doubtful candidates a name can do without.

use super::facts::{Candidate, Guard, Role, UnconfirmedFailure};
use crate::compile::pool::rulings::{Grade, Ruling, Rulings, Service};
use crate::steer::Avoidance;
use crate::steer::blend::WHOLE;
use gslb_model::limits::ALIAS_ADDRESSES_MAX;
use gslb_model::{AllDown, Failover, Policy, Pool, RegionId, Target};
use gslb_state::health::HeldFailure;
use gslb_state::sites::PathState;
use gslb_state::{Dial, EndpointState, State, StateSource};
use gslb_state::{Feature, Severity};
use std::collections::{BTreeMap, BTreeSet};

/// The regions that one fence permits, or `None` for the clients without a fence.
type Audience<'p> = Option<&'p [RegionId]>;

fn permits(audience: Audience<'_>, candidate: &Candidate<'_>) -> bool {
    audience.is_none_or(|regions| regions.contains(&candidate.entry.region))
}

/// Sets the grade of every candidate of a name. Each address family is judged on its own.
///
/// A pass removes a candidate only if another one can take its clients, so the passes run from the strongest reason to
/// the weakest. Otherwise a drill could remove the last working candidate, and leave the clients with a failed one.
///
/// 1. The brake is extended first, because it restores failed candidates that the next pass may remove again.
/// 2. Failures follow. Guarded failures come last among them, because they need to know what is left.
/// 3. Planned withdrawals may rely only on the candidates that have survived these passes.
/// 4. Broken paths set the severities from which the least degraded candidates are chosen.
/// 5. Degraded candidates are avoided last, once it is known how many healthy ones remain.
pub(super) fn judge(
    candidates: &mut [Candidate<'_>],
    policy: Option<&Policy>,
    is_nested: bool,
    state: &State,
) {
    let audiences = policy.map_or_else(|| [None].into(), Policy::audiences);
    extend_brake(candidates, state);
    for is_ipv6 in [false, true] {
        // A name does not use its fallback while a drilled region keeps the IPv4 clients.
        let stays =
            |it: &Candidate<'_>| !it.is_ipv6() && it.can_take_over() && it.withdrawal.is_some();
        let may_fall_back = !(is_ipv6 && candidates.iter().any(stays));
        let has_ipv4 = candidates.iter().any(|it| !it.is_ipv6() && it.can_take_over());
        let mut family = Vec::from_iter(candidates.iter_mut().filter(|it| it.is_ipv6() == is_ipv6));
        remove_failures(&mut family, policy);
        // While IPv4 works, AAAA queries get NODATA instead of `all_down`.
        remove_guarded(&mut family, policy, &audiences, is_ipv6 && has_ipv4, is_nested);
        keep_clients_from_frozen_pools(&mut family);
        withdraw(&mut family, &audiences, may_fall_back);
        let (mut fallback, mut own): (Vec<_>, Vec<_>) =
            family.into_iter().partition(|it| it.role == Role::Fallback);
        if state.steers_with(Feature::AutoDegrade) {
            for part in [&mut own, &mut fallback] {
                avoid_broken_paths(part);
                prefer_least_degraded(part);
            }
        }
        audiences.iter().for_each(|audience| avoid_degraded(&mut own, *audience));
        avoid_degraded(&mut fallback, None);
    }
}

/// Treats the standbys as failed while the active site has time to recover from a failure of all regions.
pub(super) fn hold_back_standbys(candidates: &mut [Candidate<'_>], state: &State) {
    for it in candidates
        .iter_mut()
        .filter(|it| it.role != Role::Fallback && it.grade.state == EndpointState::Up)
    {
        if state.is_held_back(&it.pool.id, &it.entry.region) {
            it.grade =
                Grade { state: EndpointState::Sick, cause: Some(StateSource::Probes), ..it.grade };
        }
    }
}

/// Holds the failures that the brakes of single pools cannot judge, if nothing works. These are the failures that came
/// together with those of a frozen pool, or that took all remaining pools down at once, in several regions.
fn extend_brake(candidates: &mut [Candidate<'_>], state: &State) {
    if candidates
        .iter()
        .any(|it| it.works() && it.is_offered && (it.role != Role::Fallback || it.passes))
    {
        return;
    }
    let own = || candidates.iter().filter(|it| it.role != Role::Fallback);
    let frozen = BTreeMap::from_iter(own().filter_map(|it| match it.unconfirmed {
        Some(UnconfirmedFailure::Brake(held)) if it.role == Role::Regular => Some((it.check, held)),
        _ => None,
    }));
    let last_ms = last_failure_ms(own(), state);
    let is_recent = |it: &Candidate<'_>| {
        it.unbraked_failure.is_some_and(|it| it.unconfirmed_until_ms >= Some(last_ms))
    };
    let (pools, regions): (BTreeSet<_>, BTreeSet<_>) =
        own().filter(|it| is_recent(it)).map(|it| it.home).unzip();
    let is_everywhere = frozen.is_empty() && pools.len() > 1 && regions.len() > 1;
    for it in
        candidates.iter_mut().filter(|it| it.role != Role::Fallback && it.unconfirmed.is_none())
    {
        let Some(failure) = it.unbraked_failure else { continue };
        if let Some(held) =
            frozen.get(&it.check).filter(|held| failure.since_ms >= held.window_start_ms)
        {
            let is_confirmed = held.is_confirmed && failure.unconfirmed_until_ms.is_none();
            it.keep_despite(UnconfirmedFailure::Brake(HeldFailure { is_confirmed, ..*held }));
        } else if is_everywhere && is_recent(it) {
            it.keep_despite(UnconfirmedFailure::Brake(HeldFailure {
                window_start_ms: failure.since_ms,
                is_confirmed: false,
            }));
        }
    }
}

fn last_failure_ms<'c, 's: 'c>(
    candidates: impl Iterator<Item = &'c Candidate<'s>>,
    state: &State,
) -> u64 {
    let health = candidates.filter_map(|it| state.health.agreed.get(&it.origin.id));
    health.filter(|it| !it.up).map(|it| it.since_ms).max().unwrap_or(0)
}

fn remove_failures(family: &mut [&mut Candidate<'_>], policy: Option<&Policy>) {
    let is_manual = policy.and_then(Policy::failover).is_some_and(Failover::is_manual);
    let all_down = policy.map_or(&AllDown::All, |it| &it.all_down);
    let working = || family.iter().filter(|it| it.works());
    let has_addresses = matches!(all_down, AllDown::Fallback(_)) && all_down.pool().is_none();
    let has_other =
        working().any(|it| it.is_offered && (it.role != Role::Short || *all_down == AllDown::All));
    let passing = || working().filter(|it| it.passes);
    let checks = BTreeSet::from_iter(passing().map(|it| it.check));
    let homes = BTreeSet::from_iter(passing().map(|it| it.home));
    let overrules_brake = |it: &Candidate<'_>| match it.unconfirmed {
        Some(UnconfirmedFailure::Brake(held)) if held.is_confirmed => has_other || has_addresses,
        Some(UnconfirmedFailure::Brake(_)) => {
            has_other && checks.contains(&it.check) && !homes.contains(&it.home)
        }
        _ => false,
    };
    // A switch that is not in the committed health would not wait for a failback.
    let would_switch = is_manual
        && family.iter().any(|it| {
            it.role != Role::Fallback && (it.works() || (it.is_held() && !overrules_brake(it)))
        });
    for it in family.iter_mut().filter(|it| it.grade.state == EndpointState::Up) {
        let (is_removed, cause) = match it.unconfirmed {
            None | Some(UnconfirmedFailure::Guarded(_)) => continue,
            Some(UnconfirmedFailure::Uplink) => (has_other || has_addresses, StateSource::Uplink),
            Some(UnconfirmedFailure::Brake(_)) => {
                (overrules_brake(it) && !would_switch, StateSource::Probes)
            }
        };
        if is_removed {
            it.grade = Grade { state: EndpointState::Sick, cause: Some(cause), ..it.grade };
        }
    }
}

/// Removes the guarded candidates, unless that would switch the name, or let silence select `all_down`.
fn remove_guarded(
    family: &mut [&mut Candidate<'_>],
    policy: Option<&Policy>,
    audiences: &BTreeSet<Audience<'_>>,
    has_other_family: bool,
    is_nested: bool,
) {
    let guard = |it: &Candidate<'_>| match it.unconfirmed {
        Some(UnconfirmedFailure::Guarded(guard)) if it.grade.state == EndpointState::Up => {
            Some(guard)
        }
        _ => None,
    };
    if family.iter().all(|it| guard(it).is_none())
        || policy.and_then(Policy::failover).is_some_and(Failover::is_manual)
    {
        return;
    }
    let may_select_all_down =
        policy.is_some_and(|it| it.all_down.is_declared()) && !has_other_family;
    let is_stuck = |audience: &&Audience<'_>| {
        may_select_all_down
            && !family.iter().any(|it| it.can_take_over() && permits(**audience, it))
    };
    let stuck = Vec::from_iter(audiences.iter().filter(is_stuck).copied());
    let has_other = has_other_family || family.iter().any(|it| it.works() && it.is_offered);
    for it in family.iter_mut() {
        let is_last =
            it.role != Role::Fallback && stuck.iter().any(|audience| permits(*audience, it));
        // A nested name keeps its last candidates, because the outer name may have to stay there.
        let is_removed = match guard(it) {
            None => false,
            Some(Guard::Failure) => has_other || !is_nested,
            Some(Guard::Silence) => (has_other || !is_nested) && !is_last,
            Some(Guard::LastLeader) => has_other && !is_last,
        };
        if is_removed {
            it.grade =
                Grade { state: EndpointState::Sick, cause: Some(StateSource::Probes), ..it.grade };
        }
    }
}

/// Keeps the clients of degraded candidates from the pools whose failed endpoints the brake leaves in the answers.
fn keep_clients_from_frozen_pools(family: &mut [&mut Candidate<'_>]) {
    let pools = BTreeSet::from_iter(family.iter().filter(|it| it.is_held()).map(|it| it.home.0));
    for it in family.iter_mut() {
        it.must_not_gain_clients = pools.contains(it.home.0);
    }
}

/// Moves clients away from working candidates that are drilled or deleted, or whose site has the weight 0.
fn withdraw(
    family: &mut [&mut Candidate<'_>],
    audiences: &BTreeSet<Audience<'_>>,
    may_fall_back: bool,
) {
    let staying = || {
        family
            .iter()
            .filter(|it| it.withdrawal.is_none_or(|(_, kept)| kept > 0) && !it.is_turned_off)
    };
    let is_stuck = |audience: &&Audience<'_>| {
        !staying().any(|it| it.can_take_over() && permits(**audience, it))
    };
    let stuck = Vec::from_iter(audiences.iter().filter(is_stuck).copied());
    // A drill tests a monitored fallback pool, but sends no client to a maintenance page.
    let has_fallback = may_fall_back
        && staying()
            .any(|it| it.role == Role::Fallback && it.works() && it.passes && !it.is_nested);
    let can_ramp = family.iter().any(|it| it.can_take_over() && it.withdrawal.is_none());
    for it in family.iter_mut().filter(|it| it.grade.state == EndpointState::Up) {
        let Some((cause, kept)) = it.withdrawal else { continue };
        if kept > 0 {
            it.grade.kept = it.grade.kept.min(if can_ramp { kept } else { WHOLE });
        } else if !stuck.iter().any(|audience| permits(*audience, it))
            || (has_fallback && cause == StateSource::Drill)
        {
            it.grade = Grade { state: EndpointState::Drained, cause: Some(cause), ..it.grade };
        } else if !stuck.contains(&None) {
            // Some fenced clients have nothing else, so the candidate remains their last resort.
            (it.grade.dial, it.is_turned_off) = (Dial::ZERO, true);
        }
    }
}

/// Degrades the candidates that a continent cannot reach, provided that it reaches another one.
fn avoid_broken_paths(family: &mut [&mut Candidate<'_>]) {
    let working = || family.iter().filter(|it| it.works() && it.is_offered);
    let is_reached = |it: &&&mut Candidate<'_>| {
        matches!(it.path, None | Some(PathState::Recovering))
            && it.passes
            && it.role != Role::Short
            && !it.is_turned_off
            && !it.must_not_gain_clients
    };
    let Some(best) = working().filter(is_reached).map(|it| it.path).min() else { return };
    if working().all(|it| it.path <= best.max(Some(PathState::Doubtful))) {
        return;
    }
    for it in family.iter_mut() {
        it.must_not_gain_clients |= it.path == Some(PathState::Doubtful);
        let severity = match it.path.filter(|_| it.path > best) {
            Some(PathState::JustBroken | PathState::Broken) => Severity::Unreachable,
            Some(PathState::Recovering) => Severity::Errors,
            _ => continue,
        };
        (it.degraded, it.grade.avoidance, it.severity) =
            (Avoidance::Full, Avoidance::Full, it.severity.max(Some(severity)));
    }
}

/// Lets the least degraded candidates take the clients of worse ones, if no healthy candidate can.
fn prefer_least_degraded(family: &mut [&mut Candidate<'_>]) {
    let usable = family
        .iter()
        .filter(|it| it.works() && it.is_offered && it.role != Role::Short && !it.is_turned_off);
    let levels = BTreeSet::from_iter(
        usable
            .filter(|it| {
                (it.passes || it.severity.is_some())
                    && !(it.must_not_gain_clients && it.path == Some(PathState::Doubtful))
            })
            .map(|it| it.severity),
    );
    let Some(&least @ Some(_)) = levels.first().filter(|_| levels.len() > 1) else { return };
    for it in family.iter_mut().filter(|it| it.severity == least) {
        (it.stands_in, it.grade.avoidance) = (true, Avoidance::None);
    }
}

/// Avoids the degraded candidates of an audience if at least a third of its working candidates are healthy. Fewer would
/// probably be overloaded.
fn avoid_degraded(family: &mut [&mut Candidate<'_>], audience: Audience<'_>) {
    let counts = |it: &Candidate<'_>| it.works() && it.check.is_some() && permits(audience, it);
    let working = || family.iter().filter(|it| counts(it));
    let healthy = || {
        working().filter(|it| {
            (it.degraded == Avoidance::None || it.stands_in)
                && it.role != Role::Short
                && !it.is_turned_off
                && !it.must_not_gain_clients
        })
    };
    if healthy().count() * 3 < working().filter(|it| it.severity < Some(Severity::Unknown)).count()
    {
        return;
    }
    // A canary takes clients only from its own pool.
    let refuges = BTreeSet::from_iter(
        healthy().filter(|it| it.is_offered).map(|it| it.is_canary.then_some(it.home.0)),
    );
    for it in family.iter_mut().filter(|it| counts(it) && !it.stands_in) {
        if refuges.contains(&None) || refuges.contains(&Some(it.home.0)) {
            it.grade.avoidance = it.degraded;
        }
    }
}

/// Combines the grades of the candidates of a pool into one ruling for each endpoint.
pub(super) fn rulings(candidates: &[Candidate<'_>], pool: &Pool, is_resolved: bool) -> Rulings {
    let has_ipv4 = candidates
        .iter()
        .any(|it| !it.is_ipv6() && it.is_offered && it.grade.state == EndpointState::Up);
    let entries = candidates.chunk_by(|a, b| a.entry.id == b.entry.id);
    let ruling = |all: &[Candidate<'_>]| {
        let first = all.first().filter(|it| it.pool.id == pool.id)?;
        let offered = all.iter().filter(|it| it.is_offered);
        let mut addresses = BTreeMap::new();
        for (address, grade) in offered
            .clone()
            .filter(|_| is_resolved)
            .filter_map(|it| Some((it.address?, it.final_grade())))
        {
            let has_room = !first.is_nested || addresses.len() < ALIAS_ADDRESSES_MAX;
            if addresses.get(&address).map_or(has_room, |known: &Grade| grade.state < known.state) {
                addresses.insert(address, grade);
            }
        }
        // Resolvers use one CNAME for both families, so it follows IPv4.
        let follows_ipv4 = !is_resolved && has_ipv4 && all.iter().any(|it| !it.is_ipv6());
        let ipv4 =
            offered.clone().filter(|it| !it.is_ipv6() && it.grade.state == EndpointState::Up);
        let grades =
            offered.filter(|it| !(follows_ipv4 && it.is_ipv6())).map(Candidate::final_grade);
        let mut whole = joined(&Vec::from_iter(grades), is_resolved);
        // IPv6 addresses without a replacement must not keep the IPv4 clients of their alias.
        whole.dial = Grade::accepted(ipv4.map(|it| it.grade)).map_or(whole.dial, |(_, dial)| dial);
        if !first.is_nested && whole.cause.is_none() {
            whole.state = first.entry_state;
        }
        Some((first.entry.id.clone(), Ruling { whole, addresses }))
    };
    Rulings(entries.filter_map(ruling).collect())
}

impl Candidate<'_> {
    /// Returns a failed candidate to the answers.
    fn keep_despite(&mut self, unconfirmed: UnconfirmedFailure) {
        self.grade = Grade {
            state: EndpointState::Up,
            cause: Some(StateSource::Probes),
            is_reserve: false,
            ..self.grade
        };
        (self.unconfirmed, self.role) = (Some(unconfirmed), Role::Regular);
    }

    fn final_grade(&self) -> Grade {
        let is_reserve = self.grade.is_reserve && self.grade.state == EndpointState::Up;
        let is_healthy = self.works()
            && self.check.is_some()
            && (self.degraded == Avoidance::None || self.stands_in);
        let state = if is_reserve { EndpointState::Sick } else { self.grade.state };
        let service = match self.unconfirmed {
            Some(UnconfirmedFailure::Brake(_) | UnconfirmedFailure::Guarded(_)) => Service::Failing,
            _ if self.hides_failure && matches!(self.entry.target, Target::Alias(_)) => {
                Service::Failing
            }
            _ if self.role == Role::Fallback => Service::Fallback,
            _ if self.path >= Some(PathState::JustBroken) => {
                Service::Unreachable { is_confirmed: self.path == Some(PathState::Broken) }
            }
            _ if self.severity.is_some() => Service::Degraded,
            _ if self.is_nested && self.passes && self.works() => Service::Passing,
            _ => Service::Healthy,
        };
        Grade {
            state,
            is_reserve,
            service,
            is_refuge: self.grade.is_refuge
                && is_healthy
                && !self.must_not_gain_clients
                && self.grade.dial != Dial::ZERO,
            ..self.grade
        }
    }
}

/// Returns the grade of an endpoint with several candidates. Without any candidate, the endpoint is down.
fn joined(grades: &[Grade], is_resolved: bool) -> Grade {
    let Some(best) = grades.iter().min_by_key(|it| (it.state, !it.is_reserve)) else {
        return Grade {
            state: EndpointState::Sick,
            cause: Some(StateSource::SteeredName),
            ..Grade::UP
        };
    };
    let equal = || grades.iter().filter(|it| it.state == best.state);
    let (worst, has_refuge) =
        (equal().map(|it| it.avoidance).max().unwrap_or_default(), equal().any(|it| it.is_refuge));
    // Flattening can omit single addresses, but a CNAME leads to all of them.
    let avoidance = if has_refuge && is_resolved { Avoidance::None } else { worst };
    let (kept, dial) = Grade::accepted(equal().copied()).unwrap_or((best.kept, best.dial));
    Grade {
        avoidance,
        is_refuge: has_refuge && avoidance == Avoidance::None,
        service: equal().map(|it| it.service).fold(best.service, Ord::max),
        kept,
        dial,
        ..*best
    }
}
