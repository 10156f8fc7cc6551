//! Snapshot format 3, which predates format generations.
//!
//! This format is still written, because a cluster of format generation 1 may have members that cannot read newer
//! formats. It omits only fields that require generation 2.

use super::layout_1::ConfigV1;
use crate::{
    Access, Audit, DesiredRoles, HealthTable, NodeRecord, Override, OverrideTarget, Sessions,
    SharedMap, State, Weights,
};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct StateV3 {
    pub(crate) history: u32,
    pub(crate) index: u64,
    pub(crate) time_ms: u64,
    pub(crate) config: ConfigV1,
    pub(crate) config_index: u64,
    pub(crate) serials: Arc<SharedMap<DnsName, u32>>,
    pub(crate) weights: Arc<Weights>,
    pub(crate) overrides: Arc<BTreeMap<OverrideTarget, Override>>,
    pub(crate) health: Arc<HealthTable>,
    pub(crate) nodes: Arc<BTreeMap<u64, NodeRecord>>,
    pub(crate) last_node_id: u64,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) access: Arc<Access>,
    pub(crate) desired_roles: Arc<DesiredRoles>,
}

impl StateV3 {
    /// Converts a state to format 3, sharing its parts. Returns `None` if the format cannot represent the
    /// configuration.
    pub(crate) fn from_state(state: &State) -> Option<Self> {
        Some(Self {
            history: state.history,
            index: state.index,
            time_ms: state.time_ms,
            config: ConfigV1::from_current(&state.config)?,
            config_index: state.config_index,
            serials: Arc::clone(&state.serials),
            weights: super::snapshot::plain_weights(state),
            overrides: Arc::clone(&state.overrides),
            health: super::snapshot::unconfirmed_health(state),
            nodes: Arc::clone(&state.nodes),
            last_node_id: state.last_node_id,
            sessions: Arc::clone(&state.sessions),
            audit: Arc::clone(&state.audit),
            access: Arc::clone(&state.access),
            desired_roles: Arc::clone(&state.desired_roles),
        })
    }
}

impl From<StateV3> for State {
    fn from(v3: StateV3) -> Self {
        Self {
            history: v3.history,
            index: v3.index,
            time_ms: v3.time_ms,
            config: Arc::new(v3.config.into()),
            config_index: v3.config_index,
            serials: v3.serials,
            weights: v3.weights,
            overrides: v3.overrides,
            health: v3.health,
            nodes: v3.nodes,
            last_node_id: v3.last_node_id,
            sessions: v3.sessions,
            audit: v3.audit,
            access: v3.access,
            desired_roles: v3.desired_roles,
            ..Self::default()
        }
    }
}
