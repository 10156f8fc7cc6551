//! The exceptions to the order of preference, by their names in `docs/behaviour.md`.
//!
//! Each function returns whether its exception applies, in which case clients keep an endpoint that the ranks alone
//! would take from them. If a row of that table has further clauses, the function's comment points to their code. These
//! paths are relative to the crate's `src`.
//!
//! Two functions are no rows. [`standby_waits`] is a clause of *manual failback*, and removes an endpoint instead of
//! keeping one. [`last_leader`] is the rule for elections that the manual has above the table.
//!
//! The exceptions *probe pause* and *own network* are in the state crate, because they keep the results of probes from
//! becoming facts. They are `State::is_probe_paused` in its `health/pause_probes.rs`, and `own_network` in its
//! `served/safeguards.rs`.

use super::candidate::Candidate;
use super::facts::UnconfirmedFailure;
use super::judge::{Alternatives, NameRules, Refuges, Remainder};
use gslb_model::Pool;
use gslb_state::{Degradation, State};

/// Keeps a failed candidate that the mass-failure brake holds, because its check may be broken.
///
/// The clients leave if the failure is confirmed and they have an alternative. They also leave a region in which
/// nothing passes, if the same monitor passes elsewhere. If every check fails, a candidate that still replies is an
/// alternative too: `compile/candidates/judge/replies.rs`.
///
/// A frozen pool takes no clients from degraded endpoints: `Candidate::must_not_gain_clients` in
/// `compile/candidates/candidate.rs`.
pub(super) fn brake<'s>(candidate: &Candidate<'s>, alternatives: &Alternatives<'s>) -> bool {
    let Some(UnconfirmedFailure::Brake(held)) = candidate.unconfirmed() else { return false };
    if held.is_confirmed {
        !alternatives.exist()
    } else {
        !alternatives.prove_check_of(candidate.facts())
    }
}

/// Keeps all failures that the brake holds in a name with manual failback, while any of its own candidates would remain.
///
/// Only an operator can reverse a switch. A switch that is not in the committed health would not wait for that
/// failback. Without a remaining candidate, the clients get `all_down`, which is no switch.
///
/// This function covers a frozen active site. The other clauses are elsewhere:
///
/// - The site is degraded: `Steering::avoided` in `steer/decision.rs` avoids no region.
/// - The site has time to recover: [`standby_waits`].
/// - A lowered weight moves no clients to a region that awaits failback: `choices` in `steer/blend.rs` applies the
///   weights to the result of `Stages::without_awaiting_failback` in `steer/stages.rs`. For ramps, `share_out` in
///   `steer/blend.rs` has the same rule.
pub(super) fn manual_failback<'s>(
    family: &[&mut Candidate<'s>],
    rules: &NameRules<'_>,
    alternatives: &Alternatives<'s>,
) -> bool {
    if !rules.has_manual_failback {
        return false;
    }
    let mut own = family.iter().filter(|candidate| !candidate.is_fallback());
    own.any(|candidate| candidate.works() || (candidate.is_up() && brake(candidate, alternatives)))
}

/// Treats a working standby as failed while the active site has time to recover from a failure of all regions. This is
/// part of the exception for manual failback.
pub(super) fn standby_waits(candidate: &Candidate<'_>) -> bool {
    candidate.facts().is_held_back && candidate.is_up() && !candidate.is_fallback()
}

/// Keeps the clients of a degraded candidate, because the healthy candidates could not serve them all.
///
/// That is so if less than a third of the working candidates are healthy, or if the only healthy ones are in a canary
/// pool. A canary takes clients only from its own pool. Candidates without a monitor count for nothing.
///
/// The pool's own avoidance still applies: `State::avoided` moves clients within a pool in which at most half of the
/// working endpoints may be overloaded. A pool that avoids no region has rank 1, so it can receive the partial moves of
/// other pools (`is_peer` in `pool_parts`, in `steer/preference.rs`).
pub(super) fn overload<'s>(candidate: &Candidate<'s>, refuges: &Refuges<'_, 's>) -> bool {
    let has_too_few_healthy = refuges.healthy * 3 < refuges.working;
    let has_refuge =
        refuges.has_regular_pool || refuges.canary_pools.contains(candidate.facts().home.pool);
    has_too_few_healthy || !has_refuge
}

/// Ignores slowness and occasional errors in a pool for a while, because moving its clients has spread the problem.
/// `MoveWatch` in `outlook/move_watch.rs` finds such moves.
pub(super) fn undone_move(state: &State, pool: &Pool, cause: Degradation) -> bool {
    state.undone_move(&pool.id, cause).is_some()
}

/// Leaves an endpoint with failing requests a small share of its answers, because only requests can show its recovery.
///
/// `share_out` in `steer/blend.rs` applies that share within a pool, and `pool_parts` in `steer/preference.rs` between
/// pools.
pub(super) fn trial(cause: Degradation) -> bool {
    cause == Degradation::RequestErrors
}

/// Ignores the IPv6 candidates `behind` an alias, because resolvers use one CNAME for both address families.
///
/// This applies if the name answers with CNAME records, some IPv4 candidate of the name is up, and the alias leads to
/// IPv4 candidates too.
///
/// The manual's other three cases follow from `joined` in `compile/candidates/rulings.rs`, where the candidates with
/// the best state keep an alias up, and from `nested_candidates` in `compile/candidates/facts/nested.rs`:
///
/// - The regions inside the client's fence fail: `nested_candidates` offers every candidate that some client of the
///   target gets, under any fence.
/// - The pool for the client's `sources` fails: `nested_candidates` decides only the target's public pools.
/// - The target's [`brake`] keeps failing endpoints: even if the outer name counts them as failed, `joined` finds the
///   working ones beside them.
pub(super) fn alias(behind: &[Candidate<'_>], is_cname: bool, name_has_ipv4: bool) -> bool {
    is_cname && name_has_ipv4 && behind.iter().any(|candidate| !candidate.facts().is_ipv6())
}

/// Keeps the last leader of an election while no server passes, because a new leader usually follows within seconds.
///
/// The clients leave only for a working candidate, and never if the name has manual failback. A declared `all_down`
/// follows after a minute, when the name no longer offers that leader. The same rule keeps the site of a nested name that
/// a node without a quorum holds.
pub(super) fn last_leader(candidate: &Candidate<'_>, remainder: &Remainder<'_>) -> bool {
    remainder.rules.has_manual_failback
        || !remainder.has_working_candidate
        || remainder.selects_all_down(candidate)
}
