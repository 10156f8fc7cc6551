//! Reports the names that the delegations and DNAME records of transferred zones hide.

use crate::context::finding::Finding;
use crate::zones::Zones;
use crate::zones::warnings::listed;
use gslb_api::WarningCode;
use gslb_model::text::abbreviated_list;
use gslb_model::{Config, DnsName};
use gslb_state::secondary_zones::{HiddenNames, SecondaryZones};
use gslb_state::{Differing, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of hidden names that one warning lists.
const NAMES_LISTED_MAX: usize = 5;

const CORRECT_ZONE: &str = "Correct the zone at the primary";

/// The hidden names of all secondary zones in one state.
#[derive(Clone, Default)]
pub(crate) struct HiddenReport {
    config: Arc<Config>,
    zones: Arc<SecondaryZones>,
    by_zone: BTreeMap<DnsName, Arc<[HiddenNames]>>,
    /// The names that are still served, and that the next transfer of their zone will hide.
    pending: BTreeMap<DnsName, Arc<[HiddenNames]>>,
}

impl Zones {
    /// Returns the hidden names in `state`. Reads only the zones that have changed since the last call, unless the
    /// configuration has changed.
    pub(crate) fn hidden(&self, state: &State) -> HiddenReport {
        let mut last = self.hidden.lock();
        last.update(state);
        last.clone()
    }
}

impl HiddenReport {
    pub(crate) fn new(state: &State) -> Self {
        let mut report = Self::default();
        report.update(state);
        report
    }

    fn update(&mut self, state: &State) {
        if !Arc::ptr_eq(&self.config, &state.config) {
            *self = Self { config: Arc::clone(&state.config), ..Self::default() };
        }
        let previous = std::mem::replace(&mut self.zones, Arc::clone(&state.secondary_zones));
        for Differing { key, old, new } in previous.differing(&state.secondary_zones) {
            if old.zip(new).is_some_and(|(old, new)| old.serves_same_as(new)) {
                continue;
            }
            let (hidden, pending): (Vec<_>, Vec<_>) = match new.and(state.zone(key)) {
                Some(zone) => {
                    let all = state.hidden_names(zone).into_iter();
                    all.partition(|hidden| state.is_in_effect(zone, &hidden.by))
                }
                None => Default::default(),
            };
            for (by_zone, names) in [(&mut self.by_zone, hidden), (&mut self.pending, pending)] {
                match names.is_empty() {
                    true => by_zone.remove(key),
                    false => by_zone.insert(key.clone(), names.into()),
                };
            }
        }
    }

    /// Returns the number of hidden steered names, and the number of other hidden names.
    pub(crate) fn counts(&self) -> (usize, usize) {
        entries(&self.by_zone).fold((0, 0), |(steered, others), (_, hidden)| {
            (steered + hidden.steered.len(), others + hidden.others.len())
        })
    }

    /// Returns the warnings about hidden steered names, names that are not hidden yet, and other hidden names.
    pub(crate) fn warnings(&self) -> Vec<Finding> {
        [self.steered_warnings(), self.pending_warnings(), self.static_warnings()].concat()
    }

    fn steered_warnings(&self) -> Vec<Finding> {
        let all = entries(&self.by_zone).filter(|(_, hidden)| !hidden.steered.is_empty());
        let warnings = all.map(|(apex, HiddenNames { by, steered, .. })| {
            let noun = if steered.len() == 1 { "name" } else { "names" };
            let names = list(steered);
            let problem = format!(
                "{by} in secondary zone {apex} hides the steered {noun} {names}, \
                 so drains and failover have no effect there"
            );
            Finding::warning(WarningCode::SteeredHidden, "hidden", problem)
                .object(format!("{by} in {apex}"))
                .advice(CORRECT_ZONE)
        });
        listed(warnings, |count| {
            more_hidden(WarningCode::SteeredHidden, "more", count, "steered names")
        })
    }

    fn pending_warnings(&self) -> Vec<Finding> {
        let warnings = entries(&self.pending).map(|(apex, HiddenNames { by, steered, others })| {
            let names = list(&[steered.as_slice(), others.as_slice()].concat());
            let problem =
                format!("from the next transfer of secondary zone {apex}, {by} will hide {names}");
            Finding::warning(WarningCode::RecordsHidden, "pending", problem)
                .object(format!("{by} in {apex}"))
                .advice("Move these names, or correct the zone at the primary")
        });
        listed(warnings, |count| {
            more_hidden(WarningCode::RecordsHidden, "more-pending", count, "names soon")
        })
    }

    fn static_warnings(&self) -> Vec<Finding> {
        let all = entries(&self.by_zone).filter(|(_, hidden)| !hidden.others.is_empty());
        let warnings = all.map(|(apex, HiddenNames { by, others, .. })| {
            let names = list(others);
            let problem = format!(
                "{by} in secondary zone {apex} hides records of {names}, which are not served"
            );
            Finding::warning(WarningCode::RecordsHidden, "hidden", problem)
                .object(format!("{by} in {apex}"))
                .advice(CORRECT_ZONE)
        });
        listed(warnings, |count| more_hidden(WarningCode::RecordsHidden, "more", count, "records"))
    }
}

fn entries(
    by_zone: &BTreeMap<DnsName, Arc<[HiddenNames]>>,
) -> impl Iterator<Item = (&DnsName, &HiddenNames)> {
    by_zone.iter().flat_map(|(apex, all)| all.iter().map(move |hidden| (apex, hidden)))
}

fn more_hidden(code: WarningCode, topic: &'static str, count: usize, names: &str) -> Finding {
    let problem = format!("{count} more delegations or DNAME records hide {names}");
    Finding::warning(code, topic, problem)
        .command("The export of a zone marks them", "gslbctl zone export ZONE")
}

fn list(names: &[DnsName]) -> String {
    abbreviated_list(names, NAMES_LISTED_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::zones::secondary::harm_tests::{serving, zone};

    #[test]
    fn report_follows_transfers_and_the_configuration() {
        let hosts = |count| format!("lb NS gtm.invalid.\n$GENERATE 1-{count} h$.lb TXT x");
        let state = serving(&[zone("a.example.", &hosts(5))]);
        let mut report = HiddenReport::new(&state);
        let expected = "the delegation of lb.a.example. in secondary zone a.example. hides the steered name \
                        lb.a.example., so drains and failover have no effect there. Correct the zone at the primary";
        assert_eq!(texts(&report.steered_warnings()), [expected]);
        assert!(report.static_warnings()[0].problem.contains("h5.lb.a.example., which"));

        let state = state.with_transferred(&zone("a.example.", &hosts(6)));
        report.update(&state);
        assert!(report.static_warnings()[0].problem.contains("h5.lb.a.example. and 1 more"));
        let unsteered = Config { names: Default::default(), ..(*state.config).clone() };
        let state = state.with_config(Arc::new(unsteered));
        report.update(&state);
        assert_eq!(report.counts(), (0, 6));
        report.update(&state.with_transferred(&zone("a.example.", "")));
        assert_eq!(report.counts(), (0, 0));
    }

    #[test]
    fn copy_from_before_generation_15_gets_advance_warning() {
        let old = State { generation: gslb_state::Generation::FOURTEENTH, ..serving(&[]) };
        let state = old.with_transferred(&zone("a.example.", "@ DNAME b.example."));
        let report = HiddenReport::new(&state);
        assert_eq!(report.counts(), (0, 0));
        assert!(report.warnings()[0].problem.contains("will hide lb.a.example."));
    }
}
