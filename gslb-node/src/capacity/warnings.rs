//! Warnings about regions that shed load, exceed their capacity or fail requests.

use super::balancers::ProbeResult;
use super::{abandoned, balancer_errors};
use crate::context::finding::{Finding, MayDrain};
use gslb_api::{HealthState, RegionStatus, WarningCode};
use gslb_state::State;

pub(crate) fn findings(
    state: &State,
    regions: &[RegionStatus],
    probes: &[ProbeResult],
    known: &balancer_errors::KnownFromRequests,
    may_drain: MayDrain<'_>,
) -> Vec<Finding> {
    let mut findings = balancer_errors::warnings(state, probes, known, may_drain);
    for region in regions {
        findings.extend(shedding_warning(region));
        findings.extend(overload_warning(region, regions));
    }
    findings.extend(balancer_errors::accepted_notes(state));
    findings.extend(abandoned::notes(state, probes));
    findings
}

fn shedding_warning(region: &RegionStatus) -> Option<Finding> {
    let id = &region.id;
    let kept = f64::from(region.kept_per_mille?) / 10.0;
    let problem = format!(
        "region {id} sheds load and keeps {kept:.1} % of its traffic, because all of it would exceed its capacity or \
         limits; the rest returns automatically"
    );
    Some(Finding::warning(WarningCode::Capacity, "shedding", problem).object(id))
}

fn overload_warning(region: &RegionStatus, regions: &[RegionStatus]) -> Option<Finding> {
    // Skip regions that are out of service: their measured load may predate the drain.
    let used = region.used_percent.filter(|used| *used > 100.0 && !is_out(region))?;
    let id = &region.id;
    let load = format!("region {id} gets {used} % of its capacity");
    let warning =
        |problem: String| Finding::warning(WarningCode::Capacity, "exceeded", problem).object(id);

    let Some(RegionStatus { id: out, state, .. }) = regions.iter().find(|other| is_out(other))
    else {
        let command = format!("gslbctl set-weight {id} 70% --plan");
        return Some(warning(load).change("To see where traffic could go", command));
    };
    let advice = format!("To preview the return of {out}");
    Some(
        warning(format!("{load}; {out} is {state}"))
            .change(advice, format!("gslbctl clear {out} --plan")),
    )
}

fn is_out(region: &RegionStatus) -> bool {
    matches!(region.state, HealthState::Drained | HealthState::ForcedDown)
}
