//! Shifts: the shares of a name's pools that operators set at run time.
//!
//! The newest shift of a group gets its share first. The pools without a shift divide the rest by their declared weights.
//! A temporary shift hides an earlier shift of the same pool until it expires.

use crate::Feature;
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
        let shift = |(pool, per_mille)| {
            let (actor, changed) = (String::new(), Revision::default());
            Self {
                pool,
                per_mille,
                expires_ms: None,
                actor,
                at_ms: 0,
                changed,
                origin: Origin::default(),
            }
        };
        shares.into_iter().map(shift).collect()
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

fn weights_beside<'n>(name: &'n SteeredName, pool: &PoolId) -> BTreeMap<&'n PoolId, u16> {
    let entries = shifted_groups(name, pool).into_iter().flat_map(|group| group.entries);
    entries.map(|entry| (&entry.pool, entry.weight)).collect()
}

/// Returns whether two sets of weights give each pool the same share.
fn has_same_shares(old: &BTreeMap<&PoolId, u16>, new: &BTreeMap<&PoolId, u16>) -> bool {
    let scaled = |own: &BTreeMap<&PoolId, u16>, other: &BTreeMap<&PoolId, u16>, pool: &PoolId| {
        u32::from(own.get(pool).copied().unwrap_or(0))
            * other.values().copied().map(u32::from).sum::<u32>().max(1)
    };
    old.keys().chain(new.keys()).all(|pool| scaled(old, new, pool) == scaled(new, old, pool))
}

fn position(name: &SteeredName, group: &PoolGroup<'_>, pool: &PoolId) -> Option<usize> {
    let wanted: &PoolEntry = name.entry_of(pool)?;
    group.entries.iter().position(|entry| std::ptr::eq(*entry, wanted))
}

/// Returns the millionths of a group's answers that each entry gets while all are healthy.
pub(crate) fn shares_under<'s>(
    name: &SteeredName,
    group: &PoolGroup<'_>,
    shifts: impl DoubleEndedIterator<Item = &'s Shift>,
) -> Vec<u32> {
    let mut shifted: BTreeMap<usize, u16> = BTreeMap::new();
    let (mut rest, mut oldest) = (WHOLE_SHARE, None);
    for shift in shifts.rev() {
        let at = position(name, group, &shift.pool).filter(|at| !shifted.contains_key(at));
        let Some(at) = at else { continue };
        let share = shift.per_mille.min(rest);
        shifted.insert(at, share);
        (rest, oldest) = (rest - share, Some(at));
    }
    let by = |weight: &dyn Fn(usize, &PoolEntry) -> u16| -> Option<Vec<u32>> {
        let weights = group.entries.iter().enumerate().map(|(at, it)| u32::from(weight(at, it)));
        let sum: u32 = weights.clone().sum();
        // Round up, because only a standby may have the share 0.
        (sum > 0).then(|| weights.map(|it| (u32::from(rest) * 1_000 * it).div_ceil(sum)).collect())
    };
    // The rest goes to standby pools only if no other pool can take it.
    let of_rest = by(&|at, entry| if shifted.contains_key(&at) { 0 } else { entry.weight })
        .or_else(|| by(&|at, _| u16::from(shifted.len() > 1 && Some(at) == oldest)))
        .or_else(|| by(&|at, _| u16::from(!shifted.contains_key(&at))))
        .unwrap_or_else(|| vec![u32::from(rest) * 1_000]);
    let own = |at| u32::from(shifted.get(&at).copied().unwrap_or(0)) * 1_000;
    of_rest.into_iter().enumerate().map(|(at, part)| own(at) + part).collect()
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

    /// Returns the millionths that a pool gets of the group that its shift applies to.
    pub(crate) fn millionths_of(&self, name: &DnsName, pool: &PoolId) -> u32 {
        let share = |name: &Arc<SteeredName>| {
            let group = shifted_groups(name, pool).into_iter().next()?;
            self.pool_millionths(name, &group).get(position(name, &group, pool)?).copied()
        };
        self.config.names.get(name).and_then(share).unwrap_or(0)
    }

    /// Drops the shifts whose pools have other declared shares than in `before`. An automatic rollback drops no
    /// shift for that reason, because no operator is there to accept the loss.
    ///
    /// A team may declare the shares that a protected shift gives. The shift then stays, so that the team's next apply
    /// cannot move the clients back.
    pub(crate) fn reconcile_shifts(&mut self, before: &Self, is_rollback: bool, by: Sender<'_>) {
        let is_team = self.has(Feature::DeclaredShifts) && before.app_grant(by).is_some();
        let (config, keeps_shares) = (Arc::clone(&self.config), self.has(Feature::KeptSettings));
        for name in before.shifts.keys() {
            let both = before.config.names.get(name).zip(config.names.get(name));
            let survives = |shift: &Shift| {
                both.is_some_and(|(old, new)| {
                    let is_declared = is_team
                        && shift.origin.is_protected
                        && before.gives_shares_of(new, &shift.pool);
                    let [old, new] = [old, new].map(|name| weights_beside(name, &shift.pool));
                    old == new
                        || is_declared
                        || (keeps_shares
                            && !new.is_empty()
                            && (is_rollback || has_same_shares(&old, &new)))
                })
            };
            self.edit_shifts(name, |shifts| shifts.retain(survives));
            if let Some((_, new)) = both.filter(|_| keeps_shares && !is_rollback) {
                self.pin_standbys(before, new);
            }
        }
    }

    /// Returns whether the pools beside `pool` already get the shares that `declared` gives them without any shift.
    fn gives_shares_of(&self, declared: &SteeredName, pool: &PoolId) -> bool {
        shifted_groups(declared, pool).first().is_some_and(|group| {
            let mut shares = group.entries.iter().zip(shares_under(declared, group, [].iter()));
            shares.all(|(entry, share)| {
                self.millionths_of(&declared.name, &entry.pool).abs_diff(share) <= STEP_MILLIONTHS
            })
        })
    }

    /// Keeps a new standby from taking clients that a shift has pushed to the other standbys. Each of those gets a shift
    /// of the same revision, which ends with the original.
    fn pin_standbys(&mut self, before: &Self, name: &SteeredName) {
        let mut pins = Vec::new();
        for entry in name
            .pools
            .iter()
            .filter(|it| it.weight == 0 && self.shift_of(&name.name, &it.pool).is_none())
        {
            let [was, is] =
                [before, self].map(|state| state.millionths_of(&name.name, &entry.pool));
            let beside = weights_beside(name, &entry.pool);
            let cause = self
                .shifts_of(&name.name)
                .iter()
                .rfind(|it| is < was && beside.contains_key(&it.pool));
            pins.extend(cause.map(|it| Shift {
                pool: entry.pool.clone(),
                per_mille: was.div_ceil(1_000) as u16,
                ..it.clone()
            }));
        }
        self.edit_shifts(&name.name, |shifts| {
            shifts.splice(..0, pins);
            shifts.sort_by_key(|shift| shift.changed);
        });
    }

    /// Describes the shifts of one pool for the audit trail.
    pub(crate) fn describe_shifts(&self, name: &DnsName, pool: &PoolId) -> String {
        let describe = |shift: &Shift| {
            let until = shift.expires_ms.map(|at| format!(" until {at} ms")).unwrap_or_default();
            format!("{}{until}", format_per_mille(shift.per_mille))
        };
        let own = self.shifts_of(name).iter().rev().filter(|shift| shift.pool == *pool);
        let texts = Vec::from_iter(own.map(describe));
        if texts.is_empty() { "share as declared".to_owned() } else { texts.join(", then ") }
    }

    pub(crate) fn next_shift_expiry(&self) -> Option<u64> {
        self.shifts.values().flatten().filter_map(|shift| shift.expires_ms).min()
    }

    pub(crate) fn expire_shifts(&mut self) -> Vec<Expired> {
        let (shifts, now_ms, mut ended) = (Arc::clone(&self.shifts), self.time_ms, Vec::new());
        for (name, all) in shifts.iter() {
            for shift in all.iter().filter(|it| it.expires_ms.is_some_and(|at| at <= now_ms)) {
                let before = self.describe_shifts(name, &shift.pool);
                self.edit_shifts(name, |shifts| shifts.retain(|other| other != shift));
                let object = format!("shift of pool {} in {name}", shift.pool);
                ended.push(Expired {
                    object,
                    before,
                    after: self.describe_shifts(name, &shift.pool),
                });
            }
        }
        ended
    }
}
