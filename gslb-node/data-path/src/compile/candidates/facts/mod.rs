//! The facts about each candidate of a name. No rule here depends on whether the name has an alternative.
//!
//! ```text
//! state --[endpoint]--> facts of each endpoint --[addresses]--> facts of each address
//!                                  `--[nested: an alias takes the result of its steered name]--^
//! ```

mod addresses;
mod endpoint;
mod fenced_drill;
mod held;
mod nested;

pub(super) use endpoint::{endpoints, needs_judging};
pub(super) use fenced_drill::needed_by_fences;
pub(super) use held::ActiveHolds;

use super::Cause;
use crate::compile::pool::rulings::{AddressWeight, Grade};
use crate::steer::Avoidance;
use gslb_model::{Endpoint, MonitorId, Pool, PoolId, RegionId};
use gslb_state::health::{FailureKind, HeldFailure};
use gslb_state::sites::PathState;
use gslb_state::{EndpointState, Health, Severity, StateSource};
use std::net::IpAddr;

/// A pool, and the way in which a name uses it.
#[derive(Clone, Copy)]
pub(super) struct UsedPool<'s> {
    pub(super) pool: &'s Pool,
    pub(super) role: Role,
    pub(super) is_canary: bool,
}

/// The conditions under which a name uses a working candidate. Behind an alias, the greatest role on the way counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Regular,
    /// The region has fewer working endpoints than its `min_healthy`.
    BelowMinHealthy,
    /// The candidate is part of a declared `all_down` answer.
    Fallback,
}

/// A failure that counts only if the name has an alternative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnconfirmedFailure {
    /// The node in the endpoint's site has lost its uplink.
    Uplink,
    /// The members no longer find the host name of an endpoint without a monitor. The clients' resolvers still may.
    DeletedHost,
    /// Only this node finds the candidate down, and the name is held at its site. This failure never counts.
    HeldByName,
    /// The candidate is the last leader of an election in which no server passes, or a nested name is held there.
    LastResort,
    /// So many endpoints failed at once that the check may be broken.
    Brake(HeldFailure),
}

/// A reason to move clients away from a working endpoint: a drill, the weight 0 of its site, or deleted addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Withdrawal {
    pub(super) source: StateSource,
    /// The share of its traffic that the endpoint should keep, in per mille.
    pub(super) kept: u16,
}

impl Withdrawal {
    const fn complete(source: StateSource) -> Self {
        Self { source, kept: 0 }
    }
}

/// The pool and the region of an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Home<'s> {
    pub(super) pool: &'s PoolId,
    pub(super) region: &'s RegionId,
}

/// What is known about an address or a CNAME target that a name could return, before the name decides.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts<'s> {
    // The name's own endpoint, which may be an alias.
    pub(super) pool: &'s Pool,
    pub(super) entry: &'s Endpoint,
    /// The state of `entry` itself, without its addresses and nested names.
    pub(super) entry_state: EndpointState,
    /// Whether `entry` is a standby that waits while the active site of a name with manual failback may recover.
    pub(super) is_held_back: bool,

    // The final endpoint. It differs from `entry` only behind an alias to a steered name.
    pub(super) origin: &'s Endpoint,
    pub(super) home: Home<'s>,
    pub(super) address: Option<IpAddr>,
    /// The region in which the clients arrive, even behind an alias that is forced up. A fallback address has none.
    pub(super) final_region: Option<&'s RegionId>,
    pub(super) is_nested: bool,
    /// Whether every nested name on the way gives the candidate to some client.
    pub(super) is_offered: bool,
    /// The weight that the nested names on the way give the candidate, among those behind `entry`.
    pub(super) weight: AddressWeight,

    // The results of its check.
    pub(super) check: Option<&'s MonitorId>,
    /// Whether the committed votes show that `check` passes, and the brake holds no failure of the endpoint.
    pub(super) passes: bool,
    /// The time of the failure, while the committed health is down.
    pub(super) failed_ms: Option<u64>,
    /// The kind of the endpoint's committed or held failure. `force up` and elections overrule it.
    pub(super) failure: Option<FailureKind>,
    /// Whether the endpoint is forced up although `check` fails.
    pub(super) hides_failure: bool,
    /// A failure that the brake of the pool does not hold, but that a broken check could explain.
    pub(super) unbraked_failure: Option<&'s Health>,
    pub(super) unconfirmed: Option<UnconfirmedFailure>,
    /// The avoidance that the endpoint's degradation calls for. `grade` has the avoidance that already applies.
    pub(super) degraded: Avoidance,
    pub(super) severity: Option<Severity>,
    /// The state of the network path from the clients' continent. `None` if the path works.
    pub(super) path: Option<PathState>,

    // The settings of the file and of operators.
    pub(super) role: Role,
    pub(super) is_canary: bool,
    /// Whether a region on the way to the candidate has the runtime weight 0.
    pub(super) has_weight_0: bool,
    pub(super) withdrawal: Option<Withdrawal>,
    /// The setting that takes the most clients from the candidate. It is collected only for reports.
    pub(super) setting: Option<Cause<'s>>,

    /// The grade that the candidate has in its own pool, and keeps unless the name decides otherwise.
    pub(super) grade: Grade,
}

impl Facts<'_> {
    pub(super) fn is_ipv6(&self) -> bool {
        self.address.is_some_and(|address| address.is_ipv6())
    }

    /// Returns whether the candidate is up without any doubt.
    pub(super) fn works(&self) -> bool {
        self.grade.state == EndpointState::Up && self.unconfirmed.is_none()
    }

    /// Returns whether the candidate can take the clients of another one. Ignores its degradation, weight and
    /// withdrawal.
    pub(super) fn can_take_over(&self) -> bool {
        self.works() && self.is_offered && self.role == Role::Regular
    }
}
