//! Anycast tests.
//!
//! Nodes announce routes to real routers in network namespaces. The tests cause failures, then check routes and answers.

mod last_site;
mod outages;
mod routers;
