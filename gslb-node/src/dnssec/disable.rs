//! Disables DNSSEC for a zone. The zone stays signed until its DS record and keys have expired from caches. This module
//! has the leader's steps and the messages that operators see in the meantime.

use super::clock_jumps::WaitClock;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use gslb_api::{ParentLine, WarningCode, ds_seen_absent, ds_ttl_ms};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use gslb_state::dnssec::{DisableStep, DisableZone, SignZone, SignedZone, UnsignZone};
use gslb_state::{Command, State};
use std::collections::BTreeMap;

/// Returns the commands for the due steps of disabling DNSSEC, given the DS records observed at the parent zones.
pub(crate) fn disable_steps(
    state: &State,
    parents: &BTreeMap<DnsName, ParentLine>,
    now_ms: u64,
    steady_ms: u64,
) -> Vec<Command> {
    let step = |(zone, signed): (&DnsName, &SignedZone)| {
        let disabling = signed.disabling?;
        let at_parent = parents.get(zone).filter(|line| line.failed.is_none() && line.seen_ms > 0);
        let has_ds = at_parent.map(|line| !line.keys.is_empty());
        let wait_ms = |until: u64| until.saturating_sub(disabling.since_ms).min(CACHED_MS_MAX);
        let (step, reason) = match (disabling.until_ms, has_ds) {
            (None, _) if ds_seen_absent(disabling, at_parent) => {
                let ttl_ms = ds_ttl_ms(state, zone, at_parent);
                (DisableStep::DsRemoved { ttl_ms }, "the parent has no DS record any more")
            }
            (Some(_), Some(true)) => (DisableStep::DsBack, "the parent has a DS record again"),
            (Some(until), _) if until <= now_ms && wait_ms(until) <= steady_ms => {
                (DisableStep::End, "caches have forgotten the DS record and the keys")
            }
            _ => return None,
        };
        let (zone, reason) = (zone.clone(), reason.to_owned());
        Some(Command::DisableZone(DisableZone { zone, step, reason }))
    };
    state.dnssec.iter().filter_map(step).collect()
}

pub(crate) fn disable_notes(state: &State, command: &Command) -> Vec<Finding> {
    let note = match command {
        Command::DisableZone(DisableZone { zone, step: DisableStep::Begin, .. }) => {
            let problem =
                format!("{zone} stays signed until caches have forgotten its DS record and keys");
            let advice = "It now publishes a CDS record that requests deletion of the DS record; if the parent does \
                          not follow CDS records, have it removed. gslbctl dnssec status shows until when";
            Finding::reply(problem).advice(advice)
        }
        Command::UnsignZone(UnsignZone { zone, .. }) if state.dnssec.contains_key(zone) => {
            let problem = format!(
                "{zone} is not signed any more: if its parent had a DS record lately, validating resolvers reject \
                 every answer until they have forgotten that record and the keys"
            );
            Finding::reply(problem)
        }
        Command::DisableZone(DisableZone { zone, step: DisableStep::Cancel, .. }) => {
            let problem = format!(
                "warning: {zone} keeps its key, because its parent may still have a DS record for it"
            );
            let advice =
                format!("To replace the key, run gslbctl dnssec roll {zone} --reason \"...\"");
            Finding::reply(problem).advice(advice)
        }
        Command::SignZone(SignZone { zone, .. }) if state.dnssec.contains_key(zone) => {
            let problem =
                format!("{zone} gets a new key, because its parent has no DS record any more");
            let advice = "Resolvers that still cache an old DS record reject the zone until that record expires";
            Finding::reply(problem).advice(advice)
        }
        _ => return Vec::new(),
    };
    vec![note]
}

pub(super) fn disabling_warnings(state: &State, clock: WaitClock) -> Vec<Finding> {
    let warning = |(zone, signed): (&DnsName, &SignedZone)| {
        let disabling = signed.disabling?;
        let Some(until_ms) = disabling.until_ms else {
            return Some(awaited_removal_warning(zone));
        };

        let end_ms = clock.end_ms(disabling.since_ms, until_ms);
        let left = format_span(end_ms.saturating_sub(clock.now_ms).div_ceil(1_000));
        let problem = format!(
            "{zone} is being disabled (DNSSEC): it stays signed for another {left}, until caches have forgotten its \
             DS record and keys"
        );
        Some(Finding::warning(WarningCode::ZoneKeys, "awaits-caches", problem).object(zone))
    };
    state.dnssec.iter().filter_map(warning).collect()
}

fn awaited_removal_warning(zone: &DnsName) -> Finding {
    let problem = format!(
        "{zone} is being disabled (DNSSEC) and waits for its parent to remove the DS record"
    );
    let command = format!("gslbctl dnssec disable {zone} --reason \"...\"");
    Finding::warning(WarningCode::ZoneKeys, "awaits-ds-removal", problem)
        .object(zone)
        .change("Unless the nodes watch the parent, confirm the removal", command)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::warnings::tests::signed;
    use gslb_state::dnssec::Disabling;
    use std::sync::Arc;

    #[test]
    fn disable_steps_wait_for_parent_and_caches() {
        let (zone, mut state) = signed(true);
        let line = |keys: &[u16], ttl_s, failed: Option<&str>| {
            let (keys, failed) = (keys.to_vec(), failed.map(str::to_owned));
            BTreeMap::from([(
                zone.clone(),
                ParentLine { keys, ttl_s, seen_ms: 9, failed, ..ParentLine::default() },
            )])
        };
        let (gone, present) = (line(&[], 3_600, None), line(&[7], 3_600, None));
        let mut due = |until_ms: Option<Option<u64>>, parents: &BTreeMap<_, _>| {
            let disabling = until_ms.map(|until_ms| Disabling { since_ms: 5, until_ms });
            Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().disabling = disabling;
            let steps = disable_steps(&state, parents, 1_000, 995);
            assert!(steps.len() < 2);
            steps.into_iter().next().map(|command| match command {
                Command::DisableZone(disable) => disable.step,
                other => panic!("{other:?}"),
            })
        };
        let removed = |ttl_ms| Some(DisableStep::DsRemoved { ttl_ms });
        assert_eq!(due(None, &gone), None);
        assert_eq!(due(Some(None), &present), None);
        assert_eq!(
            due(Some(None), &BTreeMap::new()),
            None,
            "without a parent watch, an operator confirms the removal"
        );
        assert_eq!(due(Some(None), &line(&[], 3_600, Some("no answer"))), None);
        assert_eq!(due(Some(None), &gone), removed(3_600_000));
        let mut stale = gone.clone();
        stale.values_mut().for_each(|line| line.seen_ms = 4);
        assert_eq!(due(Some(None), &stale), None, "seen before the zone was disabled");
        assert_eq!(
            due(Some(None), &line(&[], 0, None)),
            removed(172_800_000),
            "its TTL is unknown"
        );
        assert_eq!(due(Some(Some(1_001)), &gone), None);
        assert_eq!(due(Some(Some(1_000)), &present), Some(DisableStep::DsBack));
        assert_eq!(due(Some(Some(1_000)), &gone), Some(DisableStep::End));
        assert_eq!(due(Some(Some(1_000)), &BTreeMap::new()), Some(DisableStep::End));
        assert_eq!(disable_steps(&state, &gone, 1_000, 994), [], "the clocks have jumped");
        let warning =
            disabling_warnings(&state, WaitClock { now_ms: 5_000, steady_ms: 0 })[0].text();
        assert!(warning.contains("stays signed for another 1 s,"), "{warning}");
    }
}
