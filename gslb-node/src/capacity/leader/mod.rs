//! The leader's tasks that move traffic away from busy regions. A region sheds load if its demand exceeds its capacity,
//! or if its load balancers exceed a limit. The leader also commits the percentage of servers that are up behind each
//! load balancer.
//!
//! ```text
//! demand above a capacity, caused by a drill -> drill_aborts -> AbortDrill
//! demand above a capacity --------------------------+-> load_shedding -> SetLoadShedding
//! load balancers above a limit -> load_limits ------'
//! failed requests -> errors -> load_limits for `limits.errors`, or ShedErrors for `degrade = "auto"`
//! servers that load balancers report as up -> server_shares -> PutServerShares
//! ```
//!
//! `limit_steps` paces the steps of `load_limits`. `shares` and `ttls` have the calculations that these modules share.

mod drill_aborts;
pub(crate) mod errors;
mod limit_steps;
mod load_limits;
pub(crate) mod load_shedding;
pub(crate) mod server_shares;
mod shares;
mod ttls;
