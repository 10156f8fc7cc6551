//! Signs the steered names of signed zones in small portions, so that failover does not wait for all signatures.
//!
//! ```text
//!                     stand-ins exist                 all answers signed
//! answers change --+-------------------> interim ------------------------> complete
//!                  |                        ^
//!                  +--> outdated -----------+  one answer per region and type signed
//! ```
//!
//! An *outdated* name still serves its previous answers. An *interim* name serves its current answers only to queries
//! without the DO bit. Queries with the DO bit get [stand-ins](super::stand_ins), which are already signed answers from
//! the same regions.
//!
//! Each further endpoint failure invalidates more stand-ins, so all names could run out of stand-ins at once. To
//! prevent that, each interim name first gets one current answer signed as a spare stand-in. Only then are the
//! remaining answers of any name signed.

use super::signed_answers::{AnswerSignatures, Interim, SignedAnswer, SignedAnswers};
use super::signing::{Signer, ZoneKeys};
use super::stand_ins::{Plan, StandIns};
use crate::compile::decision::answer_bodies::AnswerBodies;
use crate::compile::decision::answer_source::AnswerSource;
use crate::compile::published::Steered;
use crate::compile::zone::build::{ZoneError, text};
use crate::compile::zone::steered_ids::SteeredIds;
use gslb_model::DnsName;
use gslb_state::State;
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

/// Reusing this many signatures takes about as much work as creating one new signature.
const REUSED_PER_SIGNATURE: usize = 256;

/// Limits how much one call signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SigningLimit {
    /// Sign every answer of every name.
    All,
    /// Sign just enough that no name still serves the answers from before the latest change.
    Outdated,
    /// Create about this many signatures, only for names that still serve the answers from before the latest change.
    SomeOutdated(usize),
    /// Create about this many signatures, starting with names that still serve the answers from before the latest
    /// change.
    Signatures(usize),
}

/// The number of names that wait for signatures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SigningBacklog {
    /// Names that still serve their previous answers.
    pub outdated: usize,
    /// Names that serve stand-ins, which are signed substitutes for answers that are not signed yet.
    pub interim: usize,
}

/// The signatures of all steered names in signed zones. Clones share them.
#[derive(Clone, Debug, Default)]
pub(in crate::compile) struct SignedNames {
    keys: Arc<ZoneKeys>,
    entries: Arc<Vec<Entry>>,
    /// The names that still serve their previous answers, as indexes into `entries`, in signing order.
    outdated: VecDeque<usize>,
    interim: VecDeque<usize>,
    /// The names that may still need a spare signed answer. A spare is served if further endpoint failures invalidate
    /// the signed substitutes that the name serves now.
    without_spare: Vec<usize>,
}

/// A steered name and the type of its per-region records. The type is `None` for the name's addresses.
type Owner = (DnsName, Option<u16>);

#[derive(Clone, Debug)]
struct Entry {
    owner: Owner,
    apex: DnsName,
    /// The index into [`Published::steered`](crate::compile::Published::steered).
    id: usize,
    served: Steered,
    /// The latest answers that were signed completely.
    bodies: Arc<AnswerBodies>,
    signatures: Arc<SignedAnswers>,
    work: Option<Box<Work>>,
}

/// The progress of signing the current answers of a name.
#[derive(Clone, Debug)]
struct Work {
    current: Steered,
    stand_ins: Arc<StandIns>,
    /// One signed answer for each group in [`StandIns::groups`], or `None` where none is signed yet.
    signed_first: Vec<Option<SignedAnswer>>,
    /// The signed substitutes to serve until signing is complete. `None` while some substitutes are missing, in which
    /// case the name still serves its previous answers.
    interim: Option<Arc<SignedAnswers>>,
    /// The signatures that are finished so far, in the order of [`StandIns::choices`].
    done: Vec<AnswerSignatures>,
}

impl SignedNames {
    /// Adds signatures to newly compiled names, and queues the names whose answers have changed.
    ///
    /// # Errors
    /// Fails if a signature is unavailable for a name that is new or has a new key, because such names are signed
    /// immediately.
    pub(in crate::compile) fn update(
        &mut self,
        state: &State,
        keys: &Arc<ZoneKeys>,
        ids: &SteeredIds,
        steered: &mut [Steered],
    ) -> Result<(), ZoneError> {
        let known = self.entries.iter().map(|entry| (&entry.owner, entry));
        let known = LazyCell::new(|| known.collect::<HashMap<_, _>>());
        let has_same_key =
            |apex| Arc::ptr_eq(keys, &self.keys) || keys.get(apex) == self.keys.get(apex);
        let mut planned: HashMap<_, Plan> = HashMap::new();
        let mut entries: Vec<Entry> = Vec::new();
        for (owner, id, original) in owners(state, ids).take_while(|_| !keys.is_empty()) {
            let Some(apex) = state.config.zone_of(&owner.0).map(|zone| &zone.name) else {
                continue;
            };
            let (Some(signer), Some(slot)) = (signer(keys, apex), steered.get_mut(id)) else {
                continue;
            };
            // Look for the name at the same position in the previous list first. The order rarely changes, so the
            // fallback hash map rarely has to be built.
            let old = self.entries.get(entries.len()).filter(|old| old.owner == owner);
            let old = old.or_else(|| known.get(&owner).copied());
            let entry = match old.filter(|old| old.apex == *apex && has_same_key(apex)) {
                None => Entry::new(signer, owner, apex, id, slot)?,
                Some(old) => {
                    let (planned, bodies) = (&mut planned, &slot.bodies);
                    old.updated(id, slot, move || {
                        let pair = (Arc::as_ptr(&old.bodies), Arc::as_ptr(bodies));
                        planned.entry(pair).or_insert_with(|| {
                            let name = original.and_then(|name| state.config.names.get(name));
                            let source = name.and_then(|name| AnswerSource::for_name(state, name));
                            Plan::new(&old.bodies, bodies, source.as_ref())
                        })
                    })
                }
            };
            *slot = entry.served.clone();
            entries.push(entry);
        }
        drop(known);
        let queue = |is_interim: bool| {
            let waits = |work: &Work| work.interim.is_some() == is_interim;
            let all = entries.iter().enumerate();
            all.filter(|(_, entry)| entry.work.as_deref().is_some_and(waits))
                .map(|(index, _)| index)
                .collect()
        };
        let (outdated, interim) = (queue(false), queue(true));
        let lacks_spare = |entry: &Entry| {
            entry.work.as_ref().is_some_and(|work| work.signed_first.iter().any(Option::is_none))
        };
        let without_spare = (0..).zip(&entries).filter(|(_, entry)| lacks_spare(entry));
        let without_spare = without_spare.map(|(index, _)| index).collect();
        *self = Self {
            keys: Arc::clone(keys),
            entries: Arc::new(entries),
            outdated,
            interim,
            without_spare,
        };
        Ok(())
    }

    pub(in crate::compile) fn backlog(&self) -> SigningBacklog {
        SigningBacklog { outdated: self.outdated.len(), interim: self.interim.len() }
    }

    /// Orders the backlog by the number of `queries` for each [`Steered::key`], highest first.
    pub(in crate::compile) fn prioritize(&mut self, queries: &HashMap<u64, u64>) {
        let key = |index: &usize| {
            Reverse(self.entries.get(*index).and_then(|entry| queries.get(&entry.served.key)))
        };
        self.outdated.make_contiguous().sort_by_cached_key(key);
        self.interim.make_contiguous().sort_by_cached_key(key);
    }

    /// Works through the backlog, and writes the results to `steered`.
    ///
    /// # Errors
    /// Fails if a signature is unavailable. The affected name moves to the end of its queue, and the other names are
    /// still signed.
    pub(in crate::compile) fn sign(
        &mut self,
        steered: &mut [Steered],
        limit: SigningLimit,
    ) -> Result<(), ZoneError> {
        let mut budget = match limit {
            SigningLimit::Signatures(count) | SigningLimit::SomeOutdated(count) => count,
            SigningLimit::All | SigningLimit::Outdated => usize::MAX,
        };
        let (mut result, mut promoted) = (Ok(()), Vec::new());
        for _ in 0..self.outdated.len() {
            let Some(index) = self.outdated.pop_front_if(|_| budget > 0) else { break };
            match self.advance(index, steered, &mut budget) {
                Ok(_) => promoted.push(index),
                Err(error) => {
                    self.outdated.push_back(index);
                    result = Err(error);
                }
            }
        }
        self.interim.extend(promoted);
        match limit {
            SigningLimit::Outdated | SigningLimit::SomeOutdated(_) => return result,
            SigningLimit::Signatures(_) => result = self.sign_spares(&mut budget).and(result),
            SigningLimit::All => {}
        }
        for _ in 0..self.interim.len() {
            let Some(index) = self.interim.pop_front_if(|_| budget > 0) else { break };
            match self.advance(index, steered, &mut budget) {
                Ok(true) => {}
                Ok(false) => self.interim.push_front(index),
                Err(error) => {
                    self.interim.push_back(index);
                    result = Err(error);
                }
            }
        }
        result
    }

    /// Signs spare answers, which are served if further endpoint failures invalidate a name's stand-ins. If signing a
    /// spare fails, it is not retried until the answers change again.
    fn sign_spares(&mut self, budget: &mut usize) -> Result<(), ZoneError> {
        let mut result = Ok(());
        while let Some(index) = self.without_spare.pop_if(|_| *budget > 0) {
            if let Some(entry) = Arc::make_mut(&mut self.entries).get_mut(index)
                && let Some(work) = entry.work.as_mut().filter(|work| work.interim.is_some())
                && let Some(signer) = signer(&self.keys, &entry.apex)
            {
                let groups = work.signed_first.len();
                result = work.sign_first(signer, entry.owner.0.wire(), groups, budget).and(result);
            }
        }
        result
    }

    /// Performs the next signing step for a name, and returns whether all its answers are now signed. If the name still
    /// serves its previous answers, signs the missing substitutes (stand-ins). Otherwise signs its remaining answers,
    /// up to `budget`.
    fn advance(
        &mut self,
        index: usize,
        steered: &mut [Steered],
        budget: &mut usize,
    ) -> Result<bool, ZoneError> {
        let Some(entry) = Arc::make_mut(&mut self.entries).get_mut(index) else { return Ok(true) };
        let apex = entry.apex.clone();
        let no_key = || ZoneError::Unsigned(text(apex.wire()));
        entry.advance(signer(&self.keys, &apex).ok_or_else(no_key)?, budget)?;
        if let Some(slot) = steered.get_mut(entry.id) {
            *slot = entry.served.clone();
        }
        Ok(entry.work.is_none())
    }
}

impl Entry {
    fn new(
        signer: Signer<'_>,
        owner: Owner,
        apex: &DnsName,
        id: usize,
        current: &Steered,
    ) -> Result<Self, ZoneError> {
        geo::checkpoint::begin("steered name", &owner.0);
        let (name, bodies) = (owner.0.wire(), Arc::clone(&current.bodies));
        let all = bodies.ids().map(|answer| AnswerSignatures::new(signer, name, &bodies, answer));
        let signatures = Arc::new(SignedAnswers::complete(name, all.collect::<Result<_, _>>()?));
        let served = with_signatures(current, &signatures);
        Ok(Self { owner, apex: apex.clone(), id, served, bodies, signatures, work: None })
    }

    /// Returns a copy of this entry for the `current` answers, without creating any signature.
    fn updated<'p>(
        &self,
        id: usize,
        current: &Steered,
        plan: impl FnOnce() -> &'p mut Plan,
    ) -> Self {
        let with = |served, work| Self {
            owner: self.owner.clone(),
            apex: self.apex.clone(),
            id,
            served,
            bodies: Arc::clone(&self.bodies),
            signatures: Arc::clone(&self.signatures),
            work,
        };
        if Arc::ptr_eq(&self.bodies, &current.bodies) {
            return with(with_signatures(current, &self.signatures), None);
        }
        let work = match self.work.as_deref() {
            Some(work) if Arc::ptr_eq(&work.current.bodies, &current.bodies) => {
                Work { current: current.clone(), ..work.clone() }
            }
            earlier => {
                let plan = plan();
                // Reuse answers that were signed for an earlier change, if they are still valid substitutes for current
                // answers. When endpoints fail one after the other, this works for most names.
                let mut signed_first = vec![None; plan.stand_ins.groups.len()];
                for answer in earlier.into_iter().flat_map(|work| &work.signed_first).flatten() {
                    let group = plan.group_for(&answer.bodies, answer.signatures.answer);
                    if let Some(slot) = group.and_then(|group| signed_first.get_mut(group)) {
                        *slot = Some(answer.clone());
                    }
                }
                let stand_ins = Arc::clone(&plan.stand_ins);
                let interim = self.interim(&stand_ins, &signed_first);
                Work {
                    current: current.clone(),
                    stand_ins,
                    signed_first,
                    interim,
                    done: Vec::new(),
                }
            }
        };
        let served = match &work.interim {
            Some(interim) => with_signatures(current, interim),
            None => self.served.clone(),
        };
        with(served, Some(Box::new(work)))
    }

    /// Builds the signed answers that a name serves until signing is complete. Returns `None` if a group of
    /// interchangeable answers has nothing signed to serve yet.
    fn interim(
        &self,
        stand_ins: &Arc<StandIns>,
        signed_first: &[Option<SignedAnswer>],
    ) -> Option<Arc<SignedAnswers>> {
        Some(Arc::new(SignedAnswers::interim(Interim {
            signed_first: signed_first
                .iter()
                .take(stand_ins.unsigned)
                .cloned()
                .collect::<Option<_>>()?,
            stand_ins: Arc::clone(stand_ins),
            previous: Arc::clone(&self.signatures),
        })))
    }

    fn advance(&mut self, signer: Signer<'_>, budget: &mut usize) -> Result<(), ZoneError> {
        let Some(mut work) = self.work.take() else { return Ok(()) };
        let owner = self.owner.0.clone();
        geo::checkpoint::begin("steered name", &owner);
        let name = owner.wire();
        let result = if work.interim.is_none() {
            let result = work.sign_first(signer, name, work.stand_ins.unsigned, budget);
            work.interim = self.interim(&work.stand_ins, &work.signed_first);
            if let Some(interim) = &work.interim {
                self.served = with_signatures(&work.current, interim);
            }
            result
        } else {
            work.sign_rest(signer, name, budget)
        };
        if work.done.len() < work.stand_ins.choices.len() {
            self.work = Some(work);
            return result;
        }
        self.signatures = Arc::new(SignedAnswers::complete(name, work.done));
        self.served = with_signatures(&work.current, &self.signatures);
        self.bodies = work.current.bodies;
        result
    }
}

// `sign_first` and `sign_rest` continue after a signing error, so that an observer node can record every missing
// signature and then fetch them all together.
impl Work {
    /// Signs one answer from each of the first `groups` groups of interchangeable answers. Different names pick
    /// different answers, which spreads their traffic over the endpoints.
    fn sign_first(
        &mut self,
        signer: Signer<'_>,
        name: &[u8],
        groups: usize,
        budget: &mut usize,
    ) -> Result<(), ZoneError> {
        let (bodies, spread) = (&self.current.bodies, self.current.key as usize);
        let mut result = Ok(());
        for (group, slot) in self.stand_ins.groups.iter().zip(&mut self.signed_first).take(groups) {
            let Some(answer) = group.get(spread % group.len()).filter(|_| slot.is_none()) else {
                continue;
            };
            *budget = budget.saturating_sub(1);
            match AnswerSignatures::new(signer, name, bodies, *answer) {
                Ok(signatures) => {
                    *slot = Some(SignedAnswer { bodies: Arc::clone(bodies), signatures })
                }
                Err(error) => result = Err(error),
            }
        }
        result
    }

    fn sign_rest(
        &mut self,
        signer: Signer<'_>,
        name: &[u8],
        budget: &mut usize,
    ) -> Result<(), ZoneError> {
        let remaining = self.stand_ins.choices.get(self.done.len()..).unwrap_or_default();
        let mut result = Ok(());
        for (answer, _) in remaining {
            let signed = match self.interim.as_ref().and_then(|set| set.reusable(*answer)) {
                Some(signatures) => Ok(signatures),
                None if *budget == 0 => break,
                None => {
                    *budget -= 1;
                    AnswerSignatures::new(signer, name, &self.current.bodies, *answer)
                }
            };
            match signed {
                Ok(signatures) if result.is_ok() => self.done.push(signatures),
                Ok(_) => {}
                Err(error) => result = Err(error),
            }
        }
        *budget = budget.saturating_sub(remaining.len() / REUSED_PER_SIGNATURE);
        result
    }
}

fn with_signatures(steered: &Steered, signatures: &Arc<SignedAnswers>) -> Steered {
    Steered { signed: Some(Arc::clone(signatures)), ..steered.clone() }
}

fn signer<'k>(keys: &'k ZoneKeys, apex: &'k DnsName) -> Option<Signer<'k>> {
    Some(Signer { apex: apex.wire(), key: keys.get(apex)?.as_ref()? })
}

/// Lists everything steered that may need signatures: the addresses of each steered name, and its per-region records of
/// each type. Each entry has its index in the serving set. An entry for addresses also has the declared name that
/// defines its pool and policy.
fn owners<'s>(
    state: &'s State,
    ids: &'s SteeredIds,
) -> impl Iterator<Item = (Owner, usize, Option<&'s DnsName>)> {
    let config = &state.config;
    let names = config.names.keys().map(|name| ((name.clone(), None), Some(name)));
    let records = config.region_records();
    let records = records.map(|(name, rtype, _)| ((name.name.clone(), Some(rtype)), None));
    let declared = names.chain(records).zip(0..).map(|((owner, name), id)| (owner, id, name));
    declared.chain(ids.copies().map(|copy| {
        let wildcard = ids.declared_name(copy.original).filter(|_| copy.rtype.is_none());
        ((copy.name.clone(), copy.rtype), copy.id.0 as usize, wildcard)
    }))
}
