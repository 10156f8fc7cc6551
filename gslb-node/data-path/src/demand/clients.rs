//! Measures which answers clients get: endpoints that pass their health checks, endpoints that fail them, or no
//! address.

use super::cells::Cells;
use crate::compile::{Group, names_by_group};
use crate::outlook::ClientClass;
use crate::outlook::{Answer, AnswerQuality, Outlooks, baseline_state, share_of};
use gslb_model::{DnsName, EndpointId, Pool, RegionId, SteeredName};
use gslb_state::{CheckResult, Checks, EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};

/// The fractions of all queries by kind of answer. The fields other than `away` add up to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ClientShares {
    /// Fraction of answers with endpoints that pass their health checks.
    pub healthy: f64,
    pub failing: f64,
    /// Fraction of answers with endpoints that have no health check, or no result yet.
    pub unchecked: f64,
    /// Fraction of answers with the policy's fallback, served while no region is up.
    pub fallback: f64,
    /// Fraction of queries that get no address (NODATA or SERVFAIL).
    pub unanswered: f64,
    /// Fraction of all queries that are steered away from their normal region. The normal region is the one they would
    /// get with everything up and no operator changes.
    pub away: f64,
}

impl ClientShares {
    /// Applies `f` to each fraction.
    pub fn map(self, f: impl Fn(f64) -> f64) -> Self {
        let Self { healthy, failing, unchecked, fallback, unanswered, away } = self;
        let [healthy, failing, unchecked, fallback, unanswered, away] =
            [healthy, failing, unchecked, fallback, unanswered, away].map(f);
        Self { healthy, failing, unchecked, fallback, unanswered, away }
    }
}

/// A summary of the answers that clients get in one state.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientAnswers {
    pub shares: ClientShares,
    /// The endpoints that are served although they fail their health checks.
    pub failing: BTreeSet<EndpointId>,
}

impl ClientAnswers {
    /// Summarizes the answers, or returns `None` if there are no steered queries. `servfail` lists the zones that
    /// answer only with SERVFAIL.
    pub fn new(
        cells: &Cells,
        state: &State,
        checks: &Checks,
        servfail: &BTreeSet<DnsName>,
    ) -> Option<Self> {
        Self::summarize(cells, state, checks, servfail, Some(&baseline_state(state)))
    }

    /// Returns the shares with the committed health. Leaves out `away`, which takes as long as all other shares.
    pub fn shares_by_quality(cells: &Cells, state: &State) -> ClientShares {
        let found =
            Self::summarize(cells, state, &Checks::from_state(state), &BTreeSet::new(), None);
        found.unwrap_or_default().shares
    }

    fn summarize(
        cells: &Cells,
        state: &State,
        checks: &Checks,
        servfail: &BTreeSet<DnsName>,
        baseline: Option<&State>,
    ) -> Option<Self> {
        let all = cells.queries();
        let refused = fraction_in_zones(state, servfail);
        let mut found = Self::default();
        let (mut outlooks, mut baseline) =
            (Outlooks::for_load(state), baseline.map(Outlooks::for_load));
        for (group, classes) in cells.classes() {
            let Some(pool) = state.config.pools.get(group.pool) else { continue };
            let refused = refused.get(&group).copied().unwrap_or_default();
            // Resolved aliases and nested names can fail although their own pool is healthy.
            if !group.is_resolved
                && group.split.is_none()
                && pool.endpoints.iter().all(|it| state.steered_target(it).is_none())
                && is_checked_alike(pool)
                && is_fully_healthy(state, pool, checks)
            {
                let part = classes.iter().map(|(_, rate)| rate).sum::<f64>() / all;
                let shares = &mut found.shares;
                shares.unanswered += part * refused;
                let is_checked = pool.monitor.is_some();
                *if is_checked { &mut shares.healthy } else { &mut shares.unchecked } +=
                    part * (1.0 - refused);
                continue;
            }
            let Some(now) = outlooks.get(group) else { continue };
            let before = baseline.as_mut().and_then(|usual| usual.get(group));
            for (ranks, queries) in classes {
                found.shares.unanswered += queries / all * refused;
                let part = queries / all * (1.0 - refused);
                // A dual-stack client queries all address families.
                let answers = now.answers(ranks);
                answers.iter().for_each(|it| found.count(it, checks, part / answers.len() as f64));
                // An endpoint behind a broken path passes its checks.
                let usual = ranks
                    .continent
                    .map(|_| now.answers(&ClientClass { continent: None, ..ranks.clone() }));
                for answer in usual.unwrap_or(answers) {
                    let rated = answer.endpoints.iter().zip(answer.qualities(checks));
                    let failing = rated.filter(|(_, (it, _))| *it == AnswerQuality::Failing);
                    found.failing.extend(failing.map(|((it, _), _)| it.id.clone()));
                }
                let Some(before) = before else { continue };
                let (now, before) = (now.shares(ranks), before.shares(ranks));
                let lost =
                    before.iter().map(|(region, share)| (share - share_of(&now, region)).max(0.0));
                found.shares.away += part * lost.sum::<f64>();
            }
        }
        (all > 0.0).then_some(found)
    }

    fn count(&mut self, answer: &Answer<'_>, checks: &Checks, part: f64) {
        for (quality, share) in answer.qualities(checks) {
            *match quality {
                AnswerQuality::Healthy => &mut self.shares.healthy,
                AnswerQuality::Unchecked => &mut self.shares.unchecked,
                AnswerQuality::Fallback => &mut self.shares.fallback,
                AnswerQuality::Failing => &mut self.shares.failing,
                AnswerQuality::Nodata | AnswerQuality::Servfail => &mut self.shares.unanswered,
            } += part * share;
        }
    }
}

/// Returns, for each pool and policy, the fraction of its names that are in `zones`.
fn fraction_in_zones<'a>(state: &'a State, zones: &BTreeSet<DnsName>) -> BTreeMap<Group<'a>, f64> {
    if zones.is_empty() {
        return BTreeMap::new();
    }
    let is_within = |name: &&&SteeredName| {
        state.config.zone_of(&name.name).is_some_and(|zone| zones.contains(&zone.name))
    };
    let part =
        |names: &[&SteeredName]| names.iter().filter(is_within).count() as f64 / names.len() as f64;
    names_by_group(&state.config).into_iter().map(|(group, names)| (group, part(&names))).collect()
}

/// Returns whether all endpoints of a pool have a monitor, or the pool has none.
fn is_checked_alike(pool: &Pool) -> bool {
    pool.monitor.is_none() || pool.endpoints.iter().all(|endpoint| pool.is_monitored(endpoint))
}

/// Returns whether all endpoints of a pool are up, none is degraded or fails its checks, and the pool is served as declared.
/// The client classes of such a pool need not be evaluated individually.
fn is_fully_healthy(state: &State, pool: &Pool, checks: &Checks) -> bool {
    let is_good = |result| matches!(result, CheckResult::Passing | CheckResult::Unchecked);
    let mut endpoints = pool.endpoints.iter();
    let weights = &state.weights;
    let is_set = |region: &RegionId| {
        weights.regions.contains_key(region)
            || weights.pools.contains_key(&(pool.id.clone(), region.clone()))
    };
    !pool.expects_one()
        && endpoints.all(|endpoint| {
            state.endpoint_state(pool, endpoint).0 == EndpointState::Up
                && state.degraded(pool, endpoint).is_none()
                && state.avoided_paths(&endpoint.id).next().is_none()
                && is_good(checks.result(pool, endpoint))
        })
        && state
            .regions_in(pool)
            .iter()
            .all(|(region, summary)| summary.has_full_traffic() && !is_set(region))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{self, set_health, with_override};
    use gslb_state::{Degradation, Degraded, Health, OverrideKind};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
        file.zone("b.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
        file.region("fra");
        file.region("iad");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("i1", "iad").address("192.0.2.2");
        file.policy("p");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("www.a.example", "web").policy("p");
        file.name("www.b.example", "web").policy("p");
        file.finish()
    }

    fn state(up: [bool; 2]) -> State {
        let mut state = tests::state(&traffic_file());
        ["f1", "i1"].iter().zip(up).for_each(|(id, up)| set_health(&mut state, &[id], up));
        state
    }

    fn summary(state: &State, servfail: &[&str]) -> ClientAnswers {
        let zones = servfail.iter().map(|zone| zone.parse().unwrap()).collect();
        ClientAnswers::new(&Cells::uniform(state), state, &Checks::from_state(state), &zones)
            .unwrap()
    }

    #[test]
    fn clients_are_counted_by_answer_kind() {
        let near = |share: f64, wanted: f64| (share - wanted).abs() < 1e-9;
        let healthy = summary(&state([true, true]), &[]).shares;
        assert!(near(healthy.healthy, 1.0) && near(healthy.away, 0.0), "{healthy:?}");
        let moved = summary(&state([false, true]), &[]).shares;
        assert!(near(moved.healthy, 1.0) && near(moved.away, 1.0), "{moved:?}");
        let mut slow = state([true, true]);
        let degraded = Some(Degraded { cause: Degradation::SlowProbes, since_ms: 1 });
        let health = Health { degraded, ..Health::new(true, 1) };
        Arc::make_mut(&mut slow.health).agreed.insert("f1".parse().unwrap(), health);
        assert!(near(summary(&slow, &[]).shares.away, 1.0));
        let half = summary(&state([true, true]), &["b.example"]).shares;
        assert!(near(half.healthy, 0.5) && near(half.unanswered, 0.5), "{half:?}");
        let forced = with_override(&state([false, true]), "fra", OverrideKind::ForceUp);
        let forced = summary(&forced, &[]);
        assert!(near(forced.shares.failing, 1.0), "{forced:?}");
        assert_eq!(forced.failing, BTreeSet::from(["f1".parse().unwrap()]));
    }
}
