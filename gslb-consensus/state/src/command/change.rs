//! The interface between a command and the log, authorization, safety checks, the audit trail and `undo`.

use crate::config::changed_objects::ChangedObject;
use crate::{Caller, Envelope, Generation, Reply, Role, State};
use gslb_model::{Config, Pool, PoolId, RegionId};
use std::sync::Arc;

/// The behaviour of one kind of command. The command's entry in `command::table` defines its required role, its scope
/// and whether it can be undone.
pub(crate) trait Change {
    /// Returns a short description for the audit trail and logs, worded as the given format generation requires.
    fn summary(&self, generation: Generation) -> String;

    /// Describes the affected object before and after the change. Automatic reports describe none.
    fn before_and_after(&self, _before: &State, _after: &State) -> (String, String) {
        Default::default()
    }

    /// Applies the command. Returns the ID of the node or drill that it created, if any.
    ///
    /// If the command is refused, the caller rolls back any partial changes.
    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply>;
}

/// Properties shared by all commands of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rules {
    /// The minimum role required. Commands that only nodes send require the admin role.
    pub(crate) role: Role,
    /// Whether the command can steer clients elsewhere. If so, safety rules and capacities are checked.
    pub(crate) moves_traffic: bool,
    pub(crate) audited: bool,
}

impl Rules {
    /// Rules for operator commands that steer traffic.
    pub(crate) const STEERING: Self =
        Self { role: Role::Operator, moves_traffic: true, audited: true };
    /// Rules for operator commands that do not move traffic directly.
    pub(crate) const OPERATING: Self =
        Self { role: Role::Operator, moves_traffic: false, audited: true };
    /// Rules for admin commands that manage nodes, users and safety rules.
    pub(crate) const ADMINISTRATION: Self =
        Self { role: Role::Admin, moves_traffic: false, audited: true };
    /// Rules for automatic reports from nodes.
    pub(crate) const REPORT: Self =
        Self { role: Role::Admin, moves_traffic: false, audited: false };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The command sets a region's traffic in one pool or in all pools. It conflicts with a running drill on that
    /// region.
    Traffic(RegionId, Option<PoolId>),
    Within(RegionId, Option<PoolId>),
    /// The command affects these regions. The list is empty if the command's target does not exist; `apply` then
    /// refuses the command.
    Regions(Vec<RegionId>),
    /// The command affects these regions in these pools.
    Pools(Vec<(PoolId, RegionId)>),
    Objects(Vec<ChangedObject>),
    Cluster,
}

impl Scope {
    /// Converts the scope `Traffic` to `Within`, which covers the same region but does not conflict with drills.
    /// Returns any other scope unchanged.
    pub(crate) fn within(self) -> Self {
        match self {
            Self::Traffic(region, pool) => Self::Within(region, pool),
            other => other,
        }
    }

    /// Returns the pools whose answers a command with this scope can change.
    pub(crate) fn pools<'c>(&self, config: &'c Config) -> Vec<&'c Arc<Pool>> {
        let one = match self {
            Self::Traffic(_, Some(one)) | Self::Within(_, Some(one)) => config.pools.get(one),
            _ => return config.pools.values().filter(|pool| self.affects(pool)).collect(),
        };
        one.into_iter().filter(|pool| self.affects(pool)).collect()
    }

    fn affects(&self, pool: &Pool) -> bool {
        let has = |region: &RegionId| pool.reaches(region);
        match self {
            Self::Traffic(region, one) | Self::Within(region, one) => {
                one.as_ref().is_none_or(|one| *one == pool.id) && has(region)
            }
            Self::Regions(regions) => regions.iter().any(has),
            Self::Pools(pools) => pools.iter().any(|(id, region)| *id == pool.id && has(region)),
            Self::Objects(_) | Self::Cluster => true,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Sender<'e> {
    pub name: &'e str,
    /// How the sender authenticated. `None` for log entries of format 1, which do not record it.
    pub caller: Option<&'e Caller>,
}

impl<'e> Sender<'e> {
    pub(crate) fn from_envelope(envelope: &'e Envelope) -> Self {
        Self { name: &envelope.actor, caller: envelope.caller.as_ref() }
    }
}

pub(crate) fn describe_both(
    before: &State,
    after: &State,
    describe: impl Fn(&State) -> String,
) -> (String, String) {
    (describe(before), describe(after))
}

/// Audit text for an object that does not exist.
pub(crate) const NONE: &str = "none";

pub(crate) fn or_none(text: Option<String>) -> String {
    text.unwrap_or_else(|| NONE.to_owned())
}
