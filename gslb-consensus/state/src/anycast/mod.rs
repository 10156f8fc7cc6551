//! Decides which sites announce the anycast addresses. A site stops announcing if its nodes fail their checks or if an
//! operator takes it out of service. At least `min_sites` sites stay announced.
//!
//! ```text
//! a node checks its own answers ----------> ReportAnnouncer --+
//! an operator drains or withdraws a site,                     |
//! or starts a drill ------> SetSiteRoute, StartSiteDrill -----+--> decide: `min_sites` stay announced --> Route
//! an override ends, a node is gone -----------------------------+                                            |
//!                                                              each node announces or withdraws BGP <----'
//! ```
//!
//! A node that cannot reach a leader decides by itself whether to withdraw its routes. It withdraws them if it no
//! longer answers queries, or if its checks fail and another site has promised to stay announced. One node, the last
//! resort, always keeps announcing (see [`Anycast::is_last_resort`]).

mod report_announcer;
mod set_min_sites;
mod set_site_route;
mod site_drill;
mod sites;

#[cfg(test)]
mod tests;

pub use report_announcer::ReportAnnouncer;
pub use set_min_sites::SetMinSites;
pub use set_site_route::SetSiteRoute;
pub use site_drill::{SiteDrill, SiteDrills, StartSiteDrill};
pub use sites::{Announcer, Anycast, Condition, Route, Site, SiteOverride, SiteOverrideKind};
