//! Gives each pool one monitor that `apply` accepts.

use super::text::{list, quoted};
use crate::Draft;
use crate::draft::{AllDown, Endpoint, Monitor};
use gslb_model::endpoint::{ProbeAddress, ProbeHost};
use gslb_model::{Target, document};
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

/// The result of validating a monitor: the monitor without the settings that `apply` rejects, and the reasons why those
/// settings were dropped.
type Checked = (Option<Monitor>, Vec<String>);

/// Gives all endpoints of each pool the same monitor.
pub(super) fn unify(draft: &mut Draft) {
    let mut checked: HashMap<Monitor, Checked> = HashMap::new();
    let mut names = std::mem::take(&mut draft.names);
    for steered in names.values_mut() {
        let fallback = match &mut steered.all_down {
            AllDown::Fallback(endpoints) => endpoints.as_mut_slice(),
            _ => &mut [],
        };
        for pool in [steered.endpoints.as_mut_slice(), fallback] {
            let Some((monitor, guess)) = common(pool) else { continue };
            let (monitor, reasons) = checked.entry(monitor).or_insert_with_key(accepted);
            pool.iter_mut().for_each(|endpoint| endpoint.monitor.clone_from(monitor));
            guess.into_iter().for_each(|reason| draft.guess(&steered.origin, reason));
            reasons.iter().for_each(|reason| draft.left_out(&steered.origin, reason));
        }
    }
    draft.names = names;
}

/// Returns the most common monitor of the endpoints, and a note if using that monitor changes the health check of any
/// endpoint. If an endpoint's check differs only in the port, the endpoint gets a probe address with that port.
fn common(endpoints: &mut [Endpoint]) -> Option<(Monitor, Option<&'static str>)> {
    let mut counts: BTreeMap<&Monitor, usize> = BTreeMap::new();
    let monitors = || endpoints.iter().filter_map(|endpoint| endpoint.monitor.as_ref());
    monitors().for_each(|monitor| *counts.entry(monitor).or_default() += 1);
    let chosen = monitors().rev().max_by_key(|monitor| counts.get(monitor))?.clone();
    let mut guess = None;
    for endpoint in endpoints {
        let Some(own) = &endpoint.monitor else {
            guess = guess.or(Some(
                "some endpoints had no health check: they now get the check of the other endpoints",
            ));
            continue;
        };
        let split_port = |monitor: &Monitor| {
            let mut rest = Monitor { name: None, ..monitor.clone() };
            (rest.fields.remove("port"), rest)
        };
        let ((port, rest), (chosen_port, chosen_rest)) = (split_port(own), split_port(&chosen));
        if rest != chosen_rest {
            guess = Some("its endpoints had different health checks: all get the most common one");
        } else if port != chosen_port
            && endpoint.probe.as_ref().is_none_or(|probe| probe.port.is_none())
        {
            let default_port = if own.kind == "http" { 80 } else { 443 };
            let address = match (endpoint.probe.take(), endpoint.target.clone()) {
                (Some(probe), _) => probe.address,
                (None, Target::Address(address)) => ProbeHost::Address(address),
                (None, Target::Alias(name)) => ProbeHost::Name(name),
            };
            let port = port.and_then(|port| port.parse().ok()).unwrap_or(default_port);
            endpoint.probe = Some(ProbeAddress { address, port: Some(port) });
        }
    }
    Some((chosen, guess))
}

fn accepted(monitor: &Monitor) -> Checked {
    let mut monitor = monitor.clone();
    let mut notes = Vec::new();
    if monitor.is_calculated() {
        let (parts, reasons): (Vec<_>, Vec<_>) = monitor.children.iter().map(accepted).unzip();
        monitor.children = parts.into_iter().flatten().collect();
        notes = reasons.concat();
    }
    loop {
        let parts: Vec<String> = (0..monitor.children.len()).map(|n| format!("part-{n}")).collect();
        let mut text = format!("[[monitors]]\nid = \"whole\"\n{}", body(&monitor, &parts));
        for id in &parts {
            let _ = writeln!(text, "[[monitors]]\nid = \"{id}\"\nkind = \"icmp\"");
        }
        let read = document::read(&text, None, &|_| Err("files are not imported".to_owned()));
        let Some(error) = read.err().and_then(|errors| errors.0.into_iter().next()) else {
            return (Some(monitor), notes);
        };
        let field = error.path.split(['.', '[']).nth(2).unwrap_or_default();
        match monitor.fields.remove(field) {
            Some(value) => {
                notes.push(format!("{field} = {value} of its health check: {}", error.message))
            }
            None => {
                notes
                    .push(format!("its health check, so endpoints count as up: {}", error.message));
                return (None, notes);
            }
        }
    }
}

/// Formats the fields of a monitor as TOML, without `id`. `parts` are the identifiers of the monitors that a calculated
/// monitor combines.
pub(super) fn body(monitor: &Monitor, parts: &[String]) -> String {
    let mut text = format!("kind = {}\n", quoted(monitor.kind));
    if !parts.is_empty() {
        let _ = writeln!(text, "of = {}", list(parts));
    }
    for (field, value) in &monitor.fields {
        let _ = writeln!(text, "{field} = {value}");
    }
    text
}
