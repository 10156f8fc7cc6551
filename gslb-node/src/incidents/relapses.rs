//! Keeps a failure open after it has seemingly ended: while its region still fails requests, or keeps failing.
//!
//! The replicated state has neither the failed requests nor the past drains, so each member remembers the recoveries
//! that it has seen.

use super::grouping::{Failure, FailureKind, Incident};
use super::harm::describe_rate;
use crate::outcomes::Evidence;
use crate::outcomes::conditions::taken_out_since;
use crate::telemetry::Exposition;
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// How long a region must work before its next failure is unrelated, and its flapping has ended, in ms.
pub(crate) const CALM_MS: u64 = 600_000;

/// How a failure relates to the earlier ones of its pool at its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Course {
    /// A recovery ends the failure at once.
    First,
    /// The failure began soon after a recovery.
    Relapse,
    /// The region has recovered from a relapse. Each further failure or recovery postpones `until_ms`.
    Flapping { until_ms: u64 },
}

/// A pool, and one of its sites.
type Place = (PoolId, RegionId);

impl Failure {
    fn place(&self) -> Option<Place> {
        Some((self.pool.clone(), self.failed_site()?.clone()))
    }

    /// Returns whether the region fails its checks or requests. A degradation does not count.
    fn is_acute(&self) -> bool {
        matches!(self.kind, FailureKind::Down | FailureKind::Drained | FailureKind::Requests)
    }

    pub(super) fn is_flapping(&self) -> bool {
        matches!(self.course, Course::Flapping { .. })
    }

    pub(super) fn is_resting(&self) -> bool {
        self.kind == FailureKind::Resting
    }

    /// Returns the course that follows this failure, given whether the region fails now.
    fn next_course(&self, is_acute: bool, now_ms: u64) -> Course {
        match self.course {
            Course::First => Course::First,
            _ if self.is_acute() != is_acute => Course::Flapping { until_ms: now_ms + CALM_MS },
            Course::Flapping { until_ms } if now_ms < until_ms => self.course,
            _ if is_acute => Course::Relapse,
            _ => Course::First,
        }
    }

    /// Returns whether the pool still has an endpoint in the region that no operator has taken out.
    fn is_in_service(&self, state: &State) -> bool {
        state.config.pools.get(&self.pool).is_some_and(|pool| {
            let mut here = pool.endpoints.iter().filter(|endpoint| endpoint.region == self.region);
            here.any(|endpoint| taken_out_since(state, pool, endpoint).is_none())
        })
    }

    /// Returns a failure at the same place that affects no name.
    fn remainder(&self, kind: FailureKind, error: String) -> Self {
        Self {
            kind,
            error,
            degradation: None,
            continents: BTreeSet::new(),
            is_secondary: false,
            names: [].into(),
            ..self.clone()
        }
    }
}

impl Incident {
    /// Returns whether all regions of the incident work at the moment.
    pub(crate) fn is_resting(&self) -> bool {
        self.failures.iter().all(Failure::is_resting)
    }

    /// Returns whether all regions of the incident keep failing.
    pub(super) fn is_flapping(&self) -> bool {
        self.failures.iter().all(Failure::is_flapping)
    }
}

/// Returns one failure for each place. It is an acute one if the place has any.
fn by_place<'f>(failures: impl IntoIterator<Item = &'f Failure>) -> BTreeMap<Place, &'f Failure> {
    let mut all = BTreeMap::new();
    for failure in failures {
        let Some(place) = failure.place() else { continue };
        if failure.is_acute() || !all.contains_key(&place) {
            all.insert(place, failure);
        }
    }
    all
}

fn failures_of(incidents: &[Incident]) -> impl Iterator<Item = &Failure> {
    incidents.iter().flat_map(|incident| &incident.failures)
}

/// Continues the failures of the `open` incidents in the `current` ones, and adds those that must not end yet.
pub(super) fn carry_over(evidence: Evidence<'_>, open: &[Incident], current: &mut Vec<Failure>) {
    let mut acute_by_place: BTreeMap<Place, bool> = BTreeMap::new();
    for (place, failure) in by_place(current.iter()) {
        acute_by_place.insert(place, failure.is_acute());
    }

    let mut courses = BTreeMap::new();
    for (place, before) in by_place(failures_of(open)) {
        if !before.is_in_service(evidence.state) {
            continue;
        }
        let mut is_acute = acute_by_place.get(&place).copied();
        if is_acute.is_none()
            && let Some(remainder) = failing_requests(evidence, before)
        {
            current.push(remainder);
            is_acute = Some(true);
        }

        let course = before.next_course(is_acute == Some(true), evidence.now_ms);
        if course == Course::First {
            continue;
        }
        if is_acute.is_none() {
            let error = "it works at the moment".to_owned();
            current.push(before.remainder(FailureKind::Resting, error));
        }
        courses.insert(place, (course, before.since_ms));
    }

    for failure in current {
        if let Some(&(course, since_ms)) = failure.place().and_then(|place| courses.get(&place)) {
            failure.course = course;
            failure.since_ms = since_ms;
        }
    }
}

/// Continues an earlier failure of a region if too many of its requests still fail.
fn failing_requests(evidence: Evidence<'_>, before: &Failure) -> Option<Failure> {
    if !matches!(before.kind, FailureKind::Degraded | FailureKind::Requests) {
        return None;
    }
    let ratio = evidence.requests.region(&before.pool, &before.region)?.failing_ratio()?;
    let error = describe_rate(Some(ratio), &before.pool, &before.region);
    Some(before.remainder(FailureKind::Requests, error))
}

/// The time of each recent recovery, in ms since 1970.
#[derive(Clone, Debug, Default)]
pub(super) struct Recoveries(BTreeMap<Place, u64>);

impl Recoveries {
    /// Notes the recoveries since the `previous` incidents, and marks the relapses among the `current` ones.
    pub(super) fn mark_relapses(
        &mut self,
        evidence: Evidence<'_>,
        previous: &[Incident],
        current: &mut [Incident],
    ) {
        let Evidence { state, now_ms, .. } = evidence;
        self.0.retain(|_, recovered_ms| now_ms < *recovered_ms + CALM_MS);
        let present = by_place(failures_of(current));
        for (place, before) in by_place(failures_of(previous)) {
            let still_fails = present.get(&place).is_some_and(|failure| failure.is_acute());
            if before.is_acute() && !still_fails && before.is_in_service(state) {
                self.0.insert(place, now_ms);
            }
        }

        for failure in current.iter_mut().flat_map(|incident| &mut incident.failures) {
            let is_new = failure.course == Course::First
                && failure.is_acute()
                && failure.is_in_service(state);
            if is_new && failure.place().is_some_and(|place| self.0.contains_key(&place)) {
                failure.course = Course::Relapse;
            }
        }
    }
}

pub(crate) fn write_metrics(incidents: &[Incident], out: &mut Exposition<'_>) -> fmt::Result {
    let flapping = failures_of(incidents).filter(|failure| failure.is_flapping());
    let regions: BTreeSet<(&PoolId, &RegionId)> =
        flapping.map(|failure| (&failure.pool, &failure.region)).collect();
    let series = regions.into_iter().map(|(pool, region)| {
        (vec![("pool", pool.to_string()), ("region", region.to_string())], 1.0)
    });
    let help =
        "1 while a region of a pool keeps failing and recovering. Other regions have no series";
    out.gauges("region_flapping", help, series)
}
