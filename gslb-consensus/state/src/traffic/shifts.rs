//! Shifts: the shares of a name's pools that operators set at run time.
//!
//! The newest shift of a group gets its share first. The pools without a shift divide the rest by their declared weights.
//! A temporary shift hides an earlier shift of the same pool until it expires.

use crate::OldFeature;
use crate::expiry::Expired;
use crate::formats::optional;
use crate::settings::Origin;
use crate::{Revision, Sender, State};
use gslb_model::percent::format_per_mille;
use gslb_model::{DnsName, PoolEntry, PoolGroup, PoolId, SteeredName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The share of a pool that gets all answers of its group, in per mille.
pub(super) const WHOLE_SHARE: u16 = 1000;

/// The precision of a shift. Shares that differ by no more than this count as equal.
pub(crate) const STEP_MILLIONTHS: u32 = 1_000;

const MILLIONTHS_PER_MILLE: u32 = 1_000;

/// The shifts of each name, oldest first.
pub type Shifts = BTreeMap<DnsName, Vec<Shift>>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shift {
    pub pool: PoolId,
    pub per_mille: u16,
    /// Expiry in cluster time (ms since 1970).
    pub expires_ms: Option<u64>,
    pub actor: String,
    pub at_ms: u64,
    pub changed: Revision,
    #[serde(with = "optional")]
    pub origin: Origin,
}

impl Shift {
    /// Creates shifts from their pools and shares, which are all that an observer receives.
    pub(crate) fn from_feed(shares: Vec<(PoolId, u16)>) -> Vec<Self> {
        shares
            .into_iter()
            .map(|(pool, per_mille)| Self {
                pool,
                per_mille,
                expires_ms: None,
                actor: String::new(),
                at_ms: 0,
                changed: Revision::default(),
                origin: Origin::default(),
            })
            .collect()
    }

    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns whether a change of its name leaves the pools and weights of the shift's groups as they are.
    pub fn has_same_weights(&self, old: &SteeredName, new: Option<&SteeredName>) -> bool {
        new.is_some_and(|new| weights_beside(old, &self.pool) == weights_beside(new, &self.pool))
    }
}

/// Returns the groups that a shift of `pool` applies to.
pub fn shifted_groups<'n>(name: &'n SteeredName, pool: &PoolId) -> Vec<PoolGroup<'n>> {
    let mut groups = name.groups();
    groups.retain(|group| group.entries.len() > 1 && position(name, group, pool).is_some());
    groups
}

/// Returns the declared weights of all pools in the groups that a shift of `pool` applies to, including `pool` itself.
fn weights_beside<'n>(name: &'n SteeredName, pool: &PoolId) -> BTreeMap<&'n PoolId, u16> {
    let entries = shifted_groups(name, pool).into_iter().flat_map(|group| group.entries);
    entries.map(|entry| (&entry.pool, entry.weight)).collect()
}

/// Returns whether two sets of weights give each pool the same share.
fn has_same_shares(old: &BTreeMap<&PoolId, u16>, new: &BTreeMap<&PoolId, u16>) -> bool {
    let old_total = old.values().copied().map(u32::from).sum::<u32>().max(1);
    let new_total = new.values().copied().map(u32::from).sum::<u32>().max(1);

    // Cross-multiplication compares the fractions without rounding.
    old.keys().chain(new.keys()).all(|pool| {
        let old_weight = u32::from(old.get(pool).copied().unwrap_or(0));
        let new_weight = u32::from(new.get(pool).copied().unwrap_or(0));
        old_weight * new_total == new_weight * old_total
    })
}

/// Returns the index of a pool's entry in a group, or `None` if the entry is not in that group.
fn position(name: &SteeredName, group: &PoolGroup<'_>, pool: &PoolId) -> Option<usize> {
    let wanted: &PoolEntry = name.entry_of(pool)?;
    group.entries.iter().position(|entry| std::ptr::eq(*entry, wanted))
}

/// Returns the millionths of a group's answers that each entry gets while all are healthy. `shifts` must be ordered
/// from oldest to newest.
pub(crate) fn shares_under<'s>(
    name: &SteeredName,
    group: &PoolGroup<'_>,
    shifts: impl DoubleEndedIterator<Item = &'s Shift>,
) -> Vec<u32> {
    let shifted = ShiftedShares::new(name, group, shifts);
    let mut shares = shifted.divide_rest(group);
    for (index, share) in shares.iter_mut().enumerate() {
        if let Some(per_mille) = shifted.per_mille.get(&index) {
            *share += u32::from(*per_mille) * MILLIONTHS_PER_MILLE;
        }
    }
    shares
}

/// The part of a group's answers that its shifts assign.
struct ShiftedShares {
    /// The share of each entry with a shift, by its index in the group.
    per_mille: BTreeMap<usize, u16>,
    /// The index of the entry with the oldest shift in effect.
    oldest: Option<usize>,
    /// The share that the shifts leave.
    rest_per_mille: u16,
}

impl ShiftedShares {
    /// Gives each shift its share, newest first, as far as the newer shifts leave enough.
    fn new<'s>(
        name: &SteeredName,
        group: &PoolGroup<'_>,
        shifts: impl DoubleEndedIterator<Item = &'s Shift>,
    ) -> Self {
        let mut shares =
            Self { per_mille: BTreeMap::new(), oldest: None, rest_per_mille: WHOLE_SHARE };
        for shift in shifts.rev() {
            let Some(index) = position(name, group, &shift.pool) else { continue };
            // A newer shift of the same pool hides this one.
            if shares.is_shifted(index) {
                continue;
            }

            let share = shift.per_mille.min(shares.rest_per_mille);
            shares.per_mille.insert(index, share);
            shares.rest_per_mille -= share;
            shares.oldest = Some(index);
        }
        shares
    }

    fn is_shifted(&self, index: usize) -> bool {
        self.per_mille.contains_key(&index)
    }

    /// Returns the millionths of the group's answers that each entry gets from the rest.
    fn divide_rest(&self, group: &PoolGroup<'_>) -> Vec<u32> {
        let rest = u32::from(self.rest_per_mille) * MILLIONTHS_PER_MILLE;
        let indices = 0..group.entries.len();

        // The pools without a shift divide the rest by their declared weights.
        let entries = group.entries.iter().enumerate();
        let declared =
            entries.map(|(index, entry)| if self.is_shifted(index) { 0 } else { entry.weight });
        if let Some(parts) = divide(rest, declared) {
            return parts;
        }

        // The rest goes to standby pools only if no other pool can take it. Of several shifts, the oldest takes it.
        if self.per_mille.len() > 1 {
            return indices
                .map(|index| if Some(index) == self.oldest { rest } else { 0 })
                .collect();
        }

        // The standby pools get equal parts. Without any, the shifted pool is alone in its group.
        let standbys = indices.map(|index| u16::from(!self.is_shifted(index)));
        divide(rest, standbys).unwrap_or_else(|| vec![rest])
    }
}

/// Divides `millionths` in proportion to `weights`. Returns `None` if all weights are 0.
fn divide(millionths: u32, weights: impl Iterator<Item = u16> + Clone) -> Option<Vec<u32>> {
    let total: u32 = weights.clone().map(u32::from).sum();
    if total == 0 {
        return None;
    }
    // Round up, because only a standby may have the share 0.
    Some(weights.map(|weight| (millionths * u32::from(weight)).div_ceil(total)).collect())
}

/// A change of the configuration, as it concerns one name with shifts.
struct NameChange<'a> {
    before: &'a State,
    old: &'a SteeredName,
    new: &'a SteeredName,
    /// Whether the author is limited to apps, and the format generation has [`OldFeature::DeclaredShifts`].
    is_team: bool,
    is_rollback: bool,
    /// Whether the format generation has [`OldFeature::KeptSettings`].
    keeps_shares: bool,
}

impl NameChange<'_> {
    /// Returns whether a shift of the name survives the change.
    fn keeps(&self, shift: &Shift) -> bool {
        let old_weights = weights_beside(self.old, &shift.pool);
        let new_weights = weights_beside(self.new, &shift.pool);
        if old_weights == new_weights {
            return true;
        }

        // The team has declared the shares that the protected shift gives.
        if self.is_team
            && shift.origin.is_protected
            && self.before.gives_shares_of(self.new, &shift.pool)
        {
            return true;
        }

        // Without new weights, the pool is no longer in a group with other pools.
        if !self.keeps_shares || new_weights.is_empty() {
            return false;
        }
        self.is_rollback || has_same_shares(&old_weights, &new_weights)
    }
}

impl State {
    pub fn shifts_of(&self, name: &DnsName) -> &[Shift] {
        self.shifts.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the millionths of a group's answers that each entry gets while all are healthy. A standby has 0.
    pub fn pool_millionths(&self, name: &SteeredName, group: &PoolGroup<'_>) -> Vec<u32> {
        shares_under(name, group, self.shifts_of(&name.name).iter())
    }

    /// Returns the shift that is in effect for a pool.
    pub fn shift_of(&self, name: &DnsName, pool: &PoolId) -> Option<&Shift> {
        self.shifts_of(name).iter().rfind(|shift| shift.pool == *pool)
    }

    pub(crate) fn edit_shifts(&mut self, name: &DnsName, edit: impl FnOnce(&mut Vec<Shift>)) {
        let all = Arc::make_mut(&mut self.shifts);
        let mut shifts = all.remove(name).unwrap_or_default();
        edit(&mut shifts);
        if !shifts.is_empty() {
            all.insert(name.clone(), shifts);
        }
    }

    /// Returns the millionths that a pool gets of the first group that its shift applies to, or 0 without such a group.
    pub(crate) fn millionths_of(&self, name: &DnsName, pool: &PoolId) -> u32 {
        let Some(name) = self.config.names.get(name) else { return 0 };
        let groups = shifted_groups(name, pool);
        let Some(group) = groups.first() else { return 0 };
        let Some(index) = position(name, group, pool) else { return 0 };
        self.pool_millionths(name, group).get(index).copied().unwrap_or(0)
    }

    /// Drops the shifts whose pools have other declared shares than in `before`. An automatic rollback drops no
    /// shift for that reason, because no operator is there to accept the loss.
    ///
    /// A team may declare the shares that a protected shift gives. The shift then stays, so that the team's next apply
    /// cannot move the clients back.
    pub(crate) fn reconcile_shifts(&mut self, before: &Self, is_rollback: bool, by: Sender<'_>) {
        let is_team = self.has(OldFeature::DeclaredShifts) && before.app_grant(by).is_some();
        let keeps_shares = self.has(OldFeature::KeptSettings);
        let config = Arc::clone(&self.config);

        for name in before.shifts.keys() {
            let (Some(old), Some(new)) = (before.config.names.get(name), config.names.get(name))
            else {
                self.edit_shifts(name, Vec::clear);
                continue;
            };

            let change = NameChange { before, old, new, is_team, is_rollback, keeps_shares };
            self.edit_shifts(name, |shifts| shifts.retain(|shift| change.keeps(shift)));
            if keeps_shares && !is_rollback {
                self.pin_standbys(before, new);
            }
        }
    }

    /// Returns whether the pools beside `pool` already get the shares that `declared` gives them without any shift.
    fn gives_shares_of(&self, declared: &SteeredName, pool: &PoolId) -> bool {
        let groups = shifted_groups(declared, pool);
        let Some(group) = groups.first() else { return false };

        let declared_shares = shares_under(declared, group, std::iter::empty());
        group.entries.iter().zip(declared_shares).all(|(entry, declared_share)| {
            let current_share = self.millionths_of(&declared.name, &entry.pool);
            current_share.abs_diff(declared_share) <= STEP_MILLIONTHS
        })
    }

    /// Keeps a new standby from taking clients that a shift has pushed to the other standbys. Each of those gets a shift
    /// of the same revision, which ends with the original.
    fn pin_standbys(&mut self, before: &Self, name: &SteeredName) {
        let mut pins = Vec::new();
        for entry in &name.pools {
            if entry.weight > 0 || self.shift_of(&name.name, &entry.pool).is_some() {
                continue;
            }
            let old_share = before.millionths_of(&name.name, &entry.pool);
            if self.millionths_of(&name.name, &entry.pool) >= old_share {
                continue;
            }

            // The pin is a copy of the newest shift in the standby's groups.
            let beside = weights_beside(name, &entry.pool);
            let shifts = self.shifts_of(&name.name);
            if let Some(cause) = shifts.iter().rfind(|shift| beside.contains_key(&shift.pool)) {
                pins.push(Shift {
                    pool: entry.pool.clone(),
                    per_mille: old_share.div_ceil(MILLIONTHS_PER_MILLE) as u16,
                    ..cause.clone()
                });
            }
        }

        // The sort is stable, so a pin counts as older than the shift of the same revision.
        self.edit_shifts(&name.name, |shifts| {
            shifts.splice(..0, pins);
            shifts.sort_by_key(|shift| shift.changed);
        });
    }

    /// Describes the shifts of one pool for the audit trail, newest first.
    pub(crate) fn describe_shifts(&self, name: &DnsName, pool: &PoolId) -> String {
        let mut texts = Vec::new();
        for shift in self.shifts_of(name).iter().rev().filter(|shift| shift.pool == *pool) {
            let until = shift.expires_ms.map(|at| format!(" until {at} ms")).unwrap_or_default();
            texts.push(format!("{}{until}", format_per_mille(shift.per_mille)));
        }
        if texts.is_empty() { "share as declared".to_owned() } else { texts.join(", then ") }
    }

    pub(crate) fn next_shift_expiry(&self) -> Option<u64> {
        self.shifts.values().flatten().filter_map(|shift| shift.expires_ms).min()
    }

    /// Removes the expired shifts, and returns the expiries for the audit trail.
    pub(crate) fn expire_shifts(&mut self) -> Vec<Expired> {
        let shifts_by_name = Arc::clone(&self.shifts);
        let now_ms = self.time_ms;

        let mut records = Vec::new();
        for (name, shifts) in shifts_by_name.iter() {
            for expired in shifts.iter().filter(|shift| shift.has_expired(now_ms)) {
                let object = format!("shift of pool {} in {name}", expired.pool);
                let before = self.describe_shifts(name, &expired.pool);
                self.edit_shifts(name, |shifts| shifts.retain(|shift| shift != expired));
                let after = self.describe_shifts(name, &expired.pool);
                records.push(Expired { object, before, after });
            }
        }
        records
    }
}
