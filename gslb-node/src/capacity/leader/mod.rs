//! The leader's tasks that move traffic away from busy regions. A region sheds load if its demand exceeds its capacity,
//! or if its load balancers exceed a limit. The leader also commits the percentage of servers that are up behind each
//! load balancer.
//!
//! ```text
//! demand above a capacity -------------------------------------+-> load_shedding -> SetLoadShedding
//! load balancers above a limit -> error_limits -> load_limits -'
//! failed requests with degrade = "auto" -> pool_errors, with the steps of load_limits -> ShedErrors
//! servers that load balancers report as up -> server_shares -> PutServerShares
//! ```

mod error_limits;
#[cfg(test)]
mod error_limits_tests;
mod load_limits;
pub(crate) mod load_shedding;
pub(crate) mod pool_errors;
#[cfg(test)]
mod pool_errors_tests;
pub(crate) mod server_shares;
