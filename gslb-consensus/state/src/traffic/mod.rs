//! Traffic controls for regions (weights, shifts, overrides, manual failback, slow start and load shedding), and the effective
//! endpoint state that results from them.

mod active_site;
pub(crate) mod endpoint_state;
mod known_sites;
mod linked_pools;
pub(crate) mod load_shedding;
pub(crate) mod manual_failback;
pub(crate) mod overrides;
pub(crate) mod shifts;
pub(crate) mod slow_start;
pub(crate) mod weights;

mod by_address;
mod by_app;
mod clear_override;
mod error_shares;
mod follow;
mod reductions;
mod region_in_pool;
mod resume;
mod set_load_shedding;
mod set_override;
mod set_weight;
mod shift_pool;
mod single_site;
mod site;
mod stack;
mod stale_sites;
mod switchover;
mod weight_expiry;

#[cfg(test)]
mod active_site_tests;
#[cfg(test)]
mod manual_failback_tests;
#[cfg(test)]
mod shift_tests;
#[cfg(test)]
mod site_tests;
#[cfg(test)]
mod slow_start_tests;
#[cfg(test)]
mod weight_expiry_tests;

pub use active_site::{ActiveSite, Outage, SwitchCause};
pub use by_address::{AddressAction, AddressMatch, AddressRange, OverrideAddresses, SavedOverride};
pub use by_app::OverrideApp;
pub use clear_override::ClearOverride;
pub use endpoint_state::{EndpointState, StateSource};
pub use error_shares::{ErrorShare, ErrorStep, ShedErrors};
pub use known_sites::{Inheritance, KnownSite, KnownSites, SiteRole};
pub use linked_pools::{LinkedPools, ManualSites};
pub use manual_failback::AwaitingFailback;
pub use overrides::{Override, OverrideKind, OverrideTarget};
pub use reductions::Cause;
pub use region_in_pool::{OutReason, RegionInPool};
pub use resume::Resume;
pub use set_load_shedding::SetLoadShedding;
pub use set_override::SetOverride;
pub use set_weight::{AfterExpiry, SetWeight, TimeLimit};
pub use shift_pool::{ShiftPool, ShiftTo};
pub use shifts::{Shift, Shifts, shifted_groups};
pub use slow_start::{SlowStart, SlowStarts};
pub use stack::RestoreOverrides;
pub(crate) use stack::{APP_OVERRIDES_MAX, Edit};
pub use switchover::Switchover;
pub use weight_expiry::{PreviousWeight, WeightExpiries, WeightExpiry};
pub use weights::{Dial, RuntimeWeight, WeightKey, Weights};
