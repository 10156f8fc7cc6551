//! Creates, replaces or removes a drill schedule.

use super::schedule::{Plan, Schedule};
use super::start::check_times;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{ID_LEN_MAX, REASON_LEN_MAX, SCHEDULES_MAX, WINDOWS_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSchedule {
    pub name: String,
    /// The parameters of the weekly drill. `None` removes the schedule.
    pub plan: Option<Plan>,
    pub reason: String,
}

impl Change for SetSchedule {
    fn summary(&self, _: Generation) -> String {
        match &self.plan {
            Some(Plan { at, offset, region, .. }) => {
                format!("drill schedule add {}: {at} {offset}, region {region}", self.name)
            }
            None => format!("drill schedule remove {}", self.name),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_schedule(&self.name))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let name = &self.name;
        if name.is_empty() || name.len() > ID_LEN_MAX || self.reason.len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                "a name is 1 to {ID_LEN_MAX} bytes, a reason at most {REASON_LEN_MAX}"
            );
        }
        if let Some((grant, old)) = state.app_grant(by).zip(state.drills.schedules.get(name))
            && !state.may_end(&grant, &old.plan.target(), old.is_protected)
        {
            refuse!(
                Forbidden,
                "{} is {grant}; schedule {name} was set from outside the app: ask {}",
                by.name,
                old.owner
            );
        }
        let Some(plan) = &self.plan else {
            return match Arc::make_mut(&mut state.drills).schedules.remove(name) {
                Some(_) => Ok(None),
                None => refuse!(NotFound, "there is no schedule {name}"),
            };
        };
        let last = plan.at.last_before(state.calendar_ms(state.time_ms), plan.offset);
        let schedule = Schedule {
            plan: plan.clone(),
            owner: by.name.to_owned(),
            done_ms: last,
            last_outcome: None,
            is_protected: state.protects(by, &plan.target()),
        };
        let start = schedule.start(name, last);
        check_times(&start, state.generation)?;
        state.check_drill_names(&start)?;
        if plan.windows.len() > WINDOWS_MAX {
            refuse!(Invalid, "at most {WINDOWS_MAX} windows");
        }
        if !plan.fits(last, last) {
            let at = plan.at;
            refuse!(
                Invalid,
                state.generation,
                "a drill that starts on {at} does not end within any of the windows",
                "{at} and all of its time lies in no window"
            );
        }
        let schedules = &mut Arc::make_mut(&mut state.drills).schedules;
        if schedules.len() >= SCHEDULES_MAX && !schedules.contains_key(name) {
            refuse!(Limit, "there are {SCHEDULES_MAX} schedules already");
        }
        schedules.insert(name.clone(), schedule);
        Ok(None)
    }
}

impl SetSchedule {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        let old = state.drills.schedules.get(&self.name).map(|schedule| &schedule.plan);
        let plans = self.plan.as_ref().into_iter().chain(old);
        Scope::Regions(plans.map(|plan| plan.region.clone()).collect())
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let plan = before.drills.schedules.get(&self.name).map(|schedule| schedule.plan.clone());
        Some(Command::SetSchedule(Self { name: self.name.clone(), plan, reason: String::new() }))
    }
}
