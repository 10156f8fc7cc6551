//! The metrics about the clients of each name.

use super::names::Outcomes;
use super::requests::Requests;
use crate::context::text::without_dot;
use crate::telemetry::{Exposition, Labels};
use gslb_model::DnsName;
use gslb_state::State;
use std::fmt;

pub(crate) fn write(
    state: &State,
    outcomes: &Outcomes,
    requests: &Requests,
    out: &mut Exposition<'_>,
) -> fmt::Result {
    let mut harmed = Vec::new();
    for (name, outcome) in outcomes.harmed() {
        let mut labels = labels_of(state, name);
        labels.extend(outcome.cause.as_ref().map(|cause| ("cause", cause.to_string())));
        harmed.push((labels, outcome.percent / 100.0));
    }
    let help = "Share of a name's clients that are harmed, by cause. Other names have no series";
    out.gauges("name_harmed_ratio", help, harmed)?;

    let mut lost = Vec::new();
    for (name, family) in outcomes.lost_families() {
        let mut labels = labels_of(state, name);
        labels.push(("family", family.to_string()));
        lost.push((labels, 1.0));
    }
    let help =
        "1 while a name returns no working address of one family. Other names have no series";
    out.gauges("name_family_lost", help, lost)?;

    let mut failed = Vec::new();
    let mut counted = Vec::new();
    for (name, of_name) in &requests.names {
        let Some(ratio) = of_name.rate.failed_ratio() else { continue };
        let labels = labels_of(state, name);
        failed.push((labels.clone(), ratio));
        counted.push((labels, of_name.rate.counted as f64));
    }
    let help =
        "Present share of a name's requests that end with a server error at its load balancers";
    out.gauges("name_failed_requests_ratio", help, failed)?;
    let help = "Number of recent requests on which gslb_name_failed_requests_ratio is based";
    out.gauges("name_counted_requests", help, counted)?;

    write_failing_regions(requests, out)
}

fn write_failing_regions(requests: &Requests, out: &mut Exposition<'_>) -> fmt::Result {
    let mut failing = Vec::new();
    for (pool, regions) in &requests.regions {
        for (region, in_region) in regions {
            if let Some(errors) = &in_region.errors
                && errors.is_harm()
            {
                let labels = vec![("pool", pool.to_string()), ("region", region.to_string())];
                failing.push((labels, errors.failed_ratio));
            }
        }
    }
    let help = "Share of a pool's requests that fail in a region with clients, once over 5 % have failed for 30 s. \
                Other regions have no series";
    out.gauges("pool_failing_requests_ratio", help, failing)
}

fn labels_of(state: &State, name: &DnsName) -> Labels {
    let mut labels = vec![("name", without_dot(name))];
    labels.extend(state.apps.owners.names.get(name).map(|app| ("app", app.to_string())));
    labels
}
