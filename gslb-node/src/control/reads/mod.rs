//! What operators read.

pub(crate) mod anycast_status;
pub(crate) mod arrivals;
pub(crate) mod audit;
pub(crate) mod clients;
pub(crate) mod explain;
pub(crate) mod explain_reasons;
pub(crate) mod flows;
pub(crate) mod health;
pub(crate) mod keys;
pub(crate) mod latency;
pub(crate) mod places;
pub(crate) mod probes;
pub(crate) mod queries;
pub(crate) mod ready;
pub(crate) mod records;
pub(crate) mod regions;
pub(crate) mod secondaries;
pub(crate) mod status;
pub(crate) mod summary;
pub(crate) mod wait;
pub(crate) mod zones;
