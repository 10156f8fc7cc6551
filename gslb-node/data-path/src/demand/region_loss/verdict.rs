//! Compares the load in each case with the capacities, and describes the result.

use super::LossInputs;
use super::cases::{Case, Cases, LoadsByHome, add_scaled};
use super::growth::{self, Step};
use crate::demand::Cells;
use gslb_api::{LoadAfterLoss, LossSummary, LossUnknown, LossVerdict, RegionLoss, RegionLossReply};
use gslb_model::RegionId;
use gslb_state::State;
use std::cmp::{Ordering, Reverse};

/// Smallest number of answers per second that is not a rounding error.
const LOAD_MIN: f64 = 1e-6;

/// Answers per second, by step of the forecast and index of the region.
type Curves = Vec<Vec<f64>>;

pub(super) struct Judge<'a> {
    inputs: &'a LossInputs,
    cases: &'a Cases<'a>,
    steps: Vec<Step>,
    capacities: Vec<Option<f64>>,
    /// The steered queries per second, or `None` if there were too few for an estimate.
    queries: Option<f64>,
    without_loss: Curves,
}

impl<'a> Judge<'a> {
    pub(super) fn new(
        state: &State,
        inputs: &'a LossInputs,
        cells: &Cells,
        cases: &'a Cases<'a>,
    ) -> Self {
        let steps = growth::steps(inputs, cases);
        let empty = vec![vec![0.0; cases.regions.len()]; steps.len()];
        Self {
            inputs,
            cases,
            capacities: state.config.regions.values().map(|region| region.answers_max()).collect(),
            queries: cells.is_representative().then(|| cells.queries()),
            without_loss: with_loads(empty, &cases.loads, &steps),
            steps,
        }
    }

    fn has_history(&self) -> bool {
        self.steps.len() > 1
    }

    pub(super) fn reply(&self) -> RegionLossReply {
        let cause = "no region is in service for a steered name";
        let mut reply = RegionLossReply::unknown(LossUnknown::NoRegions, cause, self.inputs.now_ms);
        for (index, region) in self.cases.regions.iter().enumerate() {
            match self.cases.by_region.get(&index) {
                Some(case) if case.is_in_service => reply.regions.push(self.judge(region, case)),
                Some(_) => reply.out_of_service.push(region.to_string()),
                None => {}
            }
        }
        reply.regions.sort_by(weakest_first);
        reply.single_region_pools.clone_from(&self.cases.single_region_pools);
        reply.summary.single_region_pools = reply.single_region_pools.len();
        if let Some(weakest) = reply.regions.first() {
            reply.summary = summarize(weakest, &reply);
            if weakest.verdict == LossVerdict::Until && undeclared_capacity(weakest).is_none() {
                let other = reply.regions.iter().find_map(undeclared_capacity);
                reply.summary.cause.extend(other.map(|cause| format!("; {cause}")));
            }
        }
        reply
    }

    /// Judges one case. Missing data cannot excuse a known problem, but it prevents a `yes`.
    fn judge(&self, lost: &RegionId, case: &Case) -> RegionLoss {
        let mut loss = RegionLoss {
            region: lost.to_string(),
            verdict: LossVerdict::No,
            loads: self.loads(lost, case),
            unserved: case.unserved.clone(),
            unserved_names: case.unserved_names,
            ..RegionLoss::default()
        };
        loss.cause = describe_unserved(&loss).unwrap_or_else(|| self.describe_load(&loss));
        let overload_ms = first_overload_ms(&loss);
        if loss.unserved_names > 0 || overload_ms == Some(self.inputs.now_ms) {
            return loss;
        }
        if let Some((reason, cause)) = self.missing_data(&loss) {
            let (verdict, unknown) = (LossVerdict::Unknown, Some(reason));
            return RegionLoss { verdict, unknown, cause, ..loss };
        }
        let caveat = undeclared_capacity(&loss);
        loss.cause.extend(caveat.map(|cause| format!("; {cause}")));
        let verdict = if overload_ms.is_some() { LossVerdict::Until } else { LossVerdict::Yes };
        RegionLoss { verdict, until_ms: overload_ms, ..loss }
    }

    fn loads(&self, lost: &RegionId, case: &Case) -> Vec<LoadAfterLoss> {
        let curves = with_loads(self.without_loss.clone(), &case.moved, &self.steps);
        let remaining = self.cases.regions.iter().enumerate().filter(|(_, id)| **id != lost);
        let mut loads: Vec<_> =
            remaining.filter_map(|(index, id)| self.load(id, index, &curves)).collect();
        let overload = |load: &LoadAfterLoss| load.overload_ms.unwrap_or(u64::MAX);
        loads.sort_by(|a, b| overload(a).cmp(&overload(b)).then(used(b).total_cmp(&used(a))));
        loads
    }

    /// Returns the load of a remaining region, or `None` if it gets no queries or the demand is unknown.
    fn load(&self, region: &RegionId, index: usize, curves: &Curves) -> Option<LoadAfterLoss> {
        let (queries, answers_max) = (self.queries?, *self.capacities.get(index)?);
        let after = *curves.first()?.get(index).filter(|load| **load > LOAD_MIN)?;
        let steps = self.steps.iter().zip(curves);
        let mut curve = steps.filter_map(|(step, loads)| Some((step.at_ms, *loads.get(index)?)));
        let peak = curve.clone().min_by(|a, b| b.1.total_cmp(&a.1));
        let (peak_ms, peak) = peak.filter(|_| self.has_history()).unzip();
        let overload = answers_max.and_then(|max| curve.find(|(_, load)| *load > max + LOAD_MIN));
        Some(LoadAfterLoss {
            region: region.to_string(),
            now: *self.without_loss.first()?.get(index)?,
            after,
            share_percent: 100.0 * after / queries,
            answers_max,
            peak,
            peak_ms,
            overload_ms: overload.map(|(at_ms, _)| at_ms),
        })
    }

    /// Returns the kind of data that is missing for a verdict, with a description.
    fn missing_data(&self, loss: &RegionLoss) -> Option<(LossUnknown, String)> {
        let missing = |reason, cause: &str| Some((reason, cause.to_owned()));
        if self.capacities.iter().all(Option::is_none) {
            return missing(LossUnknown::NoCapacity, "no region declares a capacity");
        }
        if self.inputs.missing_nodes > 0 {
            let count = self.inputs.missing_nodes;
            let cause = format!("{count} of the nodes did not report their queries");
            return missing(LossUnknown::MissingNodes, &cause);
        }
        if self.queries.is_none() {
            return missing(LossUnknown::FewQueries, "too few recent queries to measure the load");
        }
        if let Some(cause) = undeclared_capacity(loss).filter(|_| first_overload_ms(loss).is_none())
        {
            return missing(LossUnknown::NoCapacity, &cause);
        }
        let cause = "the current load would fit, but the load history does not cover a whole day";
        missing(LossUnknown::NoHistory, cause).filter(|_| !self.has_history())
    }

    fn describe_load(&self, loss: &RegionLoss) -> String {
        let lost = &loss.region;
        let Some(load) = critical_load(loss) else {
            return format!("without {lost}, no other region would get more traffic");
        };
        let (verb, ratio) = match load.answers_max {
            Some(max) if load.overload_ms == Some(self.inputs.now_ms) => ("get", load.after / max),
            _ => ("peak at", used(load)),
        };
        let condition = if gains(load) { "without" } else { "with or without" };
        let (region, percent) = (&load.region, 100.0 * ratio);
        format!("{condition} {lost}, {region} would {verb} {percent:.0} % of its capacity")
    }
}

fn with_loads(mut curves: Curves, loads: &LoadsByHome, steps: &[Step]) -> Curves {
    for (sums, step) in curves.iter_mut().zip(steps) {
        for (home, loads) in loads {
            add_scaled(sums, loads, step.factors.get(home).copied().unwrap_or(1.0));
        }
    }
    curves
}

fn describe_unserved(loss: &RegionLoss) -> Option<String> {
    let first = loss.unserved.first()?;
    let more = match loss.unserved_names - 1 {
        0 => String::new(),
        1 => " (and 1 more name)".to_owned(),
        more => format!(" (and {more} more names)"),
    };
    Some(format!("without {}, {first} would have no healthy endpoint{more}", loss.region))
}

/// Describes a region that would gain traffic and declares no capacity, if there is one.
fn undeclared_capacity(loss: &RegionLoss) -> Option<String> {
    let load = loss.loads.iter().find(|it| gains(it) && it.answers_max.is_none())?;
    Some(format!(
        "{} would take traffic from {}, but declares no capacity",
        load.region, loss.region
    ))
}

fn gains(load: &LoadAfterLoss) -> bool {
    load.after > load.now + LOAD_MIN
}

/// Returns the highest predicted load as a fraction of the capacity, or 0 without a declared capacity.
fn used(load: &LoadAfterLoss) -> f64 {
    load.answers_max.map_or(0.0, |max| load.peak.unwrap_or(load.after) / max)
}

/// Returns the region that is overloaded first, or else the fullest region that gains traffic.
fn critical_load(loss: &RegionLoss) -> Option<&LoadAfterLoss> {
    loss.loads.iter().find(|load| load.overload_ms.is_some() || gains(load))
}

pub(super) fn critical_use(loss: &RegionLoss) -> f64 {
    critical_load(loss).map_or(0.0, used)
}

pub(super) fn first_overload_ms(loss: &RegionLoss) -> Option<u64> {
    loss.loads.first()?.overload_ms
}

/// Orders the cases. A known overload precedes missing data, which would hide it.
fn weakest_first(a: &RegionLoss, b: &RegionLoss) -> Ordering {
    let key = |loss: &RegionLoss| {
        let rank = match loss.verdict {
            LossVerdict::No => 0,
            LossVerdict::Until => 1,
            LossVerdict::Unknown if loss.unknown != Some(LossUnknown::NoHistory) => 2,
            LossVerdict::Unknown | LossVerdict::Other(_) => 3,
            LossVerdict::Yes => 4,
        };
        (rank, Reverse(loss.unserved_names), loss.until_ms)
    };
    key(a).cmp(&key(b)).then_with(|| critical_use(b).total_cmp(&critical_use(a)))
}

/// Returns the summary of one case of a forecast.
pub(super) fn summarize(loss: &RegionLoss, forecast: &RegionLossReply) -> LossSummary {
    LossSummary {
        verdict: loss.verdict.clone(),
        until_ms: loss.until_ms,
        region: Some(loss.region.clone()),
        cause: loss.cause.clone(),
        unknown: loss.unknown.clone(),
        ..forecast.summary
    }
}
