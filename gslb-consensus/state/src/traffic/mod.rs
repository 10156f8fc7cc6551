//! The controls that move traffic at run time, and the effective state of endpoints and regions that results from them.
//!
//! ```text
//! sender    command                          stored by         combined by
//!
//! operator  set_override, clear_override, -> overrides, stack -> endpoint_state -+
//!           by_address, by_app                                   (with health)   |
//! operator  set_weight --------------------> weights, weight_expiry -------------+
//! leader    set_load_shedding -------------> load_shedding -+                    +-> region_in_pool
//! leader    error_shares (ShedErrors) -----> error_shares --+--> reductions -----+
//! schedule  -------------------------------> slow_start ----+    (with drills)   |
//! schedule  -------------------------------> failback ---------------------------+
//!
//! operator  shift_pool --------------------> shifts -> the share of each pool in a name's answers
//! operator  split_pool --------------------> splits -> the weights of a pool's regions
//! ```
//!
//! A command checks its input and changes a table of `State`. `crate::schedule` then recomputes the derived tables of
//! `failback` and `slow_start`. Overrides, weights, splits and shifts can also expire in cluster time.
//!
//! `endpoint_state`, `reductions` and `region_in_pool` store nothing. They compute their results from the tables, for
//! answers, status reports and safety rules.

pub(crate) mod endpoint_state;
pub(crate) mod failback;
pub(crate) mod load_shedding;
pub(crate) mod overrides;
pub(crate) mod shifts;
pub(crate) mod slow_start;
pub(crate) mod weights;

mod by_address;
mod by_app;
mod clear_override;
mod error_shares;
mod reductions;
mod region_in_pool;
mod set_load_shedding;
mod set_override;
mod set_weight;
mod shift_pool;
mod split_pool;
#[cfg(test)]
mod split_tests;
mod splits;
mod stack;
mod weight_expiry;

#[cfg(test)]
mod shift_tests;
#[cfg(test)]
mod weight_expiry_tests;

pub use by_address::{
    AddressAction, AddressMatch, AddressRange, AddressSelection, OverrideAddresses, SavedOverride,
};
pub use by_app::OverrideApp;
pub use clear_override::ClearOverride;
pub use endpoint_state::{EndpointState, StateSource};
pub use error_shares::{ErrorShare, ErrorStep, ShedErrors};
pub use failback::{
    AbsentSites, ActiveSite, ActiveSites, AwaitingFailback, Inheritance, KnownSite, KnownSites,
    LinkedPools, LocalFailover, ManualSites, Outage, PlannedFailures, RecordFailovers, Resume,
    SettledFailover, SettledFailovers, SiteRole, SwitchCause, Switchover,
};
pub use overrides::{Override, OverrideKind, OverrideTarget};
pub use reductions::Cause;
pub use region_in_pool::{OutReason, RegionInPool};
pub use set_load_shedding::SetLoadShedding;
pub use set_override::SetOverride;
pub use set_weight::{AfterExpiry, SetWeight, TimeLimit};
pub use shift_pool::{ShiftPool, ShiftTo};
pub use shifts::{Shift, Shifts, shifted_groups};
pub use slow_start::{SlowStart, SlowStarts};
pub use split_pool::{SplitPool, SplitTo};
pub use splits::{PoolWeights, Split, Splits, format_shares, format_weights, shares_per_mille};
pub use stack::RestoreOverrides;
pub(crate) use stack::{APP_OVERRIDES_MAX, Edit};
pub use weight_expiry::{PreviousWeight, WeightExpiries, WeightExpiry};
pub use weights::{Dial, RuntimeWeight, WeightKey, Weights};
