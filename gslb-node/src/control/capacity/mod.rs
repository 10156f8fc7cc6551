//! The load and capacity of regions.

pub(crate) mod balancers;
pub(crate) mod load_record;
pub(crate) mod loads;
pub(crate) mod projection;
