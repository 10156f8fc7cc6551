//! Warnings and notes about endpoints that are probed without their monitor's secret headers, which can make their
//! health checks fail.

use crate::context::text::first_and_more;
use gslb_model::{EndpointId, MonitorId};
use gslb_state::command::PutConfig;
use gslb_state::{Grant, State};
use std::collections::BTreeMap;

pub(crate) fn withheld_warnings(state: &State) -> Vec<String> {
    let warning = |(monitor, endpoints): (&MonitorId, Vec<&EndpointId>)| {
        format!(
            "probes of {} do not send the secret headers of monitor {monitor}: somebody who may not change the \
             monitor set the address. Whoever may change it can check the address and apply the configuration again",
            first_and_more(&endpoints)
        )
    };
    withheld(state, None).into_iter().map(warning).collect()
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
    let sent = withheld(current, Some(&next)).into_iter().filter_map(|(monitor, mut endpoints)| {
        endpoints.retain(|id| next.config.endpoint(id).is_some());
        let names = (!endpoints.is_empty()).then(|| first_and_more(&endpoints))?;
        Some(format!(
            "probes of {names} will send the secret headers of monitor {monitor} from now on"
        ))
    });
    notes.extend(sent);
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
        let monitors = state.withheld_from(endpoint).into_iter();
        monitors
            .filter(|monitor| !known.contains(monitor))
            .for_each(|monitor| found.entry(monitor).or_default().push(endpoint));
    }
    found
}
