//! Sets of servers that are known to be in one site, as a union-find structure.

use super::survey::{Contest, Server};
use super::words::Token;
use crate::sites::map::{Evidence, EvidenceKind};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of steered names that are searched for a conflict between two clusters, and of group sets that are
/// kept for one name. The limits keep the time linear.
const CONTESTS_MAX: usize = 256;
const GROUP_SETS_MAX: usize = 4;

/// The strength of the evidence that two servers are in one site, strongest first. Each level is also refused for the
/// reasons of the stronger levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Link {
    /// Refused between different strong labels.
    Certain,
    /// Refused between different cities.
    Likely,
    /// Refused between servers that a name uses as alternatives.
    Weak,
    /// Refused between servers that are not in exactly the same groups of a name.
    Faint,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    pub(super) token: Option<Token>,
    /// Whether the servers answer from many sites, like a CDN. Such a cluster is never joined with another one.
    pub(super) is_shared: bool,
    pub(super) size: usize,
    pub(super) evidence: BTreeSet<Evidence>,
    pub(super) contests: BTreeMap<Contest, Vec<u64>>,
}

impl Cluster {
    pub(super) fn has(&self, kind: EvidenceKind) -> bool {
        self.evidence.iter().any(|evidence| evidence.kind == kind)
    }

    fn accepts(&self, other: &Self, link: Link) -> bool {
        if self.is_shared || other.is_shared {
            return false;
        }
        if let (Some(a), Some(b)) = (&self.token, &other.token) {
            let is_other_area = a.area().zip(b.area()).is_some_and(|(a, b)| a != b);
            if (a.is_strong() && b.is_strong()) || (link >= Link::Likely && is_other_area) {
                return false;
            }
        }
        let conflicts = |a: u64, b: u64| match link {
            Link::Certain | Link::Likely => false,
            Link::Weak => a & b != a && a & b != b,
            Link::Faint => a != b,
        };
        let (few, many) =
            if self.contests.len() < other.contests.len() { (self, other) } else { (other, self) };
        !few.contests.iter().take(CONTESTS_MAX).any(|(contest, own)| {
            let mut others = many.contests.get(contest).into_iter().flatten();
            others.any(|a| own.iter().any(|b| conflicts(*a, *b)))
        })
    }

    fn absorb(&mut self, other: Self) {
        if !self.token.as_ref().is_some_and(Token::is_strong) {
            let own = self.token.take();
            self.token = other.token.clone().filter(Token::is_strong).or(own).or(other.token);
        }
        self.size += other.size;
        self.evidence.extend(other.evidence);
        for (contest, sets) in other.contests {
            let own = self.contests.entry(contest).or_default();
            for set in sets {
                if own.len() < GROUP_SETS_MAX && !own.contains(&set) {
                    own.push(set);
                }
            }
        }
    }
}

pub(super) struct Clusters {
    parents: Vec<usize>,
    /// The cluster of each server that is its own parent.
    roots: BTreeMap<usize, Cluster>,
}

impl Clusters {
    pub(super) fn new(servers: &[Server<'_>]) -> Self {
        let cluster = |server: &Server<'_>| {
            let contests = server.contests.iter().map(|(contest, set)| (*contest, vec![*set]));
            Cluster { size: 1, contests: contests.collect(), ..Cluster::default() }
        };
        let roots: BTreeMap<_, _> = servers.iter().map(cluster).enumerate().collect();
        Self { parents: (0..servers.len()).collect(), roots }
    }

    /// Returns the server that represents the cluster of `server`. Union by size keeps the paths logarithmic.
    pub(super) fn root(&self, mut server: usize) -> usize {
        while let Some(parent) = self.parents.get(server).filter(|parent| **parent != server) {
            server = *parent;
        }
        server
    }

    pub(super) fn get(&self, server: usize) -> Option<&Cluster> {
        self.roots.get(&self.root(server))
    }

    pub(super) fn update(&mut self, server: usize, change: impl FnOnce(&mut Cluster)) {
        let root = self.root(server);
        if let Some(cluster) = self.roots.get_mut(&root) {
            change(cluster);
        }
    }

    /// Returns the root that all `servers` have, or `None` if the servers are in several clusters.
    pub(super) fn common_root(&self, mut servers: impl Iterator<Item = usize>) -> Option<usize> {
        let first = self.root(servers.next()?);
        servers.all(|server| self.root(server) == first).then_some(first)
    }

    /// Joins the clusters of two servers, unless other evidence outweighs `link`. Returns whether the servers are now
    /// in one cluster.
    pub(super) fn link(&mut self, a: usize, b: usize, link: Link, evidence: &Evidence) -> bool {
        if self.root(a) == self.root(b) {
            return true;
        }
        let is_accepted = self.get(a).zip(self.get(b)).is_some_and(|(a, b)| a.accepts(b, link));
        if is_accepted {
            self.join(a, b);
            self.update(a, |cluster| cluster.evidence.extend([evidence.clone()]));
        }
        is_accepted
    }

    /// Joins the clusters of two servers unconditionally.
    pub(super) fn join(&mut self, a: usize, b: usize) {
        let size = |root| self.roots.get(&root).map_or(0, |cluster| cluster.size);
        let (a, b) = (self.root(a), self.root(b));
        let (large, small) = if size(a) >= size(b) { (a, b) } else { (b, a) };
        if large != small
            && let Some(parent) = self.parents.get_mut(small)
            && let Some(absorbed) = self.roots.remove(&small)
        {
            *parent = large;
            self.update(large, |cluster| cluster.absorb(absorbed));
        }
    }
}
