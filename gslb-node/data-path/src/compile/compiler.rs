//! From the agreed state and the place data to the serving set, building anew only what changed.

use super::decision::answer_bodies::AnswerBodies;
use super::decision::decisions::every_region;
use super::decision::table::TableFault;
use super::dnssec::signed_names::{SignedNames, SigningBacklog, SigningLimit};
use super::dnssec::signing::{Signer, ZoneKey, ZoneKeys};
use super::maps::{Map, Maps, MissingMap, TableLimits};
use super::pool::declared_names::DeclaredNames;
use super::published::{Published, Revision, Steered};
use super::zone::build::ZoneFault;
use super::zone::built_names::BuiltNames;
use super::zone::inputs::Inputs;
use super::zone::steered_ids::SteeredIds;
use geo::{OverlayError, PlacePatch, PlaceTable};
use gslb_model::limits::ANSWERS_MAX;
use gslb_model::{DnsName, RegionId};
use gslb_state::State;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The number of tables whose answers are kept for further names during pre-signing.
const CACHED_BODIES_MAX: usize = 64;

/// Why a state cannot be compiled. What the model lets through must not end here: it is a bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CompileFault {
    Zone(ZoneFault),
    Table(DnsName, TableFault),
    Places(OverlayError),
}

impl fmt::Display for CompileFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Zone(fault) => fault.fmt(f),
            Self::Table(name, fault) => write!(f, "{name}: {fault}"),
            Self::Places(fault) => fault.fmt(f),
        }
    }
}

impl std::error::Error for CompileFault {}

/// Compiles one state after the other, keeping what stays the same. A copy shares what is kept.
#[derive(Clone, Debug, Default)]
pub struct Compiler {
    seed: u64,
    /// What region indexes mean; only ever added to, since counters are kept by index.
    regions: Vec<RegionId>,
    places: Option<LaidPlaces>,
    maps: Maps,
    pub(super) table_limits: TableLimits,
    /// Place data that may come next, with the maps of it.
    next_places: Option<(LaidPlaces, Maps)>,
    declared: DeclaredNames,
    names: Option<BuiltNames>,
    /// Those of a state that was tried and may come next.
    tried_names: Option<BuiltNames>,
    /// What the signed zones are signed with.
    keys: Arc<ZoneKeys>,
    signed: SignedNames,
}

#[derive(Clone, Debug)]
struct LaidPlaces {
    base: Arc<PlaceTable>,
    patches: Arc<Vec<gslb_model::PlacePatch>>,
    laid: Arc<PlaceTable>,
}

impl Compiler {
    /// A compiler that has nothing to keep. `seed` guards the hash of names: it should not be known outside.
    pub fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    /// Signs with these keys from now on. Each signed zone must be among them.
    pub fn set_keys(&mut self, keys: Arc<ZoneKeys>) {
        self.keys = keys;
    }

    /// Takes over what a copy has built for a state that may come next.
    pub fn take_over(&mut self, tried: Self) {
        let laid = |of: &Self| of.places.as_ref().map(|places| Arc::as_ptr(&places.laid));
        if laid(self) == laid(&tried) {
            self.maps.take_over(tried.maps);
        } else if let Some(places) = tried.places {
            self.next_places = Some((places, tried.maps));
        }
        self.tried_names = tried.names;
    }

    /// Compiles all names of the last state together, so that queries and changes need no overlay. It may take long, and
    /// is for a copy: the compiler [takes them over](Self::take_over_names).
    ///
    /// # Errors
    /// A key does not sign any more.
    pub fn compile_all_names(&mut self) -> Result<(), ZoneFault> {
        self.tried_names = None;
        if let Some(known) = self.names.take() {
            self.names = Some(BuiltNames::new(self.seed, known.inputs)?);
        }
        Ok(())
    }

    /// Compiles into its names what changed for a `later` compiler meanwhile, if that is not too much.
    pub fn catch_up(&mut self, later: &Self) {
        let both = self.names.take().zip(later.names.as_ref());
        self.names = both.and_then(|(own, later)| own.changed(&later.inputs));
    }

    /// Goes on with the names of a copy, unless its own have a smaller overlay by now.
    pub fn take_over_names(&mut self, copy: Self) {
        if let (Some(own), Some(other)) = (&mut self.names, copy.names)
            && other.names.overlay_size() < own.names.overlay_size()
            && other.inputs.are_like(&own.inputs)
        {
            *own = other;
        }
    }

    /// The serving set of a state.
    ///
    /// # Errors
    /// A state that the model should have refused; the caller keeps the last good set.
    pub fn compile(
        &mut self,
        state: &State,
        places: &Arc<PlaceTable>,
    ) -> Result<Published, CompileFault> {
        let mut published = self.update(state, places)?;
        self.sign(&mut published, SigningLimit::All).map_err(CompileFault::Zone)?;
        Ok(published)
    }

    /// Like [`Self::compile`], but leaves the changed answers of signed names in the backlog for [`Self::sign`].
    ///
    /// Outdated names refer to the previous maps. If the structure of the state has changed, they must be signed
    /// before the result is served.
    ///
    /// # Errors
    /// As for [`Self::compile`].
    pub fn update(
        &mut self,
        state: &State,
        places: &Arc<PlaceTable>,
    ) -> Result<Published, CompileFault> {
        let laid = self.places(state, places)?;
        for id in state.config.regions.keys() {
            if !self.regions.contains(id) {
                self.regions.push(id.clone());
            }
        }
        let BuiltNames { names, ids, .. } = self.names(state).map_err(CompileFault::Zone)?;
        loop {
            let missing = self.maps.follow(state, &laid, self.table_limits);
            if missing.is_empty() {
                break;
            }
            self.maps.add(missing.into_iter().map(MissingMap::build).collect());
        }
        let mut steered = self.declared.update(state, laid, &self.regions, &self.maps)?;
        add_copies(&ids, &mut steered);
        self.signed.update(state, &self.keys, &ids, &mut steered).map_err(CompileFault::Zone)?;
        let regions: Vec<Box<str>> = self.regions.iter().map(|r| r.as_str().into()).collect();
        Ok(Published {
            revision: Revision { history: state.history, index: state.index },
            names,
            steered,
            maps: self.maps.tables().to_vec(),
            regions: regions.into(),
            draw_key: draw_key(state),
        })
    }

    /// Signs names of the backlog, and updates `published`, which must be the result of the last [`Self::update`].
    ///
    /// # Errors
    /// A signature is not available. `published` can still be served.
    pub fn sign(
        &mut self,
        published: &mut Published,
        limit: SigningLimit,
    ) -> Result<(), ZoneFault> {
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
    /// It stops early once `is_cancelled` is set.
    pub fn sign_ahead(&self, state: &State, is_cancelled: &AtomicBool) {
        let declared: Vec<_> = state.config.names.values().collect();
        let copies = self.names.iter().flat_map(|known| known.ids.copies());
        let copies = copies.filter(|copy| copy.rtype.is_none());
        let copies =
            copies.filter_map(|copy| Some((copy.name, *declared.get(copy.of.0 as usize)?)));
        let mut bodies = HashMap::new();
        let names = state.config.names.iter().chain(copies);
        for (owner, name) in names.take_while(|_| !is_cancelled.load(Ordering::Relaxed)) {
            let Some((apex, key)) = signing_key(state, &self.keys, owner) else { continue };
            let Some((source, ttl)) = self.declared.source(name) else { continue };
            let most = source.policy.as_ref().map_or(ANSWERS_MAX, |policy| policy.max_answers);
            if bodies.len() == CACHED_BODIES_MAX {
                bodies.clear();
            }
            let bodies = bodies.entry(std::ptr::from_ref(source));
            let bodies = bodies.or_insert_with(|| every_region(&source.view, most.into(), ttl));
            // Errors are reported when the answer is needed.
            for (_, (rtype, ttl), rdatas) in bodies.iter().flat_map(AnswerBodies::rrsets) {
                let _ = Signer { apex, key }.sign(owner.wire(), rtype, ttl, &rdatas);
            }
        }
    }

    /// Returns the next maps that a state needs, to be built side by side and [added](Self::add_maps). Their sizes decide
    /// which ones follow: call it again until it returns none.
    ///
    /// # Errors
    /// Prefixes that the place data cannot hold.
    pub fn missing_maps(
        &mut self,
        state: &State,
        places: &Arc<PlaceTable>,
    ) -> Result<Vec<MissingMap>, CompileFault> {
        let laid = self.places(state, places)?;
        Ok(self.maps.follow(state, &laid, self.table_limits))
    }

    pub fn add_maps(&mut self, maps: Vec<Map>) {
        self.maps.add(maps);
    }

    /// The place data with the operator's prefixes over it.
    pub fn places(
        &mut self,
        state: &State,
        base: &Arc<PlaceTable>,
    ) -> Result<Arc<PlaceTable>, CompileFault> {
        let patches = &state.config.places;
        let fits = |of: &LaidPlaces| Arc::ptr_eq(&of.base, base) && of.patches == *patches;
        if let Some(known) = self.places.as_ref().filter(|known| fits(known)) {
            return Ok(known.laid.clone());
        }
        if let Some((places, maps)) = self.next_places.take_if(|(places, _)| fits(places)) {
            self.maps = maps;
            return Ok(self.places.insert(places).laid.clone());
        }
        let laid = if patches.is_empty() {
            base.clone()
        } else {
            Arc::new(base.with_overlay(&overlay(patches)).map_err(CompileFault::Places)?)
        };
        self.maps = Maps::default();
        self.places =
            Some(LaidPlaces { base: base.clone(), patches: patches.clone(), laid: laid.clone() });
        Ok(laid)
    }

    fn names(&mut self, state: &State) -> Result<BuiltNames, ZoneFault> {
        let known = self.names.as_ref();
        let inputs = Inputs::of(state, &self.keys, known.map(|of| &of.inputs));
        // What was tried waits for the next configuration.
        let is_same_config = known.is_some_and(|of| of.inputs.have_zones_of(state));
        let tried = self.tried_names.take_if(|_| !is_same_config);
        let built = match known.into_iter().chain(&tried).find_map(|known| known.changed(&inputs)) {
            Some(built) => built,
            None => BuiltNames::new(self.seed, inputs)?,
        };
        Ok(self.names.insert(built).clone())
    }
}

/// Adds the copies of wildcards behind the declared names. Their queries count as those of the wildcard.
fn add_copies(ids: &SteeredIds, steered: &mut Vec<Steered>) {
    let (table, bodies) = (Arc::default(), Arc::default());
    steered.resize(ids.count as usize, Steered { map: None, table, bodies, key: 0, signed: None });
    for copy in ids.copies() {
        let original = steered.get(copy.of.0 as usize).cloned();
        if let (Some(original), Some(own)) = (original, steered.get_mut(copy.id.0 as usize)) {
            *own = original;
        }
    }
}

/// The apex and the key of the zone that a steered name is in, if it is signed.
fn signing_key<'s>(
    state: &'s State,
    keys: &'s ZoneKeys,
    name: &DnsName,
) -> Option<(&'s [u8], &'s ZoneKey)> {
    let zone = &state.config.zone_of(name)?.name;
    Some((zone.wire(), keys.get(zone)?.as_ref()?))
}

fn draw_key(state: &State) -> u64 {
    u64::from(state.history).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn overlay(patches: &[gslb_model::PlacePatch]) -> Vec<(geo::Prefix, PlacePatch)> {
    let patch = |p: &gslb_model::PlacePatch| {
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
