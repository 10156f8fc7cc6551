//! Finds the names that a new configuration would remove, and their query rates.

use super::replace::Candidate;
use crate::context::{ApiError, Result};
use crate::control::changes::Changes;
use gslb_api::{ConfigApplied, ConfigParams, Removal, RemovedName, ServingPart};
use gslb_data_path::compile::Steered;
use gslb_model::zone::Records;
use gslb_model::{Config, DnsName, differing};
use gslb_state::safety::Rule;
use gslb_state::{RefusalCode, SafetyRule, State};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Maximum number of zones, and of names, that a removal report lists.
const LISTED_MAX: usize = 100;

impl Changes {
    /// Returns whether a change rolls back a configuration that has crashed this node. The node never served that
    /// configuration, so removing its names is harmless.
    fn ends_fallback(&self, candidate: &Candidate) -> bool {
        candidate.is_revert()
            && self.context.pending.borrow().failed.contains(&ServingPart::Configuration)
    }

    /// Returns the names that `next` would remove from the current configuration, or `None` if it removes no name.
    pub(crate) async fn removal(&self, state: &Arc<State>, next: &Arc<Config>) -> Option<Removal> {
        let (state, next) = (Arc::clone(state), Arc::clone(next));
        let compare = move || {
            let (old, new) = (state.with_secondary_zones(), state.with_secondary_zones_of(next));
            (removed(&old, &new), old, new)
        };
        // The comparison is slow with large configurations, so use the blocking pool.
        let (removed_names, old, new) = spawn_blocking(compare).await.ok()?;
        if removed_names.is_empty() {
            return None;
        }
        let queries = self.capacity.demand().await.tally.by_name();
        spawn_blocking(move || removal(&old, &new, &removed_names, &queries)).await.ok()
    }
}

/// Refuses a change that removes names in use without confirmation.
pub(super) async fn check(
    changes: &Changes,
    candidate: &Candidate,
    params: &ConfigParams,
) -> Result<()> {
    let Some((name, rule)) = enforced_rule(changes, candidate, params) else { return Ok(()) };
    match changes.removal(&candidate.before, &candidate.put.config).await {
        Some(removal) if removal.is_significant() => Err(refused_removal(name, rule, &removal)),
        _ => Ok(()),
    }
}

/// Adds the removed names to a preview, and predicts their refusal.
pub(super) async fn preview(
    changes: &Changes,
    candidate: &Candidate,
    params: &ConfigParams,
    reply: &mut ConfigApplied,
) {
    let Some(removal) = changes.removal(&candidate.before, &candidate.put.config).await else {
        return;
    };
    if let Some((name, _)) =
        enforced_rule(changes, candidate, params).filter(|_| removal.is_significant())
    {
        let reason = format!(
            "safety rule {name} refuses this in scripts, unless they confirm it: --confirm-removal {}",
            removal.names
        );
        reply.notes.push(reason.clone());
        reply.refused.get_or_insert(reason);
    }
    reply.removal = Some(removal);
}

/// Returns the safety rule that protects names in use from removal. Returns `None` if the rule is not set, the caller
/// confirmed the removal or overrides the safety rules, or the change rolls back a configuration that crashed this node.
fn enforced_rule<'c>(
    changes: &Changes,
    candidate: &'c Candidate,
    params: &ConfigParams,
) -> Option<(&'c String, &'c SafetyRule)> {
    let is_exempt = params.confirmed || params.override_safety || changes.ends_fallback(candidate);
    candidate.before.rule(&Rule::MaxRemoval).filter(|_| !is_exempt)
}

/// Builds the refusal for a violation of the removal rule. Query rates are not in the replicated state, so the node
/// that receives the request enforces this rule.
fn refused_removal(name: &str, rule: &SafetyRule, removal: &Removal) -> ApiError {
    let message = format!(
        "safety rule {name} (by {}: {}): {removal}\nIf this is intended, add --confirm-removal {}, \
         or run gslbctl on a terminal and confirm",
        rule.owner, rule.reason, removal.names
    );
    ApiError::refused(RefusalCode::SafetyRule, message)
}

/// Returns the names that `old` answers and `new` does not, as pairs of zone apex and name.
fn removed(old: &Config, new: &Config) -> Vec<(DnsName, DnsName)> {
    let no_records = Records::default();
    let mut removed_names: Vec<(DnsName, DnsName)> = Vec::new();
    let has_same_zones = old.zones.keys().eq(new.zones.keys());
    for (apex, zone) in &old.zones {
        // An unchanged zone can lose names only if other zones are added or removed.
        if has_same_zones && new.zones.get(apex) == Some(zone) {
            continue;
        }
        let now = new.zones.get(apex).map_or(&no_records, |now| &now.records);
        let mut last: &[u8] = &[];
        for record in zone.records.missing_in(now) {
            if record.owner != last {
                last = record.owner;
                let name = record.owner_name();
                if !is_answered(new, &name) {
                    removed_names.push((apex.clone(), name));
                }
            }
        }
    }
    for name in differing(&old.names, &new.names) {
        if !old.names.contains_key(name) || is_answered(new, name) {
            continue;
        }
        // Skip a steered name that also has static records, because the loop over the zones has already found it.
        if let Some(zone) = old.zone_of(name).filter(|_| !has_records(old, name)) {
            removed_names.push((zone.name.clone(), name.clone()));
        }
    }
    removed_names
}

fn is_answered(config: &Config, name: &DnsName) -> bool {
    config.names.contains_key(name) || has_records(config, name)
}

fn has_records(config: &Config, name: &DnsName) -> bool {
    config.zone_of(name).is_some_and(|zone| zone.records.at_owner(name).next().is_some())
}

fn removal(
    old: &Config,
    new: &Config,
    removed_names: &[(DnsName, DnsName)],
    queries: &HashMap<u64, f64>,
) -> Removal {
    let steered = old.names.keys().filter(|name| !has_records(old, name)).count();
    let owners: usize = old.zones.values().map(|zone| zone.records.by_owner().count()).sum();
    let mut removal =
        Removal { names: removed_names.len(), of: owners + steered, ..Removal::default() };
    let lost = old.zones.keys().filter(|apex| !new.zones.contains_key(*apex));
    let mut zones: BTreeMap<&DnsName, f64> = lost.map(|apex| (apex, 0.0)).collect();
    for (apex, name) in removed_names {
        let rate = queries.get(&Steered::key_of(name.wire())).copied().unwrap_or(0.0);
        if rate > 0.0 {
            removal.queries += rate;
            removal.queried.push(RemovedName { name: name.to_string(), queries: rate });
            zones.entry(apex).and_modify(|all| *all += rate);
        }
    }
    let line = |(apex, queries): (&DnsName, f64)| RemovedName { name: apex.to_string(), queries };
    removal.zones = zones.into_iter().map(line).collect();
    for lines in [&mut removal.zones, &mut removal.queried] {
        lines.sort_by(|a, b| b.queries.total_cmp(&a.queries));
        lines.truncate(LISTED_MAX);
    }
    removal
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::declared;
    use gslb_test_traffic::TrafficFile;

    fn config(zones: &[(&str, &str)], names: &[&str]) -> Arc<Config> {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        for (zone, records) in zones {
            let soa = "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n";
            file.zone(zone).records(format!("{soa}{records}"));
        }
        for name in names {
            file.name(name, "web");
        }
        declared(&file.finish()).config
    }

    fn removal_with_rates(old: &Config, new: &Config, rates: &[(&str, f64)]) -> Removal {
        let key = |name: &str| Steered::key_of(name.parse::<DnsName>().unwrap().wire());
        let queries = rates.iter().map(|(name, rate)| (key(name), *rate)).collect();
        removal(old, new, &removed(old, new), &queries)
    }

    #[test]
    fn name_counts_as_removed_only_if_unanswered() {
        let shop = ("shop.example", "a 60 A 192.0.2.1\na 60 TXT x\nb 60 A 192.0.2.1\n");
        let old = config(&[shop, ("old.example", "")], &["www.shop.example", "old.example"]);
        assert!(removed(&old, &old).is_empty());
        // A name is not removed if its address changes, or if a static record replaces its steering.
        let moved = "a 5 A 192.0.2.9\nb 60 A 192.0.2.1\nwww 60 A 192.0.2.9\n";
        let new = config(&[("shop.example", moved), ("old.example", "")], &["old.example"]);
        assert!(removed(&old, &new).is_empty());
        let fewer = config(&[("shop.example", "b 60 A 192.0.2.1\n")], &[]);
        let lost =
            removal_with_rates(&old, &fewer, &[("www.shop.example.", 3.0), ("old.example.", 0.5)]);
        assert_eq!((lost.names, lost.of, lost.queries), (4, 7, 3.5));
        let lines = |lines: &[RemovedName]| -> Vec<(String, f64)> {
            lines.iter().map(|line| (line.name.clone(), line.queries)).collect()
        };
        assert_eq!(lines(&lost.zones), [("old.example.".to_owned(), 0.5)]);
        let queried = [("www.shop.example.".to_owned(), 3.0), ("old.example.".to_owned(), 0.5)];
        assert_eq!(lines(&lost.queried), queried);
    }
}
