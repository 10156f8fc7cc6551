//! The routes that combine the views of all features: status, health, explanations, readiness and metrics. The cluster
//! overview and the wait for a revision use the reports of all nodes.
//!
//! ```text
//! features -> own_report -> other nodes -+-> overview: regions, endpoints, warnings, summary
//!         |                              `-> wait
//!         `-> clients, flows, names, explain, ready, metrics
//! ```
//!
//! The readers of the overview, the names and the flows share each result through `shared`. An overview is
//! also replaced when `progress` finds that a node has caught up.

pub(crate) mod affected_names;
pub(crate) mod clients;
mod diagnosis;
pub(crate) mod endpoints;
mod entity_tag;
pub(crate) mod explain;
mod explain_hidden;
mod explain_reasons;
mod explain_response;
mod explain_summary;
mod facts;
pub(crate) mod flows;
mod health_filter;
pub(crate) mod metrics;
mod name_status;
pub(crate) mod names;
pub(crate) mod overview;
pub(crate) mod own_report;
mod progress;
pub(crate) mod ready;
pub(crate) mod regions;
pub(crate) mod settings;
mod shared;
pub(crate) mod summary;
mod summary_harm;
mod summary_moves;
pub(crate) mod traffic_metrics;
pub(crate) mod wait;
