//! Decides, for each name and address family, whether a change leaves a working name with only failing endpoints.

use super::leaders::Served;
use super::names::{Dependent, Source};
use gslb_data_path::compile::AllDownAnswer;
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::outlook::{Outlook, SampleClient};
use gslb_model::{DnsName, Endpoint, EndpointId, Pool, PoolId, Target};
use gslb_state::{Health, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The record types of the two address families, in the order of [`ByFamily`].
const TYPES: [&str; 2] = ["A", "AAAA"];

/// A value for IPv4 and a value for IPv6.
type ByFamily<T> = [T; 2];

/// The service that an endpoint, a pool or a name gives to clients, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Absent,
    /// There are only host names without addresses, whose address families are unknown.
    Unresolved,
    Failing,
    /// The pool fails, and clients get its fallback.
    Fallback,
    /// No probe has a result.
    Unknown,
    Working,
}

impl Service {
    fn may_work(self) -> bool {
        self >= Self::Fallback
    }

    fn is_worse_than(self, old: Self) -> bool {
        match self {
            Self::Failing => old == Self::Absent || old.may_work(),
            Self::Unresolved => old.may_work(),
            Self::Fallback => old > Self::Fallback,
            Self::Absent | Self::Unknown | Self::Working => false,
        }
    }
}

/// Results of probes and lookups that take precedence over the committed health.
#[derive(Clone, Debug, Default)]
pub(super) struct Observed {
    pub(super) endpoints: BTreeMap<EndpointId, Service>,
    pub(super) failed_fallbacks: BTreeSet<(PoolId, IpAddr)>,
}

/// Names that a change would leave with only failing endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FailingName {
    pub(super) names: Vec<DnsName>,
    /// Describes the record types and the clients whose answers would fail.
    pub(super) answers: String,
    /// The name's pool and fallback pool after the change.
    pub(super) pools: Vec<PoolId>,
    /// The name's current pool, if that pool has no verdicts yet and may be failing already.
    pub(super) unproven_pool: Option<PoolId>,
}

impl Observed {
    /// Returns `state` as it will be once these results, and those that a brake holds back, are committed.
    pub(super) fn applied_to(&self, state: &State) -> State {
        let held = state.brakes.pools.keys().flat_map(|pool| state.held_by_brake(pool));
        let waiting = state.awaiting_verdict.iter().map(|id| (id, &Service::Unknown));
        let mut next = State { awaiting_verdict: Arc::default(), ..state.clone() };
        for (id, service) in
            held.map(|id| (id, &Service::Failing)).chain(waiting).chain(&self.endpoints)
        {
            if state.config.endpoint(id).is_some_and(|(pool, _)| pool.expects_one()) {
                if *service != Service::Unknown {
                    next.record_first_result(id, service.may_work());
                }
                continue;
            }
            let agreed = &mut Arc::make_mut(&mut next.health).agreed;
            match service {
                Service::Unknown => agreed.remove(id),
                _ => agreed.insert(id.clone(), Health::new(service.may_work(), 0)),
            };
        }
        next
    }

    /// Rates the answers of one client. `state` must include these results.
    fn rate(
        &self,
        state: &State,
        outlook: &Outlook,
        client: &SampleClient<'_>,
    ) -> ByFamily<Service> {
        let own_pool = &outlook.source.view.pool;
        if own_pool.expects_one() {
            return in_families(state, own_pool, self.rate_election(state, own_pool));
        }

        let of = |pool: &Pool, endpoint: &Endpoint| match state.health.agreed.get(&endpoint.id) {
            Some(health) if !health.up => Service::Failing,
            None if state.is_probed(pool, endpoint) && !state.is_probe_paused(&endpoint.id) => {
                Service::Unknown
            }
            _ => Service::Working,
        };
        let (ranks, view) = (outlook.ranks(client), &outlook.source.view);
        let allowed = BTreeMap::from_iter(outlook.allowed(&ranks));
        let failing = outlook.sources().map(|source| &source.view.pool).flat_map(|pool| {
            let own = pool.endpoints.iter().filter(|it| allowed.contains_key(&it.region));
            own.filter(|endpoint| of(pool, endpoint) == Service::Failing)
        });
        let failing = Vec::from_iter(failing);
        let has_failures = !failing.is_empty();
        // Failed IPv6 endpoints can leave a name without an AAAA answer, which the loop does not visit.
        let has_failed_v6 =
            failing.iter().any(|it| matches!(it.target, Target::Address(IpAddr::V6(_))));
        let mut services =
            [Service::Absent, if has_failed_v6 { Service::Failing } else { Service::Absent }];
        for answer in outlook.answers(&ranks) {
            let fixed = answer.addresses.iter().map(|at| {
                match self.failed_fallbacks.contains(&(view.pool.id.clone(), *at)) {
                    true => Service::Failing,
                    false => Service::Working,
                }
            });
            let best =
                answer.endpoints_in_pools().map(|(pool, it, _)| of(pool, it)).chain(fixed).max();
            let service = match (best, answer.all_down) {
                (None, _) if view.lacks_addresses() && has_failures => Service::Unresolved,
                (None, _) if view.lacks_addresses() => Service::Unknown,
                (None, _) if has_failures => Service::Failing,
                (Some(best), Some(AllDownAnswer::Fallback)) if has_failures => {
                    best.min(Service::Fallback)
                }
                // A region below `min_healthy` serves its failing endpoints too.
                (_, Some(_)) if has_failures && allowed.values().any(|it| it.servable) => {
                    Service::Failing
                }
                (best, _) => best.unwrap_or(Service::Absent),
            };
            let [v4, v6] = &mut services;
            match answer.kind {
                Kind::V4 => *v4 = service,
                Kind::V6 => *v6 = service,
                Kind::Alias => services = [service; 2],
            }
        }
        services
    }
}

/// Returns `service` for the address families of a pool, or for both if they are unknown.
fn in_families(state: &State, pool: &Pool, service: Service) -> ByFamily<Service> {
    let has = state.with_addresses(pool).families(None);
    if !has.v4 && !has.v6 {
        return [service; 2];
    }
    [has.v4, has.v6].map(|has| if has { service } else { Service::Absent })
}

/// Returns the names that work for some clients in `before`, and that give these clients only failing endpoints in an
/// address family in `next`.
pub(super) fn failing_names(
    before: &State,
    next: &State,
    observed: &Observed,
    dependents: &[Dependent],
) -> Vec<FailingName> {
    let (nothing, mut failing) = (Observed::default(), Vec::new());
    let (before, next) = (nothing.applied_to(before), observed.applied_to(next));
    for dependent in dependents {
        let Dependent { names, old, new } = dependent;
        let Some(later) = new.outlook(&next) else { continue };
        let earlier = old.outlook(&before);
        // A check that rejects today's server would move the writers, whichever other server passes it.
        let rejecting_pool = new
            .electing_pool(&next)
            .filter(|pool| observed.rejects(&Served::new(&before, dependent), pool));
        let (mut fails, mut is_proven, mut fenced) = ([false; 2], false, None);
        for client in [&later].into_iter().chain(&earlier).flat_map(SampleClient::by_fence) {
            let old = old.service(|| earlier.as_ref().map(|it| nothing.rate(&before, it, &client)));
            let new = match rejecting_pool {
                Some(pool) => in_families(&next, pool, Service::Failing),
                None => observed.rate(&next, &later, &client),
            };
            for ((was, now), fails) in old.into_iter().zip(new).zip(&mut fails) {
                if now.is_worse_than(was) && old.into_iter().any(Service::may_work) {
                    *fails = true;
                    is_proven |=
                        old.contains(&Service::Working) || old.contains(&Service::Fallback);
                    fenced.get_or_insert_with(|| client.fenced.first().map(ToString::to_string));
                }
            }
        }
        let Some(fenced) = fenced else { continue };
        // A CNAME fails for both types, although its target may have only one of them.
        let pools = earlier.iter().map(|it| (&before, it)).chain([(&next, &later)]);
        let has =
            pools.map(|(state, it)| state.with_addresses(&it.source.view.pool).families(None));
        let has = has.fold([false; 2], |[v4, v6], has| [v4 || has.v4, v6 || has.v6]);
        let fails = if fails == [true; 2] && has.contains(&true) { has } else { fails };
        let types =
            Vec::from_iter(TYPES.into_iter().zip(fails).filter(|(_, it)| *it).map(|(it, _)| it));
        let answers = types.join(", ")
            + &fenced.map(|at| format!(", for clients in {at}")).unwrap_or_default();
        let unproven_pool = earlier.filter(|_| !is_proven).map(|it| it.source.view.pool.id.clone());
        let pools = new.pools(&next.config).cloned().collect();
        failing.push(FailingName { names: names.clone(), answers, pools, unproven_pool });
    }
    failing
}

impl Source {
    /// Returns whether some client gets an answer that works, or may work.
    pub(super) fn may_work(&self, state: &State) -> bool {
        self.outlook(state).is_none_or(|outlook| {
            let clients = SampleClient::by_fence(&outlook);
            clients
                .iter()
                .flat_map(|it| Observed::default().rate(state, &outlook, it))
                .any(Service::may_work)
        })
    }

    fn service(&self, steered: impl FnOnce() -> Option<ByFamily<Service>>) -> ByFamily<Service> {
        match self {
            Self::Fixed(has) => has.map(|has| if has { Service::Working } else { Service::Absent }),
            Self::Steered { .. } => steered().unwrap_or([Service::Absent; 2]),
        }
    }
}
