//! Sums up the availability, incidents, failovers and drills of each name and app.

use super::Span;
use super::excerpt::Excerpt;
use super::record::{Fact, Flapping, Record};
use super::spans::Spans;
use super::timeline::Selection;
use crate::context::text::format_span;
use crate::outcomes::conditions::Condition;
use gslb_api::{Availability, AvailabilityReply};
use gslb_model::{AppId, DnsName};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The totals of one name.
#[derive(Default)]
struct Totals {
    /// The last known condition, which stays after a removal.
    condition: Condition,
    exists: bool,
    /// The time up to which the totals are counted.
    counted_ms: u64,
    healthy_ms: u64,
    unhealthy_ms: u64,
    /// The unhealthy time, and the healthy time in which requests failed or a pool had no leader.
    harmed_ms: u64,
    failovers: u64,
    failover_times: Vec<u64>,
    /// The periods of incidents. Their IDs would not do, because a restarted node may derive another one.
    incidents: Vec<Span>,
    /// The number of further incidents that summaries replace.
    summarised: u64,
    /// The times and descriptions of the drills.
    drills: Vec<(u64, String)>,
}

impl Totals {
    fn known_ms(&self) -> u64 {
        self.healthy_ms + self.unhealthy_ms
    }

    /// Returns the percentage of the known time that remains without `lost_ms`, or `None` if no time is known.
    fn percent_without(&self, lost_ms: u64) -> Option<f64> {
        let known_ms = self.known_ms();
        // Rounding down keeps a short outage from looking like 100 %.
        let thousandths = (known_ms.saturating_sub(lost_ms) * 100_000).checked_div(known_ms)?;
        Some(thousandths as f64 / 1_000.0)
    }

    /// Counts the recorded time up to `at_ms` under the current condition.
    fn advance(&mut self, at_ms: u64, recorded: &Spans) {
        let elapsed = recorded.duration_in(Span(self.counted_ms, at_ms));
        self.counted_ms = self.counted_ms.max(at_ms);
        match self.condition.state.is_healthy() {
            _ if !self.exists => {}
            true => self.healthy_ms += elapsed,
            false => self.unhealthy_ms += elapsed,
        }
        if self.exists && self.condition.effect().is_harm() {
            self.harmed_ms += elapsed;
        }
    }

    /// Counts the time of a summary that ends at `at_ms`. A part of that time counts in proportion.
    fn advance_flapping(&mut self, flapping: Flapping, at_ms: u64, recorded: &Spans) {
        self.advance(flapping.since_ms, recorded);
        let elapsed = recorded.duration_in(Span(self.counted_ms, at_ms));
        let whole_ms = at_ms.saturating_sub(flapping.since_ms).max(1);
        let failed = elapsed * flapping.failed_ms / whole_ms;
        let harmed = elapsed * (flapping.failed_ms + flapping.other_harm_ms) / whole_ms;
        self.harmed_ms += harmed.min(elapsed);
        self.unhealthy_ms += failed.min(elapsed);
        self.healthy_ms += elapsed.saturating_sub(failed);
        self.counted_ms = self.counted_ms.max(at_ms);
    }

    fn set(&mut self, condition: Option<Condition>, at_ms: u64, recorded: &Spans) {
        self.advance(at_ms, recorded);
        self.exists = condition.is_some();
        self.condition = condition.unwrap_or_else(|| self.condition.clone());
    }
}

pub(super) fn report(history: &Excerpt, selection: &Selection) -> io::Result<AvailabilityReply> {
    let Excerpt { period, ref recorded, .. } = *history;
    let mut names: BTreeMap<DnsName, Totals> = BTreeMap::new();
    history.replay(|record| add(&mut names, record, period, recorded))?;
    names.values_mut().for_each(|totals| totals.advance(period.1, recorded));
    let has_existed = |totals: &Totals| totals.exists || totals.known_ms() > 0;
    names.retain(|name, totals| has_existed(totals) && selection.includes(name, &totals.condition));
    let mut apps: BTreeMap<&AppId, Vec<&Totals>> = BTreeMap::new();
    for totals in names.values() {
        totals.condition.app.iter().for_each(|app| apps.entry(app).or_default().push(totals));
    }
    let mut apps = Vec::from_iter(apps.values().map(|totals| availability(None, totals)));
    let mut names =
        Vec::from_iter(names.iter().map(|(name, totals)| availability(Some(name), &[totals])));
    for lines in [&mut apps, &mut names] {
        lines.sort_by_key(|line| std::cmp::Reverse((line.harmed_ms, line.incidents)));
    }
    let unknown_ms = period.1 - period.0 - recorded.duration_in(period);
    let missing = describe_own_gaps(history);
    Ok(AvailabilityReply { from_ms: period.0, to_ms: period.1, unknown_ms, missing, apps, names })
}

/// Describes the part of the unknown time for which another member may have records, if there is any.
fn describe_own_gaps(history: &Excerpt) -> Option<String> {
    let own_ms: u64 = history.own_gaps().iter().map(|gap| gap.1 - gap.0).sum();
    if own_ms == 0 {
        return None;
    }
    let duration = format_span(own_ms / 1_000);
    Some(format!(
        "The report comes from node {}. Another member may have data for {duration} of the unknown time.",
        history.node
    ))
}

fn add(names: &mut BTreeMap<DnsName, Totals>, record: Record, period: Span, recorded: &Spans) {
    let Record { at_ms, fact, alone, flapping } = record;
    let is_counted = period.contains(at_ms);
    match fact {
        // The time without a quorum is unknown, unless another member has recorded it.
        _ if alone => {}
        Fact::Baseline(mut all) => {
            names
                .iter_mut()
                .for_each(|(name, totals)| totals.set(all.remove(name), at_ms, recorded));
            for (name, condition) in all {
                names.entry(name).or_default().set(Some(condition), at_ms, recorded);
            }
        }
        Fact::Name { name, condition, failover, .. } => {
            let totals = names.entry(name).or_default();
            flapping.into_iter().for_each(|it| totals.advance_flapping(it, at_ms, recorded));
            totals.set(condition, at_ms, recorded);
            if is_counted {
                let count = flapping.map_or(u64::from(failover.is_some()), |it| it.failures);
                totals.failovers += count;
                totals.failover_times.extend((0..count).map_while(|_| failover?.took_ms));
            }
        }
        Fact::Incident { started_ms, scope, .. } if is_counted => {
            for (_, totals) in
                names.iter_mut().filter(|(name, it)| scope.includes(name, &it.condition))
            {
                totals.incidents.push(Span(started_ms.min(at_ms), at_ms + 1));
                totals.summarised += flapping.map_or(0, |it| it.failures.saturating_sub(1));
            }
        }
        Fact::Drill { text, scope, .. } if is_counted => {
            let drilled = names.iter_mut().filter(|(name, it)| scope.includes(name, &it.condition));
            drilled.for_each(|(_, totals)| totals.drills.push((at_ms, text.clone())));
        }
        _ => {}
    }
}

/// Combines the totals of a name, or of all names of an app.
fn availability(name: Option<&DnsName>, all: &[&Totals]) -> Availability {
    let Some(worst) = all.iter().max_by_key(|totals| (totals.unhealthy_ms, totals.healthy_ms))
    else {
        return Availability::default();
    };
    let mut times = Vec::from_iter(all.iter().flat_map(|totals| &totals.failover_times).copied());
    times.sort_unstable();
    let mut incidents = Spans::default();
    all.iter().flat_map(|totals| &totals.incidents).for_each(|span| incidents.add(*span));
    let drills = BTreeSet::from_iter(all.iter().flat_map(|totals| &totals.drills));
    let most_harmed = all.iter().max_by_key(|totals| (totals.harmed_ms, totals.known_ms()));
    let most_harmed = most_harmed.unwrap_or(worst);
    let middle = times.get(times.len().saturating_sub(1) / 2).zip(times.get(times.len() / 2));
    Availability {
        app: worst.condition.app.clone(),
        name: name.cloned(),
        healthy_ms: worst.healthy_ms,
        unhealthy_ms: worst.unhealthy_ms,
        healthy_percent: worst.percent_without(worst.unhealthy_ms),
        harmed_ms: most_harmed.harmed_ms,
        served_percent: most_harmed.percent_without(most_harmed.harmed_ms),
        incidents: incidents.count()
            + all.iter().map(|totals| totals.summarised).max().unwrap_or(0),
        failovers: all.iter().map(|totals| totals.failovers).max().unwrap_or(0),
        failover_median_ms: middle.map(|(lower, upper)| lower.midpoint(*upper)),
        failover_max_ms: times.last().copied(),
        failover_total_ms: all.iter().map(|it| it.failover_times.iter().sum()).max().unwrap_or(0),
        drills: drills.len() as u64,
    }
}
