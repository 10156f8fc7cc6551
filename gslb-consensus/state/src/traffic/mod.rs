//! Traffic controls for regions (weights, shifts, overrides, manual failback, slow start and load shedding), and the effective
//! endpoint state that results from them.

pub(crate) mod endpoint_state;
pub(crate) mod load_shedding;
pub(crate) mod overrides;
pub(crate) mod shifts;
pub(crate) mod slow_start;
pub(crate) mod weights;

mod by_address;
mod by_app;
mod clear_override;
mod error_shares;
mod failback;
mod reductions;
mod region_in_pool;
mod set_load_shedding;
mod set_override;
mod set_weight;
mod shift_pool;
mod stack;
mod weight_expiry;

#[cfg(test)]
mod shift_tests;
#[cfg(test)]
mod weight_expiry_tests;

pub use by_address::{AddressAction, AddressMatch, AddressRange, OverrideAddresses, SavedOverride};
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
pub use stack::RestoreOverrides;
pub(crate) use stack::{APP_OVERRIDES_MAX, Edit};
pub use weight_expiry::{PreviousWeight, WeightExpiries, WeightExpiry};
pub use weights::{Dial, RuntimeWeight, WeightKey, Weights};
