//! Builds the routing tree of a name from its record sets. Aliases that point into the exported zones are resolved.

use super::Account;
use super::health::{Probe, probe};
use super::record_set::{ALIAS_TTL, Data, RecordSet, Routing};
use crate::draft::{ClientList, Endpoint, Monitor};
use crate::{Draft, Origin};
use geo::Prefix;
use gslb_model::limits::REGIONS_MAX;
use gslb_model::{DnsName, Target};

/// Maximum length of an alias chain. A longer chain is treated as a loop.
pub(crate) const DEPTH_MAX: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Tree {
    /// Endpoints that are returned together in one answer. They have no region yet.
    Answer {
        endpoints: Vec<Endpoint>,
        ttl: u32,
    },
    Choice(Vec<Branch>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Branch {
    pub(super) id: String,
    /// The routing settings of the branch. A branch has several settings if record sets for different clients point to
    /// the same target.
    pub(super) routings: Vec<Routing>,
    /// The blocks of each CIDR location of the branch.
    pub(super) blocks: Vec<ClientList<Prefix>>,
    pub(super) tree: Tree,
}

struct Builder<'a> {
    account: &'a Account,
    draft: &'a mut Draft,
    /// Where the input files define the name for which the tree is being built.
    origin: &'a Origin,
    sets_left: usize,
}

impl Tree {
    pub(super) fn build(
        account: &Account,
        sets: &[RecordSet],
        draft: &mut Draft,
    ) -> Result<Self, String> {
        let origin = &sets.first().ok_or("it has no record set")?.origin;
        Builder { account, draft, origin, sets_left: 8 * REGIONS_MAX }.choice(sets, None, 0)
    }

    pub(super) fn endpoints(&self) -> Vec<&Endpoint> {
        match self {
            Self::Answer { endpoints, .. } => endpoints.iter().collect(),
            Self::Choice(branches) => {
                branches.iter().flat_map(|branch| branch.tree.endpoints()).collect()
            }
        }
    }

    pub(super) fn is_checked(&self) -> bool {
        self.endpoints().iter().any(|endpoint| endpoint.monitor.is_some())
    }
}

/// Returns whether an alias target is an S3 website or a CloudFront distribution. Route 53 does not evaluate the health
/// of their content, and an S3 website has no port 443 to check.
fn is_always_healthy(target: &DnsName) -> bool {
    target.labels().any(|label| label.starts_with(b"s3-website") || label == b"cloudfront")
}

impl Builder<'_> {
    /// Builds the tree for the record sets of one name. `parent_check` is the health check of the alias that points to
    /// these sets.
    fn choice(
        &mut self,
        sets: &[RecordSet],
        parent_check: Option<&Probe>,
        depth: usize,
    ) -> Result<Tree, String> {
        self.sets_left =
            self.sets_left.checked_sub(sets.len()).filter(|_| depth < DEPTH_MAX).ok_or(
                "its aliases form a loop, or expand to more record sets than a name can have",
            )?;
        let mut branches: Vec<Branch> = Vec::new();
        for set in sets {
            let tree = self.tree(set, parent_check, depth)?;
            let blocks = match &set.routing {
                Routing::Simple => return Ok(tree),
                Routing::Cidr(location) => Vec::from_iter(self.blocks(location)),
                _ => Vec::new(),
            };
            let is_by_client = matches!(set.routing, Routing::Geolocation(_) | Routing::Cidr(_));
            match branches.iter_mut().find(|branch| is_by_client && branch.tree == tree) {
                Some(same) => {
                    same.routings.push(set.routing.clone());
                    same.blocks.extend(blocks);
                }
                None => branches.push(Branch {
                    id: set.id.clone(),
                    routings: vec![set.routing.clone()],
                    blocks,
                    tree,
                }),
            }
        }
        if sets.iter().any(|set| set.routing != Routing::Multivalue) {
            return Ok(Tree::Choice(branches));
        }
        let endpoints =
            branches.iter().flat_map(|branch| branch.tree.endpoints()).cloned().collect();
        Ok(Tree::Answer {
            endpoints,
            ttl: sets.iter().filter_map(|set| set.ttl).min().unwrap_or(ALIAS_TTL),
        })
    }

    fn blocks(&mut self, location: &str) -> Option<ClientList<Prefix>> {
        if location == "*" {
            return Some(
                self.account
                    .all_blocks
                    .get_or_init(|| {
                        ["0.0.0.0/0", "::/0"].iter().filter_map(|all| all.parse().ok()).collect()
                    })
                    .clone(),
            );
        }
        let Some(known) =
            self.account.locations.get(location).filter(|entry| !entry.blocks.is_empty())
        else {
            let reason = format!(
                "the CIDR location {location:?}: add the output of aws route53 list-cidr-blocks"
            );
            self.draft.left_out(self.origin, reason);
            return None;
        };
        if known.files.len() > 1 || known.collections.len() > 1 {
            let reason = format!(
                "the CIDR location {location:?} is in several collections or files: their blocks are joined, so check its `subnet` rule"
            );
            self.draft.guess(self.origin, reason);
        }
        Some(known.shared.get_or_init(|| known.blocks.clone().into()).clone())
    }

    fn tree(
        &mut self,
        set: &RecordSet,
        parent_check: Option<&Probe>,
        depth: usize,
    ) -> Result<Tree, String> {
        let own_check = set
            .check
            .as_ref()
            .and_then(|id| probe(&self.account.checks, id, self.origin, self.draft));
        if own_check
            .as_ref()
            .zip(parent_check)
            .is_some_and(|(own_probe, parent_probe)| own_probe != parent_probe)
        {
            let reason = "the health check of an alias: its target has its own checks, and only those are used";
            self.draft.left_out(self.origin, reason);
        }
        let mut check = own_check.or(parent_check.cloned());
        let is_routed = set.routing != Routing::Simple;
        let targets = match &set.data {
            Data::Values(values) => values
                .iter()
                .map(|value| Endpoint::parse_target(value))
                .collect::<Result<_, _>>()?,
            Data::Alias { target, evaluates_health } => {
                if let Some(sets) = self.account.sets.get(&(target.clone(), set.rtype.clone())) {
                    let tree = self.choice(sets, check.as_ref(), depth + 1)?;
                    if is_routed && !evaluates_health && check.is_none() && tree.is_checked() {
                        let reason = "an alias does not evaluate the health of its target: clients are now steered away \
                             from a target that is down";
                        self.draft.guess(self.origin, reason);
                    }
                    return Ok(tree);
                }
                let is_evaluated = *evaluates_health && !is_always_healthy(target);
                if is_evaluated && check.is_none() && (is_routed || depth > 0) {
                    let reason = "only AWS can determine the health of its alias targets: a TCP check of port 443 is used \
                         instead";
                    self.draft.guess(self.origin, reason);
                    check =
                        Some(Probe { monitor: Monitor::new("tcp").with("port", 443), host: None });
                }
                vec![Target::Alias(target.clone())]
            }
        };
        let endpoint = |target: Target| {
            let is_other_host = |host: &_| ToString::to_string(host) != target.to_string();
            let probe = check
                .as_ref()
                .and_then(|health_check| health_check.host.clone())
                .filter(is_other_host);
            Endpoint {
                monitor: check.as_ref().map(|health_check| health_check.monitor.clone()),
                probe,
                ..Endpoint::new("", target)
            }
        };
        Ok(Tree::Answer {
            endpoints: targets.into_iter().map(endpoint).collect(),
            ttl: set.ttl.unwrap_or(ALIAS_TTL),
        })
    }
}
