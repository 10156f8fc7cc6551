//! Replaces the whole configuration.

use super::changed_objects::{ChangedObject, changed_objects, describe_objects};
use super::prepared::Replacement;
use super::serials::{next_serials, raise_for_moved_records, retain_absent_zones};
use crate::apps::Ownership;
use crate::audit::cluster_action;
use crate::command::change::{Change, Scope, Sender};
use crate::command::proposal::overriding;
use crate::history::{AppliedConfig, RevertTarget};
use crate::{Generation, OldFeature, OverrideTarget, RefusalCode, Reply, Revision, State};
use gslb_model::Config;
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutConfig {
    /// The new configuration, parsed and checked by the proposing node.
    pub config: Arc<Config>,
    /// If set, the command is refused unless the configuration last changed at this log index.
    pub expect: Option<u64>,
    /// The reason for the audit trail. Empty if none was given.
    pub reason: String,
    /// Whether to bypass safety rules. This requires the admin role and a reason.
    pub overrules: bool,
    /// The earlier configuration that this command rolls back to, if any. For a rollback, the log holds a
    /// [`crate::Revert`] instead of this command.
    #[serde(skip)]
    pub past: Option<RevertTarget>,
    /// The result of [`State::resolved_and_checked`], if this node has computed it in advance.
    #[serde(skip)]
    pub prepared: Option<Arc<Replacement>>,
    /// Set once `config` has been merged with the objects of other owners. The log holds only one owner's objects.
    #[serde(skip)]
    pub ownership: Option<Arc<Ownership>>,
}

impl PutConfig {
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            expect: None,
            reason: String::new(),
            overrules: false,
            past: None,
            prepared: None,
            ownership: None,
        }
    }
}

impl Change for PutConfig {
    fn summary(&self, generation: Generation) -> String {
        let Config { zones, regions, pools, policies, names, .. } = &*self.config;
        let action = self.action();
        let uses_singular = generation.has(OldFeature::PlainWording);
        let count = |(count, one, many): (usize, &str, &str)| match count {
            1 if uses_singular => format!("1 {one}"),
            _ => format!("{count} {many}"),
        };
        let counts = [
            (zones.len(), "zone", "zones"),
            (regions.len(), "region", "regions"),
            (pools.len(), "pool", "pools"),
            (policies.len(), "policy", "policies"),
            (names.len(), "name", "names"),
        ];
        let counts = counts.map(count).join(", ");
        let change = worded!(generation, "{action}: now {counts}", "{action}: {counts}");
        if self.overrules { overriding(generation, &change) } else { change }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let prepared =
            self.prepared.as_ref().filter(|prepared| prepared.starts_from(&before.config));
        let objects = match prepared.and_then(|prepared| prepared.objects.as_ref()) {
            Some(objects) => Cow::Borrowed(objects),
            None => Cow::Owned(changed_objects(&before.config, &after.config)),
        };
        (describe_objects(before, &objects), describe_objects(after, &objects))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let replacement = self.check(state)?;
        state.update_withheld_secrets(self, by);
        let adoption = state.adoption_deltas(self);
        let mut deltas =
            Vec::from_iter(adoption.iter().map(|(owner, delta)| (owner.as_ref(), delta)));
        if deltas.is_empty() {
            deltas.extend(replacement.reverse.as_ref().map(|delta| (self.app(), delta)));
        }
        let before = state.clone();
        state.record_ownership(self, !deltas.is_empty());
        if !deltas.is_empty() {
            state.replace_config(&replacement, &before, before.rolled_back_by(self).is_some(), by);
            state.carry_settings(&before, self)?;
            for (owner, delta) in deltas {
                state.record_applied(&before, self, owner, delta, by.name);
            }
            state.switch_meanings(&before.config, self.past);
        }
        Ok(None)
    }
}

impl PutConfig {
    fn action(&self) -> String {
        let action = self.past.map_or_else(|| "apply".to_owned(), |past| past.to_string());
        match self.app() {
            Some(app) => format!("{action} --app {app}"),
            None => action,
        }
    }

    /// Describes what this command has changed, for the audit trail. `after` is the state right after the command.
    pub(crate) fn summary_of_changes(&self, after: &State) -> String {
        let applied = after.applied.at(after.revision());
        let changes = applied.map_or_else(|| "no changes".to_owned(), AppliedConfig::summary);
        let change = format!("{}: {changes}", self.action());
        if self.overrules { overriding(after.generation, &change) } else { change }
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        let owners = self.adopted_from().chain([self.app()]);
        let apps: Option<Vec<_>> = owners.map(|app| app.cloned().map(ChangedObject::App)).collect();
        match apps {
            Some(apps) => Scope::Objects(apps),
            None if self.adopted_from().next().is_some() => Scope::Cluster,
            None => Scope::Objects(changed_objects(&state.config, &self.config)),
        }
    }

    fn check(&self, state: &State) -> Result<Arc<Replacement>, Reply> {
        let unchanged = state.last_change_for(self.app())..=state.config_index;
        if let Some(expected) = self.expect.filter(|index| !unchanged.contains(index)) {
            let at = |index| Revision { history: state.history, index };
            let (now, expected) = (at(state.config_index), at(expected));
            refuse!(
                Conflict,
                "the configuration changed at {now}, not at {expected}: export it and apply again"
            );
        }
        if (self.overrules && self.reason.trim().is_empty()) || self.reason.len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                state.generation,
                "a reason has at most {REASON_LEN_MAX} bytes, and --override-safety needs one",
                "a reason has at most {REASON_LEN_MAX} bytes, and to overrule safety needs one"
            );
        }
        let prepared = self.prepared.clone().filter(|prepared| prepared.starts_from(&state.config));
        let replacement =
            prepared.unwrap_or_else(|| Arc::new(Replacement::new(&state.config, &self.config)));
        let mut faults = replacement.errors.clone();
        state.apps.owners.name_other_owners(self.app(), &mut faults);
        faults.extend(state.errors_before_generation_13(&self.config).0);
        if faults.is_empty() {
            return Ok(replacement);
        }
        let message = match self.past {
            Some(RevertTarget::Undo(_)) => {
                "what was applied since depends on what would be removed; nothing was changed"
            }
            _ => "the configuration is invalid; nothing was changed",
        };
        Err(Reply::Refused { code: RefusalCode::Invalid, message: message.to_owned(), faults })
    }
}

impl State {
    /// Replaces the configuration with a checked one and updates all state that depends on it.
    fn replace_config(
        &mut self,
        replacement: &Replacement,
        before: &Self,
        is_rollback: bool,
        by: Sender<'_>,
    ) {
        let (next, zones) = (Arc::clone(&replacement.next), &replacement.zones_with_other_names);
        let mut serials = next_serials(&self.config, &next, zones, &self.serials);
        if self.has(OldFeature::SecondaryZones) {
            retain_absent_zones(self, &mut serials);
        }
        if self.has(OldFeature::SerialCatchUp) {
            raise_for_moved_records(self, &next, &mut serials);
        }
        Arc::make_mut(&mut self.weights).reconcile(&next);
        Arc::make_mut(&mut self.health).reconcile(&self.config, &next);
        self.serials = Arc::new(serials);
        let old = std::mem::replace(&mut self.config, next);
        self.config_index = self.index;
        self.keep_known_sites(before);
        self.keep_chosen_sites(before);
        self.reconcile_secondary_zones(&old);
        self.reconcile_shifts(before, is_rollback, by);
        self.reconcile_splits(before, is_rollback, by);
        let mut touched = self.drop_unassigned(self.endpoints_with_changed_quorum(&old));
        if !self.unprobed.is_empty() {
            touched.extend(self.endpoints_with_probing_sites());
        }
        if self.has(OldFeature::MovedFailures) {
            // The brake stays with the pool, and no new vote would reveal the failures that it has held back.
            let pool = |config: &Config, id| config.endpoint(id).map(|(it, _)| it.id.clone());
            let moved = self.held.keys().filter(|id| pool(&old, id) != pool(&self.config, id));
            touched.extend(moved.cloned());
        }
        self.recompute_health(&touched);
        self.reconcile_brakes();
        self.forget_load_shedding();
        self.prune_moves();
        self.reconcile_elections(&old);
        self.prune_awaiting_failback();
        self.update_disputes();
        self.remove_orphaned_overrides();
    }

    /// Removes and audits the overrides whose targets are no longer in the configuration.
    fn remove_orphaned_overrides(&mut self) {
        let is_orphaned = |target: &OverrideTarget| !target.exists(&self.config);
        let orphaned: Vec<OverrideTarget> =
            self.overrides.keys().filter(|target| is_orphaned(target)).cloned().collect();
        // Skip the audit record in format generation 1. Older members do not write it, and all members must produce the
        // same audit trail.
        let is_audited = self.has(OldFeature::OverrideNotes);
        for target in orphaned {
            let before = self.describe_override(&target);
            let kind =
                Arc::make_mut(&mut self.overrides).remove(&target).map(|removed| removed.kind);
            if let Some(kind) = kind.filter(|_| is_audited) {
                let change = worded!(
                    self.generation,
                    "{kind} {target} ended: it is no longer in the configuration",
                    "{kind} {target} has ended: it is no longer declared"
                );
                self.audit_action(cluster_action(change, before));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::read;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn occluded_records_require_generation_13() {
        let mut file = TrafficFile::default();
        file.zone("a.example").records(
            "@ 60 SOA ns host 1 2 3 4 5\n\
             @ 60 NS ns\n\
             ns 60 A 192.0.2.53\n\
             sub 60 NS ns\n\
             sub 60 TXT x\n",
        );
        let text = file.finish();
        let put = PutConfig::new(read(&text));
        for (generation, is_kept) in [(Generation::SECOND, false), (Generation::THIRTEENTH, true)] {
            let mut state = State { generation, ..State::default() };
            let result = put.apply(&mut state, Sender { name: "root", caller: None });
            assert_eq!(result.is_ok(), is_kept, "{result:?}");
            assert_eq!(state.config == put.config, is_kept);
        }
    }
}
