//! How the clients of each steered name are doing: harmed, moved or well. `status`, `names`, incidents, webhooks, the
//! metrics, the history and the console all take it from here.
//!
//! ```text
//! load balancers --> balancers: present rates --------------------+
//! served state --> destinations: the endpoints of each name --> requests: rates and error periods --+
//! served state --> conditions: the worst effect on each name <--------------------------------------'
//!                      |--> incidents and their history
//!                      `--> names: with the share, the cause, and whether it is planned --> screens, metrics
//! ```
//!
//! [`conditions::Condition::effect`] is the only place that decides whether a name is harmed. `advice` and
//! `harmful_changes` decide which commands would help its clients.

pub(crate) mod advice;
pub(crate) mod balancers;
pub(crate) mod conditions;
pub(crate) mod destinations;
pub(crate) mod effect;
pub(crate) mod error_period;
pub(crate) mod harmful_changes;
pub(crate) mod metrics;
pub(crate) mod names;
pub(crate) mod rate;
pub(crate) mod requests;
pub(crate) mod warnings;

use gslb_state::{Checks, ServedState};
use requests::Requests;

/// Everything from which the clients of a name are judged.
#[derive(Clone, Copy)]
pub(crate) struct Evidence<'e> {
    pub(crate) state: &'e ServedState,
    pub(crate) checks: &'e Checks,
    pub(crate) requests: &'e Requests,
    /// The present cluster time, in ms since 1970.
    pub(crate) now_ms: u64,
}
