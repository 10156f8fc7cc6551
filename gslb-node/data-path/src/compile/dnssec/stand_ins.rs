//! Chooses signed answers to serve in place of answers that are not signed yet.
//!
//! When a region has more endpoints than fit into an answer, the loss of one endpoint changes all of its subsets. Most
//! of the previous subsets still hold only healthy endpoints of that region, and every name has signatures for them.
//! The choice depends only on the answers, so all names of one pool and policy share it.

use crate::compile::decision::answer_bodies::{AnswerBodies, AnswerId};
use crate::compile::decision::answer_source::AnswerSource;
use gslb_model::{Policy, RegionId, Target};
use gslb_state::EndpointState;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// Maps each current answer to its stand-in: a signed answer that is served until the current answer is signed.
#[derive(Debug)]
pub(in crate::compile) struct StandIns {
    pub(in crate::compile) previous: Arc<AnswerBodies>,
    pub(super) current: Arc<AnswerBodies>,
    /// The stand-in for each current answer, sorted by answer ID.
    pub(super) choices: Box<[(AnswerId, StandIn)]>,
    /// Groups of interchangeable current answers. Each name signs one answer per group before its remaining answers.
    pub(in crate::compile) groups: Vec<Vec<AnswerId>>,
    /// Number of groups, at the start of `groups`, that no previous answer can replace. For each later group, the one
    /// signed answer is a *spare*. A spare is served once further failures leave no usable previous answer.
    pub(super) unsigned: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::compile) enum StandIn {
    /// A previous answer with the same records and TTL. Its signatures remain valid.
    Identical(AnswerId),
    /// A previous answer with other endpoints of the same regions, or with another TTL.
    Similar(AnswerId),
    /// An index into [`StandIns::groups`]. One answer of that group must be signed first.
    Unsigned(usize),
}

/// The stand-ins for one change of answers, which many names share. It also holds the data needed to check whether a
/// name's earlier signed answers can still stand in.
pub(in crate::compile) struct Plan {
    pub(in crate::compile) stand_ins: Arc<StandIns>,
    roles: Roles,
    /// The index into [`StandIns::groups`] for each kind of answer.
    groups: BTreeMap<Kind, usize>,
    /// Cached results of [`Self::group_for`], keyed by the memory address of the bodies and the answer ID.
    fits: HashMap<(usize, AnswerId), Option<usize>>,
}

/// The properties of an endpoint that its replacement must share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Role {
    region: RegionId,
    state: EndpointState,
    /// Whether the endpoint has a nonzero weight. Endpoints with weight 0 are served only if there are no others.
    is_weighted: bool,
}

/// Maps each RDATA to the roles (region, state and whether weighted) of its endpoints. Several endpoints may share an
/// address.
type Roles = HashMap<Vec<u8>, Vec<Role>>;

/// Answers are interchangeable if they have the same record type and endpoint roles.
type Kind = (u16, BTreeSet<Role>);

impl Plan {
    /// Plans the stand-ins for a change from `previous` to `current` answers. Without a `source`, only answers with the
    /// same records replace each other.
    pub(in crate::compile) fn new(
        previous: &Arc<AnswerBodies>,
        current: &Arc<AnswerBodies>,
        source: Option<&AnswerSource>,
    ) -> Self {
        // Ignore the source of a sticky policy, so that only answers with the same records replace each other. A sticky
        // client must keep its endpoint.
        let source =
            source.filter(|source| !source.policy.as_deref().is_some_and(Policy::is_sticky));
        let roles = source.map(roles).unwrap_or_default();
        let mut by_records = HashMap::new();
        let mut by_kind: BTreeMap<Kind, Vec<AnswerId>> = BTreeMap::new();
        for (id, (rtype, ttl), mut rdatas) in previous.rrsets() {
            if let Some(kind) = kind(&roles, rtype, &rdatas) {
                by_kind.entry(kind).or_default().push(id);
            }
            rdatas.sort_unstable();
            by_records.insert((rtype, rdatas), (id, ttl));
        }
        let (mut choices, mut unsigned) = (Vec::new(), Vec::<Vec<AnswerId>>::new());
        let mut groups: BTreeMap<Kind, usize> = BTreeMap::new();
        let mut replaceable: BTreeMap<Kind, Vec<AnswerId>> = BTreeMap::new();
        for (id, (rtype, ttl), mut rdatas) in current.rrsets() {
            let kind = kind(&roles, rtype, &rdatas);
            // Rotate through the previous answers that can stand in, so that the traffic is spread over all of them.
            let candidates = kind.as_ref().and_then(|kind| by_kind.get(kind));
            let similar = candidates.and_then(|ids| ids.get(choices.len() % ids.len()));
            rdatas.sort_unstable();
            let choice = match (by_records.get(&(rtype, rdatas)), similar) {
                (Some((same, same_ttl)), _) if *same_ttl == ttl => StandIn::Identical(*same),
                (Some((other, _)), _) => StandIn::Similar(*other),
                (None, Some(other)) => {
                    kind.into_iter().for_each(|kind| replaceable.entry(kind).or_default().push(id));
                    StandIn::Similar(*other)
                }
                (None, None) => {
                    let next = unsigned.len();
                    let group = kind.map_or(next, |kind| *groups.entry(kind).or_insert(next));
                    match unsigned.get_mut(group) {
                        Some(answers) => answers.push(id),
                        None => unsigned.push(vec![id]),
                    }
                    StandIn::Unsigned(group)
                }
            };
            choices.push((id, choice));
        }
        let (unsigned, mut all) = (unsigned.len(), unsigned);
        for (kind, answers) in replaceable {
            groups.insert(kind, all.len());
            all.push(answers);
        }
        let (previous, current) = (Arc::clone(previous), Arc::clone(current));
        let stand_ins = Arc::new(StandIns {
            previous,
            current,
            choices: choices.into(),
            groups: all,
            unsigned,
        });
        Self { stand_ins, roles, groups, fits: HashMap::new() }
    }

    /// Returns the index of the group in [`StandIns::groups`] whose answers `answer` can replace. `answer` is an ID in
    /// `bodies`, which may come from any earlier state.
    pub(super) fn group_for(
        &mut self,
        bodies: &Arc<AnswerBodies>,
        answer: AnswerId,
    ) -> Option<usize> {
        *self.fits.entry((Arc::as_ptr(bodies).addr(), answer)).or_insert_with(|| {
            let (_, (rtype, _), rdatas) = bodies.rrset(answer)?;
            self.groups.get(&kind(&self.roles, rtype, &rdatas)?).copied()
        })
    }
}

impl StandIns {
    pub(in crate::compile) fn get(&self, answer: AnswerId) -> Option<StandIn> {
        let position = self.choices.binary_search_by_key(&answer, |(id, _)| *id).ok()?;
        self.choices.get(position).map(|(_, choice)| *choice)
    }
}

fn roles(source: &AnswerSource) -> Roles {
    let mut roles = Roles::new();
    for view in [&source.view].into_iter().chain(&source.fallback) {
        for (endpoint, state) in view.pool.endpoints.iter().zip(&view.states) {
            let rdata = match &endpoint.target {
                Target::Address(IpAddr::V4(address)) => address.octets().to_vec(),
                Target::Address(IpAddr::V6(address)) => address.octets().to_vec(),
                Target::Alias(name) => name.wire().to_vec(),
            };
            let role = Role {
                region: endpoint.region.clone(),
                state: *state,
                is_weighted: endpoint.weight > 0,
            };
            roles.entry(rdata).or_default().push(role);
        }
    }
    roles
}

/// Returns the kind of an answer, or `None` if one of its records does not belong to an endpoint of the pool.
fn kind(roles: &Roles, rtype: u16, rdatas: &[&[u8]]) -> Option<Kind> {
    let mut all = BTreeSet::new();
    for rdata in rdatas {
        all.extend(roles.get(*rdata)?.iter().cloned());
    }
    Some((rtype, all))
}
