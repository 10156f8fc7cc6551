//! Warnings and notes about endpoints that are probed without their monitor's secret headers, which can make their
//! health checks fail, and about monitors that have lost what they send.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::WarningCode;
use gslb_model::document::has_lost_request;
use gslb_model::{EndpointId, Feature, MonitorId};
use gslb_state::command::PutConfig;
use gslb_state::{Grant, State};
use std::collections::BTreeMap;

pub(super) fn withheld_warnings(state: &State) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (monitor, endpoints) in withheld(state, None) {
        let problem = format!(
            "probes of {} do not send the secret headers of monitor {monitor}: somebody who may not change the \
             monitor set the address",
            first_and_more(&endpoints)
        );
        let advice =
            "Whoever may change it can check the address and apply the configuration again";
        let warning = Finding::warning(WarningCode::SecretHeaders, "withheld", problem);
        warnings.push(warning.object(monitor).advice(advice));
    }
    warnings
}

/// Returns a warning for each monitor that sends no probes since a restore without the cluster key.
pub(super) fn lost_request_warnings(state: &State) -> Vec<Finding> {
    if !state.has(Feature::HiddenRequests) {
        return Vec::new();
    }
    let mut warnings = Vec::new();
    for monitor in state.config.monitors.values().filter(|monitor| has_lost_request(monitor)) {
        let id = &monitor.id;
        let problem = format!(
            "monitor {id} has lost what it sends, so its endpoints are not probed and do not fail over"
        );
        let advice = "Apply the traffic file with the real value instead of (hidden)";
        let warning = Finding::warning(WarningCode::ProbesPaused, "lost_request", problem);
        warnings.push(warning.object(id).advice(advice));
    }
    warnings
}

/// Returns notes on the endpoints that lose or gain secret headers if a caller with `grant` applies a configuration.
pub(crate) fn withheld_notes(current: &State, put: &PutConfig, grant: &Grant) -> Vec<String> {
    let next = current.with_config_put_by(put, grant);
    let mut notes = Vec::new();
    for (monitor, endpoints) in withheld(&next, Some(current)) {
        let note = format!(
            "probes of {} will not send the secret headers of monitor {monitor}, which you may not change: the check \
             may fail until somebody who may change it applies the configuration",
            first_and_more(&endpoints)
        );
        notes.push(note);
    }

    for (monitor, mut endpoints) in withheld(current, Some(&next)) {
        endpoints.retain(|id| next.config.endpoint(id).is_some());
        if endpoints.is_empty() {
            continue;
        }
        let names = first_and_more(&endpoints);
        let note = format!(
            "probes of {names} will send the secret headers of monitor {monitor} from now on"
        );
        notes.push(note);
    }
    notes
}

/// Returns, for each monitor, the endpoints that are probed without the monitor's secret headers in `state`. If `other`
/// is given, omits the endpoints that also lack those headers in the state `other`.
fn withheld<'s>(
    state: &'s State,
    other: Option<&State>,
) -> BTreeMap<&'s MonitorId, Vec<&'s EndpointId>> {
    let mut found: BTreeMap<&MonitorId, Vec<&EndpointId>> = BTreeMap::new();
    for endpoint in &*state.secrets_withheld {
        let known = other.map(|other| other.withheld_from(endpoint)).unwrap_or_default();
        for monitor in state.withheld_from(endpoint) {
            if !known.contains(&monitor) {
                found.entry(monitor).or_default().push(endpoint);
            }
        }
    }
    found
}
