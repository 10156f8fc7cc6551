//! Identifies region sets: pools and policies that rank clients alike.

use super::classifier::Classifier;
use gslb_model::{Filter, Policy, PolicyId, Pool};
use gslb_state::State;
use serde::Serialize;
use siphasher::sip128::SipHasher13;
use std::collections::HashMap;
use std::sync::Arc;

/// Equal for equal location-dependent filters over equal regions. It holds digests, so comparing keys costs the same
/// however many rules and measured networks they stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MapKey {
    pub filters: Digest,
    /// `None` if no filter uses measured RTTs.
    pub measured: Option<Digest>,
    regions: Digest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Digest(u128);

impl Digest {
    fn of(value: &impl Serialize) -> Self {
        // Encoding into a vector fails only for sequences of unknown length, which the model does not have.
        let bytes = postcard::to_allocvec(value).unwrap_or_default();
        Self(SipHasher13::new().hash(&bytes).as_u128())
    }
}

/// Makes the keys of one state, and reads each policy and the measured RTTs once.
#[derive(Debug)]
pub struct MapKeys<'s> {
    state: &'s State,
    filters: HashMap<Option<&'s PolicyId>, Digest>,
    measured: Option<Digest>,
}

impl<'s> MapKeys<'s> {
    pub fn new(state: &'s State) -> Self {
        Self { state, filters: HashMap::new(), measured: None }
    }

    /// Returns the key of a policy over a pool, and the classifier that it stands for.
    pub fn of(&mut self, policy: Option<&'s Arc<Policy>>, pool: &Pool) -> (MapKey, Classifier) {
        let classifier = Classifier::new(self.state, policy, pool);
        let filters = *self.filters.entry(policy.map(|policy| &policy.id)).or_insert_with(|| {
            let filters: Vec<&Filter> = classifier.filters().collect();
            Digest::of(&(filters, classifier.answers_all()))
        });
        let measured = policy.and_then(|policy| policy.latency()).map(|_| {
            *self.measured.get_or_insert_with(|| Digest::of(&*self.state.latency.measured))
        });
        let regions = classifier.regions().iter();
        let regions: Vec<_> =
            regions.map(|region| (&region.id, region.location, region.bias)).collect();
        let key = MapKey { filters, measured, regions: Digest::of(&regions) };
        (key, classifier)
    }
}
