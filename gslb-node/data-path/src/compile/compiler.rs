//! Compiles the committed state and the GeoIP database into the serving set, rebuilding only the parts that changed.

use super::decision::answer_bodies::AnswerBodies;
use super::decision::client_hash::{StickySalts, draw_key};
use super::decision::decisions::encode_all_regions;
use super::decision::table::TableError;
use super::dnssec::signed_names::{SignedNames, SigningBacklog, SigningLimit};
use super::dnssec::signing::{Signer, ZoneKey, ZoneKeys};
use super::fences::ClosedFences;
use super::maps::{Map, Maps, MissingMap, TableLimits};
use super::pool::declared_names::DeclaredNames;
use super::published::{Published, Revision, Steered};
use super::zone::build::ZoneError;
use super::zone::built_names::BuiltNames;
use super::zone::inputs::Inputs;
use super::zone::steered_ids::SteeredIds;
use geo::{Field, OverlayError, PlacePatch, PlaceTable};
use gslb_model::{DnsName, RegionId};
use gslb_state::{ServedState, State};
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Maximum number of entries in the cache of encoded answers that is used during pre-signing. The cache has one entry
/// for each answer source (a pool with its policy).
const CACHED_BODIES_MAX: usize = 64;

/// An error in compiling a state. For a state that passed model validation, such an error is a bug.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompileError {
    #[error("{0}")]
    Zone(ZoneError),
    #[error("{0}: {1}")]
    Table(DnsName, TableError),
    #[error("{0}")]
    GeoIp(OverlayError),
}

/// Compiles successive states and caches the parts that stay the same. Clones share the cached data.
#[derive(Clone, Debug, Default)]
pub struct Compiler {
    seed: u64,
    /// Region IDs by region index. The list is append-only, because counters refer to regions by index.
    regions: Vec<RegionId>,
    geoip: Option<PatchedGeoIp>,
    closed_fences: ClosedFences,
    maps: Maps,
    pub(super) table_limits: TableLimits,
    /// The GeoIP database and the class maps that were built for a proposed state. They are kept for reuse in case that
    /// state is committed.
    next_geoip: Option<(PatchedGeoIp, Maps)>,
    declared: DeclaredNames,
    names: Option<BuiltNames>,
    /// The name table that was built for a proposed state. It is kept for reuse in case that state is committed.
    tried_names: Option<BuiltNames>,
    /// The signing keys of the signed zones.
    keys: Arc<ZoneKeys>,
    signed: SignedNames,
}

#[derive(Clone, Debug)]
struct PatchedGeoIp {
    base: Arc<PlaceTable>,
    patches: Arc<Vec<gslb_model::LocationOverride>>,
    patched: Arc<PlaceTable>,
}

impl Compiler {
    /// Creates a compiler with empty caches. `seed` protects the name hash against collision attacks and should stay
    /// secret.
    pub fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    /// Sets the signing keys for later compilations. `keys` must have an entry for every signed zone.
    pub fn set_keys(&mut self, keys: Arc<ZoneKeys>) {
        self.keys = keys;
    }

    /// Sets the GeoIP fields that this node lacks and another node has. In later compilations, the clients that a fence
    /// can only recognize by these fields get SERVFAIL.
    pub fn set_missing_fields(&mut self, fields: &BTreeSet<Field>) {
        self.closed_fences.set_missing(fields);
    }

    /// Takes over the results of `tried`, a clone of this compiler that has compiled a proposed state as a trial. The
    /// results can be reused if that state is committed.
    pub fn adopt_trial(&mut self, tried: Self) {
        let geoip_ptr =
            |compiler: &Self| compiler.geoip.as_ref().map(|places| Arc::as_ptr(&places.patched));
        if geoip_ptr(self) == geoip_ptr(&tried) {
            self.maps.adopt_trial(tried.maps);
        } else if let Some(places) = tried.geoip {
            self.next_geoip = Some((places, tried.maps));
        }
        self.tried_names = tried.names;
    }

    /// Recompiles all names of the last state into one table, which removes the separate table of recently changed
    /// names (the overlay). This can be slow, so run it on a clone of the compiler and then [adopt the
    /// names](Self::adopt_names).
    ///
    /// # Errors
    /// Fails if a key can no longer sign.
    pub fn compile_all_names(&mut self) -> Result<(), ZoneError> {
        self.tried_names = None;
        if let Some(known) = self.names.take() {
            self.names = Some(BuiltNames::new(self.seed, known.inputs)?);
        }
        Ok(())
    }

    /// Brings the compiled names of this clone up to date with `later`, the compiler from which it was cloned. Discards
    /// the compiled names if too much has changed since the cloning.
    pub fn catch_up(&mut self, later: &Self) {
        let both = self.names.take().zip(later.names.as_ref());
        self.names = both.and_then(|(own, later)| own.updated(&later.inputs));
    }

    /// Adopts the name table of a clone of this compiler, if that table has fewer changes since its last full
    /// compilation. Does nothing if the inputs of the two tables differ in anything other than DNS records.
    pub fn adopt_names(&mut self, copy: Self) {
        if let (Some(own), Some(other)) = (&mut self.names, copy.names)
            && other.names.overlay_size() < own.names.overlay_size()
            && other.inputs.differ_only_in_records(&own.inputs)
        {
            *own = other;
        }
    }

    /// Compiles a state into a fully signed serving set.
    ///
    /// # Errors
    /// Fails for a state that model validation should have rejected. The caller keeps the last good serving set.
    pub fn compile(
        &mut self,
        state: &ServedState,
        places: &Arc<PlaceTable>,
    ) -> Result<Published, CompileError> {
        let mut published = self.update(state, places)?;
        self.sign(&mut published, SigningLimit::All).map_err(CompileError::Zone)?;
        Ok(published)
    }

    /// Like [`Self::compile`], but does not sign the changed answers of signed names. They stay in the signing backlog
    /// for [`Self::sign`].
    ///
    /// Names in the backlog still refer to the previous class maps. After a structural change, such as a new
    /// configuration, these names must be signed before the result is served.
    ///
    /// # Errors
    /// As for [`Self::compile`].
    pub fn update(
        &mut self,
        state: &ServedState,
        places: &Arc<PlaceTable>,
    ) -> Result<Published, CompileError> {
        let geoip = self.patched_geoip(state, places)?;
        for id in state.config.regions.keys() {
            if !self.regions.contains(id) {
                self.regions.push(id.clone());
            }
        }
        let BuiltNames { names, ids, .. } = self.names(state).map_err(CompileError::Zone)?;
        let steering = self.steering_state(state, places);
        loop {
            let missing = self.maps.reconcile(&steering, &geoip, self.table_limits);
            if missing.is_empty() {
                break;
            }
            self.maps.add(missing.into_iter().map(MissingMap::build).collect());
        }
        let mut steered = self.declared.update(&steering, geoip, &self.regions, &self.maps)?;
        add_copies(&ids, &mut steered);
        self.signed.update(state, &self.keys, &ids, &mut steered).map_err(CompileError::Zone)?;
        let regions: Vec<Box<str>> = self.regions.iter().map(|r| r.as_str().into()).collect();
        Ok(Published {
            revision: Revision { history: state.history, index: state.index },
            names,
            steered,
            maps: self.maps.tables().to_vec(),
            regions: regions.into(),
            draw_key: draw_key(state),
            sticky_salts: StickySalts::new(state),
        })
    }

    /// Signs the answers of names in the signing backlog and stores the signatures in `published`. `published` must be
    /// the result of the last [`Self::update`].
    ///
    /// # Errors
    /// Fails if a signature is not available. `published` can still be served.
    pub fn sign(
        &mut self,
        published: &mut Published,
        limit: SigningLimit,
    ) -> Result<(), ZoneError> {
        self.signed.sign(&mut published.steered, limit)
    }

    pub fn signing_backlog(&self) -> SigningBacklog {
        self.signed.backlog()
    }

    /// Orders the signing backlog by the number of `queries` for each [`Steered::key`], highest first.
    pub fn sign_busiest_first(&mut self, queries: &HashMap<u64, u64>) {
        self.signed.prioritize(queries);
    }

    /// Pre-signs the answers of every region of a pool, so that the failure of a region needs no new signature.
    ///
    /// Stops early once `is_cancelled` is set.
    pub fn sign_ahead(&self, state: &State, is_cancelled: &AtomicBool) {
        let declared: Vec<_> = state.config.names.values().collect();
        let copies = self.names.iter().flat_map(|known| known.ids.copies());
        let copies = copies.filter(|copy| copy.rtype.is_none());
        let copies =
            copies.filter_map(|copy| Some((copy.name, *declared.get(copy.original.0 as usize)?)));
        let mut bodies = HashMap::new();
        let names = state.config.names.iter().chain(copies);
        for (owner, name) in names.take_while(|_| !is_cancelled.load(Ordering::Relaxed)) {
            let Some((apex, key)) = signing_key(state, &self.keys, owner) else { continue };
            for (source, ttl) in self.declared.sources(name) {
                if bodies.len() == CACHED_BODIES_MAX {
                    bodies.clear();
                }
                let bodies = bodies.entry(std::ptr::from_ref(source));
                let bodies = bodies.or_insert_with(|| encode_all_regions(source, ttl));
                // Ignore signing errors here. They are reported when the answer is actually needed.
                for (_, (rtype, ttl), rdatas) in bodies.iter().flat_map(AnswerBodies::rrsets) {
                    let _ = Signer { apex, key }.sign(owner.wire(), rtype, ttl, &rdatas);
                }
            }
        }
    }

    /// Returns the next class maps to build for a state. The caller builds them in parallel and [adds](Self::add_maps)
    /// them. The sizes of the built maps determine which maps are needed next, so repeat the call until it returns an
    /// empty list.
    ///
    /// # Errors
    /// Fails if the operator's prefixes cannot be added to the GeoIP database.
    pub fn missing_maps(
        &mut self,
        state: &State,
        places: &Arc<PlaceTable>,
    ) -> Result<Vec<MissingMap>, CompileError> {
        let geoip = self.patched_geoip(state, places)?;
        let steering = self.steering_state(state, places);
        Ok(self.maps.reconcile(&steering, &geoip, self.table_limits))
    }

    /// Returns `state` with the fences that this node can enforce with its GeoIP data.
    fn steering_state<'s>(&mut self, state: &'s State, places: &Arc<PlaceTable>) -> Cow<'s, State> {
        match self.closed_fences.config(&state.config, places) {
            Some(config) => Cow::Owned(State { config, ..state.clone() }),
            None => Cow::Borrowed(state),
        }
    }

    /// Returns the GeoIP table in use, and the maps that were built from it.
    pub fn active_maps(&self) -> Option<(Arc<PlaceTable>, Vec<Map>)> {
        Some((Arc::clone(&self.geoip.as_ref()?.patched), self.maps.active()))
    }

    pub fn add_maps(&mut self, maps: Vec<Map>) {
        self.maps.add(maps);
    }

    /// Returns the GeoIP database, overlaid with the locations that the operator has declared for prefixes.
    pub fn patched_geoip(
        &mut self,
        state: &State,
        base: &Arc<PlaceTable>,
    ) -> Result<Arc<PlaceTable>, CompileError> {
        let patches = &state.config.places;
        let fits =
            |cached: &PatchedGeoIp| Arc::ptr_eq(&cached.base, base) && cached.patches == *patches;
        if let Some(known) = self.geoip.as_ref().filter(|known| fits(known)) {
            return Ok(known.patched.clone());
        }
        if let Some((places, maps)) = self.next_geoip.take_if(|(places, _)| fits(places)) {
            self.maps = maps;
            return Ok(self.geoip.insert(places).patched.clone());
        }
        let patched = if patches.is_empty() {
            base.clone()
        } else {
            Arc::new(base.with_overlay(&overlay(patches)).map_err(CompileError::GeoIp)?)
        };
        self.maps = Maps::default();
        self.geoip = Some(PatchedGeoIp {
            base: base.clone(),
            patches: patches.clone(),
            patched: patched.clone(),
        });
        Ok(patched)
    }

    fn names(&mut self, state: &State) -> Result<BuiltNames, ZoneError> {
        let known = self.names.as_ref();
        let inputs = Inputs::of(state, &self.keys, known.map(|built| &built.inputs));
        // Keep the name table that was built for a proposed configuration. When the configuration changes, try to reuse
        // that table.
        let is_same_config = known.is_some_and(|built| built.inputs.has_same_zones(state));
        let tried = self.tried_names.take_if(|_| !is_same_config);
        let built = match known.into_iter().chain(&tried).find_map(|known| known.updated(&inputs)) {
            Some(built) => built,
            None => BuiltNames::new(self.seed, inputs)?,
        };
        Ok(self.names.insert(built).clone())
    }
}

/// Appends an entry to `steered` for each name that is served as a copy of a steered wildcard. Queries for a copy are
/// counted as queries for its wildcard.
fn add_copies(ids: &SteeredIds, steered: &mut Vec<Steered>) {
    let (table, bodies) = (Arc::default(), Arc::default());
    steered.resize(ids.count as usize, Steered { map: None, table, bodies, key: 0, signed: None });
    for copy in ids.copies() {
        let original = steered.get(copy.original.0 as usize).cloned();
        if let (Some(original), Some(entry)) = (original, steered.get_mut(copy.id.0 as usize)) {
            *entry = original;
        }
    }
}

/// Returns the apex and signing key of the zone that contains a steered name, or `None` if the zone is unsigned.
fn signing_key<'s>(
    state: &'s State,
    keys: &'s ZoneKeys,
    name: &DnsName,
) -> Option<(&'s [u8], &'s ZoneKey)> {
    let zone = &state.config.zone_of(name)?.name;
    Some((zone.wire(), keys.get(zone)?.as_ref()?))
}

pub(crate) fn overlay(patches: &[gslb_model::LocationOverride]) -> Vec<(geo::Prefix, PlacePatch)> {
    let patch = |p: &gslb_model::LocationOverride| {
        let patch = PlacePatch {
            continent: p.continent,
            country: p.country,
            subdivision: p.subdivision,
            city: p.city.as_deref().map(Into::into),
            location: p.location,
            ..PlacePatch::default()
        };
        (p.prefix, patch)
    };
    patches.iter().map(patch).collect()
}
