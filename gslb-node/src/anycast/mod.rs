//! Anycast: the node announces the service addresses to its routers as long as it answers queries at them. Each node
//! reports the results of its self-checks, and the cluster commits which sites stay announced. If the cluster does not
//! respond, the node decides locally.
//!
//! ```text
//! self-checks --> health (rise, fall) --> report --> committed state: which sites stay announced
//!                        |                                       |
//!                        '--------> decision <-------------------'
//!                                      |  ^
//!                                      |  '-- other sites: promises to stay announced
//!                        a BGP session to each router: announced, draining or withdrawn
//! ```
//!
//! IPv4 and IPv6 are checked and announced separately. The cluster only tracks whole nodes, and a node fails if both
//! families fail.
//!
//! When the process exits, its TCP connections close and the routers drop its routes. Routes are withdrawn only if the
//! self-checks fail or an operator requests it. A lost leader, stale state and failed endpoints do not cause a
//! withdrawal.

mod announcer;
pub(crate) mod arrivals;
mod bgp;
mod decision;
mod drain;
mod health;
pub(crate) mod leader;
mod levels;
mod other_sites;
mod own_answers;
mod reporting;
mod routing;
pub(crate) mod status;
pub(crate) mod warnings;

use crate::config::Family;
use crate::telemetry::{Exposition, by};
use gslb_api::{AnycastReport, RouteState};
use std::fmt;
use std::sync::OnceLock;

pub use announcer::{Announcer, AnnouncerParams};
pub use health::OwnHealth;
pub use reporting::forget_routes;

/// The announcer of this node, once it has started. It stays empty on a node without `[anycast]`.
#[derive(Default)]
pub(crate) struct Anycast {
    pub(crate) announcer: OnceLock<Announcer>,
}

impl Anycast {
    /// Returns the state of the routes of this node, or `None` if it announces none.
    pub(crate) fn report(&self) -> Option<AnycastReport> {
        self.announcer.get().map(Announcer::status)
    }

    /// Promises to keep announcing `family`. Returns the duration of the promise in ms, or `None` if it is refused.
    fn stay_announced(&self, family: Family) -> Option<u64> {
        let stays = self.announcer.get()?.promise_to_stay(family)?;
        u64::try_from(stays.as_millis()).ok()
    }

    pub(crate) fn write_metrics(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let report = self.report();
        let routes = report
            .iter()
            .map(|report| (&report.site, f64::from(report.route == RouteState::Announced)));
        let help = "1 while this node announces its anycast routes";
        out.gauges("anycast_announced", help, by("site", routes))?;
        let routers = report.iter().flat_map(|report| &report.routers);
        let routers =
            by("router", routers.map(|router| (&router.address, f64::from(router.is_up))));
        out.gauges("anycast_session_up", "1 while there is a BGP session with the router", routers)
    }
}
