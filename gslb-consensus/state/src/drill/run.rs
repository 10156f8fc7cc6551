//! Runs drills during `apply`: executes due steps, aborts drills and stores their reports.

use super::condition::{Condition, Test};
use super::record::{Drill, End, Refusal};
use crate::audit::{own_act, push_newest};
use crate::command::change::{Scope, or_none};
use crate::{AuditEntry, Command, Generation, Proposal, Reply, State};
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
    pub(crate) fn judge_drills(&mut self) {
        self.judge_site_drill();
        if self.drills.running.is_empty() {
            return;
        }
        self.forget_recovered();
        let wrong = |drill: &Drill| Some((drill.id, self.unhealthy(drill)?));
        let given_up: Vec<(u64, String)> = self.drills.running.values().filter_map(wrong).collect();
        if given_up.is_empty() {
            return;
        }
        let (now, at) = (self.time_ms, self.revision());
        self.change_drills(|drill| {
            if let Some((_, why)) = given_up.iter().find(|(id, _)| *id == drill.id) {
                drill.end(End::Aborted, why.clone(), now, at);
            }
        });
    }

    /// Removes recovered regions from `down_before`, so that a new outage of such a region aborts the drill.
    fn forget_recovered(&mut self) {
        let mut back = Vec::new();
        for drill in self.drills.running.values().filter(|drill| !drill.down_before.is_empty()) {
            let down: BTreeSet<_> =
                self.out_elsewhere(&drill.region, drill.pool.as_ref()).collect();
            if !drill.down_before.is_subset(&down) {
                back.push((drill.id, down));
            }
        }
        for (id, down) in back {
            if let Some(drill) = Arc::make_mut(&mut self.drills).running.get_mut(&id) {
                drill.down_before.retain(|one| down.contains(one));
            }
        }
    }

    /// Returns the reason to abort a drill, considering only the replicated state.
    pub(super) fn unhealthy(&self, drill: &Drill) -> Option<String> {
        let config = &self.config;
        let is_there = match &drill.pool {
            Some(pool) => config.pool_reaches(pool, &drill.region),
            None => config.regions.contains_key(&drill.region),
        };
        if !is_there {
            return Some(format!("{} is no longer declared", drill.scope()));
        }
        let known = &drill.down_before;
        let mut out = self.out_elsewhere(&drill.region, drill.pool.as_ref());
        if let Some(other) = out.find(|one| !known.contains(one)) {
            return Some(self.why_out(&other));
        }
        // After a change of overrides or configuration, no other region may be left to take the traffic.
        if let Some(why) = self.nothing_else_up(&drill.region, drill.pool.as_ref()) {
            return Some(why);
        }
        let tests = drill.abort_if.as_ref().map_or(&[][..], Condition::tests);
        tests.iter().find_map(|test| {
            let Test::Healthy(region, under) = test else { return None };
            let healthy = self.healthy_percent(region);
            (healthy < u64::from(*under)).then(|| format!("{test}: it is {healthy}%"))
        })
    }

    /// Returns the percentage of a region's endpoints that pass their probes.
    fn healthy_percent(&self, region: &RegionId) -> u64 {
        let here = || self.config.endpoints().filter(|(_, e)| e.region == *region);
        let up = here().filter(|(pool, e)| pool.monitor.is_none() || self.health.is_up(&e.id));
        let (up, all) = (up.count() as u64, here().count() as u64);
        (up * 100).checked_div(all).unwrap_or(100)
    }

    /// Applies `change` to all running drills, audits the effects and moves ended drills to the reports.
    pub(super) fn change_drills(&mut self, mut change: impl FnMut(&mut Drill)) {
        let generation = self.generation;
        let mut acts = Vec::new();
        let mut ended = Vec::new();
        for drill in Arc::make_mut(&mut self.drills).running.values_mut() {
            let before = (drill.keep, drill.ended.is_some());
            change(drill);
            if drill.keep != before.0 {
                let (id, scope) = (drill.id, drill.scope());
                let words = |keep: u16| {
                    let (whole, tenth) = (keep / 10, keep % 10);
                    worded!(
                        generation,
                        "{whole}.{tenth} % of its traffic",
                        "{whole}.{tenth} % of its answers"
                    )
                };
                let kept = words(drill.keep);
                let change = worded!(
                    generation,
                    "drill {id}: {scope} gets {kept}",
                    "drill {id}: {scope} keeps {kept}"
                );
                acts.push(AuditEntry { after: kept, ..own_act(change, words(before.0)) });
            }
            if drill.ended.is_some() && !before.1 {
                ended.push(drill.id);
            }
        }
        let has_moved = !acts.is_empty();
        // Audit the traffic changes before the reports, so that they get the lower record numbers.
        acts.into_iter().for_each(|act| self.tell_act(act));
        for id in ended {
            self.file_report(id);
        }
        if has_moved {
            self.follow(&Scope::Cluster);
        }
    }

    /// Moves an ended drill to the reports, evicting the oldest report if there are too many.
    fn file_report(&mut self, id: u64) {
        let drills = Arc::make_mut(&mut self.drills);
        let Some(mut drill) = drills.running.remove(&id) else { return };
        drill.record = self.audit.count + 1;
        self.tell_report(&drill, true);
        let ended = &mut Arc::make_mut(&mut self.drills).ended;
        push_newest(ended, Arc::new(drill), DRILL_REPORTS_MAX);
    }

    /// Adds the hash of a report to the chain of the audit trail.
    pub(super) fn tell_report(&mut self, drill: &Drill, is_first: bool) {
        let ended =
            drill.ended.as_ref().map_or_else(String::new, |e| format!("{}, {}", e.how, e.why));
        let change = if is_first || self.generation < Generation::FOURTEENTH {
            format!("drill {} on {} ended: {ended}", drill.id, drill.scope())
        } else {
            format!("report of drill {} on {}: its last step was added", drill.id, drill.scope())
        };
        let act = own_act(change, format!("by {}: {}", drill.owner, drill.reason));
        self.tell_act(AuditEntry { after: drill.seal(), ..act });
    }

    pub(super) fn end_drill(&mut self, id: u64, why: &str) {
        let (now, at) = (self.time_ms, self.revision());
        self.change_drills(|drill| {
            if drill.id == id {
                drill.end(End::Aborted, why.to_owned(), now, at);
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
    pub(crate) fn note_refusal(&mut self, actor: &str, proposal: &Proposal, why: &str) {
        if self.drills.running.is_empty() {
            return;
        }
        let mut refusal = Refusal {
            at_ms: self.time_ms,
            actor: actor.to_owned(),
            change: proposal.summary_in(self.generation),
            why: why.to_owned(),
        };
        crate::audit::cut(&mut refusal.why, REASON_LEN_MAX);
        for drill in Arc::make_mut(&mut self.drills).running.values_mut() {
            drill.note_refusal(refusal.clone());
        }
    }

    pub(crate) fn overrule_drill(&mut self, command: &Command, actor: &str) {
        if let Some(id) = self.disturbed_drill(command).map(|drill| drill.id) {
            let change = command.summary_in(self.generation);
            let why = worded!(
                self.generation,
                "overridden by {actor}: {change}",
                "overruled by {actor}: {change}"
            );
            self.end_drill(id, &why);
        }
    }

    /// Returns the running drill that conflicts with `command`. A drill has exclusive control of its region's traffic,
    /// but overrides of individual endpoints remain allowed.
    pub(crate) fn disturbed_drill(&self, command: &Command) -> Option<&Drill> {
        if self.drills.running.is_empty() {
            return None;
        }
        let Scope::Traffic(region, pool) = command.scope(self) else { return None };
        let meets = |drill: &&Drill| {
            let same_pool = pool.is_none() || drill.pool.is_none() || pool == drill.pool;
            drill.region == region && same_pool
        };
        self.drills.running.values().find(meets)
    }

    /// Describes a drill for the audit trail. Returns "none" if it does not exist.
    pub(super) fn drill_told(&self, id: u64) -> String {
        let told = |drill: &Drill| {
            let end = match (&drill.ended, drill.ends_ms()) {
                (Some(ended), _) => format!("{}, {}", ended.how, ended.why),
                (None, Some(at)) => format!("until {at} ms"),
                (None, None) => String::new(),
            };
            format!("drill {id} on {}: {}, {end}", drill.scope(), drill.phase())
        };
        or_none(self.drills.find(id).map(told))
    }
}
