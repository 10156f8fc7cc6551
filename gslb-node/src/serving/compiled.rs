//! A serving set with its inputs, and the blocking steps that produce the next serving set.

use geo::PlaceTable;
use gslb_data_path::compile::pending_change::with_structure_of;
use gslb_data_path::compile::{Compiler, Published, SigningBacklog, SigningLimit, ZoneKeys};
use gslb_state::{ServedState, State};
use std::sync::Arc;

use super::inputs::Inputs;
use crate::compiling::build_maps;
use crate::dns::sampler::Sampler;
use crate::probe::with_suspects;

/// Maximum number of signatures that one urgent signing step creates. A step is urgent if it changes the answers that
/// clients get. This many signatures take about 20 ms of CPU time with ECDSA P-256.
const URGENT_SIGNATURES: usize = 500;
/// Maximum number of signatures that one non-urgent signing step creates. The limit is small because a failover may
/// have to wait for such a step.
const BACKGROUND_SIGNATURES: usize = 100;

#[derive(Clone)]
pub(super) struct Compiled {
    pub(super) published: Arc<Published>,
    /// The inputs that supplied the structure of the serving set: configuration, records, keys, latency table and GeoIP
    /// data.
    pub(super) built_from: Inputs,
    /// The inputs that supplied the traffic state of the serving set, such as health, drains and weights.
    pub(super) traffic_from: Inputs,
    /// The state that is served. It combines the configuration,
    /// records, keys, latency table and GeoIP data of `built_from` with the traffic state of `traffic_from`.
    pub(super) state: ServedState,
    pub(super) keys: Arc<ZoneKeys>,
    /// The GeoIP table, including the prefixes that operators have declared.
    pub(super) locations: Arc<PlaceTable>,
    pub(super) backlog: SigningBacklog,
    /// Whether the last step failed to obtain a signature.
    pub(super) lacks_signature: bool,
    defers_override: bool,
}

impl Compiled {
    /// Builds a serving set after a change to the configuration, records, keys, latency table or GeoIP data.
    ///
    /// A name in a signed zone keeps its previous answers until its new answers are signed. `limit` must therefore
    /// allow enough signatures to update every name.
    pub(super) fn build(
        compiler: &mut Compiler,
        inputs: Inputs,
        keys: Arc<ZoneKeys>,
        limit: SigningLimit,
    ) -> Result<Self, String> {
        compiler.set_keys(Arc::clone(&keys));
        compiler.set_missing_fields(&inputs.missing_fields);
        let (state, table) = (with_suspects(inputs.state.clone(), &inputs.suspects), &inputs.table);
        build_maps(compiler, &state, table)?;
        let mut published = compiler.update(&state, table).map_err(|error| error.to_string())?;
        compiler.sign(&mut published, limit).map_err(|error| error.to_string())?;
        Ok(Self {
            published: Arc::new(published),
            locations: compiler.patched_geoip(&state, table).map_err(|error| error.to_string())?,
            state: inputs.state.clone(),
            traffic_from: inputs.clone(),
            built_from: inputs,
            keys,
            backlog: compiler.signing_backlog(),
            lacks_signature: false,
            defers_override: false,
        })
    }

    /// Returns whether a later traffic state (such as health, drains and weights) can be applied to this serving set
    /// without a new build. That includes the state of a new history, so that failover does not wait for the build
    /// that follows a takeover.
    pub(super) fn can_follow(&self) -> bool {
        self.state.index > 0
    }

    pub(super) fn needs_update(&self, latest: &Inputs) -> bool {
        self.can_follow() && !self.traffic_from.has_same_traffic(latest)
    }

    /// Returns whether the next step changes the answers that clients get.
    fn is_urgent(&self, latest: &Inputs) -> bool {
        self.needs_update(latest) || self.backlog.outdated > 0
    }

    pub(super) fn has_backlog(&self) -> bool {
        self.backlog != SigningBacklog::default()
    }

    /// Returns whether the answers of all names reflect the traffic state of `traffic_from`.
    pub(super) fn is_current(&self) -> bool {
        self.backlog.outdated == 0 && !self.defers_override
    }

    /// Applies the traffic state of `latest`, and creates some of the signatures that are still outstanding.
    pub(super) fn step(
        &self,
        compiler: &mut Compiler,
        latest: Inputs,
        demand: &Sampler,
    ) -> Result<Self, String> {
        let limit = match self.is_urgent(&latest) {
            true => SigningLimit::SomeOutdated(URGENT_SIGNATURES),
            false => SigningLimit::Signatures(BACKGROUND_SIGNATURES),
        };
        self.update(compiler, latest, demand, limit)
    }

    /// Applies the traffic state (such as health, drains and weights) of `latest` to a serving set that is not active
    /// yet.
    ///
    /// Signs until every name has answers for that traffic state. A name with older answers could reintroduce an
    /// endpoint that the active serving set has already removed.
    pub(super) fn catch_up(
        &self,
        compiler: &mut Compiler,
        latest: Inputs,
        demand: &Sampler,
    ) -> Result<Self, String> {
        self.update(compiler, latest, demand, SigningLimit::Outdated)
    }

    fn update(
        &self,
        compiler: &mut Compiler,
        latest: Inputs,
        demand: &Sampler,
        limit: SigningLimit,
    ) -> Result<Self, String> {
        let mut next = self.clone();
        if self.needs_update(&latest) {
            next.state = latest.state.derive(|traffic| {
                let combined = with_structure_of(traffic, &self.state);
                next.defers_override = combined.defers_override;
                // The history number seeds the choice of region for sticky clients, so it belongs to the structure.
                State { history: self.state.history, ..combined.state }
            });
            let state = with_suspects(next.state.clone(), &latest.suspects);
            let published = compiler.update(&state, &self.built_from.table);
            next.published = Arc::new(published.map_err(|error| error.to_string())?);
            next.traffic_from = latest;
            let SigningBacklog { outdated, interim } = compiler.signing_backlog();
            if outdated + interim > 1 {
                compiler.sign_busiest_first(&demand.queries_by_name());
            }
        }
        next.lacks_signature = compiler.sign(Arc::make_mut(&mut next.published), limit).is_err();
        next.backlog = compiler.signing_backlog();
        Ok(next)
    }
}
