//! The pages of the console.
//!
//! `serve` routes a request to a handler here. The handler reads from the API and fills its template in `templates/`,
//! and `frame` adds the common layout.

pub(super) mod apps;
pub(super) mod audit;
pub(super) mod change;
pub(super) mod clients;
mod confirmation;
pub(super) mod drills;
pub(super) mod emergency;
pub(super) mod events;
pub(super) mod explain;
pub(super) mod names;
pub(super) mod nodes;
pub(super) mod overview;
pub(super) mod paths;
pub(super) mod region;
pub(super) mod runbook;
mod steps;
pub(super) mod undo;
pub(super) mod zones;
