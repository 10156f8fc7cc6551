//! Sets or clears the share of one of a name's pools.

use super::shifts::{Shift, WHOLE_SHARE, shifted_groups};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::config::changed_objects::ChangedObject;
use crate::settings::SettingTarget;
use crate::{Command, Generation, Reply, Revision, State};
use gslb_model::document::units::format_ms;
use gslb_model::limits::OVERRIDE_MS_MAX;
use gslb_model::percent::format_per_mille;
use gslb_model::{DnsName, PoolId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftPool {
    pub name: DnsName,
    pub pool: PoolId,
    pub to: ShiftTo,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShiftTo {
    Share {
        per_mille: u16,
        for_ms: Option<u64>,
    },
    Declared,
    /// The earlier shifts of the pool, which an undo restores unless they have expired.
    Earlier(Vec<Shift>),
}

impl Change for ShiftPool {
    /// Returns the change in the form of its command line.
    fn summary(&self, _: Generation) -> String {
        let to = match &self.to {
            ShiftTo::Share { per_mille, for_ms } => {
                let limit =
                    for_ms.map(|ms| format!(" --for {}", format_ms(ms))).unwrap_or_default();
                format!("{}{limit}", format_per_mille(*per_mille).replace(' ', ""))
            }
            ShiftTo::Declared => "--clear".to_owned(),
            ShiftTo::Earlier(_) => "to its previous share".to_owned(),
        };
        format!("shift {} {} {to}", self.name, self.pool)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_shifts(&self.name, &self.pool))
    }

    /// Replaces the shifts of the pool, together with those that were pinned to them.
    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;

        let mut added = self.new_shifts(state, by);
        added.retain(|shift| !shift.has_expired(state.time_ms));

        // A temporary shift only hides the permanent shifts, which return when it expires.
        let mut replaced = self.own_shifts(state);
        if matches!(self.to, ShiftTo::Share { for_ms: Some(_), .. }) {
            replaced.retain(|shift| shift.expires_ms.is_some());
        }

        state.edit_shifts(&self.name, |shifts| {
            shifts.retain(|shift| !replaced.contains(shift));
            shifts.extend(added);
            shifts.sort_by_key(|shift| shift.changed);
        });
        Ok(None)
    }
}

impl ShiftPool {
    /// Returns the shifts that the command sets or restores, including any that have expired.
    fn new_shifts(&self, state: &State, by: Sender<'_>) -> Vec<Shift> {
        match &self.to {
            ShiftTo::Share { per_mille, for_ms } => {
                let target = SettingTarget::Share(self.name.clone(), self.pool.clone());
                vec![Shift {
                    pool: self.pool.clone(),
                    per_mille: *per_mille,
                    expires_ms: for_ms.map(|ms| state.time_ms.saturating_add(ms)),
                    actor: by.name.to_owned(),
                    at_ms: state.time_ms,
                    changed: state.revision(),
                    origin: state.origin(by, &target, &self.reason),
                }]
            }
            ShiftTo::Declared => Vec::new(),
            ShiftTo::Earlier(shifts) => shifts.clone(),
        }
    }

    /// Returns the shifts of the pool, and those of other pools that were pinned to them.
    fn own_shifts(&self, state: &State) -> Vec<Shift> {
        let all = state.shifts_of(&self.name);

        // A pinned shift has the revision of its original.
        let own_revisions: Vec<Revision> =
            all.iter().filter(|shift| shift.pool == self.pool).map(|shift| shift.changed).collect();
        all.iter().filter(|shift| own_revisions.contains(&shift.changed)).cloned().collect()
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        let zone = state.config.zone_of(&self.name).map(|zone| zone.name.clone());
        Scope::Objects(vec![ChangedObject::Name(self.name.clone(), zone)])
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let to = ShiftTo::Earlier(self.own_shifts(before));
        Some(Command::ShiftPool(Self { to, reason: String::new(), ..self.clone() }))
    }

    /// Returns a description of the shift and the revision of its last change.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let changed = state.shift_of(&self.name, &self.pool).map(|shift| shift.changed);
        (format!("shift of pool {} in {}", self.pool, self.name), changed)
    }

    /// Refuses a pool that shares no group of the name with another pool, a `--clear` without a shift, and a share or
    /// duration that is out of range.
    fn check(&self, state: &State) -> Result<(), Reply> {
        let Self { name, pool, .. } = self;
        let Some(steered) = state.config.names.get(name) else {
            refuse!(NotFound, "there is no steered name {name}");
        };
        if !steered.uses_pool(pool) {
            let pools = Vec::from_iter(steered.pool_ids().map(PoolId::as_str)).join(", ");
            refuse!(NotFound, "{name} has no pool {pool}; it has {pools}");
        }
        if shifted_groups(steered, pool).is_empty() {
            refuse!(
                Invalid,
                "no other pool of {name} serves the clients of pool {pool}: add one to `pools` in the traffic file"
            );
        }

        if self.to == ShiftTo::Declared && state.shift_of(name, pool).is_none() {
            refuse!(NotFound, "pool {pool} of {name} has no shift");
        }

        let ShiftTo::Share { per_mille, for_ms } = self.to else { return Ok(()) };
        if per_mille > WHOLE_SHARE {
            refuse!(Invalid, "a share is 0% to 100%");
        }
        if for_ms.is_some_and(|ms| !(1..=OVERRIDE_MS_MAX).contains(&ms)) {
            refuse!(
                Invalid,
                "a temporary shift lasts more than 0s and at most 72h; omit --for to keep it until it is cleared"
            );
        }
        Ok(())
    }
}
