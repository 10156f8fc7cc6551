//! The pending key steps of signed zones. Before each step, every node must have served the new keys for as long as
//! caches may hold older answers.

use super::Dnssec;
use super::disable::disabling_warnings;
use super::warnings::replaced_warnings;
use gslb_api::{NodeStatus, SigningReport};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use gslb_state::dnssec::{AllowDs, Stage, StepRollover, StepZoneSigning};
use gslb_state::{Command, State as Agreed};

/// How long a step may be overdue before it causes a warning, in ms.
const LATE_MS: u64 = 300_000;

/// A step of a signed zone that waits for caches.
pub(crate) struct Step<'s> {
    pub(crate) zone: &'s DnsName,
    /// Time of the key change that started the wait, in ms of cluster time.
    pub(crate) since_ms: u64,
    /// Earliest time at which the step is due, in ms of cluster time.
    pub(crate) at_ms: u64,
    pub(crate) command: Command,
}

impl Step<'_> {
    /// Returns how long every node must have served the new keys, in ms.
    fn lasts_ms(&self) -> u64 {
        self.at_ms.saturating_sub(self.since_ms).min(CACHED_MS_MAX)
    }

    /// Returns the reason why `node` blocks this step, or `None` if it does not. `own` is this node's report, which
    /// identifies the expected keys.
    pub(crate) fn held_up(&self, own: &SigningReport, node: &NodeStatus) -> Option<&'static str> {
        let Some(report) = node.report.as_ref().filter(|_| node.heard) else {
            return Some("is unreachable");
        };
        let lasts_ms = self.lasts_ms();
        match report.signing.as_ref().filter(|of| of.keys == own.keys) {
            None => Some("does not answer with the new keys"),
            Some(of) if of.served_for_s(self.zone) * 1_000 < lasts_ms => {
                Some("was restarted recently, or runs an older version")
            }
            Some(_) => None,
        }
    }
}

pub(crate) fn steps(state: &Agreed) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for (zone, signed) in &*state.dnssec {
        let mut wait =
            |since_ms, at_ms, command| steps.push(Step { zone, since_ms, at_ms, command });
        let zone = zone.clone();
        if !signed.ds_allowed {
            let allow = AllowDs { zone: zone.clone() };
            wait(signed.since_ms, signed.forgotten_ms, Command::AllowDs(allow));
        }
        if let Some(of) = signed.rollover.as_ref().filter(|of| of.stage != Stage::Previous) {
            let next = StepRollover { zone: zone.clone() };
            wait(of.since_ms, of.until_ms, Command::StepRollover(next));
        }
        if let Some(of) = signed.zone_signing.as_ref().filter(|of| of.is_changing()) {
            wait(of.since_ms, of.until_ms, Command::StepZoneSigning(StepZoneSigning { zone }));
        }
    }
    steps
}

/// Returns warnings about key steps that have waited too long for the parent zone or for a node.
pub(crate) fn key_warnings(dnssec: &Dnssec, state: &Agreed, nodes: &[NodeStatus]) -> Vec<String> {
    let cluster = &dnssec.context.cluster;
    let now_ms = cluster.voters_ms();
    let mut warnings = replaced_warnings(state, now_ms);
    warnings.extend(disabling_warnings(state, now_ms));
    // An observer has no reports from the members.
    if !cluster.is_observer() {
        warnings.extend(late_warnings(state, dnssec.keys.report().as_ref(), nodes, now_ms));
    }
    warnings
}

fn late_warnings(
    state: &Agreed,
    own: Option<&SigningReport>,
    nodes: &[NodeStatus],
    now_ms: u64,
) -> Vec<String> {
    let Some(own) = own else { return Vec::new() };
    // Skip a step if even this node has not served the keys for long enough, because the keys have changed again since.
    let late = steps(state).into_iter().filter(|step| {
        let is_old = own.served_for_s(step.zone) * 1_000 >= step.lasts_ms();
        is_old && step.at_ms.saturating_add(LATE_MS) <= now_ms
    });
    let warning = |step: Step<'_>| {
        let held_up = |node: &NodeStatus| Some((node.node.name.clone(), step.held_up(own, node)?));
        let (name, why) = nodes.iter().find_map(held_up)?;
        Some(format!(
            "{} waits with its next key step (gslbctl dnssec status) for node {name}, which {why}",
            step.zone
        ))
    };
    late.filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::warnings::tests::signed;
    use crate::members::alarms::tests::node;
    use gslb_api::ServedZone;
    use std::collections::BTreeMap;

    #[test]
    fn a_step_waits_for_every_node_and_says_for_which() {
        let (zone, state) = signed(false);
        let signing = |keys: &str, for_s: u64| SigningReport {
            keys: keys.to_owned(),
            ends_in_s: 9,
            for_s: 900,
            changed: vec![ServedZone { zone: zone.to_string(), for_s }],
        };
        let own = signing("a", 60);
        let with = |signing: Option<SigningReport>, heard| {
            let mut nodes = [1, 2, 3].map(|id| node(id, BTreeMap::new()));
            for node in &mut nodes {
                node.report.as_mut().unwrap().signing = Some(own.clone());
            }
            nodes[2].report.as_mut().unwrap().signing = signing;
            nodes[2].heard = heard;
            nodes
        };
        let late = |nodes: &[NodeStatus], now_ms| late_warnings(&state, Some(&own), nodes, now_ms);
        assert_eq!(late(&with(Some(own.clone()), true), LATE_MS + 61_000), [""; 0]);
        for (signing, heard, why) in [
            (Some(signing("a", 59)), true, "was restarted recently"),
            (Some(signing("b", 60)), true, "does not answer with the new keys"),
            (None, true, "does not answer with the new keys"),
            (Some(own.clone()), false, "is unreachable"),
        ] {
            let nodes = with(signing, heard);
            let told = late(&nodes, LATE_MS + 61_000).join("");
            assert!(told.contains("for node n3, which ") && told.contains(why), "{told}");
            assert!(late(&nodes, LATE_MS + 60_999).is_empty());
        }
    }
}
