//! Compares a bad probe with the endpoints that would get the clients, as this node measures them. A move helps only if
//! these endpoints are better.

use super::observation::Observation;
use super::usual_time::millis;
use super::verdict::Verdict;
use gslb_data_path::outlook::receivers_while_slow;
use gslb_model::{Endpoint, Monitor, MonitorId, Pool};
use gslb_state::{Degradation, EndpointState, State, Subject};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Alternatives {
    /// The usual response time of the slowest endpoint that would get the clients.
    pub(super) usual_ms: u16,
    /// The share of slow probes that is usual in the other regions.
    pub(super) slow_share: f64,
    /// The number of occasional errors that all other regions have too.
    pub(super) errors: u32,
    /// Whether another region is slow, so that the endpoint may just have taken its clients.
    pub(super) follows_move: bool,
}

impl Alternatives {
    /// Returns the alternatives to a task's endpoint, or `None` if its probe needs no comparison.
    pub(super) fn find<'v>(
        state: &State,
        (subject, monitor, verdict): (&Subject, &Monitor, &Verdict),
        probe: &Observation,
        verdict_of: impl Fn(Subject, &MonitorId) -> Option<&'v Verdict>,
    ) -> Option<Self> {
        let (took_ms, limit_ms) =
            (millis(probe.took), verdict.slow_above_ms(monitor).unwrap_or(u32::MAX));
        let is_slow = probe.ok && monitor.learns_response_time() && u32::from(took_ms) > limit_ms;
        let has_errors = (!probe.ok && verdict.is_healthy())
            || verdict.degradation() == Some(Degradation::RareErrors);
        if !(is_slow || (monitor.degrade.is_auto && has_errors)) {
            return None;
        }
        let (own_pool, own) = state.config.endpoint(&subject.endpoint)?;
        let verdicts = |pool: &Pool, it: &Endpoint| {
            let leaves = state
                .config
                .monitor_of(pool, it)
                .into_iter()
                .flat_map(|it| state.config.leaves(it));
            Vec::from_iter(leaves.filter_map(|leaf| verdict_of((&it.id).into(), &leaf.id)))
        };
        let usual_ms = |pool: &Pool, it: &Endpoint| {
            verdicts(pool, it).iter().filter_map(|it| it.history()?.usual_ms()).max()
        };
        let pools = state.with_alternatives([own_pool.id.clone()].into());
        let others = pools.iter().flat_map(|pool| pool.endpoints.iter().map(move |it| (*pool, it)));
        let others = others.filter(|(pool, it)| {
            it.region != own.region
                && state.steered_target(it).is_none()
                && state.endpoint_state(pool, it).0 == EndpointState::Up
        });
        let (mut found, mut shares, mut errors, mut slowest_ms) =
            (Self::default(), Vec::new(), Vec::new(), None);
        for (pool, it) in others {
            let all = verdicts(pool, it);
            shares.extend(
                all.iter()
                    .filter_map(|it| it.history())
                    .map(|it| it.share_above(limit_ms) + it.pending_share())
                    .reduce(f64::max),
            );
            errors.extend(all.iter().map(|it| it.occasional_errors()).max());
            slowest_ms = slowest_ms.max(usual_ms(pool, it));
            found.follows_move |= state.degraded(pool, it).is_some_and(|it| it.cause.is_mild());
        }
        found.slow_share = shares.iter().sum::<f64>() / shares.len().max(1) as f64;
        found.errors = errors.into_iter().min().unwrap_or(0);
        // Finding the receivers is costly, and matters only if some endpoint is usually as slow.
        if is_slow && slowest_ms.is_some_and(|ms| !is_clearly_faster(ms, took_ms)) {
            let is_late = |it: Subject| {
                it == *subject || verdict_of(it, &monitor.id).is_some_and(Verdict::was_late)
            };
            let addresses =
                state.address_health.get(&own.id).into_iter().flat_map(|it| it.addresses.keys());
            let here =
                own_pool.endpoints.iter().filter(|it| it.region == own.region).map(|it| &it.id);
            let slow = Vec::from_iter(here.filter(|id| **id == own.id || is_late((*id).into())));
            if subject.address.is_none()
                || addresses.map(|it| Subject::at(&own.id, *it)).all(is_late)
            {
                let receivers = receivers_while_slow(state, &own_pool.id, &slow);
                let receivers = receivers.iter().filter_map(|id| state.config.endpoint(id));
                found.usual_ms =
                    receivers.filter_map(|(pool, it)| usual_ms(pool, it)).max().unwrap_or(0);
            }
        }
        Some(found)
    }
}

/// Returns whether a usual response time is clearly below a present one.
pub(super) fn is_clearly_faster(usual_ms: u16, took_ms: u16) -> bool {
    u32::from(usual_ms) * 11 < u32::from(took_ms) * 10
}
