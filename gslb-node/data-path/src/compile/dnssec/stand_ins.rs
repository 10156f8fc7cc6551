//! Chooses signed answers to serve in place of answers that are not signed yet.
//!
//! A region with more endpoints than fit into an answer is served as several answers, each with a subset of the
//! endpoints. The loss of one endpoint changes all these subsets. Most previous subsets still hold only healthy
//! endpoints and are already signed, so they can be served as substitutes (*stand-ins*).
//!
//! The choice of stand-ins depends only on the answers, so all names with the same pool and policy share it.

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
    /// Number of groups that have no substitute among the previous answers. These groups come first in `groups`. The
    /// answer that is signed for any other group is a *spare*, which is served once further failures leave no usable
    /// previous answer.
    pub(super) unsigned: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::compile) enum StandIn {
    /// A previous answer with the same records and TTL. Its signatures remain valid.
    Identical(AnswerId),
    /// A previous answer with other endpoints of the same regions, or with another TTL.
    Similar(AnswerId),
    /// No previous answer is a valid substitute. The value is an index into [`StandIns::groups`], and one answer of
    /// that group must be signed first.
    Unsigned(usize),
}

/// The signed substitutes (stand-ins) for one change of answers. Many names share one plan. The plan can also check
/// whether an answer that was signed for an earlier change is still a valid substitute.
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

/// The record type of an answer and the roles (region, state and whether weighted) of its endpoints. Answers of the
/// same kind are interchangeable.
type Kind = (u16, BTreeSet<Role>);

impl Plan {
    /// Plans the stand-ins for a change from `previous` to `current` answers. Without a `source`, only answers with the
    /// same records replace each other.
    pub(in crate::compile) fn new(
        previous: &Arc<AnswerBodies>,
        current: &Arc<AnswerBodies>,
        source: Option<&AnswerSource>,
    ) -> Self {
        // For a sticky policy, ignore `source`, because a sticky client must keep its endpoint. An answer can then be
        // replaced only by an answer with the same records.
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

    /// Finds the group of current answers for which `answer` is a valid substitute, and returns its index in
    /// [`StandIns::groups`]. `answer` is an ID in `bodies`, which may come from any earlier state.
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
