//! Tests of health checks and failover.
//!
//! Nodes probe real servers. The tests stop and restart these servers, and check how the answers change.

mod addresses;
mod balancers;
pub(crate) mod checks;
mod degraded;
mod disabled_ipv6;
mod elections;
mod endpoint_monitors;
mod endpoint_sites;
mod endpoints;
mod failback;
mod haproxy;
mod host_lookups;
mod host_names;
mod incidents;
mod own_aliases;
mod paths;
mod policies;
mod probing_nodes;
mod tls;
