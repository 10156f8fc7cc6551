//! The pending key steps of signed zones. Before each step, every node must have served the new keys for as long as
//! caches may hold older answers.

use super::Dnssec;
use super::disable::disabling_warnings;
use super::warnings::stalled_rollover_warnings;
use crate::context::finding::Finding;
use gslb_api::{NodeStatus, SigningReport, WarningCode};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use gslb_state::dnssec::{AllowDs, Stage, StepRollover, StepZoneSigning};
use gslb_state::{Command, State};

/// How long a step may be overdue before it causes a warning, in ms.
const OVERDUE_WARNING_MS: u64 = 300_000;

/// A pending key step of a signed zone. The step waits until older answers have expired from caches.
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
    pub(super) fn wait_ms(&self) -> u64 {
        self.at_ms.saturating_sub(self.since_ms).min(CACHED_MS_MAX)
    }

    /// Returns the reason why `node` blocks this step, or `None` if it does not. `own` is this node's report, which
    /// identifies the expected keys.
    pub(crate) fn blocking_reason(
        &self,
        own: &SigningReport,
        node: &NodeStatus,
    ) -> Option<&'static str> {
        let Some(report) = node.report.as_ref().filter(|_| node.heard) else {
            return Some("is unreachable");
        };
        let wait_ms = self.wait_ms();
        match report.signing.as_ref().filter(|signing| signing.keys == own.keys) {
            None => Some("does not answer with the new keys"),
            Some(signing) if signing.served_for_s(self.zone) * 1_000 < wait_ms => {
                Some("was restarted recently")
            }
            Some(_) => None,
        }
    }
}

pub(crate) fn steps(state: &State) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for (zone, signed) in &*state.dnssec {
        let mut wait =
            |since_ms, at_ms, command| steps.push(Step { zone, since_ms, at_ms, command });
        let zone = zone.clone();
        if !signed.ds_allowed {
            let allow = AllowDs { zone: zone.clone() };
            wait(signed.since_ms, signed.unsigned_cached_until_ms, Command::AllowDs(allow));
        }
        if let Some(rollover) =
            signed.rollover.as_ref().filter(|rollover| rollover.stage != Stage::Previous)
        {
            let next = StepRollover { zone: zone.clone() };
            wait(rollover.since_ms, rollover.until_ms, Command::StepRollover(next));
        }
        if let Some(signing) = signed.zone_signing.as_ref().filter(|signing| signing.is_changing())
        {
            wait(
                signing.since_ms,
                signing.until_ms,
                Command::StepZoneSigning(StepZoneSigning { zone }),
            );
        }
    }
    steps.retain(|step| !state.is_paused_step(&step.command));
    steps
}

/// Returns warnings about key steps that have waited too long for the parent zone or for a node.
pub(super) fn key_warnings(dnssec: &Dnssec, state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    let cluster = &dnssec.context.cluster;
    let now_ms = cluster.time_ms();
    let mut warnings = stalled_rollover_warnings(state, now_ms);
    warnings.extend(disabling_warnings(state, dnssec.wait_clock().0));
    // Skip the warnings about late nodes on an observer, because it has no reports from the members.
    if !cluster.is_observer() {
        warnings.extend(late_warnings(state, dnssec.keys.report().as_ref(), nodes, now_ms));
    }
    warnings
}

fn late_warnings(
    state: &State,
    own: Option<&SigningReport>,
    nodes: &[NodeStatus],
    now_ms: u64,
) -> Vec<Finding> {
    let Some(own) = own else { return Vec::new() };
    // Warn about an overdue step only if this node itself has served the current keys for the whole waiting time.
    // Otherwise the keys have changed again since the wait began.
    let late = steps(state).into_iter().filter(|step| {
        let is_old = own.served_for_s(step.zone) * 1_000 >= step.wait_ms();
        is_old && step.at_ms.saturating_add(OVERDUE_WARNING_MS) <= now_ms
    });
    let warning = |step: Step<'_>| {
        let blocker =
            |node: &NodeStatus| Some((node.node.name.clone(), step.blocking_reason(own, node)?));
        let (name, reason) = nodes.iter().find_map(blocker)?;
        let zone = step.zone;
        let problem =
            format!("{zone} waits with its next key step for node {name}, which {reason}");
        let warning = Finding::warning(WarningCode::ZoneKeys, "step-overdue", problem).object(zone);
        Some(warning.command("To see the step", "gslbctl dnssec status"))
    };

    // A zone can have several pending steps.
    let mut warnings: Vec<Finding> = late.filter_map(warning).collect();
    warnings.dedup_by(|next, first| next.subject == first.subject);
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::dnssec::warnings::tests::signed;
    use crate::members::alarms::tests::node;
    use gslb_api::ServedZone;
    use gslb_state::dnssec::Rollover;
    use std::collections::BTreeMap;
    use std::sync::Arc;

    #[test]
    fn rollover_has_no_pending_step_while_a_node_is_lost() {
        let (zone, mut state) = signed(true);
        let (public, sealed, stage) = (vec![8; 32], Vec::new(), Stage::Next);
        let rollover = Rollover { public, sealed, stage, since_ms: 0, until_ms: 0 };
        Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().rollover = Some(rollover);
        assert_eq!(steps(&state).len(), 1);
        Arc::make_mut(&mut state.takeovers).lost.insert(2);
        assert!(steps(&state).is_empty());
    }

    #[test]
    fn overdue_step_warning_names_blocking_node() {
        let (zone, state) = signed(false);
        let signing = |keys: &str, for_s: u64| SigningReport {
            keys: keys.to_owned(),
            ends_in_s: 9,
            valid_from_s: None,
            valid_until_s: u64::MAX,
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
        let late =
            |nodes: &[NodeStatus], now_ms| texts(&late_warnings(&state, Some(&own), nodes, now_ms));
        assert_eq!(late(&with(Some(own.clone()), true), OVERDUE_WARNING_MS + 61_000), [""; 0]);
        for (signing, heard, reason) in [
            (Some(signing("a", 59)), true, "was restarted recently"),
            (Some(signing("b", 60)), true, "does not answer with the new keys"),
            (None, true, "does not answer with the new keys"),
            (Some(own.clone()), false, "is unreachable"),
        ] {
            let nodes = with(signing, heard);
            let warning = late(&nodes, OVERDUE_WARNING_MS + 61_000).join("");
            assert!(
                warning.contains("for node n3, which ") && warning.contains(reason),
                "{warning}"
            );
            assert!(late(&nodes, OVERDUE_WARNING_MS + 60_999).is_empty());
        }
    }
}
