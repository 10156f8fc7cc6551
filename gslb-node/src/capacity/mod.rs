//! The load and capacity of regions. The load is measured in two ways: from the sampled queries of all nodes, and from
//! probes of load balancers. It is used to preview changes, refuse overloads, shed load and record a history.
//!
//! ```text
//! sampled queries of all nodes -> demand -> loads, projection -> previews, refusal of overloads
//! samples of all members -> regrouped: the demand under a planned file
//! probes of all nodes -> balancers ------------+-> leader: sheds load
//!                                              `-> history -> history_files: each minute, for eight days
//! demand, own probes -> last_hour: by name and pool, in memory
//! demand, history -> region_loss: the forecast of losing each region
//! demand, dynamic records -> broken_aliases: the names in use that lost their CNAME target
//! state -> lineups: the decisions that all these predictions share
//! ```

mod abandoned;
pub(crate) mod balancer_errors;
pub(crate) mod balancers;
pub(crate) mod broken_aliases;
pub(crate) mod demand;
pub(crate) mod history;
mod history_files;
pub(crate) mod last_hour;
pub(crate) mod leader;
mod lineups;
pub(crate) mod loads;
pub(crate) mod metrics;
pub(crate) mod projection;
pub(crate) mod region_loss;
pub(crate) mod regrouped;
pub(crate) mod uniform;
pub(crate) mod warnings;

use crate::context::Context;
use crate::dns::sampler::Sampler;
use crate::geoip::Geoip;
use crate::health::Probes;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;

pub(crate) struct Capacity {
    context: Arc<Context>,
    sampler: Sampler,
    geoip: Arc<Geoip>,
    probes: Arc<Probes>,
    history: history_files::LoadHistory,
    last_hour: Mutex<last_hour::LastHour>,
    /// The last demand report of each member.
    member_demand: demand::MemberDemandCache,
    cached_demand: loads::DemandCache,
    cached_probes: balancers::ProbeCache,
    losses: region_loss::LossForecasts,
    broken_aliases: Mutex<Vec<broken_aliases::BrokenAlias>>,
    /// The demand that is assumed while there are no queries.
    pub(crate) uniform_demand: Arc<uniform::UniformDemand>,
}

impl Capacity {
    pub(crate) fn new(
        context: Arc<Context>,
        sampler: Sampler,
        geoip: Arc<Geoip>,
        probes: Arc<Probes>,
        data: &Path,
    ) -> Self {
        Self {
            context,
            sampler,
            geoip,
            probes,
            history: history_files::LoadHistory::new(&data.join("load")),
            last_hour: Mutex::default(),
            member_demand: demand::MemberDemandCache::default(),
            cached_demand: loads::DemandCache::default(),
            cached_probes: balancers::ProbeCache::default(),
            losses: region_loss::LossForecasts::default(),
            broken_aliases: Mutex::default(),
            uniform_demand: Arc::default(),
        }
    }
}
