//! Runs drills during `apply`: executes due steps, aborts drills and stores their reports.

use super::condition::{Condition, Test};
use super::record::{Drill, End, Refusal};
use crate::audit::{cluster_action, push_newest};
use crate::command::change::{Scope, or_none};
use crate::{AuditEntry, Command, OldFeature, Proposal, Reply, State};
use gslb_model::RegionId;
use gslb_model::limits::{DRILL_REPORTS_MAX, REASON_LEN_MAX};
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Executes the steps that are due in cluster time and adds each to the audit trail.
    pub(crate) fn advance_drills(&mut self) {
        if self.drills.next_ms().is_none_or(|at| at > self.time_ms) {
            return;
        }
        let (now, at) = (self.time_ms, self.revision());
        self.change_drills(|drill| drill.advance(now, at));
    }

    /// Aborts the drills that have become unsafe or invalid through a change of health, overrides or configuration.
    pub(crate) fn evaluate_drills(&mut self) {
        self.evaluate_site_drill();
        if self.drills.running.is_empty() {
            return;
        }
        self.forget_recovered();
        let abort_reason = |drill: &Drill| Some((drill.id, self.drill_abort_reason(drill)?));
        let aborted: Vec<(u64, String)> =
            self.drills.running.values().filter_map(abort_reason).collect();
        if aborted.is_empty() {
            return;
        }
        let (now, at) = (self.time_ms, self.revision());
        self.change_drills(|drill| {
            if let Some((_, reason)) = aborted.iter().find(|(id, _)| *id == drill.id) {
                drill.end(End::Aborted, reason.clone(), now, at);
            }
        });
    }

    /// Removes recovered regions from `down_before`, so that a new outage of such a region aborts the drill.
    fn forget_recovered(&mut self) {
        let mut recovered = Vec::new();
        for drill in self.drills.running.values().filter(|drill| !drill.down_before.is_empty()) {
            let down: BTreeSet<_> = self.other_regions_out(drill).collect();
            if !drill.down_before.is_subset(&down) {
                recovered.push((drill.id, down));
            }
        }
        for (id, down) in recovered {
            if let Some(drill) = Arc::make_mut(&mut self.drills).running.get_mut(&id) {
                drill.down_before.retain(|one| down.contains(one));
            }
        }
    }

    /// Returns the reason to abort a drill, considering only the replicated state.
    pub(crate) fn drill_abort_reason(&self, drill: &Drill) -> Option<String> {
        let config = &self.config;
        let exists = match drill.covers_all_pools() {
            true => config.regions.contains_key(&drill.region),
            false => drill.pools(config).next().is_some(),
        };
        if !exists {
            return Some(format!("{} is no longer declared", drill.scope()));
        }
        let known = &drill.down_before;
        let mut out = self.other_regions_out(drill);
        if let Some(other) = out.find(|one| !known.contains(one)) {
            return Some(self.describe_outage(&other));
        }
        // Abort the drill if no other region can take the traffic, which can happen after a change of overrides or
        // configuration.
        if let Some(reason) = self.no_alternative_reason(drill) {
            return Some(reason);
        }
        let tests = drill.abort_if.as_ref().map_or(&[][..], Condition::tests);
        tests.iter().find_map(|test| {
            let Test::Healthy(region, under) = test else { return None };
            let healthy = self.healthy_percent(region);
            (healthy < u64::from(*under)).then(|| format!("{test}: it is {healthy}%"))
        })
    }

    /// Returns the percentage of a region's endpoints that are healthy. Endpoints without a monitor count as healthy,
    /// and a region without endpoints gives 100.
    fn healthy_percent(&self, region: &RegionId) -> u64 {
        let here = || self.config.endpoints().filter(|(_, e)| e.is_in(region));
        let up = here().filter(|(pool, e)| !pool.is_monitored(e) || self.health.is_up(&e.id));
        let (up, all) = (up.count() as u64, here().count() as u64);
        (up * 100).checked_div(all).unwrap_or(100)
    }

    /// Applies `change` to all running drills, audits the effects and moves ended drills to the reports.
    pub(super) fn change_drills(&mut self, mut change: impl FnMut(&mut Drill)) {
        let generation = self.generation;
        let mut actions = Vec::new();
        let mut ended = Vec::new();
        for drill in Arc::make_mut(&mut self.drills).running.values_mut() {
            let before = (drill.keep, drill.ended.is_some());
            change(drill);
            if drill.keep != before.0 {
                let (id, scope) = (drill.id, drill.scope());
                let describe = |keep: u16| {
                    let (whole, tenth) = (keep / 10, keep % 10);
                    worded!(
                        generation,
                        "{whole}.{tenth} % of its traffic",
                        "{whole}.{tenth} % of its answers"
                    )
                };
                let kept = describe(drill.keep);
                let change = worded!(
                    generation,
                    "drill {id}: {scope} gets {kept}",
                    "drill {id}: {scope} keeps {kept}"
                );
                actions
                    .push(AuditEntry { after: kept, ..cluster_action(change, describe(before.0)) });
            }
            if drill.ended.is_some() && !before.1 {
                ended.push(drill.id);
            }
        }
        let has_moved = !actions.is_empty();
        // Audit the traffic changes before the reports, so that they get the lower record numbers.
        actions.into_iter().for_each(|act| self.audit_action(act));
        for id in ended {
            self.file_report(id);
        }
        if has_moved {
            self.settle_settings(&Scope::Cluster);
        }
    }

    /// Moves an ended drill to the reports, evicting the oldest report if there are too many.
    fn file_report(&mut self, id: u64) {
        let drills = Arc::make_mut(&mut self.drills);
        let Some(mut drill) = drills.running.remove(&id) else { return };
        (drill.record, drill.is_protected) = (self.audit.count + 1, false);
        self.audit_report(&drill, true);
        let ended = &mut Arc::make_mut(&mut self.drills).ended;
        push_newest(ended, Arc::new(drill), DRILL_REPORTS_MAX);
    }

    /// Adds a late result to the report of a drill. If the drill has ended, the report gets a new seal.
    pub(super) fn amend_report(&mut self, id: u64, amend: impl FnOnce(&mut Drill)) {
        let drills = Arc::make_mut(&mut self.drills);
        let ended = drills.ended.iter_mut().find(|drill| drill.id == id).map(Arc::make_mut);
        let Some(drill) = drills.running.get_mut(&id).or(ended) else { return };

        amend(drill);
        if drill.ended.is_some() {
            drill.record = self.audit.count + 1;
            let report = drill.clone();
            self.audit_report(&report, false);
        }
    }

    /// Adds the hash of a report to the chain of the audit trail.
    fn audit_report(&mut self, drill: &Drill, is_first: bool) {
        let ended =
            drill.ended.as_ref().map_or_else(String::new, |e| format!("{}, {}", e.how, e.reason));
        let change = if is_first || !self.has(OldFeature::DrillRecoveryAudit) {
            format!("drill {} on {} ended: {ended}", drill.id, drill.scope())
        } else {
            format!("report of drill {} on {}: its last step was added", drill.id, drill.scope())
        };
        let act = cluster_action(change, format!("by {}: {}", drill.owner, drill.reason));
        self.audit_action(AuditEntry { after: drill.report_hash(), ..act });
    }

    pub(crate) fn end_drill(&mut self, id: u64, reason: &str) {
        let (now, at) = (self.time_ms, self.revision());
        self.change_drills(|drill| {
            if drill.id == id {
                drill.end(End::Aborted, reason.to_owned(), now, at);
            }
        });
    }

    pub(super) fn running_drill(&self, id: u64) -> Result<&Drill, Reply> {
        if let Some(drill) = self.drills.running.get(&id) {
            return Ok(drill);
        }
        refuse!(
            NotFound,
            self.generation,
            "drill {id} is not running: see gslbctl drill status",
            "drill {id} does not run: gslbctl drill status"
        )
    }

    /// Adds a refusal caused by a drill or a safety rule to the reports of all running drills.
    pub(crate) fn note_refusal(&mut self, actor: &str, proposal: &Proposal, reason: &str) {
        if self.drills.running.is_empty() {
            return;
        }
        let mut refusal = Refusal {
            at_ms: self.time_ms,
            actor: actor.to_owned(),
            change: proposal.summary_in(self.generation),
            reason: reason.to_owned(),
        };
        crate::audit::truncate_text(&mut refusal.reason, REASON_LEN_MAX);
        for drill in Arc::make_mut(&mut self.drills).running.values_mut() {
            drill.note_refusal(refusal.clone());
        }
    }

    pub(crate) fn abort_conflicting_drill(&mut self, command: &Command, actor: &str) {
        if let Some(id) = self.conflicting_drill(command).map(|drill| drill.id) {
            let change = command.summary_in(self.generation);
            let reason = worded!(
                self.generation,
                "overridden by {actor}: {change}",
                "overruled by {actor}: {change}"
            );
            self.end_drill(id, &reason);
        }
    }

    /// Returns the running drill that conflicts with `command`. A drill has exclusive control of its region's traffic,
    /// but overrides of individual endpoints remain allowed.
    pub(crate) fn conflicting_drill(&self, command: &Command) -> Option<&Drill> {
        if self.drills.running.is_empty() {
            return None;
        }
        let scopes = match command {
            Command::OverrideApp(change) if change.kind.is_none() => return None,
            Command::RestoreOverrides(restore) if restore.only_clears() => return None,
            Command::OverrideApp(_) | Command::RestoreOverrides(_) => {
                command.override_targets(self).iter().map(|target| target.scope(self)).collect()
            }
            Command::SetWeight(set) => set.parts(self).iter().map(|it| it.scope(self)).collect(),
            _ => vec![command.scope(self)],
        };
        let conflicts = |drill: &Drill, scope: &Scope| {
            let Scope::Traffic(region, pool) = scope else { return false };
            drill.region == *region && pool.as_ref().is_none_or(|pool| drill.covers(pool))
        };
        self.drills
            .running
            .values()
            .find(|drill| scopes.iter().any(|scope| conflicts(drill, scope)))
    }

    /// Describes a drill for the audit trail. Returns "none" if it does not exist.
    pub(super) fn describe_drill(&self, id: u64) -> String {
        let describe = |drill: &Drill| {
            let end = match (&drill.ended, drill.ends_ms()) {
                (Some(ended), _) => format!("{}, {}", ended.how, ended.reason),
                (None, Some(at)) => format!("until {at} ms"),
                (None, None) => String::new(),
            };
            format!("drill {id} on {}: {}, {end}", drill.scope(), drill.phase())
        };
        or_none(self.drills.find(id).map(describe))
    }
}
